/* SPDX-License-Identifier: MIT */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "core/net/auth/join_keys.h"

enum { MANY = 10000 };

static void only_failures_are_throttled_and_by_address(void **state)
{
    static const char *const remotes[] = {"192.0.2.1:1", "192.0.2.2:1", "[2001:db8::1]:1",
                                          "[2001:db8:1::1]:1"};
    struct join_keys *k;

    (void)state;
    assert_int_equal(join_keys_derive(&k, NULL, "", NULL), ERR_OK);
    for (size_t i = 0; i < sizeof remotes / sizeof *remotes; i++) {
        int checked = 0;

        for (int n = 0; n < MANY; n++) {
            assert_true(join_keys_charge(k, remotes[i]));
            join_keys_refund(k, remotes[i]);
        }
        while (checked < MANY && join_keys_charge(k, remotes[i])) checked++;
        assert_in_range(checked, 10, MANY - 1);
    }
    join_keys_free(k);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(only_failures_are_throttled_and_by_address)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
