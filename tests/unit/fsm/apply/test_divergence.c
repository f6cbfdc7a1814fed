/* SPDX-License-Identifier: MIT */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>

#include <cmocka.h>

#include "core/fsm/apply/divergence.h"

static void what_is_not_applied_yet_or_long_ago_is_unknown(void **state)
{
    struct divergence *d = calloc(1, sizeof *d);

    (void)state;
    assert_int_equal(divergence_hash_at(d, 0), 0);
    assert_int_equal(divergence_hash_at(d, 5), 0);
    for (uint64_t i = 1; i <= DIVERGENCE_KEPT + 10; i++) divergence_record(d, i, i * 3);
    assert_int_equal(divergence_hash_at(d, 10), 0);
    assert_int_equal(divergence_hash_at(d, 11), 33);
    assert_int_equal(divergence_hash_at(d, DIVERGENCE_KEPT + 10),
                     3 * (DIVERGENCE_KEPT + 10));
    assert_int_equal(divergence_hash_at(d, DIVERGENCE_KEPT + 11), 0);
    free(d);
}

static void what_will_be_applied_anew_is_forgotten(void **state)
{
    struct divergence *d = calloc(1, sizeof *d);

    (void)state;
    divergence_record(d, 7, 99);
    divergence_forget(d);
    assert_int_equal(divergence_hash_at(d, 7), 0);
    divergence_record(d, 7, 98);
    assert_int_equal(divergence_hash_at(d, 7), 98);
    free(d);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(what_is_not_applied_yet_or_long_ago_is_unknown),
        cmocka_unit_test(what_will_be_applied_anew_is_forgotten),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
