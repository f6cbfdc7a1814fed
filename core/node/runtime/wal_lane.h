/* SPDX-License-Identifier: MIT */
/*
 * WAL lane: runs log jobs, on the log thread or directly on the node loop. Jobs that meet a full
 * disk wait on the log thread. The member bounds the number of jobs.
 *
 * Owner: the runtime. Thread: node loop, unless a function says otherwise.
 */
#ifndef CORE_NODE_RUNTIME_WAL_LANE_H
#define CORE_NODE_RUNTIME_WAL_LANE_H

#include "core/node/replica/member.h"

struct wal_lane; /* opaque */

struct wal_lane_options { /* all borrowed */
    struct wal *wal;
    struct raft *raft;
    struct member *member;
    struct room *room;
    struct loop *loop;
    const struct clock *clock;
    /* Requests for the node loop. While it hangs, the log thread calls their meanwhile(). */
    struct mailbox *questions;
    /* Receives a finished job on the node loop, unless the job has its own mail.deliver. Either
     * must call wal_lane_returned(). */
    void (*deliver)(struct mail *m, void *host);
    void *host;
};

/* The caller frees *out, also after an error. */
MUST_USE enum err wal_lane_new(struct wal_lane **out, const struct wal_lane_options *o,
                               struct why *why);
MUST_USE enum err wal_lane_start(struct wal_lane *w, struct why *why);
/* Blocks until the submitted jobs are synced. Those that wait for disk space are dropped. */
void wal_lane_stop(struct wal_lane *w);
void wal_lane_free(struct wal_lane *w); /* NULL is allowed */

/* Takes the job. A small one may be kept for wal_lane_run_own_jobs(). */
void wal_lane_submit(struct wal_lane *w, struct wal_job *job);
void wal_lane_returned(struct wal_lane *w);
void wal_lane_run_own_jobs(struct wal_lane *w);
bool wal_lane_has_own_jobs(const struct wal_lane *w);
/* Whether the log thread has no job, so that the node loop may use the log. */
bool wal_lane_is_idle(const struct wal_lane *w);
/* Any thread: whether the node loop hangs in a sync of its own. */
bool wal_lane_blocks_loop(const struct wal_lane *w);
struct lane *wal_lane_queue(const struct wal_lane *w);

#endif
