# The frozen programs, which run the log entries of earlier SQLites (deploy/frozen/README.md).

FROZEN_ALL := $(patsubst deploy/frozen/%/source.tar.xz,%,$(wildcard deploy/frozen/*/source.tar.xz))
# Those that rqlited links.
FROZEN     ?= $(FROZEN_ALL)
# A cross build has another directory. The profile-guided server links the ordinary objects.
FROZEN_OUT ?= build/frozen
FROZEN_OBJ := $(if $(filter release pgo cross,$(VARIANT)),$(FROZEN:%=$(FROZEN_OUT)/%/program.o))
# The list changes with FROZEN, and so causes a new link.
FROZEN_LINKED := $(FROZEN_OBJ) $(BUILD)/frozen.txt
# `make run` without ARGS compiles only those that its directory needs.
FROZEN_OF_RUN = $(if $(FROZEN),$(sort $(shell bash deploy/build/frozen-needed data $(FROZEN)) \
    $(patsubst $(FROZEN_OUT)/%/program.o,%,$(wildcard $(FROZEN_OBJ)))))
# The script's make shares our job slots, but `make -n` must not run it.
FROZEN_JOBS := $(if $(findstring n,$(firstword -$(MAKEFLAGS))),,+)
quoted = '$(subst ','\'',$(1))'

frozen: $(FROZEN_OBJ)
$(BUILD)/frozen.txt: FORCE
	@mkdir -p $(@D); echo '$(FROZEN_OBJ)' | cmp -s - $@ || echo '$(FROZEN_OBJ)' > $@

define FROZEN_RULES
$(FROZEN_OUT)/$(1)/program.o build/frozen/$(1)/sqlite/sqlite3.c: $(wildcard deploy/frozen/$(1) deploy/frozen/$(1)/*) deploy/build/unpack-frozen
endef
$(foreach version,$(FROZEN_ALL),$(eval $(call FROZEN_RULES,$(version))))

$(FROZEN_OUT)/%/program.o: deploy/build/build-frozen deploy/build/frozen-object.mk
	$(FROZEN_JOBS)@$(foreach name,CC AR CFLAGS LLHTTP_H PROTOC_C,$(name)=$(call quoted,$($(name)))) \
	    EXTRA_FLAGS=$(call quoted,$(WHOLE_UNIONS) $(EXTRA_FLAGS)) \
	    LLHTTP_SRC=$(call quoted,$(if $(LLHTTP_LIB),,$(LLHTTP_SRC))) LIBRARIES='$(REQUIRED_PC) $(LLHTTP_PC)' \
	    bash deploy/build/build-frozen $* $@ $(SQLITE_SRC)

# A frozen program's SQLite alone, for the source archive and for builds of earlier releases.
build/frozen/%/sqlite/sqlite3.c:
	@bash deploy/build/unpack-frozen $* $(@D).tree $(SQLITE_SRC)
	@rm -rf $(@D) && mv $(@D).tree/build/sqlite $(@D) && mv $(@D).tree/deploy/build/sqlite.pin $(@D) && rm -rf $(@D).tree

.PHONY: frozen
