/* SPDX-License-Identifier: MIT */
/*
 * Fast failover: an election without a timeout when the leader's process has exited.
 *
 * A voter with evidence of the exit forgets the leader and requests pre-votes. The evidence
 * may be wrong. Voters without it still refuse, so only a majority can depose a leader.
 *
 * All voters get the evidence at the same moment. To avoid a split vote, they start in
 * configuration order, and each supports one pre-candidate at a time. A voter with a backlog to
 * apply starts later. It still campaigns, because its log may be the only one that can win.
 *
 * These rules end with the term, on contact with the leader, or when the heartbeat timeout
 * expires. The election timer keeps running as the fallback.
 */
#include <string.h>
#include <sys/param.h>

#include "core/raft/consensus/internal.h"

enum {
    YIELD_MAX_MS = 400,
    STAGGER_MS = 5,  /* between the first requests of consecutive voters */
    RETRY_MS = 20,   /* a voter that refused may have the evidence by then */
    SUPPORT_MS = 100 /* for the supported node to sync its vote and request ours */
};

bool failover_active(const struct raft *r)
{
    return r->failover.term == r->term && r->now_ms < r->failover.until_ms;
}

static uint64_t failover_yield_ms(const struct raft *r)
{
    const uint32_t most_ms = MIN(YIELD_MAX_MS, r->patience_ms / 2);

    return MIN(r->fitness.backlog_ms / 2, most_ms);
}

static void failover_begin(struct raft *r, uint64_t delay_ms, uint64_t until_ms)
{
    r->failover = (struct raft_failover){
        .term = r->term, .until_ms = until_ms, .request_ms = r->now_ms + delay_ms};
}

/* After a quick restart, the followers may not have noticed that their leader exited. */
void failover_on_start(struct raft *r)
{
    bool was_leader =
        strcmp(r->vote, r->id) == 0 && entries_term(&r->log, r->log.last) == r->term;

    if (was_leader && !r->unproven && !member_is_recovered(r))
        failover_begin(r, RETRY_MS, r->now_ms + r->o.heartbeat_ms);
}

/* The number of voters that precede this node, not counting the leader. */
static uint64_t failover_rank(const struct raft *r)
{
    const struct raft_config *c = member_config(r);
    uint64_t rank = 0;

    for (size_t i = 0; i < c->n && strcmp(c->members[i].id, r->id) != 0; i++)
        rank += c->members[i].voter && strcmp(c->members[i].id, r->leader) != 0;
    return rank;
}

void failover_on_peer_exited(struct raft *r, const char *peer)
{
    if (r->role != RAFT_FOLLOWER || strcmp(r->leader, peer) != 0) return;
    if (!member_votes(r) || !election_hears_leader(r)) return;
    trace(r, TRACE_LEADER_EXITED, peer, r->term, 0);
    failover_begin(r, failover_rank(r) * STAGGER_MS + failover_yield_ms(r),
                   r->contact_ms + r->patience_ms);
    election_follow(r, r->term, "");
}

/* A node that wants a later term does not lead this one. A copy of its data directory has
 * the same ID, but proves nothing about the original. */
void failover_on_pre_vote(struct raft *r, const struct raft_message *m)
{
    const struct raft_member *sender = raft_config_find(member_config(r), m->from);

    if (m->term > r->term && sender && sender->directory == m->directory)
        failover_on_peer_exited(r, m->from);
}

bool failover_support(struct raft *r, const struct raft_message *m)
{
    struct raft_failover *f = &r->failover;
    bool same_log = m->last_index == r->log.last &&
                    m->last_term == entries_term(&r->log, r->log.last);

    if (!failover_active(r)) return true;
    if (f->supported[0] && strcmp(f->supported, m->from) != 0) return false;
    if (r->role == RAFT_PRE_CANDIDATE && same_log && strcmp(r->id, m->from) < 0)
        return false;
    r->role = RAFT_FOLLOWER;
    raft_copy_id(f->supported, m->from);
    f->request_ms = r->now_ms + SUPPORT_MS + failover_yield_ms(r);
    return true;
}

uint64_t failover_deadline_ms(const struct raft *r)
{
    bool sooner = failover_active(r) && r->failover.request_ms < r->timer_ms;

    return sooner ? r->failover.request_ms : r->timer_ms;
}

void failover_settle(struct raft *r)
{
    if (!failover_active(r) || r->now_ms < r->failover.request_ms) return;
    r->failover.supported[0] = '\0';
    r->failover.request_ms = r->now_ms + RETRY_MS;
    if (member_may_campaign(r) && !r->reluctant)
        election_request_pre_votes(r);
    else
        r->role = RAFT_FOLLOWER;
}
