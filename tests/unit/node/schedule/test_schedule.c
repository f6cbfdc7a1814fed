/* SPDX-License-Identifier: MIT */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "core/base/clock.h"
#include "core/node/schedule/schedule.h"

struct probe {
    char name;
    uint64_t deadline_ms;
    unsigned destroyed;
};

static struct probe a, b, c;
static char ran[8];
static size_t n_ran;

static uint64_t run(void *self, uint64_t now_ms)
{
    struct probe *p = self;

    ran[n_ran++] = p->name;
    return p->deadline_ms > now_ms ? p->deadline_ms : SCHEDULE_NEVER;
}

static uint64_t run_b(void *self, uint64_t now_ms)
{
    return run(self, now_ms);
}

static uint64_t clock_ms;

static uint64_t read_clock(const struct clock *clock)
{
    (void)clock;
    return clock_ms * 1000000;
}

static const struct clock fake_clock = {.mono_ns = read_clock};

static const char *turn(struct schedule *s, uint64_t now_ms)
{
    clock_ms = now_ms;
    n_ran = 0;
    schedule_run(s, BEFORE_PUBLISH, &fake_clock);
    schedule_run(s, AFTER_PUBLISH, &fake_clock);
    ran[n_ran] = '\0';
    return ran;
}

static struct schedule *begin(uint64_t sweep_ms)
{
    const struct duty table[] = {
        {"c", &c, AFTER_PUBLISH, ON_TURN, .run = run},
        {"a", &a, BEFORE_PUBLISH, ON_LEADER, .run = run},
        {"absent", NULL, BEFORE_PUBLISH, ON_TURN, .run = run},
        {"b", &b, BEFORE_PUBLISH, ON_TURN_WHILE_PENDING, .run = run_b}};
    struct schedule *s = schedule_new(sweep_ms);

    a = (struct probe){.name = 'a'};
    b = (struct probe){.name = 'b'};
    c = (struct probe){.name = 'c'};
    assert_int_equal(schedule_set_duties(s, table, 4, NULL), ERR_OK);
    assert_string_equal(turn(s, 1), "abc");
    return s;
}

static void a_duty_runs_once_for_its_event_or_wake_up(void **state)
{
    struct schedule *s = begin(0);

    (void)state;
    schedule_raise(s, ON_CONFIG);
    assert_string_equal(turn(s, 2), "c");
    assert_int_equal(schedule_arm_timer(s), SCHEDULE_NEVER);
    schedule_raise(s, ON_LEADER);
    assert_string_equal(turn(s, 3), "ac");
    schedule_wake(s, run_b);
    assert_int_equal(schedule_arm_timer(s), 0);
    assert_string_equal(turn(s, 4), "bc");
    assert_string_equal(turn(s, 100000), "c");
    schedule_free(s);
}

static void the_earliest_deadline_sets_the_timer(void **state)
{
    struct schedule *s = begin(0);

    (void)state;
    a.deadline_ms = 50;
    b.deadline_ms = 20;
    schedule_raise(s, ON_LEADER);
    schedule_wake(s, run_b);
    assert_string_equal(turn(s, 2), "abc");
    assert_int_equal(schedule_arm_timer(s), 20);
    assert_string_equal(turn(s, 3), "bc");
    assert_int_equal(schedule_arm_timer(s), SCHEDULE_NEVER);
    schedule_timer_fired(s);
    assert_string_equal(turn(s, 20), "bc");
    assert_int_equal(schedule_arm_timer(s), 50);
    assert_string_equal(turn(s, 49), "c");
    assert_string_equal(turn(s, 50), "ac");
    schedule_free(s);
}

static void the_sweep_runs_every_duty(void **state)
{
    struct schedule *s = begin(1000);

    (void)state;
    assert_int_equal(schedule_arm_timer(s), 1001);
    assert_string_equal(turn(s, 1000), "c");
    assert_string_equal(turn(s, 1001), "abc");
    schedule_free(s);
}

static uint64_t run_slowly(void *self, uint64_t now_ms)
{
    (void)self;
    assert_int_equal(now_ms, clock_ms);
    clock_ms += 10;
    return SCHEDULE_NEVER;
}

static void a_duty_sees_the_time_that_earlier_ones_took(void **state)
{
    const struct duty slow = {"slow", &a, .run = run_slowly}, table[] = {slow, slow};
    struct schedule *s = schedule_new(0);

    (void)state;
    assert_int_equal(schedule_set_duties(s, table, 2, NULL), ERR_OK);
    (void)turn(s, 1);
    assert_int_equal(clock_ms, 21);
    schedule_free(s);
}

static void destroy(void *self)
{
    ((struct probe *)self)->destroyed++;
}

static void a_failed_constructor_is_an_error_and_leaks_no_other_duty(void **state)
{
    struct probe built = {0};
    const struct duty table[] = {{"failed", NULL, .destroy = destroy},
                                 {"built", &built, .destroy = destroy}};
    struct schedule *s = schedule_new(0);

    (void)state;
    assert_int_equal(schedule_set_duties(s, table, 2, NULL), ERR_NOMEM);
    schedule_free(s);
    assert_int_equal(built.destroyed, 1);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_duty_runs_once_for_its_event_or_wake_up),
        cmocka_unit_test(the_earliest_deadline_sets_the_timer),
        cmocka_unit_test(the_sweep_runs_every_duty),
        cmocka_unit_test(a_duty_sees_the_time_that_earlier_ones_took),
        cmocka_unit_test(a_failed_constructor_is_an_error_and_leaks_no_other_duty),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
