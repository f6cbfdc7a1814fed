/* SPDX-License-Identifier: MIT */
/*
 * Handing leadership over (dissertation, 3.10): stop taking proposals, bring the
 * successor up to date, tell it to campaign at once.  If that makes no progress for an
 * election timeout, carry on as before.
 *
 * A campaign raises the term, which deposes the leader even after it has cancelled the
 * transfer. So TIMEOUT_NOW expires before the transfer does.
 */
#include <string.h>

#include "core/raft/consensus/internal.h"

enum { LAG_MARGIN_MS = 250 }; /* a smaller difference between backlogs is noise */

bool transfer_active(const struct raft *r)
{
    return r->transfer.to[0] != 0;
}

bool raft_is_handed_over(const struct raft *r)
{
    return r->term > 0 && r->transfer_term == r->term;
}

/* The voter that would need the least; among equals, the one that was heard last. */
static struct progress *transfer_best(struct raft *r)
{
    struct progress *best = NULL;

    for (size_t i = 0; i < r->peers.n; i++) {
        struct progress *p = &r->peers.at[i];
        if (!p->voter) continue;
        if (!best || p->match > best->match ||
            (p->match == best->match && p->contact_ms > best->contact_ms))
            best = p;
    }
    return best;
}

static bool transfer_is_fitter(const struct raft_fitness *a, const struct raft_fitness *b)
{
    const bool fit = a->health != RAFT_UNFIT;

    if (fit != (b->health != RAFT_UNFIT)) return fit;
    if (raft_lags_behind(b, a, LAG_MARGIN_MS)) return true;
    return fit && a->priority > b->priority && !raft_lags_behind(a, b, LAG_MARGIN_MS);
}

/* Of the voters that could take over at once, the fittest. */
static struct progress *transfer_preferred(struct raft *r)
{
    struct progress *best = transfer_best(r);

    for (size_t i = 0; best && i < r->peers.n; i++) {
        struct progress *p = &r->peers.at[i];

        if (p->voter && progress_is_current(r, p) &&
            transfer_is_fitter(&p->fitness, &best->fitness))
            best = p;
    }
    return best;
}

enum err transfer_start(struct raft *r, const char *to)
{
    struct progress *p;

    if (r->role != RAFT_LEADER) return ERR_NOT_LEADER;
    if (transfer_active(r)) return ERR_TRANSFER;
    if (to && strcmp(to, r->id) == 0) return ERR_INVALID;
    p = to ? progress_find(r, to) : transfer_preferred(r);
    if (!p) return ERR_NOT_FOUND;
    if (!p->voter) return ERR_INVALID;
    raft_copy_id(r->transfer.to, p->id);
    r->transfer.deadline_ms = r->now_ms + r->o.election_ms;
    r->transfer.match = p->match;
    r->transfer.told_ms = 0;
    trace(r, TRACE_TRANSFER, p->id, r->term, p->match);
    return ERR_OK;
}

void transfer_end(struct raft *r, bool done)
{
    trace(r, TRACE_TRANSFER_ENDED, r->transfer.to, done, r->term);
    r->fx->transfer = done ? RAFT_TRANSFER_DONE : RAFT_TRANSFER_FAILED;
    r->transfer.to[0] = 0;
}

/* Writes that have not committed would get an unknown outcome. A quorum may be unable to
 * commit and yet able to elect, so only the first half of the time is spent on that. */
static bool transfer_awaits_commit(const struct raft *r)
{
    if (r->leases.blocks) return true;
    return r->commit < r->log.last && !r->transfer.told_ms &&
           r->now_ms + r->o.election_ms / 2 < r->transfer.deadline_ms &&
           !raft_mutated(RAFT_MUT_TRANSFER_UNCOMMITTED);
}

/* The successor's clock has advanced further than this assumes, by the delay of its last
 * response. That leaves as much time for its vote request. */
static void transfer_send_timeout_now(struct raft *r, const struct progress *p)
{
    struct raft_message *m = raft_post(r, &r->now, RAFT_MSG_TIMEOUT_NOW, p->id);

    if (m && p->clock_ms)
        m->expires_ms = p->clock_ms + (r->transfer.start_by_ms - p->clock_heard_ms);
}

void transfer_settle(struct raft *r)
{
    struct progress *p;

    if (!transfer_active(r)) return;
    p = progress_find(r, r->transfer.to);
    if (!p || !p->voter || r->now_ms >= r->transfer.deadline_ms) {
        transfer_end(r, false);
        return;
    }
    if (p->match > r->transfer.match)
        r->transfer.deadline_ms = r->now_ms + r->o.election_ms;
    r->transfer.match = p->match;
    if (p->match < r->log.last || transfer_awaits_commit(r)) return;
    if (r->transfer.told_ms > 0 && r->now_ms - r->transfer.told_ms < r->interval_ms)
        return;
    if (!r->transfer.told_ms) {
        r->transfer.start_by_ms = r->now_ms + r->o.election_ms;
        /* The successor syncs its vote before it requests ours. */
        r->transfer.deadline_ms = r->transfer.start_by_ms + p->fitness.sync_ms;
    }
    transfer_send_timeout_now(r, p);
    r->transfer.told_ms = r->now_ms > 0 ? r->now_ms : 1;
}

void transfer_farewell(struct raft *r)
{
    struct progress *p = transfer_preferred(r);

    if (p && p->match < r->log.last) p = transfer_best(r);
    if (p && p->match == r->log.last) raft_post(r, &r->now, RAFT_MSG_TIMEOUT_NOW, p->id);
}

void transfer_on_timeout_now(struct raft *r, const struct raft_message *m)
{
    if (r->role != RAFT_FOLLOWER || strcmp(r->leader, m->from) != 0) return;
    if (!member_votes(r) || r->reluctant || raft_owes(r)) return;
    if (m->expires_ms && r->now_ms >= m->expires_ms &&
        !raft_mutated(RAFT_MUT_TRANSFER_NEVER_EXPIRES))
        return;
    trace(r, TRACE_TIMEOUT_NOW, m->from, r->term, 0);
    election_campaign(r, true);
}
