/* SPDX-License-Identifier: MIT */
/* What must hold after every step (Raft paper, figure 3), seen from outside. */
#include <stdlib.h>
#include <string.h>

#include "core/base/crc32c.h"
#include "core/node/replica/walworker.h"
#include "tests/sim/sim.h"

struct step { /* as Raft was before it */
    enum raft_role role;
    uint64_t commit;
    uint64_t sender_match;
};

static uint64_t content_of(const struct raft_entry *e)
{
    uint32_t crc = e->payload ? crc32c(0, e->payload->data, e->payload->len) : 0;

    return (uint64_t)e->type << 56 ^ (uint64_t)(e->payload ? e->payload->len : 0) << 32 ^
           crc;
}

static struct slot *slot_at(struct sim *w, uint64_t index)
{
    index %= RECOVERED_INDEX;
    if (index >= w->cap_slots) {
        size_t cap = (size_t)index * 2 + 1024;

        w->slots = realloc(w->slots, cap * sizeof *w->slots);
        CHECK(w->slots != NULL);
        memset(w->slots + w->cap_slots, 0, (cap - w->cap_slots) * sizeof *w->slots);
        w->cap_slots = cap;
    }
    return &w->slots[index];
}

/* Log matching: an index and a term name one entry and, through its predecessor, all
 * before it. */
static void check_entry(struct host *h, const struct raft_entry *e, uint64_t prev_term)
{
    struct sim *w = h->w;
    struct slot *at = slot_at(w, e->index);
    uint64_t content = content_of(e);

    switches_check_append(h, e);
    for (size_t i = 0; i < at->n; i++) {
        if (at->known[i].term != e->term) continue;
        if (at->known[i].content != content)
            sim_violated(
                w, "log matching: %s has another entry %" PRIu64 " of term %" PRIu64,
                h->id, e->index, e->term);
        if (prev_term && at->known[i].prev_term && at->known[i].prev_term != prev_term)
            sim_violated(w, "log matching: %s has another entry before %" PRIu64, h->id,
                         e->index);
        return;
    }
    if (at->n == at->cap) {
        at->cap = at->cap ? at->cap * 2 : 2;
        at->known = realloc(at->known, at->cap * sizeof *at->known);
        CHECK(at->known != NULL);
    }
    at->known[at->n++] =
        (struct known){.term = e->term, .prev_term = prev_term, .content = content};
}

/* Pre-vote: who raises the term on its own account has been encouraged by a majority. */
static void check_campaign(struct host *h, uint64_t term)
{
    const struct raft_config *c = raft_config(h->raft);
    const struct raft_member *self = raft_config_find(c, h->id);
    size_t grants = self && self->voter;

    if (h->told || (grants == 1 && raft_config_voters(c) == 1)) return;
    for (int from = 1; from <= HOSTS; from++) {
        const struct raft_member *m = raft_config_find(c, h->w->hosts[from - 1].id);
        bool granted = false;

        for (size_t i = 0; i < h->n_grants && i < GRANTS; i++)
            granted |= term - h->grants[i].term < sim_term_leap(h->w) &&
                       h->grants[i].from == from;
        grants += granted && m && m->voter;
    }
    if (grants <= raft_config_voters(c) / 2)
        sim_violated(h->w, "pre-vote: %s campaigns for term %" PRIu64 " with %zu of %zu",
                     h->id, term, grants, raft_config_voters(c));
}

static void check_persist(struct host *h, const struct raft_effects *fx)
{
    uint64_t prev_term = 0;

    if (host_is_outside(h)) return;
    if (fx->truncate_from && fx->truncate_from <= h->commit)
        sim_violated(h->w, "%s cuts off %" PRIu64 ", which it had committed", h->id,
                     fx->truncate_from);
    if (fx->save_hard && fx->term > h->term && strcmp(fx->vote, h->id) == 0)
        check_campaign(h, fx->term);
    if (fx->save_hard && fx->term < h->term)
        sim_violated(h->w, "%s goes back to term %" PRIu64, h->id, fx->term);
    if (fx->save_hard) h->term = fx->term;
    for (size_t i = 0; i < fx->n_append; i++) {
        if (i == 0) prev_term = raft_term_of(h->raft, fx->append[0].index - 1);
        check_entry(h, &fx->append[i], prev_term);
        prev_term = fx->append[i].term;
    }
}

/* State-machine safety: nobody commits something else at an index. */
static void check_commit(struct host *h)
{
    struct sim *w = h->w;
    uint64_t commit = raft_commit(h->raft);

    if (commit < h->commit)
        sim_violated(w, "%s takes its commit index back from %" PRIu64 " to %" PRIu64,
                     h->id, h->commit, commit);
    /* Nobody has had what lies between a cluster and the one that it became. */
    if (commit / RECOVERED_INDEX > h->commit / RECOVERED_INDEX)
        h->commit = commit / RECOVERED_INDEX * RECOVERED_INDEX;
    for (uint64_t i = h->commit + 1; i <= commit && !w->forked; i++) {
        struct slot *at = slot_at(w, i);
        uint64_t term = raft_term_of(h->raft, i);

        if (term == 0) { /* inside a snapshot */
            if (!at->committed)
                sim_violated(w, "%s skips %" PRIu64 ", uncommitted", h->id, i);
        } else if (!at->committed) {
            at->committed = true;
            at->term = term;
            at->commit_term = raft_term(h->raft);
            for (size_t k = 0; k < at->n; k++)
                if (at->known[k].term == term) at->content = at->known[k].content;
            w->stats.commits++;
        } else if (at->term != term) {
            sim_violated(w,
                         "state machine safety: %s commits %" PRIu64 " of term %" PRIu64
                         ", it was of term %" PRIu64,
                         h->id, i, term, at->term);
        }
    }
    h->commit = commit;
    if (commit > w->max_commit) w->max_commit = commit;
}

/* Election safety, and leader completeness. */
static void check_leader(struct host *h)
{
    struct sim *w = h->w;
    uint64_t term = raft_term(h->raft);
    int *leader;

    if (term % RECOVERED_TERM >= TERMS_MAX) {
        sim_violated(w, "terms explode: %s is in term %" PRIu64, h->id, term);
        return;
    }
    leader = &w->leader_of[term % RECOVERED_TERM];
    if (*leader == h->number) return;
    if (*leader)
        sim_violated(w, "election safety: %s and %d lead in term %" PRIu64, h->id,
                     *leader, term);
    w->stats.elections++;
    *leader = h->number;
    chaos_elected(h);
    for (uint64_t i = raft_snapshot_index(h->raft) + 1; i <= w->max_commit && !w->forked;
         i++) {
        const struct slot *at = slot_at(w, i);

        /* Elected late, it need not have what newer leaders have committed meanwhile. */
        if (!at->committed || at->commit_term >= term) continue;
        if (raft_term_of(h->raft, i) != at->term)
            sim_violated(w,
                         "leader completeness: %s leads term %" PRIu64 " without %" PRIu64
                         " of term %" PRIu64,
                         h->id, term, i, at->term);
    }
}

static void check_outside(struct host *h)
{
    if (raft_term(h->raft) >= RECOVERED_TERM)
        sim_violated(h->w, "%s of the former cluster has heard of the one that goes on",
                     h->id);
}

static void note_snapshots(struct host *h)
{
    int64_t taken = metrics_get(h->metrics, METRIC_store_num_snapshots);
    int64_t deltas = metrics_get(h->metrics, METRIC_store_num_snapshots_incremental);
    int64_t folds = metrics_get(h->metrics, METRIC_snapshot_reap_total);
    int64_t restores = metrics_get(h->metrics, METRIC_store_num_restores);

    h->w->stats.deltas += (uint64_t)(deltas - h->seen.deltas);
    h->w->stats.folds += (uint64_t)(folds - h->seen.folds);
    h->w->stats.taken += (uint64_t)(taken - h->seen.taken);
    if (taken != h->seen.taken)
        sim_say(h->w, 0, h, "has taken a snapshot at %" PRIu64, host_newest_snapshot(h));
    if (restores != h->seen.restores) {
        h->w->stats.installs++;
        sim_say(h->w, 0, h, "has restored the snapshot at %" PRIu64,
                raft_snapshot_index(h->raft));
    }
    h->seen.taken = taken;
    h->seen.deltas = deltas;
    h->seen.folds = folds;
    h->seen.restores = restores;
}

void check_turn(struct host *h)
{
    note_snapshots(h);
    if (host_is_outside(h)) {
        check_outside(h);
        return;
    }
    check_commit(h);
    if (raft_role(h->raft) == RAFT_LEADER) check_leader(h);
    replays_check_turn(h);
    if (member_applied_index(h->member) > raft_commit(h->raft) &&
        member_applied_index(h->member) > raft_snapshot_index(h->raft))
        sim_violated(h->w, "%s has applied %" PRIu64 ", but committed %" PRIu64, h->id,
                     member_applied_index(h->member), raft_commit(h->raft));
}

/* What goes into the state machine is what was committed, one after the other. */
static void check_apply(struct host *h, const struct apply_job *job)
{
    struct sim *w = h->w;

    for (size_t i = 0; i < job->n && !w->forked && !host_is_outside(h); i++) {
        const struct raft_entry *e = &job->items[i].entry;
        const struct slot *at = slot_at(w, e->index);

        if (!at->committed)
            sim_violated(w, "%s applies %" PRIu64 ", uncommitted", h->id, e->index);
        else if (at->term != e->term || at->content != content_of(e))
            sim_violated(w, "state machine safety: %s applies something else at %" PRIu64,
                         h->id, e->index);
    }
}

/* An index and a term name one history, so all who have come there have the same. */
static void check_state(struct host *h, uint64_t index, uint64_t hash, uint64_t dump)
{
    struct slot *at = slot_at(h->w, index);
    uint64_t term = raft_term_of(h->raft, index);

    for (size_t i = 0; i < at->n; i++) {
        struct known *k = &at->known[i];

        if (k->term != term) continue;
        if ((hash && k->hash && k->hash != hash) || (dump && k->dump && k->dump != dump))
            sim_violated(h->w,
                         "%s has at %" PRIu64 " of term %" PRIu64
                         " what was no state of any history",
                         h->id, index, term);
        if (hash) k->hash = hash;
        if (dump) k->dump = dump;
    }
}

/* Is this no state that others have to have, too?  Who was recovered by hand begins with
 * what it had. */
static bool is_own(const struct host *h, uint64_t index)
{
    return host_is_outside(h) || (index > 0 && index % RECOVERED_INDEX == 0);
}

/* Who has applied the same has the same. */
void check_applied(struct host *h, uint64_t index, uint64_t hash)
{
    struct slot *at = slot_at(h->w, index);

    if (h->w->victim || is_own(h, index)) return; /* who is right shows at the end */
    check_state(h, index, hash, 0);
    if (h->w->forked) return;
    if (at->hashed && at->hash != hash)
        sim_violated(h->w, "state machine safety: %s has other effects at %" PRIu64,
                     h->id, index);
    if (index < h->applied)
        sim_violated(h->w, "%s goes back from %" PRIu64 " to %" PRIu64, h->id, h->applied,
                     index);
    at->hashed = true;
    at->hash = hash;
    h->applied = index;
}

void check_content(struct host *h, uint64_t index)
{
    struct slot *at = slot_at(h->w, index);
    uint64_t dump = client_dump(h);

    if (h->w->victim || is_own(h, index)) return;
    check_state(h, index, 0, dump);
    if (h->w->forked) return;
    if (at->dumped && at->dump != dump)
        sim_violated(h->w, "%s has other content at %" PRIu64, h->id, index);
    at->dumped = true;
    at->dump = dump;
}

/* --- single steps -------------------------------------------------------------- */

/* What one step writes is on the disk when its ticket is. */
static void note_writes(struct host *h, const struct raft_effects *fx)
{
    struct durable then = h->n_writes ? h->writes[h->n_writes - 1].then : h->durable;
    bool writes = fx->save_hard || fx->reset_log || fx->truncate_from || fx->n_append > 0;

    if (fx->truncate_from && fx->truncate_from <= h->durable.last)
        h->durable.last = fx->truncate_from - 1;
    if (fx->reset_log) h->durable.held = fx->reset_index;
    if (!writes) return;
    then.last = raft_last_index(h->raft);
    if (fx->save_hard) {
        then.term = fx->term;
        then.vote = atoi(fx->vote);
    }
    if (h->n_writes == h->cap_writes) {
        h->cap_writes = h->cap_writes ? 2 * h->cap_writes : 16;
        h->writes = realloc(h->writes, h->cap_writes * sizeof *h->writes);
        CHECK(h->writes != NULL);
    }
    h->writes[h->n_writes].ticket = fx->ticket;
    h->writes[h->n_writes++].then = then;
}

static void note_synced(struct host *h, uint64_t ticket)
{
    uint64_t held = h->durable.held;
    size_t n = 0;

    while (n < h->n_writes && h->writes[n].ticket <= ticket)
        h->durable = h->writes[n++].then;
    h->durable.held = held;
    h->n_writes -= n;
    memmove(h->writes, h->writes + n, h->n_writes * sizeof *h->writes);
}

/* Nothing is promised that the next loss of power could take. */
static void check_promise(struct sim *w, const struct host *from,
                          const struct durable *then, const struct raft_message *m)
{
    if (m->term < then->now)
        return; /* it was due earlier, and is late, as by the network */
    if (m->type == RAFT_MSG_APPEND_REPLY && m->accepted && m->match > then->last &&
        m->match > then->held)
        sim_violated(w, "%s has acknowledged %" PRIu64 " before it was on its disk",
                     from->id, m->match);
    if (m->type == RAFT_MSG_VOTE_REPLY && m->granted && m->term >= then->term &&
        (m->term > then->term || (then->vote >= 0 && then->vote != atoi(m->to))))
        sim_violated(w, "%s votes in term %" PRIu64 " before its disk knows", from->id,
                     m->term);
}

/* --- what passes --------------------------------------------------------------- */

static const char *const type_names[] = {[RAFT_MSG_PRE_VOTE] = "pre-vote",
                                         [RAFT_MSG_PRE_VOTE_REPLY] = "pre-vote reply",
                                         [RAFT_MSG_VOTE] = "vote",
                                         [RAFT_MSG_VOTE_REPLY] = "vote reply",
                                         [RAFT_MSG_APPEND] = "append",
                                         [RAFT_MSG_APPEND_REPLY] = "append reply",
                                         [RAFT_MSG_SNAPSHOT] = "snapshot",
                                         [RAFT_MSG_SNAPSHOT_REPLY] = "snapshot reply",
                                         [RAFT_MSG_TIMEOUT_NOW] = "timeout now"};

void check_message(struct host *h, const struct host *from, const struct durable *then,
                   const struct raft_message *m)
{
    if (m->type == RAFT_MSG_PRE_VOTE_REPLY && m->granted) {
        h->grants[h->n_grants % GRANTS].term = m->term;
        h->grants[h->n_grants++ % GRANTS].from = from->number;
    }
    check_promise(h->w, from, then, m);
    h->told = m->type == RAFT_MSG_TIMEOUT_NOW;
    sim_say(h->w, 2, h,
            "gets %s->%s %s term=%" PRIu64 " prev=%" PRIu64 "/%" PRIu64
            " n=%zu commit=%" PRIu64 " %s match=%" PRIu64 " last=%" PRIu64 "/%" PRIu64
            " read=%" PRIu64,
            m->from, m->to, type_names[m->type], m->term, m->prev_index, m->prev_term,
            m->n_entries, m->commit, m->granted || m->accepted ? "yes" : "no", m->match,
            m->last_index, m->last_term, m->read);
}

static void say_changes(struct host *h, const struct raft_effects *fx)
{
    const char *leader = raft_leader(h->raft);
    enum raft_role role = raft_role(h->raft);

    if (fx->leader_changed || fx->role_changed) {
        if (role == RAFT_LEADER && h->role != RAFT_LEADER)
            sim_say(h->w, 0, h, "leads in term %" PRIu64, raft_term(h->raft));
        else if (role != RAFT_LEADER && h->role == RAFT_LEADER)
            sim_say(h->w, 0, h, "leads no longer, term is %" PRIu64, raft_term(h->raft));
        if (role != RAFT_LEADER && leader[0] && strcmp(leader, h->leader) != 0)
            sim_say(h->w, 0, h, "follows %s in term %" PRIu64, leader,
                    raft_term(h->raft));
        else if (role == RAFT_CANDIDATE && h->role != role)
            sim_say(h->w, 0, h, "campaigns in term %" PRIu64, raft_term(h->raft));
        else if (role == RAFT_PRE_CANDIDATE && h->role != role)
            sim_say(h->w, 0, h, "asks for pre-votes");
        h->role = role;
        snprintf(h->leader, sizeof h->leader, "%s", leader);
    }
    if (fx->config_changed) {
        const struct raft_config *c = raft_config(h->raft);
        char text[200] = "";

        for (size_t i = 0; i < c->n; i++)
            snprintf(text + strlen(text), sizeof text - strlen(text), " %.20s%s",
                     c->members[i].id, c->members[i].voter ? "" : "/");
        sim_say(h->w, 0, h, "members are%s", text);
    }
    if (fx->reset_log)
        sim_say(h->w, 0, h, "drops its log, goes on after %" PRIu64, fx->reset_index);
    if (fx->forgotten) sim_say(h->w, 0, h, "lacks what it had promised");
    if (fx->transfer == RAFT_TRANSFER_DONE) h->w->stats.transfers++;
    if (fx->transfer != RAFT_TRANSFER_NONE)
        sim_say(h->w, 0, h, "transfer %s",
                fx->transfer == RAFT_TRANSFER_DONE ? "done" : "failed");
}

/* A leader counts only what is of its own term (Raft paper, 5.4.2), and changes the members
 * only after that. */
static void check_own_term(struct host *h, const struct raft_event *event,
                           const struct raft_effects *fx, const struct step *before)
{
    uint64_t commit = raft_commit(h->raft), term = raft_term(h->raft);

    if (before->role != RAFT_LEADER || raft_role(h->raft) != RAFT_LEADER) return;
    if (commit > before->commit && raft_term_of(h->raft, commit) != term)
        sim_violated(h->w, "%s commits %" PRIu64 " of an older term", h->id, commit);
    if (event->type == RAFT_CHANGE && fx->refused == ERR_OK &&
        before->commit < raft_noop_index(h->raft))
        sim_violated(h->w, "%s changes the members before it has committed anything",
                     h->id);
}

/* The match index that a leader has for the sender of the event's message, or 0. */
static uint64_t sender_match(const struct raft *r, const struct raft_event *event)
{
    struct raft_peer_view peer;

    for (size_t i = 0; event->type == RAFT_MESSAGE && raft_peer(r, i, &peer); i++)
        if (strcmp(peer.id, event->u.message->from) == 0) return peer.match;
    return 0;
}

/* Whose disk is not the one that is listed has no vote, and acknowledges nothing. */
static void check_stranger(struct host *h, const struct raft_event *event,
                           const struct step *before)
{
    const struct raft_message *m = event->type == RAFT_MESSAGE ? event->u.message : NULL;
    const struct raft_config *c = raft_config(h->raft);
    const struct raft_member *from = m ? raft_config_find(c, m->from) : NULL;

    if (!from || m->directory == 0 || raft_config_counts(c, from, m->directory)) return;
    if (sender_match(h->raft, event) > before->sender_match)
        sim_violated(h->w, "%s counts what another disk of %s has", h->id, m->from);
    if (m->type == RAFT_MSG_VOTE_REPLY && raft_role(h->raft) == RAFT_LEADER &&
        before->role != RAFT_LEADER)
        sim_violated(h->w, "%s is elected by another disk of %s", h->id, m->from);
}

static void check_step(struct host *h, const struct raft_event *event,
                       const struct raft_effects *fx, const struct step *before)
{
    check_own_term(h, event, fx, before);
    check_stranger(h, event, before);
    if (event->type == RAFT_READ && fx->n_reads > 0 && fx->reads[0].ok &&
        raft_config_voters(raft_config(h->raft)) > 1)
        sim_violated(h->w, "%s answers a read without asking whether it leads", h->id);
    if (fx->drop_before > host_newest_snapshot(h) + 1)
        sim_violated(h->w, "%s lets go of %" PRIu64 ", which no snapshot holds", h->id,
                     fx->drop_before - 1);
}

/* The linker gives the node these in the place of raft_step(), walworker_run() and
 * applier_run(). */
void __real_raft_step(struct raft *r, const struct raft_event *event,
                      struct raft_effects *fx);
void __wrap_raft_step(struct raft *r, const struct raft_event *event,
                      struct raft_effects *fx);
enum err __real_walworker_run(struct wal *w, struct mail *jobs, struct why *why);
enum err __wrap_walworker_run(struct wal *w, struct mail *jobs, struct why *why);
enum err __real_applier_run(struct applier *a, struct mail *jobs, struct why *why);
enum err __wrap_applier_run(struct applier *a, struct mail *jobs, struct why *why);

void __wrap_raft_step(struct raft *r, const struct raft_event *event,
                      struct raft_effects *fx)
{
    const struct step before = {raft_role(r), raft_commit(r), sender_match(r, event)};
    struct host *h = host_running(r, NULL, NULL);

    __real_raft_step(r, event, fx);
    if (host_stopping(r)) check_persist(host_stopping(r), fx);
    if (h == NULL) return;
    h->w->stats.changes += event->type == RAFT_CHANGE && fx->refused == ERR_OK;
    if (event->type == RAFT_TRANSFER && fx->refused == ERR_OK) handovers_on_transfer(h);
    check_persist(h, fx);
    note_writes(h, fx);
    check_step(h, event, fx, &before);
    say_changes(h, fx);
}

enum err __wrap_walworker_run(struct wal *w, struct mail *jobs, struct why *why)
{
    struct host *h = host_running(NULL, w, NULL);
    enum err e = __real_walworker_run(w, jobs, why);

    if (h == NULL) return e;
    if (!e && !faulty_dead(h->disk) && faulty_unsynced(h->disk, ".seg"))
        sim_violated(h->w, "%s has written to its log, but not synced it", h->id);
    for (struct mail *m = jobs; m; m = m->next) { /* some may wait for room */
        const struct wal_job *j = LIST_ITEM(m, struct wal_job, mail);

        if (j->kind == WAL_JOB_PERSIST && !j->waits && !j->why.code)
            note_synced(h, j->ticket);
    }
    return e;
}

/* Does the last of them look at the whole state? */
static bool check_jobs(struct host *h, struct mail *jobs)
{
    bool whole = false;

    for (struct mail *m = jobs; m; m = m->next) {
        struct apply_job *j = LIST_ITEM(m, struct apply_job, mail);

        if (j->n > 0) check_apply(h, j);
        whole = j->capture || j->restore;
        if (j->restore && !heal_is_sound(h->heal)) h->applied = 0; /* it begins anew */
    }
    return whole;
}

enum err __wrap_applier_run(struct applier *a, struct mail *jobs, struct why *why)
{
    struct host *h = host_running(NULL, NULL, a);
    uint64_t index, hash;
    bool whole;
    enum err e;

    if (h == NULL) return __real_applier_run(a, jobs, why);
    whole = check_jobs(h, jobs);
    if (h->to_hurt && LIST_ITEM(jobs, struct apply_job, mail)->n > 0) disks_hurt_now(h);
    switches_apply_on(h);
    e = __real_applier_run(a, jobs, why);
    switches_apply_on(NULL);
    /* The previous release stops at a barrier. */
    if (e == ERR_UNSUPPORTED && switches_run(h->w) && !h->is_upgraded) return e;
    if (!h->up) return e; /* it ended while the turn was suspended */
    h->w->stats.abandoned += e == ERR_CLOSED;
    if (e == ERR_CLOSED && cancels_run(h->w)) return e;
    /* A snapshot that was received may be unreadable by now. */
    if (e && !faulty_dead(h->disk) && (h->w->calm || why->code != ERR_IO))
        sim_violated(h->w, "%s cannot apply: %s", h->id, why->text);
    if (!applier_is_trusted(a)) return e;
    applier_progress(a, &index, &hash);
    check_applied(h, index, hash);
    if (whole) check_content(h, index);
    return e;
}

/* ------------------------------------------------------------------------------- */

void check_begin_anew(struct sim *w)
{
    check_free(w);
    w->slots = NULL;
    w->cap_slots = 0;
    w->max_commit = 0;
    memset(w->leader_of, 0, sizeof w->leader_of);
}

void check_free(struct sim *w)
{
    for (size_t i = 0; i < w->cap_slots; i++) free(w->slots[i].known);
    free(w->slots);
}
