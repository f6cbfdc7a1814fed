/* SPDX-License-Identifier: MIT */
/*
 * The names in a directory on this host, as a tree of nodes [directories#changes].
 *
 * watch.c keeps the tree equal to the disk, and queues each node that has changed. The
 * tree's user takes nodes from the queues, and is the only one to free them: barrier.c on
 * the owner, and mirror.c on a standby.
 *
 * One thread at a time. A failed allocation ends the launcher, and with it the program.
 */
#ifndef CLIENTS_RUN_PAGES_TREE_TREE_H
#define CLIENTS_RUN_PAGES_TREE_TREE_H

#include <limits.h>
#include <sys/queue.h>
#include <sys/stat.h>

#include "core/base/map.h"

/* Where a standby keeps what is not in its place, at the top of the directory. */
#define TREE_STAGING ".rqlite-standby"

enum tree_queue {
    QUEUE_NONE,
    QUEUE_WRITTEN, /* written, and still open */
    QUEUE_DUE,     /* changed in any other way */
    QUEUE_HELD,    /* the user has postponed it */
    QUEUE_DISCARDED,
    TREE_QUEUES
};

struct tree_inode {
    uint64_t device, number;
};

/* Differs if a file's content may have changed. */
struct tree_stamp {
    uint64_t inode, size;
    int64_t mtime_ns;
};

/* What the owner has learned from the program's calls. */
struct tree_usage {
    uint64_t read_at_ms;      /* of an open file; 0 until it is scheduled */
    uint64_t full_read_at_ms; /* before that, reading its end may be enough */
    uint8_t polls_left;       /* of a database, until it counts as idle */
    bool only_appends, may_be_mapped, is_catching_up, is_unverified;
    bool is_opened_like_sqlite, is_not_sqlite;
};

struct tree_node {
    struct tree_node *parent;
    LIST_HEAD(, tree_node) children;
    LIST_ENTRY(tree_node) sibling;
    TAILQ_ENTRY(tree_node) queued, stale;
    struct tree_node *next_link; /* a ring of the names of its inode */
    struct tree_key *key;
    struct tree_inode inode;
    mode_t type; /* as S_IFMT selects it; 0 while nothing has this name */
    int watch;   /* of a directory, or 0 */
    enum tree_queue queue;

    bool is_stale, needs_scan; /* for watch.c */
    bool is_open;              /* for writing, by this name, as far as is known */
    bool is_excluded, is_mount;
    /* watch.c sets these, and the user clears them. */
    bool is_written, was_closed, was_removed_outside;
    /* The user sets these before it lets the change happen. */
    bool expects_removal, expects_truncation;

    /* For the user. */
    bool is_reported, is_abandoned, was_rolled_back;
    struct entry *entry;
    struct commit_file *database;
    struct tree_usage usage;
};
TAILQ_HEAD(tree_list, tree_node);

/* A removed name of a file that is still open, and has other names. */
struct tree_former_name {
    LIST_ENTRY(tree_former_name) sibling;
    int watch; /* of its directory */
    struct tree_inode inode;
    char name[NAME_MAX + 1];
};

struct tree {
    const char *path; /* absolute, without links */
    char *const *excludes;
    size_t n_excludes;

    int root_fd;
    struct tree_node *root;
    struct tree_node *limbo; /* the parent of nodes that have lost their name */
    struct map by_name, by_inode;
    struct tree_list queues[TREE_QUEUES], stale;

    /* For watch.c. */
    int inotify;
    struct map by_watch;
    LIST_HEAD(, tree_former_name) former_names;
    int64_t drained_at_s;
};

/* Zeroed memory, and a copy of a string. */
void *tree_allocate(size_t bytes);
char *tree_copy(const char *text, size_t len);
void tree_check_memory(bool has_it);

/* The first three members are set, and the rest is zero. */
void tree_init(struct tree *tree);
void tree_fini(struct tree *tree);

const char *tree_name(const struct tree_node *node);
/* From the top of the directory, or absolute. What does not fit is cut. */
const char *tree_relative(const struct tree_node *node, char out[PATH_MAX]);
const char *tree_absolute(const struct tree *tree, const struct tree_node *node,
                          char out[PATH_MAX]);
/* Does --exclude match the last part of this relative path? For a regular file that is named
 * like one of SQLite's logs, the name of its database decides. */
bool tree_excludes(const struct tree *tree, const char *path, bool is_file);
bool tree_is_staging(const struct tree *tree, const struct tree_node *node);

/* These return NULL if there is no such node. Its type may be 0. */
struct tree_node *tree_find(const struct tree *tree, const struct tree_node *directory,
                            const char *name);
struct tree_node *tree_find_inode(const struct tree *tree, const struct stat *info);
/* The next node at or below `top`, parents first. */
struct tree_node *tree_next(const struct tree_node *top, struct tree_node *node);

/* Finds the node, or adds one of type 0. */
struct tree_node *tree_add(struct tree *tree, struct tree_node *directory,
                           const char *name);
/* The name must be free. In limbo, a node keeps its name but cannot be found. */
void tree_move(struct tree *tree, struct tree_node *node, struct tree_node *directory,
               const char *name);
/* A type of 0 removes it from the table of inodes. */
void tree_set_inode(struct tree *tree, struct tree_node *node, mode_t type,
                    struct tree_inode inode);
/* Drops it with its descendants. None may have a type, an entry or a database. They stay
 * valid, in limbo, until tree_free_discarded(). */
void tree_discard(struct tree *tree, struct tree_node *top);
void tree_free_discarded(struct tree *tree);

void tree_enqueue(struct tree *tree, struct tree_node *node, enum tree_queue queue);
/* Takes the first node from a queue, or returns NULL. */
struct tree_node *tree_pop(struct tree *tree, enum tree_queue queue);
/* The next drain compares it with the disk, and makes it due. */
void tree_mark_stale(struct tree *tree, struct tree_node *node);

/*
 * These start from the top of the directory, and follow no link. They fail with ESTALE if
 * the name has another inode than the node, or none.
 */
int tree_open(const struct tree *tree, const struct tree_node *node, int flags);
bool tree_stat(const struct tree *tree, const struct tree_node *node, struct stat *out);

struct tree_stamp tree_stamp(const struct stat *info);
bool tree_has_stamp(const struct stat *info, struct tree_stamp stamp);

#endif
