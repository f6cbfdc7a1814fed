/* SPDX-License-Identifier: MIT */
/*
 * Who leads.
 *
 *              no leader heard                a majority would vote
 *    FOLLOWER ----------------> PRE_CANDIDATE ----------------------> CANDIDATE
 *     ^ ^ ^                        |    ^                (term + 1)    |    |
 *     | | +--- hears a leader -----+    +--- split, election_ms -------+    |
 *     | |                                              a majority votes,    |
 *     | |                                              our vote is on disk  |
 *     | +--- newer term, no quorum responds, removed -------- LEADER <------+
 *     +--- RAFT_MSG_TIMEOUT_NOW skips PRE_CANDIDATE; so does the only voter
 *
 * While a node hears a leader it refuses to vote, and takes no notice of the candidate's
 * term: a node that was cut off, or removed and not told, cannot depose a leader that
 * works (dissertation, 6.2, 4.2.3, 9.6).
 */
#include <string.h>

#include <sys/param.h>

#include "core/raft/consensus/internal.h"

enum { RECOVERED_PATIENCE = 60 }; /* heartbeat timeouts */

/* Who should not lead lets the others try so often before it campaigns itself: its log
 * may be the only one that can win. */
enum { TIMES_WAIVED = 5 };

/* When elections fail in a row, on machines where answers take longer than that, all wait
 * longer for the next one: twice as long each time. */
enum { GROWTH_MAX = 3 };

static void election_wind_timer(struct raft *r, uint32_t base_ms)
{
    uint32_t failed = r->unled > 1 ? r->unled - 1 : 0;
    uint64_t ms = (uint64_t)base_ms << (failed < GROWTH_MAX ? failed : GROWTH_MAX);

    r->timer_ms = r->now_ms + ms + rand_below(&r->rand, ms);
}

static void election_set_leader(struct raft *r, const char *leader)
{
    if (strcmp(r->leader, leader) == 0) return;
    raft_copy_id(r->leader, leader);
    if (leader[0]) r->heard_unproven[0] = '\0';
    if (leader[0])
        trace(r, TRACE_FOLLOWS, leader, r->term, 0);
    else
        trace(r, TRACE_NO_LEADER, "", r->term, 0);
}

void election_start(struct raft *r)
{
    r->started_ms = r->now_ms;
    trace(r, TRACE_STARTED, "", r->term, r->log.last);
    election_wind_timer(r, r->o.heartbeat_ms);
}

bool election_hears_leader(const struct raft *r)
{
    if (r->role == RAFT_LEADER) return true;
    return r->leader[0] && r->now_ms - r->contact_ms < r->patience_ms;
}

static void election_adopt_term(struct raft *r, uint64_t term)
{
    if (term == r->term) return;
    trace(r, TRACE_TERM, "", term, r->term);
    r->unled = term == r->term + 1 ? r->unled + 1 : 1; /* it may have missed leaders */
    r->term = term;
    r->vote[0] = 0;
    durable_save_hard(r);
}

void election_follow(struct raft *r, uint64_t term, const char *leader)
{
    bool newer = term > r->term;

    election_adopt_term(r, term);
    if (r->role == RAFT_LEADER) {
        if (transfer_active(r)) transfer_end(r, newer && r->transfer.told_ms > 0);
        read_fail_all(r);
        r->noop = 0;
        r->peers.n = 0;
        r->uncommitted_bytes = 0;
    }
    if (r->role != RAFT_FOLLOWER) election_wind_timer(r, r->o.heartbeat_ms);
    r->role = RAFT_FOLLOWER;
    election_set_leader(r, leader);
}

/* What comes first after a silence may have waited in a socket while this node was paused
 * or cut off, and its sender may be long gone. */
static void election_touch(struct raft *r)
{
    uint64_t last = r->contact_ms > r->in_touch_ms ? r->contact_ms : r->in_touch_ms;

    if (last > 0 && r->now_ms - last >= r->patience_ms)
        r->backlog_ms = r->now_ms + r->patience_ms;
    r->contact_ms = r->now_ms;
    if (r->now_ms >= r->backlog_ms) r->in_touch_ms = r->now_ms;
}

void election_heard_leader(struct raft *r, const char *leader, uint64_t leader_ms)
{
    if (r->role != RAFT_FOLLOWER) election_follow(r, r->term, leader);
    election_set_leader(r, leader);
    election_touch(r);
    r->leader_ms = leader_ms;
    r->unled = 0;
    r->waived = 0;
    r->failover.until_ms = 0;
    election_wind_timer(r, r->patience_ms);
    /* As the leader, it would serve nothing during this time anyway. */
    r->timer_ms += MIN(r->fitness.backlog_ms, r->patience_ms);
}

/* One node that was started with much longer timeouts than the others would else keep them
 * from electing a new leader for so long: a majority may need its vote. */
void election_on_leader(struct raft *r, const struct raft_message *m)
{
    bool sooner = m->heartbeat_ms > 0 && m->heartbeat_ms < r->o.heartbeat_ms;

    r->patience_ms = sooner ? m->heartbeat_ms : r->o.heartbeat_ms;
    r->patience_ms += MIN(m->grace_ms, GRACE_ROUND_TRIPS * r->patience_ms);
    election_heard_leader(r, m->from, m->sent_ms);
}

/* Answers are kept by place in the configuration, so a round does not outlive it; and who
 * had no reason to campaign may have one now. */
void election_config_changed(struct raft *r)
{
    if (r->started && r->timer_ms == UINT64_MAX)
        election_wind_timer(r, r->o.heartbeat_ms);
    if (r->role == RAFT_PRE_CANDIDATE || r->role == RAFT_CANDIDATE)
        election_follow(r, r->term, "");
}

/* --- campaigning -------------------------------------------------------------------- */

/* Where our log ends, as voters compare it.  Those who were recovered by hand all end at
 * the same index; who has more is told by the logs that they had. */
static uint64_t election_last_index(const struct raft *r)
{
    return member_is_recovered(r) ? member_config(r)->old_last : r->log.last;
}

/* only: the one voter to ask; NULL = all. */
static void election_ask(struct raft *r, struct raft_outbox *box,
                         enum raft_message_type type, uint64_t term, bool transfer,
                         const char *only)
{
    const struct raft_config *c = member_config(r);

    for (size_t i = 0; i < c->n; i++) {
        struct raft_message *m;
        if (!c->members[i].voter || strcmp(c->members[i].id, r->id) == 0) continue;
        if (only && strcmp(c->members[i].id, only) != 0) continue;
        m = raft_post(r, box, type, c->members[i].id);
        if (!m) return;
        m->term = term;
        m->last_index = election_last_index(r);
        m->last_term = entries_term(&r->log, r->log.last);
        m->transfer = transfer;
    }
}

void election_request_pre_votes(struct raft *r)
{
    r->role = RAFT_PRE_CANDIDATE;
    election_set_leader(r, "");
    memset(r->granted, 0, sizeof r->granted);
    trace(r, TRACE_PRE_CANDIDATE, "", r->term + 1, r->log.last);
    election_ask(r, &r->now, RAFT_MSG_PRE_VOTE, r->term + 1, false, NULL);
}

/* The request may have been lost with the previous connection. */
void election_on_peer_connected(struct raft *r, const char *peer)
{
    if (r->role == RAFT_PRE_CANDIDATE)
        election_ask(r, &r->now, RAFT_MSG_PRE_VOTE, r->term + 1, false, peer);
}

static void election_pre_campaign(struct raft *r)
{
    election_wind_timer(r, r->o.election_ms);
    election_request_pre_votes(r);
}

/* Where old copies of disks are put back, a term may be led a second time, with other entries;
 * and logs are told apart by their terms alone (append.c).  So who may be such a copy leaves
 * some out by chance: the only voter always, others at their first campaign after a start.  Those
 * leave out far fewer than a voter passes over whose log has lost its votes (wal.c). */
static uint64_t election_next_term(struct raft *r)
{
    enum { AMONG_OTHERS = 100 };
    uint32_t most = r->o.term_leap;

    if (!member_alone(r) && most > AMONG_OTHERS) most = AMONG_OTHERS;
    if (most <= 1 || r->log.last <= 1 || (r->campaigned && !member_alone(r)))
        return r->term + 1;
    return r->term + 1 + rand_below(&r->rand, most);
}

/* A vote takes the candidate's sync and then the voter's, either of which may wait for another. */
static uint32_t election_campaign_ms(const struct raft *r)
{
    return MAX(r->o.election_ms, 3 * MIN(raft_disk(r).sync_ms, r->o.election_ms));
}

void election_campaign(struct raft *r, bool transfer)
{
    election_adopt_term(r, election_next_term(r));
    r->campaigned = true;
    if (transfer) r->transfer_term = r->term;
    raft_copy_id(r->vote, r->id);
    r->role = RAFT_CANDIDATE;
    election_set_leader(r, "");
    memset(r->granted, 0, sizeof r->granted);
    r->vote_ticket = durable_save_hard(r);
    election_wind_timer(r, election_campaign_ms(r));
    trace(r, TRACE_CANDIDATE, "", r->term, r->log.last);
    /* After our own sync: the request vouches for our last entry, and a vote given for it
     * must not find us with less after a crash. */
    election_ask(r, &r->after, RAFT_MSG_VOTE, r->term, transfer, NULL);
}

/* After a recovery by hand the one who has most should lead, and what only he has would
 * else be lost: so for a while all are waited for, not only a majority. */
static size_t election_needed(const struct raft *r, size_t voters)
{
    bool patient =
        r->role == RAFT_PRE_CANDIDATE && member_is_recovered(r) &&
        r->now_ms - r->started_ms < (uint64_t)RECOVERED_PATIENCE * r->o.heartbeat_ms;

    return patient ? voters : voters / 2 + 1;
}

static enum raft_grant election_own_grant(const struct raft *r)
{
    if (!member_votes(r)) return GRANT_NONE;
    if (r->role == RAFT_CANDIDATE && r->synced < r->vote_ticket) return GRANT_NONE;
    return r->unproven ? GRANT_UNPROVEN : GRANT_SURE;
}

/* An earlier majority must have a voter in common with this one who remembers it.  If all
 * vote, there is nobody else to ask. */
static bool election_has_majority(const struct raft *r)
{
    const struct raft_config *c = member_config(r);
    size_t voters = raft_config_voters(c), granted = 0, sure = 0;

    for (size_t i = 0; i < c->n; i++) {
        enum raft_grant grant = r->granted[i];

        if (!c->members[i].voter) continue;
        if (strcmp(c->members[i].id, r->id) == 0) grant = election_own_grant(r);
        granted += grant != GRANT_NONE;
        sure += grant == GRANT_SURE;
    }
    if (granted < election_needed(r, voters)) return false;
    return granted == voters || voters - sure <= voters / 2;
}

/* All that earlier leaders have committed lies before an entry of this term. Term 0 has none. */
void election_prove(struct raft *r)
{
    if (!r->unproven || r->term == 0 || entries_term(&r->log, r->apply_to) != r->term)
        return;
    if (r->role != RAFT_LEADER && r->followed_term != r->term) return;
    r->unproven = false;
    r->fx->proven = true;
}

const char *raft_unproven(const struct raft *r)
{
    return r->unproven && member_votes(r) ? r->id : r->heard_unproven;
}

static void election_lead(struct raft *r)
{
    r->role = RAFT_LEADER;
    raft_copy_id(r->leader, r->id);
    r->since_ms = r->now_ms;
    r->unled = 0;
    r->noop = r->log.last + 1;
    r->shunned[0] = r->heard_unproven[0] = '\0';
    r->listed = 0; /* nobody has a newer configuration */
    r->uncommitted_bytes = 0;
    r->read_position = r->read_round = r->read_confirmed = 0;
    r->timer_ms = UINT64_MAX;
    r->peers.n = 0;
    progress_rebuild(r);
    read_lease_on_elected(r);
    trace(r, TRACE_LEADER, "", r->term, r->noop);
    /* Commits what older terms left behind, by the rule of 3.6.2, and tells us that it
     * did. */
    raft_append_entry(r, r->term, RAFT_ENTRY_NOOP, NULL);
}

static void election_tally(struct raft *r)
{
    if (r->role == RAFT_PRE_CANDIDATE && member_may_campaign(r) &&
        election_has_majority(r))
        election_campaign(r, false);
    if (r->role == RAFT_CANDIDATE && election_has_majority(r)) election_lead(r);
}

static void election_timed_out(struct raft *r)
{
    election_set_leader(r, "");
    if (r->role == RAFT_CANDIDATE && r->synced < r->vote_ticket) {
        election_wind_timer(
            r, r->o.election_ms); /* nobody was asked yet: our disk is slow */
    } else if (!member_may_ask(r)) {
        r->timer_ms = UINT64_MAX; /* until a leader is heard */
        r->role = RAFT_FOLLOWER;
    } else if (r->reluctant && r->waived < TIMES_WAIVED) {
        r->waived++;
        r->role = RAFT_FOLLOWER;
        election_wind_timer(r, r->o.heartbeat_ms);
    } else if (raft_mutated(RAFT_MUT_NO_PRE_VOTE)) {
        election_campaign(r, false);
    } else {
        election_pre_campaign(r);
    }
}

void election_settle(struct raft *r)
{
    if (r->role == RAFT_FOLLOWER && !r->leader[0] && member_alone(r) && !raft_owes(r))
        election_campaign(r, false);
    if (r->role != RAFT_LEADER && r->now_ms >= r->timer_ms) election_timed_out(r);
    failover_settle(r);
    election_tally(r);
}

/* --- messages ----------------------------------------------------------------------- */

/* As ours, and as it was before our disk lost some of it. */
static bool election_log_is_current(const struct raft *r, const struct raft_message *m)
{
    uint64_t last = election_last_index(r),
             last_term = entries_term(&r->log, r->log.last);

    if (raft_owes(r) && !raft_mutated(RAFT_MUT_FORGETFUL)) {
        last = r->owed_index;
        last_term = r->owed_term;
    }
    /* A later term comes behind all that was committed, unless an old copy of a disk has made
     * two histories.  That leader could commit nothing, and so bring us no snapshot. */
    if (m->last_index < r->commit && !member_is_recovered(r) &&
        !member_of_other_origin(r, m->origin))
        return false;
    if (r->shunned[0] && m->last_term == r->forked_term) return false;
    if (m->last_term != last_term) return m->last_term > last_term;
    return m->last_index >= last;
}

bool raft_knows_ours(const struct raft *r, const struct raft_message *m)
{
    switch (m->type) {
    case RAFT_MSG_PRE_VOTE:
    case RAFT_MSG_VOTE: return election_log_is_current(r, m);
    case RAFT_MSG_APPEND:
    case RAFT_MSG_SNAPSHOT:
    case RAFT_MSG_TIMEOUT_NOW: return m->term >= r->term;
    case RAFT_MSG_PRE_VOTE_REPLY:
    case RAFT_MSG_VOTE_REPLY:
    case RAFT_MSG_APPEND_REPLY:
    case RAFT_MSG_SNAPSHOT_REPLY: break;
    }
    return false;
}

static void election_reply(struct raft *r, struct raft_outbox *box,
                           const struct raft_message *m, enum raft_message_type type,
                           uint64_t term, bool granted)
{
    struct raft_message *reply = raft_post(r, box, type, m->from);

    if (!reply) return;
    reply->term = term;
    reply->granted = granted;
    reply->asker = m->directory;
    reply->unproven = r->unproven;
    if (!granted) trace(r, TRACE_VOTE_REFUSED, m->from, m->term, m->last_index);
}

void election_on_pre_vote(struct raft *r, const struct raft_message *m)
{
    bool may_lead = !election_hears_leader(r) && election_log_is_current(r, m);
    bool granted = may_lead && m->term > r->term && failover_support(r, m);

    if (may_lead) member_told(r, m);
    /* A grant speaks of the term asked for, a refusal of ours, so that the asker can
     * catch up. */
    election_reply(r, &r->now, m, RAFT_MSG_PRE_VOTE_REPLY, granted ? m->term : r->term,
                   granted);
}

/* What a directory is granted may reach its copy, which goes by the same name. */
static void election_note_grant(struct raft *r, const struct raft_message *m)
{
    const struct raft_config *c = member_config(r);

    if (m->asker != 0 && m->asker != r->o.directory) return;
    for (size_t i = 0; i < c->n; i++)
        if (strcmp(c->members[i].id, m->from) == 0)
            r->granted[i] = m->unproven ? GRANT_UNPROVEN : GRANT_SURE;
}

void election_on_pre_vote_reply(struct raft *r, const struct raft_message *m)
{
    if (m->unproven && !r->leader[0]) raft_copy_id(r->heard_unproven, m->from);
    if (m->granted) {
        if (r->role == RAFT_PRE_CANDIDATE && m->term == r->term + 1)
            election_note_grant(r, m);
    } else if (m->term > r->term) {
        /* In a fast failover, the newer term is an election in progress. */
        bool asking = r->role == RAFT_PRE_CANDIDATE && !failover_active(r);
        election_follow(r, m->term, "");
        if (asking) election_pre_campaign(r); /* at once, now that we know the term */
    }
}

/* A directory and its copy go by the same name, and may both campaign in this term. */
static bool election_may_vote_for(const struct raft *r, const struct raft_message *m)
{
    if (!r->vote[0]) return true;
    return strcmp(r->vote, m->from) == 0 && r->vote_directory == m->directory;
}

void election_on_vote(struct raft *r, const struct raft_message *m)
{
    bool granted;

    if (m->term < r->term || (election_hears_leader(r) && !m->transfer)) {
        election_reply(r, &r->now, m, RAFT_MSG_VOTE_REPLY, r->term, false);
        return;
    }
    if (m->term > r->term) election_follow(r, m->term, "");
    if (m->transfer) r->transfer_term = r->term;
    granted = election_may_vote_for(r, m) && election_log_is_current(r, m);
    if (!granted) {
        election_reply(r, &r->now, m, RAFT_MSG_VOTE_REPLY, r->term, false);
        return;
    }
    if (!r->vote[0]) {
        raft_copy_id(r->vote, m->from);
        r->vote_directory = m->directory;
        if (!raft_mutated(RAFT_MUT_VOTE_UNSAVED)) durable_save_hard(r);
    }
    if (r->role == RAFT_FOLLOWER) election_wind_timer(r, r->o.heartbeat_ms);
    trace(r, TRACE_VOTED, m->from, r->term, 0);
    election_reply(r, raft_mutated(RAFT_MUT_VOTE_UNSAVED) ? &r->now : &r->after, m,
                   RAFT_MSG_VOTE_REPLY, r->term, true);
}

void election_on_vote_reply(struct raft *r, const struct raft_message *m)
{
    if (m->term > r->term)
        election_follow(r, m->term, "");
    else if (m->term == r->term && m->granted && r->role == RAFT_CANDIDATE)
        election_note_grant(r, m);
}
