/* SPDX-License-Identifier: MIT */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "core/node/duties/succession_plan.h"

enum { FACTS = 8, NOW_MS = 100000 };

static struct succession_facts facts_of(unsigned bits)
{
    return (struct succession_facts){.leads = bits & 1U,
                                     .is_blocked = bits & 2U,
                                     .is_prepared = bits & 4U,
                                     .is_proposed = bits & 8U,
                                     .is_reached = bits & 16U,
                                     .is_saved = bits & 32U,
                                     .is_missed = bits & 64U,
                                     .is_recorded = bits & 128U};
}

static enum succession_state step(struct succession_plan *p, struct succession_facts f,
                                  uint64_t now_ms)
{
    (void)succession_plan_step(p, &f, now_ms);
    return p->state;
}

static void check_step(enum succession_state from, struct succession_facts f,
                       uint64_t age_ms)
{
    struct succession_plan p = {.state = from, .since_ms = NOW_MS - age_ms};
    const enum succession_state to = step(&p, f, NOW_MS);

    if (to == SUCCESSION_RECORDING)
        assert_true(f.is_missed || (f.is_reached && f.is_saved));
    if (to == SUCCESSION_PREPARING || to == SUCCESSION_HOLDING)
        assert_true(f.leads && !f.is_blocked && !f.is_reached && !f.is_missed);
    if (from != SUCCESSION_SWITCHED && (f.is_reached || f.is_missed) &&
        to == SUCCESSION_WAITING)
        assert_int_equal(from, SUCCESSION_RECORDING);
    if (to == from) return;
    assert_int_not_equal(from, SUCCESSION_SWITCHED);
    if (to == SUCCESSION_HOLDING) assert_true(f.is_prepared);
    if (to == SUCCESSION_SWITCHED) assert_true(f.is_recorded);
}

static void no_facts_lead_to_a_state_without_its_precondition(void **state)
{
    (void)state;
    for (int from = 0; from < SUCCESSION_STATES; from++)
        for (unsigned bits = 0; bits < 1U << FACTS; bits++) {
            check_step(from, facts_of(bits), 0);
            check_step(from, facts_of(bits), SUCCESSION_ROUND_MS);
        }
}

static void a_leader_passes_each_state_and_lingers_for_its_followers(void **state)
{
    struct succession_plan p = {0};
    struct succession_facts f = {.leads = true};

    (void)state;
    assert_int_equal(step(&p, f, NOW_MS), SUCCESSION_PREPARING);
    f.is_prepared = true;
    assert_int_equal(step(&p, f, NOW_MS), SUCCESSION_HOLDING);
    f.is_proposed = true;
    assert_int_equal(step(&p, f, NOW_MS), SUCCESSION_PROPOSED);
    f.is_blocked = true;
    assert_int_equal(step(&p, f, NOW_MS), SUCCESSION_PROPOSED);
    f.is_reached = f.is_saved = true;
    assert_int_equal(step(&p, f, NOW_MS), SUCCESSION_SAVING);
    assert_int_equal(step(&p, f, NOW_MS + SUCCESSION_LINGER_MS - 1), SUCCESSION_SAVING);
    assert_int_equal(step(&p, f, NOW_MS + SUCCESSION_LINGER_MS), SUCCESSION_RECORDING);
    f.is_recorded = true;
    assert_int_equal(step(&p, f, NOW_MS + SUCCESSION_LINGER_MS), SUCCESSION_SWITCHED);
}

static void a_round_that_times_out_releases_writes_and_is_repeated_later(void **state)
{
    const struct succession_facts f = {.leads = true, .is_prepared = true};
    struct succession_plan p = {.state = SUCCESSION_HOLDING, .since_ms = NOW_MS};
    const uint64_t end_ms = NOW_MS + SUCCESSION_ROUND_MS;

    (void)state;
    assert_int_equal(step(&p, f, end_ms - 1), SUCCESSION_HOLDING);
    assert_int_equal(step(&p, f, end_ms), SUCCESSION_WAITING);
    assert_int_equal(step(&p, f, end_ms + SUCCESSION_PAUSE_MS - 1), SUCCESSION_WAITING);
    assert_int_equal(step(&p, f, end_ms + SUCCESSION_PAUSE_MS), SUCCESSION_PREPARING);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(no_facts_lead_to_a_state_without_its_precondition),
        cmocka_unit_test(a_leader_passes_each_state_and_lingers_for_its_followers),
        cmocka_unit_test(a_round_that_times_out_releases_writes_and_is_repeated_later),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
