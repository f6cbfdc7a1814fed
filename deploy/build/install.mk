# Installation, Debian packages and the container image.

install: all ## install binaries, man pages, documents, bash completion and the systemd unit (PREFIX, DESTDIR)
	install -d $(DESTDIR)$(PREFIX)/bin $(addprefix $(DESTDIR)$(PREFIX)/share/,man/man1 man/man8)
	bash deploy/build/install-docs $(DESTDIR)$(PREFIX)/share/doc/rqlited
	install -D -m 644 -t $(DESTDIR)$(PREFIX)/share/rqlited/proto/rqlite/v1 proto/rqlite/v1/*.proto
	install -m 644 proto/README.md $(DESTDIR)$(PREFIX)/share/rqlited/proto
	install -m 755 $(BINARIES) $(DESTDIR)$(PREFIX)/bin
	$(BIN)/rqlited -man > $(DESTDIR)$(PREFIX)/share/man/man8/rqlited.8
ifeq ($(NO_SHELL),)
	$(BIN)/rqlite --man > $(DESTDIR)$(PREFIX)/share/man/man1/rqlite.1
	$(BIN)/rqbench -man > $(DESTDIR)$(PREFIX)/share/man/man1/rqbench.1
endif
	install -d $(addprefix $(DESTDIR)$(PREFIX)/lib/,systemd/system sysusers.d tmpfiles.d)
	for unit in rqlited.service rqlited@.service; do \
	    sed 's|/usr/bin/rqlited|$(PREFIX)/bin/rqlited|' deploy/systemd/$$unit > $(DESTDIR)$(PREFIX)/lib/systemd/system/$$unit || exit; \
	done
	install -m 644 deploy/systemd/rqlite.sysusers $(DESTDIR)$(PREFIX)/lib/sysusers.d/rqlite.conf
	install -m 644 deploy/systemd/rqlite.tmpfiles $(DESTDIR)$(PREFIX)/lib/tmpfiles.d/rqlite.conf
	install -D -m 644 deploy/systemd/rqlited.default $(DESTDIR)$(PREFIX)/share/doc/rqlited/examples/rqlited.default
	install -d $(DESTDIR)$(PREFIX)/share/bash-completion/completions
	for program in $(BINARIES); do \
	    bash deploy/bash/make-completion $$program > $(DESTDIR)$(PREFIX)/share/bash-completion/completions/$${program##*/} || exit; \
	done

DEB_OUT ?= build/deb
WITH_PGO := $(if $(filter deb,$(MAKECMDGOALS)),$(filter-out 0,$(or $(PGO),1)))
deb: all $(if $(WITH_PGO),pgo) ## build Debian packages in build/deb (DEB_VERSION, DEB_MAINTAINER; PGO=0 skips `make pgo`)
	@rm -rf $(DEB_OUT)/installed
	@$(MAKE) -s --no-print-directory -o all install PREFIX=/usr DESTDIR=$(DEB_OUT)/installed
	@$(if $(WITH_PGO),install -m 755 $(PGO_SERVER) $(DEB_OUT)/installed/usr/bin)
	@bash deploy/debian/make-packages $(DEB_OUT)/installed $(DEB_OUT) $(VERSION)
	@rm -rf $(DEB_OUT)/installed
image: ## build the container image with docker, podman or buildah (IMAGE, BUILDER, IMAGE_FLAGS)
	@BUILDER='$(BUILDER)' SQLITE_SRC='$(SQLITE_SRC)' bash deploy/docker/make-image -t $(IMAGE) \
	    --build-arg VERSION=$(VERSION) --build-arg COMMIT=$(COMMIT) $(IMAGE_FLAGS)

.PHONY: install deb image
