/* SPDX-License-Identifier: MIT */
#include "core/node/duties/placement.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "core/base/fnv.h"
#include "core/base/logger.h"
#include "core/base/mutation.h"
#include "core/node/repair/room.h"
#include "core/node/replica/member.h"
#include "core/node/schedule/schedule.h"
#include "core/node/serve/serve.h"
#include "core/node/startup/options.h"
#include "core/node/state/state.h"
#include "core/node/versions/versions.h"

enum {
    CHECK_MS = 500,       /* between the leader's checks */
    ASSESS_MS = 100,      /* between a follower's */
    APPLY_LAG_MS = 1000,  /* a follower that applies this late is unfit */
    SLOW_SYNCS = 3,       /* this many consecutive syncs must lag a majority, */
    SLOW_FOR_MS = 2000,   /* over at least this time */
    STEADY_MS = 1500,     /* a preferred voter must stay eligible for this long */
    QUIET_WAIT_MS = 2000, /* then it waits for a moment without client state */
    DRAIN_MS = 3000,      /* for a short transaction and two slow syncs */
    PAUSED_CHECK_MS = 10, /* between the leader's checks while it holds requests */
    REMIND_MS = 60000,    /* between log lines about a postponed handover */
    NEARER_MS = 10,       /* smaller differences in round trips are noise */
    BACKOFF_MIN_MS = 5000,
    BACKOFF_SLOW_DISK_MS = 60000,
    BACKOFF_MAX_MS = 600000
};

/* A pause that doubles, unless the previous one ended long ago. */
struct backoff {
    uint64_t length_ms, until_ms;
};

struct placement {
    struct placement_options o;

    /* As a follower. */
    struct raft_fitness fitness; /* as of assessed_ms */
    uint64_t assessed_ms;
    uint64_t due_index, due_ms; /* what had committed then, and is to be applied */
    uint64_t led_term;          /* in which it led or was told to campaign; 0 = none */
    struct backoff hold_down;
    bool was_slow; /* it gave up leadership because of its disk */

    /* As the leader. */
    uint64_t check_ms;
    uint64_t choice,
        choice_ms;           /* a hash of the successor's ID, and since when; 0 = none */
    struct backoff retry;    /* after a transfer, in case it fails */
    uint64_t drain_until_ms; /* new transactions may be held until then */
    struct backoff drain;    /* between such attempts */
    uint64_t remind_ms;
    bool paused; /* by serve_pause() */
};

struct placement *placement_new(const struct placement_options *o)
{
    struct placement *p = calloc(1, sizeof *p);

    if (p) p->o = *o;
    return p;
}

static void placement_back_off(struct backoff *b, uint64_t least_ms, uint64_t now_ms)
{
    if (now_ms >= b->until_ms + BACKOFF_MAX_MS) b->length_ms = 0;
    b->length_ms = MIN(MAX(2 * b->length_ms, least_ms), BACKOFF_MAX_MS);
    b->until_ms = now_ms + b->length_ms;
}

/* --- a follower's report ------------------------------------------------------------ */

static bool placement_is_healthy(struct placement *p, uint64_t now_ms)
{
    if (applier_index(p->o.applier) >= p->due_index) {
        p->due_index = raft_commit(p->o.raft);
        p->due_ms = now_ms;
    }
    return now_ms - p->due_ms < APPLY_LAG_MS && !raft_owes(p->o.raft) &&
           !room_hangs(p->o.room) && !state_holds(p->o.state, NODE_CLOSED) &&
           !state_obstacle(p->o.state, ACCESS_READY);
}

static void placement_assess(struct placement *p, uint64_t now_ms)
{
    const struct raft_disk disk = raft_disk(p->o.raft);
    const bool held_down = (p->led_term || now_ms < p->hold_down.until_ms) &&
                           !mutation_made(NODE_MUT_NO_HOLD_DOWN);

    p->assessed_ms = now_ms;
    p->fitness = (struct raft_fitness){.priority = p->o.node->priority,
                                       .sync_ms = MAX(disk.sync_ms, disk.busy_ms)};
    if (!placement_is_healthy(p, now_ms) || (held_down && p->was_slow))
        p->fitness.health = RAFT_UNFIT;
    else if (held_down)
        p->fitness.health = RAFT_HELD_DOWN;
}

void placement_seal(void *placement, struct raft_message *messages, size_t count)
{
    struct placement *p = placement;

    if (raft_role(p->o.raft) == RAFT_LEADER) return;
    /* Responses follow a message from the leader, so this saves reading the clock. */
    const uint64_t now_ms = raft_last_contact_ms(p->o.raft);

    if (now_ms >= p->assessed_ms + ASSESS_MS) placement_assess(p, now_ms);
    for (size_t i = 0; i < count; i++) messages[i].fitness = p->fitness;
}

/* A campaign that fails, perhaps because this node reaches no majority, counts as a loss. */
void placement_receive(void *placement, const struct raft_message *m)
{
    struct placement *p = placement;

    if (m->type == RAFT_MSG_TIMEOUT_NOW) p->led_term = m->term;
}

static void placement_note_loss(struct placement *p, uint64_t now_ms)
{
    if (!p->led_term || !raft_leader(p->o.raft)[0]) return;
    p->led_term = 0;
    placement_back_off(&p->hold_down, p->was_slow ? BACKOFF_SLOW_DISK_MS : BACKOFF_MIN_MS,
                       now_ms);
}

/* --- the leader's choice ------------------------------------------------------------ */

/* Equal disks differ by up to one sync, since an entry may wait for the previous one. */
static bool placement_is_much_slower(uint64_t sync_ms, uint64_t other_ms)
{
    return sync_ms > 2 * other_ms + RAFT_DISK_LAG_MS;
}

/* Entries that commit without this disk show that a majority is faster. */
static bool placement_disk_lags(const struct raft_disk *disk, uint64_t now_ms)
{
    return disk->lagging_syncs >= SLOW_SYNCS &&
           now_ms - disk->lagging_since_ms >= SLOW_FOR_MS &&
           !mutation_made(NODE_MUT_SLOW_LEADER_STAYS);
}

static bool placement_can_lead(const struct placement *p, const struct raft_peer_view *v)
{
    return v->voter && v->current && v->fitness.health != RAFT_UNFIT &&
           !room_is_full_at(p->o.room, v->id) &&
           !versions_has_newer_sqlite(p->o.versions, v->id);
}

static bool placement_is_faster(const struct raft_peer_view *v,
                                const struct raft_disk *own)
{
    return placement_is_much_slower(own->sync_ms, v->fitness.sync_ms) ||
           mutation_made(NODE_MUT_HANDOVER_TO_EQUAL_DISK);
}

static bool placement_is_preferred(const struct placement *p,
                                   const struct raft_peer_view *v,
                                   const struct raft_disk *own)
{
    if (mutation_made(NODE_MUT_PRIORITY_IGNORED)) return false;
    return v->fitness.priority > p->o.node->priority && v->fitness.health == RAFT_FIT &&
           (!placement_is_much_slower(v->fitness.sync_ms, own->sync_ms) ||
            mutation_made(NODE_MUT_SLOW_DISK_PREFERRED));
}

/* Among equal priorities, the nearest voter. Its ID is NULL if there is none. */
static struct raft_peer_view placement_choose(const struct placement *p,
                                              const struct raft_disk *own, bool lags)
{
    struct raft_peer_view best = {0};
    struct raft_peer_view v;

    for (size_t i = 0; raft_peer(p->o.raft, i, &v); i++) {
        if (!(lags && placement_is_faster(&v, own)) &&
            !placement_is_preferred(p, &v, own))
            continue;
        if (!placement_can_lead(p, &v)) continue;
        if (!best.id || v.fitness.priority > best.fitness.priority ||
            (v.fitness.priority == best.fitness.priority &&
             v.round_trip_ms + NEARER_MS < best.round_trip_ms))
            best = v;
    }
    return best;
}

static bool placement_is_due(struct placement *p, const char *id, bool slow,
                             uint64_t now_ms)
{
    const uint64_t choice = slow ? 1 : fnv_text(FNV_BEGIN, id);

    if (choice != p->choice) p->choice_ms = now_ms + (slow ? 0 : STEADY_MS);
    p->choice = choice;
    return now_ms >= p->choice_ms && now_ms >= p->retry.until_ms;
}

/* If there is no state, new requests are held, so that none appears before the transfer ends. */
static struct client_state placement_survey(struct placement *p)
{
    const struct client_state clients = serve_client_state(p->o.serve);

    if (clients.what) return clients;
    serve_pause(p->o.serve);
    return serve_client_state(p->o.serve);
}

/* An operator has set the priorities, so only a load delays such a handover for long. */
static bool placement_may_interrupt(struct placement *p, uint64_t now_ms)
{
    return now_ms >= p->choice_ms + QUIET_WAIT_MS && !serve_is_loading(p->o.serve);
}

/* Short transactions may always overlap. They end if no new ones begin for a moment. */
static bool placement_drains(struct placement *p, struct client_state clients,
                             uint64_t now_ms)
{
    if (!clients.is_brief) return false;
    if (now_ms >= p->drain.until_ms) {
        p->drain_until_ms = now_ms + DRAIN_MS;
        placement_back_off(&p->drain, BACKOFF_MIN_MS, now_ms);
    }
    return p->drain_until_ms > now_ms;
}

static void placement_remind(struct placement *p, const struct raft_disk *disk,
                             const char *obstacle, uint64_t now_ms)
{
    if (now_ms < p->remind_ms) return;
    p->remind_ms = now_ms + REMIND_MS;
    logger_warn(p->o.node->logger, "store",
                "this node's disk takes %" PRIu32 " ms for a sync, and a majority is "
                "faster, but the leadership transfer waits for %s; to transfer now and "
                "lose that state, run .stepdown in the shell",
                disk->sync_ms, obstacle);
}

/* True: new transactions must stay held. */
static bool placement_check(struct placement *p, uint64_t now_ms)
{
    const struct raft_disk disk = raft_disk(p->o.raft);
    const bool lags = placement_disk_lags(&disk, now_ms);
    const struct raft_peer_view to = placement_choose(p, &disk, lags);
    const bool slow = to.id && lags && placement_is_faster(&to, &disk);

    if (!to.id) p->choice = 0;
    if (!to.id || !placement_is_due(p, to.id, slow, now_ms)) return false;
    const struct client_state clients = placement_survey(p);

    if (clients.what &&
        !(placement_is_preferred(p, &to, &disk) && placement_may_interrupt(p, now_ms))) {
        if (!slow) return false;
        if (placement_drains(p, clients, now_ms)) return true;
        placement_remind(p, &disk, clients.what, now_ms);
        return false;
    }
    if (slow)
        logger_warn(p->o.node->logger, "store",
                    "this node's disk takes %" PRIu32 " ms for a sync, and a majority is "
                    "faster: transferring leadership to node %s",
                    disk.sync_ms, to.id);
    else
        logger_info(p->o.node->logger, "store",
                    "node %s has a higher -raft-priority (%" PRId32
                    ") than this node (%" PRId32 "): transferring leadership to it",
                    to.id, to.fitness.priority, p->o.node->priority);
    p->was_slow = slow;
    placement_back_off(&p->retry, BACKOFF_MIN_MS, now_ms);
    room_displace(p->o.room, to.id);
    return true;
}

uint64_t placement_run(void *placement, uint64_t now_ms)
{
    struct placement *p = placement;
    const struct raft *r = p->o.raft;

    if (raft_role(r) != RAFT_LEADER) {
        placement_note_loss(p, now_ms);
        serve_end_pause(p->o.serve);
        return SCHEDULE_NEVER;
    }
    if (p->led_term != raft_term(r)) {
        p->led_term = raft_term(r);
        p->was_slow = false;
        p->choice = 0;
        p->retry = p->drain = (struct backoff){0};
        p->paused = false;
    }
    const bool has_peers = raft_config_voters(raft_config(r)) > 1;

    if (!has_peers) {
        p->paused = false;
    } else if (now_ms >= p->check_ms) {
        /* Until this disk has a new configuration, no write commits, and a transfer would fail them. */
        const bool stable =
            member_caught_up(p->o.member) && raft_config(r)->index <= raft_commit(r);

        if (!room_is_displacing(p->o.room))
            p->paused = stable && placement_check(p, now_ms);
        p->check_ms = now_ms + (p->paused ? PAUSED_CHECK_MS : CHECK_MS);
    }
    if (p->paused)
        serve_pause(p->o.serve);
    else
        serve_end_pause(p->o.serve);
    return has_peers ? p->check_ms : SCHEDULE_NEVER;
}
