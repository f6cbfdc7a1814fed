/* SPDX-License-Identifier: MIT */
/* Slow links and slow disks. The node under test is "a". */
#include "tests/unit/raft/consensus/machine.h"

enum { INTERVAL_MS = LEASE_MS / 3, SLOW_SYNC_MS = 3 * RAFT_DISK_LAG_MS };

static int lead(void **state)
{
    static struct machine m;
    struct raft_options o = machine_options("a");

    o.step_down_ms = 10 * SLOW_SYNC_MS;
    machine_open_with(&m, &o, NULL);
    machine_bootstrap(&m, "a b c");
    machine_sync(&m);
    machine_elect(&m, (const char *const[]){"b"}, 1);
    machine_sync(&m);
    machine_ack(&m, "b", 2);
    machine_ack(&m, "c", 2);
    *state = &m;
    return 0;
}

static int tear_down(void **state)
{
    machine_close(*state);
    return 0;
}

static void propose_large(struct machine *m)
{
    static char text[20000];

    memset(text, 'x', sizeof text - 1);
    machine_propose(m, text);
}

static const struct raft_message *express_to(const struct machine *m, const char *id)
{
    for (size_t i = 0; i < m->fx.n_send_now; i++)
        if (m->fx.send_now[i].express && strcmp(m->fx.send_now[i].to, id) == 0)
            return &m->fx.send_now[i];
    return NULL;
}

static void appends_do_not_postpone_the_express_heartbeat(void **state)
{
    struct machine *m = *state;

    propose_large(m);
    assert_null(express_to(m, "b"));
    m->now += INTERVAL_MS - 1;
    machine_propose(m, "small");
    assert_int_equal(m->fx.deadline_ms, m->now + 1);
    machine_tick(m, 1);
    assert_non_null(express_to(m, "b"));
    assert_int_equal(express_to(m, "b")->prev_index, 2);

    machine_ack(m, "b", 4);
    machine_tick(m, INTERVAL_MS);
    assert_null(express_to(m, "b"));
    assert_non_null(express_to(m, "c"));
}

static void a_read_round_overtakes_entries(void **state)
{
    struct machine *m = *state;

    propose_large(m);
    machine_read(m, 7);
    assert_non_null(express_to(m, "b"));
    struct raft_message reply = message(RAFT_MSG_APPEND_REPLY, "b", "a", raft_term(m->r));

    reply.accepted = true;
    reply.read = express_to(m, "b")->read;
    machine_receive(m, &reply);
    assert_int_equal(m->fx.n_reads, 1);
    assert_int_equal(m->fx.reads[0].index, 2);
}

static void an_overtaken_append_does_not_lower_the_leaders_commit_index(void **state)
{
    struct machine *m = *state;
    const uint64_t term = raft_term(m->r) + 1;
    struct raft_message late = message(RAFT_MSG_APPEND, "b", "a", term);
    uint64_t said_ms;

    late.sent_ms = m->now++;
    late.commit = 2;
    machine_append(m, "b", term, 0, 0, NULL, 0, 50);
    machine_receive(m, &late);
    assert_int_equal(raft_leader_commit(m->r, &said_ms), 50);
}

static void write_slowly(struct machine *m, uint64_t acknowledged_after_ms)
{
    machine_propose(m, "row");
    m->now += acknowledged_after_ms;
    machine_ack(m, "b", raft_last_index(m->r));
    machine_ack(m, "c", raft_last_index(m->r));
    m->now += SLOW_SYNC_MS - acknowledged_after_ms;
    machine_sync(m);
}

static void only_a_disk_behind_the_majority_lags(void **state)
{
    struct machine *m = *state;

    for (int i = 0; i < 3; i++) write_slowly(m, 1);
    assert_int_equal(raft_disk(m->r).lagging_syncs, 3);
    assert_int_equal(raft_disk(m->r).sync_ms, SLOW_SYNC_MS);
    write_slowly(m, SLOW_SYNC_MS - 1);
    assert_int_equal(raft_disk(m->r).lagging_syncs, 0);
}

static void a_single_sync_shows_a_slow_disk(void **state)
{
    struct raft_options o = machine_options("a");
    struct machine m;

    (void)state;
    machine_open_with(&m, &o, NULL);
    machine_bootstrap(&m, "a b c");
    m.now += SLOW_SYNC_MS;
    machine_sync(&m);
    assert_int_equal(raft_disk(m.r).sync_ms, SLOW_SYNC_MS);
    machine_close(&m);
}

static void a_transfer_waits_for_pending_writes_to_commit(void **state)
{
    struct machine *m = *state;

    machine_propose(m, "row");
    machine_transfer(m, "b");
    machine_ack(m, "b", 3);
    assert_null(sent_now(m, RAFT_MSG_TIMEOUT_NOW, "b"));
    machine_ack(m, "c", 3);
    assert_non_null(sent_now(m, RAFT_MSG_TIMEOUT_NOW, "b"));
}

static void a_transfer_lasts_while_the_successor_catches_up(void **state)
{
    struct machine *m = *state;

    for (int i = 0; i < 3; i++) machine_propose(m, "row");
    machine_sync(m);
    machine_transfer(m, "b");
    for (uint64_t index = 3; index <= 5; index++) {
        m->now += ELECTION_MS - 1;
        assert_int_equal(machine_ack(m, "b", index)->transfer, RAFT_TRANSFER_NONE);
    }
    assert_non_null(sent_now(m, RAFT_MSG_TIMEOUT_NOW, "b"));
}

static void a_transfer_to_any_voter_follows_the_priorities(void **state)
{
    struct machine *m = *state;
    struct raft_message reply = message(RAFT_MSG_APPEND_REPLY, "c", "a", raft_term(m->r));

    reply.accepted = true;
    reply.fitness.priority = 1;
    machine_receive(m, &reply);
    machine_transfer(m, NULL);
    assert_non_null(sent_now(m, RAFT_MSG_TIMEOUT_NOW, "c"));
}

static void a_campaign_allows_for_slow_syncs(void **state)
{
    struct machine *m = *state;
    const uint64_t term = raft_term(m->r) + 1;
    const struct raft_message order = message(RAFT_MSG_TIMEOUT_NOW, "b", "a", term);

    for (int i = 0; i < 3; i++) {
        machine_propose(m, "row");
        m->now += ELECTION_MS;
        machine_ack(m, "b", raft_last_index(m->r));
        machine_sync(m);
    }
    machine_append(m, "b", term, 0, 0, NULL, 0, 0);
    machine_receive(m, &order);
    assert_int_equal(raft_role(m->r), RAFT_CANDIDATE);
    assert_true(m->fx.deadline_ms >= m->now + 3ULL * ELECTION_MS);
}

static void a_long_link_may_stall_for_some_round_trips_during_a_transfer(void **state)
{
    struct machine *m = *state;
    struct raft_message reply = message(RAFT_MSG_APPEND_REPLY, "b", "a", raft_term(m->r));

    propose_large(m);
    reply.accepted = true;
    reply.sent_ms = m->now;
    m->now += INTERVAL_MS;
    machine_receive(m, &reply);
    const struct raft_message *heartbeat = express_to(m, "b");

    assert_int_equal(heartbeat->grace_ms, 3 * INTERVAL_MS);
    machine_tick(m, 10 * SLOW_SYNC_MS + 3 * INTERVAL_MS - 1);
    assert_int_equal(raft_role(m->r), RAFT_LEADER);
    assert_true(machine_tick(m, 1)->quorum_lost);

    struct raft_message append = message(RAFT_MSG_APPEND, "b", "a", raft_term(m->r) + 1);

    append.grace_ms = 2 * HEARTBEAT_MS;
    assert_true(machine_receive(m, &append)->deadline_ms >= m->now + 3ULL * HEARTBEAT_MS);
}

#define TEST(f) cmocka_unit_test_setup_teardown(f, lead, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(appends_do_not_postpone_the_express_heartbeat),
        TEST(a_read_round_overtakes_entries),
        TEST(an_overtaken_append_does_not_lower_the_leaders_commit_index),
        TEST(only_a_disk_behind_the_majority_lags),
        cmocka_unit_test(a_single_sync_shows_a_slow_disk),
        TEST(a_transfer_waits_for_pending_writes_to_commit),
        TEST(a_transfer_lasts_while_the_successor_catches_up),
        TEST(a_transfer_to_any_voter_follows_the_priorities),
        TEST(a_campaign_allows_for_slow_syncs),
        TEST(a_long_link_may_stall_for_some_round_trips_during_a_transfer),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
