/* SPDX-License-Identifier: MIT */
/*
 * past: what a node has applied, for who copies that elsewhere [backup-config#incremental].
 *
 * For one thread that is none of the node's, and may wait.  The node never waits for it, and
 * keeps no more for it than a bounded part of its log.
 */
#ifndef CORE_NODE_PAST_H
#define CORE_NODE_PAST_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

#include "core/base/err.h"

struct feed;
struct net_settings;
struct node;
struct node_options;
struct raft_entry;
struct request;
struct snapshot_store;
struct uploads;

struct past_mark {
    uint64_t
        time_ns; /* all that was acknowledged by then is applied, and nothing later */
    uint64_t index, hash;
    uint64_t changed_index; /* as db_changed_index() */
    uint64_t first;         /* of the entries in the log that others may apply */
    uint64_t term, cluster_id;
    uint64_t trust, taken_ms; /* past_confirm()'s */
};

/* Where the leader is now.  ERR_NOT_LEADER: this node cannot be sure that it still is one, or
 * of its data. */
MUST_USE enum err past_look(struct node *n, struct past_mark *out);
/* Is the state at the mark what was agreed [A2], and has the database been that one since?
 * ERR_BUSY: ask again.  ERR_NOT_LEADER: no. */
MUST_USE enum err past_confirm(struct node *n, const struct past_mark *m);

struct past_reader {
    /* hash: of all effects up to it, 0 if that is not known any more. */
    enum err (*each)(void *arg, const struct raft_entry *e, uint64_t hash, bool skipped,
                     struct why *why);
    void *arg;
    const atomic_bool *stop; /* set before node_stop(), and for good */
};

/* The entries from .. to, which have been applied.  ERR_NOT_FOUND: not all are in the log, or
 * can be read.  ERR_CANCELLED. */
MUST_USE enum err past_read(struct node *n, uint64_t from, uint64_t to,
                            const struct past_reader *reader, struct why *why);
/* 0: not known any more. */
uint64_t past_hash_at(const struct node *n, uint64_t index);

/* The full backups that were made on the way here. */
void past_uploads(const struct node *n, struct uploads *out);
/* And how far its changes were delivered. */
uint64_t past_delivered(const struct node *n);
/* Tell all nodes more of one of the two.  q: a request_query, with the bytes of uploads_encode() or
 * delivered_encode() in write.request, and no other input.  It ends as a strong read does. */
void past_tell(struct node *n, struct request *q);

/* Any thread: does this node act as leader, and its log end before that entry? */
bool past_is_beyond(const struct node *n, uint64_t index);

/* From now on snapshots leave as much of the log as there is room for. */
void past_keep_log(struct node *n);
/* Written to the log since the start. */
uint64_t past_log_bytes(const struct node *n);

/* These never change while it is open. */
struct feed *past_feed(struct node *n);
struct snapshot_store *past_snapshots(struct node *n);
const struct net_settings *past_settings(const struct node *n);
const struct node_options *past_options(const struct node *n);

/* node_free()'s. */
void past_free(struct node *n);

#endif
