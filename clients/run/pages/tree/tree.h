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

#include "clients/run/pages/tree/file_state.h"
#include "clients/run/pages/tree/tripwire.h"
#include "core/base/map.h"

/* Where a standby keeps what is not in its place, at the top of the directory. */
#define TREE_STAGING ".rqlite-standby"

enum tree_queue {
    QUEUE_NONE,
    QUEUE_OPEN, /* a file that may have a writer */
    QUEUE_DUE,  /* to be compared with its entry */
    QUEUE_HELD, /* the user has postponed it */
    QUEUE_DISCARDED,
    TREE_QUEUES
};

struct tree_inode {
    uint64_t device, number;
    uint64_t type; /* a number is used again, perhaps before its removal is known */
};

/* Differs if a file's content may have changed. */
struct tree_stamp {
    uint64_t inode, size;
    int64_t mtime_ns;
};

/* A regular file. All its names share this. */
struct tree_file {
    enum file_state state; /* change it with tree_note() */
    struct tree_inode inode;
    int watch;       /* while it has a writer, or 0 */
    bool was_closed; /* its last writer may have gone without a further event */

    /* The program's opens that no close has followed. Until that time, one may still be
     * on its way through the kernel. */
    uint32_t opens;
    uint64_t opening_until_ms;
    bool may_get_mapping;      /* a writer may have O_RDWR */
    uint64_t mapping_until_ms; /* likewise for a mapping, which /proc does not yet show */
    /* Another process has closed it, and may open it again. UINT64_MAX until tree_may_lease(). */
    uint64_t shared_until_ms;
    /* Up to there, it has the cluster's bytes, apart from what `state` allows. If it is not set,
     * all of the file must be read. */
    struct tripwire wire;

    /* For quota.c. Its size at its last sync, close or rename: only so much can fail a barrier. */
    uint64_t required_bytes;
    bool syncs_writes;     /* a writer has O_SYNC or O_DSYNC, so all of it is required */
    uint64_t excess_bytes; /* growth that does not fit; unless 0, the file is not read */

    uint64_t read_all_ms;    /* when it was last read completely */
    uint64_t waste_until_ms; /* for the warning about repeated reads */
};

struct tree_node {
    struct tree_node *parent;
    LIST_HEAD(, tree_node) children;
    LIST_ENTRY(tree_node) sibling;
    TAILQ_ENTRY(tree_node) queued, stale;
    struct tree_node *next_link; /* a ring of the names of its inode */
    struct tree_key *key;
    struct tree_inode inode;
    mode_t type;            /* as S_IFMT selects it; 0 while nothing has this name */
    struct tree_file *file; /* of a regular file, or of one that is being created */
    int watch;              /* of a directory, or 0 */
    enum tree_queue queue;

    bool is_stale, needs_scan; /* for watch.c */
    bool is_excluded, is_mount;
    /* The user sets EXPECTED before it lets a removal happen. watch.c sets OUTSIDE otherwise. */
    enum { REMOVAL_NONE, REMOVAL_EXPECTED, REMOVAL_OUTSIDE } removal;

    /* For the user. */
    bool is_reported;
    struct entry *entry;
    enum { STRAY_FOREIGN, STRAY_ABANDONED, STRAY_ROLLED_BACK } stray; /* on a standby */
    enum { SQLITE_UNCERTAIN, SQLITE_LIKELY, SQLITE_RULED_OUT } sqlite;
    struct commit_file *database;
    uint8_t polls_left; /* of a database, until it counts as idle */
};
TAILQ_HEAD(tree_list, tree_node);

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
    struct map by_watch, file_by_watch;
    int64_t drained_at_s;
    uint64_t n_writes; /* events of writes and closes so far */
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
/* One of the file's names. */
struct tree_node *tree_find_file(const struct tree *tree, const struct tree_file *file);
/* The next node at or below `top`, parents first. */
struct tree_node *tree_next(const struct tree_node *top, struct tree_node *node);

/* Finds the node, or adds one of type 0. */
struct tree_node *tree_add(struct tree *tree, struct tree_node *directory,
                           const char *name);
/* The name must be free. In limbo, a node keeps its name but cannot be found. */
void tree_move(struct tree *tree, struct tree_node *node, struct tree_node *directory,
               const char *name);
/* A type of 0 removes it from the table of inodes. */
void tree_set_inode(struct tree *tree, struct tree_node *node, struct tree_inode inode);
/* Drops it with its descendants. None may have a type, an entry or a database. They stay
 * valid, in limbo, until tree_free_discarded(). */
void tree_discard(struct tree *tree, struct tree_node *top);
void tree_free_discarded(struct tree *tree);

/* Applies an event to the node's file. A node without one gets one, which it keeps if a
 * regular file appears under its name. */
void tree_note(struct tree *tree, struct tree_node *node, enum file_event event);
/* All of the file must be read, and all its names are due. */
void tree_doubt(struct tree *tree, struct tree_node *node);
/* The next barrier must publish the file at the size that it then has, or fail. */
void tree_require(struct tree_file *file);
/* May the kernel still be performing an open of the program? */
bool tree_is_opening(const struct tree_file *file, uint64_t now_ms);
/* A lease fails a concurrent open with O_NONBLOCK. If one is likely, assume a writer instead. */
bool tree_may_lease(struct tree_file *file, uint64_t now_ms);
/* The user knows the file's content, and no writer can change it without an event. */
void tree_settle(struct tree *tree, struct tree_node *node);
/* Queues all names of the node's inode, unless they are in a later queue. */
void tree_enqueue_links(struct tree *tree, struct tree_node *node, enum tree_queue queue);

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
