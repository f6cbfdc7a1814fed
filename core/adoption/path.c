/* SPDX-License-Identifier: MIT */
#include "core/adoption/path.h"

#include <errno.h>
#include <ftw.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <fcntl.h>
#include <unistd.h>

#include "core/base/io.h"

char *path_format(char out[PATH_MAX], const char *format, ...)
{
    va_list args;

    va_start(args, format);
    if (vsnprintf(out, PATH_MAX, format, args) >= PATH_MAX) *out = '\0';
    va_end(args);
    return out;
}

bool path_exists(const char *path)
{
    struct stat st;

    return lstat(path, &st) == 0;
}

uint64_t path_bytes(const char *path)
{
    struct stat st;

    return stat(path, &st) == 0 ? (uint64_t)st.st_size : 0;
}

bool path_ends_with(const char *name, const char *suffix)
{
    size_t len = strlen(name), n = strlen(suffix);

    return len >= n && strcmp(name + len - n, suffix) == 0;
}

bool path_same_bytes(const char *a, const char *b, int64_t offset)
{
    const int fds[] = {open(a, O_RDONLY | O_CLOEXEC), open(b, O_RDONLY | O_CLOEXEC)};
    bool same = fds[0] >= 0 && fds[1] >= 0 && path_bytes(a) == path_bytes(b);
    uint8_t x[1 << 16], y[sizeof x];

    for (int64_t n; same && (n = io_read_all(fds[0], offset, x, sizeof x)) != 0;
         offset += n)
        same = n > 0 && io_read_all(fds[1], offset, y, sizeof y) == n &&
               memcmp(x, y, (size_t)n) == 0;
    for (int i = 0; i < 2; i++)
        if (fds[i] >= 0) close(fds[i]);
    return same;
}

static int path_remove_entry(const char *path, const struct stat *st, int type,
                             struct FTW *at)
{
    (void)st, (void)type, (void)at;
    return remove(path);
}

void path_remove_tree(const char *path)
{
    enum { OPEN_DIRS = 4 };

    (void)nftw(path, path_remove_entry, OPEN_DIRS, FTW_DEPTH | FTW_PHYS);
}

static int path_is_entry(const struct dirent *entry)
{
    return strcmp(entry->d_name, ".") != 0 && strcmp(entry->d_name, "..") != 0;
}

enum err path_list(struct path_list *out, const char *dir, struct why *why)
{
    out->n = scandir(dir, &out->entries, path_is_entry, alphasort);
    if (out->n >= 0) return ERR_OK;
    *out = (struct path_list){0};
    return errno == ENOENT ? ERR_OK : why_errno(why, "list %s", dir);
}

void path_list_fini(struct path_list *l)
{
    while (l->n > 0) free(l->entries[--l->n]);
    free(l->entries);
    l->entries = NULL;
}

bool path_has_entries(const char *dir)
{
    struct path_list l;
    bool any = path_list(&l, dir, NULL) || l.n > 0;

    path_list_fini(&l);
    return any;
}
