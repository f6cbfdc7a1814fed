/* SPDX-License-Identifier: MIT */
#include <stdarg.h>
#include <stddef.h>
#include <setjmp.h>
#include <stdint.h>
#include <cmocka.h>

#include "core/fsm/request/request.h"
#include "core/node/serve/turns.h"

static void a_few_run_and_the_others_follow_in_order(void **state)
{
    struct request c[TURNS_AT_ONCE + 2];
    struct turns t;
    (void)state;
    turns_init(&t);
    for (unsigned i = 0; i < TURNS_AT_ONCE + 2; i++) c[i].job.who = i;
    for (int i = 0; i < TURNS_AT_ONCE; i++) assert_true(turns_take(&t, &c[i]));
    for (int i = 0; i < 2; i++) assert_false(turns_take(&t, &c[TURNS_AT_ONCE + i]));
    for (unsigned i = 0; i < 2; i++)
        assert_ptr_equal(turns_end(&t, i), &c[TURNS_AT_ONCE + i]);
    for (unsigned i = 0; i < TURNS_AT_ONCE; i++) assert_null(turns_end(&t, 2 + i));
    assert_true(turns_take(&t, &c[0]));
    assert_null(turns_end(&t, 0));
    turns_fini(&t);
}

static void a8_nobody_has_all_and_who_has_fewest_is_next(void **state)
{
    enum { ANN = 1, BOB, EVE };
    struct request ann[TURNS_EACH + 2], bob = {.job.who = BOB}, eve = {.job.who = EVE};
    struct turns t;
    (void)state;
    turns_init(&t);
    for (int i = 0; i < TURNS_EACH + 2; i++) {
        ann[i].job.who = ANN;
        assert_int_equal(turns_take(&t, &ann[i]), i < TURNS_EACH);
    }
    assert_true(turns_take(&t, &bob));
    assert_false(turns_take(&t, &eve));
    assert_ptr_equal(turns_end(&t, ANN), &eve);
    assert_ptr_equal(turns_end(&t, BOB), &ann[TURNS_EACH]);
    assert_null(turns_end(&t, EVE));
    assert_ptr_equal(turns_end(&t, ANN), &ann[TURNS_EACH + 1]);
    turns_fini(&t);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_few_run_and_the_others_follow_in_order),
        cmocka_unit_test(a8_nobody_has_all_and_who_has_fewest_is_next),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
