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
    {{"CREATE VIEW IF NOT EXISTS v AS SELECT 1", WORDS}, 0},
};

static void open_with_ordinary_tables(struct fixture *f, bool on_disk)
{
    struct buf sql;

    buf_init(&sql, 0);
    for (int i = 0; i < TABLES; i++)
        buf_printf(&sql,
                   "CREATE TABLE t%d(id INTEGER PRIMARY KEY, a, b REFERENCES t0);"
                   "CREATE INDEX i%d ON t%d(a);",
                   i, i, i);
    buf_append_str(&sql, "CREATE VIEW v AS SELECT * FROM t1");
    buf_append_u8(&sql, 0);
    fixture_open(f, on_disk, false);
    assert_null(strstr(execute_tx(f, (const char *)sql.data, NULL), "error"));
    buf_fini(&sql);
}

static void open_with_tables(struct fixture *f, bool on_disk)
{
    open_with_ordinary_tables(f, on_disk);
    assert_null(strstr(execute(f, "CREATE VIRTUAL TABLE f USING fts5(body)",
                               "CREATE VIRTUAL TABLE r USING rtree(id, low, high)", NULL),
                       "error"));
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

/* What was allocated since before and by the next write, rounded to whole parses of the schema. */
static uint64_t parses_since(struct fixture *f, uint64_t before)
{
    execute(f, "UPDATE t1 SET a = 2 WHERE id = 1", NULL);
    const uint64_t again = *allowance_allocated(), allocated = again - before;

    schema_changed(&f->db->schema);
    execute(f, "UPDATE t1 SET a = 2 WHERE id = 1", NULL);
    const uint64_t parse = *allowance_allocated() - again;

    return (allocated + parse / 2) / parse;
}

static bool write_parses(struct fixture *f, size_t which)
{
    const uint64_t before = *allowance_allocated();

    apply_write(f, which);
    return parses_since(f, before) > 0;
}

static void an_index_parses_no_schema_and_a_new_column_parses_it_once(void **state)
{
    static const struct {
        const char *sql;
        uint64_t parses;
    } CHANGES[] = {
        {"DROP INDEX i1", 0},
        {"CREATE INDEX i1 ON t1(a, b)", 0},
        {"ALTER TABLE t1 ADD COLUMN c", 1},
    };
    struct fixture f;

    (void)state;
    open_with_ordinary_tables(&f, false);
    execute(&f, "INSERT INTO t1 VALUES(1, 1, 1)", "ANALYZE", "DELETE FROM t2", NULL);
    for (size_t i = 0; i < sizeof CHANGES / sizeof *CHANGES; i++) {
        const uint64_t before = *allowance_allocated();

        assert_null(strstr(execute(&f, CHANGES[i].sql, NULL), "error"));
        assert_int_equal(parses_since(&f, before), CHANGES[i].parses);
    }
    fixture_close(&f);
}

static void change_schema_at_random(struct buf *sql, unsigned *seed)
{
    static const char *const KEYS[] = {"a", "b", "a, b", "b, a", "a DESC", "b + 1"};
    static const char *const STATS[] = {
        "5",           "9000 9000",        "9000 1",
        "70 2 1 sz=2", "70 3 1 unordered", "9000 4500 1 noskipscan"};
    const char *table = rand_r(seed) % 2 ? "x" : "y";
    const int index = rand_r(seed) % 3, pick = rand_r(seed) % 6;

    switch (rand_r(seed) % 10) {
    case 0: buf_printf(sql, "ANALYZE %s", table); break;
    case 1:
        buf_printf(sql, "UPDATE sqlite_stat1 SET stat = '%s' WHERE idx = '%s%d'",
                   STATS[pick], table, index);
        break;
    case 2:
        buf_printf(sql, "ALTER TABLE %s ADD COLUMN c%d", table, rand_r(seed) % 9);
        break;
    case 3:
    case 4:
    case 5: buf_printf(sql, "DROP INDEX %s%d", table, index); break;
    default:
        buf_printf(sql, "CREATE %sINDEX %s%d ON %s(%s)%s",
                   rand_r(seed) % 8 ? "" : "UNIQUE ", table, index, table, KEYS[pick],
                   rand_r(seed) % 5 ? "" : " WHERE a > 1");
    }
    buf_append_u8(sql, 0);
}

/* The order of the copied rows and the steps show the plan. */
static void a_restarted_node_chooses_the_same_plans_after_changes_of_indexes(void **state)
{
    static const char *const COPIES[] = {
        "INSERT INTO log SELECT x.id, y.id FROM x JOIN y ON x.a = y.b WHERE x.b < 3 "
        "LIMIT 5",
        "INSERT INTO log SELECT x.id, y.id FROM y JOIN x ON x.a = y.a AND x.b = y.b "
        "LIMIT 5",
        "INSERT INTO log SELECT id, a FROM x WHERE a > 2 AND b = 1 LIMIT 5",
        "INSERT INTO log SELECT id, a FROM y WHERE a = 2 AND b > 0 ORDER BY b LIMIT 5"};
    struct fixture f[2];
    unsigned seed = 1;

    (void)state;
    for (int n = 0; n < 2; n++) {
        fixture_open(&f[n], n == 1, false);
        assert_null(strstr(execute(&f[n], "CREATE TABLE log(p, q)",
                                   "CREATE TABLE x(id INTEGER PRIMARY KEY, a, b)",
                                   "CREATE TABLE y(id PRIMARY KEY, a, b) WITHOUT ROWID",
                                   "INSERT INTO x SELECT value, value % 7, value % 3 "
                                   "FROM generate_series(1, 60)",
                                   "INSERT INTO y SELECT id, b, a FROM x WHERE id < 20",
                                   "ANALYZE", NULL),
                           "error"));
    }
    for (int round = 0; round < 300; round++) {
        struct buf sql;

        buf_init(&sql, 0);
        change_schema_at_random(&sql, &seed);
        for (int n = 0; n < 2; n++) execute(&f[n], (const char *)sql.data, NULL);
        assert_int_equal(db_writer_reopen(f[1].db, true, NULL), ERR_OK);
        for (size_t i = 0; i < sizeof COPIES / sizeof *COPIES; i++) {
            for (int n = 0; n < 2; n++)
                assert_null(strstr(execute(&f[n], COPIES[i], NULL), "error"));
            if (f[0].db->steps.used != f[1].db->steps.used ||
                f[0].db->effect.entry != f[1].db->effect.entry)
                fail_msg("round %d, copy %zu, after %s", round, i, sql.data);
        }
        buf_fini(&sql);
    }
    for (int n = 0; n < 2; n++) fixture_close(&f[n]);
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
        cmocka_unit_test(an_index_parses_no_schema_and_a_new_column_parses_it_once),
        cmocka_unit_test(
            a_restarted_node_chooses_the_same_plans_after_changes_of_indexes),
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
