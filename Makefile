# rqlited: `make run` builds and starts a node, `make test` runs every test.
# `make help` lists the rest.  Everything made goes below build/.

VERSION  := v1.0.0-dev
VARIANT  ?= release
BUILD    := build/$(VARIANT)
GEN      := build/gen
BIN      := $(if $(filter release,$(VARIANT)),build/bin,$(BUILD)/bin)
PREFIX   ?= /usr/local
IMAGE    ?= rqlited
COMMIT   := $(shell git rev-parse --short HEAD 2>/dev/null || echo unknown)
SHELL    := /bin/bash
# One short line for each file that is made; V=1 shows the whole commands.
say       = $(if $(V),,@echo '$(1) $(2)';)

# --- compiler -------------------------------------------------------------------------------
CC       ?= cc
WARN     := -Wall -Wextra -Wpedantic -Wshadow -Wstrict-prototypes -Wmissing-prototypes \
            -Wpointer-arith -Wwrite-strings -Wundef -Wvla -Wformat=2 $(if $(CI),-Werror)
# What Debian builds its packages with.  Some of it depends on the processor.
takes     = $(shell $(CC) -Werror $(1) -c -x c -o /dev/null /dev/null 2>/dev/null && echo '$(1)')
HARDENING := -fstack-protector-strong $(call takes,-fstack-clash-protection) $(call takes,-fcf-protection) -fPIE \
             $(if $(findstring _FORTIFY_SOURCE,$(CFLAGS)),,-U_FORTIFY_SOURCE -D_FORTIFY_SOURCE=3)
OPT_release := -O2 $(HARDENING)
LINK_release := -Wl,-z,relro -Wl,-z,now
OPT_asan    := -O1 -fsanitize=address,undefined -fno-sanitize-recover=all
OPT_tsan    := -O1 -fsanitize=thread
OPT_fuzz    := -O1 -g1 -fsanitize=fuzzer-no-link,address,undefined -fno-sanitize-recover=undefined
OPT_cov     := -O0 --coverage
# Our own SQLite, where the build has its sources (see below).
SQLITE_LIB = $(if $(wildcard build/sqlite/sqlite3.c),build/sqlite/libsqlite3.a)
FLAGS    := -std=c17 -D_GNU_SOURCE -g -fno-omit-frame-pointer -pthread $(OPT_$(VARIANT)) \
            -I. -I$(GEN) -I$(GEN)/llhttp $(if $(SQLITE_LIB),-Ibuild/sqlite) $(EXTRA_FLAGS)
LIBS_PC  := $(if $(SQLITE_LIB),,sqlite3) libprotobuf-c libevent libevent_pthreads libnghttp2 libcurl jansson libssl libcrypto zlib libedit libarchive libpcre2-8
PKG_CFLAGS = $(shell pkg-config --cflags $(LIBS_PC) 2>/dev/null)
PKG_LIBS   = $(shell pkg-config --libs $(1) 2>/dev/null)
NODE_LIBS  = $(call PKG_LIBS,$(if $(SQLITE_LIB),,sqlite3) libprotobuf-c libevent libevent_pthreads libnghttp2 jansson libssl libcrypto zlib libcurl libpcre2-8) -lcrypt -lm
CLI_LIBS   = $(call PKG_LIBS,libcurl jansson libedit) -lm
# The packages of [architecture#dependencies] by their Debian names; `make deps` installs what is missing.
PACKAGES := build-essential pkg-config libsqlite3-dev libprotobuf-c-dev protobuf-c-compiler libevent-dev \
            libnghttp2-dev 'libllhttp-dev|node-llhttp' libcurl4-openssl-dev libjansson-dev libssl-dev libcrypt-dev zlib1g-dev libedit-dev \
            libarchive-dev libpcre2-dev
PACKAGES_TEST := $(PACKAGES) libcmocka-dev clang 'libclang-rt-14-dev|libclang-rt-19-dev|libclang-rt-dev' clang-format python3 python3-pytest python3-venv sqlite3 \
            nghttp2-client curl git zip openssl dnsmasq-base iproute2

# --- SQLite, built in: SQLITE_SRC=DIR takes sqlite3.c and sqlite3.h from there ------------------
# build/sqlite/found.mk is made by the first build; make then begins anew and finds what it left.
SQLITE_SRC ?=
NO_BUILD  := run test deps deps-test deps-console deps-packaging image asan tsan soak fuzz clean help format check-includes check-shape check-docs
ifneq ($(filter-out $(NO_BUILD),$(or $(MAKECMDGOALS),all)),)
MISSING := $(shell for c in $(firstword $(CC)) pkg-config protoc-c; do command -v $$c >/dev/null || echo $$c; done; \
             pkg-config --exists $(LIBS_PC) || for p in $(LIBS_PC); do pkg-config --exists $$p || echo $$p; done; \
             ls /usr/lib/*/libllhttp.a /usr/share/llhttp/llhttp.c 2>/dev/null | grep -q . || echo llhttp)
$(if $(MISSING),$(error missing: $(MISSING).  `make deps` installs all that the build needs))
include build/sqlite/found.mk
endif
build/sqlite/found.mk: $(if $(SQLITE_SRC),$(if $(filter $(SQLITE_SRC),$(shell cat build/sqlite/from 2>/dev/null)),,FORCE))
	@bash deploy/build/get-sqlite build/sqlite $(SQLITE_SRC)
	@echo '$(SQLITE_SRC)' > build/sqlite/from; touch $@

# What users of the reference know: full-text search, R-trees, shapes, LIMIT behind DELETE, the size of tables, the
# table that a column comes from, mathematics, soundex().
SQLITE_OPTIONS := ENABLE_FTS3 ENABLE_FTS3_PARENTHESIS ENABLE_FTS4 ENABLE_FTS5 ENABLE_RTREE ENABLE_GEOPOLY \
    ENABLE_UPDATE_DELETE_LIMIT ENABLE_DBSTAT_VTAB ENABLE_COLUMN_METADATA ENABLE_MATH_FUNCTIONS SOUNDEX \
    MAX_VARIABLE_NUMBER=250000
# What we need: each changed row, for the effect hash.
SQLITE_OPTIONS += ENABLE_PREUPDATE_HOOK
# What nobody needs costs nothing: old interfaces, a cache shared by connections, locks around a connection (each has
# one thread), counters behind a global lock.  Schemas that come with a file are not trusted.
SQLITE_OPTIONS += OMIT_DEPRECATED OMIT_SHARED_CACHE THREADSAFE=2 DEFAULT_MEMSTATUS=0 TRUSTED_SCHEMA=0
# What this system's C library has.
SQLITE_HAS := FDATASYNC GMTIME_R ISNAN LOCALTIME_R MALLOC_USABLE_SIZE STRCHRNUL USLEEP
# The same sums on every processor: some could multiply and add at once, which rounds otherwise.
SQLITE_FLAGS := $(SQLITE_OPTIONS:%=-DSQLITE_%) $(SQLITE_HAS:%=-DHAVE_%=1) -ffp-contract=off
# Backtraces have its lines; CFLAGS=-g adds its variables, which take long to compile and to link.
SQLITE_CC = $(CC) -O2 -g1 -fno-omit-frame-pointer -pthread $(HARDENING) $(SQLITE_FLAGS) $(filter-out -fsanitize%,$(CFLAGS))
build/sqlite/flags: build/sqlite/found.mk FORCE
	@echo '$(SQLITE_FLAGS)' | cmp -s - $@ || echo '$(SQLITE_FLAGS)' > $@
# What was built without our additions does not pass under CI=1.
build/sqlite/sqlite3.o: build/sqlite/found.mk build/sqlite/flags deploy/build/build-sqlite deploy/build/patch-sqlite \
    $(wildcard core/db/sql/sqlite/*) core/db/sql/cost.h core/db/sql/figures.h \
    core/db/sql/program.h core/db/sql/tapped.h core/db/sql/stmt.h core/db/sql/row_hash.h core/db/sql/weight.h core/base/sip.h core/base/bytes.h \
    $(if $(and $(CI),$(wildcard build/sqlite/plain)),FORCE)
	$(call say,CC,sqlite3.c (takes the longest))CI='$(CI)' bash deploy/build/build-sqlite build/sqlite $(SQLITE_CC)
build/sqlite/libsqlite3.a: build/sqlite/sqlite3.o ; @rm -f $@; $(AR) rcs $@ $^

# --- modules, lowest first: a module may include only those it names here (tests/lib/check-includes) ---
MODULES        := core/base core/net/tls core/net/auth core/net/web core/cluster/discovery core/raft/consensus core/raft/wal core/raft/snapshot core/db/sql core/db/vfs core/db/conn core/db/import core/db/feed core/db/feed core/db/engine core/db/file \
                  core/fsm/request core/net/rpc core/raft/transport core/fsm/apply core/fsm/transaction core/node/startup core/node/replica core/node/repair core/node/snapshotter core/node/runtime core/cluster/membership core/cluster/router \
                  core/backup/store core/backup/incremental core/backup/jobs gateway/json gateway/http gateway/rqlite gateway/cdc core/server cli cli/text cli/terminal cli/client cli/shell cli/bench
DEPS_core/base       :=
DEPS_core/net/tls        := core/base
DEPS_core/net/auth       := core/base
DEPS_core/net/web        := core/base
DEPS_core/cluster/discovery   := core/net/web core/net/tls core/base
DEPS_core/raft/consensus       := core/base
DEPS_core/raft/wal        := core/raft/consensus core/base
DEPS_core/raft/snapshot   := core/raft/consensus core/base
DEPS_core/db/sql        := core/base
DEPS_core/db/vfs        := core/db/sql core/base
DEPS_core/db/conn     := core/db/sql core/base
DEPS_core/db/import     := core/db/conn core/db/sql core/base
DEPS_core/db/feed       := core/db/sql core/base
DEPS_core/db/feed        := core/db/feed core/db/conn core/db/sql core/base
DEPS_core/db/engine         := core/db/feed core/db/feed core/db/import core/db/conn core/db/vfs core/db/sql core/base
DEPS_core/db/file     := core/db/engine core/db/feed core/db/feed core/db/import core/db/conn core/db/vfs core/db/sql core/base
DEPS_core/fsm/request        := core/db/file core/db/engine core/db/feed core/db/feed core/db/import core/db/conn core/db/vfs core/db/sql core/base proto
DEPS_core/net/rpc        := core/net/tls core/base proto
LOW                  := core/raft/consensus core/raft/wal core/raft/snapshot core/fsm/request core/db/file core/db/engine core/db/feed core/db/feed core/db/import core/db/conn core/db/vfs core/db/sql core/net/rpc core/net/tls core/base proto
DEPS_core/raft/transport  := core/net/rpc core/net/tls core/db/engine core/db/feed core/db/feed core/db/import core/db/conn core/db/vfs core/db/sql core/raft/consensus core/base proto
DEPS_core/fsm/apply      := core/fsm/request core/db/file core/db/engine core/db/feed core/db/feed core/db/import core/db/conn core/db/vfs core/db/sql core/raft/consensus core/base proto
DEPS_core/fsm/transaction := core/fsm/apply $(DEPS_core/fsm/apply)
DEPS_core/node/startup      := core/fsm/apply $(LOW)
DEPS_core/node/replica     := core/node/startup core/raft/transport core/fsm/apply $(LOW)
DEPS_core/node/repair       := core/node/replica $(DEPS_core/node/replica)
DEPS_core/node/snapshotter       := core/node/repair $(DEPS_core/node/repair)
DEPS_core/node/runtime       := core/fsm/transaction core/node/snapshotter $(DEPS_core/node/snapshotter)
DEPS_core/cluster/membership := core/node/runtime core/net/auth core/cluster/discovery core/net/web $(DEPS_core/node/runtime)
DEPS_core/cluster/router    := core/cluster/membership $(DEPS_core/cluster/membership)
DEPS_core/backup/store    := core/net/web core/net/tls core/base
DEPS_core/backup/incremental    := core/backup/store core/net/web core/node/startup $(DEPS_core/node/startup)
DEPS_core/backup/jobs     := core/backup/incremental core/backup/store core/cluster/router $(DEPS_core/cluster/router)
DEPS_gateway/json    := core/db/engine core/db/feed core/db/feed core/db/import core/db/conn core/db/vfs core/db/sql core/base proto
DEPS_gateway/http    := gateway/json core/net/auth core/db/engine core/db/feed core/db/feed core/db/import core/db/conn core/db/vfs core/db/sql core/net/tls core/base proto llhttp
DEPS_gateway/rqlite     := gateway/http gateway/json core/cluster/router core/fsm/request core/net/auth core/db/engine core/db/feed core/db/feed core/db/import core/db/conn core/db/vfs core/db/sql core/net/tls core/base proto llhttp
DEPS_gateway/cdc     := gateway/json core/backup/jobs $(DEPS_core/backup/jobs)
DEPS_core/server     := gateway/cdc gateway/rqlite gateway/http gateway/json core/backup/jobs core/backup/incremental core/backup/store core/cluster/router llhttp $(DEPS_core/cluster/router)
DEPS_cli             := core/base
DEPS_cli/text        := core/base
DEPS_cli/terminal    := cli core/base
DEPS_cli/client      := cli cli/text cli/terminal core/base
DEPS_cli/shell       := cli cli/text cli/terminal cli/client core/base
DEPS_cli/bench       := cli core/base

PROTO_GEN := $(patsubst proto/%.proto,$(GEN)/proto/%.pb-c.c,$(wildcard proto/*.proto))
PROTO_OBJ := $(PROTO_GEN:$(GEN)/%.c=$(BUILD)/gen/%.o)
# llhttp: a library since Debian 13, before that sources of Node's package.
LLHTTP_LIB := $(wildcard /usr/lib/*/libllhttp.a)
LLHTTP_SRC := /usr/share/llhttp
LLHTTP_GEN := $(if $(LLHTTP_LIB),,$(addprefix $(GEN)/llhttp/,api.c http.c llhttp.c llhttp.h))
LLHTTP_OBJ := $(patsubst $(GEN)/%.c,$(BUILD)/gen/%.o,$(filter %.c,$(LLHTTP_GEN)))

OBJ = $(patsubst %.c,$(BUILD)/%.o,$(wildcard $(1)/*.c))
LIB = $(BUILD)/lib/$(subst /,-,$(1)).a
MAINS := core/server/main.c cli/shell/rqlite.c cli/bench/rqbench.c

BINARIES := $(addprefix $(BIN)/,rqlited rqlite rqbench)

.DEFAULT_GOAL := all
.SECONDARY:
.DELETE_ON_ERROR:

# SQLite first: all else is compiled meanwhile.
all: $(SQLITE_LIB) $(BINARIES) ## build build/bin/rqlited, rqlite and rqbench

# --- the two commands a visitor needs --------------------------------------------------------
run: deps ## install what is missing, build, start a node (ARGS="flags and data dir", default ./data)
	@$(MAKE) --no-print-directory $(if $(findstring j,$(filter-out --%,$(MFLAGS))),,-j$(shell nproc)) all
	@exec $(BIN)/rqlited $(if $(ARGS),$(ARGS),data)

test: deps-test ## install what is missing, build, run every test (T=name runs only what matches)
	@VARIANT=$(VARIANT) T="$(T)" UPDATE="$(UPDATE)" bash tests/lib/run-tests

deps: ; @bash deploy/build/install-packages $(PACKAGES)
deps-test: ; @bash deploy/build/install-packages $(PACKAGES_TEST)
deps-console: ## install a browser, so that the console's tests run, too
	@bash deploy/build/install-packages chromium chromium-driver python3-selenium
deps-packaging: ## install what the long tests of the image and the Debian packages need
	@bash deploy/build/install-packages buildah mmdebstrap lintian procps systemd-container

# --- generated code --------------------------------------------------------------------------
$(GEN)/proto/%.pb-c.c $(GEN)/proto/%.pb-c.h: proto/%.proto
	@mkdir -p $(GEN)/proto
	$(call say,GEN,$@)protoc-c --c_out=$(GEN) -I. $<
$(GEN)/llhttp/%: $(LLHTTP_SRC)/%
	@mkdir -p $(GEN)/llhttp
	@cp $< $@
$(GEN)/llhttp/llhttp.h: /usr/share/include/llhttp/llhttp.h
	@mkdir -p $(GEN)/llhttp
	@cp $< $@
GENERATED := $(PROTO_GEN) $(PROTO_GEN:.c=.h) $(LLHTTP_GEN) $(GEN)/version.h $(GEN)/console_files.h
$(GEN)/version.h: Makefile FORCE
	@mkdir -p $(GEN)
	@text=$$(printf '#define RQ_VERSION "%s"\n#define RQ_COMMIT "%s"' "$(VERSION)" "$(COMMIT)"); \
	    echo "$$text" | cmp -s - $@ || echo "$$text" > $@
FORCE:
# The files of the console, each as an array of bytes.
$(GEN)/console_files.h: $(wildcard gateway/console/*)
	@mkdir -p $(GEN)
	@for f in $^; do \
	    echo "static const unsigned char console_$$(basename $$f | tr . _)[] = {"; \
	    od -An -v -tx1 $$f | sed 's/ \([0-9a-f][0-9a-f]\)/0x\1,/g'; echo '};'; \
	done > $@.new && mv $@.new $@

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

LIBS_OF = $(call LIB,$(1)) $(foreach d,$(DEPS_$(1)),$(call LIB,$(d))) $(if $(filter core/db/sql,$(1) $(DEPS_$(1))),$(SQLITE_LIB))

$(BIN)/rqlited: $(BUILD)/core/server/main.o $(call LIBS_OF,core/server)
	@mkdir -p $(@D)
	$(call say,LD,$@)$(CC) $(FLAGS) $(CFLAGS) $(LINK_$(VARIANT)) -pie $(LDFLAGS) -o $@ $< -Wl,--start-group $(filter %.a,$^) -Wl,--end-group $(NODE_LIBS)
# For tests/e2e/test_upgrades.py: the same node with the SQLite that the system has.
$(BUILD)/tests/rqlited-system-sqlite: $(BIN)/rqlited
	@mkdir -p $(@D)
	$(call say,LD,$@)$(CC) $(FLAGS) $(CFLAGS) $(LINK_$(VARIANT)) -pie $(LDFLAGS) -o $@ $(BUILD)/core/server/main.o -Wl,--start-group \
	    $(filter-out $(SQLITE_LIB),$(call LIBS_OF,core/server)) -Wl,--end-group $(NODE_LIBS) -lsqlite3
$(BIN)/rqlite: $(BUILD)/cli/shell/rqlite.o $(call LIBS_OF,cli/shell)
$(BIN)/rqbench: $(BUILD)/cli/bench/rqbench.o $(call LIBS_OF,cli/bench)
$(BIN)/rqlite $(BIN)/rqbench:
	@mkdir -p $(@D)
	$(call say,LD,$@)$(CC) $(FLAGS) $(CFLAGS) $(LINK_$(VARIANT)) -pie $(LDFLAGS) -o $@ $< -Wl,--start-group $(filter %.a,$^) -Wl,--end-group $(CLI_LIBS)

# --- unit tests: tests/unit/<module>/test_*.c, each a program ---------------------------------
UNIT_SRC := $(wildcard tests/unit/*/test_*.c)
UNIT_BIN := $(UNIT_SRC:%.c=$(BUILD)/%)
# The module a test directory mirrors, and the libraries its programs are linked with.
UNIT_OF_json    := gateway/json
# Connections are tested with a database, and that by what becomes of it as a file, too.
UNIT_OF_db      := core/db/file
UNIT_OF_tap     := core/db/file
UNIT_OF_dbconn  := core/db/file
# Of gateway/http the handlers are a part (app.h).
UNIT_OF_http    := gateway/rqlite
UNIT_OF_api     := gateway/rqlite
UNIT_OF_text    := cli/text
UNIT_OF_terminal := cli/terminal
UNIT_OF_shell   := cli/shell
UNIT_OF_bench   := cli/bench
unit_module = $(if $(UNIT_OF_$(1)),$(UNIT_OF_$(1)),core/$(1))
define UNIT
$(patsubst %.c,$(BUILD)/%,$(1)): $(patsubst %.c,$(BUILD)/%.o,$(1)) $(BUILD)/tests/lib/scratch.o $(call LIBS_OF,$(call unit_module,$(notdir $(patsubst %/,%,$(dir $(1))))))
	@mkdir -p $$(@D)
	$$(call say,LD,$$@)$(CC) $(FLAGS) $(CFLAGS) $(LDFLAGS) -o $$@ $$(filter %.o,$$^) -Wl,--start-group $$(filter %.a,$$^) -Wl,--end-group $(NODE_LIBS) -ledit -lcmocka
endef
$(foreach t,$(UNIT_SRC),$(eval $(call UNIT,$(t))))
# The tests' own code is compiled with -Og, in a third of the time; gcc then knows too little of lengths and paths to warn
# rightly (`make asan` has those warnings).  Not those that include what they test, or a simulator or a disk for it.
UNIT_QUICK := $(shell grep -LE 'include "(core/.*|.*sim|.*faulty_io)\.c"' $(UNIT_SRC) /dev/null)
UNIT_FLAGS := -Og $(addprefix -Wno-,unknown-warning-option format-truncation format-overflow maybe-uninitialized restrict \
    stringop-overflow stringop-overread stringop-truncation array-bounds nonnull clobbered use-after-free dangling-pointer)
$(patsubst %.c,build/release/%.o,$(filter %.c,$(UNIT_QUICK))): WARN += $(UNIT_FLAGS)
unit-build: $(SQLITE_LIB) $(UNIT_BIN)
unit: unit-build ## run the unit tests (T=name)
	@VARIANT=$(VARIANT) T="$(T)" bash tests/lib/run-unit

# --- the simulator -----------------------------------------------------------------------------
SIM_SRC := $(wildcard tests/sim/*.c) tests/lib/faulty_io.c
# What passes between the parts of a node is looked at on its way.
SIM_WRAP := -Wl,--wrap=raft_step,--wrap=walworker_run,--wrap=applier_run,--wrap=node_propose,--wrap=views_new,--wrap=transactions_new
SIM_LIBS := $(foreach m,core/cluster/router core/cluster/membership core/net/auth core/cluster/discovery core/net/web core/node/runtime core/fsm/transaction core/node/snapshotter core/node/repair core/node/replica core/node/startup core/raft/transport core/fsm/apply $(LOW),$(call LIB,$(m))) $(SQLITE_LIB)
$(BUILD)/tests/sim/sim: $(SIM_SRC:%.c=$(BUILD)/%.o) $(SIM_LIBS)
	@mkdir -p $(@D)
	$(call say,LD,$@)$(CC) $(FLAGS) $(CFLAGS) $(LDFLAGS) -o $@ $(filter %.o,$^) $(SIM_WRAP) -Wl,--start-group $(filter %.a,$^) -Wl,--end-group $(NODE_LIBS)

# The same around code that makes mistakes on purpose, to see that they are noticed.
MUTANT_SRC := tests/sim/mutants.c $(wildcard core/raft/consensus/*.c) core/fsm/apply/applier.c core/fsm/apply/once.c core/db/engine/exec.c core/db/engine/step.c core/node/repair/heal.c core/node/snapshotter/snapshot_take.c core/node/startup/identity.c $(addprefix core/node/replica/,walworker.c member.c)
$(BUILD)/mutants/%.o: FLAGS += -DRAFT_MUTATIONS
$(BUILD)/mutants/%.o: %.c | $(GENERATED)
	@mkdir -p $(@D)
	$(call say,CC,$<)$(CC) $(FLAGS) $(WARN) $(PKG_CFLAGS) $(CFLAGS) -MMD -MP -c -o $@ $<
$(BUILD)/tests/sim/sim-mutants: $(MUTANT_SRC:%.c=$(BUILD)/mutants/%.o) $(patsubst %.c,$(BUILD)/%.o,$(filter-out $(MUTANT_SRC),$(SIM_SRC))) $(SIM_LIBS)
	@mkdir -p $(@D)
	$(call say,LD,$@)$(CC) $(FLAGS) $(CFLAGS) $(LDFLAGS) -o $@ $(filter %.o,$^) $(SIM_WRAP) -Wl,--start-group $(filter %.a,$^) -Wl,--end-group $(NODE_LIBS)

# --- fuzzing (clang's libFuzzer): tests/fuzz/fuzz_*.c -------------------------------------------
FUZZ_SRC := $(wildcard tests/fuzz/fuzz_*.c)
FUZZ_BIN := $(FUZZ_SRC:%.c=build/fuzz/%)
fuzz-build: ; @$(MAKE) --no-print-directory CC=clang VARIANT=fuzz fuzz-bin
fuzz-bin: $(FUZZ_BIN)
FUZZ_LIBS := $(foreach m,$(filter-out cli%,$(MODULES)) proto llhttp,$(BUILD)/lib/$(subst /,-,$(m)).a) $(SQLITE_LIB)
$(FUZZ_BIN): build/fuzz/%: build/fuzz/%.o $(FUZZ_LIBS)
	$(call say,LD,$@)$(CC) $(FLAGS) -fsanitize=fuzzer $(LDFLAGS) -o $@ $< -Wl,--start-group $(FUZZ_LIBS) -Wl,--end-group $(NODE_LIBS)
fuzz: fuzz-build ## run the fuzz targets (T=name, SECONDS_EACH=n)
	@T="$(T)" SECONDS_EACH=$(or $(SECONDS_EACH),10) bash tests/lib/run-fuzz

# --- other targets ------------------------------------------------------------------------------
asan tsan: deps-test ## unit and system tests under sanitizers
	@VARIANT=$@ T="$(T)" bash tests/lib/run-tests
check: unit check-includes check-shape check-docs ## before a commit: unit tests, format, includes that point upwards, names, dead links
	@git ls-files '*.c' '*.h' | xargs -r clang-format --dry-run -Werror
check-includes: ; @python3 tests/lib/check-includes
check-shape: ; @python3 tests/lib/check-shape
check-docs: ; @python3 tests/lib/check-docs
format: ## clang-format every source
	@git ls-files '*.c' '*.h' | xargs -r clang-format -i
flags: all ## write the tables of docs/flags.md
	@python3 tests/lib/flags-table --write
bench: all ## measure the machine and the node in one run
	@python3 tests/bench/bench.py $(ARGS)
soak: deps-test ## simulator, fuzzers and crash tests until told to stop
	@$(MAKE) --no-print-directory all
	@bash tests/lib/soak

install: all ## install binaries, man pages, documents, bash completion and the systemd unit (PREFIX, DESTDIR)
	install -d $(DESTDIR)$(PREFIX)/bin $(addprefix $(DESTDIR)$(PREFIX)/share/,man/man1 man/man8 doc/rqlited/docs)
	install -m 644 docs/*.md $(DESTDIR)$(PREFIX)/share/doc/rqlited/docs
	install -m 755 $(BINARIES) $(DESTDIR)$(PREFIX)/bin
	$(BIN)/rqlited -man > $(DESTDIR)$(PREFIX)/share/man/man8/rqlited.8
	$(BIN)/rqlite --man > $(DESTDIR)$(PREFIX)/share/man/man1/rqlite.1
	$(BIN)/rqbench -man > $(DESTDIR)$(PREFIX)/share/man/man1/rqbench.1
	install -d $(addprefix $(DESTDIR)$(PREFIX)/lib/,systemd/system sysusers.d tmpfiles.d)
	sed 's|/usr/bin/rqlited|$(PREFIX)/bin/rqlited|' deploy/systemd/rqlited.service > $(DESTDIR)$(PREFIX)/lib/systemd/system/rqlited.service
	install -m 644 deploy/systemd/rqlite.sysusers $(DESTDIR)$(PREFIX)/lib/sysusers.d/rqlite.conf
	install -m 644 deploy/systemd/rqlite.tmpfiles $(DESTDIR)$(PREFIX)/lib/tmpfiles.d/rqlite.conf
	install -D -m 644 deploy/systemd/rqlited.default $(DESTDIR)$(PREFIX)/share/doc/rqlited/examples/rqlited.default
	install -d $(DESTDIR)$(PREFIX)/share/bash-completion/completions
	for program in $(BINARIES); do \
	    bash deploy/bash/make-completion $$program > $(DESTDIR)$(PREFIX)/share/bash-completion/completions/$${program##*/} || exit; \
	done

DEB_OUT ?= build/deb
deb: all ## pack what is built as Debian packages, in build/deb (DEB_VERSION, DEB_MAINTAINER)
	@rm -rf $(DEB_OUT)/installed
	@$(MAKE) -s --no-print-directory -o all install PREFIX=/usr DESTDIR=$(DEB_OUT)/installed
	@bash deploy/debian/make-packages $(DEB_OUT)/installed $(DEB_OUT) $(VERSION)
	@rm -rf $(DEB_OUT)/installed
image: ## build the container image with docker, podman or buildah (IMAGE, BUILDER, IMAGE_FLAGS)
	@BUILDER='$(BUILDER)' SQLITE_SRC='$(SQLITE_SRC)' bash deploy/docker/make-image -t $(IMAGE) \
	    --build-arg VERSION=$(VERSION) --build-arg COMMIT=$(COMMIT) $(IMAGE_FLAGS)

compile_commands.json: ## for editors
	@$(MAKE) --always-make --dry-run V=1 all | python3 deploy/build/compile-commands > $@
clean: ## remove build/
	rm -rf build
help: ## this list
	@grep -hE '^[a-z_. -]+:.*## ' Makefile | sed -E 's/:.*## /\t/' | expand -t 28

.PHONY: all run test deps deps-test deps-console deps-packaging deb image unit unit-build fuzz fuzz-build fuzz-bin asan tsan check check-includes check-shape check-docs format flags bench soak install clean help FORCE

-include $(shell find $(BUILD) -name '*.d' 2>/dev/null)
