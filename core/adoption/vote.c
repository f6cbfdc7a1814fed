/* SPDX-License-Identifier: MIT */
#include "core/adoption/vote.h"

#include <string.h>

#include "core/base/buf.h"

/* The model in test_vote.c turns each rule off, and must notice. */
#ifndef VOTE_RULE
#define VOTE_RULE(name) true
#endif

static const struct ballot *vote_find(const struct vote_view *v, const char *id)
{
    if (strcmp(v->own->id, id) == 0) return v->own;
    for (size_t i = 0; i < v->n_peers; i++)
        if (strcmp(v->peers[i]->id, id) == 0) return v->peers[i];
    return NULL;
}

uint64_t vote_rank(const struct ballot *b, uint64_t snapshot_index)
{
    const uint64_t preference = strcmp(b->term_vote, b->id) == 0 ? 2 : !b->followed;

    return preference << 62 | snapshot_index;
}

bool vote_has_led(const struct vote_view *v)
{
    const struct ballot *own = v->own;
    bool others_followed = true;
    int margin = 0;

    for (size_t i = 0; i < own->members.n; i++) {
        const struct raft_member *m = &own->members.members[i];
        const struct ballot *b = vote_find(v, m->id);

        if (!m->voter) continue;
        if (b && b->term == own->term && *b->term_vote)
            margin += strcmp(b->term_vote, own->id) == 0 ? 1 : -1;
        if (b != own) others_followed &= b && (b->followed || b->term < own->term);
    }
    return !own->followed && (margin > 0 || others_followed);
}

static bool vote_outranks(const struct ballot *a, const struct ballot *b)
{
    if (a->term != b->term && VOTE_RULE("term")) return a->term > b->term;
    if (a->index != b->index && VOTE_RULE("index")) return a->index > b->index;
    if (a->rank != b->rank && VOTE_RULE("rank")) return a->rank > b->rank;
    return strcmp(a->id, b->id) < 0;
}

static bool vote_counts_for(const struct ballot *candidate, const char *id)
{
    const struct raft_member *m = raft_config_find(&candidate->members, id);

    return m && (m->voter || !VOTE_RULE("voters-only"));
}

static bool vote_is_for(const struct ballot *voter, const struct ballot *candidate)
{
    return strcmp(voter->vote, candidate->id) == 0;
}

/* The candidate's voters that could vote for it or, with cast, have done so. Includes itself. */
static size_t vote_count(const struct vote_view *v, const struct ballot *candidate,
                         bool cast)
{
    size_t n = 0;

    for (size_t i = 0; i < candidate->members.n; i++) {
        const struct ballot *b = vote_find(v, candidate->members.members[i].id);

        if (b && !b->cluster_id && vote_counts_for(candidate, b->id) &&
            !vote_outranks(b, candidate))
            n += !cast || b == candidate || vote_is_for(b, candidate);
    }
    return n;
}

static bool vote_has_majority(const struct vote_view *v, const struct ballot *candidate,
                              bool cast)
{
    return 2 * vote_count(v, candidate, cast) + !VOTE_RULE("majority") >
           raft_config_voters(&candidate->members);
}

static const struct ballot *vote_best_candidate(const struct vote_view *v)
{
    const struct ballot *best = NULL;

    for (size_t i = 0; i <= v->n_peers; i++) {
        const struct ballot *b = i < v->n_peers ? v->peers[i] : v->own;

        if (b == vote_find(v, b->id) && !b->cluster_id && !*b->vote &&
            vote_counts_for(b, b->id) && vote_has_majority(v, b, false) &&
            (!best || vote_outranks(b, best)))
            best = b;
    }
    return best;
}

bool vote_can_yield(const struct vote_view *v, uint64_t rank)
{
    struct ballot lowered = *v->own;
    struct vote_view view = *v;

    for (size_t i = 0; i < v->n_peers; i++)
        if (vote_is_for(v->peers[i], v->own)) return false;
    lowered.rank = rank;
    view.own = &lowered;
    const struct ballot *best = vote_best_candidate(&view);

    return best && best != &lowered;
}

void vote_track_hold(const struct vote_view *v, char id[RAFT_ID_MAX + 1])
{
    if (vote_find(v, id)) *id = '\0';
    for (size_t i = 0; i < v->n_peers; i++)
        if (v->peers[i]->needs_operator && vote_outranks(v->peers[i], v->own))
            memcpy(id, v->peers[i]->id, RAFT_ID_MAX + 1);
}

static bool vote_is_held(const struct vote_view *v)
{
    return v->held_by && *v->held_by;
}

/* What the best candidate does before it has won. */
static enum vote_action vote_stand(const struct vote_view *v)
{
    const struct ballot *own = v->own;

    if (own->prepared || own->needs_operator || vote_is_held(v)) return VOTE_WAIT;
    const bool is_complete =
        vote_count(v, own, false) == raft_config_voters(&own->members);

    return is_complete || v->is_impatient || vote_has_led(v) ? VOTE_PREPARE : VOTE_DELAY;
}

/* A running node without a leader may be left over from an adoption that the others reverted,
 * and lack what rqlite has acknowledged since. Only its own voters follow it. */
static const struct ballot *vote_find_cluster(const struct vote_view *v)
{
    for (size_t i = 0; i < v->n_peers; i++) {
        const struct ballot *b = v->peers[i];

        if (b->cluster_id &&
            (b->has_leader || vote_is_for(v->own, b) || !VOTE_RULE("left-over")))
            return b;
    }
    return NULL;
}

static struct vote_step vote_reconsider(const struct vote_view *v)
{
    const struct ballot *chosen = vote_find(v, v->own->vote);
    const struct ballot *next = chosen ? vote_find(v, chosen->vote) : NULL;

    if (!VOTE_RULE("final")) next = vote_best_candidate(v);
    if (next && next != v->own && VOTE_RULE("move"))
        return (struct vote_step){VOTE_CAST, next};
    return (struct vote_step){VOTE_WAIT, chosen};
}

static struct vote_step vote_choose(const struct vote_view *v)
{
    const struct ballot *own = v->own, *running = vote_find_cluster(v);

    if (running) return (struct vote_step){VOTE_FOLLOW, running};
    if (*own->vote) return vote_reconsider(v);
    if (own->prepared && vote_has_majority(v, own, VOTE_RULE("cast")))
        return (struct vote_step){VOTE_BOOTSTRAP, NULL};
    const struct ballot *best = vote_best_candidate(v);

    if (best == own) return (struct vote_step){vote_stand(v), NULL};
    /* A candidate that the best one does not list still has to release its voters. */
    if (best && (best->prepared || !VOTE_RULE("prepared")) && vote_outranks(best, own) &&
        (vote_counts_for(best, own->id) || vote_count(v, own, true) > 1))
        return (struct vote_step){VOTE_CAST, best};
    return (struct vote_step){VOTE_WAIT, best};
}

struct vote_step vote_decide(const struct vote_view *v)
{
    const struct vote_step step = vote_choose(v);

    /* A node that has voted has given up its data, so a vote for itself could never be used. */
    if (step.action == VOTE_CAST) CHECK(strcmp(step.peer->id, v->own->id) != 0);
    if (step.action == VOTE_PREPARE || step.action == VOTE_BOOTSTRAP)
        CHECK(!*v->own->vote);
    if (step.action == VOTE_BOOTSTRAP) CHECK(v->own->prepared);
    return step;
}

void vote_explain(const struct vote_view *v, struct buf *out)
{
    const struct vote_step step = vote_decide(v);
    const struct ballot *own = v->own, *peer = step.peer;
    size_t missing = 0;

    if (own->needs_operator || vote_is_held(v)) {
        buf_printf(
            out,
            "the database file and the log of node %s disagree: restart that node with "
            "-adopt-from=file or -adopt-from=log. Its log says how to choose",
            own->needs_operator ? own->id : v->held_by);
        return;
    }
    if (step.action == VOTE_DELAY) {
        buf_append_str(out, "waiting briefly for the other voters, since one may be "
                            "rqlite's last leader");
        return;
    }
    if (peer) {
        buf_printf(out, "waiting for node %s, which has the newest log, to %s", peer->id,
                   peer->prepared ? "collect votes" : "convert its data");
        return;
    }
    if (*own->vote) {
        buf_printf(out,
                   "waiting for node %s, which has this node's vote, to start. If it is "
                   "lost for good, see core/adoption/adoption.md#missing-nodes",
                   own->vote);
        return;
    }
    buf_printf(out, "waiting for a majority of rqlite's %zu voters",
               raft_config_voters(&own->members));
    for (size_t i = 0; i < own->members.n; i++) {
        const struct raft_member *m = &own->members.members[i];

        if (m->voter && !vote_find(v, m->id))
            buf_printf(out, "%s %s at %s", missing++ ? "," : "; missing:", m->id,
                       m->addr);
    }
    if (missing)
        buf_append_str(out, ". Replace rqlite there too (in Kubernetes, delete the old "
                            "pods); a node with an empty volume has no vote. If those "
                            "nodes are lost or have moved, write "
                            "raft/peers.json and restart");
}
