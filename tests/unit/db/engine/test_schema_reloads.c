/* SPDX-License-Identifier: MIT */
/* An ordinary write does not parse the schema again, and counts the same on a node that just has. */
#include "core/db/engine/internal.h"
#include "tests/unit/db/engine/db_test.h"

enum { TABLES = 300, STATEMENTS = 3 };

#define WORDS "INSERT INTO f VALUES('some words')"

static const struct {
    const char *sql[STATEMENTS];
    uint64_t max_steps; /* as db_timeout sets it */
} WRITES[] = {
    {{"INSERT INTO t1(a) VALUES(1)"}, 100000},
    {{WORDS}, 100000},
    {{WORDS}, 1000000000},
    {{"PRAGMA quick_check(f)", WORDS}, 10000000},
    {{WORDS, WORDS}, 0},
    {{"BEGIN", WORDS, "COMMIT"}, 0},
    {{"SAVEPOINT s", WORDS, "RELEASE s"}, 0},
    {{"BEGIN; " WORDS, "SAVEPOINT s; " WORDS "; RELEASE s", WORDS "; COMMIT"}, 0},
    {{"INSERT INTO r VALUES(NULL, 1, 2)", "BEGIN; " WORDS "; END", WORDS}, 0},
    {{"PRAGMA foreign_keys=ON", "UPDATE t1 SET a = 1 WHERE id = 1"}, 0},
    {{"PRAGMA recursive_triggers=OFF", "UPDATE t1 SET a = 1 WHERE id = 1"}, 0},
    {{"BEGIN; PRAGMA defer_foreign_keys=ON", "DELETE FROM t2 WHERE id = 1", "COMMIT"}, 0},
    {{"CREATE TABLE IF NOT EXISTS t1(a UNIQUE)", WORDS}, 0},
};

static void open_with_tables(struct fixture *f, bool on_disk)
{
    struct buf sql;

    buf_init(&sql, 0);
    for (int i = 0; i < TABLES; i++)
        buf_printf(&sql,
                   "CREATE TABLE t%d(id INTEGER PRIMARY KEY, a, b REFERENCES t0);"
                   "CREATE INDEX i%d ON t%d(a);",
                   i, i, i);
    buf_append_str(&sql, "CREATE VIRTUAL TABLE f USING fts5(body);"
                         "CREATE VIRTUAL TABLE r USING rtree(id, low, high)");
    buf_append_u8(&sql, 0);
    fixture_open(f, on_disk, false);
    assert_null(strstr(execute_tx(f, (const char *)sql.data, NULL), "error"));
    buf_fini(&sql);
}

static void apply_write(struct fixture *f, size_t which)
{
    struct db_stmt stmts[STATEMENTS] = {0};
    struct db_request req = {.stmts = stmts, .max_steps = WRITES[which].max_steps};

    for (; req.n < STATEMENTS && WRITES[which].sql[req.n]; req.n++) {
        stmts[req.n].sql = WRITES[which].sql[req.n];
        stmts[req.n].sql_len = strlen(stmts[req.n].sql);
    }
    if (strstr(apply_request(f, &req), "error")) fail_msg("%s", fixture_text(f));
}

/* Whether it and the next write allocate half as much as a parse of the schema. */
static bool write_parses(struct fixture *f, size_t which)
{
    const uint64_t before = *allowance_allocated();

    apply_write(f, which);
    execute(f, "UPDATE t1 SET a = 2 WHERE id = 1", NULL);
    const uint64_t again = *allowance_allocated(), allocated = again - before;

    schema_changed(&f->db->schema);
    execute(f, "UPDATE t1 SET a = 2 WHERE id = 1", NULL);
    return allocated > (*allowance_allocated() - again) / 2;
}

static void ordinary_writes_parse_no_schema(void **state)
{
    struct fixture f;

    (void)state;
    open_with_tables(&f, false);
    execute(&f, "UPDATE t1 SET a = 2 WHERE id = 1", NULL);
    for (size_t i = 0; i < sizeof WRITES / sizeof *WRITES; i++)
        if (write_parses(&f, i)) fail_msg("write %zu", i);
    fixture_close(&f);
}

static void a_restarted_node_counts_the_same_steps_and_stores_the_same_rows(void **state)
{
    enum { N = sizeof WRITES / sizeof *WRITES };
    struct fixture f[2];

    (void)state;
    for (int n = 0; n < 2; n++) open_with_tables(&f[n], n == 1);
    for (size_t i = 0; i < 4 * N; i++) {
        assert_int_equal(db_writer_reopen(f[1].db, true, NULL), ERR_OK);
        for (int n = 0; n < 2; n++) apply_write(&f[n], (i + i / N * i) % N);
        /* Far from its limit, a single statement first tries with what its tables have kept. */
        if (WRITES[(i + i / N * i) % N].max_steps < 1000000000)
            assert_int_equal(f[0].db->steps.used, f[1].db->steps.used);
        assert_int_equal(f[0].db->effect.entry, f[1].db->effect.entry);
    }
    for (int n = 0; n < 2; n++) query(&f[n], "SELECT * FROM f_data", NULL);
    assert_string_equal(f[0].sink.out.data, f[1].sink.out.data);
    for (int n = 0; n < 2; n++) fixture_close(&f[n]);
}

static void only_a_create_that_creates_outdates_other_connections(void **state)
{
    static const char *const CREATES[] = {
        "CREATE TABLE IF NOT EXISTS t(a)",
        "CREATE TABLE IF NOT EXISTS u AS SELECT 1",
        "CREATE VIEW IF NOT EXISTS v AS SELECT 1",
        "CREATE INDEX IF NOT EXISTS i ON t(a)",
        "CREATE TRIGGER IF NOT EXISTS g AFTER INSERT ON t BEGIN SELECT 1; END",
        "CREATE VIRTUAL TABLE IF NOT EXISTS f USING fts5(body)"};
    struct fixture *f = *state;

    for (size_t i = 0; i < sizeof CREATES / sizeof *CREATES; i++)
        for (int exists = 0; exists < 2; exists++) {
            const unsigned schemas = atomic_load(&f->db->schemas);

            assert_null(strstr(execute(f, CREATES[i], NULL), "error"));
            assert_int_equal(atomic_load(&f->db->schemas) == schemas, exists);
        }
}

/* While they are enforced, each statement has to commit by itself. */
static void deferred_keys_are_checked_once_a_pragma_enforces_them(void **state)
{
    struct fixture *f = *state;

    f->commit_late = true;
    execute(f, "CREATE TABLE p(id INTEGER PRIMARY KEY)",
            "CREATE TABLE c(p REFERENCES p DEFERRABLE INITIALLY DEFERRED)", NULL);
    assert_text(execute(f, "INSERT INTO c VALUES(1)", NULL), "id=1 n=1");
    execute(f, "PRAGMA foreign_keys=ON", NULL);
    assert_text(execute(f, "INSERT INTO c VALUES(1)", NULL),
                "error: FOREIGN KEY constraint failed");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(ordinary_writes_parse_no_schema),
        cmocka_unit_test(a_restarted_node_counts_the_same_steps_and_stores_the_same_rows),
        cmocka_unit_test_setup_teardown(
            only_a_create_that_creates_outdates_other_connections, fixture_setup,
            fixture_teardown),
        cmocka_unit_test_setup_teardown(
            deferred_keys_are_checked_once_a_pragma_enforces_them, fixture_setup,
            fixture_teardown),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
