/* SPDX-License-Identifier: MIT */
/*
 * Tells the dynamic linker, through rtld-audit(7), to load the library only where a process
 * would load SQLite, and on top of that very SQLite. Other processes get just this file.
 *
 * A process that has kept LD_PRELOAD but lost LD_AUDIT loads the library at once, on top
 * of the system's SQLite. The linker holds its lock during these calls.
 */
#include <dlfcn.h>
#include <fcntl.h>
#include <limits.h>
#include <link.h>
#include <stdbool.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "clients/run/forward/loader/files.h"

static Dl_info self;
static char library[PATH_MAX], sqlite[PATH_MAX];

static unsigned audit_version(unsigned version)
{
    if (!dladdr(&self, &self)) return 0;
    snprintf(library, sizeof library, "%.*s" FILE_LIBRARY,
             (int)(basename(self.dli_fname) - self.dli_fname), self.dli_fname);
    return version < LAV_CURRENT ? version : LAV_CURRENT;
}

/* Python's wheels add a hash to the names of their libraries. */
static bool audit_is_sqlite(const char *name)
{
    if (strncmp(name, "libsqlite3", 10) != 0) return false;
    name += 10;
    if (*name == '-') name += 1 + strspn(name + 1, "0123456789abcdef");
    return !strncmp(name, ".so", 3);
}

static bool audit_is_loadable(const char *path)
{
    const ElfW(Ehdr) *ours = self.dli_fbase;
    ElfW(Ehdr) theirs;
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    bool is_loadable = fd >= 0 && read(fd, &theirs, sizeof theirs) == sizeof theirs &&
                       theirs.e_ident[EI_CLASS] == ours->e_ident[EI_CLASS] &&
                       theirs.e_machine == ours->e_machine;

    if (fd >= 0) close(fd);
    return is_loadable;
}

/* Called with the requested name, and then with each path that is tried for it. */
static char *audit_search(const char *name, uintptr_t *cookie, unsigned flag)
{
    (void)cookie, (void)flag;
    if (!strcmp(name, library)) return (char *)self.dli_fname;
    if (*sqlite && !strcmp(name, FILE_SQLITE)) return sqlite;
    if (!strchr(name, '/') || !audit_is_sqlite(basename(name)) ||
        !audit_is_loadable(name))
        return (char *)name;
    if (!*sqlite) snprintf(sqlite, sizeof sqlite, "%s", name);
    return library;
}

EXPORTED_AS(audit_version) unsigned la_version(unsigned version);
EXPORTED_AS(audit_search)
char *la_objsearch(const char *name, uintptr_t *cookie, unsigned flag);
