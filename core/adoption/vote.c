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

/* Of equal logs, the one with the later snapshot has less to replay. */
static bool vote_outranks(const struct ballot *a, const struct ballot *b)
{
    if (a->term != b->term && VOTE_RULE("term")) return a->term > b->term;
    if (a->index != b->index && VOTE_RULE("index")) return a->index > b->index;
    if (a->snapshot_index != b->snapshot_index)
        return a->snapshot_index > b->snapshot_index;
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

        if (!b->cluster_id && !*b->vote && vote_counts_for(b, b->id) &&
            vote_has_majority(v, b, false) && (!best || vote_outranks(b, best)))
            best = b;
    }
    return best;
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

struct vote_step vote_decide(const struct vote_view *v)
{
    const struct ballot *own = v->own, *running = vote_find_cluster(v);

    if (running) return (struct vote_step){VOTE_FOLLOW, running};
    if (*own->vote) return vote_reconsider(v);
    if (own->prepared && vote_has_majority(v, own, VOTE_RULE("cast")))
        return (struct vote_step){VOTE_BOOTSTRAP, NULL};
    const struct ballot *best = vote_best_candidate(v);

    if (best == own)
        return (struct vote_step){own->prepared ? VOTE_WAIT : VOTE_PREPARE, NULL};
    /* A candidate that the best one does not list still has to release its voters. */
    if (best && (best->prepared || !VOTE_RULE("prepared")) && vote_outranks(best, own) &&
        (vote_counts_for(best, own->id) || vote_count(v, own, true) > 1))
        return (struct vote_step){VOTE_CAST, best};
    return (struct vote_step){VOTE_WAIT, best};
}

void vote_explain(const struct vote_view *v, struct buf *out)
{
    const struct ballot *own = v->own, *peer = vote_decide(v).peer;
    size_t missing = 0;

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
