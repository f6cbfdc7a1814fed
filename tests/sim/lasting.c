/* SPDX-License-Identifier: MIT */
/*
 * Progress under a lasting fault. The members restart with the default settings, one fault stays
 * for good, and clients keep writing and reading at any member. All members are connected, so:
 *
 * - The leader stays, except for one handover from a slow disk or to a higher priority.
 * - No request fails.
 * - Each request ends within a bound that follows from the links and disks of the fastest
 *   majority. During the grace period before a handover, the leader's disk counts too.
 */
#include <string.h>
#include <sys/param.h>

#include "tests/sim/backlog.h"
#include "tests/sim/links.h"
#include "tests/sim/sim.h"

enum {
    FAST_KBIT = 1000000,
    FAST_SYNC_MS = 1,
    SLOW_SYNC_MS = 800,
    LARGE_MS = 2200, /* to transmit a large write: longer than any election timeout */
    GAP_MS = 250,    /* at most, between two requests */
    START_MS = 20000,
    GRACE_MS = 10000, /* for a handover */
    SETTLE_MS = 2000, /* the rest of the grace period, once it has happened */
    STEADY_MS = 3000,
    /* For the client's own link, the apply thread, late timers and turns on a link. */
    SLACK_US = 15 * MS,
    HEARTBEAT_INTERVAL_US = 167 * MS
};

enum slow_disks { SLOW_NONE, SLOW_LEADER, SLOW_FOLLOWER, SLOW_ALL };

struct fault {
    const char *name;
    uint32_t round_trip_ms[3]; /* a seed draws one of each; a scenario takes the first */
    uint32_t kbit_per_s[3];    /* 0: FAST_KBIT, and no large writes */
    enum slow_disks slow;
    bool priorities;
};

static const struct fault faults[] = {
    {"thin-links", {20, 2, 80}, .kbit_per_s = {2000, 1000, 3000}},
    {"long-round-trip", {400, 400, 250}, .slow = SLOW_NONE},
    {"slow-leader", {2, 2, 20}, .slow = SLOW_LEADER},
    {"slow-follower", {2, 2, 20}, .slow = SLOW_FOLLOWER},
    {"slow-disks", {2, 2, 20}, .slow = SLOW_ALL},
    {"priorities", {2, 80, 400}, .priorities = true},
    {"slow-preferred", {2, 2, 20}, .slow = SLOW_LEADER, .priorities = true},
};
enum { FAULTS = sizeof faults / sizeof *faults };

/* It has its own clients and checks (backlog.c). */
static const struct fault backlog = {"backlog", {2, 20, 80}, .slow = SLOW_NONE};

struct stage {
    struct sim *w;
    const struct fault *fault;
    struct host *members[HOSTS];
    const struct host *successor; /* of the first leader */
    size_t n_members;
    uint64_t elections; /* of the run, when the fault began */
    bool may_hand_over;
    uint64_t grace_end;
    size_t large_bytes;     /* 0: all writes are small */
    const struct op *large; /* the last of them; one is open at a time */
    size_t checked; /* sim.ops before this one have ended, or are not the stage's */
};

static uint32_t draw(struct sim *w, const uint32_t of[3])
{
    return of[w->story ? 0 : sim_below(w, 3)];
}

static bool is_voter(const struct host *h)
{
    const struct raft_member *m = raft_config_find(raft_config(h->raft), h->id);

    return m && m->voter;
}

/* --- the bounds ---------------------------------------------------------------- */

/* The slowest disk of the fastest majority. */
static uint64_t majority_sync_us(const struct stage *s)
{
    uint64_t best = UINT64_MAX;

    for (size_t i = 0; i < s->n_members; i++) {
        const uint64_t sync_us = s->members[i]->sync_us;
        size_t voters = 0, as_fast = 0;

        for (size_t k = 0; k < s->n_members; k++) {
            voters += is_voter(s->members[k]);
            as_fast += is_voter(s->members[k]) && s->members[k]->sync_us <= sync_us;
        }
        if (as_fast > voters / 2) best = MIN(best, sync_us);
    }
    return best;
}

/* A write also waits for each holder of a read lease. */
static uint64_t awaited_sync_us(const struct stage *s, bool in_grace)
{
    uint64_t sync_us = majority_sync_us(s);

    for (size_t i = 0; i < s->n_members; i++)
        if (in_grace || s->members[i]->node->o.read_lease_ms)
            sync_us = MAX(sync_us, s->members[i]->sync_us);
    return sync_us;
}

static uint64_t bound_us(const struct stage *s, const struct op *o)
{
    const bool in_grace = o->begun < s->grace_end;
    const uint64_t round_trip_us = links_round_trip_us(s->w);
    /* It is forwarded, then replicated or confirmed. Its sync waits for the one under way. */
    uint64_t bound = SLACK_US + 2 * round_trip_us + 2 * awaited_sync_us(s, in_grace);

    /* It may be the first that its host forwards on that connection. */
    if (o->state == OP_OPEN || o->host->connected_at > o->begun)
        bound += LINK_DIAL_TRIPS * round_trip_us;
    /* A read waits for the round under way, or for the next heartbeat. */
    if (o->kind == OP_READ) bound += MIN(round_trip_us, HEARTBEAT_INTERVAL_US);
    /* A holder first waits for the commit of its log, which may arrive with a heartbeat. */
    if (s->w->c.read_leases && o->kind == OP_READ) bound += HEARTBEAT_INTERVAL_US;
    /* Pending writes end, the successor is told and elected, and the host dials it too.
     * The successor sends a member no writes until that has synced its first entry. */
    if (in_grace)
        bound +=
            (4 + LINK_DIAL_TRIPS) * round_trip_us + awaited_sync_us(s, false) + 100 * MS;
    /* With another meter, it first commits a verdict on the entries that it has inherited. */
    if (in_grace && cancels_mixes_meters(s->w))
        bound += round_trip_us + awaited_sync_us(s, false);
    if (s->large_bytes == 0) return bound;
    /* Heartbeats and other requests take up to a quarter of a link. */
    const uint64_t large_us = links_transfer_us(s->w, s->large_bytes) * 4 / 3;

    /* Each crossing of a link waits for the other connections' turns. A small write waits for
     * one large entry before it in the log, but a read does not. */
    bound += 4 * 2 * LINK_TURN_US;
    return bound + (o->kind == OP_READ ? 0 : o->pad > s->large_bytes ? 2 : 1) * large_us;
}

/* --- the checks ---------------------------------------------------------------- */

static void check_request(const struct stage *s, const struct op *o)
{
    const char *kind = o->kind == OP_READ ? "read" : "write";
    const uint64_t took_us = (o->state == OP_OPEN ? s->w->now : o->ended) - o->begun;

    if (o->state != OP_OPEN && o->state != OP_DONE)
        sim_violated(s->w, "%s: %s %" PRIu64 " fails on %s: %s", s->fault->name, kind,
                     o->id, o->host->id, o->text);
    else if (took_us > bound_us(s, o))
        sim_violated(s->w, "%s: %s %" PRIu64 " on %s takes longer than %" PRIu64 " ms",
                     s->fault->name, kind, o->id, o->host->id, bound_us(s, o) / MS);
}

/* The preferred voter may have been unable to take over at first, as while it awaited a verdict of
 * the slow leader. A successor that then hands over to it makes no needless change. */
static void excuse_second_handover(struct stage *s)
{
    const struct host *leader = sim_leader(s->w);
    const uint64_t elections = s->w->stats.elections - s->elections;

    if (leader == NULL || !s->may_hand_over) return;
    if (elections == 1) s->successor = leader;
    if (elections == 2 && s->successor && leader->priority > s->successor->priority &&
        leader->sync_us <= majority_sync_us(s)) {
        s->elections++;
        s->successor = leader;
    }
}

static void check_progress(struct stage *s)
{
    struct sim *w = s->w;

    for (size_t i = 0; i < s->n_members; i++)
        if (!s->members[i]->up)
            sim_violated(w, "%s: %s has exited", s->fault->name, s->members[i]->id);
        else if (w->meters &&
                 raft_fitness(s->members[i]->raft)->backlog_ms > SLOW_SYNC_MS / 2)
            sim_violated(w, "%s reports its wait for a verdict as a backlog",
                         s->members[i]->id);
    excuse_second_handover(s);
    if (w->stats.elections - s->elections > s->may_hand_over ||
        (!s->may_hand_over && sim_leader(w) == NULL))
        sim_violated(w, "%s: a needless change of leader", s->fault->name);
    if (w->stats.elections > s->elections)
        s->grace_end = MIN(s->grace_end, w->now + SETTLE_MS * MS);
    for (size_t i = s->checked; i < w->n_ops && !w->violation[0]; i++) {
        check_request(s, w->ops[i]);
        if (i == s->checked && w->ops[i]->state != OP_OPEN) s->checked++;
    }
}

/* No voter with a disk as fast as the majority's has a higher priority than the leader. */
static void check_preferred(const struct stage *s)
{
    const struct host *leader = sim_leader(s->w);

    for (size_t i = 0; leader && i < s->n_members; i++) {
        const struct host *h = s->members[i];

        if (is_voter(h) && h->priority > leader->priority &&
            h->sync_us <= majority_sync_us(s))
            sim_violated(s->w, "%s: %s leads, but %s has a higher priority",
                         s->fault->name, leader->id, h->id);
    }
}

/* --- the stage ----------------------------------------------------------------- */

/* Other hosts stay down, because a host that starts asks to join. */
static void restart_members(struct stage *s)
{
    struct sim *w = s->w;
    const struct raft_config *c = raft_config(sim_leader(w)->raft);

    for (; s->n_members < c->n; s->n_members++) {
        s->members[s->n_members] = host_find(w, c->members[s->n_members].id);
        s->members[s->n_members]->non_voter = !c->members[s->n_members].voter;
    }
    for (struct host *h = w->hosts; h < w->hosts + HOSTS; h++) {
        if (h->up) host_end(h, HOST_KILL);
        h->member_of_story = false;
    }
    w->c = (struct character){.defaults = true,
                              .delay_us = 500,
                              .sync_us = FAST_SYNC_MS * MS,
                              .apply_us = 500,
                              .skew_ppm = 100,
                              .segment_bytes = 128 << 10,
                              .foreign_keys = w->c.foreign_keys,
                              .transactions = w->c.transactions,
                              .read_leases = w->c.read_leases};
    w->candidate = NULL;
    links_shape(w, draw(w, s->fault->round_trip_ms), FAST_KBIT);
    for (size_t i = 0; i < s->n_members && !w->violation[0]; i++) {
        struct host *h = s->members[i];

        h->member_of_story = true;
        h->sync_us = FAST_SYNC_MS * MS;
        h->priority = !s->fault->priorities ? 0
                      : w->story            ? h->number
                                            : (int32_t)sim_below(w, 4);
        (void)host_start(h);
    }
}

/* A new listing delays commits by a sync, or by the old lease. No bound includes that.
 * A member needs one if it has restarted with another lease or directory number. */
static bool is_listing_current(const struct host *h)
{
    const struct raft_member *m = raft_config_find(raft_config(h->raft), h->id);

    return m && m->read_lease_ms == h->node->o.read_lease_ms &&
           !raft_is_heir(m->directory, state_identity(h->node->state)->directory);
}

/* Disks turn slow once the preferred voter leads. Otherwise, it takes over under load. */
static bool is_ready(const struct stage *s)
{
    const struct host *leader = sim_leader(s->w);

    if (leader == NULL || !member_caught_up(leader->member)) return false;
    for (size_t i = 0; i < s->n_members; i++) {
        const struct host *h = s->members[i];

        if (!h->up || applier_index(h->applier) < raft_last_index(leader->raft))
            return false;
        if (!is_listing_current(h)) return false;
        if (s->fault->slow && is_voter(h) && h->priority > leader->priority) return false;
    }
    return true;
}

static void begin_fault(struct stage *s)
{
    struct sim *w = s->w;
    const struct fault *f = s->fault;
    const struct host *leader = sim_leader(w);
    const struct host *follower = s->members[s->members[0] == leader];
    const uint32_t kbit_per_s = draw(w, f->kbit_per_s);

    if (kbit_per_s) {
        links_shape(w, (uint32_t)(links_round_trip_us(w) / MS), kbit_per_s);
        s->large_bytes = (size_t)kbit_per_s / 8 * LARGE_MS;
    }
    for (size_t i = 0; i < s->n_members; i++) {
        struct host *h = s->members[i];

        if (f->slow == SLOW_ALL || (f->slow == SLOW_LEADER && h == leader) ||
            (f->slow == SLOW_FOLLOWER && h == follower))
            h->sync_us = SLOW_SYNC_MS * MS;
        s->may_hand_over |= h->priority > leader->priority;
    }
    s->may_hand_over |= leader->sync_us > majority_sync_us(s);
    s->grace_end = w->now + (s->may_hand_over ? GRACE_MS * MS : 0);
    s->elections = w->stats.elections;
    s->checked = w->n_ops;
    sim_say(w, 1, NULL, "%s begins, with a round trip of %" PRIu64 " ms", f->name,
            links_round_trip_us(w) / MS);
}

static void begin_request(struct stage *s)
{
    struct sim *w = s->w;
    struct host *h = s->members[sim_below(w, s->n_members)];
    const bool large = s->large_bytes && (!s->large || s->large->state != OP_OPEN);
    struct op *o = client_begin(
        w, 0, h, large || sim_chance(w, 500) ? OP_APPEND : OP_READ,
        (int)sim_below(w, KEYS),
        sim_chance(w, 700) ? RQLITE__LEVEL__LINEARIZABLE : RQLITE__LEVEL__WEAK);

    o->pad = large ? s->large_bytes + 1 : 10;
    if (large) s->large = o;
}

static void run_stage(struct stage *s, uint64_t steady_ms)
{
    struct sim *w = s->w;
    const uint64_t end = w->now + START_MS * MS;

    restart_members(s);
    while (!w->violation[0] && !is_ready(s)) {
        if (w->now > end) sim_violated(w, "%s: the members do not start", s->fault->name);
        sim_run_until(w, w->now + 50 * MS);
    }
    if (w->violation[0]) return;
    begin_fault(s);
    if (s->fault == &backlog) {
        s->may_hand_over = w->story;
        s->elections += backlog_run(w, s->members, s->n_members);
    }
    while (!w->violation[0]) {
        if (w->now < s->grace_end + steady_ms * MS)
            begin_request(s);
        else if (s->checked == w->n_ops)
            break;
        sim_run_until(w, w->now + sim_below(w, GAP_MS * MS));
        check_progress(s);
    }
    if (!w->violation[0]) check_preferred(s);
    w->stats.lasting++;
}

void lasting_chaos(struct sim *w)
{
    struct stage s = {.w = w, .fault = &faults[sim_below(w, FAULTS)]};

    /* In every seed, the stage would add a third to the cost. */
    if (raft_config(sim_leader(w)->raft)->n < 2) return;
    if (sim_chance(w, 500)) {
        if (sim_chance(w, 800)) return;
        s.fault = &backlog;
    }
    run_stage(&s, STEADY_MS);
    if (w->violation[0]) return;
    for (size_t i = 0; i < s.n_members; i++) s.members[i]->sync_us = 0;
    (void)chaos_converge(w, START_MS);
}

/* The transcript has only the outcome, which does not depend on the timing of requests. */
bool lasting_tell(struct sim *w, const char *name, uint64_t steady_ms)
{
    struct stage s = {.w = w, .fault = faults};
    const int trace = w->trace;

    while (s.fault < faults + FAULTS && strcmp(s.fault->name, name) != 0) s.fault++;
    if (s.fault == faults + FAULTS) s.fault = &backlog;
    if (strcmp(s.fault->name, name) != 0 || !w->set_up || sim_leader(w) == NULL)
        return false;
    w->trace = -1;
    run_stage(&s, steady_ms);
    w->trace = trace;
    if (w->violation[0])
        sim_say(w, 0, NULL, "VIOLATED %s", w->violation);
    else
        sim_say(w, 0, NULL, "%s: all requests end in time, %s", name,
                w->stats.elections > s.elections ? "with one handover"
                                                 : "under one leader");
    return true;
}
