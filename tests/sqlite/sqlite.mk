# SQLite's regression suite, replayed through a node (tests/sqlite/README.md).
SUITE := build/sqlite-suite
# Loaded by both sides, because many tests use them.
SUITE_EXTENSIONS := $(patsubst %,$(SUITE)/%.so,filler regexp series)

test-sqlite: deps-test ## compare a node with unmodified SQLite on SQLite's regression suite (T=pattern of file names)
	@bash deploy/build/install-packages tcl-dev xz-utils unzip
	@$(MAKE) --no-print-directory $(PARALLEL) $(BIN)/rqlited build/clients/installed $(SUITE)/recordings/stamp \
	    $(SUITE)/unmodified.so $(SUITE_EXTENSIONS)
	@PYTHONPATH=tests/e2e build/clients/bin/python tests/sqlite/suite.py --only '$(value T)' $(ARGS)

$(SUITE)/source/configure: build/frozen/3.53.4/sqlite/sqlite3.c
	@bash tests/sqlite/unpack $(@D) $(<D)/sqlite.pin $(word 2,$(SQLITE_SRC))

# SQLite's own test program, which is only used to record the statements.
$(SUITE)/testfixture: $(SUITE)/source/configure
	$(call say,CC,$@)(cd $(<D) && ./configure --update-limit --fts3 --fts4 --fts5 --rtree --geopoly CFLAGS='-Og -w -DSQLITE_SOUNDEX' && \
	    MAKEFLAGS= make testfixture) >$@.log 2>&1 || { tail -n 20 $@.log; exit 1; }
	@cp $(<D)/testfixture $@

# suite.py records each file that is missing here.
$(SUITE)/recordings/stamp: $(SUITE)/testfixture $(addprefix tests/sqlite/,record.py record.tcl statements.py)
	@rm -rf $(@D); mkdir -p $(@D); touch $@

# The pinned source with the server's options, and without its patches. `make test` uses it too, so it is not optimized.
$(SUITE)/unmodified.so: build/sqlite/found.mk build/sqlite/flags
	@mkdir -p $(@D)
	$(call say,CC,$@)$(CC) -O0 -w -fPIC $(SQLITE_FLAGS) -c -o $(@:.so=.o) build/sqlite/sqlite3.c
	@$(CC) -shared -Wl,-Bsymbolic -o $@ $(@:.so=.o) -lm

$(BUILD)/tests/unmodified-sqlite.so: $(SUITE)/unmodified.so ; @mkdir -p $(@D); cp $< $@

$(SUITE)/filler.so: tests/sqlite/filler.c $(SUITE)/source/configure
	$(call say,CC,$<)$(CC) -O2 $(WARN) -shared -fPIC -Ibuild/sqlite -I$(SUITE)/source/src -o $@ $<
$(SUITE)/regexp.so $(SUITE)/series.so: $(SUITE)/%.so: $(SUITE)/source/configure
	$(call say,CC,$@)$(CC) -O1 -w -shared -fPIC -Ibuild/sqlite -I$(<D)/src -o $@ $(<D)/ext/misc/$*.c -lm

.PHONY: test-sqlite
