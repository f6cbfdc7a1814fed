/* SPDX-License-Identifier: MIT */
/*
 * The follower's half of replication (paper, 5.3).  Entries up to our commit index agree
 * with every leader's by leader completeness, so they are never compared and never cut
 * off, whatever a message says.
 */
#include <string.h>

#include "core/raft/consensus/internal.h"

static bool append_config_valid(const struct raft_entry *e)
{
    struct raft_config c = {0};
    enum err error = ERR_CORRUPT;

    if (e->payload)
        error = raft_config_decode(&c, e->payload->data, e->payload->len, NULL);
    raft_config_fini(&c);
    return error == ERR_OK || error == ERR_NOMEM;
}

bool append_message_valid(const struct raft_message *m)
{
    uint64_t term = m->prev_term;

    if (m->prev_term > m->term) return false;
    for (size_t i = 0; i < m->n_entries; i++) {
        const struct raft_entry *e = &m->entries[i];
        if (e->index != m->prev_index + 1 + i) return false;
        if (e->term < term || e->term == 0 || e->term > m->term) return false;
        if (e->type == RAFT_ENTRY_CONFIG
                ? !append_config_valid(e)
                : e->type < RAFT_ENTRY_APP && e->type != RAFT_ENTRY_NOOP)
            return false;
        term = e->term;
    }
    return true;
}

static struct raft_message *append_reply(struct raft *r, struct raft_outbox *box,
                                         const struct raft_message *m, bool accepted)
{
    struct raft_message *reply = raft_post(r, box, RAFT_MSG_APPEND_REPLY, m->from);

    if (!reply) return NULL;
    reply->accepted = accepted;
    reply->read = m->read;
    reply->sent_ms = m->sent_ms;
    if (box == &r->now) reply->clock_ms = r->now_ms;
    return reply;
}

/* The leader knows what this very directory has told it to hold, durably and in its
 * term.  Nothing but an old copy of the disk can lack that. */
static bool append_notice_forgotten(struct raft *r, const struct raft_message *m)
{
    if (r->o.directory == 0 || !raft_same_directory(m->listed, r->o.directory))
        return false;
    if (raft_owes(r)) return false; /* forgotten, but not that it was there */
    if (m->last_index <= r->commit || raft_mutated(RAFT_MUT_FORGETFUL) ||
        entries_term(&r->log, m->last_index) == m->last_term)
        return false;
    trace(r, TRACE_FORGOTTEN, m->from, m->last_index, r->log.last);
    r->fx->forgotten = true;
    return true;
}

void append_refuse_stale(struct raft *r, const struct raft_message *m)
{
    /* An old copy may have forsaken votes, and so be in a later term than its leader. Only a
     * committed entry proves the loss, since a later leader may have replaced any other. */
    if (m->last_index <= m->commit && append_notice_forgotten(r, m)) return;

    struct raft_message *reply = append_reply(r, &r->now, m, false);

    if (reply) reply->read = 0; /* our term deposes the sender, it confirms nothing */
}

/* Where the leader should look next: the start of what we hold of the term that is in the
 * way, or our end. */
static void append_refuse(struct raft *r, const struct raft_message *m)
{
    struct raft_message *reply = append_reply(r, &r->now, m, false);

    if (!reply) return;
    if (m->prev_index > r->log.last) {
        reply->conflict_index = r->log.last + 1;
    } else {
        reply->conflict_term = entries_term(&r->log, m->prev_index);
        reply->conflict_index = entries_run_start(&r->log, m->prev_index);
        if (reply->conflict_index <= r->commit) reply->conflict_index = r->commit + 1;
    }
    trace(r, TRACE_APPEND_REFUSED, m->from, m->prev_index, reply->conflict_index);
}

/* Term and vote as they are now are on our disk. */
static bool append_hard_durable(const struct raft *r)
{
    return !r->saves_hard && r->hard_ticket <= r->synced;
}

static void append_answer(struct raft *r, struct raft_outbox *box,
                          const struct raft_message *m, uint64_t match)
{
    struct raft_message *reply = append_reply(r, box, m, true);

    if (!reply) return;
    reply->match = match;
    reply->match_term = entries_term(&r->log, match);
    read_lease_add_request(r, reply);
}

/* What is on our disk may be said at once.  So a sync that takes long, of megabytes,
 * keeps back only the promise of what it writes, and not the news that we are here: else
 * the leader would lose its lease, and reads would wait.  The log up to match is the
 * leader's, hence the durable part of it, too. */
static void append_accept(struct raft *r, const struct raft_message *m, uint64_t match)
{
    bool early = raft_mutated(RAFT_MUT_ACK_BEFORE_SYNC) ||
                 (raft_mutated(RAFT_MUT_ACK_OVERTAKES_SYNC) && !r->writes);
    uint64_t held = match < r->durable ? match : r->durable;

    if (append_hard_durable(r) && !early) {
        if (held == match) {
            append_answer(r, &r->now, m, match);
            return;
        }
        if (m->n_entries == 0 || r->now_ms - r->answered_ms >= r->interval_ms) {
            append_answer(r, &r->now, m, held);
            r->answered_ms = r->now_ms;
        }
    }
    append_answer(r, early ? &r->now : &r->after, m, match);
}

static void append_cut(struct raft *r, uint64_t from)
{
    CHECK(from > r->commit);
    trace(r, TRACE_TRUNCATED, "", from, r->log.last);
    entries_truncate(&r->log, from);
    durable_cut(r, from - 1);
    durable_write(r);
    r->fx->truncate_from = from;
    member_truncated(r, from);
}

/* Entries that we hold already are left alone: the message may be an old one, overtaken
 * by others. */
static void append_entries(struct raft *r, const struct raft_message *m)
{
    if (r->config_lost && m->n_entries > 0) { /* what the leader has is better */
        r->config_lost = false;
        member_truncated(r, r->log.last + 1);
    }
    for (size_t i = 0; i < m->n_entries; i++) {
        const struct raft_entry *e = &m->entries[i];
        if (e->index <= r->commit) continue;
        if (e->index <= r->log.last) {
            if (entries_term(&r->log, e->index) == e->term) continue;
            append_cut(r, e->index);
        }
        if (!raft_append_entry(r, e->term, e->type, blob_ref(e->payload))) return;
    }
}

/* The term of what the leader has where our commit index is; 0: the message does not show
 * it. */
static uint64_t append_term_at_commit(const struct raft *r, const struct raft_message *m)
{
    if (m->prev_index == r->commit) return m->prev_term;
    if (m->term_start && m->term_start <= r->commit) return m->term;
    if (m->prev_index > r->commit || r->commit - m->prev_index > m->n_entries) return 0;
    return m->entries[r->commit - m->prev_index - 1].term;
}

/* A leader without what was committed: that cannot be, unless old copies of disks were
 * put back and nobody was left who could tell [quorum-loss].  There
 * are two histories then, and ours must not go on with its entries.  Its goes on once a
 * majority follows it: to be elected a later term is enough, and proves nothing.
 * Of data of another origin nothing was committed here. */
void append_look_for_fork(struct raft *r, const char *leader, uint64_t theirs)
{
    if (r->commit == 0 || theirs == 0 || theirs == entries_term(&r->log, r->commit))
        return;
    if (r->forked_term == r->term) return;
    trace(r, TRACE_FORKED, leader, r->commit, entries_term(&r->log, r->commit));
    r->forked_term = r->term;
    /* Who takes itself for the only voter would lead again at once, and depose the others' leader. */
    raft_copy_id(r->shunned, member_alone(r) ? "" : leader);
}

bool append_leader_is_shunned(const struct raft *r)
{
    return r->shunned[0] && r->forked_term == r->term;
}

/* Such a leader gets no answer until it has committed an entry of its own term without us.  If
 * it cannot, its lease ends, and those who have our history elect one of them. */
static bool append_shuns(struct raft *r, const struct raft_message *m)
{
    if (m->commit >= m->term_start) r->shunned[0] = '\0';
    if (!append_leader_is_shunned(r)) return false;
    election_follow(r, r->term, "");
    return true;
}

bool append_is_superseded(const struct raft *r, uint64_t origin)
{
    return raft_is_forked(r) || member_of_other_origin(r, origin);
}

/* The leader's data are others than ours up to our commit index.  What we have after it
 * was never committed, and nothing of it counts until the leader's snapshot is here. */
static void append_superseded(struct raft *r, const struct raft_message *m)
{
    struct raft_message *reply;

    r->fx->superseded = true;
    if (r->log.last > r->commit) append_cut(r, r->commit + 1);
    reply = append_reply(r, &r->after, m, false);
    if (reply == NULL) return;
    reply->conflict_index = 1;
    /* Its snapshot has to reach as far: see replicate_outgrow(). */
    if (raft_is_forked(r) && m->commit < r->commit) reply->match = r->commit;
}

/* An append that express heartbeats have overtaken has an outdated commit index. */
static void append_note_commit(struct raft *r, const struct raft_message *m)
{
    if (r->heard_term == r->term && m->sent_ms < r->heard_sent_ms) return;
    r->heard_term = r->term;
    r->heard_sent_ms = m->sent_ms;
    r->heard_commit = m->commit;
    r->heard_commit_ms = r->in_touch_ms;
}

void append_on_message(struct raft *r, const struct raft_message *m)
{
    uint64_t match = m->prev_index + m->n_entries;

    if (append_shuns(r, m)) return;
    election_on_leader(r, m);
    r->needed_from = m->needed_from;
    if (append_notice_forgotten(r, m)) return;
    r->heard_origin = m->origin;
    append_note_commit(r, m);
    if (!member_of_other_origin(r, m->origin))
        append_look_for_fork(r, m->from, append_term_at_commit(r, m));
    if (append_shuns(r, m)) return;
    if (append_is_superseded(r, m->origin)) {
        append_superseded(r, m);
        return;
    }
    if (m->prev_index > r->commit &&
        (m->prev_index > r->log.last ||
         entries_term(&r->log, m->prev_index) != m->prev_term)) {
        append_refuse(r, m);
        return;
    }
    append_entries(r, m);
    if (r->failed) return;
    read_lease_on_append(r, m);
    raft_commit_to(r, m->commit < match ? m->commit : match);
    append_accept(r, m, match > r->commit ? match : r->commit);
    r->followed_term = r->term;
}

void append_report(struct raft *r)
{
    uint64_t held = r->commit < r->durable ? r->commit : r->durable;
    struct raft_message last = {.term = r->term, .sent_ms = r->leader_ms};

    if (!append_hard_durable(r) || append_is_superseded(r, r->heard_origin)) return;
    raft_copy_id(last.from, r->leader);
    append_answer(r, &r->now, &last, held);
}

/* Express heartbeats can be lost. So a part of a large append
 * counts as a heartbeat that was sent now by the leader's clock, or a little before, and
 * that covers only committed entries. */
void append_on_part(struct raft *r, const char *peer)
{
    uint64_t passed_ms = r->now_ms - r->contact_ms;

    if (r->role != RAFT_FOLLOWER || strcmp(r->leader, peer) != 0) return;
    if (passed_ms < r->interval_ms) return;
    /* Both clocks were rounded. */
    election_heard_leader(r, peer, r->leader_ms + passed_ms - 1);
    append_report(r);
}
