/* SPDX-License-Identifier: MIT */
#include "core/node/runtime/wal_lane.h"

#include <stdlib.h>

#include "core/base/clock.h"
#include "core/base/lane.h"
#include "core/base/list.h"
#include "core/base/runner.h"
#include "core/net/rpc/loop.h"
#include "core/node/repair/room.h"

enum {
    SYNC_HERE_BYTES = 65536, /* of a job that the node thread syncs itself */
    SLOW_SYNC_NS = 2000000,  /* syncs that take longer, */
    SLOW_SYNCS = 3,          /* so many in a row, show a slow disk */
    SLOW_DISK_TIMES = 20, /* which is left to the wal thread for so many times as long, */
    SLOW_DISK_MS = 1000,  /* but no longer than this */
    STUCK_LOOK_MS = 500   /* does the node thread hang? */
};

struct wal_lane {
    struct wal_lane_options o;
    struct lane *lane;
    struct mail *waiting;                  /* log thread: jobs that wait for disk space */
    size_t on_thread;                      /* jobs that the log thread has */
    struct mail *own_jobs, **own_jobs_end; /* jobs that the node loop runs itself */
    atomic_bool syncs_itself;              /* it is running them */
    unsigned slow_syncs;                   /* consecutive */
    uint64_t slow_disk_until_ms;           /* the log thread gets every job until then */
};

static uint64_t wal_lane_now_ms(const struct wal_lane *w)
{
    return clock_mono_ns(w->o.clock) / 1000000;
}

static void wal_lane_give_back(struct wal_lane *w, struct mail *jobs)
{
    for (struct mail *next; jobs; jobs = next) {
        next = jobs->next;
        if (!jobs->deliver) jobs->deliver = w->o.deliver;
        if (!loop_post(w->o.loop, jobs))
            walworker_free_job(LIST_ITEM(jobs, struct wal_job, mail));
    }
}

static size_t wal_lane_bytes_to_append(const struct wal_job *job)
{
    size_t bytes = 0;

    if (job->kind != WAL_JOB_PERSIST) return 0;
    for (size_t i = 0; i < job->n_entries; i++)
        if (job->entries[i].payload) bytes += job->entries[i].payload->len;
    return bytes;
}

/* Whoever has the log.  What it needs the disk for may never end: see room_hangs(). */
static enum err wal_lane_use_wal(struct wal_lane *w, struct mail *jobs, struct why *why)
{
    size_t bytes = 0;
    enum err e;

    for (struct mail *m = jobs; m; m = m->next)
        bytes += wal_lane_bytes_to_append(LIST_ITEM(m, struct wal_job, mail));
    atomic_store_explicit(&w->o.room->log_bytes, bytes, memory_order_release);
    atomic_store_explicit(&w->o.room->log_since_ns, clock_mono_ns(w->o.clock),
                          memory_order_relaxed);
    e = walworker_run(w->o.wal, jobs, why); /* each job carries its outcome back */
    atomic_store_explicit(&w->o.room->log_since_ns, 0, memory_order_relaxed);
    return e;
}

/* Is the node thread the one that waits for the disk? */
bool wal_lane_blocks_loop(const struct wal_lane *w)
{
    return atomic_load(&w->syncs_itself) && room_hangs(w->o.room);
}

/* What was asked before anybody knew.  The wal thread has nothing else to do then. */
static void wal_lane_answer_meanwhile(struct wal_lane *w)
{
    struct mail *m = wal_lane_blocks_loop(w) ? mailbox_take(w->o.questions) : NULL;

    for (struct mail *next; m; m = next) {
        struct request *c = LIST_ITEM(m, struct request, mail);

        next = m->next;
        c->meanwhile(c, w->o.host);
    }
}

static int wal_lane_begin(void *arg)
{
    (void)arg;
    return STUCK_LOOK_MS;
}

static int wal_lane_turn(void *arg, struct mail *jobs)
{
    struct wal_lane *w = arg;
    struct mail **end = &w->waiting;
    struct why why = {0};
    enum err e;

    wal_lane_answer_meanwhile(w);
    while (*end) end = &(*end)->next;
    *end = jobs;
    jobs = w->waiting;
    if (jobs == NULL) return STUCK_LOOK_MS;
    do {
        e = wal_lane_use_wal(w, jobs, &why);
    } while ((e == ERR_NO_SPACE || e == ERR_NOT_FOUND) && room_for_log(w->o.room, &why));
    w->waiting = walworker_waiting(&jobs);
    if (w->waiting == NULL) room_log_goes_on(w->o.room);
    wal_lane_give_back(w, jobs);
    return w->waiting ? SPACE_LOOK_MS : STUCK_LOOK_MS;
}

/* What still waits for room was never acknowledged. */
void wal_lane_stop(struct wal_lane *w)
{
    lane_stop(w->lane);
    for (struct mail *m = w->waiting, *next; m; m = next) {
        next = m->next;
        walworker_free_job(LIST_ITEM(m, struct wal_job, mail));
    }
    w->waiting = NULL;
}

static void wal_lane_to_wal_thread(struct wal_lane *w, struct wal_job *job)
{
    if (lane_post(w->lane, &job->mail))
        w->on_thread++;
    else
        walworker_free_job(job);
}

static struct mail *wal_lane_take_own_jobs(struct wal_lane *w)
{
    struct mail *jobs = w->own_jobs;

    w->own_jobs = NULL;
    w->own_jobs_end = &w->own_jobs;
    return jobs;
}

static void wal_lane_own_jobs_to_wal_thread(struct wal_lane *w)
{
    for (struct mail *m = wal_lane_take_own_jobs(w), *next; m; m = next) {
        next = m->next;
        wal_lane_to_wal_thread(w, LIST_ITEM(m, struct wal_job, mail));
    }
}

/* A good disk, too, takes some milliseconds now and then. */
static void wal_lane_note_sync(struct wal_lane *w, uint64_t took_ns)
{
    uint64_t ms = took_ns * SLOW_DISK_TIMES / 1000000;

    w->slow_syncs = took_ns > SLOW_SYNC_NS ? w->slow_syncs + 1 : 0;
    if (w->slow_syncs >= SLOW_SYNCS)
        w->slow_disk_until_ms =
            wal_lane_now_ms(w) + (ms < SLOW_DISK_MS ? ms : SLOW_DISK_MS);
}

/* Jobs that wal_lane_submit() kept for this thread.  Ending one may make more. */
void wal_lane_run_own_jobs(struct wal_lane *w)
{
    while (w->own_jobs) {
        struct mail *jobs = wal_lane_take_own_jobs(w), *waiting;
        struct why why = {0};
        uint64_t begun = clock_mono_ns(w->o.clock);

        runner_flush(); /* reads must not wait for a disk that may hang */
        atomic_store(&w->syncs_itself, true);
        (void)wal_lane_use_wal(w, jobs, &why);
        atomic_store(&w->syncs_itself, false);
        wal_lane_note_sync(w, clock_mono_ns(w->o.clock) - begun);
        /* For a full disk the wal thread has the patience.  It has them before others
         * can come to it. */
        waiting = walworker_waiting(&jobs);
        for (struct mail *next; waiting; waiting = next) {
            next = waiting->next;
            wal_lane_to_wal_thread(w, LIST_ITEM(waiting, struct wal_job, mail));
        }
        for (struct mail *next; jobs; jobs = next) {
            next = jobs->next;
            member_wal_done(w->o.member, LIST_ITEM(jobs, struct wal_job, mail),
                            wal_lane_now_ms(w));
        }
    }
}

/*
 * The node thread syncs a small batch itself when the wal thread is idle, which saves two
 * wake-ups: what arrives meanwhile makes the next batch.  Larger ones go to the wal
 * thread, so that the next is made ready while the disk works; and so does everything
 * while the disk is slow.  A job that writes nothing (acks of what is durable already) has
 * nothing to wait for.
 *
 * A disk may also not answer at all.  So a node that has others, who can go on without
 * its disk, waits for it nowhere but on the wal thread.
 */
static bool wal_lane_sync_here(const struct wal_lane *w, const struct wal_job *job)
{
    if (w->on_thread > 0 || job->kind != WAL_JOB_PERSIST) return false;
    if (!job->has_work && !job->drop_before && !job->members) return true;
    if (raft_config(w->o.raft)->n != 1) return false;
    return wal_lane_bytes_to_append(job) <= SYNC_HERE_BYTES &&
           wal_lane_now_ms(w) >= w->slow_disk_until_ms;
}

void wal_lane_submit(struct wal_lane *w, struct wal_job *job)
{
    job->mail.next = NULL;
    if (wal_lane_sync_here(w, job)) { /* carried out when the turn is over */
        *w->own_jobs_end = &job->mail;
        w->own_jobs_end = &job->mail.next;
        return;
    }
    wal_lane_own_jobs_to_wal_thread(w); /* they come first */
    wal_lane_to_wal_thread(w, job);
}

void wal_lane_returned(struct wal_lane *w)
{
    w->on_thread--;
}

bool wal_lane_has_own_jobs(const struct wal_lane *w)
{
    return w->own_jobs != NULL;
}

bool wal_lane_is_idle(const struct wal_lane *w)
{
    return w->on_thread == 0;
}

struct lane *wal_lane_queue(const struct wal_lane *w)
{
    return w->lane;
}

enum err wal_lane_new(struct wal_lane **out, const struct wal_lane_options *o,
                      struct why *why)
{
    struct wal_lane *w = *out = calloc(1, sizeof *w);
    const struct lane_options lane = {.name = "wal",
                                      .stack_bytes = DB_STACK_BYTES,
                                      .begin = wal_lane_begin,
                                      .turn = wal_lane_turn,
                                      .owner = w};

    if (!w) return why_set(why, ERR_NOMEM, "out of memory");
    w->o = *o;
    w->own_jobs_end = &w->own_jobs;
    return lane_new(&w->lane, &lane, why);
}

enum err wal_lane_start(struct wal_lane *w, struct why *why)
{
    return lane_start(w->lane, why);
}

void wal_lane_free(struct wal_lane *w)
{
    if (w) lane_free(w->lane);
    free(w);
}
