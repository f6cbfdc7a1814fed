/* SPDX-License-Identifier: MIT */
#include "clients/run/pages/tree/disk.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "clients/run/pages/tree/acl.h"
#include "clients/run/pages/tree/relocate.h"
#include "clients/run/pages/tree/watch.h"

enum { LINK_BYTES = 32 };

enum err disk_failed(const struct mirror *m, const struct tree_node *node,
                     const char *verb, struct why *why)
{
    bool was_disturbed = errno == ESTALE || errno == ENOENT || errno == EEXIST;
    int error = errno;
    char path[PATH_MAX];

    tree_absolute(m->tree, node, path);
    errno = error;
    why_errno(why, "cannot %s %s", verb, path);
    return was_disturbed ? why->code = ERR_CANCELLED : why->code;
}

/* Ends an operation in a directory. */
static enum err disk_finish(struct mirror *m, const struct tree_node *node, int fd,
                            bool failed, const char *verb, struct why *why)
{
    enum err e =
        fd < 0 || failed ? disk_failed(m, node, verb, why) : watch_drain(m->tree, why);

    if (fd >= 0) close(fd);
    return e;
}

static enum err disk_stamp(const struct mirror *m, struct entry *entry, struct why *why)
{
    struct stat info;

    if (!tree_stat(m->tree, entry->node, &info))
        return disk_failed(m, entry->node, "examine", why);
    entry->seen = tree_stamp(&info);
    return ERR_OK;
}

enum err disk_create(struct mirror *m, struct tree_node *directory, const char *name,
                     struct entry *entry, enum entry_type type, struct why *why)
{
    int fd = tree_open(m->tree, directory, O_PATH);
    bool failed = fd < 0 || (type == ENTRY_DIRECTORY ? mkdirat(fd, name, 0700)
                             : type == ENTRY_LINK ? symlinkat(entry->text, fd, name)
                                                  : mknodat(fd, name, S_IFREG | 0600, 0));

    if (disk_finish(m, directory, fd, failed, "write in", why)) return why->code;
    struct tree_node *node = tree_find(m->tree, directory, name);

    errno = ESTALE;
    if (!node || !node->type || node->entry)
        return disk_failed(m, directory, "write in", why);
    if (!entry) return ERR_OK;
    entry_bind(entry, node);
    return disk_stamp(m, entry, why);
}

enum err disk_move(struct mirror *m, struct tree_node *node, struct tree_node *directory,
                   const char *name, struct why *why)
{
    int from = tree_open(m->tree, node->parent, O_PATH);
    int to = from < 0 ? -1 : tree_open(m->tree, directory, O_PATH);
    /* Some file systems lack the flag. */
    bool failed =
        to < 0 || (renameat2(from, tree_name(node), to, name, RENAME_NOREPLACE) &&
                   (errno != EINVAL || renameat(from, tree_name(node), to, name)));
    const bool is_copied =
        failed && errno == EXDEV && relocate_node(m->tree, node, directory, name);
    enum err e = disk_finish(m, node, from, failed && !is_copied, "move", why);

    if (to >= 0) close(to);
    errno = ESTALE;
    return e || is_copied || (node->type && node->parent == directory)
               ? e
               : disk_failed(m, node, "move", why);
}

enum err disk_remove(struct mirror *m, struct tree_node *node, struct why *why)
{
    int fd = tree_open(m->tree, node->parent, O_PATH);
    bool failed =
        fd < 0 || unlinkat(fd, tree_name(node), S_ISDIR(node->type) ? AT_REMOVEDIR : 0);
    bool is_full = failed && errno == ENOTEMPTY;
    enum err e = disk_finish(m, node, fd, failed, "remove", why);

    return is_full ? why->code = ERR_EXISTS : e;
}

enum err disk_set_aside(struct mirror *m, struct tree_node *node, const char *reason,
                        struct why *why)
{
    return aside_move(&m->aside, m->tree, node, reason, why) ? why->code
                                                             : watch_drain(m->tree, why);
}

/* chmod() and utimensat() take no O_PATH descriptor, but they take its link. */
static const char *disk_link(char out[LINK_BYTES], int fd)
{
    snprintf(out, LINK_BYTES, "/proc/self/fd/%d", fd);
    return out;
}

bool disk_allow(const struct mirror *m, const struct tree_node *node, mode_t bits)
{
    int fd = tree_open(m->tree, node, O_PATH);
    char link[LINK_BYTES];
    struct stat info;

    if (fd < 0) return false;
    const bool has_changed = !fstat(fd, &info) && (info.st_mode & bits) != bits &&
                             !chmod(disk_link(link, fd), (info.st_mode & 07777) | bits);

    close(fd);
    return has_changed;
}

/* A file that has a like ACL here, perhaps an inherited one, gets the mask that it had. */
static mode_t disk_granted_mode(const struct mirror *m, const struct entry *entry)
{
    const mode_t original = (entry->mode & ~(mode_t)0777) | entry->acl_mode;
    mode_t reduced = original;

    return entry->acl_mode &&
                   acl_reduce(m->tree, entry->node, entry->user, entry->group,
                              &reduced) &&
                   !(reduced & ~entry->mode)
               ? original
               : entry->mode;
}

/* A standby must be able to change any directory, and to read any file. */
static mode_t disk_mode(const struct mirror *m, const struct entry *entry)
{
    const mode_t mode = disk_granted_mode(m, entry);

    if (geteuid() == 0) return mode;
    if (entry->data.type != ENTRY_DIRECTORY) return mode | S_IRUSR;
    return mode | (m->is_promoting && m->is_current ? S_IRUSR | S_IXUSR : S_IRWXU);
}

static bool disk_has_mode(const struct mirror *m, const struct entry *entry,
                          const struct stat *info)
{
    /* The setuid bit of a file that was here before stays. */
    mode_t compared = entry->data.type == ENTRY_DIRECTORY ? 07777 : 01777;

    return entry->data.type == ENTRY_LINK ||
           (info->st_mode & compared) == disk_mode(m, entry);
}

static bool disk_has_time(const struct entry *entry, const struct stat *info)
{
    return entry->data.type != ENTRY_FILE ||
           tree_stamp(info).mtime_ns == entry->data.mtime_ns;
}

static bool disk_has_owner(const struct entry *entry, const struct stat *info)
{
    return info->st_uid == entry->user && info->st_gid == entry->group;
}

bool disk_has_attributes(const struct mirror *m, const struct entry *entry,
                         const struct stat *info)
{
    return disk_has_mode(m, entry, info) && disk_has_time(entry, info) &&
           (geteuid() != 0 || disk_has_owner(entry, info));
}

static void disk_set_owner(struct mirror *m, const struct entry *entry, int fd,
                           const struct stat *info)
{
    bool is_root = geteuid() == 0;
    char path[PATH_MAX];

    if (disk_has_owner(entry, info) ||
        (!fchownat(fd, "", is_root ? entry->user : (uid_t)-1, entry->group,
                   AT_EMPTY_PATH) &&
         is_root) ||
        info->st_uid == entry->user || m->has_warned_of_owners)
        return;
    m->has_warned_of_owners = true;
    report(
        "warning: %s belongs to user %u here, and to user %u on the other host; only a "
        "launcher that is root restores owners",
        tree_absolute(m->tree, entry->node, path), info->st_uid, entry->user);
}

enum err disk_set_attributes(struct mirror *m, struct entry *entry, struct why *why)
{
    enum { SECOND = 1000000000 };
    int64_t ns = entry->data.mtime_ns, rest = (ns % SECOND + SECOND) % SECOND;
    struct timespec times[2] = {{.tv_nsec = UTIME_NOW},
                                {ns / SECOND - (ns % SECOND < 0), rest}};
    int fd = tree_open(m->tree, entry->node, O_PATH);
    char link[LINK_BYTES];
    struct stat info;
    bool failed = fd < 0 || fstat(fd, &info);

    if (!failed) disk_set_owner(m, entry, fd, &info);
    disk_link(link, fd);
    /* The files of a volume may belong to another user. They are still usable. */
    failed = failed ||
             (!disk_has_mode(m, entry, &info) && chmod(link, disk_mode(m, entry)) &&
              errno != EPERM) ||
             (!disk_has_time(entry, &info) && utimensat(AT_FDCWD, link, times, 0) &&
              errno != EPERM) ||
             fstat(fd, &info);
    enum err e =
        failed ? disk_failed(m, entry->node, "set the attributes of", why) : ERR_OK;

    if (!e) entry->seen = tree_stamp(&info);
    if (fd >= 0) close(fd);
    return e;
}

uint32_t disk_staged_number(const struct mirror *m, const struct tree_node *node)
{
    return node->parent && tree_is_staging(m->tree, node->parent)
               ? (uint32_t)strtoul(tree_name(node), NULL, 10)
               : 0;
}

static enum err disk_clear_name(struct mirror *m, struct tree_node *node, struct why *why)
{
    if (!node || !node->type) return ERR_OK;
    if (node->entry) {
        entry_mark_pending(m->entries, node->entry);
        entry_unbind(node->entry);
    }
    return disk_set_aside(m, node, "a process outside rqlite-run has changed it", why);
}

/* The launcher's own file gets another name with the same number, until it is judged. */
static enum err disk_clear_staged(struct mirror *m, struct tree_node *node,
                                  struct why *why)
{
    char name[NAME_MAX + 1];

    if (!node || !node->type || node->entry || !(m->is_cold || S_ISDIR(node->type)))
        return disk_clear_name(m, node, why);
    for (unsigned n = 1;; n++) {
        snprintf(name, sizeof name, "%u.%u%.220s", disk_staged_number(m, node), n,
                 strchrnul(tree_name(node), '-'));
        if (!tree_find(m->tree, node->parent, name)) break;
    }
    return disk_move(m, node, node->parent, name, why);
}

enum err disk_stage(struct mirror *m, struct entry *entry, struct why *why)
{
    struct tree *tree = m->tree;
    struct tree_node *staging = tree_find(tree, tree->root, TREE_STAGING),
                     *node = entry->node;
    char name[NAME_MAX + 1];

    /* The name helps if the file is ever set aside. The suffix keeps it from being a log. */
    snprintf(name, sizeof name, "%u-%.200s.staged", entry->number,
             entry->data.type ? entry->name : "");
    if (!staging || !S_ISDIR(staging->type) || staging->entry) {
        if (disk_clear_name(m, staging, why) ||
            disk_create(m, tree->root, TREE_STAGING, NULL, ENTRY_DIRECTORY, why))
            return why->code;
        staging = tree_find(tree, tree->root, TREE_STAGING);
    }
    struct tree_node *occupant = tree_find(tree, staging, name);

    if (node && node == occupant) return ERR_OK;
    if (disk_clear_staged(m, occupant, why)) return why->code;
    return node ? disk_move(m, node, staging, name, why)
                : disk_create(m, staging, name, entry, ENTRY_FILE, why);
}
