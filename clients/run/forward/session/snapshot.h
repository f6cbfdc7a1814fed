/* SPDX-License-Identifier: MIT */
/*
 * The connection's read transaction. As in SQLite, it lasts while a transaction is open or
 * a statement is unfinished.
 *
 * The leader keeps the snapshot of each SELECT for a few seconds, so a SELECT that is read
 * to its end needs no second request. While one is unfinished, heartbeats renew the
 * snapshot, and other statements start on it. A write needs the newest state instead, and
 * so does any statement if the leader has lost the snapshot. It may proceed if each read so
 * far uses only tables that no other client has changed (table_watch.h, table_digest.h), or
 * gives its original result there. Otherwise it fails with SQLITE_BUSY_SNAPSHOT.
 */
#ifndef CLIENTS_RUN_FORWARD_SESSION_SNAPSHOT_H
#define CLIENTS_RUN_FORWARD_SESSION_SNAPSHOT_H

#include "clients/run/forward/session/table_watch.h"

struct snapshot {
    int readers;    /* unfinished statements that use the main database */
    uint64_t index; /* in the log; 0: there is none */
    bool is_local;  /* it was taken on the file of --replica, and the leader lacks it */
    struct journal reads; /* on it, except those of the open transaction */
    struct table_watches watches;
};

/* Does a reported index belong to this snapshot? */
static inline bool snapshot_is_at(const struct snapshot *snapshot, uint64_t index)
{
    return index && index <= snapshot->index;
}

/* In the server's new transaction, repeat the reads that table_watch_check() has left in doubt,
 * and mark those that differ. With the lease, their number is limited, and the rest are marked
 * too. Fails as replay.h describes. */
int snapshot_repeat_reads(struct session *s, struct query *next, bool lease,
                          bool *any_marked);

/* The file of --replica has pinned this state. */
void snapshot_start_locally(struct session *s, uint64_t index);
/* A statement has run: start on the state that it read, or move past its own write. */
void snapshot_follow(struct session *s, const struct query *q);
/* Continue on this snapshot of the leader. */
void snapshot_move(struct session *s, uint64_t index);
/* Take over the reads of the transaction that is ending. */
void snapshot_inherit(struct session *s);
/* End it, unless a statement or a transaction still needs it. */
void snapshot_release(struct session *s);

#endif
