# rqlite-run and its replacement for libsqlite3. Included after clients/c/build.mk.

RUN_OUT     := $(CLIENT_OUT)/rqlite-run
RUN_GEN     := $(GEN)/proto/run/database.pb-c.c
RUN_OBJ      = $(patsubst %.c,$(PIC)/%.o,$(wildcard $(1:%=clients/run/%/*.c)))
RUN_COMMON  := $(PIC)/run-common.a
RUN_LAUNCHER := $(call RUN_OBJ,launcher forward/launch pages pages/*) $(PIC)/cli/man.o
RUN_SQLITE   = $(shell pkg-config --variable=libdir sqlite3)/libsqlite3.so.0
GENERATED   += $(RUN_GEN)

all: $(if $(NO_LAUNCHER),,rqlite-run)
RUN_LIBS := $(RUN_OUT)/preload.so.0 $(RUN_OUT)/loader.so
rqlite-run: $(BIN)/rqlite-run $(if $(NO_FORWARDING),,$(RUN_LIBS))

# protobuf-c truncates a string at NUL, so text values are decoded as bytes.
$(RUN_GEN): proto/rqlite/v1/database.proto
	@mkdir -p $(@D)
	@sed -E 's/string (texts?) =/bytes \1 =/; s/^package .*/package pb;/' $< > $(@D)/database.proto
	$(call say,GEN,$@)$(PROTOC_C) --c_out=$(GEN) -I$(GEN) $(@D)/database.proto

$(call RUN_OBJ,* */*): $(RUN_GEN)
# These use the system's SQLite, not the server's.
$(call RUN_OBJ,* */*): FLAGS := $(filter-out -Ibuild/sqlite,$(FLAGS))
# Every call reads a thread-local variable, which TLS descriptors make cheap. On x86-64, older
# versions of glibc do not preserve vector registers for them.
RUN_TLS := -mtls-dialect=gnu2 -mgeneral-regs-only
$(PIC)/clients/run/forward/api/api.o: FLAGS += $(shell $(CC) $(RUN_TLS) -E -x c /dev/null >/dev/null 2>&1 && echo $(RUN_TLS))

$(RUN_COMMON): $(call RUN_OBJ,common) $(RUN_GEN:$(GEN)/%.c=$(PIC)/gen/%.o) $(patsubst %.c,$(PIC)/%.o,$(wildcard core/base/*.c) core/net/tls/cert_expiry.c)
	@rm -f $@; $(AR) rcs $@ $^

# Every process loads this, partly before a sanitizer has started, and so it is never instrumented.
RUN_LOADER := $(wildcard clients/run/forward/loader/*.c)
$(RUN_OUT)/loader.so: $(RUN_LOADER) $(wildcard clients/run/forward/loader/*.h clients/run/common/*.h)
	@mkdir -p $(@D)
	$(call say,LD,$@)$(CC) $(filter-out -fsanitize%,$(FLAGS)) -fPIC -fvisibility=hidden $(WARN) $(CFLAGS) $(LINK_$(VARIANT)) $(LDFLAGS) \
	    -shared -o $@ $(RUN_LOADER)

# The library takes SQLite's soname, because RTLD_DEEPBIND (PHP) bypasses an ordinary preload.
# It therefore needs the real library under a second name, which this empty one records.
# Its other libraries are linked in and hidden, since the application may have its own.
$(PIC)/run-alias.so:
	@mkdir -p $(@D)
	@$(CC) -shared -x c /dev/null -Wl,-soname,libsqlite3-system.so -o $@
$(RUN_OUT)/preload.so.0: $(filter-out %/audit.o,$(call RUN_OBJ,forward/api forward/session forward/loader)) $(RUN_COMMON) $(PIC)/run-alias.so
	@mkdir -p $(@D)
	@ln -sf $(RUN_SQLITE) $(@D)/libsqlite3-system.so
	$(call say,LD,$@)$(CC) $(FLAGS) $(CFLAGS) $(LINK_$(VARIANT)) $(LDFLAGS) -shared -static-libgcc -o $@ \
	    -Wl,-soname,libsqlite3.so.0,-rpath,'$$ORIGIN',-z,nodelete,-z,lazy,--exclude-libs,ALL,--wrap=stderr,--no-as-needed \
	    $^ -Wl,-Bstatic $(call RUN_STATIC,$(RUN_PC)) -Wl,-Bdynamic

$(BIN)/rqlite-run: $(RUN_LAUNCHER) $(RUN_COMMON)
	$(LINK) $(call PKG_LIBS,$(LAUNCHER_PC))

# A directory that works wherever it is copied. Its launcher needs no shared library.
RUN_BUNDLE  := build/bundle/rqlite-run
RUN_TARBALL := build/rqlite-run-$(VERSION)-linux-$(firstword $(subst -, ,$(shell $(CC) -dumpmachine 2>/dev/null))).tar.gz
all: $(if $(filter release,$(VARIANT)),$(if $(NO_BUNDLE),,rqlite-run-bundle))
rqlite-run-bundle: $(RUN_TARBALL)
# The linker's warnings are about dlopen() and name lookups, for which static/standalone.c provides.
$(RUN_BUNDLE)/bin/rqlite-run: $(RUN_LAUNCHER) $(call RUN_OBJ,static) $(RUN_COMMON)
	$(call say,LD,$@)mkdir -p $(@D); $(CC) $(FLAGS) $(CFLAGS) $(LINK_$(VARIANT)) $(LDFLAGS) -static-pie -s -o $@ \
	    -Wl,--gc-sections $^ $(call RUN_STATIC,$(LAUNCHER_PC)) -lm &>$(PIC)/run-static.log || \
	    { cat $(PIC)/run-static.log >&2; false; }
$(RUN_TARBALL): $(RUN_BUNDLE)/bin/rqlite-run $(RUN_LIBS) LICENSE
	@install -D -s --strip-program=$(STRIP) -t $(RUN_BUNDLE)/lib/rqlite-run $(RUN_LIBS)
	@ln -sf $(RUN_SQLITE) $(RUN_BUNDLE)/lib/rqlite-run/libsqlite3-system.so
	@cp LICENSE $(RUN_BUNDLE)
	@for library in libc6 libssl-dev libnghttp2-14 libprotobuf-c1 libevent-2.1-7; do \
	    install -D -m 644 /usr/share/doc/$$library/copyright $(RUN_BUNDLE)/licenses/$$library 2>/dev/null || true; \
	done
	$(call say,TAR,$@)tar -C $(dir $(RUN_BUNDLE)) --owner=0 --group=0 --mode=a+rX --sort=name -I 'gzip -1n' -cf $@ rqlite-run

# The launcher with a deliberate mistake that PAGES_MUTATION names (pages/commit/rules.h).
RUN_MUTABLE := $(shell grep -l rules_hold clients/run/pages/*.c clients/run/pages/*/*.c 2>/dev/null)
$(PIC)/mutants/%.o: %.c | $(GENERATED)
	@mkdir -p $(@D)
	$(call say,CC,$<)$(CC) $(filter-out -Ibuild/sqlite,$(FLAGS)) -DPAGES_MUTATIONS $(WARN) $(PKG_CFLAGS) $(CFLAGS) -MMD -MP -c -o $@ $<
RUN_MUTANTS := $(RUN_MUTABLE:%.c=$(PIC)/mutants/%.o) $(filter-out $(RUN_MUTABLE:%.c=$(PIC)/%.o),$(RUN_LAUNCHER))
$(BUILD)/tests/rqlite-run-mutants: $(RUN_MUTANTS) $(RUN_COMMON)
	$(LINK) $(call PKG_LIBS,$(LAUNCHER_PC))

install: $(if $(NO_LAUNCHER),,install-run)
install-run: rqlite-run
	install -D -m 755 -t $(DESTDIR)$(PREFIX)/bin $(BIN)/rqlite-run
ifeq ($(NO_FORWARDING),)
	install -D -m 644 -t $(DESTDIR)$(PREFIX)/lib/rqlite-run $(RUN_LIBS)
	ln -sf $(RUN_SQLITE) $(DESTDIR)$(PREFIX)/lib/rqlite-run/libsqlite3-system.so
endif
	install -d $(DESTDIR)$(PREFIX)/share/man/man1 $(DESTDIR)$(PREFIX)/lib/systemd/system
	sed 's|/usr/bin/|$(PREFIX)/bin/|' deploy/systemd/rqlite-run@.service > $(DESTDIR)$(PREFIX)/lib/systemd/system/rqlite-run@.service
	$(BIN)/rqlite-run --man > $(DESTDIR)$(PREFIX)/share/man/man1/rqlite-run.1
.PHONY: rqlite-run rqlite-run-bundle install-run
