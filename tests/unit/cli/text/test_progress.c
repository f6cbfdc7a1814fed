/* SPDX-License-Identifier: MIT */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "cli/text/progress.h"

static void expect(struct progress p, const char *want)
{
    char words[PROGRESS_MAX];

    progress_words(words, &p);
    assert_string_equal(words, want);
}

static void the_time_left_follows_from_the_rate(void **state)
{
    (void)state;
    expect((struct progress){25000000, 400000000, 5000, false, false},
           "25 MB of 400 MB (6%), 5.0 MB/s, 1:15 left");
    expect((struct progress){1000, 4000, 1000, true, false},
           "1.0 kB of about 4.0 kB (25%), 1.0 kB/s, 0:03 left");
}

static void no_time_is_promised_that_nobody_knows(void **state)
{
    (void)state;
    expect((struct progress){5000, 4000, 1000, true, false}, "5.0 kB, 5.0 kB/s");
    expect((struct progress){5000, 0, 1000, true, false}, "5.0 kB, 5.0 kB/s");
    expect((struct progress){0, 4000, 0, false, false},
           "0 B received, waiting for the node, 0:00 so far");
    expect((struct progress){4000, 4000, 61000, false, true},
           "4.0 kB sent, waiting for the node, 1:01 so far");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_time_left_follows_from_the_rate),
        cmocka_unit_test(no_time_is_promised_that_nobody_knows),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
