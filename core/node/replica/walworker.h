/* SPDX-License-Identifier: MIT */
/*
 * walworker: what the wal thread is asked to do, and how it does it.
 *
 * Jobs are carried out in order; one sync makes all of a batch durable.  The messages of
 * a job (votes, acks) travel with it and back, which is what keeps them behind every sync
 * that they may speak of.  Owner of the wal: whoever calls walworker_run() (the wal
 * thread, or the simulator).
 */
#ifndef CORE_MEMBER_WALWORKER_H
#define CORE_MEMBER_WALWORKER_H

#include "core/base/mailbox.h"
#include "core/raft/consensus/raft.h"
#include "core/raft/wal/wal.h"

enum wal_job_kind { WAL_JOB_PERSIST, WAL_JOB_FETCH };

/* The durable part of one raft_effects, and the messages that wait for it.  Made by
 * walworker_persist_job(). */
struct wal_job {
    struct mail mail;
    enum wal_job_kind kind;
    struct why why; /* result */
    bool waits;     /* for room or for the files: run it again, before any other */

    /* persist */
    uint64_t ticket;
    bool save_hard, reset_log, has_work;
    uint64_t term, reset_index, reset_term, truncate_from, drop_before;
    char vote[RAFT_ID_MAX + 1];
    struct blob *members; /* owned; the configuration, if it is new; may be NULL */
    struct raft_message *messages; /* owned; to send once this job is durable */
    size_t n_messages;

    /* fetch: read entries from .. to */
    char peer[RAFT_ID_MAX + 1]; /* "" = for applying */
    uint64_t from, to;
    size_t max_bytes;
    uint64_t damaged_to; /* nothing could be read: as wal_damaged_to() */

    /* persist: to append; fetch: result.  References owned. */
    struct raft_entry *entries;
    size_t n_entries, cap_entries, n_written;
};

/* Copy what fx wants to be durable; NULL when out of memory.  now: the configuration
 * after it. */
struct wal_job *walworker_persist_job(const struct raft_effects *fx,
                                      const struct raft_config *now);
struct wal_job *walworker_fetch_job(const char *peer, uint64_t from, uint64_t to,
                                    size_t max_bytes);
void walworker_free_job(struct wal_job *j); /* NULL is allowed */

/* Carry out the jobs linked by mail.next: all writes, one sync, then the reads.  A failed
 * write or sync is ERR_IO and so on and is in why of every job; the wal must not be used
 * again.  A failed fetch is only in its own job; what it read before an error counts.
 *
 * ERR_NO_SPACE, ERR_NOT_FOUND (wal.h): some jobs wait, which walworker_waiting() takes out
 * of the list. */
enum err walworker_run(struct wal *w, struct mail *jobs, struct why *why);

/* The jobs that are to be run again when there is room, in their order; *jobs keeps the
 * others. */
struct mail *walworker_waiting(struct mail **jobs);

#endif
