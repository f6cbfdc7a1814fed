/* SPDX-License-Identifier: MIT */
#include "core/server/extensions.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/sendfile.h>
#include <sys/stat.h>
#include <unistd.h>

#include "core/base/io.h"
#include "core/server/flags.h"
#include "core/server/unpack.h"

static enum err extensions_out_of_memory(struct why *why)
{
    return why_set(why, ERR_NOMEM, "out of memory");
}

static void extensions_remove_entry(const char *name, void *arg)
{
    char *path;

    if (asprintf(&path, "%s/%s", (const char *)arg, name) < 0) return;
    unlink(path); /* a directory in there is not ours, and stays */
    free(path);
}

/* Take note of a copy, unless one of that name is there already. */
static enum err extensions_add_path(struct extensions *x, const char *path,
                                    struct why *why)
{
    char **paths;

    for (size_t i = 0; i < x->n; i++)
        if (strcmp(x->paths[i], path) == 0) return ERR_OK;
    paths = realloc(x->paths, (x->n + 1) * sizeof *paths);
    if (!paths) return extensions_out_of_memory(why);
    x->paths = paths;
    paths[x->n] = strdup(path);
    if (!paths[x->n]) return extensions_out_of_memory(why);
    x->n++;
    return ERR_OK;
}

/* --- copies ----------------------------------------------------------------------- */

/* An empty file of that name among the copies; the caller closes *fd. */
static enum err extensions_create(struct extensions *x, const char *name, int *fd,
                                  struct why *why)
{
    char *path;
    enum err e;

    if (asprintf(&path, "%s/%s", x->dir, name) < 0) return extensions_out_of_memory(why);
    e = extensions_add_path(x, path, why);
    if (!e) {
        *fd = open(path, O_WRONLY | O_CREAT | O_TRUNC | O_NOFOLLOW | O_CLOEXEC, 0750);
        if (*fd < 0) e = why_errno(why, "create %s", path);
    }
    free(path);
    return e;
}

static enum err extensions_copy_bytes(struct extensions *x, int from, const char *path,
                                      struct why *why)
{
    const char *slash = strrchr(path, '/');
    ssize_t n;
    int to = -1;
    enum err e = extensions_create(x, slash ? slash + 1 : path, &to, why);

    if (e) return e;
    while (!e && (n = sendfile(to, from, NULL, 1 << 20)) != 0)
        if (n < 0 && errno != EINTR) e = why_errno(why, "copy %s", path);
    close(to);
    return e;
}

static enum err extensions_unpack_file(struct extensions *x, struct unpack *from,
                                       const char *name, struct why *why)
{
    char block[1 << 14];
    size_t got;
    int to = -1;
    enum err e = extensions_create(x, name, &to, why);

    if (e) return e;
    while (!e && !(e = unpack_read(from, block, sizeof block, &got, why)) && got > 0)
        for (size_t done = 0; !e && done < got;) {
            ssize_t n = write(to, block + done, got - done);

            if (n >= 0)
                done += (size_t)n;
            else if (errno != EINTR)
                e = why_errno(why, "write %s/%s", x->dir, name);
        }
    close(to);
    return e;
}

/* ERR_NOTHING if it is no archive. */
static enum err extensions_unpack(struct extensions *x, int from, const char *path,
                                  struct why *why)
{
    struct unpack *u;
    const char *name;
    enum err e = unpack_open(&u, from, why);

    if (e == ERR_NOTHING) return e;
    while (!e && !(e = unpack_next(u, &name, why)) && name)
        e = extensions_unpack_file(x, u, name, why);
    unpack_close(u);
    return e ? err_wrap(why, e, "%s", path) : ERR_OK;
}

static enum err extensions_copy(struct extensions *x, const char *path, bool is_item,
                                struct why *why)
{
    int from = open(path, O_RDONLY | O_CLOEXEC);
    enum err e;

    if (from < 0) return why_errno(why, "open %s", path);
    e = is_item ? extensions_unpack(x, from, path, why) : ERR_NOTHING;
    if (e == ERR_NOTHING) e = extensions_copy_bytes(x, from, path, why);
    close(from);
    return e;
}

/* --- what the emptying would take away -------------------------------------------- */

static bool extensions_is(const struct stat *dir, const char *path)
{
    struct stat st;

    return stat(path, &st) == 0 && st.st_dev == dir->st_dev && st.st_ino == dir->st_ino;
}

/* Does the way to path lead through dir, by whatever name?  Links are followed one by one, as
 * one that lies in dir would be deleted even if its file does not. */
static bool extensions_leads_through(const struct stat *dir, const char *path, int links)
{
    char way[2 * PATH_MAX];

    if (links == 0 || strlen(path) >= PATH_MAX) return false; /* nor can it be opened */
    if (*path != '/' && extensions_is(dir, ".")) return true;
    for (size_t at = 0, len; path[at]; at += len + (path[at + len] == '/')) {
        char *target = way + PATH_MAX;

        len = strcspn(path + at, "/");
        snprintf(way, PATH_MAX, "%.*s", (int)(at + len), path);
        if (extensions_is(dir, way)) return true;
        ssize_t n = readlink(way, target, PATH_MAX - 1);
        if (n <= 0) continue;
        target[n] = '\0';
        if (*target != '/') target = memcpy(target - at, path, at);
        if (extensions_leads_through(dir, target, links - 1)) return true;
    }
    return false;
}

static enum err extensions_refuse_own(struct extensions *x, const char *path,
                                      struct why *why)
{
    struct stat dir;

    if (stat(x->dir, &dir) != 0 || !extensions_leads_through(&dir, path, 40))
        return ERR_OK;
    return why_set(why, ERR_INVALID,
                   "%s lies in %s, which each start empties: keep it somewhere else",
                   path, x->dir);
}

/* --- the list --------------------------------------------------------------------- */

/* It is gone through twice: nothing is deleted before all of it has been looked at. */
enum extensions_pass { EXTENSIONS_CHECK, EXTENSIONS_COPY };

static enum err extensions_pass_directory(struct extensions *x, enum extensions_pass pass,
                                          const char *from, struct why *why)
{
    DIR *dir = opendir(from);
    struct dirent *entry;
    enum err e = ERR_OK;

    if (!dir) return why_errno(why, "open %s", from);
    while (!e && (entry = readdir(dir))) {
        struct stat st;
        char *path;

        if (*entry->d_name == '.') continue;
        if (asprintf(&path, "%s/%s", from, entry->d_name) < 0) {
            e = extensions_out_of_memory(why);
            break;
        }
        if (stat(path, &st) == 0 && S_ISREG(st.st_mode))
            e = pass == EXTENSIONS_CHECK ? extensions_refuse_own(x, path, why)
                                         : extensions_copy(x, path, false, why);
        free(path);
    }
    closedir(dir);
    return e;
}

static enum err extensions_pass_item(struct extensions *x, enum extensions_pass pass,
                                     const char *path, struct why *why)
{
    struct stat st;
    enum err e;

    if (stat(path, &st) != 0) return why_errno(why, "%s", path);
    if (pass == EXTENSIONS_CHECK && (e = extensions_refuse_own(x, path, why))) return e;
    if (S_ISDIR(st.st_mode)) return extensions_pass_directory(x, pass, path, why);
    if (!S_ISREG(st.st_mode))
        return why_set(why, ERR_INVALID, "%s is neither a file nor a directory", path);
    return pass == EXTENSIONS_COPY ? extensions_copy(x, path, true, why) : ERR_OK;
}

static enum err extensions_pass_list(struct extensions *x, enum extensions_pass pass,
                                     const char *list, struct why *why)
{
    const char *item;
    size_t len;
    enum err e = ERR_OK;

    while (!e && flags_next_item(&list, &item, &len)) {
        if (len == 0) continue;
        char *path = strndup(item, len);
        e = path ? extensions_pass_item(x, pass, path, why)
                 : extensions_out_of_memory(why);
        free(path);
    }
    return e;
}

static int extensions_by_text(const void *a, const void *b)
{
    return strcmp(*(const char *const *)a, *(const char *const *)b);
}

enum err extensions_open(struct extensions *x, const char *data_dir, const char *list,
                         struct why *why)
{
    struct io *io = io_real();
    enum err e;

    *x = (struct extensions){0};
    if (asprintf(&x->dir, "%s/extensions", data_dir) < 0) {
        x->dir = NULL;
        return extensions_out_of_memory(why);
    }
    if (!*list && access(x->dir, F_OK) != 0) return ERR_OK;
    e = extensions_pass_list(x, EXTENSIONS_CHECK, list, why);
    if (!e) e = io->ops->mkdir(io, x->dir, why);
    if (!e) e = io->ops->list(io, x->dir, extensions_remove_entry, x->dir, why);
    if (!e) e = extensions_pass_list(x, EXTENSIONS_COPY, list, why);
    if (!e && x->n > 0) qsort(x->paths, x->n, sizeof *x->paths, extensions_by_text);
    return e;
}

void extensions_close(struct extensions *x)
{
    for (size_t i = 0; i < x->n; i++) free(x->paths[i]);
    free(x->paths);
    free(x->dir);
    *x = (struct extensions){0};
}
