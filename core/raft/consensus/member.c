/* SPDX-License-Identifier: MIT */
/*
 * Membership (dissertation, 4.1): a configuration is in force as soon as it is in the
 * log, and one change is made at a time.  A change also waits until an entry of the own
 * term has committed: else two leaders, each with a change the other has not seen, could
 * form majorities that do not overlap (the bug in the dissertation's text, raft-dev, July
 * 2015).
 */
#include <stdlib.h>
#include <string.h>

#include "core/raft/consensus/internal.h"

const struct raft_config *member_config(const struct raft *r)
{
    return &r->configs.at[r->configs.n - 1];
}

/* While a change is not committed, who has not heard of it makes majorities as before. */
static bool member_counts(const struct raft *r, const struct raft_config *c,
                          const struct raft_member *m, uint64_t directory)
{
    const struct raft_config *before = c;

    if (c->index > r->commit && c == member_config(r) && r->configs.n > 1) before--;
    return raft_config_counts(c, m, directory) &&
           raft_config_counts(before, m, directory);
}

static bool member_votes_in(const struct raft *r, const struct raft_config *c)
{
    const struct raft_member *m = raft_config_find(c, r->id);

    return m && m->voter && member_counts(r, c, m, r->o.directory);
}

bool member_votes(const struct raft *r)
{
    return member_votes_in(r, member_config(r));
}

/* Nobody finds it where it is listed.  Even if it has no vote, or has not heard yet that it
 * has one, it may ask whether it would be elected: so the others hear where it is. */
static bool member_has_moved(const struct raft *r)
{
    const struct raft_member *m = raft_config_find(member_config(r), r->id);

    return m && raft_is_heir(m->directory, r->o.directory);
}

bool raft_owes(const struct raft *r)
{
    uint64_t last_term = entries_term(&r->log, r->log.last);

    if (r->owed_term != last_term) return r->owed_term > last_term;
    return r->owed_index > r->log.last;
}

bool member_alone(const struct raft *r)
{
    return member_votes(r) && raft_config_voters(member_config(r)) == 1;
}

void member_told(struct raft *r, const struct raft_message *m)
{
    r->listed = m->listed;
}

/* The member that this node is or was, with the directory that is listed now: 0, false =
 * it is none.  Whose old disk was put back has a configuration of the past, and gets no
 * other as long as nobody listens to him. */
static bool member_listed(const struct raft *r, struct raft_member *out)
{
    const struct raft_member *m = raft_config_find(member_config(r), r->id);

    *out = m ? *m : (struct raft_member){0};
    if (r->listed) out->directory = r->listed;
    return m || r->listed;
}

bool raft_is_replaced(const struct raft *r)
{
    struct raft_member m;

    if (raft_mutated(RAFT_MUT_REPLACED_LATE) && member_config(r)->index > r->commit)
        return false;
    return member_listed(r, &m) && !raft_same_directory(m.directory, r->o.directory);
}

bool raft_is_turned_away(const struct raft *r)
{
    struct raft_member m;

    return r->role != RAFT_LEADER && member_listed(r, &m) &&
           !raft_config_counts(member_config(r), &m, r->o.directory);
}

/* Whoever comes back on an empty disk, or on an old copy, speaks under the name of a
 * member, but does not stand for what that has promised.  A voter is not asked to judge
 * this of itself: its own configuration may be the older one. */
bool member_sent(struct raft *r, const struct raft_message *m)
{
    const struct raft_member *from = raft_config_find(member_config(r), m->from);

    if (!from) return false;
    if (member_counts(r, member_config(r), from, m->directory)) return true;
    trace(r, TRACE_STRANGER, m->from, m->type, m->term);
    return raft_mutated(RAFT_MUT_ANY_DIRECTORY);
}

bool member_of_other_origin(const struct raft *r, uint64_t origin)
{
    return r->log.last > 0 && member_config(r)->origin != origin;
}

bool member_is_recovered(const struct raft *r)
{
    const struct raft_config *c = member_config(r);

    return c->old_last != 0 && c->index == r->log.last;
}

bool raft_has_more(const struct raft *r, const struct raft_message *m)
{
    uint64_t term;

    if (m->type != RAFT_MSG_APPEND && m->type != RAFT_MSG_SNAPSHOT) return false;
    if (!member_of_other_origin(r, m->origin)) return false;
    /* Files from before the recovery were put back, which it may never have seen. */
    if (member_config(r)->origin == 0 && member_config(r)->n > 0) return true;
    if (!member_is_recovered(r)) return false;
    if (m->origin_term == 0) return !member_votes(r);
    term = entries_term(&r->log, r->log.last);
    if (term != m->origin_term) return term > m->origin_term;
    return member_config(r)->old_last > m->origin_last;
}

bool raft_is_of_the_past(const struct raft *r, const struct raft_message *m)
{
    const struct raft_config *committed = raft_config_at(r, r->commit);

    if (m->type != RAFT_MSG_APPEND && m->type != RAFT_MSG_SNAPSHOT) return false;
    return committed && m->term >= r->term && m->origin == committed->origin &&
           m->alone_config != 0 && m->alone_config < committed->index;
}

bool member_may_ask(const struct raft *r)
{
    return member_may_campaign(r) || member_has_moved(r);
}

/* Whom an uncommitted change would make a non-voter still has to stand: it may be the
 * only one whose log is long enough to win, under either configuration
 * (dissertation, 4.2.2). */
bool member_may_campaign(const struct raft *r)
{
    if (raft_owes(r)) return false;
    if (member_votes(r)) return true;
    if (r->configs.n < 2 || member_config(r)->index <= r->commit) return false;
    return member_votes_in(r, &r->configs.at[r->configs.n - 2]);
}

/* --- history ------------------------------------------------------------------------ */

static bool member_push(struct raft *r, struct raft_config *c) /* takes c's members */
{
    if (!raft_room(r, &r->configs.at, &r->configs.cap, r->configs.n, sizeof *c)) {
        raft_config_fini(c);
        return false;
    }
    r->configs.at[r->configs.n++] = *c;
    return true;
}

static void member_now_in_force(struct raft *r)
{
    const struct raft_config *c = member_config(r);

    r->unlisted = false;
    for (size_t i = 0; i < c->n; i++) r->unlisted |= c->members[i].directory == 0;
    if (r->fx) r->fx->config_changed = true;
    if (r->role == RAFT_LEADER)
        progress_rebuild(r);
    else
        election_config_changed(r);
}

bool member_remember(struct raft *r, const struct raft_config *c)
{
    struct raft_config copy = {0};

    if (raft_config_copy(&copy, c) || !member_push(r, &copy)) return false;
    member_now_in_force(r);
    return true;
}

bool member_appended(struct raft *r, uint64_t index, const struct blob *payload)
{
    struct raft_config c = {0};

    if (raft_config_decode(&c, payload->data, payload->len,
                           NULL)) { /* it was checked before */
        r->failed = true;
        return false;
    }
    c.index = index;
    if (!member_push(r, &c)) return false;
    trace(r, TRACE_CONFIG, "", index, raft_config_voters(member_config(r)));
    member_now_in_force(r);
    return true;
}

void member_truncated(struct raft *r, uint64_t from)
{
    size_t before = r->configs.n;

    while (r->configs.n > 1 && member_config(r)->index >= from)
        raft_config_fini(&r->configs.at[--r->configs.n]);
    if (r->configs.n == before) return;
    trace(r, TRACE_CONFIG_REVERTED, "", member_config(r)->index,
          raft_config_voters(member_config(r)));
    member_now_in_force(r);
}

bool member_reset(struct raft *r, const struct raft_config *c)
{
    struct raft_config copy = {0};

    if (c && raft_config_copy(&copy, c)) {
        r->failed = true;
        return false;
    }
    while (r->configs.n > 0) raft_config_fini(&r->configs.at[--r->configs.n]);
    if (!member_push(r, &copy)) return false;
    member_now_in_force(r);
    return true;
}

void member_forget_before(struct raft *r, uint64_t index)
{
    size_t gone = 0;

    while (gone + 1 < r->configs.n && r->configs.at[gone + 1].index <= index)
        raft_config_fini(&r->configs.at[gone++]);
    r->configs.n -= gone;
    memmove(r->configs.at, r->configs.at + gone, r->configs.n * sizeof *r->configs.at);
}

const struct raft_config *raft_config(const struct raft *r)
{
    return member_config(r);
}

const struct raft_config *raft_config_at(const struct raft *r, uint64_t index)
{
    for (size_t i = r->configs.n; i-- > 0;)
        if (r->configs.at[i].index <= index) return &r->configs.at[i];
    return NULL;
}

/* --- changes ------------------------------------------------------------------------ */

static enum err member_append_config(struct raft *r, uint64_t term,
                                     const struct raft_config *c)
{
    struct raft_config next = *c;
    struct blob *payload;

    next.old_last = 0; /* there is an entry now */
    payload = raft_config_encode(&next);

    if (!payload || !raft_append_entry(r, term, RAFT_ENTRY_CONFIG, payload)) {
        r->failed = true;
        return ERR_NOMEM;
    }
    r->fx->first_index = r->log.last;
    return ERR_OK;
}

static enum err member_apply_change(struct raft_config *c, const struct raft_event *e)
{
    const struct raft_member *m = raft_config_find(c, e->u.change.id);
    enum err error = ERR_OK;

    if (e->u.change.op == RAFT_CHANGE_NOTHING) return ERR_OK;
    if (e->u.change.op == RAFT_CHANGE_REMOVE) {
        if (!raft_config_remove(c, e->u.change.id)) return ERR_NOT_FOUND;
    } else if (e->u.change.op == RAFT_CHANGE_READ_LEASE) {
        if (!m || m->directory != e->u.change.directory) return ERR_NOT_FOUND;
        if (m->read_lease_ms == e->u.change.read_lease_ms) return ERR_EXISTS;
        (void)raft_config_set_read_lease(c, m->id, e->u.change.read_lease_ms);
    } else {
        uint64_t directory = e->u.change.directory;

        if (e->u.change.id[0] == 0) return ERR_INVALID;
        if (directory == 0 && m) directory = m->directory;
        /* That would exchange a voter for another in one step, and two majorities might
         * not overlap.  Who counts as the member already is no other. */
        if (m && m->voter && e->u.change.voter && !raft_config_counts(c, m, directory))
            return ERR_INVALID;
        if (m && m->voter == e->u.change.voter && m->directory == directory &&
            strcmp(m->addr, e->u.change.addr) == 0)
            return ERR_EXISTS;
        /* Another directory requests its own listing. */
        if (m && m->directory != directory) (void)raft_config_set_read_lease(c, m->id, 0);
        error = raft_config_put(c, e->u.change.id, e->u.change.addr, e->u.change.voter);
        if (!error) (void)raft_config_set_directory(c, e->u.change.id, directory);
    }
    if (!error && raft_config_voters(c) == 0) return ERR_INVALID;
    return error;
}

/* A configuration is in force before it is committed: if too few of its voters answer it
 * never will be, nor will any other.  So nobody gets a vote that would make them too few,
 * and one that is needed is not taken; that of who does not answer always can be. */
static enum err member_check_majority(struct raft *r, const struct raft_config *next,
                                      const char *changed)
{
    size_t voters = raft_config_voters(next), answer = 0, lost = 0;
    size_t before = raft_config_voters(member_config(r));
    bool needed = voters > before || strcmp(changed, r->id) == 0;

    if (voters == before) return ERR_OK;
    for (size_t i = 0; i < r->peers.n; i++)
        if (voters < before && strcmp(r->peers.at[i].id, changed) == 0)
            needed = progress_answers(r, &r->peers.at[i]);
    for (size_t i = 0; i < next->n; i++) {
        const struct progress *p = progress_find(r, next->members[i].id);

        if (!next->members[i].voter || (p && !progress_answers(r, p))) continue;
        answer++;
        lost += p && p->lost;
    }
    if (!needed || answer - lost > voters / 2) return ERR_OK;
    if (answer > voters / 2)
        return ERR_NOT_READY; /* soon it is known whether they are gone */
    return r->now_ms - r->since_ms <= r->o.heartbeat_ms ? ERR_NOT_READY : ERR_NO_MAJORITY;
}

enum err member_change(struct raft *r, const struct raft_event *e)
{
    struct raft_config next = {0};
    enum err error;

    if (r->role != RAFT_LEADER) return ERR_NOT_LEADER;
    if (transfer_active(r)) return ERR_TRANSFER;
    if (!raft_mutated(RAFT_MUT_CHANGE_TOO_EARLY) && r->commit < r->noop)
        return ERR_NOT_READY;
    if (member_config(r)->index > r->commit) return ERR_BUSY;
    error = raft_config_copy(&next, member_config(r));
    if (!error) error = member_apply_change(&next, e);
    if (!error) error = member_check_majority(r, &next, e->u.change.id);
    if (!error) error = member_append_config(r, r->term, &next);
    if (error == ERR_NOMEM) r->failed = true;
    raft_config_fini(&next);
    return error;
}

/* What to list for a member: what is there, or what its directory calls itself; 0 = it
 * has not been heard. */
static uint64_t member_directory(struct raft *r, const struct raft_member *m)
{
    const struct progress *p;

    if (m->directory) return m->directory;
    if (strcmp(m->id, r->id) == 0) return r->o.directory;
    p = progress_find(r, m->id);
    return p ? p->directory : 0;
}

void member_list_directories(struct raft *r)
{
    const struct raft_config *c = member_config(r);
    struct raft_config next = {0};
    bool news = false;

    if (!r->unlisted || !member_votes(r) || transfer_active(r)) return;
    if (r->commit < r->noop || c->index > r->commit) return;
    for (size_t i = 0; i < c->n; i++)
        news |= member_directory(r, &c->members[i]) != c->members[i].directory;
    if (!news) return;
    if (raft_config_copy(&next, c)) {
        r->failed = true;
        return;
    }
    for (size_t i = 0; i < next.n; i++)
        next.members[i].directory = member_directory(r, &next.members[i]);
    (void)member_append_config(r, r->term, &next);
    raft_config_fini(&next);
}

/* The first configuration is entry 1 of term 1 on every node that is given it, so nodes
 * that are bootstrapped with the same members start from the same log. */
enum err member_bootstrap(struct raft *r, const struct raft_config *c)
{
    if (r->log.last > 0 || member_config(r)->n > 0) return ERR_EXISTS;
    if (c->n > RAFT_MEMBERS_MAX || raft_config_voters(c) == 0) return ERR_INVALID;
    if (r->term == 0) {
        r->term = 1;
        durable_save_hard(r);
    }
    return member_append_config(r, 1, c);
}
