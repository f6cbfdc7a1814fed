/* SPDX-License-Identifier: MIT */
#include "core/node/duties/vitals.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "core/base/doc.h"
#include "core/base/logger.h"
#include "core/fsm/apply/stored_users.h"
#include "core/net/auth/auth.h"
#include "core/net/rpc/net.h"
#include "core/node/repair/room.h"
#include "core/node/replica/member.h"
#include "core/node/startup/keyring.h"
#include "core/node/startup/options.h"
#include "core/node/state/state.h"

enum {
    INTERVAL_MS = 1000,
    VALID_MS = 4000,    /* a report, beyond the heartbeat timeout */
    RESTART_MS = 15000, /* a voter that is unavailable for longer is VITALS_LASTING */
    SPLIT_MS = 15000,   /* a node that was refused dials again within ten seconds */
    LAG_MS = 1000, /* a voter lags if its backlog exceeds twice the smallest by this */
    LAG_LOG_MS = 60000,    /* between warnings about one voter */
    USERS_FILE_MS = 60000, /* for an operator to change the file on every host */
    USERS_LAG_MS =
        500,       /* for a follower to apply a change of users that the leader reports */
    NOTE_SHIFT = 8 /* a note is a position in the configuration, then flags */
};
#define CLOCK_TOLERANCE_NS INT64_C(5000000000)

struct vitals {
    struct vitals_options o;
    uint64_t config_index;
    struct vitals_member { /* by position in that configuration */
        uint64_t sent_ms, unavailable_since_ms, split_until_ms;
        int64_t expiry_unix;
        uint64_t lag_quiet_ms; /* no warning before then, unless its disk fills */
        bool lag_logged, lagged_full;
        uint64_t other_users_since_ms; /* 0 = its file is like the leader's */
        bool has_other_users;          /* for USERS_FILE_MS */
    } members[RAFT_MEMBERS_MAX];
    uint64_t related_refusals, split_until_ms; /* of this node */
    uint64_t led_term;
    uint64_t complete_term,
        complete_since_ms;     /* the term is 0 while a member is missing */
    struct raft_vitals report; /* the leader's latest */
};

struct vitals *vitals_new(const struct vitals_options *o)
{
    struct vitals *v = calloc(1, sizeof *v);

    if (v) v->o = *o;
    return v;
}

static const struct raft_config *vitals_config(struct vitals *v)
{
    const struct raft_config *c = raft_config(v->o.raft);

    if (c->index != v->config_index) memset(v->members, 0, sizeof v->members);
    v->config_index = c->index;
    return c;
}

/* NULL if it is not listed. */
static struct vitals_member *vitals_member(struct vitals *v, const char *id)
{
    const struct raft_config *c = vitals_config(v);
    const struct raft_member *m = raft_config_find(c, id);

    return m ? &v->members[m - c->members] : NULL;
}

/* A report says nothing of read replicas, so only the leader knows whether they respond. */
static bool vitals_is_complete(struct vitals *v, const struct node_vitals *vitals)
{
    struct raft_peer_view peer;

    for (size_t i = 0; i < vitals->n_notes; i++)
        if (vitals->notes[i].flags & VITALS_MISSING) return false;
    for (size_t i = 0; raft_peer(v->o.raft, i, &peer); i++)
        if (!peer.answers) return false;
    return raft_role(v->o.raft) == RAFT_LEADER || vitals->voters == vitals_config(v)->n;
}

/* A new leader presumes for one heartbeat timeout that all members respond. */
static void vitals_note_quorum(struct vitals *v, const struct node_vitals *vitals,
                               uint64_t now_ms)
{
    const uint64_t term = vitals_is_complete(v, vitals) ? raft_term(v->o.raft) : 0;
    const uint64_t heartbeat_ms = v->o.node->heartbeat_ms;

    if (term != v->complete_term) v->complete_since_ms = now_ms;
    v->complete_term = term;
    if (vitals->spare_voters >= 0 &&
        (state_has_kept_quorum(v->o.state) ||
         (term && now_ms - v->complete_since_ms > heartbeat_ms)))
        state_renew_kept_quorum(v->o.state, now_ms + RESTART_MS + heartbeat_ms);
}

static void vitals_publish(struct vitals *v, const struct raft_vitals *report,
                           uint64_t now_ms)
{
    const struct raft_config *c = vitals_config(v);
    struct node_vitals out = {.published_ms = now_ms,
                              .valid_until_ms =
                                  now_ms + VALID_MS + v->o.node->heartbeat_ms,
                              .voters = (unsigned)raft_config_voters(c),
                              .split = report->split,
                              .expiry_unix = report->expiry_unix,
                              .time_unix_ms = report->time_unix_ms};

    out.spare_voters = (int)out.voters - ((int)out.voters / 2 + 1);
    for (size_t i = 0; i < report->n_notes; i++) {
        size_t position = report->notes[i] >> NOTE_SHIFT;

        if (position >= c->n) continue;
        struct vitals_note *note = &out.notes[out.n_notes++];

        snprintf(note->id, sizeof note->id, "%s", c->members[position].id);
        note->flags = report->notes[i] & ((1 << NOTE_SHIFT) - 1);
        out.spare_voters -= (note->flags & VITALS_UNAVAILABLE) != 0;
    }
    vitals_note_quorum(v, &out, now_ms);
    state_publish_vitals(v->o.state, &out);
}

/* --- users -------------------------------------------------------------------------- */

/* Of this node's file, as that member would report it. */
static uint64_t vitals_users_digest(const struct vitals *v, const char *id)
{
    uint8_t digest[AUTH_DIGEST_BYTES];

    if (!*v->o.keyring) return 0;
    auth_file_digest(v->o.node->auth, digest);
    return keyring_digest(*v->o.keyring, id, digest, sizeof digest);
}

static void vitals_compare_files(struct vitals *v, struct vitals_member *from,
                                 const struct raft_message *m, uint64_t now_ms)
{
    if (!m->vitals.users || m->vitals.users == vitals_users_digest(v, m->from))
        from->other_users_since_ms = 0;
    else if (!from->other_users_since_ms)
        from->other_users_since_ms = now_ms;
    const bool differs = from->other_users_since_ms &&
                         now_ms - from->other_users_since_ms >= USERS_FILE_MS;

    if (differs && !from->has_other_users)
        logger_warn(
            v->o.node->logger, "store",
            "the users file of node %s has differed from this node's for a minute, so "
            "a revoked user may still have access; compare them, since either may be the "
            "outdated one",
            m->from);
    from->has_other_users = differs;
}

uint64_t vitals_users_trusted_until_ms(const struct stored_users *users)
{
    /* In the reverse order of the stores below. */
    const uint64_t reported_ms = users->reported_ms;

    return reported_ms && users->index >= users->leaders_index
               ? reported_ms + VITALS_USERS_TRUST_MS
               : users->grace_until_ms;
}

static void vitals_compare_users(struct vitals *v, uint64_t leaders_index,
                                 uint64_t now_ms)
{
    struct stored_users *users = v->o.users;
    const uint64_t until_ms = vitals_users_trusted_until_ms(users);

    users->grace_until_ms = MIN(until_ms, now_ms + USERS_LAG_MS);
    users->leaders_index = leaders_index;
    users->reported_ms = now_ms;
}

/* --- on the leader ------------------------------------------------------------------ */

static int64_t vitals_time_ms(const struct vitals *v, uint64_t now_ms)
{
    return (int64_t)(member_wall_ns(v->o.member, now_ms) / 1000000);
}

static unsigned vitals_availability(struct vitals *v, const struct raft_peer_view *peer)
{
    if (!peer) return room_is_low(v->o.room) ? VITALS_FULL : 0;
    if (!peer->answers) return VITALS_MISSING;
    if (room_lacks_space_at(v->o.room, peer->id)) return VITALS_FULL;
    return room_is_full_at(v->o.room, peer->id) ? VITALS_MISSING : 0; /* its disk hangs */
}

/* Lag is relative, because a long write delays every voter. */
static bool vitals_lags(const struct vitals *v, const struct raft_fitness *its)
{
    struct raft_peer_view other;

    if (its->backlog_ms <= LAG_MS) return false;
    for (size_t i = 0; raft_peer(v->o.raft, i, &other); i++)
        if (other.voter && other.answers && raft_lags_behind(its, &other.fitness, LAG_MS))
            return true;
    return raft_lags_behind(its, raft_fitness(v->o.raft), LAG_MS);
}

static unsigned vitals_assess_lag(struct vitals *v, struct vitals_member *known,
                                  const struct raft_peer_view *peer, uint64_t now_ms)
{
    const struct raft_fitness *its = peer ? &peer->fitness : raft_fitness(v->o.raft);
    const char *id = peer ? peer->id : v->o.node->id;
    const bool lags = vitals_lags(v, its);
    const bool is_full = lags && (vitals_availability(v, peer) & VITALS_FULL);

    if (lags && (now_ms >= known->lag_quiet_ms || (is_full && !known->lagged_full))) {
        known->lag_quiet_ms = now_ms + LAG_LOG_MS;
        known->lag_logged = true;
        known->lagged_full = is_full;
        logger_warn(
            v->o.node->logger, "store",
            "node %s lags in applying writes, and needs about %.1f s to catch up; "
            "%s",
            id, its->backlog_ms / 1e3,
            is_full ? "its disk is full" : "check its CPU and disk");
    } else if (known->lag_logged && !its->backlog_ms) {
        known->lag_logged = false;
        logger_info(v->o.node->logger, "store", "node %s has applied its backlog", id);
    }
    return lags ? VITALS_LAGGING : 0;
}

/* peer is NULL for the leader itself. Returns the member's flags. */
static unsigned vitals_assess_member(struct vitals *v, size_t position,
                                     const struct raft_peer_view *peer, uint64_t now_ms)
{
    const struct raft_member *m = &raft_config(v->o.raft)->members[position];
    struct vitals_member *known = &v->members[position];
    unsigned flags = m->voter ? vitals_availability(v, peer) : 0;

    if (!flags)
        known->unavailable_since_ms = 0;
    else if (!known->unavailable_since_ms)
        known->unavailable_since_ms = now_ms;
    else if (now_ms - known->unavailable_since_ms >= RESTART_MS)
        flags |= VITALS_LASTING;
    if ((!peer || peer->answers) && member_clock_differs(v->o.member, peer ? m->id : NULL,
                                                         CLOCK_TOLERANCE_NS, now_ms))
        flags |= VITALS_WRONG_CLOCK;
    if (m->voter && (!peer || peer->answers))
        flags |= vitals_assess_lag(v, known, peer, now_ms);
    if (peer && peer->answers && known->has_other_users) flags |= VITALS_OTHER_USERS;
    return flags;
}

static void vitals_add_notes(struct raft_vitals *report, const struct raft_config *c,
                             const unsigned *flags, bool of_voters)
{
    for (size_t i = 0; i < c->n && report->n_notes < RAFT_VITALS_NOTES; i++)
        if (flags[i] && c->members[i].voter == of_voters)
            report->notes[report->n_notes++] = (uint32_t)i << NOTE_SHIFT | flags[i];
}

static void vitals_assess(struct vitals *v, uint64_t now_ms)
{
    const struct raft_config *c = vitals_config(v);
    struct vitals_member *self = vitals_member(v, v->o.node->id);
    struct raft_vitals *report = &v->report;
    unsigned flags[RAFT_MEMBERS_MAX] = {0};
    struct raft_peer_view peer;
    size_t first_expiry = 0;

    if (!self) return;
    self->expiry_unix = state_certificate_expiry(v->o.state);
    self->split_until_ms = v->split_until_ms;
    flags[self - v->members] =
        vitals_assess_member(v, (size_t)(self - v->members), NULL, now_ms);
    for (size_t i = 0; raft_peer(v->o.raft, i, &peer); i++) {
        const struct vitals_member *m = vitals_member(v, peer.id);

        if (m)
            flags[m - v->members] =
                vitals_assess_member(v, (size_t)(m - v->members), &peer, now_ms);
    }
    *report = (struct raft_vitals){.config_index = c->index,
                                   .time_unix_ms = vitals_time_ms(v, now_ms)};
    for (size_t i = 0; i < c->n; i++) {
        int64_t expiry = v->members[i].expiry_unix;

        report->split |= now_ms < v->members[i].split_until_ms;
        if (!expiry || (report->expiry_unix && expiry >= report->expiry_unix)) continue;
        report->expiry_unix = expiry;
        first_expiry = i;
    }
    if (report->expiry_unix) flags[first_expiry] |= VITALS_EXPIRES_FIRST;
    if (state_is_caught_up(v->o.state)) vitals_compare_users(v, 0, now_ms);
    vitals_add_notes(report, c, flags, true);
    vitals_add_notes(report, c, flags, false);
    vitals_publish(v, report, now_ms);
}

/* --- the duty ----------------------------------------------------------------------- */

static void vitals_look_for_split(struct vitals *v, uint64_t now_ms)
{
    struct net_stats stats = {0};

    if (*v->o.net) net_stats(*v->o.net, &stats);
    if (stats.refused_related != v->related_refusals)
        v->split_until_ms = now_ms + SPLIT_MS;
    v->related_refusals = stats.refused_related;
    state_set_split(v->o.state, now_ms < v->split_until_ms);
}

uint64_t vitals_run(void *vitals, uint64_t now_ms)
{
    struct vitals *v = vitals;
    const uint64_t term = raft_role(v->o.raft) == RAFT_LEADER ? raft_term(v->o.raft) : 0;

    vitals_look_for_split(v, now_ms);
    /* A new leader first gives the others time to respond. */
    if (term && (term == v->led_term || raft_config(v->o.raft)->n == 1))
        vitals_assess(v, now_ms);
    else
        v->report.config_index = 0;
    v->led_term = term;
    return now_ms + INTERVAL_MS;
}

void vitals_seal(void *vitals, struct raft_message *messages, size_t count)
{
    struct vitals *v = vitals;
    const uint64_t now_ms = state_now_ms(v->o.state);

    for (struct raft_message *m = messages; m < messages + count; m++) {
        bool reports = m->type == RAFT_MSG_APPEND && v->report.config_index;

        if (!reports && m->type != RAFT_MSG_APPEND_REPLY) continue;
        struct vitals_member *to = vitals_member(v, m->to);

        if (!to || now_ms < to->sent_ms + INTERVAL_MS) continue;
        to->sent_ms = now_ms;
        m->vitals = reports ? v->report
                            : (struct raft_vitals){
                                  .config_index = v->config_index,
                                  .expiry_unix = state_certificate_expiry(v->o.state),
                                  .split = now_ms < v->split_until_ms};
        if (reports) m->vitals.time_unix_ms = vitals_time_ms(v, now_ms);
        m->vitals.users =
            reports ? v->o.users->index : vitals_users_digest(v, v->o.node->id);
    }
}

/* A follower keeps how long each voter has been unavailable, since it may lead next. */
static void vitals_follow(struct vitals *v, const struct raft_vitals *report,
                          uint64_t now_ms)
{
    unsigned flags[RAFT_MEMBERS_MAX] = {0};

    for (size_t i = 0; i < report->n_notes; i++)
        if (report->notes[i] >> NOTE_SHIFT < RAFT_MEMBERS_MAX)
            flags[report->notes[i] >> NOTE_SHIFT] = report->notes[i];
    for (size_t i = 0; i < RAFT_MEMBERS_MAX; i++) {
        uint64_t *since_ms = &v->members[i].unavailable_since_ms;

        if (!(flags[i] & VITALS_UNAVAILABLE))
            *since_ms = 0;
        else if (flags[i] & VITALS_LASTING)
            *since_ms = now_ms - RESTART_MS;
        else if (!*since_ms)
            *since_ms = now_ms;
    }
    vitals_publish(v, report, now_ms);
}

void vitals_receive(void *vitals, const struct raft_message *m)
{
    struct vitals *v = vitals;

    if (!m->vitals.config_index || m->term < raft_term(v->o.raft)) return;
    const uint64_t now_ms = state_now_ms(v->o.state);
    struct vitals_member *from = vitals_member(v, m->from);

    if (m->type == RAFT_MSG_APPEND) vitals_compare_users(v, m->vitals.users, now_ms);
    if (m->type == RAFT_MSG_APPEND && m->vitals.config_index == v->config_index) {
        vitals_follow(v, &m->vitals, now_ms);
    } else if (m->type == RAFT_MSG_APPEND_REPLY && from) {
        from->expiry_unix = m->vitals.expiry_unix;
        from->split_until_ms = m->vitals.split ? now_ms + VALID_MS : 0;
        vitals_compare_files(v, from, m, now_ms);
    }
}

/* --- /status ------------------------------------------------------------------------ */

static void vitals_add_list(struct doc *health, const char *key,
                            const struct node_vitals *vitals, unsigned flag)
{
    struct doc *list = doc_add_array(health, key);

    for (size_t i = 0; i < vitals->n_notes; i++)
        if (vitals->notes[i].flags & flag) doc_add_text(list, NULL, vitals->notes[i].id);
}

static void vitals_add_backlogs(struct doc *health, const struct raft *raft)
{
    const double own = raft_fitness(raft)->backlog_ms / 1e3;
    struct raft_peer_view peer;

    doc_add_real(health, "apply_backlog_seconds", own);
    if (raft_role(raft) != RAFT_LEADER) return;
    struct doc *voters = doc_add_object(health, "voter_backlog_seconds");

    doc_add_real(voters, raft_id(raft), own);
    for (size_t i = 0; raft_peer(raft, i, &peer); i++)
        if (peer.voter && peer.answers && peer.fitness.applied)
            doc_add_real(voters, peer.id, peer.fitness.backlog_ms / 1e3);
}

void vitals_status(struct node_state *state, const struct raft *raft, struct doc *store)
{
    struct doc *health = doc_add_object(store, "health");
    struct node_vitals vitals;
    bool known = state_vitals(state, &vitals);

    doc_add_bool(health, "split", vitals.split);
    doc_add_bool(health, "kept_quorum", state_has_kept_quorum(state));
    vitals_add_backlogs(health, raft);
    if (!known) return;
    doc_add_uint(health, "voters", vitals.voters);
    doc_add_int(health, "spare_voters", vitals.spare_voters);
    vitals_add_list(health, "missing_voters", &vitals, VITALS_MISSING);
    vitals_add_list(health, "full_voters", &vitals, VITALS_FULL);
    vitals_add_list(health, "lagging_voters", &vitals, VITALS_LAGGING);
    vitals_add_list(health, "wrong_clocks", &vitals, VITALS_WRONG_CLOCK);
    vitals_add_list(health, "other_users", &vitals, VITALS_OTHER_USERS);
    if (vitals.expiry_unix)
        doc_add_int(health, "certificate_seconds",
                    vitals.expiry_unix - vitals.time_unix_ms / 1000);
}
