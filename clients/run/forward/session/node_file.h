/* SPDX-License-Identifier: MIT */
/*
 * A read-only connection to the file of --replica, and its fresh snapshot.
 *
 * Within a process, SQLite shares a file's locks and WAL index among all connections. After a
 * fork those locks are not held, and after a restart of the node that index is obsolete. So no
 * connection opens until all earlier ones are closed, including those of idle sessions.
 * Nothing else here opens the database or its index: close() would release the locks.
 *
 * Threads: the session's, between node_file_enter() and node_file_leave(). At other times any
 * thread may close the connection. A watcher does so if its snapshot makes the WAL grow.
 */
#ifndef CLIENTS_RUN_FORWARD_SESSION_NODE_FILE_H
#define CLIENTS_RUN_FORWARD_SESSION_NODE_FILE_H

#include <pthread.h>
#include <sys/queue.h>

#include "clients/run/common/read_counts.h"
#include "clients/run/forward/session/real.h"
#include "core/base/freshness.h"

struct node_statement { /* starts zeroed */
    LIST_ENTRY(node_statement) link;
    sqlite3_stmt *handle; /* becomes NULL when the connection closes */
};

struct node_file { /* starts zeroed */
    LIST_ENTRY(node_file) link;
    pthread_mutex_t mutex;
    int depth; /* of node_file_enter() */
    sqlite3 *db;
    LIST_HEAD(, node_statement) statements;
    struct node_statement pin; /* unfinished while the snapshot is held */

    const struct freshness *page; /* NULL while closed */
    uint64_t generation;
    unsigned forks;
    uint64_t cluster, next_identify_ms;
    bool is_configured; /* for the session's use; closing clears it */
    bool has_schema;

    _Atomic bool pinned, revoked;
    uint64_t index;   /* the snapshot includes the log at least up to here */
    uint64_t time_ns; /* of its newest write */
    uint32_t schema_version;
};

/* These nest. */
void node_file_enter(struct node_file *f);
void node_file_leave(struct node_file *f);

/* Take a snapshot that has every acknowledged write. Opens the connection if necessary. */
enum read_route node_file_pin(struct node_file *f);
/* Is the snapshot still intact? Test this after a read, before using its rows. */
bool node_file_is_pinned(const struct node_file *f);
bool node_file_prepare(struct node_file *f, struct node_statement *out, const char *sql);

/* The rest need no node_file_enter(). */
void node_file_finalize(struct node_file *f, struct node_statement *statement);
void node_file_unpin(struct node_file *f);
void node_file_close(struct node_file *f);
/* Reset the statements that a callback has left by longjmp(). */
void node_file_recover(struct node_file *f);
/* Differs between a process and its child. Unlike getpid(), it is no system call. */
unsigned node_file_count_forks(void);

#endif
