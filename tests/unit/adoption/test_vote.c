/* SPDX-License-Identifier: MIT */
/*
 * A model of the vote. Each seed runs a Raft cluster through elections and membership changes,
 * stops it anywhere, and lets its nodes vote with stale ballots, outages and restarts.
 * SEED=n replays one.
 */
#include <stdio.h>
#include <stdlib.h>

#include "core/base/rand.h"
#include "tests/lib/rule_mutants.h"

#define VOTE_RULE(name) rule_holds(name)
#include "core/adoption/vote.c" /* NOLINT(bugprone-suspicious-include) */

enum { NODES = 6, HISTORY_STEPS = 40, VOTE_STEPS = 150, CALM_ROUNDS = 12, SEEDS = 3000 };

struct log {
    unsigned last;
    struct {
        unsigned term, voters; /* a bit for each node; the others are read replicas */
    } at[HISTORY_STEPS + 2];
};

struct world {
    struct rand rand;
    struct log logs[NODES];
    unsigned commit, commit_term;
    struct raft_member members[NODES][NODES];
    struct ballot own[NODES], seen[NODES][NODES];
    unsigned fenced, following, ever_prepared, bootstraps;
    const char *violation;
};

static unsigned pick(struct world *w, unsigned n)
{
    return (unsigned)rand_below(&w->rand, n);
}

static bool is_majority(unsigned nodes, const struct log *l)
{
    const unsigned voters = l->at[l->last].voters;

    return 2 * __builtin_popcount(nodes & voters) > __builtin_popcount(voters);
}

static bool has_entry(const struct log *l, unsigned index, unsigned term)
{
    return l->last >= index && l->at[index].term == term;
}

/* --- rqlite ---------------------------------------------------------------------------- */

static unsigned position(const struct log *l)
{
    return l->at[l->last].term * 100 + l->last;
}

static bool can_lead(const struct world *w, unsigned node, unsigned among)
{
    const struct log *l = &w->logs[node];

    for (unsigned i = 0; i < NODES; i++)
        if (position(&w->logs[i]) > position(l)) among &= ~(1u << i);
    return (among & l->at[l->last].voters) >> node & 1 && is_majority(among, l);
}

static void append(struct log *l, unsigned term, unsigned toggled)
{
    l->at[l->last + 1].voters = l->at[l->last].voters ^ toggled;
    l->at[++l->last].term = term;
}

static void run_rqlite(struct world *w)
{
    const unsigned voters = (2u << pick(w, NODES)) - 1;
    unsigned leader = 0, term = 1;

    w->commit = w->commit_term = 1;
    for (unsigned i = 0; i < NODES; i++) append(&w->logs[i], term, voters);
    for (unsigned steps = pick(w, HISTORY_STEPS); steps > 0; steps--) {
        const unsigned node = pick(w, NODES), kind = pick(w, 10);
        unsigned holders = 0;

        if (kind == 0 && can_lead(w, node, ~0u)) {
            leader = node;
            append(&w->logs[leader], ++term, 0);
        } else if (kind == 1 && node != leader && w->commit == w->logs[leader].last) {
            append(&w->logs[leader], term, 1u << node);
        } else if (kind < 4) {
            append(&w->logs[leader], term, 0);
        } else {
            w->logs[node] = w->logs[leader];
        }
        const struct log *l = &w->logs[leader];

        for (unsigned i = 0; i < NODES; i++)
            holders |= (unsigned)has_entry(&w->logs[i], l->last, term) << i;
        if (!is_majority(holders, l)) continue;
        w->commit = l->last;
        w->commit_term = term;
    }
}

/* --- the vote -------------------------------------------------------------------------- */

static void inspect(struct world *w, unsigned node)
{
    const struct log *l = &w->logs[node];

    for (unsigned i = 0; i < NODES; i++)
        w->members[node][i] = (struct raft_member){
            .id = {(char)('a' + i)}, .voter = l->at[l->last].voters >> i & 1};
    w->own[node] = (struct ballot){.id = {(char)('a' + node)},
                                   .members = {.members = w->members[node], .n = NODES},
                                   .term = l->at[l->last].term,
                                   .index = l->last,
                                   .snapshot_index = pick(w, 2)};
}

static void bootstrap(struct world *w, unsigned node)
{
    w->own[node].cluster_id = 1;
    if (++w->bootstraps > 1) w->violation = "two clusters";
    if (!has_entry(&w->logs[node], w->commit, w->commit_term))
        w->violation = "an acknowledged write is lost";
    for (unsigned i = 0; i < NODES; i++)
        if (can_lead(w, i, ~w->fenced)) w->violation = "rqlite can still elect a leader";
}

static void act(struct world *w, unsigned node)
{
    struct ballot *own = &w->own[node];
    const struct ballot *peers[NODES];
    struct vote_view view = {own, peers, 0};

    if (w->following >> node & 1) {
        own->has_leader = own->cluster_id && is_majority(w->following, &w->logs[node]);
        return;
    }
    for (unsigned i = 0; i < NODES; i++)
        if (i != node && *w->seen[node][i].id) peers[view.n_peers++] = &w->seen[node][i];
    const struct vote_step step = vote_decide(&view);

    if (step.action == VOTE_WAIT) return;
    own->prepared = step.action == VOTE_PREPARE;
    if (own->prepared) {
        w->ever_prepared |= 1u << node;
        return;
    }
    w->fenced |= 1u << node;
    if (step.action == VOTE_CAST) {
        *own->vote = *step.peer->id;
        if (!(w->ever_prepared >> (*own->vote - 'a') & 1))
            w->violation = "rqlite is fenced out for data that may not convert";
        return;
    }
    w->following |= 1u << node;
    if (step.action == VOTE_BOOTSTRAP)
        bootstrap(w, node);
    else
        *own->id = '\0'; /* it has no ballot until it has the data */
}

static const char *run_seed(uint64_t seed)
{
    static struct world w;

    memset(&w, 0, sizeof w);
    rand_init(&w.rand, seed);
    run_rqlite(&w);
    for (unsigned i = 0; i < NODES; i++) inspect(&w, i);
    unsigned side = 0; /* of a partition */

    for (unsigned step = 0; step < VOTE_STEPS; step++) {
        const unsigned node = pick(&w, NODES);

        if (step % 30 == 0) side = pick(&w, 1 << NODES);
        for (unsigned i = 0; i < NODES; i++) {
            if (pick(&w, 2)) continue;
            w.seen[node][i] = w.own[i];
            if ((side >> node ^ side >> i) & 1) *w.seen[node][i].id = '\0';
        }
        if (pick(&w, 10) == 0) w.own[node].prepared = false; /* a restart */
        act(&w, node);
    }
    for (unsigned step = 0; step < CALM_ROUNDS * NODES; step++) {
        memcpy(w.seen[step % NODES], w.own, sizeof w.own);
        act(&w, step % NODES);
    }
    if (w.violation) return w.violation;
    return w.following == (1u << NODES) - 1 ? NULL : "a node waits forever";
}

static const char *check_left_over(void)
{
    const struct ballot own = {.id = "a"}, left_over = {.id = "b", .cluster_id = 1};
    const struct vote_view view = {&own, (const struct ballot *[]){&left_over}, 1};

    return vote_decide(&view).action == VOTE_WAIT ? NULL
                                                  : "a reverted adoption is followed";
}

static const char *explore(void)
{
    static char text[120];

    for (unsigned seed = 0; seed < SEEDS; seed++) {
        const char *violation = run_seed(seed);

        if (!violation) continue;
        snprintf(text, sizeof text, "SEED=%u: %s", seed, violation);
        return text;
    }
    return check_left_over();
}

static void one_node_with_every_write_wins_and_every_rule_is_needed(void **state)
{
    const char *seed = getenv("SEED");
    const char *violation = seed ? run_seed(strtoull(seed, NULL, 10)) : NULL;

    (void)state;
    if (violation) fail_msg("%s", violation);
    if (!seed) rules_check(explore, 9);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(one_node_with_every_write_wins_and_every_rule_is_needed)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
