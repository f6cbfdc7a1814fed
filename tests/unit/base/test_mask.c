/* SPDX-License-Identifier: MIT */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "core/base/mask.h"

static void no_login_and_no_query_is_shown(void **state)
{
    static const char *const cases[][2] = {
        {"", ""},
        {"a:1,http://b:2/x", "a:1,http://b:2/x"},
        {"/srv/rqlite@1", "/srv/rqlite@1"},
        {"../a@b", "../a@b"},
        {"@", "***@"},
        {"u:pw@h", "***@h"},
        {"//u:pw@h", "***@h"},
        {"token@h:1", "***@h:1"},
        {"u:a://b@h", "***@h"},
        {"u://b@h", "***@h"},
        {"HTTPS://u:a://b@c@h/x?key=1", "HTTPS://***@h/x?***"},
        {"h/x?key=1,2", "h/x?***"},
        {"http://u:a?b@h", "http://***"},
        {"u:1,2@h:1", "***@h:1"},
        {"u:a@b,c@h:1", "***@h:1"},
        {"u:pw@a:1,http://v:pw@b:2,c:3", "***@a:1,http://***@b:2,c:3"},
    };
    char shown[MASK_MAX];

    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++)
        assert_string_equal(mask_address(shown, cases[i][0]), cases[i][1]);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(no_login_and_no_query_is_shown),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
