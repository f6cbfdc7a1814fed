/* SPDX-License-Identifier: MIT */
/*
 * Detects a copy of SQLite that opens the path as a file. Before SQLite reads or writes,
 * it locks a fixed byte with fcntl(), which nothing else has a reason to do.
 */
#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "clients/run/common/config.h"
#include "clients/run/common/placeholder.h"
#include "clients/run/session/session.h"

enum {
    PENDING_BYTE = 0x40000000
}; /* https://sqlite.org/fileformat.html#the_lock_byte_page */

static char marker[PATH_MAX];

__attribute__((constructor)) static void bypass_init(void)
{
    const char *path = getenv(PLACEHOLDER_MARKER_VARIABLE);

    if (path) snprintf(marker, sizeof marker, "%s", path);
}

static bool bypass_is_database_lock(int fd, int command, const struct flock64 *lock)
{
    const char *path = config.text[CONFIG_DB];
    struct stat locked, ours;

    return command == F_SETLK64 && lock && lock->l_start == PENDING_BYTE && path &&
           !fstat(fd, &locked) && !stat(path, &ours) && locked.st_ino == ours.st_ino &&
           locked.st_dev == ours.st_dev;
}

static void bypass_report(const void *caller)
{
    if (real_is_library_code(caller)) {
        dprintf(STDERR_FILENO,
                "rqlite-run: %s cannot be attached; open it as the main "
                "database" SESSION_REMEDY "\n",
                config.text[CONFIG_DB]);
        return;
    }
    spool_reserve_standard_descriptors();
    int fd = open(marker, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);

    if (fd >= 0)
        close(fd);
    else if (errno != EEXIST)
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
    if (bypass_is_database_lock(fd, command, argument)) {
        bypass_report(__builtin_return_address(0));
        errno = EPERM;
        return -1;
    }
    if (!next) next = dlsym(RTLD_NEXT, "fcntl64");
    return (__extension__(int (*)(int, int, ...)) next)(fd, command, argument);
}

SQLITE_API int fcntl(int fd, int command, ...) __attribute__((alias("bypass_fcntl")));
SQLITE_API int fcntl64(int fd, int command, ...) __attribute__((alias("bypass_fcntl")));
