# Tests that need downloaded packages: the drivers, stock gRPC tools and third-party libraries.

CLIENTS_ENV := $(CURDIR)/build/clients

PACKAGES_CLIENTS  := $(PGO_PACKAGES) python3-venv git openssl ca-certificates nginx haproxy \
    sqlite3 php-cli php-sqlite3 php-intl php-mbstring php-xml ruby-activerecord ruby-sqlite3 libdbd-sqlite3-perl \
    fossil musl-tools libxerial-sqlite-jdbc-java
RUN_TEST_SOURCES  := build/clients/django build/clients/mediawiki
PYTHON_LIBRARIES  := build/clients/libsql-python build/clients/sqlalchemy-2.0
DJANGO_LATEST     := $(if $(SOAK)$(filter soak,$(TIER)),build/clients/django-latest)
PAGES_PROGRAMS    := $(addprefix build/clients/pages/,modernc musl better-sqlite3)
DIR_PROGRAMS      := build/clients/pocketbase $(if $(RUN_FULL),build/clients/gitea build/clients/home-assistant)

test-clients: ## install dependencies, build, test the drivers and third-party clients (T=name)
	@bash deploy/build/install-packages $(PACKAGES) $(PACKAGES_CLIENTS)
	@$(MAKE) --no-print-directory -j$$(nproc) all build/clients/installed build/clients/bin/grpcurl go-cache $(RUN_TEST_SOURCES) $(PAGES_PROGRAMS) $(DIR_PROGRAMS) $(DJANGO_LATEST) \
	    $(PYTHON_LIBRARIES) build/pgo-stubs/database_pb2.py
	@PATH="$(CLIENTS_ENV)/bin:$$PATH" PYTHON="$(CLIENTS_ENV)/bin/python" SUITE=clients REQUIRE_TOOLS=1 \
	    VARIANT=$(VARIANT) T="$(T)" bash tests/lib/run-e2e $(abspath $(CLIENT_TESTS))

# The .pth file makes the checkout's Python client importable. venv would keep the links to another interpreter.
build/clients/installed: tests/clients/requirements.txt
	rm -rf $(@D)/bin/python* $(@D)/lib
	python3 -m venv $(@D) && $(@D)/bin/pip install -q --disable-pip-version-check --no-compile -r $<
	for site in $(@D)/lib/*/site-packages; do echo ../../../../../clients/python >$$site/rqlited.pth; done
	touch $@

# Several test files build Go programs at once. With an empty cache, each would compile gRPC and the standard library.
go-cache:
	@cd tests/clients/go && go build -buildvcs=false ./... && go test -c -vet=off -o /dev/null .

# `PINS | $(CACHED) 'COMMAND'` links the target to a directory in the user's cache. The command fills that directory, $OUT.
# It runs again when its own text or the output of PINS changes.
CACHED = python3 -B tests/e2e/tool_cache.py $@

# Compiling grpcurl takes minutes, so prefer a binary.
build/clients/grpcurl: FORCE
	@command -v grpcurl | $(CACHED) 'if command -v grpcurl; then cp "$$(command -v grpcurl)" "$$OUT"; \
	    elif command -v micromamba && micromamba create -y -q -p "$$OUT/env" -c conda-forge grpcurl; then ln -s env/bin/grpcurl "$$OUT"; \
	    else GOBIN=$$OUT go install github.com/fullstorydev/grpcurl/cmd/grpcurl@v1.9.4; fi'
build/clients/bin/grpcurl: build/clients/grpcurl | build/clients/installed ; @ln -sf ../grpcurl/grpcurl $@

# Only Django's source package has its tests.
build/clients/django: FORCE | build/clients/installed
	@$(CACHED) </dev/null 'build/clients/bin/pip download -q --disable-pip-version-check --no-deps --no-binary Django -d "$$OUT" \
	    $(shell grep ^Django= tests/clients/requirements.txt); \
	    tar -xf "$$OUT"/*.tar.gz -C "$$OUT" --no-same-owner --strip-components=1 --wildcards "*/tests/*"'

# The latest Django and its tests.
build/clients/django-latest: FORCE
	@{ python3 -VV; cat tests/clients/django/latest.txt; } | $(CACHED) 'python3 -m venv "$$OUT"; \
	    pip() { "$$OUT/bin/python" -m pip -q --disable-pip-version-check "$$@"; }; pip install -r tests/clients/django/latest.txt; \
	    pip download --no-deps --no-binary Django -d "$$OUT" $(shell grep ^Django= tests/clients/django/latest.txt); \
	    tar -xf "$$OUT"/*.tar.gz -C "$$OUT" --no-same-owner --strip-components=1 --wildcards "*/tests/*"'

# The older supported SQLAlchemy, for PYTHONPATH.
build/clients/sqlalchemy-2.0: FORCE | build/clients/installed
	@build/clients/bin/python -VV | $(CACHED) 'build/clients/bin/pip install -q --disable-pip-version-check --no-compile --no-deps \
	    --target "$$OUT" SQLAlchemy==2.0.59'

build/clients/libsql-python: FORCE | build/clients/installed
	@{ /usr/bin/python3 -VV; cat tests/clients/libsql-python.txt; } | $(CACHED) '/usr/bin/python3 -m venv --without-pip "$$OUT"; \
	    build/clients/bin/pip --python "$$OUT" install -q --disable-pip-version-check --no-compile -r tests/clients/libsql-python.txt'

# Installing MediaWiki would add a web server and a job runner.
build/clients/mediawiki: FORCE
	@apt-cache show --no-all-versions mediawiki | grep ^Filename: | $(CACHED) 'cd "$$OUT"; apt-get download -qq mediawiki mediawiki-classes; \
	    for deb in *.deb; do dpkg -x $$deb .; rm $$deb; done; find . -lname "/*" -delete'

# Programs with a SQLite of their own, unoptimised to compile quickly.
build/clients/modernc: FORCE
	@{ go version; sha256sum tests/clients/pages/modernc/*; } | \
	    $(CACHED) 'cd tests/clients/pages/modernc; CGO_ENABLED=0 go build -buildvcs=false -gcflags="all=-N -l" -o "$$OUT/modernc"'
build/clients/musl: FORCE
	@{ musl-gcc --version; dpkg-query -W musl-dev; sha256sum tests/clients/pages/counter.c build/sqlite/sqlite3.[ch]; } | \
	    $(CACHED) 'musl-gcc -static -w -Ibuild/sqlite -o "$$OUT/musl" tests/clients/pages/counter.c build/sqlite/sqlite3.c'
build/clients/pages/modernc build/clients/pages/musl: build/clients/pages/%: build/clients/% FORCE
	@mkdir -p $(@D); ln -sf ../$*/$* $@
build/clients/pages/better-sqlite3: FORCE
	@{ node --version; sha256sum tests/clients/pages/better-sqlite3/*; } | $(CACHED) 'cp tests/clients/pages/better-sqlite3/* "$$OUT"; \
	    cd "$$OUT"; MAKEFLAGS= CFLAGS=-O0 CXXFLAGS=-O0 npm install --no-audit --no-fund --silent'

# Servers for --dir. PocketBase shares its unoptimised standard library with modernc.
build/clients/pocketbase: FORCE | build/clients/modernc
	@go version | $(CACHED) 'CGO_ENABLED=0 GOBIN=$$OUT \
	    go install -gcflags="all=-N -l" -ldflags="-s -w" github.com/pocketbase/pocketbase/examples/base@v0.40.4'
build/clients/gitea: FORCE
	@gitea --version 2>/dev/null | $(CACHED) 'if command -v gitea; then install -D -t "$$OUT/bin" "$$(command -v gitea)"; \
	    else rmdir "$$OUT"; micromamba create -y -q -p "$$OUT" -c conda-forge --no-deps gitea=1.25.5; fi'
build/clients/home-assistant: FORCE | build/clients/installed
	@{ /usr/bin/python3 -VV; cat tests/clients/home-assistant.txt; } | $(CACHED) 'build/clients/bin/pip --python /usr/bin/python3 install -q \
	    --disable-pip-version-check --no-compile --no-deps --target "$$OUT" -r tests/clients/home-assistant.txt'

test-rqlite-run: ## test rqlite-run with Gitea, Home Assistant, more of Django's tests and all --replica variants, then under ASan and TSan
	@RUN_FULL=1 SOAK=1 $(MAKE) --no-print-directory test-clients T=test_run_
	@for variant in asan tsan; do \
	    $(MAKE) --no-print-directory -j$$(nproc) VARIANT=$$variant rqlite-run && \
	    RUN_FULL=1 SOAK=1 RQLITED=$${RQLITED:-$(CURDIR)/build/bin/rqlited} PYTHON="$(CLIENTS_ENV)/bin/python" SUITE=clients VARIANT=$$variant \
	        bash tests/lib/run-e2e $(CURDIR)/tests/clients/test_run_{changed_tables,library,locking,replica,transactions}.py || exit; \
	done

.PHONY: go-cache test-clients test-rqlite-run
