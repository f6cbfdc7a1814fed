/* SPDX-License-Identifier: MIT */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "core/fsm/apply/stored_users.h"
#include "core/node/duties/vitals.h"

static void applying_the_reported_change_restores_trust_without_another_report(void **)
{
    struct stored_users users = {
        .index = 7, .leaders_index = 9, .reported_ms = 1000, .grace_until_ms = 1500};

    assert_int_equal(vitals_users_trusted_until_ms(&users), 1500);
    users.index = 9;
    assert_int_equal(vitals_users_trusted_until_ms(&users), 1000 + VITALS_USERS_TRUST_MS);
}

static void there_is_no_trust_before_the_first_report(void **)
{
    assert_int_equal(vitals_users_trusted_until_ms(&(struct stored_users){.index = 7}),
                     0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(
            applying_the_reported_change_restores_trust_without_another_report),
        cmocka_unit_test(there_is_no_trust_before_the_first_report),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
