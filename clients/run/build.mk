# rqlite-run and its replacement for libsqlite3. Included after clients/c/build.mk.

RUN_OUT     := $(CLIENT_OUT)/rqlite-run
RUN_GEN     := $(GEN)/proto/run/database.pb-c.c
RUN_OBJ      = $(patsubst %.c,$(PIC)/%.o,$(wildcard $(1:%=clients/run/%/*.c)))
RUN_COMMON  := $(PIC)/run-common.a
RUN_LAUNCHER := $(call RUN_OBJ,launcher pages hook commit) $(PIC)/cli/man.o
RUN_PC      := libprotobuf-c libnghttp2 libssl libcrypto
RUN_SQLITE   = $(shell pkg-config --variable=libdir sqlite3)/libsqlite3.so.0
GENERATED   += $(RUN_GEN)

all: rqlite-run
rqlite-run: $(BIN)/rqlite-run $(RUN_OUT)/preload.so.0

# protobuf-c truncates a string at NUL, so text values are decoded as bytes.
$(RUN_GEN): proto/rqlite/v1/database.proto
	@mkdir -p $(@D)
	@sed -E 's/string (texts?) =/bytes \1 =/; s/^package .*/package pb;/' $< > $(@D)/database.proto
	$(call say,GEN,$@)protoc-c --c_out=$(GEN) -I$(GEN) $(@D)/database.proto

$(call RUN_OBJ,*): $(RUN_GEN)
# These use the system's SQLite, not the server's.
$(call RUN_OBJ,*): FLAGS := $(filter-out -Ibuild/sqlite,$(FLAGS))

$(RUN_COMMON): $(call RUN_OBJ,common) $(RUN_GEN:$(GEN)/%.c=$(PIC)/gen/%.o) $(patsubst %.c,$(PIC)/%.o,$(wildcard core/base/*.c))
	@rm -f $@; $(AR) rcs $@ $^

# The library takes SQLite's soname, because RTLD_DEEPBIND (PHP) bypasses an ordinary preload.
# It therefore needs the system's library under a second name, which this empty one records.
$(PIC)/run-alias.so:
	@mkdir -p $(@D)
	@$(CC) -shared -x c /dev/null -Wl,-soname,libsqlite3-system.so -o $@
$(RUN_OUT)/preload.so.0: $(call RUN_OBJ,api session) $(RUN_COMMON) $(PIC)/run-alias.so
	@mkdir -p $(@D)
	@ln -sf $(RUN_SQLITE) $(@D)/libsqlite3-system.so
	$(call say,LD,$@)$(CC) $(FLAGS) $(CFLAGS) $(LINK_$(VARIANT)) $(LDFLAGS) -shared -o $@ \
	    -Wl,-soname,libsqlite3.so.0,-rpath,'$$ORIGIN',-z,nodelete,--no-as-needed \
	    $^ $(call PKG_LIBS,$(RUN_PC))

$(BIN)/rqlite-run: $(RUN_LAUNCHER) $(RUN_COMMON)
	$(LINK) $(call PKG_LIBS,$(RUN_PC) sqlite3)

# The same with a deliberate mistake that PAGES_MUTATION names (commit/rules.h).
RUN_MUTABLE := $(shell grep -l rules_hold clients/run/*/*.c 2>/dev/null)
$(PIC)/mutants/%.o: %.c | $(GENERATED)
	@mkdir -p $(@D)
	$(call say,CC,$<)$(CC) $(filter-out -Ibuild/sqlite,$(FLAGS)) -DPAGES_MUTATIONS $(WARN) $(PKG_CFLAGS) $(CFLAGS) -MMD -MP -c -o $@ $<
$(BUILD)/tests/rqlite-run-mutants: $(RUN_MUTABLE:%.c=$(PIC)/mutants/%.o) $(filter-out $(RUN_MUTABLE:%.c=$(PIC)/%.o),$(RUN_LAUNCHER)) $(RUN_COMMON)
	$(LINK) $(call PKG_LIBS,$(RUN_PC) sqlite3)

install: install-run
install-run: rqlite-run
	install -D -m 755 -t $(DESTDIR)$(PREFIX)/bin $(BIN)/rqlite-run
	install -D -m 644 -t $(DESTDIR)$(PREFIX)/lib/rqlite-run $(RUN_OUT)/preload.so.0
	ln -sf $(RUN_SQLITE) $(DESTDIR)$(PREFIX)/lib/rqlite-run/libsqlite3-system.so
	install -d $(DESTDIR)$(PREFIX)/share/man/man1
	$(BIN)/rqlite-run --man > $(DESTDIR)$(PREFIX)/share/man/man1/rqlite-run.1
.PHONY: rqlite-run install-run
