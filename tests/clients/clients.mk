# Tests that need downloaded packages: the drivers, stock gRPC tools and third-party libraries.

CLIENTS_ENV := $(CURDIR)/build/clients

PACKAGES_CLIENTS  := python3-venv git openssl ca-certificates nginx haproxy \
    $$(command -v go >/dev/null || echo golang-go) $$(command -v npm >/dev/null || echo npm) \
    sqlite3 php-cli php-sqlite3 php-intl php-mbstring php-xml ruby-activerecord ruby-sqlite3 libdbd-sqlite3-perl \
    fossil musl-tools libxerial-sqlite-jdbc-java $$(command -v javac >/dev/null || echo default-jdk-headless)
RUN_TEST_SOURCES  := build/clients/django/unpacked build/clients/mediawiki/unpacked
PAGES_PROGRAMS    := $(addprefix build/clients/pages/,modernc musl better-sqlite3/installed)
DIR_PROGRAMS      := build/clients/pocketbase/base $(if $(RUN_FULL),build/clients/gitea/bin/gitea build/clients/home-assistant/installed)

test-clients: ## install dependencies, build, test the drivers and third-party clients (T=name)
	@bash deploy/build/install-packages $(PACKAGES) $(PACKAGES_CLIENTS)
	@$(MAKE) --no-print-directory -j$$(nproc) all build/clients/installed build/clients/bin/grpcurl go-cache $(RUN_TEST_SOURCES) $(PAGES_PROGRAMS) $(DIR_PROGRAMS)
	@PATH="$(CLIENTS_ENV)/bin:$$PATH" PYTHON="$(CLIENTS_ENV)/bin/python" SUITE=clients REQUIRE_TOOLS=1 \
	    VARIANT=$(VARIANT) T="$(T)" bash tests/lib/run-e2e

# The .pth file makes the checkout's Python client importable.
build/clients/installed: tests/clients/requirements.txt
	/usr/bin/python3 -m venv $(@D) && $(@D)/bin/pip install -q --disable-pip-version-check --no-compile -r $<
	for site in $(@D)/lib/*/site-packages; do echo ../../../../../clients/python >$$site/rqlited.pth; done
	touch $@

# Compiling grpcurl takes minutes, so prefer a binary. Debian 12's Go compiles 1.9.1.
build/clients/bin/grpcurl: | build/clients/installed
	if command -v grpcurl; then ln -sf "$$(command -v grpcurl)" $@; \
	elif command -v micromamba && micromamba create -y -q -p "$(CLIENTS_ENV)/conda" -c conda-forge grpcurl; then \
	    ln -sf ../conda/bin/grpcurl $@; \
	else GOBIN="$(CLIENTS_ENV)/bin" go install github.com/fullstorydev/grpcurl/cmd/grpcurl@v1.9.1; fi

# Several test files build Go programs at once. With an empty cache, each would compile gRPC and the standard library.
go-cache:
	@cd tests/clients/go && go build -buildvcs=false ./... && go test -c -vet=off -o /dev/null .

# Only Django's source package has its tests.
build/clients/django/unpacked: build/clients/installed
	rm -rf $(@D)
	build/clients/bin/pip download -q --disable-pip-version-check --no-deps --no-binary Django -d $(@D) \
	    $$(grep ^Django= tests/clients/requirements.txt)
	tar -xf $(@D)/*.tar.gz -C $(@D) --no-same-owner --strip-components=1 --wildcards '*/tests/*'
	touch $@

# Installing MediaWiki would add a web server and a job runner.
build/clients/mediawiki/unpacked:
	rm -rf $(@D) && mkdir -p $(@D)
	cd $(@D) && apt-get download -qq mediawiki mediawiki-classes && for deb in *.deb; do dpkg -x $$deb . && rm $$deb || exit; done
	find $(@D) -lname '/*' -delete
	touch $@

# Programs with a SQLite of their own, unoptimised to compile quickly.
build/clients/pages/modernc: $(wildcard tests/clients/pages/modernc/*)
	cd $(<D) && CGO_ENABLED=0 go build -buildvcs=false -gcflags='all=-N -l' -o $(CURDIR)/$@
build/clients/pages/musl: tests/clients/pages/counter.c
	@mkdir -p $(@D)
	musl-gcc -static -w -Ibuild/sqlite -o $@ $< build/sqlite/sqlite3.c
build/clients/pages/better-sqlite3/installed: $(wildcard tests/clients/pages/better-sqlite3/*)
	rm -rf $(@D) && mkdir -p $(@D) && cp $^ $(@D)
	cd $(@D) && MAKEFLAGS= CFLAGS=-O0 CXXFLAGS=-O0 npm install --no-audit --no-fund --silent
	touch $@

# Servers for --dir. PocketBase needs Go 1.25, and shares its unoptimised standard library with modernc.
build/clients/pocketbase/base: | build/clients/pages/modernc
	CGO_ENABLED=0 GOBIN="$(CURDIR)/$(@D)" go install -gcflags='all=-N -l' -ldflags='-s -w' github.com/pocketbase/pocketbase/examples/base@v0.36.8
build/clients/gitea/bin/gitea:
	if command -v gitea; then mkdir -p $(@D) && cp "$$(command -v gitea)" $@; \
	else micromamba create -y -q -p "$(CLIENTS_ENV)/gitea" -c conda-forge --no-deps gitea=1.25.5; fi
build/clients/home-assistant/installed: tests/clients/home-assistant.txt | build/clients/installed
	rm -rf $(@D)
	build/clients/bin/pip install -q --disable-pip-version-check --no-compile --no-deps --target $(@D) -r $<
	touch $@

test-rqlite-run: ## test rqlite-run with Gitea, Home Assistant, more of Django's tests and all --replica variants, then under ASan and TSan
	@RUN_FULL=1 $(MAKE) --no-print-directory test-clients T=test_run_
	@for variant in asan tsan; do \
	    $(MAKE) --no-print-directory -j$$(nproc) VARIANT=$$variant rqlite-run && \
	    RUN_FULL=1 RQLITED=$${RQLITED:-$(CURDIR)/build/bin/rqlited} PYTHON="$(CLIENTS_ENV)/bin/python" SUITE=clients VARIANT=$$variant \
	        bash tests/lib/run-e2e $(CURDIR)/tests/clients/test_run_{changed_tables,legacy_locking,library,locking,replica,transactions}.py || exit; \
	done

.PHONY: go-cache test-clients test-rqlite-run
