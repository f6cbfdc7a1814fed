/* SPDX-License-Identifier: MIT */
/* The sums and limits of the write window. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "core/node/write_scheduler/write_window.h"

static struct write_window w;

static void admit(uint32_t cost_us, uint64_t index)
{
    window_admitted(&w, cost_us, 0);
    window_logged(&w, &(struct ticket){.cost_us = cost_us}, index, 0);
}

static void
unapplied_work_is_the_sum_of_the_entries_even_if_the_ring_overflows(void **state)
{
    (void)state;
    uint64_t sum_us = 0;

    window_init(&w);
    admit(5, 1);
    for (uint32_t index = 2; index < 2 * WINDOW_ENTRIES; index++) {
        admit(1000 * index, index);
        admit(77, 0);
        (void)window_pop(&w, 1);
        sum_us += UINT64_C(1000) * index;
        assert_int_equal(w.unapplied_us, sum_us);
    }
    for (uint64_t index = 2; index <= WINDOW_ENTRIES; index++)
        assert_int_equal(window_pop(&w, index)->cost_us, 1000 * index);
    window_forget_log(&w);
    assert_int_equal(w.unapplied_us, 0);
}

static void a_full_window_has_10_ms_of_slack_for_writes_that_overtake(void **state)
{
    (void)state;
    window_init(&w);
    window_admitted(&w, WINDOW_US, WINDOW_US);
    assert_false(window_try_enter(&w, 1, false, 0));
    assert_true(window_try_enter(&w, 10000, true, 0));
    assert_false(window_try_enter(&w, 1, true, 0));
    assert_true(window_try_enter(&w, 1, false, 1));
}

static void one_more_entry_is_replicated_while_a_long_one_is_applied(void **state)
{
    (void)state;
    window_init(&w);
    admit(1000000, 1);
    window_committed(&w, 1, 0);
    assert_true(window_try_enter(&w, 1, false, 0));
    admit(1, 2);
    assert_false(window_try_enter(&w, 1, false, 0));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(
            unapplied_work_is_the_sum_of_the_entries_even_if_the_ring_overflows),
        cmocka_unit_test(a_full_window_has_10_ms_of_slack_for_writes_that_overtake),
        cmocka_unit_test(one_more_entry_is_replicated_while_a_long_one_is_applied),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
