# rqlited: `make run` builds and starts a node, `make test` tests it.
# `make help` lists the rest.  Everything made goes below build/.

# tests/e2e/deploy/test_version.py checks the files that need a literal copy.
VERSION  := v3.0.0
VARIANT  ?= release
BUILD    := build/$(VARIANT)
GEN      := build/gen
BIN      := $(if $(filter release,$(VARIANT)),build/bin,$(BUILD)/bin)
PREFIX   ?= /usr/local
IMAGE    ?= rqlited
# The source archive records its commit in a file.
COMMIT   := $(shell cat deploy/build/commit 2>/dev/null || git rev-parse --short HEAD 2>/dev/null || echo unknown)
SHELL    := /bin/bash
# One short line for each file that is made; V=1 shows the whole commands.
say       = $(if $(V),,@echo '$(1) $(2)';)
# For a sub-make: all cores, unless the user has given -j.
PARALLEL  = $(if $(findstring j,$(filter-out --%,$(MFLAGS))),,-j$(shell nproc))

# --- compiler -------------------------------------------------------------------------------
# The code is C23, for GCC 16. Debian 12 and 13 have no GCC with #embed, so clang takes the place of a `cc` that lacks it.
has_c23   = $(shell echo __STDC_EMBED_FOUND__ | $(1) -std=c23 -E -P -x c - 2>/dev/null | grep -x 1)
# Debian 12 has clang 22 only in its security suite.
CLANG    := clang-22
ifeq ($(origin CC)$(call has_c23,$(CC)),default)
CC       := $(notdir $(firstword $(shell command -v $(CLANG) || command -v clang-19) cc))
COMPILER_PACKAGE := '$(CLANG)|clang-19'
endif
IS_CLANG := $(findstring clang,$(shell $(CC) --version 2>/dev/null))
STRIP    ?= $(shell $(CC) -print-prog-name=strip)
WARN     := -Wall -Wextra -Wpedantic -Wshadow -Wstrict-prototypes -Wmissing-prototypes \
            -Wpointer-arith -Wwrite-strings -Wundef -Wvla -Wformat=2 $(if $(filter-out pgo,$(VARIANT)),$(if $(CI),-Werror))
# Unlike GCC, clang also warns of a nested initializer or a compound literal that leaves members zero.
WARN     += $(if $(IS_CLANG),-Wno-missing-field-initializers)
# What Debian builds its packages with.  Some of it depends on the processor.
takes     = $(shell $(CC) -Werror $(1) -c -x c -o /dev/null /dev/null 2>/dev/null && echo '$(1)')
HARDENING := -fstack-protector-strong $(call takes,-fstack-clash-protection) $(call takes,-fcf-protection) -fPIE \
             $(if $(findstring _FORTIFY_SOURCE,$(CFLAGS)),,-U_FORTIFY_SOURCE -D_FORTIFY_SOURCE=3)
# Since GCC 15, {0} clears only a union's first member. protobuf-c's generated code needs all of it cleared.
WHOLE_UNIONS := $(call takes,-fzero-init-padding-bits=unions)
OPT_release := -O2 $(HARDENING)
# Not every toolchain defaults to a build ID, by which debuggers find symbols, or to RUNPATH, which yields to LD_LIBRARY_PATH.
LINK_release := -Wl,-z,relro -Wl,-z,now -Wl,--build-id -Wl,--enable-new-dtags
OPT_asan    := -O1 -fsanitize=address,undefined -fno-sanitize-recover=all
OPT_tsan    := -O1 -fsanitize=thread
OPT_fuzz    := -O1 -g1 -fsanitize=fuzzer-no-link,address,undefined -fno-sanitize-recover=undefined
# See deploy/build/pgo.mk. Without partial training, code that the trainer misses would be optimized for size.
PROFILE     := $(if $(IS_CLANG),-fprofile-use=build/pgo/default.profdata -flto=thin,\
                 -fprofile-use -fprofile-partial-training -fprofile-correction -Wno-missing-profile -flto=auto)
OPT_pgo     := $(OPT_release) -fno-plt -ffp-contract=off $(PROFILE)
LINK_pgo    := $(LINK_release)
# See deploy/build/dist.mk.
OPT_cross   := $(OPT_release)
LINK_cross  := $(LINK_release)
# See deploy/build/sqlite.mk.
SQLITE_LIB = $(or $(SQLITE_OUT),build/sqlite)/libsqlite3.a
FLAGS    := -std=c23 -D_GNU_SOURCE -g -fno-omit-frame-pointer -pthread $(WHOLE_UNIONS) $(OPT_$(VARIANT)) \
            -I. -I$(GEN) -I$(GEN)/llhttp -Ibuild/sqlite $(EXTRA_FLAGS)
REQUIRED_PC := libprotobuf-c libevent libnghttp2 libcurl jansson libssl libcrypto zlib libzstd libarchive libpcre2-8
LIBS_PC     = $(filter-out $(ABSENT_PC),$(REQUIRED_PC) libedit sqlite3 $(LLHTTP_PC))
RUN_PC      := libprotobuf-c libnghttp2 libssl libcrypto
LAUNCHER_PC := $(RUN_PC) sqlite3 libevent
RUN_STATIC   = $(filter -l%,$(filter-out -ldl -lm -lpthread,$(shell pkg-config --static --libs $(1))))
PKG_CFLAGS = $(shell pkg-config --cflags $(LIBS_PC) 2>/dev/null)
PKG_LIBS   = $(shell pkg-config --libs $(1) 2>/dev/null)
NODE_LIBS  = $(call PKG_LIBS,$(LLHTTP_PC) libprotobuf-c libevent libnghttp2 jansson libssl libcrypto zlib libzstd libpcre2-8) -lcrypt -lm
CLI_LIBS   = $(call PKG_LIBS,libcurl jansson libedit zlib $(LLHTTP_PC)) -lm
# The packages of [architecture#dependencies] by their Debian names; `make deps` installs what is missing.
PACKAGES := build-essential $(COMPILER_PACKAGE) pkg-config libsqlite3-dev libprotobuf-c-dev protobuf-c-compiler libevent-dev \
            libnghttp2-dev 'libllhttp-dev|node-llhttp' libcurl4-openssl-dev libjansson-dev libssl-dev libcrypt-dev zlib1g-dev libedit-dev \
            libarchive-dev libpcre2-dev libzstd-dev

# Goals that run without the build dependencies.
NO_BUILD  := run frozen build/frozen/% test jdbc install-jdbc test-jdbc bench-jdbc test-affected test-soak test-release deps-exhaustive test-dist test-dist-kernel test-exhaustive test-sanitizers test-released-clients lint deps deps-test deps-sanitizers deps-fuzz deps-ci deps-console deps-packaging deps-pgo test-pgo bench-pgo image asan tsan soak bench fuzz clean help format check-includes check-shape check-docs
BUILDS    := $(filter-out $(NO_BUILD),$(or $(MAKECMDGOALS),all))
include deploy/build/system.mk
ifneq ($(BUILDS),)
include build/sqlite/found.mk
endif
include deploy/build/sqlite.mk
include deploy/build/frozen.mk

# --- modules, lowest first: each may use only earlier ones of its program (tests/lib/check-includes) ---
MODULES := core/base \
    core/net/tls core/net/auth core/net/web core/net/rpc \
    core/db/sql core/db/stats core/db/vfs core/db/conn core/db/import core/db/feed core/db/engine core/db/file core/db/tail \
    core/raft/consensus core/raft/wal core/raft/snapshot core/raft/transport \
    core/fsm/request core/fsm/apply core/fsm/transaction core/fsm/changes \
    core/node/state core/node/schedule core/node/startup core/node/write_scheduler core/node/replica core/node/repair core/node/snapshotter \
    core/node/versions core/node/standing core/node/serve core/node/duties core/node/runtime \
    core/cluster/discovery core/cluster/membership core/cluster/connection core/cluster/router \
    core/backup/age core/backup/store core/backup/incremental core/backup/jobs \
    gateway/json gateway/http gateway/common gateway/rqlite gateway/grpc gateway/hrana gateway/cdc \
    core/adoption core/server \
    cli cli/text cli/terminal cli/client cli/shell cli/bench

PROTO_GEN := $(patsubst proto/%.proto,$(GEN)/proto/%.pb-c.c,$(wildcard proto/*.proto))
PROTO_OBJ := $(PROTO_GEN:$(GEN)/%.c=$(BUILD)/gen/%.o)
LLHTTP_GEN := $(if $(LLHTTP_C),$(addprefix $(GEN)/llhttp/,api.c http.c llhttp.c llhttp.h))
LLHTTP_OBJ := $(patsubst $(GEN)/%.c,$(BUILD)/gen/%.o,$(filter %.c,$(LLHTTP_GEN)))

OBJ = $(patsubst %.c,$(BUILD)/%.o,$(wildcard $(1)/*.c))
LIB = $(BUILD)/lib/$(subst /,-,$(1)).a
MAINS := core/server/main.c cli/shell/rqlite.c cli/bench/rqbench.c

BINARIES := $(addprefix $(BIN)/,rqlited $(if $(NO_SHELL),,rqlite rqbench))

.DEFAULT_GOAL := all
# No built-in suffix rules: searching them for every header slows every run of make.
.SUFFIXES:
.SECONDARY:
.DELETE_ON_ERROR:

# SQLite first: all else is compiled meanwhile.
all: $(SQLITE_LIB) $(BINARIES) ## build build/bin/rqlited, rqlite, rqbench and rqlite-run, and rqlite-run's tarball
	$(if $(strip $(LEFT_OUT)),@printf 'This build leaves out %s.\n' $(LEFT_OUT))

# Only a failure of the server's own build prevents the node.
RUN_FLAGS = --no-print-directory $(PARALLEL) $(if $(ARGS),,FROZEN='$(FROZEN_OF_RUN)')
run: ## install dependencies, build, start a node (ARGS="flags and data dir", default ./data)
	@bash deploy/build/install-packages $(PACKAGES) || echo 'continuing with what is installed' >&2
	@$(MAKE) $(RUN_FLAGS) all || { $(MAKE) $(RUN_FLAGS) $(BIN)/rqlited && \
	    echo 'WARNING: the server was built, but another part failed (see above)' >&2; }
	@exec $(BIN)/rqlited $(if $(ARGS),$(ARGS),data)

deps: ; @bash deploy/build/install-packages $(PACKAGES)

# --- generated code --------------------------------------------------------------------------
$(GEN)/proto/%.pb-c.c $(GEN)/proto/%.pb-c.h: proto/%.proto
	@mkdir -p $(GEN)/proto
	$(call say,GEN,$@)$(PROTOC_C) --c_out=$(GEN) -I. $<
$(GEN)/llhttp/%.c: $(dir $(LLHTTP_C))%.c
	@mkdir -p $(GEN)/llhttp
	@cp $< $@
$(GEN)/llhttp/llhttp.h: $(LLHTTP_H)
	@mkdir -p $(GEN)/llhttp
	@cp $< $@
GENERATED := $(PROTO_GEN) $(PROTO_GEN:.c=.h) $(LLHTTP_GEN) $(GEN)/version.h
include gateway/grpc/build.mk
$(GEN)/version.h: Makefile FORCE
	@mkdir -p $(GEN)
	@text=$$(printf '#define RQ_VERSION "%s"\n#define RQ_COMMIT "%s"' "$(VERSION)" "$(COMMIT)"); \
	    echo "$$text" | cmp -s - $@ || echo "$$text" > $@
FORCE:
# ccache's direct mode does not notice when a file of #embed changes.
%/gateway/rqlite/console.o: export CCACHE_NODIRECT := 1

# Strict: a chunk that does not end where its size says is an error (request smuggling).
$(LLHTTP_OBJ): FLAGS += -DLLHTTP_STRICT_MODE=1
# Generated and foreign code is compiled without our warnings: it is not ours to change.
$(BUILD)/gen/%.o: $(GEN)/%.c | $(GENERATED)
	@mkdir -p $(@D)
	$(call say,CC,$<)$(CC) $(FLAGS) $(PKG_CFLAGS) $(CFLAGS) -w -c -o $@ $<
$(BUILD)/%.o: %.c | $(GENERATED)
	@mkdir -p $(@D)
	$(call say,CC,$<)$(CC) $(FLAGS) $(WARN) $(WARN_$(<D)) $(PKG_CFLAGS) $(CFLAGS) -MMD -MP -c -o $@ $<
# Where a silent conversion could lose an index or a length, every one is written out.
WARN_core/raft/consensus := -Wconversion
WARN_core/raft/wal  := -Wconversion

$(BUILD)/lib/proto.a: $(PROTO_OBJ)
ifneq ($(LLHTTP_LIB),)
$(BUILD)/lib/llhttp.a: $(LLHTTP_LIB) ; @mkdir -p $(@D); cp $< $@
else
$(BUILD)/lib/llhttp.a: $(LLHTTP_OBJ)
endif
$(BUILD)/lib/%.a: ; @mkdir -p $(@D); rm -f $@; $(AR) rcs $@ $^

define MODULE
$(call LIB,$(1)): $(filter-out $(MAINS:%.c=$(BUILD)/%.o),$(call OBJ,$(1)))
endef
$(foreach m,$(MODULES),$(eval $(call MODULE,$(m))))
include clients/c/build.mk
include clients/run/build.mk

ARCHIVES      = $(foreach m,$(1),$(call LIB,$(m)))
NODE_ARCHIVES = $(call ARCHIVES,$(filter-out cli%,$(MODULES)) proto llhttp) $(SQLITE_LIB)
CLI_ARCHIVES  = $(call ARCHIVES,core/base $(filter cli%,$(MODULES)) llhttp)
# Links a rule's objects and archives. Append the system libraries.
LINK = $(call say,LD,$@)mkdir -p $(@D); $(CC) $(FLAGS) $(CFLAGS) $(LINK_$(VARIANT)) -pie $(LDFLAGS) -o $@ \
    $(filter %.o,$^) -Wl,--start-group $(filter %.a,$^) -Wl,--end-group

$(BIN)/rqlited: $(BUILD)/core/server/main.o $(NODE_ARCHIVES) $(FROZEN_LINKED) ; $(LINK) $(NODE_LIBS)
$(BIN)/rqlite: $(BUILD)/cli/shell/rqlite.o $(CLI_ARCHIVES) ; $(LINK) $(CLI_LIBS)
$(BIN)/rqbench: $(BUILD)/cli/bench/rqbench.o $(CLI_ARCHIVES) ; $(LINK) $(CLI_LIBS)

include deploy/build/pgo.mk
include deploy/build/install.mk
include deploy/build/dist.mk
-include clients/java/build.mk
-include tests/tests.mk

compile_commands.json: ## write the compilation database for editors
	@$(MAKE) --always-make --dry-run V=1 all | python3 deploy/build/compile-commands > $@
clean: ## remove build/
	rm -rf build
help: ## show this list
	@grep -hE '^[a-z_. -]+:.*## ' $(filter Makefile %.mk,$(MAKEFILE_LIST)) | sed -E 's/:.*## /\t/' | expand -t 28

.PHONY: all run deps clean help FORCE

-include $(shell find $(BUILD) -name '*.d' 2>/dev/null)
