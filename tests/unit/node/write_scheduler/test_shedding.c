/* SPDX-License-Identifier: MIT */
/* The rules for skipping a write, each at its boundary. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "core/node/write_scheduler/shedding.h"

enum { NOW_MS = 100000, PATIENCE_MS = 2000, USER = 300 };

static struct write_backlog backlog;
static struct shedding s;
static struct ticket_status client;

static struct ticket_status status(const struct ticket *t, uint64_t now_ms)
{
    (void)t, (void)now_ms;
    return client;
}

static void leave(int clients, uint16_t flow, uint64_t now_ms)
{
    const struct ticket t = {
        .user = USER, .flow = flow, .received_ms = now_ms - PATIENCE_MS};

    while (clients-- > 0) shedding_note_departure(&s, &t, now_ms);
}

static void begin(int leavers)
{
    backlog = (struct write_backlog){.status = status};
    list_init(&backlog.waiting);
    shedding_init(&s, &backlog);
    client = (struct ticket_status){.skippable = true};
    leave(leavers, 0, NOW_MS);
}

static bool skips(uint64_t age_ms, uint64_t now_ms)
{
    const struct ticket t = {
        .user = USER, .cost_us = 100000, .received_ms = now_ms - age_ms};

    return shedding_is_hopeless(&s, &t, now_ms);
}

static void
skipping_takes_eight_departures_of_the_user_and_three_of_the_statement(void **state)
{
    (void)state;
    begin(7);
    assert_false(skips(PATIENCE_MS, NOW_MS));
    leave(1, 1, NOW_MS);
    assert_true(skips(PATIENCE_MS, NOW_MS + 999));
    assert_false(skips(PATIENCE_MS, NOW_MS + 1000));
    shedding_reset_flow(&s, 0);
    leave(2, 0, NOW_MS);
    assert_false(skips(PATIENCE_MS, NOW_MS));
    leave(1, 0, NOW_MS);
    assert_true(skips(PATIENCE_MS, NOW_MS));
}

static void only_a_write_that_would_time_out_is_skipped(void **state)
{
    (void)state;
    begin(8);
    backlog.window.unapplied_us = 200000;
    assert_false(skips(700, NOW_MS));
    assert_true(skips(701, NOW_MS));
    backlog.window.latency_us = 201000;
    assert_true(skips(700, NOW_MS));
    assert_true(skips(2500, NOW_MS));
    assert_false(skips(2501, NOW_MS));
    client.timeout_ms = 2500;
    assert_true(skips(PATIENCE_MS, NOW_MS));
    client.timeout_ms++;
    assert_false(skips(PATIENCE_MS, NOW_MS));
    client = (struct ticket_status){0};
    assert_false(skips(PATIENCE_MS, NOW_MS));
}

static void
a_false_alarm_ends_the_write_and_spares_its_statement_for_a_minute(void **state)
{
    (void)state;
    struct ticket t = {.received_ms = NOW_MS};
    struct list dropped;

    begin(8);
    list_init(&dropped);
    shedding_skip(&s, &t);
    assert_int_equal(shedding_review(&s, NOW_MS + 2999, &dropped), 0);
    assert_true(list_empty(&dropped));
    assert_int_equal(shedding_review(&s, NOW_MS + 3000, &dropped), 0);
    assert_true(dropped.next == &t.by_arrival && t.skipped);
    assert_null(shedding_evict(&s));
    leave(8, 0, NOW_MS + 62999);
    assert_false(skips(PATIENCE_MS, NOW_MS + 62999));
    assert_true(skips(PATIENCE_MS, NOW_MS + 63000));
}

static void one_late_departure_hardly_delays_skipping(void **state)
{
    (void)state;
    begin(8);
    shedding_note_departure(&s, &(struct ticket){.received_ms = NOW_MS - 3000}, NOW_MS);
    leave(8, 0, NOW_MS);
    assert_true(skips(950, NOW_MS));
    assert_true(skips(3750, NOW_MS));
}

/* The user has 900 ms of open work, and another user twice as much. */
static bool prolongs_skipping(enum ticket_demand demand, uint64_t unapplied_us)
{
    struct ticket t = {.user = USER, .received_ms = NOW_MS - 1500}, others[2] = {0};
    struct list dropped;

    begin(8);
    list_init(&dropped);
    costs_applied(&backlog.costs, 0, 900000, NOW_MS);
    backlog.window.unapplied_us = unapplied_us;
    for (int i = 0; i < 2; i++) list_push_back(&backlog.waiting, &others[i].by_arrival);
    shedding_skip(&s, &t);
    client.demand = demand;
    assert_int_equal(shedding_review(&s, NOW_MS + 500, &dropped), demand != TICKET_VOID);
    assert_false(list_empty(&dropped));
    return skips(PATIENCE_MS, NOW_MS + 1000);
}

static void the_timeout_of_a_skipped_write_counts_only_if_it_was_unavoidable(void **state)
{
    (void)state;
    assert_false(prolongs_skipping(TICKET_LEFT, 200000));
    assert_true(prolongs_skipping(TICKET_LEFT, 201000));
    assert_false(prolongs_skipping(TICKET_VOID, 201000));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(one_late_departure_hardly_delays_skipping),
        cmocka_unit_test(
            skipping_takes_eight_departures_of_the_user_and_three_of_the_statement),
        cmocka_unit_test(only_a_write_that_would_time_out_is_skipped),
        cmocka_unit_test(
            a_false_alarm_ends_the_write_and_spares_its_statement_for_a_minute),
        cmocka_unit_test(
            the_timeout_of_a_skipped_write_counts_only_if_it_was_unavoidable),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
