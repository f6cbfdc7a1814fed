# Generated code of the gRPC front end.

GRPC_PROTOS := $(wildcard proto/rqlite/v1/*.proto gateway/grpc/*.proto)
GRPC_GEN    := $(patsubst %.proto,$(GEN)/proto/grpc/%.pb-c.c,$(notdir $(GRPC_PROTOS)))
GENERATED   += $(GRPC_GEN) $(GEN)/proto/grpc/descriptors.h
$(call LIB,gateway/grpc): $(GRPC_GEN:$(GEN)/%.c=$(BUILD)/gen/%.o)

# protobuf-c truncates a string at NUL. Where that would change a request, the server
# decodes the field as bytes, which has the same wire format.
$(GRPC_GEN) $(GRPC_GEN:.c=.h) &: $(GRPC_PROTOS)
	@mkdir -p $(GEN)/proto/grpc
	@for f in $^; do \
	    sed -E 's/string (sql|text|idempotency_key) =/bytes \1 =/' $$f > $(GEN)/proto/grpc/$${f##*/}; done
	$(call say,GEN,$(GEN)/proto/grpc)$(PROTOC_C) --c_out=$(GEN) -I$(GEN) $(GRPC_GEN:.pb-c.c=.proto)

# A FileDescriptorSet as an array initializer, for server reflection.
$(GEN)/proto/grpc/descriptors.h: $(filter-out %/reflection.proto,$(GRPC_PROTOS))
	@mkdir -p $(@D)
	$(call say,GEN,$@)$(PROTOC_C) -Iproto -Igateway -o $(@:.h=.pb) $^
	@od -An -v -tx1 $(@:.h=.pb) | sed 's/ \(..\)/0x\1,/g' > $@
