# What this system provides: the required tools and libraries, and those of the optional parts.

PROTOC_C := $(shell command -v protoc-c >/dev/null && echo protoc-c || echo protoc)

# llhttp: sources in LLHTTP_SRC, Debian 13's static library, the sources in Debian 12's package for Node, or pkg-config's library.
LLHTTP_LIB := $(if $(LLHTTP_SRC),,$(wildcard /usr/lib/*/libllhttp.a))
LLHTTP_SRC ?= /usr/share/llhttp
LLHTTP_C   := $(if $(LLHTTP_LIB),,$(firstword $(wildcard $(LLHTTP_SRC)/llhttp.c $(LLHTTP_SRC)/src/llhttp.c)))
LLHTTP_H   := $(firstword $(wildcard $(addprefix $(LLHTTP_SRC)/,llhttp.h include/llhttp.h ../include/llhttp/llhttp.h)))
LLHTTP_PC  := $(if $(LLHTTP_LIB)$(LLHTTP_C),,libllhttp)

absent = $(shell { pkg-config --exists $(1) || for p in $(1); do pkg-config --exists $$p || echo $$p; done; } 2>/dev/null)
# $(call links,flags,body of main)
links  = $(shell echo 'int main(void) { $(2); return 0; }' | \
           $(CC) -D_GNU_SOURCE $(PKG_CFLAGS) $(CFLAGS) $(LDFLAGS) -w -o /dev/null -x c - $(1) 2>/dev/null && echo yes)

ifneq ($(filter-out image clean help,$(or $(MAKECMDGOALS),all)),)
UNSUPPORTED := $(shell sh deploy/build/check-platform $(CC) $(CFLAGS))
$(if $(UNSUPPORTED),$(error $(UNSUPPORTED)))
endif

ifneq ($(BUILDS),)
# Before version 9, llhttp is strict only if it is compiled so.
MISSING := $(strip $(shell for c in $(firstword $(CC)) pkg-config $(PROTOC_C:protoc=protoc protoc-gen-c); do command -v $$c >/dev/null || echo $$c; done) \
             $(call absent,$(REQUIRED_PC)) \
             $(if $(LLHTTP_PC),$(shell pkg-config --atleast-version=9 libllhttp 2>/dev/null || echo llhttp)))
$(if $(MISSING),$(error missing: $(MISSING).  `make deps` installs all that the build needs; see docs/getting-started/install.md))
$(if $(call has_c23,$(CC)),,$(error $(CC) is too old for C23: set CC to GCC 16 or clang 22.  On Debian, `make deps` installs one))
ABSENT_PC := $(call absent,libedit sqlite3)
endif

# Each NO_* variable is empty, or says why `make` leaves a part out. Packages and CI require all parts.
ifneq ($(and $(filter all install install-run rqlite-run docs,$(or $(MAKECMDGOALS),all)),$(if $(REQUIRE_TOOLS)$(filter deb,$(MAKECMDGOALS)),,yes)),)
NO_SHELL      := $(if $(filter libedit,$(ABSENT_PC)),rqlite and rqbench: they need libedit)
NO_LAUNCHER   := $(if $(filter sqlite3,$(ABSENT_PC)),rqlite-run: it needs the sqlite3 library)
FORWARDING_FLAGS := -include dlfcn.h -include sqlite3.h -Wl,-Bstatic $(call RUN_STATIC,$(RUN_PC)) -Wl,-Bdynamic
NO_FORWARDING := $(or $(NO_LAUNCHER),$(if $(call links,$(FORWARDING_FLAGS),sizeof(struct dl_find_object) + sizeof &sqlite3_db_name),,\
                   statement forwarding in rqlite-run: it needs glibc 2.35 and SQLite 3.40 and static libraries of $(RUN_PC)))
NO_BUNDLE     := $(if $(if $(NO_FORWARDING),,$(call links,-static-pie $(call RUN_STATIC,$(LAUNCHER_PC)))),,\
                   the tarball of rqlite-run: it needs statement forwarding and static libraries of glibc sqlite3 libevent)
endif
LEFT_OUT = $(foreach part,SHELL FORWARDING BUNDLE,$(if $(NO_$(part)),'$(strip $(NO_$(part)))'))
