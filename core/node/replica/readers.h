/* SPDX-License-Identifier: MIT */
/*
 * readers: the threads that run reads, each with a read-only connection of its own.
 *
 * A few threads serve ordinary reads.  When all of them are held up by slow ones while
 * others wait, more are started, one at a time, up to a maximum and as long as there is
 * memory for their connections.  They end again when there was no need of them for 3 s
 * (idle_ms), or when the schema has changed: so a handful of long queries cannot block the
 * short ones, nor can many threads that all read a large schema.
 *
 * Reads that only wait for the CPU get no more threads, and are not refused: read_classes.h decides
 * which of them runs. Classing begins when reads wait behind a costly one, so small reads do not pay
 * for it. In a backlog, a read whose client has left is dropped. READER_FIRST keeps its order.
 *
 * When that many are held up, or another is long in coming, others still get on.  Those
 * that only wait for a slow client are told to hurry, by awaited.  If that does not help,
 * the read that has run longest is told, by in_the_way, that its thread is wanted: one for
 * each job that has waited for 2 s (patience_ms), but none that has not run for 10 s
 * (enough_ms), or less if many wait.  Whoever has waited for 30 s (wait_max_ms) all the
 * same is refused.  A schema that has changed is read before a read's time begins.
 * A thread that comes free then serves first a user who has none; such users take turns.
 * READER_FIRST never waits for any of this: there are a few threads more for it.
 *
 * A read that is inside SQLite and never asks whether it has to end cannot be told.  When
 * its thread has computed like that for 3 s (lost_ms) it gets the lowest priority, and
 * another may take its place, up to the maximum once more.  Nor does readers_stop() wait
 * for it.
 *
 * A runner (core/base/runner.h) that submits a statement may borrow an idle reader's
 * connection and execute the job inline.
 *
 * The queues have their own mutex, since they have many takers and a mailbox has one.
 * They are not bounded here: every job belongs to an HTTP request, and those are.
 */
#ifndef CORE_MEMBER_READERS_H
#define CORE_MEMBER_READERS_H

#include "core/fsm/request/job.h"
#include "core/db/engine/db.h"

struct logger;
struct readers;

/* What the pool needs to know of a client's READER_READ. The first two must not block. */
struct readers_clients {
    /* From read_classes_shape(). Jobs for which it is 0 begin in their order. */
    uint32_t (*shape)(struct reader_job *j);
    bool (*has_left)(struct reader_job *j);
    void (*drop)(struct reader_job *j); /* instead of run() */
};

struct readers_options {
    unsigned threads, max; /* kept, and at most */
    unsigned patience_ms, enough_ms, wait_max_ms, idle_ms, lost_ms; /* 0 = as above */
    const struct readers_clients *clients; /* static; may be NULL */
};

MUST_USE enum err readers_start(struct readers **out, struct db *d,
                                const struct readers_options *o, struct logger *logger,
                                struct why *why);

/* Any thread, until readers_free().  After readers_stop() the job is run at once, by its
 * submitter, and without a connection. */
void readers_submit(struct readers *r, struct reader_job *j);

/* By a job of READER_FIRST that runs: may it go on as a READER_READ on its thread? False:
 * others wait, so it has to be submitted again. */
bool readers_may_read(struct readers *r, struct reader_job *j);

/* By a job that runs: its client has left. */
void readers_note_abandoned(struct readers *r, const struct reader_job *j);

/* The database is, or will be, made anew: idle threads let go of the old one.  Any
 * thread. NULL is allowed. */
void readers_refresh(struct readers *r);

struct readers_stats {
    unsigned max, threads, busy; /* now; max: of -db-max-ro-conns */
    uint64_t queued;             /* jobs that no thread has begun, now */
    uint64_t waits, waited_ns;   /* jobs that found no idle thread, and for how long */
    uint64_t delay_ms;           /* of the oldest queued read */
    uint64_t abandoned;          /* reads whose client left in a backlog */
};
void readers_stats(struct readers *r, struct readers_stats *out); /* any thread */

/* Finish what is queued, end the threads.  False: some read goes on all the same, so
 * nothing may be freed that it could use, nor r.  NULL is allowed. */
bool readers_stop(struct readers *r);
void readers_free(struct readers *r); /* after readers_stop(); NULL is allowed */

#endif
