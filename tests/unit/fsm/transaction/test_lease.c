/* SPDX-License-Identifier: MIT */
/* The write lease, with a manual clock. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "core/fsm/transaction/lease.h"

enum { A, B, C, CLIENTS, BUSY_MS = 3000, DEFER_MS = 2000 };

/* Events: "A" is a resumed waiter, "a" a failed one, "0" a proposed write. */
static struct {
    struct lease *lease;
    char ids[CLIENTS][REQUEST_TX_ID + 1];
    Rqlite__QueryRequest messages[CLIENTS];
    struct request_query waiters[CLIENTS];
    struct request_execute writes[3];
    uint64_t term, next_ms;
    bool unapplied;
    uint64_t backlog_since_ms, horizon_ms; /* the backlog is writes[0] */
    char events[16];
} f;

static void record(ptrdiff_t event)
{
    f.events[strlen(f.events)] = (char)event;
}

static void on_propose(void *host, struct request_execute *write)
{
    (void)host;
    f.unapplied = true;
    record('0' + (write - f.writes));
}

static bool on_drained(void *host)
{
    (void)host;
    return !f.unapplied;
}

static uint64_t on_backlog_since_ms(void *host)
{
    (void)host;
    return f.backlog_since_ms;
}

static struct request *on_recall(void *host, const struct request *waiter)
{
    (void)host;
    if (waiter->since_ms >= f.horizon_ms) return NULL;
    f.backlog_since_ms = 0;
    f.writes[0].base.next = NULL;
    record('<');
    return &f.writes[0].base;
}

static void on_resume(void *host, struct request_query *waiter)
{
    (void)host;
    record('A' + (waiter - f.waiters));
}

static void on_wake(void *host)
{
    (void)host;
    f.next_ms = 0;
}

static void on_settled(struct request *r)
{
    record('a' + ((struct request_query *)(void *)r - f.waiters));
}

/* Returns the events since the previous tick. */
static const char *tick(uint64_t now_ms)
{
    static char events[sizeof f.events];

    f.next_ms = lease_tick(f.lease, f.term, now_ms);
    memcpy(events, f.events, sizeof events);
    memset(f.events, 0, sizeof f.events);
    return events;
}

/* A holds the lease and runs a request. */
static int setup(void **state)
{
    (void)state;
    memset(&f, 0, sizeof f);
    f.lease = lease_new(&(struct lease_options){.busy_ms = BUSY_MS,
                                                .defer_ms = DEFER_MS,
                                                .propose = on_propose,
                                                .drained = on_drained,
                                                .backlog_since_ms = on_backlog_since_ms,
                                                .recall = on_recall,
                                                .resume = on_resume,
                                                .wake = on_wake});
    for (int i = 0; i < CLIENTS; i++) {
        memset(f.ids[i], 'a' + i, REQUEST_TX_ID);
        f.messages[i].tx = f.ids[i];
        f.waiters[i].request = &f.messages[i];
        f.waiters[i].base.settled = on_settled;
    }
    f.term = 1;
    tick(0);
    lease_acquire(f.lease, &f.waiters[A], 0);
    assert_string_equal(tick(0), "A");
    assert_true(lease_enter(f.lease, f.ids[A]));
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    lease_free(f.lease);
    return 0;
}

static void test_grants_are_fifo_and_alternate_with_writes(void **state)
{
    (void)state;
    lease_acquire(f.lease, &f.waiters[C], 1);
    lease_acquire(f.lease, &f.waiters[B], 2);
    lease_submit(f.lease, &f.writes[1], 3);
    assert_string_equal(tick(3), "");
    lease_expect_commit(f.lease, f.ids[A], &f.writes[0]);
    lease_submit(f.lease, &f.writes[0], 4);
    lease_submit(f.lease, &f.writes[2], 4);
    assert_string_equal(tick(4), "01");
    f.unapplied = false;
    assert_string_equal(tick(5), "C");
    lease_release(f.lease, f.ids[A]);
    assert_string_equal(tick(6), "");
    lease_release(f.lease, f.ids[C]);
    assert_int_equal(f.next_ms, 0);
    assert_string_equal(tick(7), "2");
    f.unapplied = false;
    assert_string_equal(tick(8), "B");
}

static void
test_a_lease_that_outlasts_its_commit_defers_writes_until_released(void **state)
{
    (void)state;
    lease_submit(f.lease, &f.writes[1], 1);
    assert_false(lease_outlast_commit(f.lease, f.ids[B]));
    assert_true(lease_outlast_commit(f.lease, f.ids[A]));
    lease_expect_commit(f.lease, f.ids[A], &f.writes[0]);
    lease_submit(f.lease, &f.writes[0], 2);
    assert_string_equal(tick(100000), "0");
    lease_release(f.lease, f.ids[A]);
    assert_string_equal(tick(100001), "1");
}

static void on_write_failed(struct request *r)
{
    assert_int_equal(r->why.code, ERR_ABORTED);
    record('!');
}

static void test_a_commit_that_needs_the_lease_fails_in_a_later_term(void **state)
{
    (void)state;
    f.writes[0] =
        (struct request_execute){.base.settled = on_write_failed, .needs_lease = true};
    assert_true(lease_outlast_commit(f.lease, f.ids[A]));
    lease_expect_commit(f.lease, f.ids[A], &f.writes[0]);
    f.term += 2;
    assert_string_equal(tick(1), "");
    lease_submit(f.lease, &f.writes[0], 2);
    assert_string_equal(tick(3), "!");
}

static void test_an_idle_holder_yields_only_under_contention(void **state)
{
    (void)state;
    lease_leave(f.lease, f.ids[A], 0);
    assert_string_equal(tick(9000), "");
    assert_true(lease_enter(f.lease, f.ids[A]));
    lease_leave(f.lease, f.ids[A], 9000);
    lease_acquire(f.lease, &f.waiters[B], 9100);
    assert_string_equal(tick(9499), "");
    assert_int_equal(f.next_ms, 9500);
    assert_string_equal(tick(9500), "B");
    lease_expect_commit(f.lease, f.ids[A], &f.writes[0]);
    lease_submit(f.lease, &f.writes[0], 9501);
    assert_string_equal(tick(9501), "");
    assert_string_equal(tick(10000), "0");
}

static void test_an_active_holder_outlasts_waiters_but_not_writes(void **state)
{
    (void)state;
    lease_acquire(f.lease, &f.waiters[B], 0);
    assert_string_equal(tick(BUSY_MS - 1), "");
    assert_string_equal(tick(BUSY_MS), "b");
    assert_int_equal(f.waiters[B].base.why.code, ERR_LOCKED);
    lease_submit(f.lease, &f.writes[0], 5000);
    lease_submit(f.lease, &f.writes[1], 6000);
    assert_string_equal(tick(5000 + DEFER_MS - 1), "");
    assert_string_equal(tick(5000 + DEFER_MS), "01");
    assert_false(lease_enter(f.lease, f.ids[A]));
}

static void test_without_a_timeout_only_writes_in_flight_are_awaited(void **state)
{
    (void)state;
    lease_release(f.lease, f.ids[A]);
    lease_submit(f.lease, &f.writes[0], 0);
    f.messages[B].busy_timeout_ns = f.messages[C].busy_timeout_ns = -1;
    lease_acquire(f.lease, &f.waiters[B], 0);
    lease_acquire(f.lease, &f.waiters[C], 0);
    lease_submit(f.lease, &f.writes[1], 0);
    assert_string_equal(tick(1), "0c");
    assert_string_equal(tick(LEASE_SILENCE_MS), "1b");
}

static void test_cancelled_and_retransmitted_requests_leave_the_queue(void **state)
{
    (void)state;
    f.messages[C].tx = f.ids[A];
    lease_acquire(f.lease, &f.waiters[B], 0);
    lease_acquire(f.lease, &f.waiters[C], 0);
    assert_string_equal(tick(1), "C");
    atomic_store(&f.waiters[B].base.cancelled, true);
    assert_string_equal(tick(2), "b");
    assert_false(lease_is_contended(f.lease));
}

static void test_a_new_term_ends_the_lease(void **state)
{
    (void)state;
    lease_acquire(f.lease, &f.waiters[B], 0);
    lease_submit(f.lease, &f.writes[0], 0);
    f.term = 2;
    assert_string_equal(tick(1), "0B");
    assert_false(lease_enter(f.lease, f.ids[A]));
    assert_false(lease_enter(f.lease, f.ids[B]));
}

static void test_closing_leaves_no_request_waiting(void **state)
{
    (void)state;
    lease_acquire(f.lease, &f.waiters[B], 0);
    lease_submit(f.lease, &f.writes[0], 0);
    lease_close(f.lease);
    lease_acquire(f.lease, &f.waiters[C], 0);
    lease_submit(f.lease, &f.writes[1], 0);
    assert_string_equal(f.events, "0bc1");
}

/* Write 1 is not deferred while B cannot overtake the backlog. */
static void recall_backlog_for_b(void)
{
    lease_release(f.lease, f.ids[A]);
    lease_submit(f.lease, &f.writes[0], f.backlog_since_ms = 1);
    lease_acquire(f.lease, &f.waiters[B], 100);
    lease_submit(f.lease, &f.writes[1], 101);
    assert_string_equal(tick(101), "01");
    f.horizon_ms = 200;
    lease_submit(f.lease, &f.writes[2], 400);
    assert_string_equal(tick(400), "<");
    f.unapplied = false;
}

static void test_holders_take_turns_with_a_backlog(void **state)
{
    (void)state;
    recall_backlog_for_b();
    lease_acquire(f.lease, &f.waiters[C], 450);
    assert_string_equal(tick(450), "B");
    lease_release(f.lease, f.ids[B]);
    assert_string_equal(tick(600), "02");
    f.backlog_since_ms = 1;
    f.horizon_ms = 700;
    assert_string_equal(tick(999), "");
    assert_string_equal(tick(1000), "<");
}

static void test_no_waiter_passes_a_write_that_its_client_may_have_given_up(void **state)
{
    (void)state;
    recall_backlog_for_b();
    lease_acquire(f.lease, &f.waiters[C], 450);
    atomic_store(&f.waiters[B].base.cancelled, true);
    assert_string_equal(tick(450), "02b");
}

/* Waiters give up after 1 s. Then B and C arrive. Returns the next holder. */
static const char *next_after_leavers(int leavers, uint64_t release_ms)
{
    atomic_store(&f.waiters[B].base.cancelled, true);
    while (leavers-- > 0) {
        lease_acquire(f.lease, &f.waiters[B], 0);
        assert_string_equal(tick(1000), "b");
    }
    f.waiters[B] = (struct request_query){.request = &f.messages[B]};
    lease_acquire(f.lease, &f.waiters[B], 1000);
    lease_acquire(f.lease, &f.waiters[C], 1500);
    lease_release(f.lease, f.ids[A]);
    return tick(release_ms);
}

static void test_recent_waiters_go_first_while_others_give_up(void **state)
{
    (void)state;
    assert_string_equal(next_after_leavers(4, 1900), "C");
}

static void test_a_patient_waiter_keeps_its_place(void **state)
{
    (void)state;
    assert_string_equal(next_after_leavers(4, 2300), "B");
}

static void test_a_few_leavers_do_not_change_the_order(void **state)
{
    (void)state;
    assert_string_equal(next_after_leavers(3, 1900), "B");
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_grants_are_fifo_and_alternate_with_writes),
        TEST(test_a_lease_that_outlasts_its_commit_defers_writes_until_released),
        TEST(test_a_commit_that_needs_the_lease_fails_in_a_later_term),
        TEST(test_an_idle_holder_yields_only_under_contention),
        TEST(test_an_active_holder_outlasts_waiters_but_not_writes),
        TEST(test_without_a_timeout_only_writes_in_flight_are_awaited),
        TEST(test_cancelled_and_retransmitted_requests_leave_the_queue),
        TEST(test_a_new_term_ends_the_lease),
        TEST(test_recent_waiters_go_first_while_others_give_up),
        TEST(test_a_patient_waiter_keeps_its_place),
        TEST(test_a_few_leavers_do_not_change_the_order),
        TEST(test_holders_take_turns_with_a_backlog),
        TEST(test_no_waiter_passes_a_write_that_its_client_may_have_given_up),
        TEST(test_closing_leaves_no_request_waiting),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
