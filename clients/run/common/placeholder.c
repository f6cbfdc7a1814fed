/* SPDX-License-Identifier: MIT */
#include "clients/run/common/placeholder.h"

#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

static const char TEXT[] =
    "This database is stored in an rqlite cluster. Start the application with\n"
    "rqlite-run. This file is a placeholder: a copy of it is not a backup.\n";

enum placeholder_state placeholder_inspect(const char *path)
{
    char start[16];
    int fd = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK);

    if (fd < 0) return errno == ENOENT ? PLACEHOLDER_ABSENT : PLACEHOLDER_OTHER;
    /* The launcher warns when the placeholder is read. No database has its size. */
    bool present = lseek(fd, 0, SEEK_END) == sizeof TEXT - 1;
    ssize_t n = present ? 0 : pread(fd, start, sizeof start, 0);

    close(fd);
    if (n == 0) return present ? PLACEHOLDER_PRESENT : PLACEHOLDER_EMPTY;
    if (n >= 16 && !memcmp(start, "SQLite format 3", 16)) return PLACEHOLDER_DATABASE;
    return PLACEHOLDER_OTHER;
}

enum err placeholder_create(const char *path, struct why *why)
{
    int fd = open(path, O_WRONLY | O_CREAT | O_CLOEXEC, 0644);
    enum err e = ERR_OK;

    if (fd < 0) return why_errno(why, "cannot create %s", path);
    if (lseek(fd, 0, SEEK_END) == 0 &&
        pwrite(fd, TEXT, sizeof TEXT - 1, 0) != sizeof TEXT - 1)
        e = why_errno(why, "cannot write %s", path);
    close(fd);
    return e;
}

bool placeholder_resolve(const char *path, char out[PATH_MAX])
{
    if (realpath(path, out)) return true;
    if (errno != ENOENT || !*path || !strcmp(path, ".") || strlen(path) >= PATH_MAX)
        return false;
    if (!placeholder_resolve(dirname(strdupa(path)), out)) return false;

    size_t at = strcmp(out, "/") ? strlen(out) : 0;
    char target[PATH_MAX] = "";
    bool is_link = readlink(path, target, sizeof target - 1) > 0;
    const char *name = is_link ? target : basename(strdupa(path));

    if (!strcmp(name, ".")) return true;
    if (!strcmp(name, "..")) return placeholder_resolve(dirname(strdupa(out)), out);
    if (*name == '/') at = 0;
    if ((size_t)snprintf(out + at, PATH_MAX - at, "/%s", name) >= PATH_MAX - at)
        return false;
    return !is_link || placeholder_resolve(strdupa(out), out);
}
