/* SPDX-License-Identifier: MIT */
/* Overload and patience, from clients that give up. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "core/base/departures.h"

static void only_an_unbroken_row_shows_overload(void **state)
{
    (void)state;
    const struct departure_rule rule = {.threshold = 2, .gap_ms = 100};
    struct departures d = {0};

    departures_note(&d, &rule, 40, 1000);
    departures_note(&d, &rule, 40, 1100);
    assert_false(departures_show_overload(&d, 1100));
    departures_note(&d, &rule, 40, 1199);
    assert_true(departures_show_overload(&d, 1298));
    assert_false(departures_show_overload(&d, 1299));
    assert_false(departures_are_outwaited(&d, 50));
    assert_true(departures_are_outwaited(&d, 51));
}

static void patience_is_the_recent_maximum_or_the_average_of_the_row(void **state)
{
    (void)state;
    static const struct {
        uint64_t now_ms, waited_ms, patience_ms[2];
    } steps[] = {{0, 40, {40, 40}},  {10, 80, {80, 50}}, {60, 80, {80, 57}},
                 {159, 9, {80, 45}}, {160, 5, {5, 35}},  {260, 3, {3, 3}}};

    for (int averages = 0; averages < 2; averages++) {
        const struct departure_rule rule = {1, 100, averages};
        struct departures d = {0};

        for (size_t i = 0; i < sizeof steps / sizeof *steps; i++) {
            departures_note(&d, &rule, steps[i].waited_ms, steps[i].now_ms);
            assert_int_equal(d.patience_ms, steps[i].patience_ms[averages]);
        }
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(only_an_unbroken_row_shows_overload),
        cmocka_unit_test(patience_is_the_recent_maximum_or_the_average_of_the_row),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
