/* SPDX-License-Identifier: MIT */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "core/base/busy_poll.h"

struct source {
    bool ready;
    unsigned polls;
};

static bool poll_source(void *arg)
{
    struct source *s = arg;

    s->polls++;
    return s->ready;
}

static void polling_backs_off_after_misses_and_recovers(void **state)
{
    struct busy_poll p = {0};
    struct source s = {0};

    (void)state;
    for (int i = 0; i < 10000; i++) assert_false(busy_poll(&p, 0, poll_source, &s));
    assert_in_range(s.polls, 10, 20);
    s.ready = true;
    for (int i = 0; i < 1024; i++) (void)busy_poll(&p, 0, poll_source, &s);
    for (int i = 0; i < 100; i++) assert_true(busy_poll(&p, 0, poll_source, &s));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(polling_backs_off_after_misses_and_recovers),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
