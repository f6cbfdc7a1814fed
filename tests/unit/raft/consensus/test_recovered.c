/* SPDX-License-Identifier: MIT */
/* Nodes that were given a configuration by hand begin at one index, but perhaps with
 * different data (rule A7). */
#include "tests/unit/raft/consensus/machine.h"

enum { BEGIN = 1000, TERM = 50, OLD_TERM = 3 };

/* a of "a b c", whose old log had ended at last. */
static void open_recovered(struct machine *m, uint64_t origin, uint64_t last)
{
    struct raft_options o = machine_options("a");
    struct raft_config c;
    struct raft_restored found = {
        .term = TERM, .snapshot_index = BEGIN, .snapshot_term = OLD_TERM, .config = &c};

    config_of(&c, "a b c");
    c.index = BEGIN;
    c.origin = origin;
    c.old_last = last;
    machine_open_with(m, &o, &found);
    raft_config_fini(&c);
}

static bool would_vote(struct machine *m, uint64_t last, uint64_t last_term)
{
    struct raft_message msg = message(RAFT_MSG_PRE_VOTE, "b", "a", TERM + 1);

    msg.last_index = last;
    msg.last_term = last_term;
    machine_receive(m, &msg);
    return sent_now(m, RAFT_MSG_PRE_VOTE_REPLY, "b")->granted;
}

static void a7_who_has_most_is_preferred(void **state)
{
    struct machine m;

    (void)state;
    open_recovered(&m, 7, 20);
    assert_false(would_vote(&m, 19, OLD_TERM));
    assert_true(would_vote(&m, 20, OLD_TERM));
    assert_true(would_vote(&m, 5, OLD_TERM + 1));
    assert_true(would_vote(&m, BEGIN + 1, TERM)); /* somebody has led already */
    machine_tick(&m, 3 * HEARTBEAT_MS);
    assert_int_equal(sent_now(&m, RAFT_MSG_PRE_VOTE, "b")->last_index, 20);
    machine_close(&m);
}

static void a7_all_are_waited_for_but_not_for_ever(void **state)
{
    struct machine m;

    (void)state;
    open_recovered(&m, 7, 20);
    machine_tick(&m, 0);
    machine_tick(&m, 50 * HEARTBEAT_MS);
    machine_vote(&m, "b", RAFT_MSG_PRE_VOTE_REPLY, TERM + 1);
    assert_int_equal(raft_role(m.r), RAFT_PRE_CANDIDATE);
    machine_vote(&m, "c", RAFT_MSG_PRE_VOTE_REPLY, TERM + 1);
    assert_int_equal(raft_role(m.r), RAFT_CANDIDATE);
    machine_close(&m);

    open_recovered(&m, 7, 20);
    machine_tick(&m, 0);
    machine_tick(&m, 61 * HEARTBEAT_MS);
    machine_vote(&m, "b", RAFT_MSG_PRE_VOTE_REPLY, TERM + 1);
    assert_int_equal(raft_role(m.r), RAFT_CANDIDATE);
    machine_close(&m);
}

static struct raft_effects *append_from(struct machine *m, uint64_t origin, uint64_t prev,
                                        uint64_t prev_term)
{
    struct raft_message msg = message(RAFT_MSG_APPEND, "b", "a", TERM + 1);

    msg.origin = origin;
    msg.prev_index = prev;
    msg.prev_term = prev_term;
    msg.commit = prev;
    return machine_receive(m, &msg);
}

static void a7_other_data_are_given_up_for_the_leaders(void **state)
{
    struct machine m;
    struct raft_config c;
    struct raft_event e = {
        .type = RAFT_SNAPSHOT_INSTALLED,
        .u.snapshot = {.index = BEGIN, .term = OLD_TERM, .config = &c}};
    const struct raft_message *reply;

    (void)state;
    open_recovered(&m, 7, 20);
    /* Its log had ended in a later term: no majority has forgotten anything. */
    assert_true(append_from(&m, 8, BEGIN, OLD_TERM + 1)->superseded);
    assert_false(raft_is_forked(m.r));
    assert_true(append_from(&m, 8, BEGIN, OLD_TERM)->superseded);
    reply = sent_after(&m, RAFT_MSG_APPEND_REPLY, "b");
    assert_non_null(reply);
    assert_false(reply->accepted); /* although index and term are the same */
    assert_int_equal(reply->conflict_index, 1);

    config_of(&c, "a b c");
    c.index = BEGIN;
    c.origin = 9; /* of a leader that is no more */
    machine_step(&m, &e);
    assert_false(m.fx.reset_log);
    c.origin = 8;
    machine_step(&m, &e);
    assert_true(m.fx.reset_log);
    assert_int_equal(m.fx.reset_index, BEGIN);
    raft_config_fini(&c);
    assert_false(append_from(&m, 8, BEGIN, OLD_TERM)->superseded);
    machine_sync(&m);
    assert_int_equal(raft_config(m.r)->origin, 8);
    machine_close(&m);
}

static void a7_the_origin_stays_when_members_change(void **state)
{
    struct machine m;

    (void)state;
    open_recovered(&m, 7, 20);
    machine_tick(&m, 0);
    machine_tick(&m, 3 * HEARTBEAT_MS);
    machine_vote(&m, "b", RAFT_MSG_PRE_VOTE_REPLY, TERM + 1);
    machine_vote(&m, "c", RAFT_MSG_PRE_VOTE_REPLY, TERM + 1);
    machine_sync(&m);
    machine_vote(&m, "b", RAFT_MSG_VOTE_REPLY, TERM + 1);
    assert_int_equal(raft_role(m.r), RAFT_LEADER);
    machine_sync(&m);
    machine_ack(&m, "b", BEGIN + 1);
    machine_put(&m, "d", false);
    assert_int_equal(m.fx.refused, ERR_OK);
    assert_int_equal(raft_config(m.r)->origin, 7);
    assert_int_equal(raft_config(m.r)->old_last, 0);
    machine_close(&m);
}

/* Where a majority has forgotten what was committed, there are two histories. */
static void a_leader_grows_past_a_follower_that_has_committed_more(void **state)
{
    struct raft_message msg = message(RAFT_MSG_APPEND_REPLY, "b", "a", 2);
    struct machine m;
    const struct raft_message *next;

    (void)state;
    machine_open(&m, "a");
    machine_bootstrap(&m, "a b c");
    machine_sync(&m);
    machine_tick(&m, 3 * HEARTBEAT_MS);
    machine_vote(&m, "c", RAFT_MSG_PRE_VOTE_REPLY, 2);
    machine_sync(&m);
    machine_vote(&m, "c", RAFT_MSG_VOTE_REPLY, 2);
    assert_int_equal(raft_last_index(m.r), 2);
    msg.accepted = true;
    msg.match = 5;
    msg.match_term = 1;
    machine_receive(&m, &msg);
    assert_int_equal(raft_last_index(m.r), 5);
    next = sent_now(&m, RAFT_MSG_APPEND, "b");
    assert_non_null(next); /* which shows it that it has something else */
    assert_int_equal(next->prev_index, 5);
    assert_int_equal(next->prev_term, 2);
    machine_close(&m);
}

/* It may be made up, by somebody who has the key of a reader and nothing else. */
static void a_reader_that_is_ahead_cannot_fill_the_log(void **state)
{
    struct raft_message msg = message(RAFT_MSG_APPEND_REPLY, "r", "a", 1);
    struct machine m;
    uint64_t before;

    (void)state;
    machine_open(&m, "a");
    machine_bootstrap(&m, "a");
    machine_sync(&m);
    machine_tick(&m, 3 * HEARTBEAT_MS);
    machine_sync(&m);
    assert_int_equal(raft_role(m.r), RAFT_LEADER);
    machine_put(&m, "r", false);
    machine_sync(&m);
    before = raft_last_index(m.r);
    msg.term = raft_term(m.r);
    msg.accepted = true;
    msg.match = before + 300;
    for (int i = 0; i < 1000; i++) {
        machine_receive(&m, &msg);
        machine_sync(&m);
    }
    assert_in_range(raft_last_index(m.r), before + 1, before + 100);
    for (int i = 0; i < 100; i++) { /* what it said first is outgrown in the end */
        machine_tick(&m, HEARTBEAT_MS);
        machine_receive(&m, &msg);
        machine_sync(&m);
    }
    assert_int_equal(raft_last_index(m.r), before + 300);
    for (int i = 0; i < 100; i++) { /* and nothing else */
        machine_tick(&m, HEARTBEAT_MS);
        msg.match = raft_last_index(m.r) + 1;
        machine_receive(&m, &msg);
        machine_sync(&m);
    }
    assert_int_equal(raft_last_index(m.r), before + 300);
    machine_close(&m);
}

static void
what_was_committed_does_not_go_on_with_entries_of_another_history(void **state)
{
    struct raft_entry e = {.index = BEGIN + 1, .term = TERM + 1, .type = RAFT_ENTRY_NOOP};
    struct raft_message msg = message(RAFT_MSG_APPEND, "b", "a", TERM + 1);
    struct machine m;

    (void)state;
    open_recovered(&m, 7, 20);
    msg.origin = 7;
    msg.prev_index = BEGIN;
    msg.prev_term = OLD_TERM + 1;
    msg.entries = &e;
    msg.n_entries = 1;
    assert_true(machine_receive(&m, &msg)->superseded);
    assert_true(raft_is_forked(m.r));
    assert_int_equal(raft_last_index(m.r), BEGIN);
    assert_false(sent_after(&m, RAFT_MSG_APPEND_REPLY, "b")->accepted);
    machine_close(&m);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a7_who_has_most_is_preferred),
        cmocka_unit_test(a7_all_are_waited_for_but_not_for_ever),
        cmocka_unit_test(a7_other_data_are_given_up_for_the_leaders),
        cmocka_unit_test(a7_the_origin_stays_when_members_change),
        cmocka_unit_test(a_leader_grows_past_a_follower_that_has_committed_more),
        cmocka_unit_test(a_reader_that_is_ahead_cannot_fill_the_log),
        cmocka_unit_test(
            what_was_committed_does_not_go_on_with_entries_of_another_history),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
