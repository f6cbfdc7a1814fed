/* SPDX-License-Identifier: MIT */
#include "core/node/internal.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "core/base/io.h"
#include "core/base/process.h"
#include "core/base/sip.h"
#include "core/base/smallfile.h"
#include "core/base/text.h"
#include "core/net/client.h"
#include "core/net/server.h"
#include "core/apply/blame.h"
#include "core/copy/snapshots.h"
#include "core/node/elder.h"
#include "core/heal/heal.h"
#include "core/start/identity.h"
#include "core/start/keyring.h"
#include "core/node/maintenance.h"
#include "core/transport/peers.h"
#include "core/start/restart.h"
#include "core/heal/scrub.h"
#include "core/start/settings.h"
#include "core/node/sharing.h"

enum {
    SYNC_HERE_MAX = 4,       /* entries of a job that the node thread syncs itself, */
    SYNC_HERE_BYTES = 65536, /* and the bytes in them */
    SLOW_SYNC_NS = 2000000,  /* a sync that took longer shows a slow disk */
    SLOW_DISK_MS = 1000,     /* which is left to the wal thread for so long */
    STUCK_LOOK_MS = 500,     /* does the node thread hang? */
    PATIENCE = 10,           /* heartbeat timeouts to wait for a voter's opinion */
    LATELY_MS = 3000,        /* an election takes less, mostly */
    LEADERLESS_MS = 5000     /* until it is said who is missing */
};

static const struct why closed = {.code = ERR_CLOSED, .text = "store not open"};

/* --- threads ---------------------------------------------------------------------- */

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
        jobs->deliver = node_deliver_wal_done;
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
static void node_stop_wal(struct node *n)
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
static void node_on_damaged(void *arg, const char *what)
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
    e = applier_run(n->applier, jobs, why);
    atomic_store_explicit(&n->applying_ns, 0, memory_order_relaxed);
    took_ns = clock_mono_ns(n->o.clock) - begun_ns;
    metrics_time(n->o.metrics, TIMER_apply, took_ns);
    metrics_add(n->o.metrics, METRIC_store_fsm_apply_duration_us,
                (int64_t)(took_ns / 1000));
    return e;
}

static int node_apply_begin(void *node)
{
    blame_watch(((struct node *)node)->blame);
    return LANE_NO_MATTER;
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
        if (why.code != ERR_CLOSED && !waited) node_tell_not_applied(n, &why);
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
        if (!loop_post(n->loop, &n->applied.mail))
            atomic_store(&n->applied.posted, false); /* closing: nobody asks */
    }
    return LANE_NO_MATTER;
}

/* What was said first counts until it is here: under load there is always something newer
 * to wait for.  Written in this order for node_data_ms(). */
static void node_publish_age(struct node *n)
{
    uint64_t said_ms, commit = raft_leader_commit(n->raft, &said_ms);

    if (applier_index(n->applier) < atomic_load(&n->said.commit)) return;
    atomic_store(&n->data_ms, atomic_load(&n->said.ms));
    atomic_store(&n->said.commit, commit);
    atomic_store(&n->said.ms, said_ms);
}

uint64_t node_data_ms(const struct node *n)
{
    uint64_t said_ms = atomic_load(&n->said.ms);
    bool here = applier_index(n->applier) >= atomic_load(&n->said.commit);

    return here ? said_ms : atomic_load(&n->data_ms);
}

/* The leader's word does not make fresh what is here, unless it sends us what is new. */
static void node_publish_standing(struct node *n)
{
    bool replaced = raft_is_replaced(n->raft), away = raft_is_turned_away(n->raft);

    if (replaced && !atomic_load(&n->replaced))
        logger_warn(
            n->o.logger, "store",
            "node %s is listed with another data directory than %s, which must be "
            "from before that. " NODE_TURNED_AWAY,
            n->o.id, n->o.data_dir);
    atomic_store(&n->replaced, replaced);
    atomic_store(&n->turned_away, away);
    if (away) return;
    atomic_store(&n->last_contact_ms, raft_last_contact_ms(n->raft));
    atomic_store(&n->in_touch_ms, raft_in_touch_ms(n->raft));
    node_publish_age(n);
}

/* What the leader has committed, which may be more than has come so far. */
static void node_note_first_commit(struct node *n)
{
    uint64_t said_ms, commit = raft_leader_commit(n->raft, &said_ms);

    if (atomic_load(&n->first_commit) == 0 && raft_leader(n->raft)[0] && said_ms > 0)
        atomic_store(&n->first_commit, commit);
}

static void node_publish(struct node *n)
{
    bool leader = raft_role(n->raft) == RAFT_LEADER,
         known = !n->halted && raft_leader(n->raft)[0] != '\0';

    if (!known && atomic_load(&n->has_leader))
        atomic_store(&n->leader_lost_ms, node_now_ms(n));
    atomic_store(&n->caught_up, leader && member_caught_up(n->member));
    atomic_store(&n->is_leader, leader);
    atomic_store(&n->lease_end_ms, raft_lease_end_ms(n->raft));
    atomic_store(&n->has_leader, known);
    if (known && !leader) atomic_store(&n->dismissed, false);
    atomic_store(&n->term, raft_term(n->raft));
    atomic_store(&n->commit, raft_commit(n->raft));
    atomic_store(&n->last_index, raft_last_index(n->raft));
    node_note_first_commit(n);
    node_publish_standing(n);
    atomic_store(&n->strong_read_term, member_strong_read_term(n->member));
}

static void node_set_timer(struct node *n)
{
    uint64_t at = member_deadline_ms(n->member), now;
    uint64_t snapshot_at = snapshots_deadline_ms(n->snapshots);

    if (snapshot_at < at) at = snapshot_at;
    if (maintenance_deadline_ms(n->maintenance) < at)
        at = maintenance_deadline_ms(n->maintenance);
    if (calls_changes_deadline_ms(n) < at) at = calls_changes_deadline_ms(n);
    if (heal_deadline_ms(n->heal) < at) at = heal_deadline_ms(n->heal);
    if (watch_deadline_ms(&n->watch) < at) at = watch_deadline_ms(&n->watch);
    if (room_deadline_ms(&n->room) < at) at = room_deadline_ms(&n->room);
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

/* Jobs that node_port_to_wal() kept for this thread.  Ending one may make more. */
static void node_run_own_jobs(struct node *n)
{
    while (n->own_jobs) {
        struct mail *jobs = node_take_own_jobs(n), *waiting;
        struct why why = {0};
        uint64_t begun = clock_mono_ns(n->o.clock);

        atomic_store(&n->syncs_itself, true);
        (void)node_use_wal(n, jobs, &why);
        atomic_store(&n->syncs_itself, false);
        if (clock_mono_ns(n->o.clock) - begun > SLOW_SYNC_NS)
            n->slow_disk_until_ms = node_now_ms(n) + SLOW_DISK_MS;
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
    bool wanted = member_wants_applied(n->member);

    if (wanted != atomic_load(&n->applied.wanted))
        atomic_store(&n->applied.wanted, wanted);
    if (wanted && applier_index(n->applier) > member_applied_index(n->member))
        node_note_applied(n);
}

static void node_publish_view(struct node *n);
static void node_look_for_majority(struct node *n);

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

static void node_after_turn(struct node *n)
{
    bool was = atomic_load(&n->caught_up);

    do {
        node_run_own_jobs(n);
        node_want_applied(n);
        if (n->changes) calls_changes(n);
        heal_tick(n->heal, node_now_ms(n));
        room_hand_over(&n->room);
        elder_keep_rules(n);
        elder_hand_over(n);
    } while (n->own_jobs); /* the others may have made some */
    node_publish(n);
    if (n->o.shutdown_on_remove) node_halt_if_removed(n);
    if (atomic_load(&n->caught_up) != was) {
        pthread_mutex_lock(&n->lock);
        pthread_cond_broadcast(&n->lock_changed);
        pthread_mutex_unlock(&n->lock);
    }
    if (n->at_wal == 0) room_look_for_log(&n->room); /* else the wal thread has it */
    room_watch_database(&n->room, node_now_ms(n));
    room_tell_hanging(&n->room);
    watch_entry(&n->watch, room_awaited(&n->room) || n->room.tells_hanging,
                node_now_ms(n));
    if (!raft_leader(n->raft)[0] || n->no_majority[0]) node_look_for_majority(n);
    snapshots_tick(n->snapshots, node_now_ms(n));
    maintenance_consider(n->maintenance, node_now_ms(n));
    if (n->sharing) sharing_tick(n->sharing, node_now_ms(n));
    node_set_timer(n);
}

static void node_correct_own_address(struct node *n);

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
    node_after_turn(n);
}

static void node_deliver_all(struct node *n, struct mail *m)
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

/* --- what the member asks of its host --------------------------------------------- */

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
    if (job->n_entries > SYNC_HERE_MAX) return false;
    for (size_t i = 0; i < job->n_entries; i++)
        if (job->entries[i].payload) bytes += job->entries[i].payload->len;
    return bytes <= SYNC_HERE_BYTES && node_now_ms(n) >= n->slow_disk_until_ms;
}

static void node_port_to_wal(void *host, struct wal_job *job)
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

static void node_port_to_apply(void *host, struct apply_job *job)
{
    struct node *n = host;

    if (!lane_post(n->apply_lane, &job->mail)) apply_job_fail(job, &closed);
}

static void node_port_send(void *host, const struct raft_message *messages, size_t count)
{
    struct node *n = host;

    if (n->peers) peers_send(n->peers, messages, count);
}

/* A node that has just joined hears its leader before it has a configuration. */
static const char *node_address_of(const struct node *n, const char *id)
{
    const struct raft_member *m = raft_config_find(raft_config(n->raft), id);

    return m ? m->addr : n->peers ? peers_address(n->peers, id) : "";
}

static void node_log_leader(struct node *n)
{
    const char *id = raft_leader(n->raft);

    metrics_add(n->o.metrics, METRIC_store_leader_changes_observed, 1);
    if (id[0] == '\0')
        logger_info(n->o.logger, "store", "Leader is now unknown");
    else if (strcmp(id, n->o.id) == 0)
        logger_info(n->o.logger, "store", "this node (ID=%s, addr=%s) is now Leader", id,
                    n->o.raft_addr);
    else
        logger_info(n->o.logger, "store", "node %s at %s is now Leader", id,
                    node_address_of(n, id));
}

static void node_publish_view(struct node *n)
{
    const struct raft_config *c = raft_config(n->raft);
    const char *id = n->halted ? "" : raft_leader(n->raft);
    struct raft_member *copy = NULL;

    if (c->n > 0) {
        copy = malloc(c->n * sizeof *copy);
        if (copy) memcpy(copy, c->members, c->n * sizeof *copy);
    }
    pthread_mutex_lock(&n->lock);
    snprintf(n->leader_id, sizeof n->leader_id, "%s", id);
    snprintf(n->leader_addr, sizeof n->leader_addr, "%s",
             id[0] ? node_address_of(n, id) : "");
    free(n->view.members);
    n->view.members = copy;
    n->view.n = copy ? c->n : 0;
    n->view.index = c->index;
    pthread_cond_broadcast(&n->lock_changed);
    pthread_mutex_unlock(&n->lock);
}

/* A sole voter whose address changed corrects it in the configuration: nobody else can
 * [operations#data-directory]. */
static void node_correct_own_address(struct node *n)
{
    const struct raft_config *c = raft_config(n->raft);
    const struct raft_member *me = raft_config_find(c, n->o.id);
    const struct raft_change to = {.id = n->o.id,
                                   .addr = n->o.raft_addr,
                                   .voter = true,
                                   .directory = atomic_load(&n->directory)};
    uint64_t index;

    if (raft_role(n->raft) != RAFT_LEADER || c->n != 1 || me == NULL) return;
    if (strcmp(me->addr, n->o.raft_addr) == 0 || !member_caught_up(n->member)) return;
    if (member_change_config(n->member, &to, &index, node_now_ms(n)) == ERR_OK)
        logger_info(n->o.logger, "store", "own Raft address is now %s", n->o.raft_addr);
}

static void node_port_changed(void *host, const struct raft_effects *fx)
{
    struct node *n = host;

    if (fx->leader_changed) node_log_leader(n);
    if (fx->config_changed) dismissed_forget(n);
    node_publish(n);
    if (fx->leader_changed || fx->config_changed) {
        node_publish_view(n);
        node_look_for_majority(n);
    }
    if (fx->leader_changed && n->on_leader) n->on_leader(n->on_leader_arg);
    if ((fx->leader_changed || fx->config_changed) && n->sharing)
        sharing_consider(n->sharing);
    if (fx->config_changed && n->peers &&
        peers_set(n->peers, raft_config(n->raft), raft_role(n->raft) == RAFT_LEADER) !=
            ERR_OK)
        logger_error(n->o.logger, "store", "not every member can be contacted");
    if (fx->config_changed && n->server) net_server_members_changed(n->server);
    if (fx->transfer != RAFT_TRANSFER_NONE) room_handed_over(&n->room, false);
    if (fx->transfer == RAFT_TRANSFER_DONE)
        calls_handed_over(n, ERR_OK, NULL);
    else if (fx->transfer == RAFT_TRANSFER_FAILED)
        calls_handed_over(n, ERR_TIMEOUT, "leadership transfer timeout");
}

static void node_port_send_snapshot(void *host, const char *peer, uint64_t min_index)
{
    snapshots_send(((struct node *)host)->snapshots, peer, min_index);
}

static void node_port_expect_snapshot(void *host, const char *from, uint64_t index,
                                      uint64_t term)
{
    struct node *n = host; /* its stream comes by itself (snapshots_on_install) */

    logger_debug(n->o.logger, "store",
                 "node %s offers a snapshot at index %" PRIu64 ", term %" PRIu64, from,
                 index, term);
}

/* What consensus did last, oldest first: whoever looks into it has nothing else. */
static void node_log_trace(struct node *n)
{
    enum { LINES = 50 };
    char text[LINES][120];

    for (size_t i = raft_trace(n->raft, text, LINES); i-- > 0;)
        logger_info(n->o.logger, "store", "before: %s", text[i]);
}

static void node_port_fatal(void *host, const struct why *why)
{
    struct node *n = host;

    atomic_store(&n->failed, true);
    atomic_store(&n->open, false);
    logger_error(n->o.logger, "store", "node stops serving: %s", why->text);
    if (n->raft) node_log_trace(n);
    calls_handed_over(n, ERR_CLOSED, "store not open");
    room_handed_over(&n->room, true);
    calls_changes_fail(n);
    if (n->o.on_fatal) n->o.on_fatal(n->o.on_fatal_arg, why);
}

static uint64_t node_port_wall_ns(void *host)
{
    return clock_wall_ns(((struct node *)host)->o.clock);
}

static void node_port_clock_wrong(void *host, int64_t ahead_ns)
{
    struct node *n = host;
    char by[TEXT_DURATION_MAX];

    if (ahead_ns == 0) {
        logger_info(n->o.logger, "store",
                    "this node's clock agrees with the others again");
        return;
    }
    text_duration(by, ahead_ns < 0 ? -ahead_ns : ahead_ns);
    logger_warn(n->o.logger, "store",
                "this node's clock is %s %s those of most voters, whose time is written "
                "instead; set it right",
                by, ahead_ns < 0 ? "behind" : "ahead of");
}

static uint32_t node_port_growth(void *host)
{
    return room_growth(&((struct node *)host)->room);
}

static uint32_t node_port_rules(void *host)
{
    return elder_rules(host);
}

/* random() shows anybody who can write the seed of his entry.  It must not tell those to come:
 * what a statement hashes with them could be aimed at (core/sql/sqlite/lists.c). */
static uint64_t node_port_random(void *host)
{
    struct node *n = host;
    uint64_t x = rand_u64(&n->rand);

    return sip_hash(n->secret, &x, sizeof x);
}

static enum err node_take_directory(struct node *n, uint64_t id, struct why *why)
{
    char dir[IDENTITY_DIR_MAX];
    enum err e;

    identity_log_dir(dir, n->o.data_dir);
    e = identity_save(n->o.io, dir, DIRECTORY_ID, id, why);
    if (e) return e;
    raft_set_directory(n->raft, id);
    atomic_store(&n->directory, id);
    node_publish_view(n);
    return ERR_OK;
}

enum err node_move(struct node *n, struct why *why)
{
    const struct raft_config *c = raft_config(n->raft);
    const struct raft_member *me = raft_config_find(c, n->o.id);
    uint64_t own = atomic_load(&n->directory), id;
    enum place place;
    char dir[IDENTITY_DIR_MAX];
    enum err e = ERR_OK;

    if (me == NULL || strcmp(me->addr, n->o.raft_addr) == 0) return ERR_OK;
    identity_log_dir(dir, n->o.data_dir);
    place = identity_place(n->o.io, dir);
    id = identity_moved_directory(own, me->directory, n->o.raft_addr,
                                  place == PLACE_OTHER || place == PLACE_UNKNOWN,
                                  rand_entropy());
    if (me->voter && raft_same_directory(me->directory, id) &&
        !raft_config_counts(c, me, id))
        logger_warn(n->o.logger, "store",
                    "%s is a copy of the data directory of node %s, which was at %s: "
                    "it has no vote until a leader has listed it here",
                    n->o.data_dir, n->o.id, me->addr);
    if (id != own) e = node_take_directory(n, id, why);
    if (!e) identity_keep_place(n->o.io, dir); /* that number is in no other place */
    return e;
}

/* Who is at another address than before first has to find out whether this is a copy. */
static void node_keep_place(const struct node *n)
{
    const struct raft_member *me = raft_config_find(raft_config(n->raft), n->o.id);
    enum place place;
    char dir[IDENTITY_DIR_MAX];

    identity_log_dir(dir, n->o.data_dir);
    if (me && strcmp(me->addr, n->o.raft_addr) != 0) return;
    place = identity_place(n->o.io, dir);
    if (place == PLACE_UNNOTED || place == PLACE_UNKNOWN)
        identity_keep_place(n->o.io, dir);
}

/* Known as it was, this node would go on voting for what it has lost.  Under another
 * number it counts for nothing until the leader lets it in again (core/membership/keep.h).
 */
static void node_port_forgotten(void *host)
{
    struct node *n = host;
    struct why why;

    logger_warn(n->o.logger, "raft",
                "the log ends at %" PRIu64 " and lacks entries that this node had "
                "acknowledged: an old copy of %s must have been put back. It has no vote "
                "until the leader has let it in again",
                raft_last_index(n->raft), n->o.data_dir);
    atomic_store(&n->replaced, true); /* as was just said */
    if (node_take_directory(n, identity_draw_directory(rand_entropy(), false), &why))
        member_fail(n->member, &why);
}

static void node_port_seal(void *host, struct raft_message *messages, size_t count)
{
    struct node *n = host;

    heal_seal(n->heal, messages, count, node_now_ms(n));
    room_tell(&n->room, messages, count);
    dismissed_tell(n, messages, count);
    elder_tell_rules(n, messages, count);
}

static void node_port_unreadable(void *host, const struct why *why)
{
    struct node *n = host;

    heal_cannot_read(n->heal, why, node_now_ms(n));
}

static void node_port_superseded(void *host)
{
    heal_superseded(((struct node *)host)->heal, node_now_ms(host));
}

static const struct member_ports ports = {
    .to_wal = node_port_to_wal,
    .to_apply = node_port_to_apply,
    .send = node_port_send,
    .changed = node_port_changed,
    .send_snapshot = node_port_send_snapshot,
    .expect_snapshot = node_port_expect_snapshot,
    .fatal = node_port_fatal,
    .unreadable = node_port_unreadable,
    .forgotten = node_port_forgotten,
    .superseded = node_port_superseded,
    .seal = node_port_seal,
    .wall_ns = node_port_wall_ns,
    .clock_wrong = node_port_clock_wrong,
    .random = node_port_random,
    .growth = node_port_growth,
    .rules = node_port_rules,
};

/* --- other nodes -------------------------------------------------------------------- */

static enum err node_check_peer(void *arg, const struct net_peer *peer,
                                const struct raft_message *m, struct why *why)
{
    struct node *n = arg;
    const struct net_hello *from = &peer->hello;

    switch (identity_kinship(n->cluster_id, n->directory, from->cluster_id, m->listed)) {
    case KIN_SAME: return ERR_OK;
    case KIN_TAKES_IN: return node_set_cluster_id(n, from->cluster_id, why);
    case KIN_FORMER:
        return why_set(why, ERR_CONFLICT,
                       "node %s at %s belongs to cluster %016" PRIx64 " now", n->o.id,
                       n->o.raft_addr, n->cluster_id);
    case KIN_STRANGER: break;
    }
    return why_set(why, ERR_CONFLICT,
                   "node %s at %s has an empty data directory, which is no member of "
                   "cluster %016" PRIx64,
                   n->o.id, n->o.raft_addr, from->cluster_id);
}

static void node_set_unsound(struct node *n, bool unsound, const char *why)
{
    pthread_mutex_lock(&n->lock);
    snprintf(n->unsound_why, sizeof n->unsound_why, "this node %s", why);
    pthread_mutex_unlock(&n->lock);
    /* Other data may be here now, with fewer entries. */
    atomic_store(&n->data_ms, 0);
    atomic_store(&n->said.ms, 0);
    atomic_store(&n->said.commit, 0);
    atomic_store(&n->unsound, unsound);
    node_publish(n);
    readers_refresh(n->readers);
}

static void node_soundness_changed(void *host)
{
    struct node *n = host;

    if (!atomic_load(&n->disowned))
        node_set_unsound(n, !heal_is_sound(n->heal), heal_why(n->heal));
}

bool node_has_founded(const struct node *n)
{
    const struct raft_config *c = raft_config(n->raft);

    return n->founded && c->n == 1 && c->index <= 1;
}

/* The others of a cluster that restarts as a whole may take minutes. */
bool node_has_just_founded(const struct node *n)
{
    enum { JUST_MS = 600000, FEW_ENTRIES = 20, FEW_BYTES = 64 << 10 };

    if (!node_has_founded(n)) return false;
    return (n->founded_ms && node_now_ms(n) - n->founded_ms < JUST_MS) ||
           (raft_last_index(n->raft) < FEW_ENTRIES && db_bytes(n->db) < FEW_BYTES);
}

/* Neither a reboot nor a supervisor decides that it goes on alone.  Once its operator has,
 * it is not asked again. */
void node_disown(struct node *n, const char *why)
{
    struct why cause;

    atomic_store(&n->disowned, true);
    node_set_unsound(n, true, why);
    if (smallfile_save(n->o.io, n->o.data_dir, DISOWNED, why, &cause))
        logger_warn(n->o.logger, "store", "%s", cause.text);
    else
        (void)!identity_forget(n->o.io, n->o.data_dir, FOUNDED_ID, NULL);
}

/* If nobody has called since it founded its cluster, somebody still may. */
static void node_recall_founded(struct node *n)
{
    uint64_t id;
    enum err e = identity_load(n->o.io, n->o.data_dir, FOUNDED_ID, &id, NULL);

    n->founded = e == ERR_CORRUPT || (!e && id != 0 && id == n->cluster_id);
}

/* What an earlier run found out.  fresh: an empty directory since. */
static enum err node_recall_disowned(struct node *n, bool fresh, struct why *why)
{
    char text[sizeof n->unsound_why + SMALLFILE_SUM_BYTES];
    struct smallfile f = {.text = text, .size = sizeof text};
    enum err e;

    if (fresh) return identity_forget(n->o.io, n->o.data_dir, DISOWNED, why);
    e = smallfile_load(&f, n->o.io, n->o.data_dir, DISOWNED, why);
    if (e == ERR_NOT_FOUND) return ERR_OK;
    if (e && e != ERR_CORRUPT) return e;
    snprintf(n->unsound_why, sizeof n->unsound_why, "this node %.700s",
             e ? "is a member of another cluster, as the file " DISOWNED
                 " in its data directory says"
               : text);
    logger_error(n->o.logger, "cluster", "%s", n->unsound_why);
    atomic_store(&n->disowned, true);
    atomic_store(&n->unsound, true);
    return ERR_OK;
}

static void node_cannot_heal(void *host, const struct why *why)
{
    member_fail(((struct node *)host)->member, why);
}

static bool node_skip_entry(void *host, uint64_t index, bool stopped)
{
    struct node *n = host;
    /* What is not committed here may yet be replaced by the one that is meant. */
    uint64_t term = index <= raft_commit(n->raft) ? raft_term_of(n->raft, index) : 0;
    struct why why;

    if (skips_add(&n->skips, n->o.io, n->o.data_dir, index, term, &why) == ERR_OK) {
        if (stopped) skips_deadly(&n->skips, index);
        return true;
    }
    logger_warn(n->o.logger, "store", "entry %" PRIu64 " cannot be skipped: %s", index,
                why.text);
    return false;
}

static bool node_is_copying(void *host)
{
    return snapshots_busy(((struct node *)host)->snapshots);
}

static bool node_reread(void *host)
{
    return snapshots_reread(((struct node *)host)->snapshots, NULL) == ERR_OK;
}

static const struct heal_ports heal_ports = {.changed = node_soundness_changed,
                                             .give_up = node_cannot_heal,
                                             .skip = node_skip_entry,
                                             .copying = node_is_copying,
                                             .reread = node_reread,
                                             .send_snapshot = node_port_send_snapshot};

static bool node_is_answer(const struct raft_message *m)
{
    switch (m->type) {
    case RAFT_MSG_PRE_VOTE_REPLY:
    case RAFT_MSG_VOTE_REPLY:
    case RAFT_MSG_APPEND_REPLY:
    case RAFT_MSG_SNAPSHOT_REPLY: return true;
    case RAFT_MSG_PRE_VOTE:
    case RAFT_MSG_VOTE:
    case RAFT_MSG_APPEND:
    case RAFT_MSG_SNAPSHOT:
    case RAFT_MSG_TIMEOUT_NOW: break;
    }
    return false;
}

/* A read-only node answers; it neither leads nor campaigns.  That somebody else leads by
 * now we hear from those who vote. */
static bool node_may_say(const struct node *n, const struct raft_message *m)
{
    return node_is_answer(m) && m->term <= raft_term(n->raft);
}

/* A leader knows who stands for a member now.  Whoever did so before may still be there.
 */
static bool node_sender_was_replaced(const struct node *n, const struct raft_message *m)
{
    const struct raft_member *listed = raft_config_find(raft_config(n->raft), m->from);

    return raft_role(n->raft) == RAFT_LEADER && listed && m->directory != 0 &&
           !raft_same_directory(listed->directory, m->directory);
}

/* Everybody who lists the heir of a directory knows as much of that one.  What it is
 * answered would reach the heir, who has not asked.  Since then it may have been listed
 * again, which is news here. */
static bool node_has_an_heir(const struct node *n, const struct raft_message *m)
{
    const struct raft_member *listed = raft_config_find(raft_config(n->raft), m->from);

    return listed && raft_is_heir(m->directory, listed->directory) &&
           !raft_knows_ours(n->raft, m);
}

/* Stays as it is: that leader's snapshot would take the place of the only copy. */
static bool node_keeps_own_data(struct node *n, const struct raft_message *m)
{
    if (m->type != RAFT_MSG_APPEND && m->type != RAFT_MSG_SNAPSHOT) return false;
    /* Once it is known, it stays so when the leader has forgotten. */
    if (n->has_more_than != m->origin || m->origin == 0)
        n->has_more_than = raft_has_more(n->raft, m) ? m->origin : 0;
    if (n->has_more_than) node_look_for_majority(n);
    return n->has_more_than != 0;
}

static void node_peer_message(void *arg, const struct net_peer *from,
                              const struct raft_message *m)
{
    struct node *n = arg;
    bool heir;

    if (from->standing == NET_READER && !node_may_say(n, m)) return;
    /* What a voter says counts for what is committed, and who leads. */
    if (sharing_is_lesser(from, raft_config_find(raft_config(n->raft), m->from))) return;
    heir = node_has_an_heir(n, m);
    if (node_sender_was_replaced(n, m) || (heir && !node_is_answer(m)))
        peers_turn_away(n->peers, m->from);
    if (heir || node_keeps_own_data(n, m)) return;
    heal_heard(n->heal, m, node_now_ms(n));
    room_heard(&n->room, m);
    dismissed_hear(n, m);
    elder_hear_rules(n, m);
    member_message(n->member, m, node_now_ms(n));
    loop_settle(n->loop); /* what several have to be written is written once */
}

/* Is who goes by this name where the member is listed? */
static bool node_is_at_home(const struct node *n, const struct raft_member *m)
{
    bool self = strcmp(m->id, n->o.id) == 0;

    return strcmp(self ? n->o.raft_addr : peers_address(n->peers, m->id), m->addr) == 0;
}

/* Is somebody there who does not count as this member, for he has another data directory? */
static bool node_is_other(const struct node *n, const struct raft_member *m)
{
    uint64_t theirs;

    if (strcmp(m->id, n->o.id) == 0) return raft_is_turned_away(n->raft);
    theirs = peers_up(n->peers, m->id) ? peers_directory(n->peers, m->id) : 0;
    return theirs != 0 && !raft_config_counts(raft_config(n->raft), m, theirs);
}

/* Who is somewhere else may be a copy, which has no vote yet. */
static bool node_is_silent(const struct node *n, const struct raft_member *m)
{
    if (node_is_other(n, m)) return true;
    return strcmp(m->id, n->o.id) != 0 &&
           (!peers_up(n->peers, m->id) || !node_is_at_home(n, m));
}

/* How many voters do not answer, or else have come back without their data, as a list; 0
 * if the others are a majority. */
static size_t node_missing_voters(const struct node *n, bool silent, char *names,
                                  size_t size)
{
    const struct raft_config *c = raft_config(n->raft);
    size_t voters = raft_config_voters(c), missing = 0, len = 0;

    for (size_t i = 0; i < c->n; i++) {
        const struct raft_member *m = &c->members[i];

        if (!m->voter) continue;
        if (silent ? !node_is_silent(n, m) : !peers_stranger(n->peers, m->id)) continue;
        if (len < size)
            len += (size_t)snprintf(names + len, size - len, "%s%s", missing ? ", " : "",
                                    m->id);
        if (silent && len < size)
            len += (size_t)snprintf(names + len, size - len, " at %s%s", m->addr,
                                    node_is_other(n, m) && node_is_at_home(n, m)
                                        ? " (another data directory is there)"
                                        : "");
        missing++;
    }
    return voters - missing <= voters / 2 ? missing : 0;
}

/* Why a voter that is there and this node do not want each other; NULL if there is none. */
static const char *node_first_refusal(const struct node *n)
{
    const struct raft_config *c = raft_config(n->raft);
    const char *why = NULL;

    for (size_t i = 0; i < c->n && why == NULL; i++)
        if (c->members[i].voter) why = peers_refusal(n->peers, c->members[i].id);
    return why;
}

static void node_say_out_of_reach(const struct node *n, const char *names, char *out,
                                  size_t size)
{
    const char *refusal = node_first_refusal(n);

    if (refusal)
        snprintf(out, size,
                 "there is no connection to node %s, and the other voters are no "
                 "majority. %s",
                 names, refusal);
    else
        snprintf(
            out, size,
            "nobody answers for node %s, and the other voters are no majority. Start "
            "them again. If they are lost for good, or nodes have other addresses now, "
            "those that are left need raft/peers.json: see \"When a majority is lost\" "
            "in "
            "docs/operations.md",
            names);
}

static bool node_is_leaderless(struct node *n)
{
    uint64_t now = node_now_ms(n);

    if (raft_leader(n->raft)[0] || raft_config(n->raft)->n == 0)
        n->leaderless_ms = 0;
    else if (n->leaderless_ms == 0)
        n->leaderless_ms = now;
    return n->leaderless_ms && now - n->leaderless_ms >= LEADERLESS_MS;
}

/* When so many voters have come back without their data that the others are no majority,
 * nobody will lead any more: whoever looks after the cluster has to hear it, here and
 * from those who ask to join, and what is left must not be thrown away.  Those who do not
 * answer may be somewhere else now: nobody can find out where by himself. */
static void node_look_for_majority(struct node *n)
{
    char names[300] = "", why[sizeof n->no_majority] = "";
    size_t missing;

    if (n->peers == NULL) return;
    if (raft_leader(n->raft)[0] || atomic_load(&n->joining)) {
        atomic_store(&n->removed, false);
        n->other_addr[0] = '\0';
    }
    missing = node_missing_voters(n, false, names, sizeof names);
    if (n->has_more_than)
        snprintf(
            why, sizeof why,
            "node %s may have acknowledged writes that the leader, elected without it "
            "after the recovery, lacks: so it keeps its data, and does not follow. Do "
            "not delete %.200s, and see \"A node that has more than the leader\" in "
            "docs/operations.md",
            n->o.id, n->o.data_dir);
    else if (atomic_load(&n->removed))
        snprintf(why, sizeof why, "%s", atomic_load(&n->returning) ? "" : NODE_REMOVED);
    else if (n->other_addr[0] && strcmp(n->other_addr, n->o.raft_addr) == 0)
        snprintf(why, sizeof why,
                 "node %s is listed with another data directory than %s, and the leader "
                 "does not talk to this one. Start it with -join, and it is let in again",
                 n->o.id, n->o.data_dir);
    else if (n->other_addr[0])
        snprintf(why, sizeof why,
                 "node %s is listed at %s with another data directory, perhaps a copy of "
                 "this one, which has no vote. To add a member here, stop this "
                 "node, and start it with an empty directory, -join and another "
                 "-node-id. To have node %s here again, stop the other one, and start "
                 "this one with -join",
                 n->o.id, n->other_addr, n->o.id);
    else if (missing)
        snprintf(why, sizeof why,
                 "%zu of %zu voters are back without their data (%s), and the rest is no "
                 "majority. Keep the data directory of node %s, it may be all there is, "
                 "and see \"When a majority is lost\" in docs/operations.md",
                 missing, raft_config_voters(raft_config(n->raft)), names, n->o.id);
    else if (node_is_leaderless(n) && node_missing_voters(n, true, names, sizeof names))
        node_say_out_of_reach(n, names, why, sizeof why);
    if (strcmp(why, n->no_majority) == 0) return;
    pthread_mutex_lock(&n->lock);
    memcpy(n->no_majority, why, sizeof why);
    pthread_mutex_unlock(&n->lock);
    if (why[0])
        logger_log(n->o.logger, missing || n->has_more_than ? LOGGER_ERROR : LOGGER_WARN,
                   "store", "%s", why);
}

void node_was_removed(struct node *n)
{
    atomic_store(&n->removed, true);
    node_look_for_majority(n);
}

void node_set_returning(struct node *n, bool returning)
{
    atomic_store(&n->returning, returning);
}

bool node_is_dismissed(const struct node *n)
{
    return atomic_load(&n->dismissed);
}

void node_was_replaced(struct node *n, const char *addr)
{
    snprintf(n->other_addr, sizeof n->other_addr, "%s", addr);
    node_look_for_majority(n);
}

void node_why_no_leader(struct node *n, char *out, size_t size)
{
    pthread_mutex_lock(&n->lock);
    snprintf(out, size, "%s", n->no_majority);
    pthread_mutex_unlock(&n->lock);
}

static void node_peer_lost(void *arg, const char *id)
{
    struct node *n = arg;

    node_look_for_majority(n);
    member_peer_lost(n->member, id, node_now_ms(n));
    loop_settle(n->loop);
}

static void node_peer_part(void *arg, const char *id)
{
    struct node *n = arg;

    member_receiving(n->member, id, node_now_ms(n));
    loop_settle(n->loop);
}

static const struct peers_events peers_events = {.check = node_check_peer,
                                                 .on_message = node_peer_message,
                                                 .on_part = node_peer_part,
                                                 .on_lost = node_peer_lost};

static void node_on_step(struct net_call *c, const ProtobufCMessage *message)
{
    struct node *n = net_call_service_arg(c);

    (void)message;
    peers_on_step(n->peers, c);
}

static void node_on_install(struct net_call *c, const ProtobufCMessage *message)
{
    struct node *n = net_call_service_arg(c);

    (void)message;
    if (net_call_peer(c)->standing == NET_MEMBER)
        snapshots_on_install(n->snapshots, c);
    else
        net_call_refuse(c, ERR_UNAUTHORIZED,
                        "snapshots are taken from members that vote");
}

static void node_on_key(struct net_call *c, const ProtobufCMessage *message)
{
    struct node *n = net_call_service_arg(c);

    sharing_on_key(n->sharing, c, message);
}

static void node_on_take_key(struct net_call *c, const ProtobufCMessage *message)
{
    struct node *n = net_call_service_arg(c);

    sharing_on_take_key(n->sharing, c, message);
}

static const struct net_method raft_methods[NET_RAFT_METHODS] = {
    [NET_RAFT_STEP] = {.on_call = node_on_step, .raw = true},
    [NET_RAFT_INSTALL_SNAPSHOT] = {.on_call = node_on_install},
    [NET_RAFT_KEY] = {.on_call = node_on_key},
    [NET_RAFT_TAKE_KEY] = {.on_call = node_on_take_key},
};

static enum err node_on_hello(void *arg, const struct net_hello *peer, struct why *why)
{
    struct node *n = arg;

    (void)peer;
    (void)why;
    metrics_add(n->o.metrics, METRIC_mux_num_connections_handled, 1);
    return ERR_OK;
}

static void node_on_foreign_hello(void *arg, const struct net_hello *peer)
{
    struct node *n = arg;

    metrics_add(n->o.metrics, METRIC_cluster_num_conn_rejected, 1);
    if (n->foreign.told) n->foreign.told(n->foreign.arg, peer);
}

void node_on_foreign(struct node *n,
                     void (*told)(void *arg, const struct net_hello *from), void *arg)
{
    n->foreign.told = told;
    n->foreign.arg = arg;
}

static const struct raft_config *node_port_members(void *arg)
{
    return raft_config(((struct node *)arg)->raft);
}

enum err node_set_cluster_id(struct node *n, uint64_t id, struct why *why)
{
    struct net_identity who = {.cluster_id = id,
                               .node_id = n->o.id,
                               .address = n->o.raft_addr,
                               .software = n->o.version};
    enum err e = identity_save(n->o.io, n->o.data_dir, CLUSTER_ID, id, why);

    if (!e && n->net) e = net_set_identity(n->net, &who, why);
    if (!e) n->cluster_id = id;
    return e;
}

static enum err node_listen_for_peers(struct node *n, struct why *why)
{
    enum err e;
    int fd;

    if (n->o.raft_fd <= 0) return net_server_listen(n->server, n->o.raft_bind, why);
    fd = fcntl(n->o.raft_fd, F_DUPFD_CLOEXEC, 0);
    if (fd < 0) return why_errno(why, "listen on %s", n->o.raft_bind);
    e = net_server_listen_fd(n->server, fd, why);
    if (e) close(fd);
    return e ? err_wrap(why, e, "listen on %s", n->o.raft_bind) : ERR_OK;
}

static enum err node_open_net(struct node *n, struct why *why)
{
    struct net_options no = {
        .base = loop_base(n->loop),
        .logger = n->o.logger,
        .tls = n->o.tls,
        .limits = {.connect_ms = n->o.connect_ms, .client_bytes = n->o.client_bytes},
        .identity = {.cluster_id = n->cluster_id,
                     .node_id = n->o.id,
                     .address = n->o.raft_addr,
                     .software = n->o.version}};
    struct keyring_options ko = {.io = n->o.io,
                                 .logger = n->o.logger,
                                 .data_dir = n->o.data_dir,
                                 .id = n->o.id,
                                 .address = n->o.raft_addr,
                                 .settings = &n->settings,
                                 .directory = &n->directory,
                                 .members = node_port_members,
                                 .arg = n};
    struct net_server_options so = {
        .on_hello = node_on_hello, .on_foreign = node_on_foreign_hello, .arg = n};
    struct peers_options po = {.id = n->o.id,
                               .clock = n->o.clock,
                               .logger = n->o.logger,
                               .events = &peers_events,
                               .arg = n};
    enum err e = keyring_open(&n->keyring, &ko, why);
    if (e) return e;
    no.settings = n->settings;
    no.keys = keyring_keys(n->keyring);
    e = net_new(&n->net, &no, why);
    if (!e) e = net_server_new(&n->server, n->net, &so, why);
    po.net = n->net;
    if (!e) e = peers_new(&n->peers, &po, why);
    if (!e) e = sharing_new(&n->sharing, n, why);
    if (!e) e = net_server_add(n->server, &net_service_raft, raft_methods, n);
    if (!e) e = node_listen_for_peers(n, why);
    if (!e) e = peers_set(n->peers, raft_config(n->raft), false);
    return e;
}

/* --- opening ---------------------------------------------------------------------- */

/* All reads together may use four times as much. */
static uint64_t node_usual_read_memory(void)
{
    static const uint64_t LEAST = 16 << 20, USUAL = 256 << 20;
    uint64_t part = process_memory() / 16;

    return part < LEAST ? LEAST : part < USUAL ? part : USUAL;
}

static enum err node_copy_options(struct node *n, const struct node_options *o,
                                  struct why *why)
{
    const char **ext;

    n->o = *o;
    arena_init(&n->names, 0);
    n->o.id = arena_strdup(&n->names, o->id);
    n->o.data_dir = arena_strdup(&n->names, o->data_dir);
    n->o.raft_addr = arena_strdup(&n->names, o->raft_addr);
    n->o.http_addr = arena_strdup(&n->names, o->http_addr);
    n->o.version = arena_strdup(&n->names, o->version);
    n->o.raft_log_level =
        arena_strdup(&n->names, o->raft_log_level ? o->raft_log_level : "WARN");
    if (o->on_disk_path) n->o.on_disk_path = arena_strdup(&n->names, o->on_disk_path);
    ext = arena_calloc(&n->names, o->n_extensions + 1, sizeof *ext);
    for (size_t i = 0; ext && i < o->n_extensions; i++)
        ext[i] = arena_strdup(&n->names, o->extensions[i]);
    n->o.extensions = ext;
    if (n->o.readers == 0) n->o.readers = process_cores();
    if (n->o.max_readers == 0) n->o.max_readers = 256;
    if (n->o.readers > n->o.max_readers) n->o.readers = n->o.max_readers;
    if (n->o.read_memory == 0) n->o.read_memory = node_usual_read_memory();
    if (arena_failed(&n->names)) return why_set(why, ERR_NOMEM, "out of memory");
    if (strlen(o->id) > RAFT_ID_MAX)
        return why_set(why, ERR_INVALID, "node ID is longer than %d bytes", RAFT_ID_MAX);
    if (strlen(o->raft_addr) > RAFT_ADDR_MAX)
        return why_set(why, ERR_INVALID, "Raft address is longer than %d bytes",
                       RAFT_ADDR_MAX);
    if (strlen(o->data_dir) > sizeof n->scratch_dir - 64)
        return why_set(why, ERR_INVALID, "data directory path is too long");
    snprintf(n->scratch_dir, sizeof n->scratch_dir, "%.4000s/scratch", o->data_dir);
    if (o->on_disk) restart_database_file(o, n->db_path, sizeof n->db_path);
    return ERR_OK;
}

static enum err node_restart(struct node *n, struct restarted *r, struct why *why)
{
    struct restart_options ro = {
        .io = n->o.io,
        .logger = n->o.logger,
        .data_dir = n->o.data_dir,
        .segment_bytes = n->o.sizes.segment_bytes ? n->o.sizes.segment_bytes
                                                  : space_segment_bytes(n->o.data_dir),
        .prepare_in_background = n->o.sizes.segment_bytes == 0,
        .raft = {.id = n->o.id,
                 .seed = rand_entropy(),
                 .heartbeat_ms = n->o.heartbeat_ms,
                 .election_ms = n->o.election_ms,
                 .lease_ms = n->o.lease_ms,
                 .commit_ms = n->o.commit_ms,
                 .max_append_bytes = n->o.sizes.append_bytes,
                 .max_inflight_bytes = n->o.sizes.inflight_bytes,
                 .max_uncommitted_bytes = n->o.sizes.uncommitted_bytes,
                 .cache_bytes = n->o.sizes.cache_bytes}};
    char file[4200];
    enum err e = restart_open(r, &ro, why);

    if (!e && r->fresh && n->o.on_disk) {
        restart_database_file(&n->o, file, sizeof file);
        e = restart_keep_file(file, n->o.logger, "the log that it was made from is gone",
                              why);
    }
    if (e) return e;
    atomic_store(&n->directory, r->directory);
    if (r->fresh) atomic_store(&n->cluster_id, 0); /* of what was in here before */
    if (r->snapshot.cluster_id && r->snapshot.cluster_id != n->cluster_id) {
        /* It was recovered by hand since (recover.c), which is complete only now. */
        e = node_set_cluster_id(n, r->snapshot.cluster_id, why);
    } else if (n->cluster_id == 0 && !r->fresh && raft_config(r->raft)->n == 1) {
        /* The file is lost, and there is nobody to learn the number from. */
        e = node_set_cluster_id(n, rand_entropy() | 1, why);
    }
    if (e) return e;
    n->wal = r->wal;
    wal_time_syncs(n->wal, n->o.metrics, n->o.clock);
    n->raft = r->raft;
    r->wal = NULL;
    r->raft = NULL;
    n->store = r->store;
    r->store = NULL;
    return ERR_OK;
}

/* Rows are to be deleted, or a log replayed: only the apply thread waits, until the node
 * stops. */
static bool node_make_room(void *node)
{
    struct node *n = node;

    return room_for_database(&n->room,
                             lane_is_here(n->apply_lane) && !lane_stops(n->apply_lane));
}

static enum err node_open_database(struct node *n, const struct snapshot_meta *m,
                                   struct why *why)
{
    struct db_options o = {.path = n->o.on_disk ? n->db_path : NULL,
                           .scratch_dir = n->scratch_dir,
                           .foreign_keys = n->o.foreign_keys,
                           .extensions = n->o.extensions,
                           .n_extensions = n->o.n_extensions,
                           .extensions_id = n->settings.extensions,
                           .read_time_ns = n->o.read_time_ns,
                           .read_memory = n->o.read_memory,
                           .make_room = node_make_room,
                           .room_arg = n,
                           .damaged = node_on_damaged,
                           .damaged_arg = n,
                           .logger = n->o.logger,
                           .metrics = n->o.metrics};
    uint64_t begun_ns = clock_mono_ns(n->o.clock);
    struct restarted_database d;
    char took[TEXT_DURATION_MAX];
    const struct raft_config *c = raft_config(n->raft);
    const struct raft_member *me = raft_config_find(c, n->o.id);
    bool others =
        raft_config_voters(c) > (me && me->voter); /* who can lead, and send it */
    enum restart_spare spare = others                   ? SPARE_OTHERS
                               : wal_first(n->wal) == 1 ? SPARE_LOG
                                                        : SPARE_NONE;
    enum err e = restart_database(&d, &o, n->store, m, n->o.id, spare, why);

    if (!e && o.path) e = restart_mark(&d, n->store, m, why);
    n->db = d.db;
    n->applier = d.applier;
    if (n->applier) applier_skip(n->applier, &n->skips);
    if (n->applier) applier_blame(n->applier, n->blame);
    n->no_snapshot = d.lost;
    n->damaged_snapshot = d.damaged;
    n->unchecked = d.unchecked;
    if (e) return e;
    if (d.reused) {
        logger_info(n->o.logger, "store",
                    "detected successful prior snapshot operation, skipping restore");
        metrics_add(n->o.metrics, METRIC_store_num_restores_start_skipped, 1);
    } else if (d.rebuilt) {
        text_duration(took, (int64_t)(clock_mono_ns(n->o.clock) - begun_ns));
        logger_info(n->o.logger, "store", "node restored in %s", took);
        metrics_add(n->o.metrics, METRIC_store_num_restores_start, 1);
    }
    return ERR_OK;
}

static enum err node_new_heal(struct node *n, struct why *why)
{
    struct heal_options o = {.id = n->o.id,
                             .data_dir = n->o.data_dir,
                             .raft = n->raft,
                             .member = n->member,
                             .applier = n->applier,
                             .store = n->store,
                             .blame = n->blame,
                             .skips = &n->skips,
                             .logger = n->o.logger,
                             .patience_ms = PATIENCE * n->o.heartbeat_ms,
                             .ports = &heal_ports,
                             .host = n};

    return heal_new(&n->heal, &o, why);
}

static enum err node_new_snapshots(struct node *n, uint64_t last_changed, struct why *why)
{
    struct snapshots_options o = {.node = &n->o,
                                  .store = n->store,
                                  .raft = n->raft,
                                  .wal = n->wal,
                                  .db = n->db,
                                  .applier = n->applier,
                                  .member = n->member,
                                  .room = &n->room,
                                  .heal = n->heal,
                                  .loop = n->loop,
                                  .net = n->net,
                                  .peers = n->peers,
                                  .rand = &n->rand,
                                  .cluster_id = &n->cluster_id,
                                  .last_changed = last_changed,
                                  .damaged = n->damaged_snapshot};

    return snapshots_new(&n->snapshots, &o, why);
}

static bool node_port_back(void *host, struct mail *m,
                           void (*deliver)(struct mail *m, void *host))
{
    return node_post(host, m, deliver);
}

static uint64_t node_room_snapshot_bytes(void *host)
{
    return snapshots_next_bytes(((struct node *)host)->snapshots);
}

static void node_room_make_room(void *host)
{
    snapshots_make_room(((struct node *)host)->snapshots);
}

static const struct room_ports room_ports = {.back = node_port_back,
                                             .snapshot_bytes = node_room_snapshot_bytes,
                                             .make_room = node_room_make_room};

static void node_begin_room(struct node *n)
{
    n->room.o =
        (struct room_options){.id = n->o.id,
                              .data_dir = n->o.data_dir,
                              .db_path = n->o.on_disk ? n->db_path : n->scratch_dir,
                              .on_disk = n->o.on_disk,
                              .raft = n->raft,
                              .member = n->member,
                              .db = n->db,
                              .wal = n->wal,
                              .clock = n->o.clock,
                              .logger = n->o.logger,
                              .ports = &room_ports,
                              .host = n};
}

static void node_begin_watch(struct node *n)
{
    n->watch = (struct watch){.raft = n->raft,
                              .db = n->db,
                              .applier = n->applier,
                              .lane = n->apply_lane,
                              .applying_ns = &n->applying_ns,
                              .write_time_ns = n->o.write_time_ns,
                              .logger = n->o.logger,
                              .on_endless = n->o.on_endless,
                              .on_endless_arg = n->o.on_fatal_arg,
                              .blame = n->blame};
}

/* Without room for so small a file the node does without it. */
static void node_open_blame(struct node *n)
{
    uint64_t index, term;
    struct why why;

    if (blame_open(&n->blame, n->o.io, n->o.data_dir, n->o.version,
                   raft_last_index(n->raft), &why))
        logger_warn(n->o.logger, "store",
                    "an entry that ends this process will not be noticed: %s", why.text);
    else if (blame_suspect(n->blame))
        logger_warn(n->o.logger, "store",
                    "this process ended while it applied entry %" PRIu64
                    ", which %s; what leads there is applied one by one",
                    blame_suspect(n->blame),
                    blame_culprit(n->blame) ? "is not tried again"
                                            : "is tried once more");
    blame_last(n->blame, &index, &term);
    raft_restore_committed(n->raft, index, term);
}

static enum err node_new_lanes(struct node *n, struct why *why)
{
    const struct lane_options wal = {.name = "wal",
                                     .stack_bytes = DB_STACK_BYTES,
                                     .begin = node_wal_begin,
                                     .turn = node_wal_turn,
                                     .owner = n};
    const struct lane_options apply = {.name = "apply",
                                       .stack_bytes = DB_STACK_BYTES,
                                       .begin = node_apply_begin,
                                       .turn = node_apply_turn,
                                       .owner = n};
    enum err e = lane_new(&n->wal_lane, &wal, why);

    return e ? e : lane_new(&n->apply_lane, &apply, why);
}

static enum err node_new_loop(struct node *n, struct why *why)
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

/* *unreadable: it could not, because of the newest snapshot, which the log does without. */
static enum err node_open_once(struct node **out, const struct node_options *o,
                               bool *unreadable, struct why *why)
{
    struct node *n = calloc(1, sizeof *n);
    struct member_options mo = {.ports = &ports};
    struct restarted found = {0};
    pthread_condattr_t attr;
    uint64_t cluster_id = 0, since = 0;
    enum err e;

    if (n == NULL) return why_set(why, ERR_NOMEM, "out of memory");
    pthread_mutex_init(&n->lock, NULL);
    turns_init(&n->backups);
    turns_init(&n->loads);
    pthread_condattr_init(&attr);
    pthread_condattr_setclock(&attr, CLOCK_MONOTONIC);
    pthread_cond_init(&n->lock_changed, &attr);
    pthread_condattr_destroy(&attr);
    e = node_copy_options(n, o, why);
    if (e) goto fail;
    rand_init(&n->rand, rand_entropy());
    n->secret = rand_entropy();
    space_init(&n->room.space, n->o.data_dir, n->o.on_disk ? n->db_path : NULL);
    n->timer_ms = UINT64_MAX;
    n->own_jobs_end = &n->own_jobs;
    n->start_wall_ns = clock_wall_ns(o->clock);
    e = o->io->ops->mkdir(o->io, n->scratch_dir, why);
    if (!e) e = identity_load(o->io, o->data_dir, CLUSTER_ID, &cluster_id, why);
    if (e == ERR_CORRUPT) { /* other members tell it again, or a snapshot does */
        logger_warn(o->logger, "store", "%s/" CLUSTER_ID " is damaged", o->data_dir);
        cluster_id = 0;
        e = ERR_OK;
    }
    n->cluster_id = cluster_id;
    if (!e) e = skips_load(&n->skips, o->io, o->data_dir, why);
    if (!e) e = settings_read(&n->settings, &n->o, why);
    if (!e) e = node_restart(n, &found, why);
    elder_recall_rules(n);
    if (!e) node_keep_place(n);
    if (!e) e = node_recall_disowned(n, found.fresh, why);
    if (!e) node_recall_founded(n);
    if (!e)
        e = settings_keep(&n->settings, &n->o, n->wal, found.snapshot.index, &since, why);
    if (!e) e = settings_know_log(&n->o, n->wal, found.snapshot.index, why);
    if (e) goto fail;
    raft_restore_withheld(n->raft, since);
    node_open_blame(n);
    e = node_open_database(n, &found.snapshot, why);
    if (!e && found.snapshot.index == 0)
        atomic_store(&n->unfilled_to, raft_commit(n->raft) ? raft_commit(n->raft)
                                                           : raft_last_index(n->raft));
    mo.host = n;
    mo.apply_timeout_ms = o->apply_timeout_ms ? o->apply_timeout_ms : 10000;
    mo.limit_steps = request_max_steps(o->write_time_ns);
    mo.foreign_keys = o->foreign_keys;
    mo.metrics = o->metrics;
    if (!e) e = member_new(&n->member, n->raft, &mo, why);
    node_begin_room(n);
    if (!e) e = node_new_heal(n, why);
    if (!e) e = node_new_lanes(n, why);
    node_begin_watch(n);
    if (!e) e = maintenance_new(&n->maintenance, n, why);
    if (!e) e = node_new_loop(n, why);
    if (e) goto fail;
    if (n->o.raft_bind) {
        e = node_open_net(n, why);
        if (e) goto fail;
    }
    e = node_new_snapshots(n, found.snapshot.changed_index, why);
    if (e) goto fail;
    node_publish_view(n);
    restart_close(&found);
    *out = n;
    return ERR_OK;
fail:
    *unreadable = e == ERR_CORRUPT && n->damaged_snapshot && wal_first(n->wal) == 1;
    restart_close(&found);
    node_free(n);
    return e;
}

enum err node_open(struct node **out, const struct node_options *o, struct why *why)
{
    struct restart_aside aside;
    struct why cause = {0};
    bool unreadable = false;
    enum err e = node_open_once(out, o, &unreadable, &cause);

    if (unreadable && restart_put_aside(&aside, o->io, o->data_dir) == ERR_OK) {
        e = node_open_once(out, o, &unreadable, NULL);
        if (e)
            restart_put_back(&aside);
        else
            logger_warn(o->logger, "store",
                        "%s; the log still holds everything, and is applied again. The "
                        "snapshots are in %s now",
                        cause.text, aside.now);
    }
    if (e && why) *why = cause;
    return e ? cause.code : ERR_OK;
}

bool node_has_peers(const struct node *n)
{
    return raft_config(n->raft)->n > 0; /* before node_start(): nobody else looks */
}

static void node_scrub_replace(void *host, bool snapshot)
{
    snapshots_replace(((struct node *)host)->snapshots, snapshot);
}

static const struct scrub_ports scrub_ports = {.back = node_port_back,
                                               .replace = node_scrub_replace};

static enum err node_start_scrub(struct node *n, struct why *why)
{
    struct scrub_options o = {.period_ns = n->o.check_disk_ns,
                              .data_dir = n->o.data_dir,
                              .store = n->store,
                              .db = n->o.on_disk ? n->db : NULL,
                              .faults = &n->damaged.times,
                              .io = n->o.io,
                              .clock = n->o.clock,
                              .logger = n->o.logger,
                              .ports = &scrub_ports,
                              .host = n};

    return scrub_start(&n->scrub, &o, why);
}

enum err node_start(struct node *n, struct why *why)
{
    const struct readers_options ro = {.threads = n->o.readers, .max = n->o.max_readers};
    enum err e;

    e = readers_start(&n->readers, n->db, &ro, n->o.logger, why);
    if (e) return e;
    snapshots_start(n->snapshots, n->readers);
    n->started = true;
    e = lane_start(n->wal_lane, why);
    if (!e) e = lane_start(n->apply_lane, why);
    if (e) return e;
    if (n->no_snapshot.code) member_hold(n->member); /* there is nothing to add to */
    member_tick(n->member,
                node_now_ms(n)); /* the first deadline; a sole voter campaigns */
    if (n->no_snapshot.code) heal_begin_without(n->heal, &n->no_snapshot, node_now_ms(n));
    node_after_turn(n);
    atomic_store(&n->open, true);
    e = node_start_scrub(n, why);
    if (e) return e;
    return loop_start(n->loop, why);
}

/* --- requests that block the caller ----------------------------------------------- */

struct learning {
    struct mail mail;
    const void *sealed;
    size_t len;
    enum err result;
    struct why why;
};

static void node_deliver_learning(struct mail *m, void *node)
{
    struct learning *l = LIST_ITEM(m, struct learning, mail);

    l->result = node_take_secret(node, l->sealed, l->len, &l->why);
}

enum err node_learn_secret(struct node *n, const void *sealed, size_t len,
                           struct why *why)
{
    struct learning l = {
        .mail.deliver = node_deliver_learning, .sealed = sealed, .len = len};
    enum err e = loop_call(n->loop, &l.mail) ? l.result : ERR_CLOSED;

    return e ? why_set(why, e, "%s", l.why.text[0] ? l.why.text : err_name(e)) : ERR_OK;
}

struct bootstrap {
    struct mail mail;
    enum err result;
    const struct raft_config *config;
    uint64_t cluster_id; /* 0: any_id, or the one that is there */
    uint64_t any_id;
};

static void node_deliver_bootstrap(struct mail *m, void *node)
{
    struct bootstrap *b = LIST_ITEM(m, struct bootstrap, mail);
    struct node *n = node;
    uint64_t mine = n->cluster_id; /* also what a start that was cut short left behind */

    if (mine == 0)
        b->result =
            node_set_cluster_id(n, b->cluster_id ? b->cluster_id : b->any_id, NULL);
    else if (b->cluster_id != 0 && b->cluster_id != mine)
        b->result = ERR_EXISTS;
    if (!b->result && b->config->n == 1)
        b->result =
            identity_save(n->o.io, n->o.data_dir, FOUNDED_ID, n->cluster_id, NULL);
    if (!b->result)
        b->result = member_bootstrap_config(n->member, b->config, node_now_ms(n));
    n->founded = !b->result && b->config->n == 1;
    n->founded_ms = node_now_ms(n);
}

enum err node_bootstrap_as(struct node *n, const struct raft_config *c,
                           uint64_t cluster_id, struct why *why)
{
    struct bootstrap b = {.mail.deliver = node_deliver_bootstrap,
                          .config = c,
                          .cluster_id = cluster_id,
                          .any_id = rand_entropy() | 1};
    enum err e = loop_call(n->loop, &b.mail) ? b.result : ERR_CLOSED;

    if (e) return why_set(why, e, "bootstrap: %s", err_name(e));
    return ERR_OK;
}

enum err node_bootstrap(struct node *n, struct why *why)
{
    struct raft_config c;
    enum err e;

    raft_config_init(&c);
    e = raft_config_put(&c, n->o.id, n->o.raft_addr, true);
    (void)raft_config_set_directory(&c, n->o.id, atomic_load(&n->directory));
    if (!e) e = node_bootstrap_as(n, &c, 0, why);
    raft_config_fini(&c);
    return e;
}

bool node_wait_ready(struct node *n, unsigned timeout_ms)
{
    struct timespec until;
    int rc = 0;
    bool ready;

    clock_gettime(CLOCK_MONOTONIC, &until);
    until.tv_sec += timeout_ms / 1000;
    until.tv_nsec += (long)(timeout_ms % 1000) * 1000000L;
    if (until.tv_nsec >= 1000000000L) {
        until.tv_sec++;
        until.tv_nsec -= 1000000000L;
    }
    pthread_mutex_lock(&n->lock);
    for (;;) {
        ready = atomic_load(&n->has_leader) &&
                (!atomic_load(&n->is_leader) || atomic_load(&n->caught_up));
        if (ready || rc != 0 || atomic_load(&n->failed)) break;
        rc = pthread_cond_timedwait(&n->lock_changed, &n->lock, &until);
    }
    pthread_mutex_unlock(&n->lock);
    return ready;
}

/* --- closing ---------------------------------------------------------------------- */

static void node_deliver_stop(struct mail *m, void *node)
{
    struct node *n = node;

    (void)m;
    member_stop(n->member, ERR_CLOSED, "store not open");
    calls_handed_over(n, ERR_CLOSED, "store not open");
    room_handed_over(&n->room, true);
    calls_changes_fail(n);
}

/* The order matters.  The node thread feeds the others, so it ends first.  A reader may
 * still wait for what it posted to it (a load's chunk), and what is in the box may still
 * want a reader: so the box is closed and emptied between the two. */
bool node_stop(struct node *n)
{
    struct mail stop = {.deliver = node_deliver_stop};
    bool ran;

    if (!n->started) return !n->reads_on;
    n->started = false;
    atomic_store(&n->open, false);
    scrub_stop(n->scrub);
    snapshots_hurry(n->snapshots);
    ran = loop_end(n->loop, &stop);
    node_stop_wal(n); /* what it has been given is still written and synced */
    db_give_up(n->db);
    lane_stop(n->apply_lane);
    mailbox_close(n->questions);
    node_deliver_all(n, mailbox_take(n->questions));
    /* Frees what came back; calls that came too late are refused. */
    node_deliver_all(n, loop_close(n->loop));
    member_flush(n->member, node_now_ms(n));
    node_run_own_jobs(n);
    n->reads_on = !readers_stop(n->readers);
    if (n->reads_on) db_end_reads(n->db); /* they would be in the snapshot's way */
    snapshots_stop(n->snapshots);
    if (ran && !atomic_load(&n->failed)) snapshots_take_last(n->snapshots);
    return !n->reads_on;
}

void node_free(struct node *n)
{
    if (n == NULL || !node_stop(n)) return; /* rather lose the memory */
    scrub_free(n->scrub);
    readers_free(n->readers);
    turns_fini(&n->backups);
    turns_fini(&n->loads);
    net_server_free(n->server); /* tells snapshots that what it receives is gone */
    snapshots_free(n->snapshots);
    snapshot_store_close(n->store);
    heal_free(n->heal);
    maintenance_free(n->maintenance);
    peers_free(n->peers);
    sharing_free(n->sharing);
    net_free(n->net);
    keyring_free(n->keyring);
    member_free(n->member);
    raft_free(n->raft);
    applier_free(n->applier);
    db_close(n->db);
    blame_close(n->blame);
    wal_close(n->wal);
    loop_free(n->loop);
    mailbox_free(n->questions);
    lane_free(n->wal_lane);
    lane_free(n->apply_lane);
    free(n->view.members);
    arena_fini(&n->names);
    pthread_cond_destroy(&n->lock_changed);
    pthread_mutex_destroy(&n->lock);
    free(n);
}

/* --- for core/membership and core/request ------------------------------------------ */

struct event_base *node_base(struct node *n)
{
    return loop_base(n->loop);
}

bool node_wants_to_vote(const struct node *n)
{
    return !n->o.non_voter;
}

struct net *node_net(struct node *n)
{
    return n->net;
}

struct net_server *node_server(struct node *n)
{
    return n->server;
}

const uint8_t *node_public_key(const struct node *n)
{
    return n->keyring ? keyring_public(n->keyring) : NULL;
}

enum err node_give_secret(struct node *n, const char *id, bool votes, bool bound,
                          const void *key, size_t key_len, uint8_t **out, size_t *len)
{
    return keyring_give(n->keyring, id, votes, bound, key, key_len, out, len);
}

enum err node_take_secret(struct node *n, const void *sealed, size_t len, struct why *why)
{
    return sharing_take(n->sharing, sealed, len, why);
}

bool node_may_vote(struct node *n, const char *id)
{
    return n->peers == NULL || sharing_may_vote(n->sharing, id);
}

uint64_t node_now_ms(const struct node *n)
{
    return clock_mono_ns(n->o.clock) / 1000000;
}

const char *node_scratch_dir(const struct node *n)
{
    return n->scratch_dir;
}

bool node_hears_leader(const struct node *n)
{
    return node_now_ms(n) - atomic_load(&n->last_contact_ms) <= n->o.heartbeat_ms / 2;
}

void node_on_leader(struct node *n, void (*on_leader)(void *arg), void *arg)
{
    n->on_leader = on_leader;
    n->on_leader_arg = arg;
}

bool node_leader(struct node *n, char *id, size_t id_size, char *addr, size_t addr_size)
{
    pthread_mutex_lock(&n->lock);
    snprintf(id, id_size, "%s", n->leader_id);
    snprintf(addr, addr_size, "%s", n->leader_addr);
    pthread_mutex_unlock(&n->lock);
    return id[0] != '\0';
}

enum err node_members(struct node *n, struct raft_config *out)
{
    enum err e;

    raft_config_init(out);
    pthread_mutex_lock(&n->lock);
    e = raft_config_copy(out, &(struct raft_config){.members = n->view.members,
                                                    .n = n->view.n,
                                                    .index = n->view.index});
    pthread_mutex_unlock(&n->lock);
    if (e) raft_config_fini(out);
    return e;
}

void node_progress(struct node *n, struct node_progress *out)
{
    memset(out, 0, sizeof *out);
    out->term = atomic_load(&n->term);
    out->commit_index = atomic_load(&n->commit);
    out->last_index = atomic_load(&n->last_index);
    out->cluster_id = atomic_load(&n->cluster_id);
    out->directory = atomic_load(&n->directory);
    applier_progress(n->applier, &out->applied_index, &out->effect_hash);
    out->leader = atomic_load(&n->is_leader);
    out->caught_up = atomic_load(&n->caught_up);
    out->replaced = atomic_load(&n->replaced);
    out->filled = node_is_filled(n);
    pthread_mutex_lock(&n->lock);
    for (size_t i = 0; i < n->view.n && !out->replaced; i++) {
        if (strcmp(n->view.members[i].id, n->o.id) != 0) continue;
        out->member = true;
        out->voter = n->view.members[i].voter;
        out->moved = strcmp(n->view.members[i].addr, n->o.raft_addr) != 0 ||
                     raft_is_heir(n->view.members[i].directory, out->directory);
    }
    pthread_mutex_unlock(&n->lock);
}

void node_each_peer(struct node *n, void (*each)(void *arg, const struct node_peer *p),
                    void *arg)
{
    struct raft_peer_view v;
    uint64_t now = node_now_ms(n);

    for (size_t i = 0; raft_peer(n->raft, i, &v); i++) {
        struct node_peer p = {
            .id = v.id, .addr = v.addr, .voter = v.voter, .match = v.match};

        p.silent_ms = UINT64_MAX;
        if (v.last_contact_ms)
            p.silent_ms = now > v.last_contact_ms ? now - v.last_contact_ms : 0;
        each(arg, &p);
    }
}

bool node_has_leader(const struct node *n)
{
    return atomic_load(&n->open) && atomic_load(&n->has_leader);
}

bool node_had_leader(const struct node *n)
{
    uint64_t lost = atomic_load(&n->leader_lost_ms);

    return atomic_load(&n->open) && lost > 0 && node_now_ms(n) < lost + LATELY_MS;
}

bool node_is_leader(const struct node *n)
{
    return atomic_load(&n->is_leader);
}
