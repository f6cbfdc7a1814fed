/* SPDX-License-Identifier: MIT */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <string.h>

#include "core/net/auth/guard.h"

static struct guard g;

enum { ANN = 77, BOB = 78, HOME = 5, ELSEWHERE = 6 };

static int setup(void **state)
{
    (void)state;
    memset(&g, 0, sizeof g);
    return 0;
}

/* How long a try waits; -1: nobody looks. */
static int try_from(uint64_t from, uint64_t who, uint64_t now_ms)
{
    uint32_t wait_ms;

    return guard_try(&g, from, who, now_ms, &wait_ms) ? (int)wait_ms : -1;
}

static int try(uint64_t who, uint64_t now_ms)
{
    return try_from(HOME, who, now_ms);
}

static void the_first_tries_cost_nothing_and_then_there_is_one_a_second(void **state)
{
    (void)state;
    for (uint64_t start = 0; start <= 10000000; start += 1000000) {
        for (int i = 0; i < GUARD_FREE; i++) assert_int_equal(try(ANN, start), 0);
        assert_int_equal(try(ANN, start), 1000);
        assert_int_equal(try(ANN, start), 2000);
        assert_int_equal(try(ANN, start + 500), 2500);
        for (int i = 0; i < 2; i++) assert_true(try(ANN, start + 500) > 0);
        assert_int_equal(try(ANN, start + 500), -1);
        assert_int_equal(try(ANN, start + 500), -1); /* which costs nothing more */
        assert_true(try(ANN, start + 1500) > 0);
        assert_int_equal(try(BOB, start + 500), 0); /* others go on */
        assert_int_equal(try(ANN, start + 20000), 0);
    }
}

static void it_is_on_only_while_somebody_waits(void **state)
{
    (void)state;
    assert_false(guard_is_on(&g, 5));
    for (int i = 0; i < GUARD_FREE - 1; i++) assert_int_equal(try(ANN, 5000), 0);
    assert_false(guard_is_on(&g, 5000));
    assert_int_equal(try(ANN, 5000), 0);
    assert_true(guard_is_on(&g, 5000)); /* the next one would wait */
    assert_true(guard_is_on(&g, 5999));
    assert_false(guard_is_on(&g, 6000));
}

static void what_was_right_is_given_back(void **state)
{
    (void)state;
    for (int i = 0; i < 10 * GUARD_FREE; i++) {
        assert_int_equal(try(ANN, 1000), 0);
        guard_take_back(&g, HOME, ANN, 1000);
    }
    guard_take_back(&g, HOME, BOB, 1000); /* nothing to give back */
    for (int i = 0; i < GUARD_FREE; i++) assert_int_equal(try(BOB, 1000), 0);
    assert_true(try(BOB, 1000) > 0);
}

static uint64_t somebody(uint64_t i)
{
    return (i + 1) * UINT64_C(0x9e3779b97f4a7c15);
}

static void tries_are_not_washed_out_by_other_names(void **state)
{
    uint64_t now = 1000, next = 0;
    int looked_at = 0;

    (void)state;
    for (int round = 0; round < 20; round++, now += 100) {
        for (int i = 0; i < GUARD_FREE; i++) looked_at += try(ANN, now) >= 0;
        for (int i = 0; i < 6000; i++) (void)try(somebody(next++), now);
        assert_int_equal(try_from(ELSEWHERE, BOB, now), 0);
        guard_take_back(&g, ELSEWHERE, BOB, now);
    }
    /* The free ones, those that wait, and one for each second. */
    assert_in_range(looked_at, GUARD_FREE,
                    GUARD_FREE + GUARD_WAIT_MAX_MS / GUARD_EVERY_MS + 2);
}

static void a_few_who_guess_do_not_keep_their_neighbours_waiting(void **state)
{
    (void)state;
    for (int i = 0; i < 10 * GUARD_FREE; i++)
        for (uint64_t who = 0; who < GUARD_NAMES - 1; who++)
            (void)try(somebody(who), 1000);
    for (uint64_t i = 100; i < 200; i++) {
        assert_int_equal(try(somebody(i), 1000), 0);
        guard_take_back(&g, HOME, somebody(i), 1000); /* it was right */
    }
}

static void who_was_right_is_remembered_whatever_others_try(void **state)
{
    (void)state;
    guard_note(&g, ANN, GUARD_RIGHT, 1000);
    for (uint64_t i = 0; i < 10 * GUARD_SLOTS; i++)
        guard_note(&g, somebody(i), GUARD_WRONG, 2000 + i);
    assert_true(guard_was(&g, ANN, GUARD_RIGHT));
    assert_false(guard_was(&g, BOB, GUARD_RIGHT));
}

static void what_an_address_has_cost_is_forgotten_slowly(void **state)
{
    const uint64_t now = 5000, later = now + GUARD_COST_MS;

    (void)state;
    assert_int_equal(guard_costs(&g, HOME, now), 0);
    guard_cost(&g, HOME, now);
    guard_cost(&g, HOME, now);
    assert_int_equal(guard_costs(&g, HOME, now), 2);
    assert_int_equal(guard_costs(&g, ELSEWHERE, now), 0);
    assert_int_equal(guard_costs(&g, HOME, later), 1);
    assert_int_equal(guard_costs(&g, HOME, later + GUARD_COST_MS), 0);
    for (int i = 0; i < 1000; i++) guard_cost(&g, HOME, now);
    assert_int_equal(guard_costs(&g, HOME, now), GUARD_COST_MAX);
    /* One that shares a place with it has another of its own. */
    assert_int_equal(guard_costs(&g, HOME + (UINT64_C(1) << 32), now), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup(
            the_first_tries_cost_nothing_and_then_there_is_one_a_second, setup),
        cmocka_unit_test_setup(it_is_on_only_while_somebody_waits, setup),
        cmocka_unit_test_setup(what_was_right_is_given_back, setup),
        cmocka_unit_test_setup(tries_are_not_washed_out_by_other_names, setup),
        cmocka_unit_test_setup(a_few_who_guess_do_not_keep_their_neighbours_waiting,
                               setup),
        cmocka_unit_test_setup(who_was_right_is_remembered_whatever_others_try, setup),
        cmocka_unit_test_setup(what_an_address_has_cost_is_forgotten_slowly, setup),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
