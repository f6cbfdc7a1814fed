/* SPDX-License-Identifier: MIT */
/*
 * Past: read access to what the node has applied, for incremental backup and CDC
 * [backup-config#incremental]. The node never waits for a reader, and keeps only a bounded part of
 * its log for it.
 *
 * Owner: the runtime. Thread: past_look(), past_confirm() and past_read() block, and are for one
 * background thread. The others may be called from any.
 */
#ifndef CORE_NODE_DUTIES_PAST_H
#define CORE_NODE_DUTIES_PAST_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

#include "core/base/err.h"

struct past; /* opaque */
struct raft_entry;
struct uploads;
struct wal_job;

struct past_options { /* all borrowed */
    const struct node_options *node;
    const struct net_settings *settings;
    struct node_state *state;
    struct raft *raft;
    struct member *member;
    struct applier *applier;
    struct db *db;
    struct feed *feed;
    struct wal *wal;
    struct heal *heal;
    struct snapshot_store *store;
    struct snapshots *snapshots;
    struct skips *skips;
    struct verdict_table *verdicts;
    struct loop *loop;
    uint64_t withheld_to; /* entries up to here had other settings or another SQLite */
    /* Run the job on the log, then call past_fetched(). False if the node is closing. */
    bool (*fetch)(void *host, struct wal_job *job);
    void *host;
};

/* Returns NULL when out of memory. */
struct past *past_new(const struct past_options *o);
void past_free(struct past *p); /* NULL is allowed */
/* Node loop: takes the job back. */
void past_fetched(struct past *p, struct wal_job *job);

struct past_mark {
    uint64_t
        time_ns; /* all that was acknowledged by then is applied, and nothing later */
    uint64_t index, hash;
    uint64_t changed_index; /* as db_changed_index() */
    uint64_t data_index;    /* as db_data_index() */
    uint64_t first;         /* the first entry in the log that other nodes may apply */
    uint64_t first_of_any;  /* the same, whatever their settings and their SQLite */
    uint64_t barrier;       /* earlier entries belong to the previous SQLite; 0 = none */
    uint64_t term, cluster_id;
    uint64_t trust, taken_ms; /* for past_confirm() */
};

/* The leader's position. ERR_NOT_LEADER: the node is unsure of its leadership or its data. */
MUST_USE enum err past_look(struct past *p, struct past_mark *out);
/* Check that a quorum has the state at the mark [A2], and that the database has not been rebuilt
 * since. ERR_BUSY: retry. ERR_NOT_LEADER: the check failed. */
MUST_USE enum err past_confirm(struct past *p, const struct past_mark *m);

struct past_reader {
    /* hash: of all effects up to the entry; 0 if no longer known. */
    enum err (*each)(void *arg, const struct raft_entry *e, uint64_t hash, bool skipped,
                     struct why *why);
    void *arg;
    const atomic_bool *stop; /* set before node_stop(), and never cleared */
};

/* Read the applied entries from .. to. ERR_NOT_FOUND: one is missing or unreadable.
 * ERR_CANCELLED: stopped. */
MUST_USE enum err past_read(struct past *p, uint64_t from, uint64_t to,
                            const struct past_reader *reader, struct why *why);
/* 0 if no longer known. */
uint64_t past_hash_at(const struct past *p, uint64_t index);
/* The newest entry that may have changed the database; 0 = none. Readers see it once the applied
 * index has reached it. */
uint64_t past_changed_index(const struct past *p);
/* The same without lease renewals, as db_data_index(). */
uint64_t past_data_index(const struct past *p);

/* The replicated progress of full backups and of CDC. serve_propose_marker() advances it, with a
 * payload from uploads_encode() or delivered_encode(). */
void past_uploads(const struct past *p, struct uploads *out);
uint64_t past_delivered(const struct past *p);

/* From now on, snapshots keep as much of the log as the disk allows. */
void past_keep_log(struct past *p);
/* Bytes written to the log since startup. */
uint64_t past_log_bytes(const struct past *p);

/* These never change while the node is open. */
struct feed *past_feed(struct past *p);
struct snapshot_store *past_snapshots(struct past *p);
const struct net_settings *past_settings(const struct past *p);
const struct node_options *past_options(const struct past *p);

#endif
