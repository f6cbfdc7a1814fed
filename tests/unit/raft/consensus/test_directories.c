/* SPDX-License-Identifier: MIT */
/* A member is who it is by its data directory: who lost it, or what was in it, has to be
 * let in again (rule A5). */
#include "tests/unit/raft/consensus/machine.h"

/* Drawn by empty directories: even.  OLD held data before it had a number. */
enum { A = 100, B = 200, C = 300, OTHER = 400, OLD = 501 };

static struct raft_message from(const struct machine *m, enum raft_message_type type,
                                const char *id, uint64_t directory)
{
    struct raft_message msg = message(type, id, "a", raft_term(m->r));

    msg.directory = directory;
    msg.accepted = msg.granted = true;
    msg.sent_ms = m->now;
    return msg;
}

static void give(struct machine *m, enum raft_message_type type, const char *id,
                 uint64_t directory)
{
    struct raft_message msg = from(m, type, id, directory);

    if (type == RAFT_MSG_PRE_VOTE_REPLY) msg.term++;
    machine_receive(m, &msg);
}

static void ack(struct machine *m, const char *id, uint64_t directory, uint64_t match)
{
    struct raft_message msg = from(m, RAFT_MSG_APPEND_REPLY, id, directory);

    msg.match = match;
    machine_receive(m, &msg);
}

/* Of a b c, with the directories given. */
static void open_among(struct machine *m, const char *members, uint64_t own, uint64_t a,
                       uint64_t b, uint64_t c)
{
    struct raft_options o = machine_options("a");
    struct raft_config config;
    struct raft_event e = {.type = RAFT_BOOTSTRAP, .u.bootstrap.config = &config};

    o.directory = own;
    machine_open_with(m, &o, NULL);
    config_of(&config, members);
    raft_config_set_directory(&config, "a", a);
    raft_config_set_directory(&config, "b", b);
    raft_config_set_directory(&config, "c", c);
    machine_step(m, &e);
    raft_config_fini(&config);
    machine_sync(m);
}

static void open_as(struct machine *m, uint64_t own, uint64_t a, uint64_t b, uint64_t c)
{
    open_among(m, "a b c", own, a, b, c);
}

static void lead(struct machine *m)
{
    open_as(m, A, A, B, C);
    machine_tick(m, 3 * HEARTBEAT_MS);
    give(m, RAFT_MSG_PRE_VOTE_REPLY, "b", B);
    machine_sync(m);
    give(m, RAFT_MSG_VOTE_REPLY, "b", B);
    assert_int_equal(raft_role(m->r), RAFT_LEADER);
    machine_sync(m);
}

static void lead_ready(struct machine *m)
{
    lead(m);
    ack(m, "b", B, 2);
    ack(m, "c", C, 2);
    assert_int_equal(raft_commit(m->r), 2);
}

static uint64_t listed(const struct machine *m, const char *id)
{
    return raft_config_find(raft_config(m->r), id)->directory;
}

static void a5_the_lowest_bit_stands_for_no_number(void **state)
{
    (void)state;
    assert_true(raft_same_directory(200, 200));
    assert_true(raft_same_directory(200, 201)); /* it was recovered since */
    assert_true(raft_same_directory(201, 200));
    assert_false(raft_same_directory(200, 202));
    assert_false(raft_same_directory(0, 200)); /* an empty one is nobody known */
    assert_true(raft_same_directory(0, 201));
    assert_false(raft_same_directory(200, 0));
    assert_true(raft_same_directory(0, 0));
}

/* It has moved, or is a copy: only one of the two goes on as the member. */
static void a5_an_heir_stands_for_its_directory_until_it_is_listed(void **state)
{
    const uint64_t heir = raft_directory_heir(B, 5), other = raft_directory_heir(B, 9);
    struct raft_event e = {.type = RAFT_CHANGE,
                           .u.change = {.op = RAFT_CHANGE_PUT,
                                        .id = "b",
                                        .addr = "elsewhere",
                                        .voter = true,
                                        .directory = heir}};
    struct machine m;

    (void)state;
    assert_true(raft_is_heir(B, heir) && raft_is_heir(B | 1, heir));
    assert_false(raft_is_heir(B, B) || raft_is_heir(heir, B) || raft_is_heir(0, heir));
    lead_ready(&m);
    machine_propose(&m, "x");
    machine_sync(&m);
    ack(&m, "b", heir, 3);
    assert_int_equal(raft_commit(m.r), 3);
    machine_step(&m, &e); /* still a voter */
    assert_int_equal(m.fx.refused, ERR_OK);
    assert_int_equal(listed(&m, "b"), heir);
    machine_sync(&m);
    ack(&m, "b", B, 4);
    ack(&m, "b", other, 4);
    assert_int_equal(raft_commit(m.r), 3);
    ack(&m, "b", heir, 4);
    assert_int_equal(raft_commit(m.r), 4);
    machine_close(&m);
}

/* Its original may come back, and make another majority with who has not heard of it. */
static void a5_a_copy_does_not_count_until_the_others_have_let_it_in(void **state)
{
    const uint64_t copy = raft_directory_heir(B, 4 | RAFT_DIRECTORY_COPY);
    struct raft_event e = {.type = RAFT_CHANGE,
                           .u.change = {.op = RAFT_CHANGE_PUT,
                                        .id = "b",
                                        .addr = "elsewhere",
                                        .voter = true,
                                        .directory = copy}};
    struct raft_peer_view p;
    struct machine m;

    (void)state;
    lead_ready(&m);
    machine_propose(&m, "x");
    machine_sync(&m);
    ack(&m, "b", copy, 3);
    assert_int_equal(raft_commit(m.r), 2);
    assert_int_equal(machine_step(&m, &e)->refused, ERR_INVALID);
    e.u.change.voter = false;
    assert_int_equal(machine_step(&m, &e)->refused, ERR_OK);
    machine_sync(&m);
    assert_true(raft_peer(m.r, 0, &p));
    assert_int_equal(p.match, 0); /* what the original had is not known of the copy */
    ack(&m, "b", copy, 4);
    assert_int_equal(raft_commit(m.r), 2);
    ack(&m, "c", C, 4);
    assert_int_equal(raft_commit(m.r), 4);
    e.u.change.voter = true;
    assert_int_equal(machine_step(&m, &e)->refused, ERR_OK);
    machine_sync(&m);
    ack(&m, "b", copy, 5);
    assert_int_equal(raft_commit(m.r), 5);
    machine_close(&m);
}

/* Two voters have only majorities that overlap in both; but the change to two has not
 * committed yet. */
static void a5_a_copy_helps_nobody_to_make_a_cluster_of_two(void **state)
{
    const uint64_t copy = raft_directory_heir(B, RAFT_DIRECTORY_COPY);
    struct machine m;

    (void)state;
    lead_ready(&m);
    assert_int_equal(machine_remove(&m, "c")->refused, ERR_OK);
    machine_sync(&m);
    ack(&m, "b", copy, 3);
    assert_int_equal(raft_commit(m.r), 2);
    ack(&m, "b", B, 3);
    assert_int_equal(raft_commit(m.r), 3);
    machine_propose(&m, "x");
    machine_sync(&m);
    ack(&m, "b", copy, 4);
    assert_int_equal(raft_commit(m.r), 4);
    machine_close(&m);
}

/* Nobody else would know where it is. */
static void a5_a_copy_asks_but_does_not_campaign(void **state)
{
    struct machine m;

    (void)state;
    open_as(&m, raft_directory_heir(A, RAFT_DIRECTORY_COPY), A, B, C);
    machine_tick(&m, 3 * HEARTBEAT_MS);
    assert_non_null(sent_now(&m, RAFT_MSG_PRE_VOTE, "b"));
    give(&m, RAFT_MSG_PRE_VOTE_REPLY, "b", B);
    give(&m, RAFT_MSG_PRE_VOTE_REPLY, "c", C);
    assert_int_equal(raft_role(m.r), RAFT_PRE_CANDIDATE);
    assert_int_equal(raft_term(m.r), 1);
    machine_close(&m);
}

/* It may have a vote by now, and be needed. */
static void a5_who_has_moved_asks_without_a_vote(void **state)
{
    struct machine m;

    (void)state;
    open_among(&m, "a/ b c", raft_directory_heir(A, 0), A, B, C);
    machine_tick(&m, 3 * HEARTBEAT_MS);
    assert_non_null(sent_now(&m, RAFT_MSG_PRE_VOTE, "b"));
    give(&m, RAFT_MSG_PRE_VOTE_REPLY, "b", B);
    give(&m, RAFT_MSG_PRE_VOTE_REPLY, "c", C);
    assert_int_equal(raft_term(m.r), 1);
    machine_close(&m);
    open_among(&m, "a/ b c", A, A, B, C);
    machine_tick(&m, 3 * HEARTBEAT_MS);
    assert_null(sent_now(&m, RAFT_MSG_PRE_VOTE, "b"));
    machine_close(&m);
}

static void a5_a_vote_is_for_one_directory(void **state)
{
    struct raft_message ask = message(RAFT_MSG_VOTE, "b", "a", 2);
    struct machine m;

    (void)state;
    open_as(&m, A, A, B, C);
    ask.last_index = ask.last_term = 1;
    ask.directory = B;
    machine_receive(&m, &ask);
    assert_true(sent_after(&m, RAFT_MSG_VOTE_REPLY, "b")->granted);
    ask.directory = raft_directory_heir(B, RAFT_DIRECTORY_COPY);
    machine_receive(&m, &ask);
    assert_false(sent_now(&m, RAFT_MSG_VOTE_REPLY, "b")->granted);
    machine_close(&m);
}

static void a5_votes_from_another_directory_do_not_count(void **state)
{
    struct machine m;

    (void)state;
    open_as(&m, A, A, B, C);
    machine_tick(&m, 3 * HEARTBEAT_MS);
    give(&m, RAFT_MSG_PRE_VOTE_REPLY, "b", OTHER);
    assert_int_equal(raft_role(m.r), RAFT_PRE_CANDIDATE);
    give(&m, RAFT_MSG_PRE_VOTE_REPLY, "c", C);
    assert_int_equal(raft_role(m.r), RAFT_CANDIDATE);
    machine_sync(&m);
    give(&m, RAFT_MSG_VOTE_REPLY, "b", OTHER);
    assert_int_equal(raft_role(m.r), RAFT_CANDIDATE);
    give(&m, RAFT_MSG_VOTE_REPLY, "c", C);
    assert_int_equal(raft_role(m.r), RAFT_LEADER);
    machine_close(&m);
}

/* They go by the same name, so that it may get what the other was granted. */
static void a5_votes_for_a_copy_do_not_count(void **state)
{
    struct raft_message grant = message(RAFT_MSG_PRE_VOTE_REPLY, "c", "a", 2);
    struct machine m;

    (void)state;
    open_as(&m, A, A, B, C);
    machine_tick(&m, 3 * HEARTBEAT_MS);
    grant.granted = true;
    grant.directory = C;
    grant.asker = raft_directory_heir(A, RAFT_DIRECTORY_COPY);
    machine_receive(&m, &grant);
    assert_int_equal(raft_role(m.r), RAFT_PRE_CANDIDATE);
    grant.asker = A;
    machine_receive(&m, &grant);
    assert_int_equal(raft_role(m.r), RAFT_CANDIDATE);
    machine_close(&m);
}

static void a5_answers_from_another_directory_do_not_count(void **state)
{
    struct machine m;

    (void)state;
    lead(&m);
    ack(&m, "b", OTHER, 2);
    assert_int_equal(raft_commit(m.r), 0);
    machine_read(&m, 7);
    ack(&m, "b", OTHER, 2);
    assert_int_equal(m.fx.n_reads, 0);
    machine_transfer(&m, "b");
    ack(&m, "b", OTHER, 2);
    assert_null(sent_now(&m, RAFT_MSG_TIMEOUT_NOW, "b"));
    m.now += LEASE_MS;
    ack(&m, "b", OTHER, 2); /* there is somebody, but not a voter */
    assert_int_equal(raft_role(m.r), RAFT_FOLLOWER);
    machine_close(&m);
}

static void a5_who_has_another_directory_does_not_stand(void **state)
{
    struct machine m;
    struct raft_message now = message(RAFT_MSG_TIMEOUT_NOW, "b", "a", 2);

    (void)state;
    open_as(&m, OTHER, A, B, C);
    assert_true(raft_is_replaced(m.r));
    machine_tick(&m, 100 * HEARTBEAT_MS);
    assert_int_equal(raft_role(m.r), RAFT_FOLLOWER);
    machine_append(&m, "b", 2, 1, 1, NULL, 0, 0);
    machine_receive(&m, &now);
    assert_int_equal(raft_role(m.r), RAFT_FOLLOWER);
    machine_close(&m);
}

static void a5_an_only_voter_that_is_replaced_does_not_lead(void **state)
{
    struct machine m;
    struct raft_options o = machine_options("a");
    struct raft_config c;
    struct raft_event e = {.type = RAFT_BOOTSTRAP, .u.bootstrap.config = &c};

    (void)state;
    o.directory = OTHER;
    machine_open_with(&m, &o, NULL);
    config_of(&c, "a b/");
    raft_config_set_directory(&c, "a", A);
    machine_step(&m, &e);
    raft_config_fini(&c);
    machine_sync(&m);
    machine_tick(&m, 100 * HEARTBEAT_MS);
    assert_int_equal(raft_role(m.r), RAFT_FOLLOWER);
    machine_close(&m);
}

static void a5_a_replaced_member_starts_from_nothing_at_the_leader(void **state)
{
    struct machine m;
    struct raft_event e = {
        .type = RAFT_CHANGE,
        .u.change = {
            .op = RAFT_CHANGE_PUT, .id = "b", .addr = "addr", .directory = OTHER}};
    struct raft_peer_view p;

    (void)state;
    lead_ready(&m);
    machine_step(&m, &e);
    assert_int_equal(m.fx.refused, ERR_OK);
    assert_int_equal(listed(&m, "b"), OTHER);
    assert_true(raft_peer(m.r, 0, &p));
    assert_string_equal(p.id, "b");
    assert_int_equal(p.match, 0);
    machine_sync(&m);
    ack(&m, "b", B, 3); /* the old one is still there somewhere */
    assert_true(raft_peer(m.r, 0, &p));
    assert_int_equal(p.match, 0);
    ack(&m, "b", OTHER, 3);
    assert_true(raft_peer(m.r, 0, &p));
    assert_int_equal(p.match, 3);
    machine_close(&m);
}

static void a5_other_changes_leave_the_directory_alone(void **state)
{
    struct machine m;

    (void)state;
    lead_ready(&m);
    machine_put(&m, "b", false);
    assert_int_equal(m.fx.refused, ERR_OK);
    assert_int_equal(listed(&m, "b"), B);
    machine_close(&m);
}

/* A cluster of an older version: all have data, none is listed with a number. */
static void a5_the_leader_lists_the_directories_of_an_older_version(void **state)
{
    struct machine m;

    (void)state;
    open_as(&m, OLD, 0, 0, 0);
    machine_tick(&m, 3 * HEARTBEAT_MS);
    give(&m, RAFT_MSG_PRE_VOTE_REPLY, "b", B); /* an empty disk */
    assert_int_equal(raft_role(m.r), RAFT_PRE_CANDIDATE);
    give(&m, RAFT_MSG_PRE_VOTE_REPLY, "c", OLD + 2);
    machine_sync(&m);
    give(&m, RAFT_MSG_VOTE_REPLY, "c", OLD + 2);
    machine_sync(&m);
    assert_int_equal(listed(&m, "a"), 0);
    ack(&m, "b", B, 2);
    assert_int_equal(raft_commit(m.r), 0);
    ack(&m, "c", OLD + 2, 2);
    assert_int_equal(raft_commit(m.r), 2);
    assert_int_equal(listed(&m, "a"), OLD);
    assert_int_equal(listed(&m, "b"), 0);
    assert_int_equal(listed(&m, "c"), OLD + 2);
    assert_non_null(sent_now(&m, RAFT_MSG_APPEND, "c")); /* it is told at once */
    machine_sync(&m);
    ack(&m, "b", OLD + 4, 3); /* its disk is back */
    assert_int_equal(raft_commit(m.r), 3);
    assert_int_equal(listed(&m, "b"), OLD + 4);
    machine_close(&m);
}

static void a5_a_leader_says_what_it_was_promised(void **state)
{
    struct machine m;
    const struct raft_message *sent;

    (void)state;
    lead_ready(&m);
    machine_propose(&m, "x");
    sent = sent_now(&m, RAFT_MSG_APPEND, "b");
    assert_non_null(sent);
    assert_int_equal(sent->directory, A);
    assert_int_equal(sent->listed, B);
    assert_int_equal(sent->last_index, 2);
    assert_int_equal(sent->last_term, 2);
    machine_close(&m);
}

/* a follows b, whose log it has up to 3 of term 2. */
static void follow(struct machine *m)
{
    const uint64_t terms[] = {2, 2};

    open_as(m, A, A, B, C);
    machine_append(m, "b", 2, 1, 1, terms, 2, 0);
    machine_sync(m);
}

static struct raft_effects *told(struct machine *m, uint64_t directory, uint64_t index,
                                 uint64_t term)
{
    struct raft_message msg = message(RAFT_MSG_APPEND, "b", "a", 2);

    msg.listed = directory;
    msg.last_index = index;
    msg.last_term = term;
    msg.prev_index = 9;
    msg.prev_term = 2;
    return machine_receive(m, &msg);
}

static void a5_who_lacks_what_it_promised_notices(void **state)
{
    struct machine m;

    (void)state;
    follow(&m);
    assert_false(told(&m, A, 3, 2)->forgotten);
    assert_non_null(sent_now(&m, RAFT_MSG_APPEND_REPLY, "b"));
    assert_true(told(&m, A, 4, 2)->forgotten);
    assert_null(
        sent_now(&m, RAFT_MSG_APPEND_REPLY, "b")); /* not a word under this name */
    assert_null(sent_after(&m, RAFT_MSG_APPEND_REPLY, "b"));
    assert_true(told(&m, A, 3, 1)->forgotten); /* something else is there */
    raft_set_directory(m.r, OTHER);
    assert_false(told(&m, A, 4, 2)->forgotten); /* that was another */
    assert_true(raft_is_replaced(m.r));
    assert_int_equal(sent_now(&m, RAFT_MSG_APPEND_REPLY, "b")->directory, OTHER);
    machine_close(&m);
}

static void a5_a_leader_of_an_earlier_term_proves_a_committed_entry_lost(void **state)
{
    struct raft_message later = message(RAFT_MSG_APPEND, "c", "a", 1002);
    struct raft_message earlier = message(RAFT_MSG_APPEND, "b", "a", 2);
    struct machine m;

    (void)state;
    follow(&m);
    machine_receive(&m, &later);
    earlier.listed = A;
    earlier.last_index = 4;
    earlier.last_term = 2;
    earlier.commit = 3;
    assert_false(machine_receive(&m, &earlier)->forgotten);
    assert_int_equal(sent_now(&m, RAFT_MSG_APPEND_REPLY, "b")->term, 1002);
    earlier.commit = 4;
    assert_true(machine_receive(&m, &earlier)->forgotten);
    assert_null(sent_now(&m, RAFT_MSG_APPEND_REPLY, "b"));
    earlier.last_index = 3;
    assert_false(machine_receive(&m, &earlier)->forgotten);
    machine_close(&m);
}

/* Its own configuration is from before it was replaced, and it gets no newer one. */
static void a5_whose_former_disk_is_back_learns_that_it_was_replaced(void **state)
{
    struct raft_message ask = message(RAFT_MSG_PRE_VOTE, "c", "a", 3);
    struct machine m;

    (void)state;
    follow(&m);
    assert_false(told(&m, OTHER, 0, 0)->forgotten);
    assert_true(raft_is_replaced(m.r) && raft_is_turned_away(m.r));
    told(&m, A, 0, 0); /* it was let in again */
    assert_false(raft_is_replaced(m.r) || raft_is_turned_away(m.r));
    told(&m, raft_directory_heir(A, RAFT_DIRECTORY_COPY), 0,
         0); /* a copy of it is listed */
    assert_true(raft_is_replaced(m.r));
    told(&m, A, 0, 0);
    machine_tick(&m, 3 * HEARTBEAT_MS);
    ask.listed = OTHER;
    ask.last_index = 2;
    ask.last_term = 1;
    machine_receive(&m, &ask); /* who lacks what is here may be of the past himself */
    assert_false(raft_is_replaced(m.r));
    ask.last_index = 9;
    ask.last_term = 2;
    machine_receive(&m, &ask);
    assert_true(raft_is_replaced(m.r));
    machine_close(&m);
}

static void give_unproven(struct machine *m, enum raft_message_type type, const char *id,
                          uint64_t directory)
{
    struct raft_message msg = from(m, type, id, directory);

    msg.unproven = true;
    if (type == RAFT_MSG_PRE_VOTE_REPLY) msg.term++;
    machine_receive(m, &msg);
}

static void a5_an_unproven_vote_elects_only_with_all_others(void **state)
{
    struct machine m;

    (void)state;
    open_as(&m, A, A, B, C);
    machine_tick(&m, 3 * HEARTBEAT_MS);
    give_unproven(&m, RAFT_MSG_PRE_VOTE_REPLY, "b", B);
    assert_int_equal(raft_role(m.r), RAFT_PRE_CANDIDATE);
    assert_string_equal(raft_unproven(m.r), "b");
    give_unproven(&m, RAFT_MSG_PRE_VOTE_REPLY, "c", C);
    machine_sync(&m);
    give_unproven(&m, RAFT_MSG_VOTE_REPLY, "b", B);
    assert_int_equal(raft_role(m.r), RAFT_CANDIDATE);
    give_unproven(&m, RAFT_MSG_VOTE_REPLY, "c", C);
    assert_int_equal(raft_role(m.r), RAFT_LEADER);
    assert_string_equal(raft_unproven(m.r), "");
    machine_close(&m);
}

static void a5_a_copy_from_before_the_bootstrap_stays_unproven(void **state)
{
    struct machine m;

    (void)state;
    machine_open(&m, "a");
    raft_restore_unproven(m.r);
    assert_false(machine_tick(&m, 1)->proven);
    machine_bootstrap(&m, "a b c");
    machine_sync(&m);
    assert_string_equal(raft_unproven(m.r), "a");
    machine_close(&m);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a5_the_lowest_bit_stands_for_no_number),
        cmocka_unit_test(a5_an_heir_stands_for_its_directory_until_it_is_listed),
        cmocka_unit_test(a5_a_copy_does_not_count_until_the_others_have_let_it_in),
        cmocka_unit_test(a5_a_copy_helps_nobody_to_make_a_cluster_of_two),
        cmocka_unit_test(a5_a_copy_asks_but_does_not_campaign),
        cmocka_unit_test(a5_who_has_moved_asks_without_a_vote),
        cmocka_unit_test(a5_a_vote_is_for_one_directory),
        cmocka_unit_test(a5_votes_from_another_directory_do_not_count),
        cmocka_unit_test(a5_votes_for_a_copy_do_not_count),
        cmocka_unit_test(a5_answers_from_another_directory_do_not_count),
        cmocka_unit_test(a5_who_has_another_directory_does_not_stand),
        cmocka_unit_test(a5_an_only_voter_that_is_replaced_does_not_lead),
        cmocka_unit_test(a5_a_replaced_member_starts_from_nothing_at_the_leader),
        cmocka_unit_test(a5_other_changes_leave_the_directory_alone),
        cmocka_unit_test(a5_the_leader_lists_the_directories_of_an_older_version),
        cmocka_unit_test(a5_a_leader_says_what_it_was_promised),
        cmocka_unit_test(a5_who_lacks_what_it_promised_notices),
        cmocka_unit_test(a5_a_leader_of_an_earlier_term_proves_a_committed_entry_lost),
        cmocka_unit_test(a5_whose_former_disk_is_back_learns_that_it_was_replaced),
        cmocka_unit_test(a5_an_unproven_vote_elects_only_with_all_others),
        cmocka_unit_test(a5_a_copy_from_before_the_bootstrap_stays_unproven),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
