/* SPDX-License-Identifier: MIT */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
/* cmocka wants those before it */
#include <cmocka.h>

#include <pthread.h>

#include "core/base/budget.h"

enum { STEP = BUDGET_STEP, LARGE = BUDGET_LARGE_STEP };

static void what_is_small_is_not_counted(void **state)
{
    struct budget b = {.max = 1};
    struct share s = {.budget = &b};

    (void)state;
    assert_true(budget_share_cover(&s, 0));
    assert_true(budget_share_cover(&s, BUDGET_SMALL));
    assert_int_equal(s.held, 0);
    assert_int_equal(b.used, 0);
    assert_false(budget_share_cover(&s, BUDGET_SMALL + 1));
    budget_share_end(&s);
    assert_int_equal(b.used, 0);
}

static void what_is_larger_is_counted_in_steps(void **state)
{
    struct budget b = {.max = 100 * LARGE};
    struct share s = {.budget = &b};

    (void)state;
    assert_true(budget_share_cover(&s, STEP + 1));
    assert_int_equal(s.held, 2 * STEP);
    assert_true(budget_share_cover(&s, 2 * STEP));
    assert_true(budget_share_cover(&s, 5)); /* never given back by that */
    assert_int_equal(b.used, 2 * STEP);
    assert_true(budget_share_cover(&s, LARGE + 1));
    assert_int_equal(s.held, 2 * LARGE);
    assert_int_equal(b.used, 2 * LARGE);
    budget_share_shrink(&s, 3 * STEP);
    assert_int_equal(b.used, 3 * STEP);
    budget_share_end(&s);
    assert_int_equal(s.held, 0);
    assert_int_equal(b.used, 0);
}

static void
what_does_not_fit_changes_nothing_and_small_things_have_room_left(void **state)
{
    struct budget b = {.max = 8 * LARGE};
    struct share one = {.budget = &b}, other = {.budget = &b}, small = {.budget = &b};

    (void)state;
    assert_true(budget_share_cover(&one, 5 * LARGE));
    assert_false(budget_share_cover(&other, 3 * LARGE));
    assert_int_equal(other.held, 0);
    assert_false(budget_share_cover(&one, 7 * LARGE + 1));
    assert_int_equal(b.used, 5 * LARGE);
    assert_true(budget_share_cover(&one, 7 * LARGE));
    assert_false(budget_share_cover(&other, STEP + 1));
    assert_true(budget_share_grow(&small, LARGE, true)); /* up to the last byte */
    assert_false(budget_share_grow(&small, LARGE + 1, true));
    budget_share_end(&one);
    assert_true(budget_share_cover(&other, 3 * LARGE));
    budget_share_end(&other);
    budget_share_end(&small);
    assert_int_equal(b.used, 0);
}

static void a_part_has_its_own_limit_and_counts_in_the_whole(void **state)
{
    struct budget whole = {.max = 16 * LARGE};
    struct budget half = {.max = 8 * LARGE, .whole = &whole};
    struct budget part = {.max = 4 * LARGE, .whole = &half};
    struct share s = {.budget = &part}, more = {.budget = &part},
                 known = {.budget = &whole};

    (void)state;
    assert_true(budget_share_cover(&s, 3 * LARGE));
    assert_int_equal(part.used, 3 * LARGE);
    assert_int_equal(whole.used, 3 * LARGE);
    assert_false(budget_share_cover(&more, 2 * LARGE));
    assert_int_equal(part.used, 3 * LARGE);
    assert_int_equal(whole.used, 3 * LARGE);

    budget_share_move(&s, &whole); /* we know who it is */
    assert_int_equal(part.used, 0);
    assert_int_equal(half.used, 0);
    assert_int_equal(whole.used, 3 * LARGE);
    assert_true(budget_share_cover(&more, 2 * LARGE));
    assert_true(budget_share_cover(&known, 9 * LARGE));
    assert_false(budget_share_cover(&more, 3 * LARGE)); /* the whole is used up */
    assert_int_equal(part.used, 2 * LARGE);
    assert_int_equal(whole.used, 14 * LARGE);
    budget_share_end(&s);
    budget_share_end(&more);
    budget_share_end(&known);
    assert_int_equal(part.used, 0);
    assert_int_equal(whole.used, 0);
}

static void who_has_much_leaves_something_to_others(void **state)
{
    struct budget whole = {.max = 800 * LARGE},
                  many[10]; /* 700 of them for what is large */
    struct share s[10], late;

    (void)state;
    for (int i = 0; i < 10; i++) {
        many[i] = (struct budget){.whole = &whole, .of_rest = 4};
        s[i] = (struct share){.budget = &many[i]};
    }
    assert_true(budget_reaches(&many[0], 559 * LARGE));
    assert_false(budget_reaches(&many[0], 560 * LARGE));
    assert_false(budget_share_cover(&s[0], 561 * LARGE));
    assert_int_equal(whole.used, 0);
    assert_true(budget_share_cover(&s[0], 560 * LARGE));
    /* More shares do not help him, and others get as much of what is left. */
    late = (struct share){.budget = &many[0]};
    assert_false(budget_share_cover(&late, LARGE));
    assert_true(budget_share_cover(&s[1], 112 * LARGE));
    assert_false(budget_share_cover(&s[1], 113 * LARGE));
    for (int i = 2; i < 10; i++) /* nor does it help them to be many */
        while (budget_share_cover(&s[i], s[i].held + LARGE)) continue;
    late.budget = &(struct budget){.whole = &whole, .of_rest = 4};
    assert_true(budget_share_cover(&late, 2 * STEP));
    budget_share_end(&late);
    budget_share_move(&s[0], &many[1]);
    assert_int_equal(many[0].used, 0);
    for (int i = 0; i < 10; i++) budget_share_end(&s[i]);
    assert_int_equal(whole.used, 0);
    assert_int_equal(many[1].used, 0);
}

static void without_a_limit_everything_fits(void **state)
{
    struct budget b = {.max = 0};
    struct share s = {.budget = &b}, none = {0};

    (void)state;
    assert_true(budget_share_cover(&s, UINT64_C(1) << 50));
    budget_share_end(&s);
    assert_int_equal(b.used, 0);
    assert_true(budget_share_cover(&none, UINT64_C(1) << 50));
    budget_share_end(&none);
}

/* --- many at once ------------------------------------------------------------------- */

static atomic_uint_fast64_t granted; /* steps in use, as their holders count them */
static atomic_bool exceeded;

static void *take_and_give(void *arg)
{
    for (int i = 0; i < 20000; i++) {
        struct share s = {.budget = arg};

        if (!budget_share_cover(&s, 2 * LARGE)) continue;
        if (atomic_fetch_add(&granted, 2) + 2 > 7) atomic_store(&exceeded, true);
        atomic_fetch_sub(&granted, 2);
        budget_share_end(&s);
    }
    return NULL;
}

static void threads_together_never_hold_more_than_there_is(void **state)
{
    struct budget whole = {.max = 8 * LARGE}, part = {.max = 8 * LARGE, .whole = &whole};
    pthread_t threads[4];

    (void)state;
    for (int i = 0; i < 4; i++)
        assert_int_equal(
            pthread_create(&threads[i], NULL, take_and_give, i % 2 ? &part : &whole), 0);
    for (int i = 0; i < 4; i++) pthread_join(threads[i], NULL);
    assert_false(exceeded);
    assert_int_equal(whole.used, 0);
    assert_int_equal(part.used, 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(what_is_small_is_not_counted),
        cmocka_unit_test(what_is_larger_is_counted_in_steps),
        cmocka_unit_test(
            what_does_not_fit_changes_nothing_and_small_things_have_room_left),
        cmocka_unit_test(a_part_has_its_own_limit_and_counts_in_the_whole),
        cmocka_unit_test(who_has_much_leaves_something_to_others),
        cmocka_unit_test(without_a_limit_everything_fits),
        cmocka_unit_test(threads_together_never_hold_more_than_there_is),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
