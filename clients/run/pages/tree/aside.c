/* SPDX-License-Identifier: MIT */
#include "clients/run/pages/tree/aside.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/sendfile.h>
#include <unistd.h>

#include "clients/run/pages/report.h"
#include "core/base/io.h"

enum {
    COMPARED_BYTES = 32 << 10,
    DIRECTORY_FLAGS = O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC
};

static void aside_close(int fd)
{
    int error = errno;

    if (fd >= 0) close(fd);
    errno = error;
}

static int aside_enter(int parent, const char *name)
{
    return mkdirat(parent, name, 0700) && errno != EEXIST
               ? -1
               : openat(parent, name, DIRECTORY_FLAGS);
}

/* Creates the counterpart of a directory. */
static int aside_open(struct aside *aside, const struct tree_node *directory)
{
    for (unsigned n = 1; !*aside->path; n++) {
        snprintf(aside->path, sizeof aside->path, "%s/set-aside-%u", aside->state, n);
        if (!mkdir(aside->path, 0700) || errno != EEXIST) break;
        *aside->path = 0;
    }
    if (!directory->parent) return open(aside->path, DIRECTORY_FLAGS);
    int parent = aside_open(aside, directory->parent);
    int fd = parent < 0 ? -1 : aside_enter(parent, tree_name(directory));

    aside_close(parent);
    return fd;
}

static bool aside_copy_file(int from, const char *name, int to, const char *new_name,
                            const struct stat *info)
{
    int in = openat(from, name, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);
    int out = in < 0 ? -1
                     : openat(to, new_name, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC,
                              info->st_mode & 0777);
    ssize_t n = -1;

    while (out >= 0 && (n = sendfile(out, in, NULL, 1 << 30)) > 0) continue;
    bool copied = n == 0 &&
                  !futimens(out, (struct timespec[]){info->st_atim, info->st_mtim}) &&
                  !fsync(out);

    aside_close(in);
    aside_close(out);
    return copied;
}

bool aside_copy(int from, const char *name, int to, const char *new_name,
                const struct stat *info)
{
    char target[PATH_MAX] = "";

    if (S_ISREG(info->st_mode)) return aside_copy_file(from, name, to, new_name, info);
    return !S_ISLNK(info->st_mode) ||
           (readlinkat(from, name, target, sizeof target - 1) >= 0 &&
            !symlinkat(target, to, new_name));
}

static bool aside_transfer(int from, int to, const char *name);

static bool aside_transfer_children(int from, int to, const char *name)
{
    int in = openat(from, name, DIRECTORY_FLAGS),
        out = in < 0 ? -1 : aside_enter(to, name);
    DIR *listing = out < 0 ? NULL : fdopendir(in);
    bool moved = listing;

    for (const struct dirent *found; moved && (found = readdir(listing));)
        if (strcmp(found->d_name, ".") != 0 && strcmp(found->d_name, "..") != 0)
            moved = aside_transfer(in, out, found->d_name);
    int error = errno;

    if (listing) closedir(listing);
    aside_close(listing ? -1 : in);
    aside_close(out);
    errno = error;
    return moved && !unlinkat(from, name, AT_REMOVEDIR);
}

static bool aside_transfer(int from, int to, const char *name)
{
    struct statx mount;
    struct stat info;

    if (fstatat(from, name, &info, AT_SYMLINK_NOFOLLOW) ||
        statx(from, name, AT_SYMLINK_NOFOLLOW, 0, &mount))
        return false;
    errno = EBUSY;
    if (mount.stx_attributes & STATX_ATTR_MOUNT_ROOT) return false;
    bool exists = !faccessat(to, name, F_OK, AT_SYMLINK_NOFOLLOW);

    errno = EEXIST;
    if (!exists && !renameat(from, name, to, name)) return true;
    if (errno != EXDEV && !(exists && S_ISDIR(info.st_mode))) return false;
    if (S_ISDIR(info.st_mode)) return aside_transfer_children(from, to, name);
    return aside_copy(from, name, to, name, &info) && !fsync(to) &&
           !unlinkat(from, name, 0);
}

static bool aside_try(struct aside *aside, int from, const struct tree_node *node)
{
    int to = aside_open(aside, node->parent);
    bool moved = to >= 0 && aside_transfer(from, to, tree_name(node));

    aside_close(to);
    return moved;
}

enum err aside_move(struct aside *aside, const struct tree *tree,
                    const struct tree_node *node, const char *reason, struct why *why)
{
    char path[PATH_MAX], relative[PATH_MAX];
    int from = tree_open(tree, node->parent, O_PATH);
    bool moved = from >= 0 && aside->state && aside_try(aside, from, node);

    /* Something else had its path before. */
    if (!moved && from >= 0 && aside->state && (errno == EEXIST || errno == ENOTDIR)) {
        aside_end(aside);
        moved = aside_try(aside, from, node);
    }
    aside_close(from);
    tree_absolute(tree, node, path);
    if (!aside->state)
        return why_set(why, ERR_EXISTS, "another process has created %s", path);
    if (!moved && (errno == ESTALE || errno == ENOENT))
        return why_set(why, ERR_CANCELLED, "%s has moved", path);
    if (!moved) return why_errno(why, "cannot set %s aside in %s", path, aside->state);
    if (aside->n_moved++ < ASIDE_NAMED_MAX)
        report("warning: moved %s to %s/%s, because %s", path, aside->path,
               tree_relative(node, relative), reason);
    return ERR_OK;
}

void aside_compare_later(struct aside *aside, const char *relative)
{
    if (aside->n_moved <= ASIDE_NAMED_MAX && aside->n_uncompared < ASIDE_NAMED_MAX &&
        asprintf(&aside->uncompared[aside->n_uncompared], "%s/%s", basename(aside->path),
                 relative) > 0)
        aside->n_uncompared++;
}

/* `current` is -1 if the cluster has no such file. */
static void aside_report_difference(const char *path, int current)
{
    const int fd = open(path, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);
    uint8_t ours[COMPARED_BYTES], theirs[COMPARED_BYTES];
    int64_t size = 0, differing = 0, len = -1;

    for (; fd >= 0 && (len = io_read_all(fd, size, ours, sizeof ours)) > 0; size += len) {
        const int64_t known =
            current < 0 ? 0 : io_read_all(current, size, theirs, (size_t)len);

        if (known == len && !memcmp(ours, theirs, (size_t)len)) continue;
        for (int64_t i = 0; i < len; i++) differing += i >= known || ours[i] != theirs[i];
    }
    aside_close(fd);
    if (len == 0)
        report("warning: %s was written on this host after its last replication; %" PRId64
               " bytes differ from the cluster's copy, of %" PRId64 "%s",
               path, differing, size,
               current < 0 ? "; the cluster has no such file" : "");
}

void aside_compare(struct aside *aside,
                   int (*open_current)(void *context, const char *relative),
                   void *context)
{
    char path[2 * PATH_MAX];

    for (size_t i = 0; i < aside->n_uncompared; free(aside->uncompared[i++])) {
        if (!open_current) continue;
        const int current = open_current(context, strchr(aside->uncompared[i], '/') + 1);

        snprintf(path, sizeof path, "%s/%s", aside->state, aside->uncompared[i]);
        aside_report_difference(path, current);
        aside_close(current);
    }
    aside->n_uncompared = 0;
}

void aside_end(struct aside *aside)
{
    if (aside->n_moved > ASIDE_NAMED_MAX)
        report("warning: moved %zu more to %s", aside->n_moved - ASIDE_NAMED_MAX,
               aside->path);
    aside->n_moved = 0;
    *aside->path = 0;
}
