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
    unsigned commit, commit_term, leader;
    bool leader_fails; /* its data converts only after it has tried to yield */
    bool is_calm;      /* every node is reachable, and of this release */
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
            w->leader = leader = node;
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
                                   .rank = pick(w, 2)};
    if (!w->is_calm && pick(w, 4) == 0) return; /* v1.4.0 */
    if (w->own[node].term == w->logs[w->leader].at[w->logs[w->leader].last].term) {
        *w->own[node].term_vote = (char)('a' + w->leader);
        w->own[node].followed = node != w->leader;
    }
    w->own[node].rank = vote_rank(&w->own[node], w->own[node].rank);
}

static void bootstrap(struct world *w, unsigned node)
{
    w->own[node].cluster_id = 1;
    if (++w->bootstraps > 1) w->violation = "two clusters";
    if (w->is_calm && node != w->leader) w->violation = "a follower's copy wins";
    if (!has_entry(&w->logs[node], w->commit, w->commit_term))
        w->violation = "an acknowledged write is lost";
    for (unsigned i = 0; i < NODES; i++)
        if (can_lead(w, i, ~w->fenced)) w->violation = "rqlite can still elect a leader";
}

static void act(struct world *w, unsigned node)
{
    struct ballot *own = &w->own[node];
    const struct ballot *peers[NODES];
    struct vote_view view = {.own = own, .peers = peers, .is_impatient = pick(w, 4) > 0};

    if (w->following >> node & 1) {
        own->has_leader = own->cluster_id && is_majority(w->following, &w->logs[node]);
        return;
    }
    for (unsigned i = 0; i < NODES; i++)
        if (i != node && *w->seen[node][i].id) peers[view.n_peers++] = &w->seen[node][i];
    const struct vote_step step = vote_decide(&view);

    if (step.action == VOTE_WAIT || step.action == VOTE_DELAY) return;
    if (step.action == VOTE_PREPARE && node == w->leader && w->leader_fails) {
        if (vote_can_yield(&view, own->rank & 1)) own->rank &= 1;
        w->leader_fails = false;
        return;
    }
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
    w.is_calm = seed % 10 == 0;
    w.leader_fails = seed % 2;
    for (unsigned i = 0; i < NODES; i++) inspect(&w, i);
    unsigned side = 0; /* of a partition */

    for (unsigned step = 0; !w.is_calm && step < VOTE_STEPS; step++) {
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
    const struct vote_view view = {
        .own = &own, .peers = (const struct ballot *[]){&left_over}, .n_peers = 1};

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
    if (!seed) rules_check(explore, 10);
}

/* --- single decisions ------------------------------------------------------------------ */

/* Three voters and a read replica with equal logs, as a sees them. */
static struct ballot a, b, c, d;
static struct vote_view seen;

static void see(size_t n_peers)
{
    static struct raft_member members[] = {{.id = "a", .addr = "A", .voter = true},
                                           {.id = "b", .addr = "B", .voter = true},
                                           {.id = "c", .addr = "C", .voter = true},
                                           {.id = "d", .addr = "D"}};
    static const struct ballot *const peers[] = {&b, &c, &d};

    a = b = c = d =
        (struct ballot){.members = {.members = members, .n = 4}, .term = 2, .index = 9};
    *a.id = 'a', *b.id = 'b', *c.id = 'c', *d.id = 'd';
    seen = (struct vote_view){.own = &a, .peers = peers, .n_peers = n_peers};
}

#define assert_step(its_action, its_peer)                                                \
    assert_true(vote_decide(&seen).action == (its_action) &&                             \
                vote_decide(&seen).peer == (its_peer))

static bool explains(const char *part)
{
    struct buf text;

    buf_init(&text, 0);
    vote_explain(&seen, &text);
    buf_append_u8(&text, 0);
    const bool found = strstr((const char *)text.data, part);

    buf_fini(&text);
    return found;
}

static void the_log_outranks_leadership_which_outranks_the_snapshot(void **state)
{
    (void)state;
    see(2);
    assert_step(VOTE_PREPARE, NULL);
    a.followed = true;
    *c.term_vote = 'c';
    assert_int_equal(a.rank = vote_rank(&a, 9), 9);
    b.rank = vote_rank(&b, 8);
    assert_step(VOTE_WAIT, &b);
    c.rank = vote_rank(&c, 0);
    assert_step(VOTE_WAIT, &c);
    b.index++;
    assert_step(VOTE_WAIT, &b);
    a.term++;
    assert_step(VOTE_PREPARE, NULL);
}

static void a_node_led_if_most_votes_name_it_or_no_other_voter_can_have_led(void **state)
{
    (void)state;
    see(3);
    assert_false(vote_has_led(&seen));
    *a.term_vote = 'a';
    assert_true(vote_has_led(&seen));
    *b.term_vote = 'b', *d.term_vote = 'a';
    assert_false(vote_has_led(&seen));
    *c.term_vote = 'a';
    assert_true(vote_has_led(&seen));
    c.term--;
    assert_false(vote_has_led(&seen));
    see(2);
    b.followed = true;
    assert_false(vote_has_led(&seen));
    c.term--;
    assert_true(vote_has_led(&seen));
    a.followed = true;
    assert_false(vote_has_led(&seen));
    a.followed = false, seen.n_peers = 1;
    assert_false(vote_has_led(&seen));
}

static void only_a_follower_waits_for_a_missing_voter(void **state)
{
    (void)state;
    see(1);
    assert_step(VOTE_DELAY, NULL);
    assert_true(explains("waiting briefly"));
    seen.is_impatient = true;
    assert_step(VOTE_PREPARE, NULL);
    see(1);
    *a.term_vote = 'a';
    assert_step(VOTE_PREPARE, NULL);
}

static void a_node_that_needs_the_operator_holds_the_vote_until_it_returns(void **state)
{
    char held_by[RAFT_ID_MAX + 1] = "";

    (void)state;
    see(2);
    seen.held_by = held_by, seen.is_impatient = c.needs_operator = true;
    vote_track_hold(&seen, held_by);
    assert_step(VOTE_PREPARE, NULL); /* that copy would not win */
    c.rank = 1;
    vote_track_hold(&seen, held_by);
    seen.n_peers = 1;
    vote_track_hold(&seen, held_by);
    assert_step(VOTE_WAIT, NULL);
    assert_true(explains("node c disagree"));
    seen.n_peers = 2, c.needs_operator = false;
    vote_track_hold(&seen, held_by);
    assert_string_equal(held_by, "");
    see(2);
    a.needs_operator = true;
    assert_step(VOTE_WAIT, NULL);
    assert_true(explains("node a disagree"));
}

static void a_node_yields_only_to_an_equal_log_and_before_it_has_a_vote(void **state)
{
    (void)state;
    see(2);
    a.rank = 9, b.rank = 5;
    assert_true(vote_can_yield(&seen, 4));
    assert_false(vote_can_yield(&seen, 6));
    *c.vote = 'a';
    assert_false(vote_can_yield(&seen, 4));
    seen.n_peers = 1, a.index++;
    assert_false(vote_can_yield(&seen, 4));
    seen.n_peers = 0;
    assert_false(vote_can_yield(&seen, 4));
}

static void a_winner_needs_converted_data_and_the_votes_of_a_majority(void **state)
{
    (void)state;
    see(3);
    a.prepared = true, *d.vote = 'a';
    assert_step(VOTE_WAIT, NULL);
    assert_false(explains("Replace rqlite"));
    *b.vote = 'a';
    assert_step(VOTE_BOOTSTRAP, NULL);
    b.index++;
    assert_step(VOTE_WAIT, NULL);
    b.index--, b.cluster_id = 1;
    assert_step(VOTE_WAIT, NULL);
    b.cluster_id = 0, a.prepared = false;
    assert_step(VOTE_PREPARE, NULL);
}

static void a_vote_goes_to_converted_data_and_moves_only_with_its_candidate(void **state)
{
    (void)state;
    see(2);
    b.index++;
    assert_true(explains("node b, which has the newest log, to convert"));
    b.prepared = true;
    assert_step(VOTE_CAST, &b);
    *a.vote = 'b', c.term++, c.prepared = true;
    assert_step(VOTE_WAIT, &b);
    *b.vote = 'a';
    assert_step(VOTE_WAIT, &b);
    *b.vote = 'c';
    assert_step(VOTE_CAST, &c);
    c.cluster_id = 1, *a.vote = 'c';
    assert_step(VOTE_FOLLOW, &c);
    seen.n_peers = 1;
    assert_true(explains("node c, which has this node's vote"));
}

static void an_unlisted_node_votes_only_to_release_its_voters(void **state)
{
    (void)state;
    see(2);
    b.index++, b.prepared = true, b.members.members++, b.members.n--;
    assert_step(VOTE_WAIT, &b);
    *c.vote = 'a';
    assert_step(VOTE_CAST, &b);
}

static void a_peer_with_this_nodes_id_gets_no_vote(void **state)
{
    (void)state;
    see(2);
    *c.id = 'a', c.index++, c.prepared = true;
    assert_step(VOTE_DELAY, NULL);
}

static void a_minority_names_the_missing_voters(void **state)
{
    (void)state;
    see(0);
    assert_step(VOTE_WAIT, NULL);
    assert_true(explains("3 voters; missing: b at B, c at C. Replace rqlite"));
    a.members.n = 2;
    assert_true(explains("2 voters; missing: b at B. "));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_log_outranks_leadership_which_outranks_the_snapshot),
        cmocka_unit_test(a_node_led_if_most_votes_name_it_or_no_other_voter_can_have_led),
        cmocka_unit_test(only_a_follower_waits_for_a_missing_voter),
        cmocka_unit_test(a_node_that_needs_the_operator_holds_the_vote_until_it_returns),
        cmocka_unit_test(a_node_yields_only_to_an_equal_log_and_before_it_has_a_vote),
        cmocka_unit_test(a_winner_needs_converted_data_and_the_votes_of_a_majority),
        cmocka_unit_test(a_vote_goes_to_converted_data_and_moves_only_with_its_candidate),
        cmocka_unit_test(an_unlisted_node_votes_only_to_release_its_voters),
        cmocka_unit_test(a_peer_with_this_nodes_id_gets_no_vote),
        cmocka_unit_test(a_minority_names_the_missing_voters),
        cmocka_unit_test(one_node_with_every_write_wins_and_every_rule_is_needed)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
