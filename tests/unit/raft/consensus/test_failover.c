/* SPDX-License-Identifier: MIT */
/* Hints that a peer has exited or connected. The node under test is "a"; "0" sorts first. */
#include "tests/unit/raft/consensus/machine.h"

enum { TERM = 2, RETRY_MS = 20 };

static void hint(struct machine *m, enum raft_event_type type, const char *peer)
{
    machine_step(m, &(struct raft_event){.type = type, .u.peer = peer});
}

static void heartbeat(struct machine *m)
{
    machine_append(m, "b", TERM, 1, 1, NULL, 0, 1);
}

static void follow_b(struct machine *m, const char *members)
{
    machine_open(m, "a");
    machine_bootstrap(m, members);
    heartbeat(m);
    machine_sync(m);
}

static void lead(struct machine *m, const char *members)
{
    follow_b(m, members);
    machine_elect(m, (const char *const[]){"b"}, 1);
    machine_tick(m, 1);
    machine_ack(m, "b", 2);
}

static bool grants(struct machine *m, const char *from, uint64_t last_index)
{
    struct raft_message request = message(RAFT_MSG_PRE_VOTE, from, "a", TERM + 1);

    request.last_index = last_index;
    request.last_term = 1;
    machine_receive(m, &request);
    return sent_now(m, RAFT_MSG_PRE_VOTE_REPLY, from)->granted;
}

static bool requests(const struct machine *m)
{
    return sent_now(m, RAFT_MSG_PRE_VOTE, "c") != NULL;
}

static void only_the_leaders_exit_starts_pre_votes(void **state)
{
    struct machine *m = *state;

    follow_b(m, "a b c");
    hint(m, RAFT_PEER_EXITED, "c");
    hint(m, RAFT_PEER_LOST, "b");
    assert_string_equal(raft_leader(m->r), "b");
    hint(m, RAFT_PEER_EXITED, "b");
    assert_true(requests(m));
    assert_int_equal(m->fx.deadline_ms, m->now + RETRY_MS);
    machine_tick(m, RETRY_MS);
    assert_true(requests(m));
    assert_int_equal(raft_term(m->r), TERM);
}

static void a_heartbeat_cancels_a_false_hint(void **state)
{
    struct machine *m = *state;

    follow_b(m, "a b c");
    hint(m, RAFT_PEER_EXITED, "b");
    heartbeat(m);
    machine_tick(m, RETRY_MS);
    assert_string_equal(raft_leader(m->r), "b");
    assert_false(grants(m, "c", 9));
}

static void a_hint_does_not_move_the_election_timer(void **state)
{
    struct machine *m = *state;
    uint64_t deadline;

    follow_b(m, "a b c");
    deadline = m->fx.deadline_ms;
    hint(m, RAFT_PEER_EXITED, "b");
    machine_tick(m, HEARTBEAT_MS);
    assert_false(requests(m));
    assert_int_equal(m->fx.deadline_ms, deadline);
}

static void a_pre_candidate_yields_to_one_better_node(void **state)
{
    struct machine *m = *state;

    follow_b(m, "0 a b c d");
    hint(m, RAFT_PEER_EXITED, "b");
    assert_false(requests(m));
    machine_tick(m, RETRY_MS);
    assert_true(requests(m));
    assert_false(grants(m, "c", 1));
    assert_true(grants(m, "0", 1));
    assert_false(grants(m, "d", 2));
    machine_tick(m, RETRY_MS);
    assert_int_equal(raft_role(m->r), RAFT_FOLLOWER);
}

static void a_longer_log_beats_a_lower_id(void **state)
{
    follow_b(*state, "a b c");
    hint(*state, RAFT_PEER_EXITED, "b");
    assert_true(grants(*state, "c", 2));
}

static void an_election_in_progress_is_not_disrupted(void **state)
{
    struct raft_message refusal = message(RAFT_MSG_PRE_VOTE_REPLY, "c", "a", TERM + 1);
    struct machine *m = *state;

    follow_b(m, "a b c");
    hint(m, RAFT_PEER_EXITED, "b");
    machine_receive(m, &refusal);
    machine_tick(m, RETRY_MS);
    assert_int_equal(raft_role(m->r), RAFT_FOLLOWER);
}

static void a_reluctant_node_only_votes(void **state)
{
    struct machine *m = *state;

    follow_b(m, "a b c");
    machine_step(m, &(struct raft_event){.type = RAFT_RELUCTANT, .u.reluctant = true});
    hint(m, RAFT_PEER_EXITED, "b");
    assert_false(requests(m));
    assert_true(grants(m, "c", 1));
}

static void the_leaders_pre_vote_is_a_hint_unless_stale_or_from_a_copy(void **state)
{
    struct raft_message request = message(RAFT_MSG_PRE_VOTE, "b", "a", TERM);
    struct machine *m = *state;

    follow_b(m, "a b c");
    machine_receive(m, &request);
    request.term++;
    request.directory = 4;
    machine_receive(m, &request);
    assert_string_equal(raft_leader(m->r), "b");
    assert_true(grants(m, "b", 1));
}

static void a_restarted_leader_requests_pre_votes_early(void **state)
{
    struct raft_options o = machine_options("a");
    struct raft_config config;
    struct raft_restored found = {
        .term = TERM, .snapshot_index = 2, .snapshot_term = TERM, .config = &config};

    config_of(&config, "a b c");
    for (int was_leader = 0; was_leader < 2; was_leader++) {
        found.vote = was_leader ? "a" : "b";
        machine_open_with(*state, &o, &found);
        machine_tick(*state, 0);
        machine_tick(*state, RETRY_MS);
        assert_int_equal(requests(*state), was_leader);
        machine_close(*state);
    }
    raft_config_fini(&config);
}

static void a_connected_peer_gets_a_heartbeat(void **state)
{
    lead(*state, "a b c");
    hint(*state, RAFT_PEER_LOST, "c");
    hint(*state, RAFT_PEER_CONNECTED, "c");
    assert_non_null(sent_now(*state, RAFT_MSG_APPEND, "c"));
}

static void a_disconnected_majority_suspends_the_read_lease(void **state)
{
    struct machine *m = *state;

    lead(m, "a b c");
    hint(m, RAFT_PEER_LOST, "c");
    assert_int_equal(raft_lease_end_ms(m->r), m->now + LEASE_MS);
    hint(m, RAFT_PEER_LOST, "b");
    machine_ack(m, "b", 2); /* was in flight */
    assert_int_equal(raft_lease_end_ms(m->r), 0);
    machine_tick(m, 1);
    machine_ack(m, "b", 2);
    assert_int_equal(raft_lease_end_ms(m->r), m->now + LEASE_MS);
}

static void one_of_two_voters_does_not_suspend_the_read_lease(void **state)
{
    struct machine *m = *state;

    lead(m, "a b");
    hint(m, RAFT_PEER_LOST, "b");
    assert_int_equal(raft_lease_end_ms(m->r), m->now + LEASE_MS);
}

static void timeout_now_suspends_the_read_lease(void **state)
{
    struct machine *m = *state;

    lead(m, "a b c");
    machine_sync(m);
    machine_step(m, &(struct raft_event){.type = RAFT_TRANSFER, .u.transfer.id = "b"});
    assert_non_null(sent_now(m, RAFT_MSG_TIMEOUT_NOW, "b"));
    while (raft_lease_end_ms(m->r) == 0 && raft_role(m->r) == RAFT_LEADER) {
        machine_ack(m, "c", 2);
        machine_tick(m, 1);
    }
    assert_int_equal(m->fx.transfer, RAFT_TRANSFER_FAILED);
    assert_true(raft_lease_end_ms(m->r) > m->now);
}

static int tear_down(void **state)
{
    machine_close(*state);
    return 0;
}

#define TEST(name) cmocka_unit_test_prestate_setup_teardown(name, NULL, tear_down, &m)

int main(void)
{
    struct machine m = {0};
    const struct CMUnitTest tests[] = {
        TEST(only_the_leaders_exit_starts_pre_votes),
        TEST(a_heartbeat_cancels_a_false_hint),
        TEST(a_hint_does_not_move_the_election_timer),
        TEST(a_pre_candidate_yields_to_one_better_node),
        TEST(a_longer_log_beats_a_lower_id),
        TEST(an_election_in_progress_is_not_disrupted),
        TEST(a_reluctant_node_only_votes),
        TEST(the_leaders_pre_vote_is_a_hint_unless_stale_or_from_a_copy),
        TEST(a_restarted_leader_requests_pre_votes_early),
        TEST(timeout_now_suspends_the_read_lease),
        TEST(a_connected_peer_gets_a_heartbeat),
        TEST(a_disconnected_majority_suspends_the_read_lease),
        TEST(one_of_two_voters_does_not_suspend_the_read_lease),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
