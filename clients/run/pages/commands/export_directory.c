/* SPDX-License-Identifier: MIT */
#include "clients/run/pages/commands/export_directory.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <ftw.h>
#include <stdio.h>
#include <unistd.h>

#include "clients/run/pages/report.h"
#include "core/base/io.h"

static char *NO_COMMAND[] = {NULL};

static bool export_is_free(const char *path)
{
    DIR *listing = opendir(path);
    int n = 0;

    if (!listing) return errno == ENOENT;
    while (readdir(listing)) n++;
    closedir(listing);
    return n <= 2;
}

enum err export_directory_begin(struct export_directory *x, const char *path, size_t row,
                                struct why *why)
{
    size_t len = strlen(path);

    while (len > 1 && path[len - 1] == '/') len--;
    x->path = path;
    x->options =
        (struct pages_options){.directory = {.path = x->partial}, .command = NO_COMMAND};
    snprintf(x->partial, sizeof x->partial, "%.*s.partial-%d", (int)len, path, getpid());
    enum err e = directory_open(&x->directory, &x->options, row, why);

    if (!e && !export_is_free(path))
        e = why_set(
            why, ERR_EXISTS,
            "%s exists; nothing was exported; move it away, or export to another name",
            path);
    if (!e && mkdir(x->partial, 0700)) e = why_errno(why, "cannot create %s", path);
    if (e) *x->partial = 0;
    return e ? e : directory_restart(&x->directory, why);
}

enum err export_directory_step(struct export_directory *x, const struct store *store,
                               struct why *why)
{
    struct directory *d = &x->directory;

    if (d->state == DIRECTORY_DIVERGED)
        return why_set(why, ERR_STALE, "the cluster was restored or reset meanwhile");
    return directory_check(d, store, why) ? why->code
                                          : directory_follow(d, store, false, why);
}

static int export_remove(const char *path, const struct stat *info, int type,
                         struct FTW *walk)
{
    (void)info, (void)type, (void)walk;
    remove(path);
    return 0;
}

enum err export_directory_end(struct export_directory *x, const struct store *store,
                              enum err e, struct why *why)
{
    struct directory *d = &x->directory;

    if (!e) e = directory_follow(d, store, true, why);
    if (!e && !directory_is_current(d, store))
        e = why_set(why, ERR_BUSY, "another process has changed %s", x->partial);
    int fd = e ? -1 : open(x->partial, O_RDONLY | O_DIRECTORY | O_CLOEXEC);

    if (!e && (fd < 0 || syncfs(fd) || rename(x->partial, x->path)))
        e = why_errno(why, "cannot write %s", x->path);
    if (!e && !(e = io_sync_parent(io_real(), x->path, why)))
        report("exported the directory to %s", x->path);
    if (fd >= 0) close(fd);
    directory_close(d);
    if (e && *x->partial)
        nftw(x->partial, export_remove, 16, FTW_DEPTH | FTW_PHYS | FTW_MOUNT);
    return e;
}
