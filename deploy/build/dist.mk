# Archives that need only glibc 2.34 (docs/getting-started/install.md).
#
# For this machine's architecture, the ordinary build's objects are linked again with static libraries. For the other
# one, a sub-make builds the variant "cross" with clang, and with the linker and the runtime of Debian's cross GCC, which is too old for C23.

HOST_ARCH     := $(subst x86_64,amd64,$(subst aarch64,arm64,$(shell uname -m)))
# Only the command line sets it: many environments export an ARCH of their own.
ARCH          := $(HOST_ARCH)
TRIPLET_amd64 := x86_64-linux-gnu
TRIPLET_arm64 := aarch64-linux-gnu
TRIPLET       := $(TRIPLET_$(ARCH))
DIST          := build/dist
DIST_WORK     := build/dist-$(ARCH)
DIST_NAME     := rqlited-$(VERSION)-linux-$(ARCH)
DIST_SYSROOT  := $(DIST_WORK)/sysroot
# Everything that is linked in, each library by the package that has its licence.
DIST_STATIC   := libprotobuf-c1 libevent-2.1-7 libnghttp2-14 libjansson4 libssl3 zlib1g libzstd1 libpcre2-8-0 libcrypt1 \
                 libedit2 libtinfo6 libbsd0 libmd0 libsqlite3-0
DIST_HEADERS  := libprotobuf-c-dev libevent-dev libnghttp2-dev libjansson-dev libssl-dev zlib1g-dev libzstd-dev libpcre2-dev libcrypt-dev \
                 libedit-dev libncurses-dev libbsd-dev libmd-dev libsqlite3-dev libcurl4-openssl-dev libarchive-dev

dist: dist-binary dist-source ## build the archive for ARCH (amd64 or arm64), the source archive and checksums in build/dist
	@cd $(DIST) && sha256sum rqlited-$(VERSION)-*.tar.gz > SHA256SUMS

dist-source: build/sqlite/misc.found $(FROZEN_ALL:%=build/frozen/%/sqlite/sqlite3.c)
	$(call say,TAR,$(DIST)/rqlited-$(VERSION)-source.tar.gz)bash deploy/build/pack-source $(DIST) rqlited-$(VERSION) $(COMMIT) $(SQLITE_SRC)

dist-possible:
	$(if $(TRIPLET),,$(error ARCH must be amd64 or arm64, not '$(ARCH)'))
	@[ "$$(getconf GNU_LIBC_VERSION)" = 'glibc 2.36' ] || { \
	    echo "build the binary archive on Debian 12: the static libraries of later systems need a newer glibc than 2.34" >&2; exit 1; }

# The sub-make must not build the same files at the same time as this one.
dist-binary: $(filter all,$(MAKECMDGOALS))
ifeq ($(ARCH),$(HOST_ARCH))
dist-binary: dist-possible
	+@$(MAKE) --no-print-directory $(PARALLEL) $(DIST)/$(DIST_NAME).tar.gz
else
dist-binary: dist-possible $(DIST_SYSROOT)/unpacked
	@bash deploy/build/install-packages $(CLANG) gcc-$(subst _,-,$(TRIPLET)) libc6-dev-$(ARCH)-cross
	+@PKG_CONFIG_SYSROOT_DIR=$(DIST_SYSROOT) PKG_CONFIG_LIBDIR=$(DIST_SYSROOT)/usr/lib/$(TRIPLET)/pkgconfig \
	    $(MAKE) --no-print-directory $(PARALLEL) VARIANT=cross CC='$(CLANG) --target=$(TRIPLET)' AR=$(TRIPLET)-ar \
	    BUILD=$(DIST_WORK)/objects PIC=$(DIST_WORK)/pic SQLITE_OUT=$(DIST_WORK)/sqlite FROZEN_OUT=$(DIST_WORK)/frozen \
	    RUN_BUNDLE=$(DIST_WORK)/bundle \
	    EXTRA_FLAGS='$(addprefix -isystem $(DIST_SYSROOT)/usr/include,/ /$(TRIPLET))' \
	    LDFLAGS='-L$(DIST_SYSROOT)/usr/lib/$(TRIPLET) $(LDFLAGS)' LIBRARY_ROOT=$(DIST_SYSROOT) $(DIST)/$(DIST_NAME).tar.gz
endif
$(DIST_SYSROOT)/unpacked: deploy/build/dist.mk | dist-possible
	$(call say,GET,$(@D))bash deploy/build/get-sysroot $(@D) $(ARCH) $(DIST_STATIC) $(DIST_HEADERS)
	@touch $@

# $(call DIST_LINK,static libraries,shared libraries). No symbol of a static library is exported,
# since the system's libcurl brings its own OpenSSL and zlib.
DIST_LINK = $(call say,LD,$@)mkdir -p $(@D); $(CC) $(FLAGS) $(CFLAGS) $(LINK_$(VARIANT)) -pie -s $(LDFLAGS) -o $@ \
    -Wl,--exclude-libs,ALL,--gc-sections $(filter %.o,$^) -Wl,--start-group $(filter %.a,$^) -Wl,--end-group \
    -Wl,-Bstatic $(1) -Wl,-Bdynamic $(2) -lm
# libevent and libcrypt call arc4random(), which glibc has only since 2.36. The rest of libbsd would replace functions of glibc.
$(DIST_WORK)/arc4random.o: $(LIBRARY_ROOT)/usr/lib/$(TRIPLET)/libbsd.a
	@mkdir -p $(@D); $(AR) p $< $(@F) > $@
$(DIST_WORK)/rqlited: $(BUILD)/core/server/main.o $(SQLITE_LIB) $(NODE_ARCHIVES) $(FROZEN_LINKED) $(DIST_WORK)/arc4random.o deploy/build/dist.mk
	$(call DIST_LINK,$(filter-out -lm,$(filter -l%,$(NODE_LIBS))))
$(DIST_WORK)/rqlite: $(BUILD)/cli/shell/rqlite.o $(CLI_ARCHIVES) $(DIST_WORK)/libcurl.so
	$(call DIST_LINK,$(call RUN_STATIC,jansson libedit zlib) -lmd,$(filter %.so,$^))
# Only Debian's libcurl has symbol versions. Linked against this stub, the shell requires none.
$(DIST_WORK)/libcurl.so: $(CLI_ARCHIVES) deploy/build/dist.mk
	@mkdir -p $(@D); $$($(CC) -print-prog-name=nm) -u $(filter %.a,$^) | sed -n 's/.* \(curl_.*\)/void \1(void) {}/p' | sort -u | \
	    $(CC) -shared -fPIC -Wl,-soname,libcurl.so.4 -o $@ -x c -

$(DIST)/$(DIST_NAME).tar.gz: $(DIST_WORK)/rqlited $(DIST_WORK)/rqlite $(RUN_BUNDLE)/bin/rqlite-run $(RUN_LIBS) FORCE
	$(call say,TAR,$@)STRIP=$(STRIP) TRIPLET=$(TRIPLET) LIBRARY_ROOT=$(LIBRARY_ROOT) LIBRARIES='$(DIST_STATIC)' \
	    bash deploy/build/pack-binaries $@ $(filter-out FORCE,$^)

.PHONY: dist dist-source dist-binary dist-possible
