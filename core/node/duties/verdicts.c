/* SPDX-License-Identifier: MIT */
#include "core/node/duties/verdicts.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "core/base/clock.h"
#include "core/base/list.h"
#include "core/base/logger.h"
#include "core/base/mutation.h"
#include "core/fsm/apply/statements.h"
#include "core/fsm/request/key.h"
#include "core/fsm/transaction/record.h"
#include "core/net/rpc/loop.h"
#include "core/node/replica/member.h"
#include "core/node/schedule/schedule.h"

enum { POLL_MS = 20 }; /* for a cancel, while a statement is held */

struct verdicts {
    struct verdicts_options o;
    _Atomic uint64_t cancelled; /* the index of the entry to stop */
    uint64_t awaited;           /* an applied entry at which a follower waits; 0: none */
    struct verdict proposed;    /* the latest one, in this term: */
    uint64_t term;
    uint64_t run, run_since_ms; /* of the held statement, and when it was first seen */
    struct mail wake;
    atomic_bool wakes; /* that mail is in flight */
};

static void verdicts_deliver_wake(struct mail *m, void *host)
{
    struct verdicts *vs = LIST_ITEM(m, struct verdicts, wake);

    (void)host;
    atomic_store(&vs->wakes, false);
    if (!mutation_made(NODE_MUT_WAKE_UP_MISSED))
        schedule_wake(vs->o.schedule, verdicts_run);
}

/* Apply thread. */
static void verdicts_on_hold(void *verdicts)
{
    struct verdicts *vs = verdicts;

    if (atomic_exchange(&vs->wakes, true)) return;
    vs->wake.deliver = verdicts_deliver_wake;
    (void)!loop_post(vs->o.loop, &vs->wake); /* or it is closed */
}

struct verdicts *verdicts_new(const struct verdicts_options *o)
{
    struct verdicts *vs = calloc(1, sizeof *vs);

    if (!vs) return NULL;
    vs->o = *o;
    o->table->on_hold = verdicts_on_hold;
    o->table->arg = vs;
    return vs;
}

static bool verdicts_is_interrupted(const void *request)
{
    return request_is_interrupted(request);
}

/* Copies the held statement, and returns whether its entry was cancelled. */
static bool verdicts_look(struct verdicts *vs, struct held_statement *out)
{
    return verdict_table_look(vs->o.table, out, verdicts_is_interrupted) ||
           (out->index && atomic_load(&vs->cancelled) == out->index);
}

static void verdicts_propose(struct verdicts *vs, struct verdict v, uint64_t now_ms)
{
    if (verdict_table_poll(vs->o.table, &v) != VERDICT_PENDING) return;
    if (vs->term == raft_term(vs->o.raft) && verdict_covers(&vs->proposed, &v)) return;
    if (member_propose_verdict(vs->o.member, v, now_ms)) return;
    vs->proposed = v;
    vs->term = raft_term(vs->o.raft);
    if (v.stop)
        logger_info(vs->o.logger, "store", "cancelling the write at index %" PRIu64 "%s",
                    v.index, v.stop & VERDICT_TIMEOUT ? " for its db_timeout" : "");
}

/* The time counts from the first hold, so a write never gets less than it asked for. */
static bool verdicts_is_overdue(struct verdicts *vs, const struct held_statement *h,
                                uint64_t now_ms)
{
    if (vs->run != h->run) vs->run_since_ms = now_ms;
    vs->run = h->run;
    return h->overdrawn_steps &&
           now_ms - vs->run_since_ms >= h->overdrawn_steps / REQUEST_STEPS_PER_MS;
}

/* The entries of one term have one meter. */
static uint64_t verdicts_last_of_term(const struct raft *r, uint64_t index)
{
    const uint64_t term = raft_term_of(r, index);

    while (term && index < raft_last_index(r) && raft_term_of(r, index + 1) == term)
        index++;
    return index;
}

static void verdicts_decide(struct verdicts *vs, uint64_t now_ms)
{
    struct held_statement h;
    /* An entry of another meter may have been short there, and acknowledged. */
    bool cancelled = verdicts_look(vs, &h) && !h.foreign;
    bool stops = verdicts_is_overdue(vs, &h, now_ms) || cancelled;
    uint32_t stop = (h.statement + h.slow_undo) | (cancelled ? 0 : VERDICT_TIMEOUT);

    /* Each would get GO, at the cost of a round trip. */
    if (h.foreign && raft_term_of(vs->o.raft, h.index) < raft_term(vs->o.raft))
        h.index = verdicts_last_of_term(vs->o.raft, h.index);
    if (h.finished || (stops && !h.slow_undo))
        verdicts_propose(vs, (struct verdict){h.index, h.statement, stops ? stop : 0},
                         now_ms);
}

/* One GO releases the follower from every entry that the leader has applied. */
static void verdicts_release_follower(struct verdicts *vs, uint64_t now_ms)
{
    struct verdict awaited = {vs->awaited, VERDICT_WHOLE_ENTRY, 0};

    if (verdict_table_poll(vs->o.table, &awaited) == VERDICT_PENDING)
        verdicts_propose(
            vs, (struct verdict){applier_index(vs->o.applier), VERDICT_WHOLE_ENTRY, 0},
            now_ms);
}

uint64_t verdicts_run(void *verdicts, uint64_t now_ms)
{
    struct verdicts *vs = verdicts;
    bool holds = atomic_load(&vs->o.table->holds);

    if (holds) member_seek_verdict(vs->o.member);
    if (raft_role(vs->o.raft) == RAFT_LEADER) {
        if (vs->awaited) verdicts_release_follower(vs, now_ms);
        if (holds) verdicts_decide(vs, now_ms);
    }
    vs->awaited = 0;
    return holds ? now_ms + POLL_MS : SCHEDULE_NEVER;
}

void verdicts_seal(void *verdicts, struct raft_message *messages, size_t count)
{
    struct verdicts *vs = verdicts;
    struct held_statement h;

    if (!atomic_load(&vs->o.table->holds)) return;
    bool cancelled = verdicts_look(vs, &h);
    bool waits = h.finished && verdict_table_is_pending(vs->o.table) &&
                 member_handed_over(vs->o.member) >= raft_commit(vs->o.raft);

    for (struct raft_message *m = messages; m < messages + count; m++) {
        if (m->type != RAFT_MSG_APPEND_REPLY) continue;
        m->awaited = waits ? h.index : 0;
        m->cancelled = cancelled ? h.index : 0;
    }
}

void verdicts_receive(void *verdicts, const struct raft_message *m)
{
    struct verdicts *vs = verdicts;

    if ((!m->awaited && !m->cancelled) || !m->accepted ||
        m->term != raft_term(vs->o.raft))
        return;
    const struct raft_member *from = raft_config_find(raft_config(vs->o.raft), m->from);

    if (m->awaited > vs->awaited && m->awaited <= applier_index(vs->o.applier)) {
        vs->awaited = m->awaited;
        schedule_wake(vs->o.schedule, verdicts_run);
    }
    if (m->cancelled && from && from->voter) (void)verdicts_cancel(vs, m->cancelled);
}

bool verdicts_running(struct verdicts *vs, struct long_write *out)
{
    struct held_statement h;

    (void)verdict_table_look(vs->o.table, &h, NULL);
    *out = (struct long_write){.index = h.index,
                               .elapsed_ms = clock_coarse_ms() - h.begun_ms,
                               .request = h.request};
    memcpy(out->user, h.user, sizeof out->user);
    memcpy(out->sql, h.sql, sizeof out->sql);
    return h.index && !h.foreign;
}

bool verdicts_cancel(struct verdicts *vs, uint64_t index)
{
    struct long_write w;

    if (!verdicts_running(vs, &w) || w.index != index) return false;
    atomic_store(&vs->cancelled, index);
    return true;
}

static uint64_t verdicts_key_hash_of(const struct request *q)
{
    if (q->kind == REQUEST_EXECUTE)
        return statements_key_hash(q->tracking.packed, q->tracking.packed_len);
    if (q->kind != REQUEST_MIXED && q->kind != REQUEST_TRANSACT) return 0;

    const Rqlite__QueryRequest *m = ((const struct request_query *)q)->request;

    return q->kind == REQUEST_TRANSACT
               ? record_key_hash(q->user, m->tx)
               : key_hash(m->once_key.data, m->once_key.len, m->once_serial);
}

void verdicts_cancel_first_attempt(struct verdicts *vs, const struct request *q)
{
    struct long_write w;

    if (!verdicts_running(vs, &w)) return;
    uint64_t running = applier_key_hash(vs->o.applier);

    if (running && running == verdicts_key_hash_of(q)) (void)verdicts_cancel(vs, w.index);
}
