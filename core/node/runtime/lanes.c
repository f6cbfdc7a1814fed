/* SPDX-License-Identifier: MIT */
/*
 * lanes: the turns of the node's threads, and how work gets from one to the next.
 */
#include <stdio.h>
#include <string.h>

#include "core/fsm/apply/blame.h"
#include "core/node/snapshotter/snapshots.h"
#include "core/node/repair/heal.h"
#include "core/node/repair/salvage.h"
#include "core/node/runtime/elder.h"
#include "core/node/runtime/maintenance.h"
#include "core/node/runtime/parts.h"
#include "core/node/replica/sharing.h"
#include "core/raft/transport/peers.h"

enum {
    SYNC_HERE_BYTES = 65536, /* of a job that the node thread syncs itself */
    SLOW_SYNC_NS = 2000000,  /* syncs that take longer, */
    SLOW_SYNCS = 3,          /* so many in a row, show a slow disk */
    SLOW_DISK_TIMES = 20, /* which is left to the wal thread for so many times as long, */
    SLOW_DISK_MS = 1000,  /* but no longer than this */
    STUCK_LOOK_MS = 500   /* does the node thread hang? */
};

static const struct why closed = {.code = ERR_CLOSED, .text = "store not open"};

static void node_deliver_wal_done(struct mail *m, void *arg)
{
    struct node *n = arg;

    n->at_wal--;
    member_wal_done(n->member, LIST_ITEM(m, struct wal_job, mail), node_now_ms(n));
}

static void node_give_back(struct node *n, struct mail *jobs)
{
    for (struct mail *next; jobs; jobs = next) {
        next = jobs->next;
        if (!jobs->deliver) jobs->deliver = node_deliver_wal_done; /* or past.c's */
        if (!loop_post(n->loop, jobs))
            walworker_free_job(LIST_ITEM(jobs, struct wal_job, mail));
    }
}

/* Whoever has the log.  What it needs the disk for may never end: see room_hangs(). */
static enum err node_use_wal(struct node *n, struct mail *jobs, struct why *why)
{
    enum err e;

    atomic_store_explicit(&n->room.log_since_ns, clock_mono_ns(n->o.clock),
                          memory_order_relaxed);
    e = walworker_run(n->wal, jobs, why); /* each job carries its outcome back */
    atomic_store_explicit(&n->room.log_since_ns, 0, memory_order_relaxed);
    return e;
}

/* Is the node thread the one that waits for the disk? */
static bool node_is_stuck(const struct node *n)
{
    return atomic_load(&n->syncs_itself) && room_hangs(&n->room);
}

bool node_ask(struct node *n, struct request *c,
              void (*deliver)(struct mail *m, void *node),
              void (*meanwhile)(struct request *c, void *node))
{
    c->meanwhile = meanwhile;
    c->mail.deliver = deliver;
    if (!node_is_stuck(n)) return mailbox_post_always(n->questions, &c->mail) == ERR_OK;
    meanwhile(c, n);
    return true;
}

/* What was asked before anybody knew.  The wal thread has nothing else to do then. */
static void node_answer_meanwhile(struct node *n)
{
    struct mail *m = node_is_stuck(n) ? mailbox_take(n->questions) : NULL;

    for (struct mail *next; m; m = next) {
        struct request *c = LIST_ITEM(m, struct request, mail);

        next = m->next;
        c->meanwhile(c, n);
    }
}

static int node_wal_begin(void *node)
{
    (void)node;
    return STUCK_LOOK_MS;
}

static int node_wal_turn(void *node, struct mail *jobs)
{
    struct node *n = node;
    struct mail **end = &n->wal_waiting;
    struct why why = {0};
    enum err e;

    node_answer_meanwhile(n);
    while (*end) end = &(*end)->next;
    *end = jobs;
    jobs = n->wal_waiting;
    if (jobs == NULL) return STUCK_LOOK_MS;
    do {
        e = node_use_wal(n, jobs, &why);
    } while ((e == ERR_NO_SPACE || e == ERR_NOT_FOUND) && room_for_log(&n->room, &why));
    n->wal_waiting = walworker_waiting(&jobs);
    if (n->wal_waiting == NULL) room_log_goes_on(&n->room);
    node_give_back(n, jobs);
    return n->wal_waiting ? SPACE_LOOK_MS : STUCK_LOOK_MS;
}

/* What still waits for room was never acknowledged. */
void node_stop_wal(struct node *n)
{
    lane_stop(n->wal_lane);
    for (struct mail *m = n->wal_waiting, *next; m; m = next) {
        next = m->next;
        walworker_free_job(LIST_ITEM(m, struct wal_job, mail));
    }
    n->wal_waiting = NULL;
}

/* Tell the member how far the state machine is.  At most once a turn: nobody is in a
 * hurry unless something waits for it. */
static void node_note_applied(struct node *n)
{
    uint64_t index, hash;

    applier_progress(n->applier, &index, &hash);
    member_applied(n->member, index, node_now_ms(n));
}

static void node_deliver_applied(struct mail *m, void *arg)
{
    (void)m;
    atomic_store(&((struct node *)arg)->applied.posted,
                 false); /* before looking, so that none is missed */
    node_note_applied(arg);
}

static void node_deliver_not_applied(struct mail *m, void *arg)
{
    struct node *n = arg;
    const struct why why = n->not_applied.why;

    (void)m;
    atomic_store(&n->not_applied.posted, false);
    heal_not_applied(n->heal, &why, node_now_ms(n));
}

/* What it could not apply is the node's to think about.  The applier drops what follows.
 */
static void node_tell_not_applied(struct node *n, const struct why *why)
{
    if (atomic_exchange(&n->not_applied.posted, true)) return;
    n->not_applied.why = *why;
    n->not_applied.mail.deliver = node_deliver_not_applied;
    (void)!loop_post(n->loop, &n->not_applied.mail);
}

static void node_deliver_damaged(struct mail *m, void *arg)
{
    struct node *n = arg;
    char what[sizeof n->damaged.what];

    (void)m;
    memcpy(what, n->damaged.what, sizeof what);
    atomic_store(&n->damaged.posted, false);
    heal_damaged(n->heal, what, node_now_ms(n));
}

static void node_tell_damaged(struct node *n, const char *what)
{
    if (n->loop == NULL || atomic_exchange(&n->damaged.posted, true)) return;
    snprintf(n->damaged.what, sizeof n->damaged.what, "%s", what);
    n->damaged.mail.deliver = node_deliver_damaged;
    (void)!loop_post(n->loop, &n->damaged.mail);
}

/* Any thread: the database's file is not what was written.  The apply thread tells when
 * it has ended what it does: if that fails for it, there is no need to. */
void node_on_damaged(void *arg, const char *what)
{
    struct node *n = arg;

    atomic_fetch_add(&n->damaged.times, 1);
    if (lane_is_here(n->apply_lane))
        snprintf(n->damaged.applying, sizeof n->damaged.applying, "%s", what);
    else
        node_tell_damaged(n, what);
}

static void node_note_lag(struct node *n, uint64_t taken_ns)
{
    uint64_t now = clock_wall_ns(n->o.clock);

    atomic_store(&n->lag_ns, now > taken_ns ? now - taken_ns : 0);
}

static enum err node_apply_timed(struct node *n, struct mail *jobs, struct why *why)
{
    uint64_t begun_ns = clock_mono_ns(n->o.clock), took_ns;
    enum err e;

    atomic_store_explicit(&n->applying_ns, begun_ns, memory_order_relaxed);
    blame_watch(n->blame);
    heap_counters_select(&n->apply_heap);
    e = applier_run(n->applier, jobs, why);
    heap_counters_select(NULL);
    blame_watch(NULL);
    atomic_store_explicit(&n->applying_ns, 0, memory_order_relaxed);
    took_ns = clock_mono_ns(n->o.clock) - begun_ns;
    metrics_time(n->o.metrics, TIMER_apply, took_ns);
    metrics_add(n->o.metrics, METRIC_store_fsm_apply_duration_us,
                (int64_t)(took_ns / 1000));
    return e;
}

static int node_apply_turn(void *node, struct mail *jobs)
{
    struct node *n = node;
    struct why why = {0};

    if (atomic_load(&n->failed)) {
        for (struct mail *next; jobs; jobs = next) { /* nothing more is applied */
            next = jobs->next;
            apply_job_fail(LIST_ITEM(jobs, struct apply_job, mail), &closed);
        }
        return LANE_NO_MATTER;
    }
    n->damaged.applying[0] = '\0';
    if (node_apply_timed(n, jobs, &why) != ERR_OK) {
        /* Closing, in the middle of an entry: the next start applies it. */
        bool waited = why.code == ERR_NO_SPACE && lane_stops(n->apply_lane);
        bool closes = why.code == ERR_CLOSED && !atomic_load(&n->open);
        if (!closes && !waited) node_tell_not_applied(n, &why);
        room_database_goes_on(&n->room);
        return LANE_NO_MATTER;
    }
    room_database_goes_on(&n->room);
    if (n->damaged.applying[0]) node_tell_damaged(n, n->damaged.applying);
    if (applier_time_ns(n->applier) > n->newest_ns) {
        n->newest_ns = applier_time_ns(n->applier);
        node_note_lag(n, n->newest_ns);
    }
    if (atomic_load(&n->applied.wanted) && !atomic_exchange(&n->applied.posted, true)) {
        n->applied.mail.deliver = node_deliver_applied;
        /* The next holder of the write lease waits for this. */
        if (!(lease_is_contended(n->tx.lease)
                  ? loop_post_in_turn(n->loop, &n->applied.mail)
                  : loop_post(n->loop, &n->applied.mail)))
            atomic_store(&n->applied.posted, false); /* closing: nobody asks */
    }
    return LANE_NO_MATTER;
}

static void node_set_timer(struct node *n)
{
    uint64_t at = member_deadline_ms(n->member), now;
    uint64_t snapshot_at = snapshots_deadline_ms(n->snapshots);

    if (snapshot_at < at) at = snapshot_at;
    if (verdicts_deadline_ms(n) < at) at = verdicts_deadline_ms(n);
    if (n->tx.lease_ms < at) at = n->tx.lease_ms;
    if (maintenance_deadline_ms(n->maintenance) < at)
        at = maintenance_deadline_ms(n->maintenance);
    if (calls_changes_deadline_ms(n) < at) at = calls_changes_deadline_ms(n);
    if (calls_readies_deadline_ms(n) < at) at = calls_readies_deadline_ms(n);
    if (heal_deadline_ms(n->heal) < at) at = heal_deadline_ms(n->heal);
    if (watch_deadline_ms(&n->watch) < at) at = watch_deadline_ms(&n->watch);
    if (room_deadline_ms(&n->room) < at) at = room_deadline_ms(&n->room);
    if (n->at_wal == 0 && n->room.files_ms < at) at = n->room.files_ms;
    if (node_majority_deadline_ms(n) < at) at = node_majority_deadline_ms(n);
    if (salvage_deadline_ms(n->salvage) < at) at = salvage_deadline_ms(n->salvage);
    if (n->sharing && sharing_deadline_ms(n->sharing) < at)
        at = sharing_deadline_ms(n->sharing);

    /* A timer that fires early only looks again; moving it at every step would cost a
     * heap update each. */
    if (at >= n->timer_ms || at == UINT64_MAX) return;
    now = node_now_ms(n);
    n->timer_ms = at;
    loop_wake_in(n->loop, at > now ? at - now : 0);
}

static void node_to_wal_thread(struct node *n, struct wal_job *job)
{
    if (lane_post(n->wal_lane, &job->mail))
        n->at_wal++;
    else
        walworker_free_job(job);
}

static struct mail *node_take_own_jobs(struct node *n)
{
    struct mail *jobs = n->own_jobs;

    n->own_jobs = NULL;
    n->own_jobs_end = &n->own_jobs;
    return jobs;
}

static void node_own_jobs_to_wal_thread(struct node *n)
{
    for (struct mail *m = node_take_own_jobs(n), *next; m; m = next) {
        next = m->next;
        node_to_wal_thread(n, LIST_ITEM(m, struct wal_job, mail));
    }
}

/* A good disk, too, takes some milliseconds now and then. */
static void node_note_sync(struct node *n, uint64_t took_ns)
{
    uint64_t ms = took_ns * SLOW_DISK_TIMES / 1000000;

    n->slow_syncs = took_ns > SLOW_SYNC_NS ? n->slow_syncs + 1 : 0;
    if (n->slow_syncs >= SLOW_SYNCS)
        n->slow_disk_until_ms = node_now_ms(n) + (ms < SLOW_DISK_MS ? ms : SLOW_DISK_MS);
}

/* Jobs that node_port_to_wal() kept for this thread.  Ending one may make more. */
void node_run_own_jobs(struct node *n)
{
    while (n->own_jobs) {
        struct mail *jobs = node_take_own_jobs(n), *waiting;
        struct why why = {0};
        uint64_t begun = clock_mono_ns(n->o.clock);

        atomic_store(&n->syncs_itself, true);
        (void)node_use_wal(n, jobs, &why);
        atomic_store(&n->syncs_itself, false);
        node_note_sync(n, clock_mono_ns(n->o.clock) - begun);
        /* For a full disk the wal thread has the patience.  It has them before others
         * can come to it. */
        waiting = walworker_waiting(&jobs);
        for (struct mail *next; waiting; waiting = next) {
            next = waiting->next;
            node_to_wal_thread(n, LIST_ITEM(waiting, struct wal_job, mail));
        }
        for (struct mail *next; jobs; jobs = next) {
            next = jobs->next;
            member_wal_done(n->member, LIST_ITEM(jobs, struct wal_job, mail),
                            node_now_ms(n));
        }
    }
}

/* The apply thread wakes us only when asked to.  What it applied before it could see that
 * is looked at here. */
static void node_want_applied(struct node *n)
{
    bool wanted = member_wants_applied(n->member) || lease_is_contended(n->tx.lease);

    if (wanted != atomic_load(&n->applied.wanted))
        atomic_store(&n->applied.wanted, wanted);
    if (wanted && applier_index(n->applier) > member_applied_index(n->member))
        node_note_applied(n);
}

/* Its own removal, committed, is the last thing that a node learns from the log: with
 * -raft-remove-shutdown it then stops for good, so that it cannot lead a configuration of
 * the past. */
static void node_halt_if_removed(struct node *n)
{
    const struct raft_config *c = raft_config(n->raft), none = {0};
    bool member = raft_config_find(c, n->o.id) != NULL;

    if (member) n->was_member = true;
    if (member || !n->was_member || n->halted || c->index > raft_commit(n->raft)) return;
    logger_info(n->o.logger, "raft",
                "this node was removed from the cluster, Raft stops");
    n->halted = true;
    member_halt(n->member);
    node_publish(n);
    node_publish_view(n);
    if (n->peers) (void)!peers_set(n->peers, &none, false);
}

void node_after_turn(struct node *n)
{
    bool was = atomic_load(&n->caught_up);

    do {
        node_run_own_jobs(n);
        node_want_applied(n);
        transact_tick_lease(n);
        verdicts_tick(n);
        if (n->changes) calls_changes(n);
        if (n->readies) calls_readies(n, false);
        heal_tick(n->heal, node_now_ms(n));
        room_hand_over(&n->room);
        elder_keep_rules(n);
        elder_hand_over(n);
    } while (n->own_jobs); /* the others may have made some */
    node_publish(n);
    compare_consider(n);
    if (n->o.shutdown_on_remove) node_halt_if_removed(n);
    if (atomic_load(&n->caught_up) != was) {
        pthread_mutex_lock(&n->lock);
        pthread_cond_broadcast(&n->lock_changed);
        pthread_mutex_unlock(&n->lock);
    }
    /* Unless the wal thread has the log. */
    if (n->at_wal == 0 && room_look_for_log(&n->room) && !room_hangs(&n->room))
        snapshots_look_for_files(n->snapshots);
    room_watch_database(&n->room, node_now_ms(n));
    room_tell_hanging(&n->room);
    watch_entry(&n->watch, room_awaited(&n->room) || n->room.tells_hanging,
                node_now_ms(n));
    salvage_tick(n->salvage, node_now_ms(n));
    if (!raft_leader(n->raft)[0] || n->no_majority[0] || n->leaderless_ms)
        node_look_for_majority(n);
    snapshots_tick(n->snapshots, node_now_ms(n));
    maintenance_consider(n->maintenance, node_now_ms(n));
    transact_tick(n, node_now_ms(n));
    if (n->sharing) sharing_tick(n->sharing, node_now_ms(n));
    node_set_timer(n);
}

static void node_on_settled(void *node)
{
    node_after_turn(node);
}

static void node_on_time(void *node)
{
    struct node *n = node;
    uint64_t now = node_now_ms(n);

    n->timer_ms = UINT64_MAX;
    if (now >= member_deadline_ms(n->member)) member_tick(n->member, now);
    /* Expire the reads that wait behind a long write. */
    if (applier_at(n->applier)) member_flush(n->member, now);
    node_after_turn(n);
}

void node_deliver_all(struct node *n, struct mail *m)
{
    for (struct mail *next; m; m = next) {
        next = m->next;
        m->deliver(m, n);
    }
}

static void node_on_mail(void *node, struct mail *m)
{
    struct node *n = node;

    node_note_applied(n);
    node_deliver_all(n, m);
    member_flush(n->member, node_now_ms(n));
    node_correct_own_address(n);
    node_after_turn(n);
}

bool node_post(struct node *n, struct mail *m,
               void (*deliver)(struct mail *m, void *node))
{
    m->deliver = deliver;
    return loop_post(n->loop, m);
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
static bool node_sync_here(const struct node *n, const struct wal_job *job)
{
    size_t bytes = 0;

    if (n->at_wal > 0 || job->kind != WAL_JOB_PERSIST) return false;
    if (!job->has_work && !job->drop_before && !job->members) return true;
    if (raft_config(n->raft)->n != 1) return false;
    for (size_t i = 0; i < job->n_entries; i++)
        if (job->entries[i].payload) bytes += job->entries[i].payload->len;
    return bytes <= SYNC_HERE_BYTES && node_now_ms(n) >= n->slow_disk_until_ms;
}

void node_port_to_wal(void *host, struct wal_job *job)
{
    struct node *n = host;

    job->mail.next = NULL;
    if (node_sync_here(n, job)) { /* carried out when the turn is over */
        *n->own_jobs_end = &job->mail;
        n->own_jobs_end = &job->mail.next;
        return;
    }
    node_own_jobs_to_wal_thread(n); /* they come first */
    node_to_wal_thread(n, job);
}

void node_port_to_apply(void *host, struct apply_job *job)
{
    struct node *n = host;
    /* A client waits for this entry, and there is no other to batch it with. */
    const bool lone = job->n == 1 && job->items[0].request &&
                      job->items[0].entry.index == raft_last_index(n->raft);

    if (!(lone ? lane_post_in_turn : lane_post)(n->apply_lane, &job->mail))
        apply_job_fail(job, &closed);
}

enum err node_new_lanes(struct node *n, struct why *why)
{
    const struct lane_options wal = {.name = "wal",
                                     .stack_bytes = DB_STACK_BYTES,
                                     .begin = node_wal_begin,
                                     .turn = node_wal_turn,
                                     .owner = n};
    const struct lane_options apply = {.name = "apply",
                                       .stack_bytes = DB_STACK_BYTES,
                                       .turn = node_apply_turn,
                                       .owner = n};
    enum err e = lane_new(&n->wal_lane, &wal, why);

    return e ? e : lane_new(&n->apply_lane, &apply, why);
}

enum err node_new_loop(struct node *n, struct why *why)
{
    struct loop_options o = {.name = "node",
                             .stack_bytes = DB_STACK_BYTES,
                             .on_mail = node_on_mail,
                             .on_time = node_on_time,
                             .on_settled = node_on_settled,
                             .owner = n};
    enum err e = mailbox_new(&n->questions, 0, true, why);

    o.shared = n->questions;
    return e ? e : loop_new(&n->loop, &o, why);
}
