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

static bool reaches(const struct reach *reach, const char *sql)
{
    struct reach_names names = {0};

    reach_add_names(&names, sql);
    return reach_includes(reach, &names);
}

static void only_some_writes_reach_an_object_that_reads_a_counter(void **state)
{
    static const char *const schema[][2] = {
        {"b", "CREATE TRIGGER y AFTER DELETE ON b BEGIN UPDATE OR IGNORE \"A\" SET v = "
              "1; END"},
        {"b", "CREATE TABLE b(p REFERENCES parent ON DELETE CASCADE)"},
        {"a",
         "CREATE TRIGGER x AFTER UPDATE ON a BEGIN INSERT INTO t VALUES(changes()); END"},
        {"child", "CREATE TABLE child(p REFERENCES a)"},
        {"outer view", "CREATE VIEW [outer view] AS SELECT * FROM t, (main.v)"},
        {"f", "CREATE VIRTUAL TABLE f USING fts5(n, content='v')"},
        {"v", "CREATE VIEW v AS SELECT last_insert_rowid() n"}};
    static const char *const reaching[] = {
        "UPDATE/**/main . [a] SET v = 1",
        "DELETE FROM b",
        "DROP TABLE IF EXISTS parent",
        "INSERT INTO t SELECT * FROM t JOIN `outer view`",
        "DELETE FROM t WHERE n IN v",
        "INSERT INTO t SELECT n FROM f",
        "INSERT INTO t VALUES('it''s'); REPLACE INTO 'a' VALUES(1)"};
    static const char *const others[] = {
        "INSERT INTO t(v, a) VALUES('a', 'FROM a') -- FROM a",
        "UPDATE t SET v = a WHERE b", "INSERT INTO child VALUES(1)", "DELETE FROM ab",
        "INSERT INTO t VALUES('open"};
    struct reach reach = {0};

    (void)state;
    for (size_t i = 0; i < sizeof schema / sizeof *schema; i++)
        reach_add_object(&reach, schema[i][0], schema[i][1],
                         request_sql_mentions_counters(schema[i][1]));
    assert_true(reach_resolve(&reach));
    for (size_t i = 0; i < sizeof reaching / sizeof *reaching; i++)
        if (!reaches(&reach, reaching[i])) fail_msg("%s", reaching[i]);
    for (size_t i = 0; i < sizeof others / sizeof *others; i++)
        if (reaches(&reach, others[i])) fail_msg("%s", others[i]);
    reach_fini(&reach);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(every_spelling_of_a_call_names_a_counter),
        cmocka_unit_test(a_column_list_names_no_counter),
        cmocka_unit_test(only_some_writes_reach_an_object_that_reads_a_counter),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
