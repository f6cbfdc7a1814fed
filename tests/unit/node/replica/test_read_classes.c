/* SPDX-License-Identifier: MIT */
/* Which reads may begin, and in which order. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "core/node/replica/read_classes.h"

static void overload(struct read_classes *c, unsigned cost_class)
{
    for (int i = 0; i < 3; i++) read_classes_note_departure(c, cost_class, 2000, 0);
}

static void a_cost_is_remembered_for_other_literals(void **state)
{
    struct read_classes c = {.cores = 1};
    const uint32_t shape = read_classes_shape(0, "SELECT a FROM t WHERE k IN (7, 'x')");

    (void)state;
    assert_int_equal(shape,
                     read_classes_shape(0, "SELECT a FROM t WHERE k IN (8, 'y''z')"));
    assert_true(read_classes_learn(&c, shape, read_classes_of_cost(128000)));
    assert_int_equal(read_classes_predict(&c, shape), READ_LONG);
    assert_int_equal(read_classes_predict(&c, shape + READ_SHAPES), READ_QUICK);
    assert_true(read_classes_learn(&c, shape, READ_QUICK));
    assert_int_equal(read_classes_predict(&c, shape), READ_LONG - 1);
}

static void a_busy_class_holds_back_only_its_own_reads(void **state)
{
    struct read_classes c = {.cores = 2};

    (void)state;
    c.of[READ_QUICK].queued = c.of[1].queued = c.of[2].queued = 5;
    c.of[READ_QUICK].computing = c.of[2].computing = 2;
    assert_int_equal(read_classes_open(&c, true, 0), 1 << 1);
    assert_int_equal(read_classes_open(&c, false, 0), 1 << 1 | 1 << READ_QUICK);
}

static void long_reads_are_limited_only_while_their_clients_give_up(void **state)
{
    struct read_classes c = {.cores = 1,
                             .of[READ_LONG] = {.queued = 1, .computing = 200}};

    (void)state;
    assert_int_equal(read_classes_open(&c, true, 0), 1 << READ_LONG);
    overload(&c, READ_LONG);
    assert_int_equal(read_classes_open(&c, true, 0), 0);
    assert_int_equal(read_classes_open(&c, true, 5000), 1 << READ_LONG);
}

static int newest_of_32(struct read_classes *c, uint64_t oldest_ms, uint64_t now_ms)
{
    int n = 0;

    for (int i = 0; i < 32; i++) n += read_classes_prefer_newest(c, 1, oldest_ms, now_ms);
    return n;
}

static void the_newest_goes_first_in_overload_but_patient_reads_get_turns(void **state)
{
    struct read_classes c = {.cores = 1};

    (void)state;
    assert_int_equal(newest_of_32(&c, 1900, 0), 0);
    overload(&c, 1);
    assert_int_equal(newest_of_32(&c, 1900, 0), 30);
    assert_int_equal(newest_of_32(&c, 3000, 0), 16);
    assert_int_equal(newest_of_32(&c, 1900, 5000), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_cost_is_remembered_for_other_literals),
        cmocka_unit_test(a_busy_class_holds_back_only_its_own_reads),
        cmocka_unit_test(long_reads_are_limited_only_while_their_clients_give_up),
        cmocka_unit_test(the_newest_goes_first_in_overload_but_patient_reads_get_turns),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
