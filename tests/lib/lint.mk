# Linters and the type checker.

lint: ## run clang-tidy, ruff, shellcheck, go vet, mypy, ESLint and tsc on files that are not exempt (FILES=paths)
	@bash deploy/build/install-packages $(PACKAGES) $(PACKAGES_LINT)
	@$(MAKE) --no-print-directory lint-files
lint-files: build/lint/installed build/lint-js/installed $(GENERATED) $(SQLITE_LIB)
	@PATH="$(CURDIR)/build/lint/bin:$(CURDIR)/build/lint-js/node_modules/.bin:$$PATH" \
	    LINT_CFLAGS='$(filter -std% -D% -I%,$(FLAGS) $(PKG_CFLAGS) $(SQLITE_FLAGS)) -Iclients/c/include' python3 tests/lib/lint $(FILES)
build/lint/installed: tests/lib/lint-requirements.txt
	python3 -m venv $(@D) && $(@D)/bin/pip install -q --disable-pip-version-check --no-compile -r $< && touch $@
# The configuration imports the tools, so it must be beside them.
build/lint-js/installed: clients/typescript/package.json clients/typescript/eslint.config.mjs
	mkdir -p $(@D) && cp $^ $(@D) && cd $(@D) && npm install --no-audit --no-fund --ignore-scripts --silent && touch installed

.PHONY: lint lint-files
