# The profile-guided server, build/pgo/bin/rqlited, which the packages and the image ship. It needs GCC.
#
# The server is compiled twice in one directory, because GCC matches a profile to its object's name. SQLite is the ordinary
# build's object: the size of its stack frames decides how deeply SQL may nest, which must not vary with a profile.
PGO_SERVER   := build/pgo/bin/rqlited
PGO_PACKAGES := python3 python3-hpack python3-protobuf protobuf-compiler
PGO_SUPPORTED = $(call takes,-fprofile-partial-training)
# The caller has built SQLite and the frozen programs. A cached object could write its profile into another checkout, so ccache is off.
PGO_MAKE = CCACHE_DISABLE=1 $(MAKE) --no-print-directory $(PARALLEL) -o build/sqlite/found.mk -o build/sqlite/libsqlite3.a VARIANT=pgo $(PGO_SERVER)

deps-pgo: ; @bash deploy/build/install-packages $(PGO_PACKAGES)

# The Python driver's stubs refuse a runtime older than their generator. This copy has stubs for Debian's.
build/pgo-driver/installed: $(wildcard clients/python/rqlited/*.py) proto/rqlite/v1/database.proto | deps-pgo
	@rm -rf $(@D) && mkdir -p $(@D) && cp -r clients/python/rqlited $(@D)
	@/usr/bin/protoc -Iproto/rqlite/v1 --python_out=$(@D)/rqlited database.proto
	@touch $@

build/pgo/trained: Makefile deploy/build/pgo.mk deploy/build/train.py \
    $(wildcard proto/*.proto proto/*/*/*.proto $(addsuffix /*.[ch],$(filter-out cli%,$(MODULES)))) \
    | build/pgo-driver/installed $(GENERATED) $(SQLITE_LIB)
	$(if $(PGO_SUPPORTED),,$(error the profile-guided build needs GCC 10 or later, but CC is $(CC)))
	@rm -rf build/pgo
	+@$(PGO_MAKE) FROZEN= PROFILE='-fprofile-generate -fprofile-update=atomic -g0'
	$(call say,TRAIN,$(PGO_SERVER))PYTHONPATH=build/pgo-driver /usr/bin/python3 -B deploy/build/train.py $(PGO_SERVER)
	@find build/pgo -type f ! -name '*.gcda' -delete
	@touch $@

pgo: build/pgo/trained frozen ## build the profile-guided server that `make deb` and the image ship, in build/pgo/bin
	+@$(PGO_MAKE)

.PHONY: pgo deps-pgo
