# The profile-guided server, build/pgo/bin/rqlited, which the packages and the image ship.
#
# The server is compiled twice in one directory, because GCC matches a profile to its object's name. SQLite is the ordinary
# build's object: the size of its stack frames decides how deeply SQL may nest, which must not vary with a profile.
PGO_SERVER   := build/pgo/bin/rqlited
PGO_PACKAGES := python3 python3-grpcio python3-protobuf protobuf-compiler
CC_MAJOR      = $(firstword $(subst ., ,$(shell $(CC) -dumpversion)))
# The caller has built SQLite and the frozen programs. A cached object could write its profile into another checkout, so ccache is off.
PGO_MAKE = CCACHE_DISABLE=1 $(MAKE) --no-print-directory $(PARALLEL) -o build/sqlite/found.mk -o build/sqlite/libsqlite3.a VARIANT=pgo $(PGO_SERVER)

deps-pgo: ; @bash deploy/build/install-packages $(PGO_PACKAGES) $(if $(IS_CLANG),llvm-$(CC_MAJOR) libclang-rt-$(CC_MAJOR)-dev)

build/pgo-stubs/database_pb2.py: proto/rqlite/v1/database.proto | deps-pgo
	@mkdir -p $(@D) && /usr/bin/protoc -I$(<D) --python_out=$(@D) $(<F)

build/pgo/trained: Makefile deploy/build/pgo.mk deploy/build/train.py \
    $(wildcard proto/*.proto proto/*/*/*.proto $(addsuffix /*.[ch],$(filter-out cli%,$(MODULES)))) \
    | build/pgo-stubs/database_pb2.py $(GENERATED) $(SQLITE_LIB)
	@rm -rf build/pgo
	+@$(PGO_MAKE) FROZEN= PROFILE='-fprofile-generate$(if $(IS_CLANG),=$(CURDIR)/build/pgo) -fprofile-update=atomic -g0'
	$(call say,TRAIN,$(PGO_SERVER))PYTHONPATH=build/pgo-stubs /usr/bin/python3 -B deploy/build/train.py $(PGO_SERVER)
# --sparse is clang's partial training: functions that did not run get no profile.
	@$(if $(IS_CLANG),$$($(CC) -print-prog-name=llvm-profdata) merge --sparse -o build/pgo/default.profdata build/pgo/*.profraw)
	@find build/pgo -type f ! -name '*.gcda' ! -name '*.profdata' -delete
	@touch $@

pgo: build/pgo/trained frozen ## build the profile-guided server that `make deb` and the image ship, in build/pgo/bin
	+@$(PGO_MAKE)

.PHONY: pgo deps-pgo
