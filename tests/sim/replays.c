/* SPDX-License-Identifier: MIT */
/*
 * Checks the notice of replays (core/fsm/transaction/replays.h), in runs whose transactions set
 * heartbeat.
 *
 * A leader acknowledges such a transaction's write only once it is announced, unless the leader
 * fails to reach a quorum. If it then loses office, its successor must reserve time for replays.
 */
#include "core/node/serve/internal.h"
#include "tests/sim/sim.h"

enum { PROMPT_MS = 400 }; /* less than a leader waits for a quorum */

/* The latest term before this one that has had a leader; 0 if there is none. */
static uint64_t previous_led_term(const struct sim *w, uint64_t term)
{
    while (term % RECOVERED_TERM > 0)
        if (w->leader_of[--term % RECOVERED_TERM]) return term;
    return 0;
}

static void check_successor(struct host *h, const struct replays *r)
{
    struct sim *w = h->w;
    bool reserved =
        replays_are_reserved(r, 0); /* however long the host has paused since */

    if (raft_config(h->raft)->n <= 1) return;
    w->stats.reserved += reserved;
    w->stats.unreserved += !reserved;
    if (!reserved && !w->forked && w->announced_term &&
        w->announced_term == previous_led_term(w, r->led_term))
        sim_violated(w,
                     "%s reserves no time for a transaction of term %" PRIu64
                     " that was announced",
                     h->id, w->announced_term);
}

void replays_check_turn(struct host *h)
{
    struct sim *w = h->w;
    const struct replays *r = &h->node->serve->tx.replays;

    if (!w->c.heartbeats || !r->led_term || w->violation[0]) return;
    if (h->seen.led_term != r->led_term) check_successor(h, r);
    h->seen.led_term = r->led_term;
    if (r->open > 0 && replays_are_announced(r) && r->led_term > w->announced_term)
        w->announced_term = r->led_term;
    else if (r->open == 0 && r->led_term == w->announced_term)
        w->announced_term = 0;
}

void replays_check_acknowledged(struct host *h, uint64_t term, uint64_t since_ms)
{
    const struct replays *r = &h->node->serve->tx.replays;

    if (raft_role(h->raft) != RAFT_LEADER || raft_term(h->raft) != term ||
        host_now_ms(h) > since_ms + PROMPT_MS)
        return;
    if (!replays_are_announced(r))
        sim_violated(h->w, "%s acknowledges a write that it has not announced", h->id);
}
