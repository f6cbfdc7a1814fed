/* SPDX-License-Identifier: MIT */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "gateway/rqlite/queue_pace.h"

static const uint64_t MS = 1000000;

enum { CHEAP = 1, COSTLY = 2, WAITING = 1000 };

/* Returns how many of the waiting requests the batch took. */
static size_t run_batch(struct queue_pace *p, uint64_t shape, uint64_t each_ns,
                        uint64_t overhead_ns)
{
    struct queue_cost cost = {.shape = shape, .statements = 1};
    size_t n = 0;

    queue_pace_begin(p);
    while (n < WAITING && queue_pace_add(p, &cost)) n++;
    for (size_t i = 0; i < n; i++)
        queue_pace_learn(p, &cost, n * each_ns, n * each_ns + overhead_ns);
    return n;
}

static void each_shape_gets_batches_by_its_own_cost(void **state)
{
    struct queue_pace p = {0};

    (void)state;
    assert_int_equal(run_batch(&p, CHEAP, 5000, MS), 5);
    assert_int_equal(run_batch(&p, CHEAP, 5000, MS), WAITING);
    assert_int_equal(run_batch(&p, COSTLY, 50 * MS, MS), 5);
    assert_int_equal(run_batch(&p, COSTLY, 5000 * MS, MS), 2);
    assert_int_equal(run_batch(&p, CHEAP, 5000, MS), WAITING);
    assert_int_equal(run_batch(&p, COSTLY, 5000, MS), 1); /* it has got an index */
    assert_int_equal(run_batch(&p, COSTLY, 5000, MS), WAITING);
}

static void a_long_link_enlarges_batches_and_a_backlog_does_not(void **state)
{
    struct queue_pace p = {0};

    (void)state;
    for (int i = 0; i < 4; i++) run_batch(&p, COSTLY, 10 * MS, 202 * MS);
    assert_int_equal(run_batch(&p, COSTLY, 10 * MS, 9000 * MS), 50);
    assert_int_equal(run_batch(&p, COSTLY, 10 * MS, 9000 * MS), 50);
}

static void a_response_without_a_time_keeps_known_costs_and_limits_no_others(void **state)
{
    struct queue_pace p = {0};

    (void)state;
    run_batch(&p, COSTLY, 50 * MS, MS);
    run_batch(&p, COSTLY, 0, MS);
    run_batch(&p, CHEAP, 0, MS);
    assert_int_equal(run_batch(&p, COSTLY, 0, MS), 2);
    assert_int_equal(run_batch(&p, CHEAP, 0, MS), WAITING);
}

static void one_fast_batch_under_a_cpu_quota_does_not_make_a_long_one(void **state)
{
    struct queue_pace p = {0};

    (void)state;
    run_batch(&p, COSTLY, 80 * MS, MS);
    run_batch(&p, COSTLY, 8 * MS, MS);
    assert_int_equal(run_batch(&p, COSTLY, 80 * MS, MS), 1);
}

static void batches_of_cheap_writes_grow_even_if_every_shape_is_new(void **state)
{
    struct queue_pace p = {0};
    struct queue_cost costs[300];
    size_t batches = 0;

    (void)state;
    for (size_t i = 0; i < 300; i++)
        costs[i] = (struct queue_cost){.shape = 10 + i, .statements = 1};
    for (size_t first = 0, end = 0; first < 300; first = end, batches++) {
        queue_pace_begin(&p);
        while (end < 300 && queue_pace_add(&p, &costs[end])) end++;
        for (size_t i = first; i < end; i++)
            queue_pace_learn(&p, &costs[i], (end - first) * 20000, 0);
    }
    assert_int_equal(batches, 3);
    assert_int_equal(run_batch(&p, COSTLY, 80 * MS, MS), 5);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(batches_of_cheap_writes_grow_even_if_every_shape_is_new),
        cmocka_unit_test(one_fast_batch_under_a_cpu_quota_does_not_make_a_long_one),
        cmocka_unit_test(each_shape_gets_batches_by_its_own_cost),
        cmocka_unit_test(a_long_link_enlarges_batches_and_a_backlog_does_not),
        cmocka_unit_test(
            a_response_without_a_time_keeps_known_costs_and_limits_no_others),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
