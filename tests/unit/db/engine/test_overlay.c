/* SPDX-License-Identifier: MIT */
/* Switching between the settings of clients is cheap, and leaves no trace. */
#include "core/base/conn_settings.h"
#include "core/base/rand.h"
#include "core/db/engine/internal.h"
#include "tests/unit/db/engine/db_test.h"

#define LIKE "SELECT 'a' LIKE 'A' AS v"

static const char *const settings[] = {
    "",
    "case_sensitive_like=1",
    "recursive_triggers=1",
    "ignore_check_constraints=1",
    "legacy_alter_table=1",
    "automatic_index=0",
    "analysis_limit=1",
};
enum { SETTINGS = sizeof settings / sizeof *settings };

static const char *send_with(struct fixture *f, bool write, const char *list,
                             const char *sql)
{
    struct db_stmt statement = {.sql = sql, .sql_len = strlen(sql)};
    struct db_request request = {.stmts = &statement, .n = 1, .rows = true};

    assert_int_equal(conn_settings_parse(&request.conn_settings, list, NULL), ERR_OK);
    return write ? apply_request(f, &request) : query_request(f, &request);
}

static int count_event(unsigned event, void *count, void *subject, void *sql)
{
    (void)subject;
    *(int *)count += event == SQLITE_TRACE_CLOSE || strstr(sql, "sqlite_master") ||
                     strstr(sql, "main.sqlite_schema");
    return 0;
}

static void settings_neither_reopen_a_connection_nor_read_the_schema(void **state)
{
    static int events; /* outlives the connections */
    struct fixture *f = *state;

    execute(f, "CREATE TABLE t(a)", "UPDATE t SET a = 1", NULL);
    execute(f, "UPDATE t SET a = 1", NULL);
    query(f, "SELECT * FROM t", NULL);
    sqlite3_trace_v2(f->db->w->sqlite, SQLITE_TRACE_STMT | SQLITE_TRACE_CLOSE,
                     count_event, &events);
    sqlite3_trace_v2(f->reader->conn->sqlite, SQLITE_TRACE_STMT | SQLITE_TRACE_CLOSE,
                     count_event, &events);
    for (size_t i = 1; i < SETTINGS; i++) {
        char pragma[64];

        snprintf(pragma, sizeof pragma, "PRAGMA %s", settings[i]);
        send_with(f, false, "", pragma);
        assert_text(send_with(f, false, settings[i], "SELECT * FROM t"), "(a)");
        assert_text(send_with(f, true, settings[i], "SELECT * FROM t"), "(a)");
        assert_text(send_with(f, true, "", "SELECT * FROM t"), "(a)");
        if (events) fail_msg("%s", settings[i]);
    }
}

static void a_pragma_on_a_reader_reaches_no_other_client(void **state)
{
    static const char *const pragmas[] = {
        "PRAGMA case_sensitive_like=1; PRAGMA reverse_unordered_selects=1",
        "EXPLAIN PRAGMA case_sensitive_like=1; EXPLAIN PRAGMA "
        "reverse_unordered_selects=1",
        "PRAGMA case_sensitive_like=1 nonsense",
        "PRAGMA reverse_unordered_selects=1 nonsense"};
    struct fixture *f = *state;

    execute(f, "CREATE TABLE t(a)", "INSERT INTO t VALUES(1), (2)", NULL);
    for (size_t i = 0; i < sizeof pragmas / sizeof *pragmas; i++) {
        send_with(f, false, "", pragmas[i]);
        assert_text(send_with(f, false, "", LIKE), "(v) [1]");
        assert_text(send_with(f, false, "", "SELECT * FROM t"), "(a) [1] [2]");
        send_with(f, false, "", pragmas[i]);
        assert_text(send_with(f, false, "reverse_unordered_selects=1", "SELECT * FROM t"),
                    "(a) [2] [1]");
        assert_text(send_with(f, false, "case_sensitive_like=1", LIKE), "(v) [0]");
    }
}

static void e1_results_and_steps_equal_those_of_a_node_that_restarts(void **state)
{
    static const char schema[] = "CREATE TABLE t(a TEXT CHECK(a NOT LIKE 'b%'), n); "
                                 "CREATE INDEX i ON t(a); CREATE TABLE u(n);"
                                 "CREATE VIRTUAL TABLE r USING rtree(id, x, y); CREATE "
                                 "VIRTUAL TABLE f USING fts5(a);"
                                 "CREATE TRIGGER g AFTER INSERT ON u WHEN NEW.n < 3 "
                                 "BEGIN INSERT INTO u VALUES(NEW.n + 1); END";
    static const char *const statements[] = {
        "INSERT INTO t VALUES('a', 1), ('A', 2)",
        "INSERT INTO t VALUES('B', 3)",
        "INSERT INTO u VALUES(0)",
        "SELECT count(*) FROM t WHERE a LIKE 'a%'",
        "SELECT count(*) FROM t JOIN u USING(n)",
        "INSERT INTO r SELECT NULL, count(*), 1e6 FROM r",
        "INSERT INTO f VALUES('a' LIKE 'A')",
        "SELECT count(*) FROM f('1')",
        ("PRAGMA case_sensitive_like=1; " LIKE),
        ("PRAGMA case_sensitive_like=0; " LIKE),
        "ANALYZE"};
    struct fixture *f = *state, restarted;

    fixture_open(&restarted, false, false);
    f->commit_late = true;
    f->ctx.max_steps = restarted.ctx.max_steps = DB_MAX_STEPS;
    execute(f, schema, NULL);
    execute(&restarted, schema, NULL);
    for (uint64_t i = 1; i < 400; i++) {
        const char *list = settings[rand_mix(i) % SETTINGS];
        const char *sql =
            statements[rand_mix(~i) % (sizeof statements / sizeof *statements)];

        assert_int_equal(db_writer_reopen(restarted.db, true, NULL), ERR_OK);
        assert_text(send_with(f, true, list, sql),
                    send_with(&restarted, true, list, sql));
        /* FTS5 takes fewer steps with a warm cache (steps.c). */
        if (!strstr(sql, " f"))
            assert_int_equal(f->db->steps.used, restarted.db->steps.used);
    }
    fixture_close(&restarted);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(
            settings_neither_reopen_a_connection_nor_read_the_schema, fixture_setup,
            fixture_teardown),
        cmocka_unit_test_setup_teardown(a_pragma_on_a_reader_reaches_no_other_client,
                                        fixture_setup, fixture_teardown),
        cmocka_unit_test_setup_teardown(
            e1_results_and_steps_equal_those_of_a_node_that_restarts, fixture_setup,
            fixture_teardown),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
