/* SPDX-License-Identifier: MIT */
#include "clients/run/pages/tree/relocate.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "clients/run/pages/tree/aside.h"
#include "clients/run/pages/tree/entry.h"
#include "clients/run/pages/tree/watch.h"

struct relocate_name {
    int fd;                      /* of its directory */
    struct tree_node *directory; /* NULL below an excluded one */
    const char *name;
};

static struct tree_node *relocate_find(const struct tree *tree, struct relocate_name at)
{
    return at.directory ? tree_find(tree, at.directory, at.name) : NULL;
}

static void relocate_close(int fd)
{
    const int error = errno;

    if (fd >= 0) close(fd);
    errno = error;
}

static bool relocate_copy(struct tree *tree, struct relocate_name from,
                          struct relocate_name to);

static bool relocate_children(struct tree *tree, struct relocate_name from,
                              struct relocate_name to)
{
    const int flags = O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC;
    struct relocate_name in = {openat(from.fd, from.name, flags),
                               relocate_find(tree, from), NULL};
    struct relocate_name out = {openat(to.fd, to.name, flags), relocate_find(tree, to),
                                NULL};
    DIR *listing = in.fd < 0 || out.fd < 0 ? NULL : fdopendir(in.fd);
    bool moved = listing;

    if (listing) (void)fchmod(in.fd, S_IRWXU);
    for (const struct dirent *found; moved && (found = readdir(listing));) {
        in.name = out.name = found->d_name;
        if (!strcmp(in.name, ".") || !strcmp(in.name, "..")) continue;
        moved = !renameat(in.fd, in.name, out.fd, out.name) ||
                (errno == EXDEV && relocate_copy(tree, in, out));
    }
    const int error = errno;

    if (listing) closedir(listing);
    relocate_close(listing ? -1 : in.fd);
    relocate_close(out.fd);
    errno = error;
    return moved;
}

static void relocate_entry(const struct tree *tree, struct tree_node *old,
                           struct tree_node *copy)
{
    struct entry *entry = old ? old->entry : NULL;
    struct stat info;

    if (!entry || !copy || copy->entry || !tree_stat(tree, copy, &info)) return;
    old->entry = NULL;
    entry_bind(entry, copy);
    entry->seen = tree_stamp(&info);
}

static bool relocate_copy(struct tree *tree, struct relocate_name from,
                          struct relocate_name to)
{
    struct stat info;
    struct why why;

    if (fstatat(from.fd, from.name, &info, AT_SYMLINK_NOFOLLOW)) return false;
    const bool is_directory = S_ISDIR(info.st_mode);

    if ((is_directory ? mkdirat(to.fd, to.name, S_IRWXU)
                      : !aside_copy(from.fd, from.name, to.fd, to.name, &info)) ||
        watch_drain(tree, &why) || (is_directory && !relocate_children(tree, from, to)))
        return false;
    /* Only root can give a file away. */
    if ((fchownat(to.fd, to.name, info.st_uid, info.st_gid, AT_SYMLINK_NOFOLLOW) &&
         errno != EPERM && errno != EINVAL) ||
        (!S_ISLNK(info.st_mode) && fchmodat(to.fd, to.name, info.st_mode & 07777, 0) &&
         errno != ENOENT))
        return false;
    relocate_entry(tree, relocate_find(tree, from), relocate_find(tree, to));
    return !unlinkat(from.fd, from.name, is_directory ? AT_REMOVEDIR : 0);
}

bool relocate_node(struct tree *tree, struct tree_node *node, struct tree_node *directory,
                   const char *name)
{
    const struct relocate_name from = {tree_open(tree, node->parent, O_PATH),
                                       node->parent, strdupa(tree_name(node))};
    const struct relocate_name to = {tree_open(tree, directory, O_PATH), directory, name};
    const bool moved = from.fd >= 0 && to.fd >= 0 && relocate_copy(tree, from, to);

    relocate_close(from.fd);
    relocate_close(to.fd);
    return moved;
}
