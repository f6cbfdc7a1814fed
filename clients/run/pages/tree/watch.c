/* SPDX-License-Identifier: MIT */
#include "clients/run/pages/tree/watch.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/inotify.h>
#include <sys/sysmacros.h>
#include <time.h>
#include <unistd.h>

#include "clients/run/pages/commit/rules.h"
#include "clients/run/pages/tree/entry.h"

enum {
    FILE_EVENTS_MASK = IN_MODIFY | IN_CLOSE_WRITE | IN_ATTRIB,
    EVENTS = IN_CREATE | IN_DELETE | IN_MOVE | FILE_EVENTS_MASK,
    EVENT_BYTES_MAX = sizeof(struct inotify_event) + NAME_MAX + 1
};

struct watch_pass {
    struct tree *tree;
    struct tree_node
        *moved; /* its name is gone, and the next event may give its new one */
    uint32_t cookie;
    bool has_lost_events;
    const struct tree_node *directory; /* the last one that was opened */
    int directory_fd;
};

static void watch_stop(struct tree *tree, struct tree_node *node)
{
    if (!node->watch) return;
    map_remove(&tree->by_watch, &node->watch, sizeof node->watch);
    inotify_rm_watch(tree->inotify, node->watch);
    node->watch = 0;
}

/* An outside removal leaves the node in its place, because the user may withhold it. */
static void watch_vanish(struct tree *tree, struct tree_node *top, bool is_outside)
{
    for (struct tree_node *node = top; node; node = tree_next(top, node)) {
        if (!is_outside)
            node->removal = REMOVAL_EXPECTED;
        else if (node->type)
            node->removal = REMOVAL_OUTSIDE;
        else if (node->removal == REMOVAL_EXPECTED)
            node->removal = REMOVAL_NONE;
        watch_stop(tree, node);
        tree_set_inode(tree, node, (struct tree_inode){0});
    }
    if (!is_outside) tree_move(tree, top, tree->limbo, tree_name(top));
    tree_enqueue(tree, top, QUEUE_DUE);
}

static void watch_remove(struct tree *tree, struct tree_node *node)
{
    watch_vanish(tree, node,
                 node->removal != REMOVAL_EXPECTED &&
                     tree->root->removal != REMOVAL_EXPECTED);
}

/* An exchange looks like a move to a name and then from it, but leaves both names in use. */
static void watch_check_old_name(struct tree *tree, struct tree_node *directory,
                                 const char *name, const struct tree_node *moved)
{
    if (moved->is_stale && directory != tree->limbo)
        tree_mark_stale(tree, tree_add(tree, directory, name));
}

static void watch_end_move(struct watch_pass *pass)
{
    struct tree_node *node = pass->moved;

    if (!node) return;
    struct tree_node *from = node->parent;

    watch_remove(pass->tree, node);
    watch_check_old_name(pass->tree, from, tree_name(node), node);
    pass->moved = NULL;
}

static bool watch_is_within(const struct tree_node *node, const struct tree_node *top)
{
    while (node && node != top) node = node->parent;
    return node;
}

static void watch_move(struct watch_pass *pass, struct tree_node *directory,
                       const char *name)
{
    struct tree *tree = pass->tree;
    struct tree_node *node = pass->moved, *replaced = tree_find(tree, directory, name);

    /* A scan may already have seen what followed this event. */
    if (watch_is_within(directory, node) || watch_is_within(node, replaced)) return;
    struct tree_node *from = node->parent;
    const char *old_name = strdupa(tree_name(node));

    if (replaced) watch_vanish(tree, replaced, false);
    tree_move(tree, node, directory, name);
    watch_check_old_name(tree, from, old_name, node);
    pass->moved = NULL;
    /* It may replace a file that the cluster has whole. */
    if (node->file) tree_require(node->file);
    /* A pattern may match the paths below it differently now. */
    for (struct tree_node *below = node; tree->n_excludes && below;
         below = tree_next(node, below))
        tree_mark_stale(tree, below);
}

static void watch_doubt_acl(struct tree_node *first)
{
    for (struct tree_node *node = first; node; node = node->next_link) {
        if (node->entry) node->entry->has_no_acl = false;
        if (node->next_link == first) break;
    }
}

/* A write by a known writer can wait. Anything else makes the node due. */
static void watch_note(struct tree *tree, struct tree_node *node, uint32_t mask)
{
    bool can_wait = false;

    if (mask & IN_ATTRIB) watch_doubt_acl(node);
    if (mask & (IN_MODIFY | IN_CLOSE_WRITE) && (!node->type || node->file)) {
        can_wait =
            mask == IN_MODIFY && node->file && node->file->state != STATE_UNCHANGED;
        if (mask & IN_MODIFY || !node->file) tree_note(tree, node, EVENT_WRITE);
        node->file->was_closed |= mask & IN_CLOSE_WRITE;
        if (mask & IN_CLOSE_WRITE || node->file->syncs_writes) tree_require(node->file);
        tree->n_writes++;
    }
    tree_enqueue_links(tree, node, can_wait ? QUEUE_OPEN : QUEUE_DUE);
}

/* A writer that the launcher did not see may have stored through a mapping, unless it is SQLite. */
static void watch_count_close(struct tree *tree, struct tree_node *node)
{
    if (node->type && !node->file) return;
    if (node->file && node->file->opens > 0) {
        node->file->opens--;
    } else if (!(node->entry && node->entry->data.type == ENTRY_DATABASE) &&
               rules_hold("outside-close")) {
        tree_doubt(tree, node);
        node->file->shared_until_ms = UINT64_MAX;
    }
}

static void watch_apply_to_file(struct tree *tree, const struct inotify_event *event)
{
    struct tree_file *file = map_get(&tree->file_by_watch, &event->wd, sizeof event->wd);

    if (!file) return;
    watch_note(tree, tree_find_file(tree, file), event->mask);
    if (!(event->mask & IN_IGNORED)) return;
    map_remove(&tree->file_by_watch, &event->wd, sizeof event->wd);
    file->watch = 0;
}

static void watch_apply(struct watch_pass *pass, const struct inotify_event *event)
{
    struct tree *tree = pass->tree;
    struct tree_node *directory = map_get(&tree->by_watch, &event->wd, sizeof event->wd);

    if (event->mask & IN_Q_OVERFLOW) {
        pass->has_lost_events = true;
        tree_mark_stale(tree, tree->root);
    }
    if (!directory) {
        watch_apply_to_file(tree, event);
        return;
    }
    if (!event->len) {
        if (event->mask & IN_IGNORED) watch_stop(tree, directory);
        tree_mark_stale(tree, directory);
        return;
    }
    if (event->mask & IN_MOVED_FROM) watch_end_move(pass);
    if (event->mask & IN_MOVED_TO && pass->moved && event->cookie == pass->cookie)
        watch_move(pass, directory, event->name);
    if (pass->moved && pass->moved == tree_find(tree, directory, event->name))
        watch_end_move(pass);
    if (event->mask & (IN_CREATE | IN_MOVED_TO)) {
        tree_mark_stale(tree, tree_add(tree, directory, event->name));
        return;
    }
    struct tree_node *node = tree_find(tree, directory, event->name);

    if (!node) return;
    if (event->mask & IN_DELETE) {
        watch_remove(tree, node);
    } else if (event->mask & IN_MOVED_FROM) {
        pass->moved = node;
        pass->cookie = event->cookie;
    } else {
        if (event->mask & IN_CLOSE_WRITE) watch_count_close(tree, node);
        watch_note(tree, node, event->mask);
    }
}

static void watch_read_events(struct watch_pass *pass)
{
    _Alignas(struct inotify_event) char events[16384];
    ssize_t len;

    do {
        len = read(pass->tree->inotify, events, sizeof events);
        for (ssize_t at = 0; at < len;) {
            const struct inotify_event *event = (const void *)(events + at);

            watch_apply(pass, event);
            at += (ssize_t)(sizeof *event + event->len);
        }
    } while (len > (ssize_t)(sizeof events - EVENT_BYTES_MAX) ||
             (len > 0 && pass->moved));
    watch_end_move(pass);
}

static int watch_add(const struct tree *tree, int fd, uint32_t mask)
{
    char link[32];

    snprintf(link, sizeof link, "/proc/self/fd/%d", fd);
    return inotify_add_watch(tree->inotify, link, mask);
}

bool watch_file(struct tree *tree, struct tree_file *file, int fd)
{
    if (file->watch || !rules_hold("file-watch")) return true;
    const int watch = watch_add(tree, fd, FILE_EVENTS_MASK);

    if (watch <= 0) return false;
    file->watch = watch;
    tree_check_memory(
        !map_put(&tree->file_by_watch, &file->watch, sizeof watch, file, NULL));
    return true;
}

/* Watches first and lists then, so that no name is missed. Closes fd. */
static bool watch_scan(struct tree *tree, struct tree_node *node, int fd)
{
    DIR *listing = fdopendir(fd);
    struct tree_node *child;

    tree_check_memory(listing);
    int watch = watch_add(tree, fd, EVENTS | IN_ONLYDIR);

    if (watch > 0 && watch != node->watch) {
        struct tree_node *earlier = map_remove(&tree->by_watch, &watch, sizeof watch);

        if (earlier) earlier->watch = 0;
        watch_stop(tree, node);
        node->watch = watch;
        node->needs_scan = true;
        tree_check_memory(
            !map_put(&tree->by_watch, &node->watch, sizeof watch, node, NULL));
    }
    if (watch > 0 && node->needs_scan) {
        const struct dirent *found;

        LIST_FOREACH(child, &node->children, sibling) tree_mark_stale(tree, child);
        rewinddir(listing); /* btrfs lists only the names that existed at the open */
        for (errno = 0; (found = readdir(listing)); errno = 0)
            if (strcmp(found->d_name, ".") != 0 && strcmp(found->d_name, "..") != 0)
                tree_mark_stale(tree, tree_add(tree, node, found->d_name));
        node->needs_scan = errno;
    }
    int error = errno;

    closedir(listing);
    errno = error;
    return watch > 0 && !node->needs_scan;
}

static bool watch_examine(struct watch_pass *pass, const struct tree_node *node,
                          struct statx *out)
{
    const struct tree_node *directory = node->parent ? node->parent : node;

    errno = ENOENT;
    if (node->parent && !directory->watch && !directory->is_stale) return false;
    if (pass->directory != directory || pass->directory_fd < 0) {
        if (pass->directory_fd >= 0) close(pass->directory_fd);
        pass->directory = directory;
        pass->directory_fd = node->parent
                                 ? tree_open(pass->tree, directory, O_PATH)
                                 : fcntl(pass->tree->root_fd, F_DUPFD_CLOEXEC, 0);
    }
    return pass->directory_fd >= 0 &&
           !statx(pass->directory_fd, tree_name(node),
                  AT_SYMLINK_NOFOLLOW | AT_EMPTY_PATH | AT_NO_AUTOMOUNT,
                  STATX_TYPE | STATX_INO | STATX_CTIME, out);
}

/* Returns false if the node cannot be examined now. */
static bool watch_refresh(struct watch_pass *pass, struct tree_node *node)
{
    struct tree *tree = pass->tree;
    char path[PATH_MAX];
    struct statx info;

    if (!watch_is_within(node, tree->root)) return true;
    if (!watch_examine(pass, node, &info)) {
        if (errno != ENOENT) return false;
        watch_remove(tree, node);
        return true;
    }
    struct tree_inode inode = {makedev(info.stx_dev_major, info.stx_dev_minor),
                               info.stx_ino, info.stx_mode & S_IFMT};
    mode_t type = (mode_t)inode.type;

    if (memcmp(&inode, &node->inode, sizeof inode) != 0) {
        while (node->type && node->removal == REMOVAL_EXPECTED &&
               !LIST_EMPTY(&node->children))
            watch_vanish(tree, LIST_FIRST(&node->children), false);
        tree_set_inode(tree, node, inode);
    }
    if (pass->has_lost_events && node->file &&
        (node->file->state != STATE_UNCHANGED ||
         info.stx_ctime.tv_sec >= tree->drained_at_s - 1))
        tree_doubt(tree, node);
    watch_doubt_acl(node);
    node->needs_scan |= pass->has_lost_events;
    node->is_mount = node->parent && info.stx_attributes & STATX_ATTR_MOUNT_ROOT;
    node->is_excluded = node->parent &&
                        (tree->n_excludes || node->parent == tree->root) &&
                        tree_excludes(tree, tree_relative(node, path), S_ISREG(type));
    tree_enqueue(tree, node, QUEUE_DUE);
    if (S_ISDIR(type) && !node->is_mount && !node->is_excluded) {
        int fd = tree_open(tree, node, O_RDONLY | O_DIRECTORY);

        return fd >= 0 && watch_scan(tree, node, fd);
    }
    watch_stop(tree, node);
    while (!LIST_EMPTY(&node->children))
        watch_vanish(tree, LIST_FIRST(&node->children), false);
    return true;
}

static enum err watch_explain(const struct tree *tree, const struct tree_node *node,
                              struct why *why)
{
    const char *reason = errno == ENOSPC ? "no inotify watch is left; raise the sysctl "
                                           "fs.inotify.max_user_watches"
                                         : strerror(errno);
    char path[PATH_MAX];

    return why_set(why, ERR_IO, "cannot watch %s: %s; or exclude it with --exclude",
                   tree_absolute(tree, node, path), reason);
}

enum err watch_drain(struct tree *tree, struct why *why)
{
    struct watch_pass pass = {tree, .directory_fd = -1};
    struct tree_list failed = TAILQ_HEAD_INITIALIZER(failed);
    int64_t now_s = time(NULL);
    enum err e = ERR_OK;

    watch_read_events(&pass);
    for (struct tree_node *node; (node = TAILQ_FIRST(&tree->stale));) {
        bool is_current = watch_refresh(&pass, node);

        TAILQ_REMOVE(&tree->stale, node, stale);
        if (!(node->is_stale = !is_current)) continue;
        TAILQ_INSERT_TAIL(&failed, node, stale);
        if (errno != ESTALE)
            e = watch_explain(tree, node, why);
        else if (node->parent)
            tree_mark_stale(tree, node->parent);
    }
    TAILQ_CONCAT(&tree->stale, &failed, stale);
    if (pass.directory_fd >= 0) close(pass.directory_fd);
    tree->drained_at_s = now_s;
    return e;
}

enum err watch_open(struct tree *tree, struct why *why)
{
    int fd = open(tree->path, O_PATH | O_DIRECTORY | O_CLOEXEC);
    struct stat info;

    if (fd < 0 || fstat(fd, &info)) return why_errno(why, "cannot open %s", tree->path);
    if (tree->root_fd >= 0) close(tree->root_fd);
    tree->root_fd = fd;
    tree_set_inode(tree, tree->root,
                   (struct tree_inode){info.st_dev, info.st_ino, S_IFDIR});
    tree_mark_stale(tree, tree->root);
    if (tree->inotify < 0 &&
        (tree->inotify = inotify_init1(IN_NONBLOCK | IN_CLOEXEC)) < 0)
        return why_set(
            why, ERR_IO,
            "cannot watch %s: %s; raise the sysctl fs.inotify.max_user_instances",
            tree->path, strerror(errno));
    return ERR_OK;
}

bool watch_is_in_place(const struct tree *tree)
{
    struct stat info;

    return !stat(tree->path, &info) && info.st_ino == tree->root->inode.number &&
           info.st_dev == tree->root->inode.device;
}
