# tests/e2e/namespaces.py builds these programs on demand. They need nothing of the main build.
build/network/%: tests/lib/network/%.c
	@mkdir -p $(@D)
	$(CC) -std=c17 -D_GNU_SOURCE -O2 -g -fno-strict-aliasing -Wall -Wextra -Wshadow -o $@.new $< && mv $@.new $@
