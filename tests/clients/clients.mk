# Tests that need downloaded packages: the drivers, stock gRPC tools and third-party libraries.

CLIENTS_ENV := $(CURDIR)/build/clients

test-clients: ## install dependencies, build, test the drivers and third-party clients (T=name)
	@bash deploy/build/install-packages $(PACKAGES) python3-venv git openssl ca-certificates nginx haproxy \
	    $$(command -v go >/dev/null || echo golang-go) $$(command -v npm >/dev/null || echo npm)
	@$(MAKE) --no-print-directory -j$$(nproc) all build/clients/installed build/clients/bin/grpcurl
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

.PHONY: test-clients
