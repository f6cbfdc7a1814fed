/* SPDX-License-Identifier: MIT */
#include "clients/run/pages/tree/tree.h"

#include <errno.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/inotify.h>
#include <sys/param.h>
#include <unistd.h>

#include "clients/run/common/child.h"
#include "clients/run/pages/commit/rules.h"
#include "clients/run/pages/commit/tracker.h"
#include "clients/run/pages/report.h"
#include "clients/run/pages/tree/entry.h"
#include "core/base/rand.h"

/* How long another process is expected to open a file again. */
enum { SHARED_MS = 1000 };

/* The bytes of a key are the address of the parent, and the name. */
struct tree_key {
    const struct tree_node *parent;
    char name[NAME_MAX + 1]; /* allocated only as far as it is used */
};

void tree_check_memory(bool has_it)
{
    if (has_it) return;
    report("out of memory");
    _exit(EXIT_LAUNCHER);
}

void *tree_allocate(size_t bytes)
{
    void *memory = calloc(1, bytes);

    tree_check_memory(memory);
    return memory;
}

char *tree_copy(const char *text, size_t len)
{
    return memcpy(tree_allocate(len + 1), text, len);
}

static size_t tree_make_key(struct tree_key *out, const struct tree_node *parent,
                            const char *name)
{
    size_t len = strnlen(name, NAME_MAX);

    out->parent = parent;
    memcpy(out->name, name, len);
    return offsetof(struct tree_key, name) + len;
}

const char *tree_name(const struct tree_node *node)
{
    return node->key ? (const char *)node->key + offsetof(struct tree_key, name) : "";
}

static struct tree_node *tree_new_node(void)
{
    struct tree_node *node = tree_allocate(sizeof *node);

    return node->next_link = node;
}

void tree_init(struct tree *tree)
{
    tree->root_fd = tree->inotify = -1;
    tree->root = tree_new_node();
    tree->limbo = tree_new_node();
    map_init(&tree->by_name, rand_entropy());
    map_init(&tree->by_inode, 0);
    map_init(&tree->by_watch, 0);
    map_init(&tree->file_by_watch, 0);
    for (int queue = 0; queue < TREE_QUEUES; queue++) TAILQ_INIT(&tree->queues[queue]);
    TAILQ_INIT(&tree->stale);
}

static void tree_detach(struct tree *tree, struct tree_node *node)
{
    if (!node->parent) return;
    LIST_REMOVE(node, sibling);
    if (node->parent != tree->limbo)
        map_remove(&tree->by_name, node->key,
                   offsetof(struct tree_key, name) + strlen(tree_name(node)));
}

static void tree_free(struct tree *tree, struct tree_node *node)
{
    while (!LIST_EMPTY(&node->children)) tree_free(tree, LIST_FIRST(&node->children));
    tree_detach(tree, node);
    tree_set_inode(tree, node, (struct tree_inode){0});
    tree_enqueue(tree, node, QUEUE_NONE);
    if (node->is_stale) TAILQ_REMOVE(&tree->stale, node, stale);
    free(node->key);
    free(node);
}

void tree_fini(struct tree *tree)
{
    if (!tree->root) return;
    tree_free(tree, tree->root);
    tree_free(tree, tree->limbo);
    tree->root = NULL;
    map_fini(&tree->by_name);
    map_fini(&tree->by_inode);
    map_fini(&tree->by_watch);
    map_fini(&tree->file_by_watch);
    if (tree->root_fd >= 0) close(tree->root_fd);
    if (tree->inotify >= 0) close(tree->inotify);
}

static size_t tree_append_path(const struct tree_node *node, char out[PATH_MAX],
                               size_t len)
{
    if (!node->parent) return len;
    len = tree_append_path(node->parent, out, len);
    snprintf(out + len, PATH_MAX - len, len ? "/%s" : "%s", tree_name(node));
    return len + strlen(out + len);
}

const char *tree_relative(const struct tree_node *node, char out[PATH_MAX])
{
    *out = 0;
    tree_append_path(node, out, 0);
    return out;
}

const char *tree_absolute(const struct tree *tree, const struct tree_node *node,
                          char out[PATH_MAX])
{
    snprintf(out, PATH_MAX, "%s", tree->path);
    tree_append_path(node, out, strlen(out));
    return out;
}

static bool tree_matches(const struct tree *tree, const char *path)
{
    if (!strncmp(path, TREE_STAGING, sizeof TREE_STAGING - 1) &&
        strchr("/", path[sizeof TREE_STAGING - 1]))
        return false;
    for (size_t i = 0; i < tree->n_excludes; i++) {
        const char *pattern = tree->excludes[i];

        if (*pattern == '/' ? !fnmatch(pattern + 1, path, FNM_PATHNAME)
                            : !fnmatch(pattern, basename(path), 0))
            return true;
    }
    return false;
}

bool tree_excludes(const struct tree *tree, const char *path, bool is_file)
{
    char name[NAME_MAX + 1];

    if (!strcmp(path, "lost+found")) return true;
    /* A database and its logs are only useful together. */
    if (is_file && tracker_split_name(basename(path), name) != FILE_DB)
        path = strndupa(path, (size_t)(basename(path) - path) + strlen(name));
    return tree_matches(tree, path);
}

bool tree_is_staging(const struct tree *tree, const struct tree_node *node)
{
    return node->parent == tree->root && !strcmp(tree_name(node), TREE_STAGING);
}

struct tree_node *tree_find(const struct tree *tree, const struct tree_node *directory,
                            const char *name)
{
    struct tree_key key;
    size_t len = tree_make_key(&key, directory, name);

    return map_get(&tree->by_name, &key, len);
}

struct tree_node *tree_find_inode(const struct tree *tree, const struct stat *info)
{
    struct tree_inode inode = {info->st_dev, info->st_ino, info->st_mode & S_IFMT};

    return map_get(&tree->by_inode, &inode, sizeof inode);
}

struct tree_node *tree_find_file(const struct tree *tree, const struct tree_file *file)
{
    return map_get(&tree->by_inode, &file->inode, sizeof file->inode);
}

struct tree_node *tree_next(const struct tree_node *top, struct tree_node *node)
{
    if (!LIST_EMPTY(&node->children)) return LIST_FIRST(&node->children);
    while (node != top && !LIST_NEXT(node, sibling)) node = node->parent;
    return node == top ? NULL : LIST_NEXT(node, sibling);
}

void tree_move(struct tree *tree, struct tree_node *node, struct tree_node *directory,
               const char *name)
{
    struct tree_key key;
    size_t len = tree_make_key(&key, directory, name);

    tree_detach(tree, node);
    free(node->key);
    node->key = memcpy(tree_allocate(len + 1), &key, len);
    node->parent = directory;
    LIST_INSERT_HEAD(&directory->children, node, sibling);
    if (directory != tree->limbo)
        tree_check_memory(!map_put(&tree->by_name, node->key, len, node, NULL));
}

struct tree_node *tree_add(struct tree *tree, struct tree_node *directory,
                           const char *name)
{
    struct tree_node *node = tree_find(tree, directory, name);

    if (!node) tree_move(tree, node = tree_new_node(), directory, name);
    return node;
}

static void tree_index_inode(struct tree *tree, struct tree_node *node)
{
    tree_check_memory(
        !map_put(&tree->by_inode, &node->inode, sizeof node->inode, node, NULL));
}

static void tree_unwatch_file(struct tree *tree, struct tree_file *file)
{
    tripwire_clear(&file->wire);
    if (!file->watch) return;
    map_remove(&tree->file_by_watch, &file->watch, sizeof file->watch);
    inotify_rm_watch(tree->inotify, file->watch);
    file->watch = 0;
}

static void tree_drop_file(struct tree *tree, struct tree_node *node)
{
    if (node->file) tree_unwatch_file(tree, node->file);
    free(node->file);
    node->file = NULL;
}

static void tree_leave_inode(struct tree *tree, struct tree_node *node)
{
    struct tree_node *other = node;

    while (other->next_link != node) other = other->next_link;
    other->next_link = node->next_link;
    node->next_link = node;
    if (other == node) {
        map_remove(&tree->by_inode, &node->inode, sizeof node->inode);
        tree_drop_file(tree, node);
    } else {
        tree_index_inode(tree, other);
        node->file = NULL;
    }
}

/* Events that named the node before may have concerned this inode. */
static void tree_join_inode(struct tree *tree, struct tree_node *node,
                            struct tree_node *other, bool had_file)
{
    tree_drop_file(tree, node);
    node->next_link = other->next_link;
    other->next_link = node;
    node->file = other->file;
    if (had_file && node->file) tree_note(tree, node, EVENT_FORGET);
    if (node->file) tree_require(node->file);
    tree_enqueue_links(tree, node, QUEUE_DUE);
}

void tree_set_inode(struct tree *tree, struct tree_node *node, struct tree_inode inode)
{
    const mode_t type = (mode_t)inode.type;
    const bool had_file = node->file;

    if (node->type) tree_leave_inode(tree, node);
    node->type = type;
    node->inode = inode;
    if (!S_ISREG(type)) tree_drop_file(tree, node);
    if (!type) return;
    struct tree_node *other = map_get(&tree->by_inode, &inode, sizeof inode);

    if (other) {
        tree_join_inode(tree, node, other, had_file);
        return;
    }
    tree_index_inode(tree, node);
    if (!S_ISREG(type)) return;
    tree_note(tree, node, EVENT_WRITE);
    node->file->inode = inode;
    /* Unless the program has just created it here, it may have been synced under another name. */
    if (node->file->opens == 0) tree_require(node->file);
}

void tree_note(struct tree *tree, struct tree_node *node, enum file_event event)
{
    if (!node->file) node->file = tree_allocate(sizeof *node->file);
    struct tree_file *file = node->file;

    if (file->state == STATE_UNCHANGED && node->entry)
        file->required_bytes = MAX(file->required_bytes, node->entry->data.size);
    /* The next state no longer says where its writers could write. */
    if (event == EVENT_NO_WRITER && file_state_changes_in_place(file->state) &&
        rules_hold("closed-file"))
        tripwire_clear(&file->wire);
    file->state = file_state_next(file->state, event);
    if (file->state != STATE_UNCHANGED) return;
    tree_unwatch_file(tree, file);
    file->was_closed = file->syncs_writes = file->may_get_mapping = false;
    file->opens = 0;
    file->shared_until_ms = 0;
}

void tree_doubt(struct tree *tree, struct tree_node *node)
{
    tree_note(tree, node, EVENT_WRITE);
    tripwire_clear(&node->file->wire);
    tree_enqueue_links(tree, node, QUEUE_DUE);
}

void tree_require(struct tree_file *file)
{
    file->required_bytes = UINT64_MAX; /* until capture_node() has its size */
}

bool tree_is_opening(const struct tree_file *file, uint64_t now_ms)
{
    return file->opens > 0 && now_ms < file->opening_until_ms && rules_hold("opening");
}

bool tree_may_lease(struct tree_file *file, uint64_t now_ms)
{
    if (file->shared_until_ms == UINT64_MAX) file->shared_until_ms = now_ms + SHARED_MS;
    /* A log would stay cheap to read, although that process may have changed it in place. */
    return !tree_is_opening(file, now_ms) &&
           (now_ms >= file->shared_until_ms || file_state_only_appends(file->state));
}

void tree_settle(struct tree *tree, struct tree_node *node)
{
    tree_note(tree, node, EVENT_NO_WRITER);
    tree_note(tree, node, EVENT_READ);
    node->file->required_bytes = 0;
}

void tree_enqueue_links(struct tree *tree, struct tree_node *node, enum tree_queue queue)
{
    struct tree_node *link = node;

    do {
        if (link->queue < queue || (link->queue == QUEUE_HELD && link->type))
            tree_enqueue(tree, link, queue);
    } while ((link = link->next_link) != node && rules_hold("hard-links"));
}

void tree_discard(struct tree *tree, struct tree_node *top)
{
    for (struct tree_node *node = top; node; node = tree_next(top, node))
        tree_enqueue(tree, node, node == top ? QUEUE_DISCARDED : QUEUE_NONE);
    tree_move(tree, top, tree->limbo, tree_name(top));
}

void tree_free_discarded(struct tree *tree)
{
    for (struct tree_node *node; (node = tree_pop(tree, QUEUE_DISCARDED));)
        tree_free(tree, node);
}

void tree_enqueue(struct tree *tree, struct tree_node *node, enum tree_queue queue)
{
    if (node->queue == queue) return;
    if (node->queue) TAILQ_REMOVE(&tree->queues[node->queue], node, queued);
    if ((node->queue = queue)) TAILQ_INSERT_TAIL(&tree->queues[queue], node, queued);
}

struct tree_node *tree_pop(struct tree *tree, enum tree_queue queue)
{
    struct tree_node *node = TAILQ_FIRST(&tree->queues[queue]);

    if (node) tree_enqueue(tree, node, QUEUE_NONE);
    return node;
}

void tree_mark_stale(struct tree *tree, struct tree_node *node)
{
    if (!node->is_stale) TAILQ_INSERT_TAIL(&tree->stale, node, stale);
    node->is_stale = true;
}

static bool tree_is_node(const struct tree_node *node, const struct stat *info)
{
    errno = ESTALE;
    return node->type == (info->st_mode & S_IFMT) && node->inode.number == info->st_ino &&
           node->inode.device == info->st_dev;
}

/* Closes a descriptor of tree_open_parent(), and makes errors of a missing name ESTALE. */
static void tree_close_parent(const struct tree *tree, int fd)
{
    int error = errno;

    if (fd >= 0 && fd != tree->root_fd) close(fd);
    errno = error == ENOENT || error == ENOTDIR || error == ELOOP ? ESTALE : error;
}

static int tree_open_parent(const struct tree *tree, const struct tree_node *node)
{
    const struct tree_node *parent = node->parent;

    errno = ESTALE;
    if (parent == tree->limbo) return -1;
    if (!parent || !parent->parent) return tree->root_fd;
    int above = tree_open_parent(tree, parent);
    int fd = above < 0 ? -1
                       : openat(above, tree_name(parent),
                                O_PATH | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);

    tree_close_parent(tree, above);
    return fd;
}

int tree_open(const struct tree *tree, const struct tree_node *node, int flags)
{
    int parent = tree_open_parent(tree, node);
    int fd = parent < 0 ? -1
                        : openat(parent, node->parent ? tree_name(node) : ".",
                                 flags | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);
    struct stat info;

    tree_close_parent(tree, parent);
    if (fd < 0 || (!fstat(fd, &info) && tree_is_node(node, &info))) return fd;
    close(fd);
    errno = ESTALE;
    return -1;
}

bool tree_stat(const struct tree *tree, const struct tree_node *node, struct stat *out)
{
    int parent = tree_open_parent(tree, node);
    bool found = parent >= 0 && !fstatat(parent, tree_name(node), out,
                                         AT_SYMLINK_NOFOLLOW | AT_EMPTY_PATH);

    tree_close_parent(tree, parent);
    return found && tree_is_node(node, out);
}

struct tree_stamp tree_stamp(const struct stat *info)
{
    /* Times beyond the year 2262 wrap around. */
    uint64_t mtime_ns =
        (uint64_t)info->st_mtim.tv_sec * 1000000000 + (uint64_t)info->st_mtim.tv_nsec;

    return (struct tree_stamp){info->st_ino, (uint64_t)info->st_size, (int64_t)mtime_ns};
}

bool tree_has_stamp(const struct stat *info, struct tree_stamp stamp)
{
    struct tree_stamp now = tree_stamp(info);

    return !memcmp(&now, &stamp, sizeof now);
}
