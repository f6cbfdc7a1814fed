# Linters and the type checker.

lint: ## run clang-tidy, ruff, shellcheck, go vet and mypy on files that are not exempt (FILES=paths)
	@bash deploy/build/install-packages $(PACKAGES) $(PACKAGES_LINT)
	@$(MAKE) --no-print-directory lint-files
lint-files: build/lint/installed $(GENERATED) $(SQLITE_LIB)
	@PATH="$(CURDIR)/build/lint/bin:$$PATH" \
	    LINT_CFLAGS='$(filter -std% -D% -I%,$(FLAGS) $(PKG_CFLAGS) $(SQLITE_FLAGS)) -Iclients/c/include' python3 tests/lib/lint $(FILES)
build/lint/installed: tests/lib/lint-requirements.txt
	python3 -m venv $(@D) && $(@D)/bin/pip install -q --disable-pip-version-check --no-compile -r $< && touch $@

.PHONY: lint lint-files
