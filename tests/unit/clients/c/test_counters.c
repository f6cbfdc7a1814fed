/* SPDX-License-Identifier: MIT */
/* Which SQL makes the C client wait for the responses to its earlier writes. */
#include "tests/unit/clients/c/fake.h"

#include "clients/c/internal.h"

static void every_spelling_of_a_call_names_a_counter(void **state)
{
    static const char *const calls[] = {
        "changes()",          "TOTAL_CHANGES ( )", "\"last_insert_rowid\"/**/(/**/)",
        "changes(*)",         "changes(ALL)",      "changes(DISTINCT)",
        "changes(ORDER BY 1)"};

    (void)state;
    for (size_t i = 0; i < sizeof calls / sizeof *calls; i++)
        assert_true(request_sql_mentions_counters(calls[i]));
}

static void a_column_list_names_no_counter(void **state)
{
    (void)state;
    assert_false(request_sql_mentions_counters("CREATE TABLE changes(id)"));
    assert_false(request_sql_mentions_counters("CREATE INDEX i ON exchanges (order_id)"));
    assert_false(request_sql_mentions_counters("INSERT INTO price_changes(a) VALUES(1)"));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(every_spelling_of_a_call_names_a_counter),
        cmocka_unit_test(a_column_list_names_no_counter),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
