/* SPDX-License-Identifier: MIT */
/*
 * Detects a copy of SQLite that opens the path, or another database, as a file. Before
 * SQLite reads or writes, it locks a fixed byte with fcntl(), which nothing else has a reason to do.
 */
#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#include "clients/run/common/config.h"
#include "clients/run/common/launcher_link.h"
#include "clients/run/common/placeholder.h"
#include "clients/run/forward/loader/environment.h"
#include "clients/run/forward/loader/files.h"
#include "clients/run/forward/loader/other_database.h"

enum {
    PENDING_BYTE = 0x40000000
}; /* https://sqlite.org/fileformat.html#the_lock_byte_page */

static const char *path, *marker, *launcher;

__attribute__((constructor)) static void bypass_init(void)
{
    path = environment_of_rqlite_run(CONFIG_DB_VARIABLE);
    marker = environment_of_rqlite_run(PLACEHOLDER_MARKER_VARIABLE);
    launcher = environment_of_rqlite_run(LAUNCHER_LINK_VARIABLE);
}

static bool bypass_is_sqlite_lock(int command, const struct flock64 *lock)
{
    return command == F_SETLK64 && lock && lock->l_start == PENDING_BYTE && path;
}

static bool bypass_is_database(int fd)
{
    struct stat locked, ours;

    return !fstat(fd, &locked) && !stat(path, &ours) && locked.st_ino == ours.st_ino &&
           locked.st_dev == ours.st_dev;
}

/* Is this code of the SQLite on which the library runs? */
static bool bypass_is_known_sqlite(void *address)
{
    void *sqlite = dlopen(FILE_SQLITE, RTLD_LAZY | RTLD_NOLOAD), *object = NULL;
    struct dl_find_object found;

    return sqlite && !dlinfo(sqlite, RTLD_DI_LINKMAP, &object) &&
           !_dl_find_object(address, &found) && found.dlfo_link_map == object;
}

static void bypass_report(void *caller)
{
    if (bypass_is_known_sqlite(caller))
        dprintf(STDERR_FILENO,
                "rqlite-run: %s cannot be attached; open it as the main database; "
                "rqlite-run --pages supports this\n",
                path);
    else if (!marker || (mknod(marker, S_IFREG | 0600, 0) && errno != EEXIST))
        dprintf(STDERR_FILENO,
                "rqlite-run: a driver has its own SQLite; " PLACEHOLDER_REMEDY "\n");
}

static int bypass_fcntl(int fd, int command, ...)
{
    static void *_Atomic next;
    va_list arguments;

    va_start(arguments, command);
    void *argument = va_arg(arguments, void *); /* as glibc does for every command */

    va_end(arguments);
    const bool is_sqlite_lock = bypass_is_sqlite_lock(command, argument);

    if (is_sqlite_lock && bypass_is_database(fd)) {
        bypass_report(__builtin_return_address(0));
        errno = EPERM;
        return -1;
    }
    if (is_sqlite_lock && launcher) other_database_report(launcher, fd);
    if (!next) next = dlsym(RTLD_NEXT, "fcntl64");
    return (__extension__(int (*)(int, int, ...)) next)(fd, command, argument);
}

EXPORTED_AS(bypass_fcntl) int fcntl(int fd, int command, ...);
EXPORTED_AS(bypass_fcntl) int fcntl64(int fd, int command, ...);
