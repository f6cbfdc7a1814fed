/* SPDX-License-Identifier: MIT */
/* What read leases cost writers, and cases that random runs do not reach. tests/sim checks safety. */
#include "tests/unit/raft/consensus/machine.h"

enum { PERIOD_MS = 400, STEP_MS = 20 };

static void request_lease(struct machine *m, uint64_t match, uint64_t directory)
{
    struct raft_message reply = message(RAFT_MSG_APPEND_REPLY, "h", "a", raft_term(m->r));

    reply.accepted = true;
    reply.match = match;
    reply.directory = directory;
    reply.sent_ms = reply.lease_stamp = m->now;
    reply.lease_period_ms = PERIOD_MS;
    reply.lease_process = 2;
    machine_receive(m, &reply);
}

static uint64_t write_entry(struct machine *m)
{
    machine_propose(m, "x");
    machine_sync(m);
    return raft_last_index(m->r);
}

enum { DIRECTORY = 1000 };

/* "a" is the only voter, and "h" a listed holder without a lease. */
static void lead(struct machine *m)
{
    struct raft_event change = {.type = RAFT_CHANGE,
                                .u.change = {.id = "h",
                                             .addr = "addr",
                                             .directory = DIRECTORY,
                                             .read_lease_ms = PERIOD_MS}};

    machine_open(m, "a");
    machine_bootstrap(m, "a");
    machine_sync(m);
    machine_sync(m);
    assert_int_equal(machine_step(m, &change)->refused, ERR_OK);
    machine_sync(m);
    change.u.change.op = RAFT_CHANGE_READ_LEASE;
    assert_int_equal(machine_step(m, &change)->refused, ERR_OK);
    machine_sync(m);
}

static struct raft_peer_view holder(const struct machine *m)
{
    struct raft_peer_view view;

    assert_true(raft_peer(m->r, 0, &view));
    return view;
}

static void a_silent_holder_delays_writes_for_one_period_once(void **state)
{
    struct machine m;

    (void)state;
    lead(&m);
    request_lease(&m, raft_last_index(m.r), DIRECTORY);
    uint64_t index = write_entry(&m);

    machine_tick(&m, PERIOD_MS - 1);
    assert_int_equal(raft_commit(m.r), index - 1);
    assert_int_equal(m.fx.deadline_ms, m.now + 1);
    machine_tick(&m, 1);
    assert_int_equal(raft_commit(m.r), index);
    index = write_entry(&m);
    assert_int_equal(raft_commit(m.r), index);
    assert_int_equal(holder(&m).lease.expiries, 1);
    assert_int_equal(holder(&m).lease.rounds, 1);
    assert_int_equal(holder(&m).lease.delay_ms, PERIOD_MS);
    machine_close(&m);
}

static void a_holder_that_responds_but_stores_nothing_is_not_renewed(void **state)
{
    struct machine m;

    (void)state;
    lead(&m);
    const uint64_t stored = raft_last_index(m.r);

    for (int waited_ms = 0; waited_ms <= 3 * PERIOD_MS; waited_ms += STEP_MS) {
        request_lease(&m, stored, DIRECTORY);
        const uint64_t index = write_entry(&m);

        assert_int_equal(raft_commit(m.r), waited_ms <= PERIOD_MS ? stored : index);
        machine_tick(&m, STEP_MS);
    }
    machine_close(&m);
}

static void only_a_member_that_trails_closely_gets_a_lease(void **state)
{
    struct machine m;

    (void)state;
    for (int close = 0; close < 2; close++) {
        lead(&m);
        for (int i = 0; i < 3; i++) {
            request_lease(&m, write_entry(&m) - 1, DIRECTORY);
            machine_tick(&m, close ? STEP_MS : PERIOD_MS / 2);
        }
        assert_int_equal(holder(&m).lease.until_ms > m.now, close);
        machine_close(&m);
    }
}

static void a_copy_of_a_holder_does_not_respond_for_it(void **state)
{
    struct machine m;

    (void)state;
    lead(&m);
    request_lease(&m, raft_last_index(m.r), DIRECTORY);
    const uint64_t index = write_entry(&m);

    request_lease(&m, index, raft_directory_heir(DIRECTORY, RAFT_DIRECTORY_COPY));
    assert_int_equal(holder(&m).match, index);
    assert_int_equal(raft_commit(m.r), index - 1);
    request_lease(&m, index, DIRECTORY);
    assert_int_equal(raft_commit(m.r), index);
    machine_close(&m);
}

static void a_transfer_waits_for_the_writes_that_a_holder_delays(void **state)
{
    struct machine m;

    (void)state;
    lead(&m);
    machine_put(&m, "v", false);
    machine_sync(&m);
    machine_ack(&m, "v", raft_last_index(m.r));
    assert_int_equal(machine_put(&m, "v", true)->refused, ERR_OK);
    machine_sync(&m);
    request_lease(&m, raft_last_index(m.r), DIRECTORY);
    assert_true(holder(&m).lease.until_ms >
                m.now); /* in spite of the uncommitted change */
    const uint64_t index = write_entry(&m);

    machine_ack(&m, "v", index);
    assert_int_equal(machine_transfer(&m, "v")->refused, ERR_OK);
    assert_null(sent_now(&m, RAFT_MSG_TIMEOUT_NOW, "v"));
    request_lease(&m, index, DIRECTORY);
    assert_non_null(sent_now(&m, RAFT_MSG_TIMEOUT_NOW, "v"));
    machine_close(&m);
}

static void a_grant_from_before_a_reboot_is_ignored(void **state)
{
    struct raft_options o = machine_options("a");
    struct raft_message append = message(RAFT_MSG_APPEND, "b", "a", 1);
    struct machine m;
    uint64_t seen;

    (void)state;
    o.read_lease_ms = PERIOD_MS;
    machine_open_with(&m, &o, NULL);
    machine_receive(&m, &append);
    append.lease_stamp = sent_after(&m, RAFT_MSG_APPEND_REPLY, "b")->lease_stamp;
    machine_receive(&m, &append);
    assert_in_range(raft_read_lease(m.r, &seen), m.now + 1, m.now + PERIOD_MS * 94 / 100);
    machine_close(&m);

    o.seed = UINT64_C(0x123456789abcdef);
    machine_open_with(&m, &o, NULL); /* its clock shows the same time */
    machine_receive(&m, &append);
    assert_int_equal(raft_read_lease(m.r, &seen), 0);
    machine_close(&m);
}

enum { FIRST_PROCESS = 10, NEXT_PROCESS = 20 };

static void respond_as(struct machine *m, uint64_t process, bool releases)
{
    struct raft_message reply = message(RAFT_MSG_APPEND_REPLY, "h", "a", raft_term(m->r));

    reply.accepted = true;
    reply.match = raft_last_index(m->r);
    reply.directory = DIRECTORY;
    reply.sent_ms = m->now;
    if (releases) {
        reply.lease_released = process;
    } else {
        reply.lease_process = process;
        reply.lease_stamp = m->now;
        reply.lease_period_ms = PERIOD_MS;
    }
    machine_receive(m, &reply);
}

static void writes_do_not_wait_for_a_released_lease(void **state)
{
    struct machine m;

    (void)state;
    lead(&m);
    respond_as(&m, FIRST_PROCESS, false);
    assert_int_equal(holder(&m).lease.until_ms, m.now + PERIOD_MS);
    respond_as(&m, FIRST_PROCESS, true);
    assert_int_equal(sent_now(&m, RAFT_MSG_APPEND, "h")->lease_released, FIRST_PROCESS);
    respond_as(&m, FIRST_PROCESS, false); /* delayed */
    const uint64_t index = write_entry(&m);

    assert_int_equal(raft_commit(m.r), index);
    assert_int_equal(holder(&m).lease.expiries, 0);
    respond_as(&m, NEXT_PROCESS, false);
    assert_int_equal(holder(&m).lease.until_ms, m.now + PERIOD_MS);
    machine_close(&m);
}

static void a_delayed_release_does_not_end_the_lease_of_the_next_process(void **state)
{
    struct machine m;

    (void)state;
    for (size_t i = 0; i < 2; i++) {
        lead(&m);
        respond_as(&m, NEXT_PROCESS, false);
        const uint64_t until_ms = m.now + PERIOD_MS;

        machine_tick(&m, STEP_MS);
        if (i % 2) respond_as(&m, FIRST_PROCESS, false); /* delayed, too */
        respond_as(&m, FIRST_PROCESS, true);
        assert_int_equal(holder(&m).lease.until_ms, until_ms);
        machine_close(&m);
    }
}

static void a_holder_ends_its_lease_before_it_reports_the_release(void **state)
{
    struct raft_options o = machine_options("a");
    struct raft_message append = message(RAFT_MSG_APPEND, "b", "a", 1);
    struct machine m;
    uint64_t seen;

    (void)state;
    o.read_lease_ms = PERIOD_MS;
    machine_open_with(&m, &o, NULL);
    machine_receive(&m, &append);
    append.lease_stamp = sent_after(&m, RAFT_MSG_APPEND_REPLY, "b")->lease_stamp;
    const uint64_t process = sent_after(&m, RAFT_MSG_APPEND_REPLY, "b")->lease_process;

    machine_sync(&m);
    machine_receive(&m, &append);
    assert_true(raft_read_lease(m.r, &seen) > m.now);
    machine_step(&m, &(struct raft_event){.type = RAFT_RELEASE_READ_LEASE});
    assert_int_equal(raft_read_lease(m.r, &seen), 0);
    assert_int_equal(sent_now(&m, RAFT_MSG_APPEND_REPLY, "b")->lease_released, process);
    machine_receive(&m, &append); /* a grant that was under way */
    assert_int_equal(raft_read_lease(m.r, &seen), 0);
    assert_int_equal(sent_now(&m, RAFT_MSG_APPEND_REPLY, "b")->lease_stamp, 0);
    machine_close(&m);
}

static void only_a_configuration_with_a_holder_has_the_new_format(void **state)
{
    struct raft_config c, decoded = {0};

    (void)state;
    config_of(&c, "a h/");
    for (uint32_t period_ms = 0; period_ms <= PERIOD_MS; period_ms += PERIOD_MS) {
        assert_true(raft_config_set_read_lease(&c, "h", period_ms));
        struct blob *b = raft_config_encode(&c);

        assert_int_equal(b->data[0], period_ms ? 3 : 2);
        assert_int_equal(raft_config_decode(&decoded, b->data, b->len - 1, NULL),
                         ERR_CORRUPT);
        assert_int_equal(raft_config_decode(&decoded, b->data, b->len, NULL), ERR_OK);
        assert_int_equal(decoded.members[0].read_lease_ms, 0);
        assert_int_equal(decoded.members[1].read_lease_ms, period_ms);
        blob_unref(b);
    }
    raft_config_fini(&c);
    raft_config_fini(&decoded);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_silent_holder_delays_writes_for_one_period_once),
        cmocka_unit_test(a_holder_that_responds_but_stores_nothing_is_not_renewed),
        cmocka_unit_test(only_a_member_that_trails_closely_gets_a_lease),
        cmocka_unit_test(a_copy_of_a_holder_does_not_respond_for_it),
        cmocka_unit_test(a_transfer_waits_for_the_writes_that_a_holder_delays),
        cmocka_unit_test(a_grant_from_before_a_reboot_is_ignored),
        cmocka_unit_test(writes_do_not_wait_for_a_released_lease),
        cmocka_unit_test(a_delayed_release_does_not_end_the_lease_of_the_next_process),
        cmocka_unit_test(a_holder_ends_its_lease_before_it_reports_the_release),
        cmocka_unit_test(only_a_configuration_with_a_holder_has_the_new_format),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
