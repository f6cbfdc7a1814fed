/* SPDX-License-Identifier: MIT */
#include "core/node/runtime/verdicts.h"

#include <inttypes.h>
#include <string.h>

#include "core/node/runtime/internal.h"

enum { POLL_MS = 20 }; /* for a cancel, while a statement is held */

static void verdicts_deliver_wake(struct mail *m, void *node)
{
    (void)m;
    atomic_store(&((struct node *)node)->verdicts.wakes, false);
}

static void verdicts_wake(void *node)
{
    struct node *n = node;

    if (!atomic_exchange(&n->verdicts.wakes, true))
        (void)!node_post(n, &n->verdicts.wake, verdicts_deliver_wake);
}

void verdicts_init(struct node *n)
{
    struct verdict_table *t = &n->verdicts.table;

    verdict_table_init(t, raft_snapshot_index(n->raft));
    t->on_hold = verdicts_wake;
    t->arg = n;
}

static bool verdicts_is_interrupted(const void *request)
{
    return request_is_interrupted(request);
}

/* Copies the held statement, and returns whether its entry was cancelled. */
static bool verdicts_look(struct verdicts *vs, struct held_statement *out)
{
    return verdict_table_look(&vs->table, out, verdicts_is_interrupted) ||
           (out->index && atomic_load(&vs->cancelled) == out->index);
}

static void verdicts_propose(struct node *n, struct verdict v)
{
    struct verdicts *vs = &n->verdicts;

    if (verdict_table_poll(&vs->table, &v) != VERDICT_PENDING) return;
    if (vs->term == raft_term(n->raft) && verdict_covers(&vs->proposed, &v)) return;
    if (member_propose_verdict(n->member, v, node_now_ms(n))) return;
    vs->proposed = v;
    vs->term = raft_term(n->raft);
    if (v.stop)
        logger_info(n->o.logger, "store", "cancelling the write at index %" PRIu64 "%s",
                    v.index, v.stop & VERDICT_TIMEOUT ? " for its db_timeout" : "");
}

/* The time counts from the first hold, so a write never gets less than it asked for. */
static bool verdicts_is_overdue(struct node *n, const struct held_statement *h)
{
    struct verdicts *vs = &n->verdicts;

    if (vs->run != h->run) vs->run_since_ms = node_now_ms(n);
    vs->run = h->run;
    return h->overdrawn_steps &&
           node_now_ms(n) - vs->run_since_ms >= h->overdrawn_steps / REQUEST_STEPS_PER_MS;
}

static void verdicts_decide(struct node *n)
{
    struct held_statement h;
    /* An entry of another meter may have been short there, and acknowledged. */
    bool cancelled = verdicts_look(&n->verdicts, &h) && !h.foreign;
    bool stops = verdicts_is_overdue(n, &h) || cancelled;
    uint32_t stop = (h.statement + h.slow_undo) | (cancelled ? 0 : VERDICT_TIMEOUT);

    if (h.finished || (stops && !h.slow_undo))
        verdicts_propose(n, (struct verdict){h.index, h.statement, stops ? stop : 0});
}

/* One GO releases the follower from every entry that the leader has applied. */
static void verdicts_release_follower(struct node *n)
{
    struct verdict awaited = {n->verdicts.awaited, VERDICT_WHOLE_ENTRY, 0};

    if (verdict_table_poll(&n->verdicts.table, &awaited) == VERDICT_PENDING)
        verdicts_propose(
            n, (struct verdict){applier_index(n->applier), VERDICT_WHOLE_ENTRY, 0});
}

void verdicts_tick(struct node *n)
{
    struct verdicts *vs = &n->verdicts;
    bool holds = atomic_load(&vs->table.holds);

    if (!holds && !vs->awaited) return;
    if (holds) member_seek_verdict(n->member);
    if (raft_role(n->raft) == RAFT_LEADER) {
        if (vs->awaited) verdicts_release_follower(n);
        if (holds) verdicts_decide(n);
    }
    vs->awaited = 0;
}

uint64_t verdicts_deadline_ms(const struct node *n)
{
    return atomic_load(&n->verdicts.table.holds) ? node_now_ms(n) + POLL_MS : UINT64_MAX;
}

void verdicts_send(struct node *n, struct raft_message *messages, size_t count)
{
    struct held_statement h;

    if (!atomic_load(&n->verdicts.table.holds)) return;
    bool cancelled = verdicts_look(&n->verdicts, &h);
    bool waits = h.finished && verdict_table_is_pending(&n->verdicts.table) &&
                 member_handed_over(n->member) >= raft_commit(n->raft);

    for (struct raft_message *m = messages; m < messages + count; m++) {
        if (m->type != RAFT_MSG_APPEND_REPLY) continue;
        m->awaited = waits ? h.index : 0;
        m->cancelled = cancelled ? h.index : 0;
    }
}

void verdicts_receive(struct node *n, const struct raft_message *m)
{
    if ((!m->awaited && !m->cancelled) || !m->accepted || m->term != raft_term(n->raft))
        return;
    const struct raft_member *from = raft_config_find(raft_config(n->raft), m->from);

    if (m->awaited > n->verdicts.awaited && m->awaited <= applier_index(n->applier))
        n->verdicts.awaited = m->awaited;
    if (m->cancelled && from && from->voter) (void)verdicts_cancel(n, m->cancelled);
}

bool verdicts_running(struct node *n, struct long_write *out)
{
    struct held_statement h;

    (void)verdict_table_look(&n->verdicts.table, &h, NULL);
    *out = (struct long_write){.index = h.index,
                               .elapsed_ms = clock_coarse_ms() - h.begun_ms,
                               .request = h.request};
    memcpy(out->user, h.user, sizeof out->user);
    memcpy(out->sql, h.sql, sizeof out->sql);
    return h.index && !h.foreign;
}

bool verdicts_cancel(struct node *n, uint64_t index)
{
    struct long_write w;

    if (!verdicts_running(n, &w) || w.index != index) return false;
    atomic_store(&n->verdicts.cancelled, index);
    return true;
}
