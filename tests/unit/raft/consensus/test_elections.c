/* SPDX-License-Identifier: MIT */
/* Who may lead, and when: timers, pre-votes, votes, leases. */
#include "tests/unit/raft/consensus/machine.h"

static const char *const b_only[] = {"b"};

static void open_three(struct machine *m)
{
    machine_open(m, "a");
    machine_bootstrap(m, "a b c");
    machine_sync(m);
}

static void lead_three(struct machine *m)
{
    open_three(m);
    machine_elect(m, b_only, 1);
}

static struct raft_effects *ask_vote(struct machine *m, enum raft_message_type type,
                                     const char *from, uint64_t term, uint64_t last_index,
                                     uint64_t last_term)
{
    struct raft_message msg = message(type, from, "a", term);

    msg.last_index = last_index;
    msg.last_term = last_term;
    return machine_receive(m, &msg);
}

static void a_follower_waits_one_to_two_timeouts(void **state)
{
    struct machine m;

    (void)state;
    open_three(&m);
    assert_in_range(m.fx.deadline_ms - m.now, HEARTBEAT_MS, 2 * HEARTBEAT_MS);
    machine_tick(&m, HEARTBEAT_MS - 1);
    assert_int_equal(raft_role(m.r), RAFT_FOLLOWER);
    machine_tick(&m, HEARTBEAT_MS + 1);
    assert_int_equal(raft_role(m.r), RAFT_PRE_CANDIDATE);
    machine_close(&m);
}

/* b leads in the term that a is in, and hands over.  By how much does the term grow? */
static uint64_t take_over_from_b(struct machine *m, uint64_t term)
{
    struct raft_entry e = {.index = 2, .term = 2, .type = RAFT_ENTRY_NOOP};
    struct raft_message msg = message(RAFT_MSG_APPEND, "b", "a", term);

    msg.prev_index = msg.prev_term = 1;
    msg.entries = &e;
    msg.n_entries = 1;
    machine_receive(m, &msg);
    machine_sync(m);
    msg = message(RAFT_MSG_TIMEOUT_NOW, "b", "a", term);
    machine_receive(m, &msg);
    assert_int_equal(raft_role(m->r), RAFT_CANDIDATE);
    return raft_term(m->r) - term;
}

/* Its disk may be an old copy, which has led or voted in the next term before. */
static void a5_the_first_campaign_after_a_start_leaves_out_terms(void **state)
{
    struct raft_options o = machine_options("a");
    struct machine m;

    (void)state;
    o.term_leap = 1000;
    o.seed = 2; /* one in a hundred leaves out none */
    machine_open_with(&m, &o, NULL);
    machine_bootstrap(&m, "a b c");
    assert_in_range(take_over_from_b(&m, 2), 2, 100);
    assert_int_equal(take_over_from_b(&m, 200), 1);
    machine_close(&m);
}

static void a5_no_vote_for_a_later_term_that_ends_before_what_is_committed(void **state)
{
    struct raft_entry e[] = {{.index = 2, .term = 2, .type = RAFT_ENTRY_NOOP},
                             {.index = 3, .term = 2, .type = RAFT_ENTRY_NOOP}};
    struct raft_message msg = message(RAFT_MSG_APPEND, "b", "a", 2);
    struct machine m;

    (void)state;
    open_three(&m);
    msg.prev_index = msg.prev_term = 1;
    msg.entries = e;
    msg.n_entries = 2;
    msg.commit = 3;
    machine_receive(&m, &msg);
    machine_sync(&m);
    machine_tick(&m, 2 * HEARTBEAT_MS);
    ask_vote(&m, RAFT_MSG_PRE_VOTE, "c", 9, 2, 8);
    assert_false(sent_now(&m, RAFT_MSG_PRE_VOTE_REPLY, "c")->granted);
    ask_vote(&m, RAFT_MSG_PRE_VOTE, "c", 9, 4, 8);
    assert_true(sent_now(&m, RAFT_MSG_PRE_VOTE_REPLY, "c")->granted);
    machine_close(&m);
}

static void be_reluctant(struct machine *m, bool reluctant)
{
    struct raft_event e = {.type = RAFT_RELUCTANT, .u.reluctant = reluctant};

    machine_step(m, &e);
}

/* Its log may be the only one that can win, so it does not wait for ever. */
static void who_should_not_lead_lets_others_campaign_first(void **state)
{
    struct raft_message now = message(RAFT_MSG_TIMEOUT_NOW, "b", "a", 2);
    const uint64_t terms[] = {2};
    struct machine m;
    int waited = 0;

    (void)state;
    open_three(&m);
    be_reluctant(&m, true);
    machine_append(&m, "b", 2, 1, 1, terms, 1, 0);
    machine_sync(&m);
    machine_receive(&m, &now); /* not even when told to */
    assert_int_equal(raft_role(m.r), RAFT_FOLLOWER);
    while (raft_role(m.r) == RAFT_FOLLOWER) {
        machine_tick(&m, 2 * HEARTBEAT_MS);
        waited++;
    }
    assert_in_range(waited, 4, 10);
    machine_append(&m, "b", 2, 2, 2, NULL, 0, 0);
    be_reluctant(&m, false);
    machine_tick(&m, 2 * HEARTBEAT_MS);
    assert_int_equal(raft_role(m.r), RAFT_PRE_CANDIDATE);
    machine_close(&m);
}

static void a_pre_vote_changes_no_term(void **state)
{
    struct machine m;

    (void)state;
    open_three(&m);
    for (int i = 0; i < 10; i++) machine_tick(&m, 3 * HEARTBEAT_MS);
    assert_int_equal(raft_term(m.r), 1);
    assert_false(m.fx.save_hard);
    assert_non_null(sent_now(&m, RAFT_MSG_PRE_VOTE, "b"));
    assert_non_null(sent_now(&m, RAFT_MSG_PRE_VOTE, "c"));
    assert_int_equal(sent_now(&m, RAFT_MSG_PRE_VOTE, "b")->term, 2);
    assert_int_equal(sent_now(&m, RAFT_MSG_PRE_VOTE, "b")->last_index, 1);
    machine_close(&m);
}

static void a_candidate_asks_only_after_its_own_vote_is_on_disk(void **state)
{
    struct machine m;

    (void)state;
    open_three(&m);
    machine_tick(&m, 3 * HEARTBEAT_MS);
    machine_vote(&m, "b", RAFT_MSG_PRE_VOTE_REPLY, 2);
    assert_int_equal(raft_role(m.r), RAFT_CANDIDATE);
    assert_true(m.fx.save_hard);
    assert_int_equal(m.fx.term, 2);
    assert_string_equal(m.fx.vote, "a");
    assert_null(sent_now(&m, RAFT_MSG_VOTE, "b"));
    assert_non_null(sent_after(&m, RAFT_MSG_VOTE, "b"));
    assert_false(sent_after(&m, RAFT_MSG_VOTE, "b")->transfer);
    machine_vote(&m, "b", RAFT_MSG_VOTE_REPLY,
                 2); /* too early to be true, but our vote is missing */
    assert_int_equal(raft_role(m.r), RAFT_CANDIDATE);
    machine_sync(&m);
    assert_int_equal(raft_role(m.r), RAFT_LEADER);
    machine_close(&m);
}

/* As on a machine that is too busy to answer in time: all votes come, but too late. */
static void elections_that_fail_in_a_row_are_given_more_time(void **state)
{
    struct machine m;
    uint64_t waits[6];

    (void)state;
    open_three(&m);
    for (size_t i = 0; i < 6; i++) {
        machine_tick(&m, m.fx.deadline_ms - m.now);
        machine_vote(&m, "b", RAFT_MSG_PRE_VOTE_REPLY, 2 + i);
        machine_sync(&m);
        assert_int_equal(raft_role(m.r), RAFT_CANDIDATE);
        waits[i] = m.fx.deadline_ms - m.now;
    }
    assert_in_range(waits[0], ELECTION_MS, 2 * ELECTION_MS);
    assert_in_range(waits[2], 4 * ELECTION_MS, 8 * ELECTION_MS);
    assert_in_range(waits[5], 8 * ELECTION_MS, 16 * ELECTION_MS);
    machine_vote(&m, "b", RAFT_MSG_VOTE_REPLY, 7);
    assert_int_equal(raft_role(m.r), RAFT_LEADER);
    machine_close(&m);
}

static void a_voter_gives_the_one_it_votes_for_the_same_time(void **state)
{
    struct machine m;

    (void)state;
    open_three(&m);
    for (uint64_t term = 2; term < 6; term++)
        ask_vote(&m, RAFT_MSG_VOTE, term & 1 ? "b" : "c", term, 1, 1);
    machine_tick(&m, 7 * HEARTBEAT_MS);
    assert_int_equal(raft_role(m.r), RAFT_FOLLOWER);
    machine_append(&m, "b", 5, 1, 1, NULL, 0, 0);
    machine_tick(&m, 2 * HEARTBEAT_MS);
    assert_int_equal(raft_role(m.r), RAFT_PRE_CANDIDATE);
    machine_close(&m);
}

static void a_majority_of_voters_is_needed(void **state)
{
    struct machine m;

    (void)state;
    machine_open(&m, "a");
    machine_bootstrap(&m, "a b c d e/ f/");
    machine_sync(&m);
    machine_tick(&m, 3 * HEARTBEAT_MS);
    machine_vote(&m, "b", RAFT_MSG_PRE_VOTE_REPLY, 2);
    machine_vote(&m, "b", RAFT_MSG_PRE_VOTE_REPLY, 2);
    machine_vote(&m, "e", RAFT_MSG_PRE_VOTE_REPLY, 2);
    machine_vote(&m, "x", RAFT_MSG_PRE_VOTE_REPLY, 2);
    assert_int_equal(raft_role(m.r),
                     RAFT_PRE_CANDIDATE); /* two of four; e does not vote */
    machine_vote(&m, "c", RAFT_MSG_PRE_VOTE_REPLY, 2);
    assert_int_equal(raft_role(m.r), RAFT_CANDIDATE);
    machine_close(&m);
}

static void a_leader_starts_with_a_noop_and_sends_it_ahead_of_its_sync(void **state)
{
    struct machine m;
    const struct raft_message *append;

    (void)state;
    lead_three(&m);
    append = sent_now(&m, RAFT_MSG_APPEND, "c");
    assert_non_null(append);
    assert_int_equal(append->n_entries, 1);
    assert_int_equal(append->entries[0].type, RAFT_ENTRY_NOOP);
    assert_int_equal(append->prev_index, 1);
    assert_int_equal(append->prev_term, 1);
    assert_int_equal(m.fx.n_append, 1);
    machine_close(&m);
}

static void a_split_vote_is_tried_again_in_the_next_term(void **state)
{
    struct machine m;

    (void)state;
    open_three(&m);
    machine_tick(&m, 3 * HEARTBEAT_MS);
    machine_vote(&m, "b", RAFT_MSG_PRE_VOTE_REPLY, 2);
    machine_sync(&m);
    machine_tick(&m, 3 * ELECTION_MS);
    assert_int_equal(raft_role(m.r), RAFT_PRE_CANDIDATE);
    assert_int_equal(sent_now(&m, RAFT_MSG_PRE_VOTE, "b")->term, 3);
    machine_vote(&m, "b", RAFT_MSG_VOTE_REPLY, 2); /* of the round before */
    assert_int_equal(raft_role(m.r), RAFT_PRE_CANDIDATE);
    machine_close(&m);
}

static void a_refusal_with_a_newer_term_is_followed_by_another_try(void **state)
{
    struct machine m;
    struct raft_message no = message(RAFT_MSG_PRE_VOTE_REPLY, "b", "a", 7);

    (void)state;
    open_three(&m);
    machine_tick(&m, 3 * HEARTBEAT_MS);
    machine_receive(&m, &no);
    assert_int_equal(raft_term(m.r), 7);
    assert_true(m.fx.term_changed);
    assert_int_equal(sent_now(&m, RAFT_MSG_PRE_VOTE, "c")->term, 8);
    machine_close(&m);
}

static void a_vote_is_given_once_a_term_and_waits_for_the_disk(void **state)
{
    struct machine m;

    (void)state;
    open_three(&m);
    ask_vote(&m, RAFT_MSG_VOTE, "b", 2, 1, 1);
    assert_true(m.fx.save_hard);
    assert_string_equal(m.fx.vote, "b");
    assert_null(sent_now(&m, RAFT_MSG_VOTE_REPLY, "b"));
    assert_true(sent_after(&m, RAFT_MSG_VOTE_REPLY, "b")->granted);
    ask_vote(&m, RAFT_MSG_VOTE, "c", 2, 9, 1);
    assert_false(sent_now(&m, RAFT_MSG_VOTE_REPLY, "c")->granted);
    ask_vote(&m, RAFT_MSG_VOTE, "b", 2, 1,
             1); /* the reply was lost: again, behind the same sync */
    assert_true(sent_after(&m, RAFT_MSG_VOTE_REPLY, "b")->granted);
    assert_false(m.fx.save_hard);
    machine_close(&m);
}

static void a_vote_survives_a_restart(void **state)
{
    struct machine m;
    struct raft_options o = machine_options("a");
    struct raft_restored found = {.term = 5, .vote = "c"};

    (void)state;
    machine_open_with(&m, &o, &found);
    ask_vote(&m, RAFT_MSG_VOTE, "b", 5, 9, 4);
    assert_false(sent_now(&m, RAFT_MSG_VOTE_REPLY, "b")->granted);
    ask_vote(&m, RAFT_MSG_VOTE, "c", 5, 9, 4);
    assert_true(sent_after(&m, RAFT_MSG_VOTE_REPLY, "c")->granted);
    machine_close(&m);
}

static void nobody_votes_for_a_shorter_or_older_log(void **state)
{
    struct machine m;
    const uint64_t terms[] = {2, 3, 3};

    (void)state;
    open_three(&m);
    machine_append(&m, "b", 3, 1, 1, terms, 3, 0);
    machine_tick(&m, HEARTBEAT_MS); /* no longer hears it */
    ask_vote(&m, RAFT_MSG_PRE_VOTE, "c", 4, 3, 3);
    assert_false(sent_now(&m, RAFT_MSG_PRE_VOTE_REPLY, "c")->granted);
    ask_vote(&m, RAFT_MSG_VOTE, "c", 4, 9, 2);
    assert_false(sent_now(&m, RAFT_MSG_VOTE_REPLY, "c")->granted);
    assert_int_equal(raft_term(m.r), 4);
    ask_vote(&m, RAFT_MSG_VOTE, "c", 5, 4, 3);
    assert_true(sent_after(&m, RAFT_MSG_VOTE_REPLY, "c")->granted);
    ask_vote(&m, RAFT_MSG_VOTE, "b", 6, 2, 4);
    assert_true(sent_after(&m, RAFT_MSG_VOTE_REPLY, "b")->granted);
    machine_close(&m);
}

static void who_hears_a_leader_refuses_and_keeps_its_term(void **state)
{
    struct machine m;

    (void)state;
    open_three(&m);
    machine_append(&m, "b", 2, 1, 1, NULL, 0, 0);
    machine_tick(&m, HEARTBEAT_MS - 1);
    ask_vote(&m, RAFT_MSG_PRE_VOTE, "c", 9, 9, 9);
    assert_false(sent_now(&m, RAFT_MSG_PRE_VOTE_REPLY, "c")->granted);
    ask_vote(&m, RAFT_MSG_VOTE, "c", 9, 9, 9);
    assert_false(sent_now(&m, RAFT_MSG_VOTE_REPLY, "c")->granted);
    assert_int_equal(raft_term(m.r), 2);
    assert_string_equal(raft_leader(m.r), "b");
    machine_close(&m);
}

/* Its vote may be the one that the others need. */
static void who_waits_longer_goes_by_what_the_leader_waits(void **state)
{
    static const struct {
        uint32_t own, leaders, waits;
    } cases[] = {{30 * HEARTBEAT_MS, HEARTBEAT_MS, HEARTBEAT_MS},
                 {HEARTBEAT_MS, 30 * HEARTBEAT_MS, HEARTBEAT_MS},
                 {3 * HEARTBEAT_MS, 0, 3 * HEARTBEAT_MS}}; /* an older version leads */

    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct raft_message beat = message(RAFT_MSG_APPEND, "b", "a", 2);
        struct raft_options o = machine_options("a");
        struct machine m;

        o.heartbeat_ms = cases[i].own;
        machine_open_with(&m, &o, NULL);
        machine_bootstrap(&m, "a b c");
        machine_sync(&m);
        beat.prev_index = beat.prev_term = 1;
        beat.heartbeat_ms = cases[i].leaders;
        machine_receive(&m, &beat);
        assert_in_range(m.fx.deadline_ms - m.now, cases[i].waits, 2 * cases[i].waits);
        machine_tick(&m, cases[i].waits - 1);
        ask_vote(&m, RAFT_MSG_PRE_VOTE, "c", 3, 9, 9);
        assert_false(sent_now(&m, RAFT_MSG_PRE_VOTE_REPLY, "c")->granted);
        machine_tick(&m, 1);
        ask_vote(&m, RAFT_MSG_PRE_VOTE, "c", 3, 9, 9);
        assert_true(sent_now(&m, RAFT_MSG_PRE_VOTE_REPLY, "c")->granted);
        machine_close(&m);
    }
}

static void a_leader_is_not_deposed_by_a_stray_candidate(void **state)
{
    struct machine m;

    (void)state;
    lead_three(&m);
    ask_vote(&m, RAFT_MSG_VOTE, "c", 9, 9, 9);
    assert_int_equal(raft_role(m.r), RAFT_LEADER);
    assert_int_equal(raft_term(m.r), 2);
    machine_close(&m);
}

static void a_vote_on_transfer_overrides_the_lease(void **state)
{
    struct machine m;
    struct raft_message ask = message(RAFT_MSG_VOTE, "c", "a", 9);

    (void)state;
    lead_three(&m);
    ask.transfer = true;
    ask.last_index = ask.last_term = 9;
    machine_receive(&m, &ask);
    assert_int_equal(raft_role(m.r), RAFT_FOLLOWER);
    assert_true(sent_after(&m, RAFT_MSG_VOTE_REPLY, "c")->granted);
    machine_close(&m);
}

static void a_leader_without_a_quorum_steps_down_when_its_lease_ends(void **state)
{
    struct machine m;

    (void)state;
    lead_three(&m);
    machine_tick(&m, LEASE_MS / 2);
    machine_ack(&m, "b", 2);
    machine_tick(&m, LEASE_MS - 1);
    assert_int_equal(raft_role(m.r), RAFT_LEADER);
    assert_true(m.fx.deadline_ms <= m.now + 1);
    machine_tick(&m, 1);
    assert_int_equal(raft_role(m.r), RAFT_FOLLOWER);
    assert_true(m.fx.role_changed);
    assert_string_equal(raft_leader(m.r), "");
    assert_int_equal(raft_term(m.r), 2);
    machine_close(&m);
}

static struct raft_effects *receive_part(struct machine *m, const char *from)
{
    struct raft_event e = {.type = RAFT_RECEIVING, .u.peer = from};

    return machine_step(m, &e);
}

static void who_receives_a_large_append_hears_its_leader(void **state)
{
    const struct raft_message *reply;
    const uint64_t terms[] = {2};
    struct raft_message beat = message(RAFT_MSG_APPEND, "b", "a", 2);
    struct machine m;

    (void)state;
    open_three(&m);
    machine_append(&m, "b", 2, 1, 1, terms, 1, 0);
    machine_sync(&m);
    beat.prev_index = beat.prev_term = beat.commit = 2;
    beat.sent_ms = 5000; /* by another clock */
    machine_receive(&m, &beat);
    for (int i = 1; i <= 10; i++) {
        m.now += HEARTBEAT_MS / 2;
        receive_part(&m, "b");
        reply = sent_now(&m, RAFT_MSG_APPEND_REPLY, "b");
        assert_non_null(reply);
        assert_true(reply->accepted);
        assert_int_equal(reply->match, 2);
        assert_int_equal(reply->read, 0);
        assert_in_range(reply->sent_ms, 5000 + i * (HEARTBEAT_MS / 2 - 1),
                        5000 + i * (HEARTBEAT_MS / 2) - 1);
        receive_part(&m, "b"); /* not for each of many */
        assert_null(sent_now(&m, RAFT_MSG_APPEND_REPLY, "b"));
    }
    assert_int_equal(raft_role(m.r), RAFT_FOLLOWER);
    for (int i = 0; i < 4; i++) { /* others may send what they like */
        m.now += HEARTBEAT_MS / 2;
        receive_part(&m, "c");
        assert_null(sent_now(&m, RAFT_MSG_APPEND_REPLY, "c"));
    }
    assert_int_equal(raft_role(m.r), RAFT_PRE_CANDIDATE);
    machine_close(&m);
}

/* Nobody else can be elected before that. */
static void a_lease_is_as_long_as_it_may_be_while_much_is_under_way(void **state)
{
    char *text = calloc(1, (2 << 20) + 1);
    struct machine m;

    (void)state;
    lead_three(&m);
    machine_ack(&m, "b", 2);
    machine_propose(&m, memset(text, 'x', 2 << 20));
    machine_tick(&m, HEARTBEAT_MS - 1);
    assert_int_equal(raft_role(m.r), RAFT_LEADER);
    machine_tick(&m, 1);
    assert_int_equal(raft_role(m.r), RAFT_FOLLOWER);
    free(text);
    machine_close(&m);
}

static void the_lease_counts_from_sending_and_leadership_from_arrival(void **state)
{
    struct machine m;
    struct raft_message late;
    struct raft_peer_view view;

    (void)state;
    lead_three(&m);
    late = message(RAFT_MSG_APPEND_REPLY, "b", "a", 2);
    late.accepted = true;
    late.match = 2;
    late.sent_ms = m.now; /* answered much later */
    machine_tick(&m, LEASE_MS - 1);
    machine_receive(&m, &late);
    assert_true(raft_peer(m.r, 0, &view));
    assert_int_equal(view.last_contact_ms, m.now);
    assert_int_equal(raft_lease_end_ms(m.r), late.sent_ms + LEASE_MS);
    machine_tick(&m, LEASE_MS - 1);
    assert_int_equal(raft_role(m.r), RAFT_LEADER);
    machine_tick(&m, 1);
    assert_int_equal(raft_role(m.r), RAFT_FOLLOWER);
    machine_close(&m);
}

static void any_answer_keeps_the_lease_even_a_refusal(void **state)
{
    struct machine m;
    struct raft_message no;

    (void)state;
    lead_three(&m);
    machine_tick(&m, LEASE_MS - 1);
    no = message(RAFT_MSG_APPEND_REPLY, "b", "a", 2);
    no.conflict_index = 1;
    no.sent_ms = m.now;
    machine_receive(&m, &no);
    machine_tick(&m, LEASE_MS - 1);
    assert_int_equal(raft_role(m.r), RAFT_LEADER);
    machine_close(&m);
}

static void a_leader_hears_of_a_newer_term_and_follows(void **state)
{
    struct machine m;
    struct raft_message no = message(RAFT_MSG_APPEND_REPLY, "b", "a", 5);

    (void)state;
    lead_three(&m);
    machine_receive(&m, &no);
    assert_int_equal(raft_role(m.r), RAFT_FOLLOWER);
    assert_int_equal(raft_term(m.r), 5);
    assert_int_equal(raft_noop_index(m.r), 0);
    machine_propose(&m, "x");
    assert_int_equal(m.fx.refused, ERR_NOT_LEADER);
    machine_close(&m);
}

static void a_stale_leader_is_told(void **state)
{
    struct machine m;

    (void)state;
    open_three(&m);
    machine_append(&m, "b", 4, 1, 1, NULL, 0, 0);
    machine_append(&m, "c", 3, 1, 1, NULL, 0, 0);
    assert_false(sent_now(&m, RAFT_MSG_APPEND_REPLY, "c")->accepted);
    assert_int_equal(sent_now(&m, RAFT_MSG_APPEND_REPLY, "c")->term, 4);
    assert_string_equal(raft_leader(m.r), "b");
    machine_close(&m);
}

static void a_non_voter_never_campaigns_but_forgets_a_silent_leader(void **state)
{
    struct machine m;
    struct raft_config c;
    struct raft_options o = machine_options("a");
    struct raft_restored found = {
        .term = 2, .snapshot_index = 4, .snapshot_term = 2, .config = &c};

    (void)state;
    config_of(&c, "a/ b c");
    machine_open_with(&m, &o, &found);
    machine_append(&m, "b", 2, 4, 2, NULL, 0, 4);
    assert_string_equal(raft_leader(m.r), "b");
    assert_int_equal(raft_last_contact_ms(m.r), m.now);
    machine_tick(&m, 3 * HEARTBEAT_MS);
    assert_int_equal(raft_role(m.r), RAFT_FOLLOWER);
    assert_true(m.fx.leader_changed);
    assert_string_equal(raft_leader(m.r), "");
    assert_true(m.fx.deadline_ms == UINT64_MAX);
    machine_append(&m, "b", 2, 4, 2, NULL, 0, 4);
    assert_true(m.fx.deadline_ms < UINT64_MAX);
    raft_config_fini(&c);
    machine_close(&m);
}

static void what_is_heard_first_after_a_silence_may_be_old(void **state)
{
    struct machine m;
    uint64_t before, said_ms;

    (void)state;
    open_three(&m);
    machine_append(&m, "b", 2, 1, 1, NULL, 0, 1);
    assert_int_equal(raft_in_touch_ms(m.r), m.now);
    before = m.now += HEARTBEAT_MS - 1;
    machine_append(&m, "b", 2, 1, 1, NULL, 0, 1);
    assert_int_equal(raft_in_touch_ms(m.r), before);
    m.now += 20 * HEARTBEAT_MS; /* paused: what was sent meanwhile comes all at once */
    for (int i = 0; i < 2; i++, m.now += HEARTBEAT_MS / 2) {
        machine_append(&m, "b", 2, 1, 1, NULL, 0, 1);
        assert_int_equal(raft_last_contact_ms(m.r), m.now);
        assert_int_equal(raft_in_touch_ms(m.r), before);
        assert_int_equal(raft_leader_commit(m.r, &said_ms), 1);
        assert_int_equal(said_ms, before);
    }
    machine_append(&m, "b", 2, 1, 1, NULL, 0, 1);
    assert_int_equal(raft_in_touch_ms(m.r), m.now);
    raft_leader_commit(m.r, &said_ms);
    assert_int_equal(said_ms, m.now);
    machine_close(&m);
}

static void a_leader_is_in_touch_while_a_majority_answers(void **state)
{
    struct machine m;
    uint64_t before;

    (void)state;
    lead_three(&m);
    assert_int_equal(raft_in_touch_ms(m.r), 0); /* its votes may have waited, too */
    before = m.now += LEASE_MS / 2;
    machine_ack(&m, "b", 2);
    assert_int_equal(raft_in_touch_ms(m.r), before);
    assert_int_equal(raft_lease_end_ms(m.r), before + LEASE_MS);
    machine_tick(&m, 20 * HEARTBEAT_MS); /* paused */
    assert_int_equal(raft_lease_end_ms(m.r), 0);
    machine_append(&m, "c", 3, 1, 1, NULL, 0, 1); /* of the next leader, long ago */
    assert_string_equal(raft_leader(m.r), "c");
    assert_int_equal(raft_in_touch_ms(m.r), before);
    machine_close(&m);
}

static void roles_have_the_names_users_know(void **state)
{
    (void)state;
    assert_string_equal(raft_role_name(RAFT_FOLLOWER), "Follower");
    assert_string_equal(raft_role_name(RAFT_PRE_CANDIDATE), "Candidate");
    assert_string_equal(raft_role_name(RAFT_CANDIDATE), "Candidate");
    assert_string_equal(raft_role_name(RAFT_LEADER), "Leader");
}

static void the_trace_tells_the_story_newest_first(void **state)
{
    struct machine m;
    char text[1000][120];
    size_t n;

    (void)state;
    lead_three(&m);
    n = raft_trace(m.r, text, 1000);
    assert_int_equal(n, 6);
    assert_string_equal(text[0], "1300 leads: term=2 no-op=2");
    assert_string_equal(text[1], "1300 campaigns: term=2 last=1");
    assert_string_equal(text[2], "1300 moves to a newer term: term=2 was=1");
    assert_string_equal(text[3], "1300 asks for pre-votes: for term=2 last=1");
    assert_string_equal(text[4], "1000 takes a configuration: index=1 voters=3");
    assert_string_equal(text[5], "1000 started: term=0 last=0");
    for (int i = 0; i < 2000; i++) ask_vote(&m, RAFT_MSG_VOTE, "c", 9, 9, 9);
    assert_int_equal(raft_trace(m.r, text, 1000), 1000);
    assert_string_equal(text[0], "1300 refuses its vote to c, term=9 its last=9");
    assert_int_equal(raft_trace(m.r, text, 3), 3);
    machine_close(&m);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_follower_waits_one_to_two_timeouts),
        cmocka_unit_test(a5_no_vote_for_a_later_term_that_ends_before_what_is_committed),
        cmocka_unit_test(a5_the_first_campaign_after_a_start_leaves_out_terms),
        cmocka_unit_test(who_should_not_lead_lets_others_campaign_first),
        cmocka_unit_test(a_pre_vote_changes_no_term),
        cmocka_unit_test(a_candidate_asks_only_after_its_own_vote_is_on_disk),
        cmocka_unit_test(elections_that_fail_in_a_row_are_given_more_time),
        cmocka_unit_test(a_voter_gives_the_one_it_votes_for_the_same_time),
        cmocka_unit_test(a_majority_of_voters_is_needed),
        cmocka_unit_test(a_leader_starts_with_a_noop_and_sends_it_ahead_of_its_sync),
        cmocka_unit_test(a_split_vote_is_tried_again_in_the_next_term),
        cmocka_unit_test(a_refusal_with_a_newer_term_is_followed_by_another_try),
        cmocka_unit_test(a_vote_is_given_once_a_term_and_waits_for_the_disk),
        cmocka_unit_test(a_vote_survives_a_restart),
        cmocka_unit_test(nobody_votes_for_a_shorter_or_older_log),
        cmocka_unit_test(who_hears_a_leader_refuses_and_keeps_its_term),
        cmocka_unit_test(who_waits_longer_goes_by_what_the_leader_waits),
        cmocka_unit_test(a_leader_is_not_deposed_by_a_stray_candidate),
        cmocka_unit_test(a_vote_on_transfer_overrides_the_lease),
        cmocka_unit_test(a_leader_without_a_quorum_steps_down_when_its_lease_ends),
        cmocka_unit_test(who_receives_a_large_append_hears_its_leader),
        cmocka_unit_test(a_lease_is_as_long_as_it_may_be_while_much_is_under_way),
        cmocka_unit_test(the_lease_counts_from_sending_and_leadership_from_arrival),
        cmocka_unit_test(any_answer_keeps_the_lease_even_a_refusal),
        cmocka_unit_test(a_leader_hears_of_a_newer_term_and_follows),
        cmocka_unit_test(a_stale_leader_is_told),
        cmocka_unit_test(a_non_voter_never_campaigns_but_forgets_a_silent_leader),
        cmocka_unit_test(what_is_heard_first_after_a_silence_may_be_old),
        cmocka_unit_test(a_leader_is_in_touch_while_a_majority_answers),
        cmocka_unit_test(roles_have_the_names_users_know),
        cmocka_unit_test(the_trace_tells_the_story_newest_first),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
