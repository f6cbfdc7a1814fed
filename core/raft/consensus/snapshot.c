/* SPDX-License-Identifier: MIT */
/*
 * Snapshots, as far as Raft is concerned: (index, term, configuration).  The bytes travel
 * outside.
 *
 *     leader                                   follower
 *     RAFT_MSG_SNAPSHOT, effect snapshots ---> effect install_snapshot
 *     ... the callers stream ...
 *     RAFT_SNAPSHOT_SENT                       RAFT_SNAPSHOT_INSTALLED
 *                          <------------------ RAFT_MSG_SNAPSHOT_REPLY
 */
#include <string.h>

#include "core/raft/consensus/internal.h"

/* --- the leader --------------------------------------------------------------------- */

/* How long, in heartbeat timeouts, a streamed snapshot may take to show in the follower's
 * answers. */
enum { SNAPSHOT_PATIENCE = 10 };

void raft_set_catch_up(struct raft *r, struct raft_catch_up policy)
{
    r->catch_up = policy;
    if (r->log.snap_index == 0) r->catch_up.snapshot_if_empty = false;
}

uint64_t raft_needed_from(const struct raft *r)
{
    uint64_t from = 0;

    if (r->catch_up.lag_entries == 0) return 0;
    if (r->role != RAFT_LEADER) return r->needed_from;
    for (size_t i = 0; i < r->peers.n; i++) {
        const struct progress *p = &r->peers.at[i];

        if (p->mode == PROGRESS_SNAPSHOT ||
            p->match + r->catch_up.lag_entries >= r->log.last)
            continue;
        if (from == 0 || p->match < from) from = p->match + 1;
    }
    return from;
}

void snapshot_wanted(struct raft *r, struct progress *p)
{
    trace(r, TRACE_SNAPSHOT_WANTED, p->id, p->next, r->log.base + 1);
    progress_probe(r, p, p->next, true); /* forget what is under way */
    p->mode = PROGRESS_SNAPSHOT;
    replicate_heartbeat(r, p);
}

/* It has answered since, so it is there, and does need one: the answer gave its commit
 * index. */
static bool snapshot_is_called_for(const struct raft *r, const struct progress *p)
{
    return p->contact_ms >= p->mode_ms && progress_answers(r, p);
}

static void snapshot_offer(struct raft *r, struct progress *p)
{
    struct raft_message *m = raft_post(r, &r->now, RAFT_MSG_SNAPSHOT, p->id);

    if (!m) return;
    m->snap_index = r->log.snap_index;
    m->snap_term = r->log.snap_term;
    m->sent_ms = p->sent_ms = r->now_ms;
    m->read = p->read_sent = r->read_position;
}

void snapshot_push(struct raft *r, struct progress *p)
{
    uint64_t least = r->log.base > r->damaged_to ? r->log.base : r->damaged_to;

    if (least == 0 && r->catch_up.snapshot_if_empty) least = r->log.snap_index;
    if (p->streaming || r->now_ms < p->retry_ms || least == 0) return;
    if (!snapshot_is_called_for(r, p)) return;
    if (!raft_room(r, &r->sends, &r->cap_sends, r->fx->n_snapshots, sizeof *r->sends))
        return;
    r->sends[r->fx->n_snapshots++] = (struct raft_send_snapshot){p->id, least};
    p->streaming = true;
    if (r->log.snap_index >= least) snapshot_offer(r, p);
}

void snapshot_on_sent(struct raft *r, const char *peer, uint64_t index, bool ok)
{
    struct progress *p = r->role == RAFT_LEADER ? progress_find(r, peer) : NULL;

    if (!p || !p->streaming) return;
    p->streaming = false;
    /* Its answer was quicker; it may even need the next one already. */
    if (p->mode != PROGRESS_SNAPSHOT || (ok && p->match >= index)) return;
    /* What it holds is for itself to say: its next answer does, or we try again. */
    p->retry_ms = r->now_ms +
                  (ok ? (uint64_t)SNAPSHOT_PATIENCE * r->o.heartbeat_ms : r->interval_ms);
}

void snapshot_on_reply(struct raft *r, struct progress *p, const struct raft_message *m)
{
    if (!m->accepted) return;
    progress_match(p, m->match);
    if (p->mode != PROGRESS_SNAPSHOT || !replicate_may_follow(r, p->match)) return;
    progress_probe(r, p, p->match + 1, false);
    progress_pipeline(r, p);
}

/* --- the follower ------------------------------------------------------------------- */

static void snapshot_reply(struct raft *r, const char *to, uint64_t sent_ms,
                           uint64_t read)
{
    struct raft_message *m = raft_post(r, &r->after, RAFT_MSG_SNAPSHOT_REPLY, to);

    if (!m) return;
    m->accepted = true;
    m->match = r->commit;
    m->match_term = entries_term(&r->log, r->commit);
    m->sent_ms = sent_ms;
    m->read = read;
}

void snapshot_on_offer(struct raft *r, const struct raft_message *m)
{
    if (append_leader_is_shunned(r)) return;
    election_on_leader(r, m);
    if (m->snap_index <= r->commit && !append_is_superseded(r, m->origin)) {
        snapshot_reply(r, m->from, m->sent_ms, m->read);
        return;
    }
    trace(r, TRACE_SNAPSHOT_OFFERED, m->from, m->snap_index, m->snap_term);
    r->fx->install_snapshot = true;
    raft_copy_id(r->fx->offered.from, m->from);
    r->fx->offered.index = m->snap_index;
    r->fx->offered.term = m->snap_term;
}

bool raft_shuns_snapshot(struct raft *r, const char *leader, const struct raft_terms *t,
                         uint64_t index, const struct raft_config *c)
{
    uint64_t theirs = 0;

    if (r->role == RAFT_LEADER || member_of_other_origin(r, c->origin)) return false;
    for (uint32_t i = 0; i < t->n && t->at[i].first <= r->commit && r->commit <= index;
         i++)
        theirs = t->at[i].term;
    append_look_for_fork(r, leader, theirs);
    return append_leader_is_shunned(r);
}

/* --- our own ------------------------------------------------------------------------ */

void raft_add_terms(const struct raft *r, struct raft_terms *t, uint64_t index)
{
    for (size_t i = 0; i < r->log.n_runs && r->log.runs[i].first <= index; i++) {
        if (t->n > 0 && r->log.runs[i].term <= t->at[t->n - 1].term) continue;
        if (t->n == RAFT_TERMS_MAX) memmove(t->at, t->at + 1, --t->n * sizeof *t->at);
        t->at[t->n++] = r->log.runs[i];
    }
}

static void snapshot_drop_upto(struct raft *r, uint64_t base)
{
    if (base <= r->log.base) return;
    entries_drop_upto(&r->log, base);
    durable_write(r);
    r->fx->drop_before = base + 1;
}

/* The log holds (index, term), which is committed: it goes on, from a later start. */
static void snapshot_adopt(struct raft *r, uint64_t index, uint64_t term,
                           uint64_t trailing)
{
    if (index > r->log.snap_index) {
        r->log.snap_index = index;
        r->log.snap_term = term;
        member_forget_before(r, index);
    }
    snapshot_drop_upto(r, index > trailing ? index - trailing : 0);
    snapshot_pass_damage(r, r->damaged_to);
}

void snapshot_pass_damage(struct raft *r, uint64_t damaged_to)
{
    if (damaged_to < r->damaged_to) return;
    r->damaged_to = damaged_to;
    if (r->log.snap_index < damaged_to) return;
    snapshot_drop_upto(r, damaged_to);
    r->damaged_to = 0;
}

void snapshot_on_taken(struct raft *r, const struct raft_event *e)
{
    uint64_t index = e->u.snapshot.index, term = e->u.snapshot.term;

    if (index > r->commit || index < r->log.snap_index ||
        entries_term(&r->log, index) != term)
        return;
    snapshot_adopt(r, index, term, e->u.snapshot.trailing);
    trace(r, TRACE_SNAPSHOT_TAKEN, "", index, r->log.base + 1);
}

/* The leader may be another than when the stream began. */
bool raft_may_restore(const struct raft *r, uint64_t index, const struct raft_config *c)
{
    if (c == NULL || !append_is_superseded(r, c->origin)) return true;
    return r->role != RAFT_LEADER && r->heard_origin == c->origin && index >= r->commit;
}

void snapshot_on_installed(struct raft *r, const struct raft_event *e)
{
    uint64_t index = e->u.snapshot.index, term = e->u.snapshot.term;
    const struct raft_config *c = e->u.snapshot.config;
    bool other = c && append_is_superseded(r, c->origin);

    if (term > r->term) election_follow(r, term, ""); /* it came before any message */
    if (r->role == RAFT_LEADER || index == 0) return;
    if (other ? !raft_may_restore(r, index, c) : index <= r->log.snap_index) return;
    if (!other && (index <= r->commit || entries_term(&r->log, index) == term)) {
        if (entries_term(&r->log, index) != term)
            return; /* contradicts what is committed */
        snapshot_adopt(r, index, term, 0);
    } else {
        trace(r, TRACE_RESET, "", index, term);
        entries_reset(&r->log, index, term);
        durable_reset(r, index);
        durable_write(r);
        r->fx->reset_log = true;
        r->fx->reset_index = index;
        r->fx->reset_term = term;
        r->forked_term = 0;
        r->shunned[0] = '\0';
        if (!member_reset(r, c)) return;
    }
    trace(r, TRACE_SNAPSHOT_INSTALLED, "", index, term);
    raft_commit_to(r, index);
    if (index > r->durable)
        r->durable = index; /* the snapshot is; what the log lacks it holds */
    if (r->leader[0]) snapshot_reply(r, r->leader, 0, 0);
}
