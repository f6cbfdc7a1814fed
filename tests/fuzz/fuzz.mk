# Fuzzing with clang's libFuzzer: one target for each tests/fuzz/fuzz_*.c.

FUZZ_SRC := $(wildcard tests/fuzz/fuzz_*.c)
FUZZ_BIN := $(FUZZ_SRC:%.c=build/fuzz/%)
FUZZ_CLIENT := $(addprefix $(BUILD)/clients/run/pages/,commit/format.o commit/page_map.o commit/wal_index.o tree/entry.o)
fuzz-build:
	@$(MAKE) --no-print-directory VARIANT=release build/fuzz/objects.txt
	@$(MAKE) --no-print-directory CC=$(CLANG) VARIANT=fuzz fuzz-bin
fuzz-bin: $(FUZZ_BIN)
ifneq ($(VARIANT),fuzz)
# The targets reach less than half of the server, and instrumented code compiles slowly. A trial link of the ordinary
# build lists the objects that they need: the line "(.../lib/core-db-sql.a)x.o" stands for core/db/sql/x.o.
$(BUILD)/tests/fuzz/%.o: WARN := -O0 -g0 -w
build/fuzz/objects.txt: $(FUZZ_SRC:%.c=$(BUILD)/%.o) $(FUZZ_CLIENT) $(NODE_ARCHIVES)
	@mkdir -p $(@D); set -e -o pipefail; for target in $(filter %.o,$^); do \
	    ld.bfd -r -S -t -t -o /dev/null $$target --start-group $(filter $(BUILD)/lib/%,$^) --end-group; \
	done | sed -nE '/\.pb-c\.o/d; s,^\(.*/lib/((core|gateway)-.*)\.a\),\1/,p' | tr - / | sort -u >$@
else
build/fuzz/lib/reached.a: $(FUZZ_CLIENT) $(addprefix build/fuzz/,$(file <build/fuzz/objects.txt)) $(GRPC_GEN:$(GEN)/%.c=build/fuzz/gen/%.o)
$(FUZZ_BIN): build/fuzz/%: build/fuzz/%.o $(call ARCHIVES,reached proto llhttp) $(SQLITE_LIB)
	$(LINK) -fsanitize=fuzzer $(NODE_LIBS) $(CLI_LIBS)
endif
fuzz: fuzz-build ## run the fuzz targets (T=name, SECONDS_EACH=n)
	@T="$(T)" SECONDS_EACH=$(or $(SECONDS_EACH),10) bash tests/lib/run-fuzz

.PHONY: fuzz fuzz-build fuzz-bin
