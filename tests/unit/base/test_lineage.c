/* SPDX-License-Identifier: MIT */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "core/base/lineage.h"

static const struct lineage FOUNDED = {0xabcdef0000000001, 0},
                            RECOVERED = {0xabcdef0000000002, 1},
                            SIBLING = {0xabcdef0000000003, 1},
                            AGAIN = {0xabcdef0000000004, 2},
                            RESTORED = {0x1234560000000001, 0};

static void only_fewer_recoveries_in_one_family_are_older(void **state)
{
    (void)state;
    assert_true(lineage_is_older(FOUNDED, RECOVERED));
    assert_true(lineage_is_older(FOUNDED, AGAIN));
    assert_true(lineage_is_older(SIBLING, AGAIN));
    assert_false(lineage_is_older(RECOVERED, FOUNDED));
    assert_false(lineage_is_older(RECOVERED, SIBLING));
    assert_false(lineage_is_older(RESTORED, AGAIN));
    assert_false(lineage_is_older((struct lineage){0}, AGAIN));
    /* A member that has just joined has no log yet. */
    assert_false(lineage_is_older(lineage_at(AGAIN.cluster_id, 0), AGAIN));
}

static void a_client_keeps_the_latest_recovered_cluster(void **state)
{
    struct lineage newest = {0};

    (void)state;
    assert_false(lineage_advance(&newest, FOUNDED));
    assert_true(lineage_advance(&newest, RECOVERED));
    assert_false(lineage_advance(&newest, RECOVERED));
    assert_true(lineage_advance(&newest, AGAIN));
    assert_false(lineage_advance(&newest, SIBLING));
    assert_false(lineage_advance(&newest, RESTORED));
    assert_int_equal(newest.cluster_id, AGAIN.cluster_id);
}

/* A member that missed the writes before a recovery has the new ID before it has the new log. */
static void a_lagging_member_does_not_lower_the_count(void **state)
{
    const struct lineage lagging = {AGAIN.cluster_id, RECOVERED.recoveries};
    struct lineage newest = RECOVERED;

    (void)state;
    assert_true(lineage_advance(&newest, lagging));
    assert_true(lineage_advance(&newest, AGAIN));
    assert_false(lineage_advance(&newest, lagging));
    assert_true(lineage_is_older(RECOVERED, newest));
}

static void only_its_own_text_is_parsed(void **state)
{
    static const char *const malformed[] = {NULL,
                                            "",
                                            "abcdef-1",
                                            "abcdef0000000004",
                                            "abcdef0000000004-",
                                            "abcdef0000000004--1",
                                            "abcdef0000000004-2x",
                                            "abcdef0000000004-99999999999999999999"};
    char text[LINEAGE_TEXT_BYTES];

    (void)state;
    lineage_format(text, lineage_at(AGAIN.cluster_id, 2 * LOG_INDEX_STEP + 7));
    assert_string_equal(text, "abcdef0000000004-2");
    assert_int_equal(lineage_parse(text).cluster_id, AGAIN.cluster_id);
    assert_int_equal(lineage_parse(text).recoveries, 2);
    for (size_t i = 0; i < sizeof malformed / sizeof *malformed; i++)
        assert_int_equal(lineage_parse(malformed[i]).cluster_id, 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(only_fewer_recoveries_in_one_family_are_older),
        cmocka_unit_test(a_client_keeps_the_latest_recovered_cluster),
        cmocka_unit_test(a_lagging_member_does_not_lower_the_count),
        cmocka_unit_test(only_its_own_text_is_parsed),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
