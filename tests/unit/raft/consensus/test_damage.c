/* SPDX-License-Identifier: MIT */
/* Disks that have lost entries: of a follower, which others bring back, and of a leader,
 * which sends a snapshot instead (rule A3). */
#include "tests/unit/raft/consensus/machine.h"

/* --- a voter that lacks what it once held ----------------------------------------- */

/* "a" of a b c, in term 5; its log, now empty, ended at (10, 4). */
static void open_owing(struct machine *m, const char *members)
{
    struct raft_options o = machine_options("a");
    struct raft_restored found = {.hard_later = true};
    struct raft_config c;

    config_of(&c, members);
    c.index = 9;
    machine_open_with(m, &o, &found);
    assert_int_equal(raft_restore_hard(m->r, 5, "", NULL), ERR_OK);
    assert_int_equal(raft_restore_owed(m->r, 10, 4, &c, NULL), ERR_OK);
    raft_config_fini(&c);
    machine_tick(m, 0);
}

static bool votes_for(struct machine *m, uint64_t last_index, uint64_t last_term)
{
    struct raft_message ask = message(RAFT_MSG_VOTE, "b", "a", raft_term(m->r) + 1);
    const struct raft_message *reply;

    ask.last_index = last_index;
    ask.last_term = last_term;
    machine_receive(m, &ask);
    reply = sent_after(m, RAFT_MSG_VOTE_REPLY, "b");
    return reply && reply->granted;
}

static void a3_who_lost_entries_votes_for_nobody_who_lacks_them(void **state)
{
    struct machine m;

    (void)state;
    open_owing(&m, "a b c");
    assert_true(raft_owes(m.r));
    assert_false(votes_for(&m, 9, 4));
    assert_false(votes_for(&m, 100, 3));
    assert_true(votes_for(&m, 10, 4));
    assert_true(votes_for(&m, 1, 5));
    machine_close(&m);
}

static void a3_who_lost_entries_does_not_lead_until_it_has_them(void **state)
{
    const uint64_t terms[] = {1, 2, 3, 4, 4, 4, 4, 4, 4, 4};
    struct machine m;

    (void)state;
    open_owing(&m, "a b c");
    for (int i = 0; i < 20; i++) machine_tick(&m, 3 * HEARTBEAT_MS);
    assert_int_equal(raft_role(m.r), RAFT_FOLLOWER);
    assert_int_equal(m.fx.n_send_now, 0);
    machine_append(&m, "b", 5, 0, 0, terms, 9, 9);
    assert_true(raft_owes(m.r));
    machine_append(&m, "b", 5, 9, 4, terms + 9, 1, 9);
    assert_false(raft_owes(m.r));
    machine_close(&m);
}

/* The configuration before the damage may list nobody else. */
static void a3_who_lost_entries_is_never_alone(void **state)
{
    struct machine m;

    (void)state;
    open_owing(&m, "a");
    for (int i = 0; i < 20; i++) machine_tick(&m, 3 * HEARTBEAT_MS);
    assert_int_equal(raft_role(m.r), RAFT_FOLLOWER);
    machine_close(&m);
}

static void a3_a_configuration_that_is_lost_serves_until_a_leader_is_heard(void **state)
{
    const uint64_t terms[] = {1};
    struct machine m;

    (void)state;
    open_owing(&m, "a b c");
    assert_int_equal(raft_config(m.r)->n, 3);
    machine_append(&m, "b", 5, 0, 0, NULL, 0, 0);
    assert_int_equal(raft_config(m.r)->n, 3);
    machine_append(&m, "b", 5, 0, 0, terms, 1, 0);
    assert_int_equal(raft_config(m.r)->n, 0);
    machine_close(&m);
}

/* --- a leader whose log cannot give what a follower needs ------------------------- */

static void loaded(struct machine *m, const char *peer, uint64_t damaged_to)
{
    struct raft_event e = {.type = RAFT_LOADED,
                           .u.loaded = {.peer = peer, .damaged_to = damaged_to}};

    machine_step(m, &e);
}

static void take(struct machine *m, uint64_t index, uint64_t trailing)
{
    struct raft_event e = {.type = RAFT_SNAPSHOT_TAKEN,
                           .u.snapshot = {.index = index,
                                          .term = raft_term_of(m->r, index),
                                          .config = raft_config_at(m->r, index),
                                          .trailing = trailing}};

    machine_step(m, &e);
}

/* Leads a b c with entries 1 to 10, all committed; c has the first two, and the others
 * have to be read from the disk for it. */
static void lead_with_one_behind(struct machine *m)
{
    static const char *const b_only[] = {"b"};
    struct raft_options o = machine_options("a");

    o.cache_bytes = 1;
    machine_open_with(m, &o, NULL);
    machine_bootstrap(m, "a b c");
    machine_sync(m);
    machine_elect(m, b_only, 1);
    for (int i = 0; i < 8; i++) machine_propose(m, "x");
    machine_sync(m);
    machine_ack(m, "b", 10);
    assert_int_equal(raft_commit(m->r), 10);
    machine_ack(m, "c", 2);
    assert_int_equal(m->fx.n_loads, 1);
    assert_string_equal(m->fx.loads[0].peer, "c");
    assert_int_equal(m->fx.loads[0].from, 3);
}

static uint64_t snapshot_for_c(const struct machine *m)
{
    if (m->fx.n_snapshots == 0) return 0;
    assert_string_equal(m->fx.snapshots[0].peer, "c");
    return m->fx.snapshots[0].min_index;
}

static void a3_what_the_log_cannot_give_is_sent_as_a_snapshot(void **state)
{
    struct machine m;

    (void)state;
    lead_with_one_behind(&m);
    take(&m, 9, 100); /* the snapshot has it already */
    loaded(&m, "c", 5);
    assert_int_equal(m.fx.drop_before, 6);
    assert_int_equal(snapshot_for_c(&m), 5);
    assert_non_null(sent_now(&m, RAFT_MSG_SNAPSHOT, "c"));
    machine_close(&m);
}

static void a3_a_snapshot_is_taken_if_none_has_what_is_damaged(void **state)
{
    struct machine m;

    (void)state;
    lead_with_one_behind(&m);
    loaded(&m, "c", 5);
    assert_int_equal(m.fx.drop_before, 0); /* it is needed here, still */
    assert_int_equal(snapshot_for_c(&m), 5);
    assert_null(sent_now(&m, RAFT_MSG_SNAPSHOT, "c")); /* there is none yet */
    take(&m, 8, 100);
    assert_int_equal(m.fx.drop_before, 6); /* the damage goes, the rest stays */
    machine_close(&m);
}

static void a3_who_has_what_is_damaged_gets_what_follows(void **state)
{
    struct machine m;

    (void)state;
    lead_with_one_behind(&m);
    loaded(&m, "c", 5);
    machine_propose(&m, "x");
    assert_non_null(sent_now(&m, RAFT_MSG_APPEND, "b"));
    assert_int_equal(sent_now(&m, RAFT_MSG_APPEND, "b")->n_entries, 1);
    machine_close(&m);
}

/* What entries did here may depend on how this node was started then. */
static void e7_what_is_withheld_goes_with_a_snapshot(void **state)
{
    static const char *const b_only[] = {"b"};
    struct raft_options o = machine_options("a");
    struct machine m;

    (void)state;
    machine_open_with(&m, &o, NULL);
    raft_restore_withheld(m.r, 5);
    machine_bootstrap(&m, "a b c");
    machine_sync(&m);
    machine_elect(&m, b_only, 1);
    for (int i = 0; i < 8; i++) machine_propose(&m, "x");
    machine_sync(&m);
    machine_ack(&m, "b", 10);
    machine_ack(&m, "c", 2);
    assert_int_equal(m.fx.n_loads, 0);
    assert_int_equal(snapshot_for_c(&m), 5);
    machine_close(&m);
}

static void an_error_that_is_no_damage_is_tried_again(void **state)
{
    struct machine m;

    (void)state;
    lead_with_one_behind(&m);
    loaded(&m, "c", 0);
    assert_int_equal(snapshot_for_c(&m), 0);
    machine_tick(&m, HEARTBEAT_MS / 5);
    assert_int_equal(m.fx.n_loads, 1);
    machine_close(&m);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a3_who_lost_entries_votes_for_nobody_who_lacks_them),
        cmocka_unit_test(a3_who_lost_entries_does_not_lead_until_it_has_them),
        cmocka_unit_test(a3_who_lost_entries_is_never_alone),
        cmocka_unit_test(a3_a_configuration_that_is_lost_serves_until_a_leader_is_heard),
        cmocka_unit_test(a3_what_the_log_cannot_give_is_sent_as_a_snapshot),
        cmocka_unit_test(a3_a_snapshot_is_taken_if_none_has_what_is_damaged),
        cmocka_unit_test(a3_who_has_what_is_damaged_gets_what_follows),
        cmocka_unit_test(e7_what_is_withheld_goes_with_a_snapshot),
        cmocka_unit_test(an_error_that_is_no_damage_is_tried_again),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
