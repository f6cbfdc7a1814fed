# Tests, checks and benchmarks. The top Makefile includes this file if it exists.

PACKAGES_BROWSER := chromium chromium-headless-shell chromium-driver python3-selenium $(shell command -v node >/dev/null || echo nodejs)
# Only small packages: no browser, no third-party server and no second compiler.
PACKAGES_TEST := $(PACKAGES) libcmocka-dev python3 python3-pip python3-pytest python3-yaml python3-jsonschema sqlite3 \
    nghttp2-client curl openssl age iproute2 mold tzdata
PACKAGES_EXHAUSTIVE := $(PACKAGES_TEST) $(PACKAGES_BROWSER) python3-venv git zip sqlcipher dnsmasq-base valgrind
PACKAGES_FUZZ := $(CLANG) libclang-rt-22-dev
PACKAGES_LINT := libcmocka-dev clang-format-22 clang-tidy-22 shellcheck git python3-venv

test: deps-test ## install dependencies, build, run the quick tier (T=name filters by name)
	@TIER=quick VARIANT=$(VARIANT) T="$(T)" UPDATE="$(UPDATE)" bash tests/lib/run-tests
test-exhaustive: deps-exhaustive ## what `make test` leaves out: exhaustive and mixed-version cases, mutants (T=name)
	@TIER=exhaustive VARIANT=$(VARIANT) T="$(T)" bash tests/lib/run-tests
test-release: deps-exhaustive ## the checks of a release that have not yet passed on their present inputs (PARTS=names or status; T=name)
	@T="$(T)" bash tests/lib/run-release $(PARTS)
test-affected: ## the stages of CI that your changes affect (BASE=commit; default: the upstream branch)
	@bash tests/lib/run-affected '$(or $(BASE),@{upstream})'
test-soak: deps-exhaustive ## the soak tier's parts of test-release (T=name)
	@T="$(T)" bash tests/lib/run-release soak

include tests/clients/clients.mk
include tests/dist/dist.mk
include tests/sqlite/sqlite.mk

test-released-clients: ## run the latest release's client tests, with its clients and the current ones (T=name)
	@bash deploy/build/install-packages $(PACKAGES) $(PACKAGES_CLIENTS)
	@$(MAKE) --no-print-directory -j$$(nproc) all build/clients/installed build/clients/bin/grpcurl go-cache $(RUN_TEST_SOURCES) $(DJANGO_LATEST) $(PYTHON_LIBRARIES)
	@T="$(T)" bash tests/released_clients/run

deps-test: ; @bash deploy/build/install-packages $(PACKAGES_TEST)
deps-fuzz: deps-test ; @bash deploy/build/install-packages $(PACKAGES_FUZZ)
deps-exhaustive: ; @bash deploy/build/install-packages $(PACKAGES_EXHAUSTIVE) $(PACKAGES_FUZZ)
deps-ci: ; @bash deploy/build/install-packages $(PACKAGES_EXHAUSTIVE) $(PACKAGES_FUZZ) $(PACKAGES_LINT) $(PACKAGES_CLIENTS) $(PACKAGES_DIST)
deps-console: ; @bash deploy/build/install-packages $(PACKAGES_BROWSER)
deps-packaging: ## install dependencies of the image and package tests
	@bash deploy/build/install-packages buildah mmdebstrap lintian procps systemd-container

# All that `make test` takes from PyPI. Debian's protobuf is too old for the Python driver.
build/python-driver/installed: clients/python/pyproject.toml
	rm -rf $(@D)
	python3.15 -m pip install -q --disable-pip-version-check --no-compile --retries 1 --target $(@D) 'hpack>=4.2' 'protobuf>=7.35.1'
	touch $@

$(BUILD)/tests/rqlited-later-pin: $(BUILD)/core/server/main.o $(BUILD)/tests/lib/later_pin.o $(NODE_ARCHIVES)
	$(LINK) $(FAST_LINKER) -Wl,--wrap=sqlite3_libversion,--wrap=sqlite3_libversion_number,--wrap=schema_copy_open $(NODE_LIBS)

$(BUILD)/tests/rqlited-without-frozen: $(BUILD)/core/server/main.o $(NODE_ARCHIVES)
	$(LINK) $(FAST_LINKER) $(NODE_LIBS)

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
# clang suspects a missing comma wherever a table wraps a long string.
$(BUILD)/tests/unit/%.o: WARN += $(if $(IS_CLANG),-Wno-string-concatenation)
UNIT_QUICK := $(shell grep -LE 'include "(core/.*|.*sim|.*faulty_io)\.c"' $(UNIT_SRC) /dev/null)
UNIT_FLAGS := -O0 -U_FORTIFY_SOURCE $(addprefix -Wno-,unknown-warning-option format-truncation format-overflow maybe-uninitialized restrict \
    stringop-overflow stringop-overread stringop-truncation array-bounds nonnull clobbered use-after-free dangling-pointer)
$(patsubst %.c,build/release/%.o,$(filter %.c,$(UNIT_QUICK))): WARN += $(UNIT_FLAGS)
UNIT_SKIPPED := $(if $(SELECTION),$(shell sed -nE 's,^skip (unit/[a-z]+/)\*$$,$(BUILD)/tests/\1%,p' tests/$(SELECTION)))
unit-build: $(SQLITE_LIB) $(filter-out $(UNIT_SKIPPED),$(UNIT_BIN))
unit: unit-build ## run the unit tests (T=name)
	@VARIANT=$(VARIANT) T="$(T)" bash tests/lib/run-unit

# Its dependencies serve only modes that are not used here.
build/universalmutator/installed:
	/usr/bin/python3 -m pip install -q --disable-pip-version-check --no-deps --target $(@D) universalmutator==1.14.1
	touch $@
mutate: build/universalmutator/installed $(BUILD)/tests/lib/scratch.o $(BUILD)/tests/lib/unit_tiers.o $(NODE_ARCHIVES) ## list the one-operator changes of SOURCE=file.c that TEST=test_file.c misses (ONLY=lines)
	@PYTHONPATH=$(<D) MUTATE_CC='$(CC) -O0 -w -pipe -pthread $(filter -std% -D_GNU% -I%,$(FLAGS)) $(PKG_CFLAGS)' MUTATE_OBJECTS='$(filter %.o %.a,$^)' \
	    MUTATE_LIBS='$(FAST_LINKER) -Wl,--as-needed,--wrap=_cmocka_run_group_tests $(NODE_LIBS) -lcmocka' \
	    python3 tests/lib/mutate $(SOURCE) $(TEST) --only '$(ONLY)'

# --- the simulator -----------------------------------------------------------------------------
SIM_SRC := $(wildcard tests/sim/*.c) tests/lib/faulty_io.c
# What passes between the parts of a node is looked at on its way.
SIM_WRAP := -Wl,--wrap=raft_step,--wrap=walworker_run,--wrap=applier_run,--wrap=serve_propose,--wrap=lease_submit,--wrap=views_new,--wrap=transactions_new
SIM_WRAP += -Wl,--wrap=sem_wait,--wrap=verdict_table_poll,--wrap=verdict_table_init,--wrap=schedule_new,--wrap=peers_send,--wrap=clock_coarse_ms
SIM_WRAP += -Wl,--wrap=sqlite3_get_table,--wrap=sqlite3_free_table,--wrap=seal_agree,--wrap=wal_open,--wrap=admission_next,--wrap=applier_took_us
SIM_WRAP += -Wl,--wrap=sqlite3_libversion,--wrap=sqlite3_libversion_number
$(BUILD)/tests/sim/sim: $(SIM_SRC:%.c=$(BUILD)/%.o) $(NODE_ARCHIVES)
	$(LINK) $(SIM_WRAP) $(NODE_LIBS)

# The same around code that makes mistakes on purpose, to see that they are noticed.
MUTANT_SRC := tests/sim/mutants.c core/cluster/router/forward.c core/db/sql/gate.c core/db/sql/verdict_table.c $(wildcard core/raft/consensus/*.c) core/fsm/apply/applier.c core/fsm/apply/once.c core/db/engine/exec_replay.c core/db/engine/step.c core/node/repair/heal.c core/node/duties/verdicts.c core/node/duties/placement.c core/node/runtime/ports.c core/node/snapshotter/snapshot_take.c core/node/startup/identity.c core/node/standing/removals.c $(addprefix core/node/replica/,walworker.c member.c holder.c) $(addprefix core/node/serve/,leased.c members.c transact.c)
MUTANT_SRC += core/cluster/router/callers.c core/fsm/transaction/refresh.c core/node/duties/handover.c core/node/duties/succession.c core/node/runtime/open.c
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

include tests/fuzz/fuzz.mk
include tests/lib/sanitizers.mk
include tests/lib/lint.mk

# --- other targets ------------------------------------------------------------------------------
check: export TIER := quick
check: unit check-shape check-docs ## before a commit: quick unit tests, format, layering, call cycles, naming, links
	@python3 tests/lib/check-includes $(BUILD)
	@bash deploy/build/install-packages clang-format-22
	@git ls-files '*.c' '*.h' | xargs -r clang-format-22 --dry-run -Werror
check-includes: ; @python3 tests/lib/check-includes
check-shape: ; @python3 tests/lib/check-shape
check-docs: ; @python3 tests/lib/check-docs
format: ## clang-format every source
	@bash deploy/build/install-packages clang-format-22
	@git ls-files '*.c' '*.h' | xargs -r clang-format-22 -i
docs: all ## regenerate the flags, metrics, shell and HTTP API pages in docs/reference
	@$$(/usr/bin/python3 -c 'import yaml' 2>/dev/null && echo /usr/bin/)python3 tests/lib/generate-docs --write
flags: docs
bench-locks: ## compare row locks, the write lease and PostgreSQL (ARGS=--help)
	@bash deploy/build/install-packages $(PACKAGES) python3
	@$(MAKE) --no-print-directory all
	@python3 -B tests/bench/row_locks.py $(ARGS)

.PHONY: bench-locks

bench: ## run the benchmarks (ARGS=--help lists options)
	@bash deploy/build/install-packages $(PACKAGES) python3 $(if $(findstring stats,$(ARGS)),valgrind) $(if $(findstring network,$(ARGS)),iproute2 openssl) \
	    $(if $(findstring overload,$(ARGS)),python3-matplotlib)
	@$(MAKE) --no-print-directory all
	@python3 tests/bench/bench.py $(ARGS)
test-pgo bench-pgo: deps ## `make test` and `make bench` with the profile-guided server
	@$(MAKE) --no-print-directory pgo
	@RQLITED=$(CURDIR)/$(PGO_SERVER) $(MAKE) --no-print-directory $(@:-pgo=)
soak: deps-exhaustive ## run the simulator, fuzzers and crash tests with new seeds until interrupted
	@$(MAKE) --no-print-directory all
	@bash tests/lib/soak

.PHONY: test test-exhaustive test-release test-soak test-released-clients deps-test deps-fuzz deps-exhaustive deps-ci deps-console \
    deps-packaging unit unit-build mutate check check-includes check-shape check-docs format docs flags bench test-pgo bench-pgo soak
