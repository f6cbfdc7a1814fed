# The tests under ASan, UBSan and TSan.

# -O2 merges byte loads into words. Checking each byte separately would dominate the storage tests.
build/asan/core/base/crc32c.o build/tsan/core/base/crc32c.o: WARN += -O2
# TSan treats every clone() as a fork, and resets its own state in the child. This child shares the parent's memory.
build/tsan-pic/clients/run/pages/hook/identity.o: FLAGS += -Dclone=__clone
# The unit tests of the database layer get an instrumented SQLite. Its object replaces the library's, which is linked later.
build/asan/sqlite/sqlite3.o: SQLITE_CC = $(CC) -std=gnu23 $(OPT_asan) -Og -g1 -fno-omit-frame-pointer -pthread $(SQLITE_FLAGS)
$(filter build/asan/tests/unit/db/%,$(UNIT_BIN)): build/asan/sqlite/sqlite3.o
deps-sanitizers: deps-test ; @bash deploy/build/install-packages $(if $(COMPILER_PACKAGE),$(PACKAGES_FUZZ))
asan tsan: deps-sanitizers ## the tests of `make test` under sanitizers (TIER=exhaustive for the others)
	@TIER=$(or $(TIER),quick) VARIANT=$@ T="$(T)" bash tests/lib/run-tests
# -Og with line tables compiles in less than half the time. Warnings are left to the other builds.
SANITIZED := EXTRA_FLAGS='-Og -g1 -w' SELECTION=sanitized.txt
test-sanitizers: deps-sanitizers ## unit tests, simulator seeds and tests/sanitized.txt under ASan and UBSan, and that list under TSan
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

.PHONY: deps-sanitizers asan tsan test-sanitizers build-sanitizers
