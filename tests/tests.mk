# Tests, checks and benchmarks. The top Makefile includes this file if it exists.

PACKAGES_BROWSER := chromium chromium-headless-shell chromium-driver python3-selenium $(shell command -v node >/dev/null || echo nodejs)
PACKAGES_TEST := $(PACKAGES) libcmocka-dev clang-format python3 python3-pytest python3-venv sqlite3 sqlcipher \
            nghttp2-client curl git zip openssl age python3-yaml python3-jsonschema dnsmasq-base iproute2 mold valgrind $(PACKAGES_BROWSER)
PACKAGES_FUZZ := clang 'libclang-rt-14-dev|libclang-rt-19-dev|libclang-rt-dev'
PACKAGES_LINT := libcmocka-dev clang-tidy shellcheck git python3-venv $$(command -v go >/dev/null || echo golang-go)

test: deps-test ## install dependencies, build, test every mechanism (T=name filters by name)
	@TIER=quick VARIANT=$(VARIANT) T="$(T)" UPDATE="$(UPDATE)" bash tests/lib/run-tests
test-exhaustive: deps-fuzz ## what `make test` leaves out: exhaustive and mixed-version cases, fuzzing, mutants (T=name)
	@TIER=exhaustive VARIANT=$(VARIANT) T="$(T)" bash tests/lib/run-tests

include tests/clients/clients.mk
include tests/dist/dist.mk

test-released-clients: ## run the latest release's client tests, with its clients and the current ones (T=name)
	@bash deploy/build/install-packages $(PACKAGES) $(PACKAGES_CLIENTS)
	@$(MAKE) --no-print-directory -j$$(nproc) all build/clients/installed build/clients/bin/grpcurl go-cache $(RUN_TEST_SOURCES)
	@T="$(T)" bash tests/released_clients/run

deps-test: ; @bash deploy/build/install-packages $(PACKAGES_TEST)
deps-fuzz: deps-test ; @bash deploy/build/install-packages $(PACKAGES_FUZZ)
deps-ci: ; @bash deploy/build/install-packages $(PACKAGES_TEST) $(PACKAGES_FUZZ) $(PACKAGES_LINT) $(PACKAGES_CLIENTS) $(PACKAGES_DIST)
deps-console: ; @bash deploy/build/install-packages $(PACKAGES_BROWSER)
deps-packaging: ## install dependencies of the image and package tests
	@bash deploy/build/install-packages buildah mmdebstrap lintian procps systemd-container

# For tests/e2e/upgrades/test_upgrades.py: the same node with the SQLite that the system has.
$(BUILD)/tests/rqlited-system-sqlite: $(BUILD)/core/server/main.o $(filter-out $(SQLITE_LIB),$(NODE_ARCHIVES))
	$(LINK) $(NODE_LIBS) -lsqlite3
$(BUILD)/tests/rqlited-older-pin: $(BUILD)/core/server/main.o $(BUILD)/tests/lib/older_pin.o $(filter-out $(SQLITE_LIB),$(NODE_ARCHIVES))
	$(LINK) -Wl,--wrap=db_sqlite_name,--wrap=variant_check $(NODE_LIBS) -lsqlite3
$(BUILD)/tests/rqlited-later-pin: $(BUILD)/core/server/main.o $(BUILD)/tests/lib/later_pin.o $(NODE_ARCHIVES)
	$(LINK) $(FAST_LINKER) -Wl,--wrap=sqlite3_libversion,--wrap=sqlite3_libversion_number $(NODE_LIBS)

# --- unit tests: tests/unit/<module>/test_*.c, each a program ---------------------------------
UNIT_SRC := $(wildcard tests/unit/*/test_*.c tests/unit/*/*/test_*.c)
UNIT_BIN := $(UNIT_SRC:%.c=$(BUILD)/%)
# Each program links most of the server, which mold does much faster than ld.
FAST_LINKER := $(shell command -v mold >/dev/null && echo -fuse-ld=mold)
$(UNIT_BIN): %: %.o $(BUILD)/tests/lib/scratch.o $(BUILD)/tests/lib/unit_tiers.o
	$(LINK) $(FAST_LINKER) -Wl,--wrap=_cmocka_run_group_tests $(NODE_LIBS) $(CLI_LIBS) -lcmocka
$(filter $(BUILD)/tests/unit/cli/%,$(UNIT_BIN)): $(CLI_ARCHIVES)
$(filter $(BUILD)/tests/unit/clients/%,$(UNIT_BIN)): $(call ARCHIVES,clients/c $(CLIENT_MODULES) proto)
$(filter-out $(BUILD)/tests/unit/cli%,$(UNIT_BIN)): $(NODE_ARCHIVES)
$(BUILD)/tests/unit/clients/run/test_directory: $(patsubst %.c,$(BUILD)/%.o,$(wildcard tests/unit/clients/run/directory/*.c)) \
    $(filter $(addprefix $(PIC)/%,$(subst .c,.o,$(wildcard clients/run/pages/tree/*.c clients/run/pages/commit/*.c))),$(RUN_MUTANTS)) $(RUN_COMMON)
# Test code is compiled unoptimised and with line tables only (CFLAGS=-g adds variables), which is several times faster.
# Warnings that need the optimiser are left to `make asan`. Tests that include product code or a simulator stay optimised.
build/release/tests/unit/%.o: WARN += -g1
UNIT_QUICK := $(shell grep -LE 'include "(core/.*|.*sim|.*faulty_io)\.c"' $(UNIT_SRC) /dev/null)
UNIT_FLAGS := -O0 -U_FORTIFY_SOURCE $(addprefix -Wno-,unknown-warning-option format-truncation format-overflow maybe-uninitialized restrict \
    stringop-overflow stringop-overread stringop-truncation array-bounds nonnull clobbered use-after-free dangling-pointer)
$(patsubst %.c,build/release/%.o,$(filter %.c,$(UNIT_QUICK))): WARN += $(UNIT_FLAGS)
unit-build: $(SQLITE_LIB) $(UNIT_BIN)
unit: unit-build ## run the unit tests (T=name)
	@VARIANT=$(VARIANT) T="$(T)" bash tests/lib/run-unit

# --- the simulator -----------------------------------------------------------------------------
SIM_SRC := $(wildcard tests/sim/*.c) tests/lib/faulty_io.c
# What passes between the parts of a node is looked at on its way.
SIM_WRAP := -Wl,--wrap=raft_step,--wrap=walworker_run,--wrap=applier_run,--wrap=serve_propose,--wrap=lease_submit,--wrap=views_new,--wrap=transactions_new
SIM_WRAP += -Wl,--wrap=sem_wait,--wrap=verdict_table_poll,--wrap=verdict_table_init,--wrap=schedule_new,--wrap=peers_send,--wrap=peers_rules,--wrap=clock_coarse_ms
SIM_WRAP += -Wl,--wrap=sqlite3_get_table,--wrap=sqlite3_free_table,--wrap=seal_agree,--wrap=wal_open
$(BUILD)/tests/sim/sim: $(SIM_SRC:%.c=$(BUILD)/%.o) $(NODE_ARCHIVES)
	$(LINK) $(SIM_WRAP) $(NODE_LIBS)

# The same around code that makes mistakes on purpose, to see that they are noticed.
MUTANT_SRC := tests/sim/mutants.c core/cluster/router/forward.c core/db/sql/gate.c core/db/sql/verdict_table.c $(wildcard core/raft/consensus/*.c) core/fsm/apply/applier.c core/fsm/apply/once.c core/db/engine/exec_replay.c core/db/engine/step.c core/node/repair/heal.c core/node/duties/verdicts.c core/node/duties/placement.c core/node/runtime/ports.c core/node/snapshotter/snapshot_take.c core/node/startup/identity.c $(addprefix core/node/replica/,walworker.c member.c holder.c) $(addprefix core/node/serve/,leased.c members.c transact.c)
$(BUILD)/mutants/%.o: FLAGS += -DRAFT_MUTATIONS
$(BUILD)/mutants/%.o: %.c | $(GENERATED)
	@mkdir -p $(@D)
	$(call say,CC,$<)$(CC) $(FLAGS) $(WARN) $(PKG_CFLAGS) $(CFLAGS) -MMD -MP -c -o $@ $<
SERVER_MUTANT_SRC := tests/lib/server_mutant.c core/node/serve/load_log.c core/net/rpc/client.c core/net/rpc/liveness.c
$(BUILD)/tests/rqlited-mutants: $(SERVER_MUTANT_SRC:%.c=$(BUILD)/mutants/%.o) $(BUILD)/core/server/main.o $(NODE_ARCHIVES)
	$(LINK) $(FAST_LINKER) $(NODE_LIBS)
$(BUILD)/tests/liveness-mutants: $(SERVER_MUTANT_SRC:%.c=$(BUILD)/mutants/%.o) $(BUILD)/tests/unit/net/rpc/test_liveness.o $(NODE_ARCHIVES)
	$(LINK) $(FAST_LINKER) $(NODE_LIBS) -lcmocka
$(BUILD)/tests/sim/sim-mutants: $(MUTANT_SRC:%.c=$(BUILD)/mutants/%.o) $(patsubst %.c,$(BUILD)/%.o,$(filter-out $(MUTANT_SRC),$(SIM_SRC))) $(NODE_ARCHIVES)
	$(LINK) $(SIM_WRAP) $(NODE_LIBS)

# --- fuzzing (clang's libFuzzer): tests/fuzz/fuzz_*.c -------------------------------------------
FUZZ_SRC := $(wildcard tests/fuzz/fuzz_*.c)
FUZZ_BIN := $(FUZZ_SRC:%.c=build/fuzz/%)
FUZZ_CLIENT := $(addprefix $(BUILD)/clients/run/pages/commit/,format.o wal_index.o)
fuzz-build:
	@$(MAKE) --no-print-directory VARIANT=release build/fuzz/objects.txt
	@$(MAKE) --no-print-directory CC=clang VARIANT=fuzz fuzz-bin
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

# --- other targets ------------------------------------------------------------------------------
# -O2 merges byte loads into words. Checking each byte separately would dominate the storage tests.
build/asan/core/base/crc32c.o build/tsan/core/base/crc32c.o: WARN += -O2
asan tsan: deps-test ## the tests of `make test` under sanitizers (TIER=exhaustive for the others)
	@TIER=$(or $(TIER),quick) VARIANT=$@ T="$(T)" bash tests/lib/run-tests
# -Og with line tables compiles in less than half the time. Warnings are left to the other builds.
SANITIZED := EXTRA_FLAGS='-Og -g1 -w' SELECTION=sanitized.txt
test-sanitizers: deps-test ## unit tests, simulator seeds and tests/sanitized.txt under ASan and UBSan, and that list under TSan
	@status=0; for variant in asan tsan; do \
	    $(SANITIZED) TIER=quick VARIANT=$$variant T="$(T)" bash tests/lib/run-tests || status=1; \
	done; exit $$status
# What test-sanitizers would compile, so that .ci/run can do it while other stages wait.
build-sanitizers:
	@$(SANITIZED) $(MAKE) --no-print-directory VARIANT=asan $(addprefix build/asan/,bin/rqlited bin/rqlite-run tests/sim/sim) unit-build
	@$(SANITIZED) $(MAKE) --no-print-directory VARIANT=tsan $(addprefix build/tsan/bin/,rqlited rqlite-run)
ifdef SELECTION
# UBSan would double the time to compile the tests' own code.
$(patsubst %.c,build/asan/%.o,$(filter %.c,$(UNIT_QUICK))): WARN += -O0 -fno-sanitize=undefined
endif
check: export TIER := quick
check: unit check-shape check-docs ## before a commit: quick unit tests, format, layering, call cycles, naming, links
	@python3 tests/lib/check-includes $(BUILD)
	@git ls-files '*.c' '*.h' | xargs -r clang-format --dry-run -Werror
lint: ## run clang-tidy, ruff, shellcheck, go vet and mypy on files that are not exempt (FILES=paths)
	@bash deploy/build/install-packages $(PACKAGES) $(PACKAGES_LINT)
	@$(MAKE) --no-print-directory lint-files
lint-files: build/lint/installed $(GENERATED) $(SQLITE_LIB)
	@PATH="$(CURDIR)/build/lint/bin:$$PATH" \
	    LINT_CFLAGS='$(filter -std% -D% -I%,$(FLAGS) $(PKG_CFLAGS) $(SQLITE_FLAGS)) -Iclients/c/include' python3 tests/lib/lint $(FILES)
build/lint/installed: tests/lib/lint-requirements.txt
	python3 -m venv $(@D) && $(@D)/bin/pip install -q --disable-pip-version-check --no-compile -r $< && touch $@
check-includes: ; @python3 tests/lib/check-includes
check-shape: ; @python3 tests/lib/check-shape
check-docs: ; @python3 tests/lib/check-docs
format: ## clang-format every source
	@git ls-files '*.c' '*.h' | xargs -r clang-format -i
docs: all ## regenerate the flags, metrics and shell pages in docs/reference
	@python3 tests/lib/generate-docs --write
flags: docs
bench: ## run the benchmarks (ARGS=--help lists options)
	@bash deploy/build/install-packages $(PACKAGES) python3 $(if $(findstring stats,$(ARGS)),valgrind) $(if $(findstring network,$(ARGS)),iproute2 openssl)
	@$(MAKE) --no-print-directory all
	@python3 tests/bench/bench.py $(ARGS)
test-pgo bench-pgo: deps ## `make test` and `make bench` with the profile-guided server
	@$(MAKE) --no-print-directory pgo
	@RQLITED=$(CURDIR)/$(PGO_SERVER) $(MAKE) --no-print-directory $(@:-pgo=)
soak: deps-fuzz ## run the simulator, fuzzers and crash tests until interrupted
	@$(MAKE) --no-print-directory all
	@bash tests/lib/soak

.PHONY: lint lint-files test test-exhaustive test-sanitizers build-sanitizers test-released-clients deps-test deps-fuzz deps-ci deps-console deps-packaging unit unit-build fuzz fuzz-build fuzz-bin asan tsan check check-includes \
    check-shape check-docs format docs flags bench test-pgo bench-pgo soak
