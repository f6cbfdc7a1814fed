/* SPDX-License-Identifier: MIT */
/* Whose fault an error is: the statement's costs a request, the node's ends the node. */
#include <fcntl.h>
#include <sys/resource.h>

#include "core/db/engine/internal.h"
#include "tests/lib/unit_tiers.h"
#include "tests/unit/db/engine/db_test.h"

static const char *fails(struct fixture *f, const char *sql)
{
    const char *got = execute(f, sql, "INSERT INTO t VALUES(1)", NULL);

    assert_non_null(strstr(got, "error: "));
    assert_non_null(strstr(got, " n=1"));
    return got;
}

/* Damage that a client could do, or load: all nodes have it. */
static void e4_what_lies_behind_a_virtual_table_is_the_statements(void **state)
{
    struct fixture f;

    (void)state;
    fixture_open(&f, false, false);
    execute(&f, "CREATE TABLE t(x)", "CREATE VIRTUAL TABLE ft USING fts5(x)",
            "CREATE VIRTUAL TABLE rt USING rtree(id, a, b)",
            "INSERT INTO ft VALUES('some words')", "INSERT INTO rt VALUES(1,2,3)", NULL);
    sqlite3_db_config(f.db->w->sqlite, SQLITE_DBCONFIG_DEFENSIVE, 0, NULL);
    assert_int_equal(dbconn_exec(f.db->w, "UPDATE ft_data SET block=x'00' WHERE id>10;"
                                          "UPDATE rt_node SET data=x'00'"),
                     SQLITE_OK);
    fails(&f, "INSERT INTO ft(ft) VALUES('integrity-check')");
    fails(&f, "INSERT INTO t SELECT x FROM ft WHERE ft MATCH 'words'");
    fails(&f, "INSERT INTO rt VALUES(2,2,3)");
    fixture_close(&f);
}

static void e4_used_up_rowids_are_the_statements(void **state)
{
    struct fixture f;

    (void)state;
    fixture_open(&f, true, false);
    execute(&f, "CREATE TABLE t(x)",
            "CREATE TABLE a(id INTEGER PRIMARY KEY AUTOINCREMENT, x UNIQUE)",
            "INSERT INTO a(x) VALUES(1)", NULL);
    fails(&f, "INSERT OR IGNORE INTO a(id,x) VALUES(9223372036854775807,1),(NULL,2)");
    fixture_close(&f);
}

/* Others have that page as it should be. */
static void e4_a_damaged_page_is_the_nodes(void **state)
{
    struct db_stmt s = {.sql = "UPDATE t SET x=x||'!'"};
    struct db_request req = {.stmts = &s, .n = 1};
    struct why why = {0};
    struct fixture f;
    char junk[3 * DB_PAGE];
    bool complete;

    (void)state;
    fixture_open(&f, true, false);
    execute(&f, "CREATE TABLE t(x)",
            "INSERT INTO t WITH RECURSIVE c(i) AS (SELECT 1 UNION ALL SELECT i+1 FROM c "
            "WHERE i<9000) SELECT hex(randomblob(500)) FROM c",
            NULL);
    assert_int_equal(db_write_back(f.db, false, &complete, &why), ERR_OK);
    assert_true(complete);
    memset(junk, 0xee, sizeof junk);
    int fd = open(f.path, O_WRONLY);
    assert_int_equal(pwrite(fd, junk, sizeof junk, 20 * DB_PAGE), sizeof junk);
    close(fd);
    assert_int_equal(db_writer_reopen(f.db, true, &why),
                     ERR_OK); /* with an empty cache */
    s.sql_len = strlen(s.sql);
    f.ctx.index++;
    assert_int_equal(db_apply(f.db, &f.ctx, &req, NULL, &why), ERR_CORRUPT);
    assert_non_null(strstr(why.text, "is not what was written"));
    fixture_close(&f);
}

/* An index that lacks a row, or names one that is gone, is so on all nodes. */
static void e4_an_index_that_does_not_fit_is_the_statements(void **state)
{
    struct fixture f;

    (void)state;
    fixture_open(&f, false, false);
    execute(&f, "CREATE TABLE t(x,n,m)", "CREATE INDEX i ON t(n) WHERE x=\"foo\"",
            "INSERT INTO t VALUES('foo',1,0),('foo',2,0)", "ALTER TABLE t ADD COLUMN foo",
            "DELETE FROM t WHERE true", NULL);
    const char *said = execute(&f, "UPDATE t SET m=1 WHERE x=foo AND n=1", NULL);
    if (!strstr(said, "malformed") && !strstr(said, "n=0")) fail_msg("%s", said);
    assert_text(execute(&f, "INSERT INTO t VALUES(1,2,3,4)", NULL), "id=1 n=1");
    fixture_close(&f);
}

/* SQLite itself says that of more than 2 GiB, before it asks anybody for memory. */
static void e4_more_memory_than_any_node_gives_is_the_statements(void **state)
{
    struct fixture f;

    (void)state;
    if (!sqlite3_compileoption_used("ENABLE_FTS3")) skip();
    fixture_open(&f, false, false);
    execute(&f, "CREATE TABLE t(x)", "CREATE VIRTUAL TABLE ft USING fts4(x, y)",
            "INSERT INTO ft VALUES('a', 'a')", NULL);
    fails(&f, "INSERT INTO t SELECT matchinfo(ft, replace(hex(zeroblob(5000000)), '0', "
              "'x')) FROM ft WHERE ft MATCH (SELECT group_concat('a', ' OR ') FROM "
              "json_each('[1,2,3,4,5,6,7,8,9,10,11,12,13,14,15,16,17,18,19,20]'))");
    /* It is the node's where there was none to be had. */
    assert_int_equal(db_whose_fault(f.db, SQLITE_NOMEM), ERR_OK);
    assert_int_equal(weight_lacks(SQLITE_NOMEM), SQLITE_NOMEM);
    assert_int_equal(db_whose_fault(f.db, SQLITE_NOMEM), ERR_NOMEM);
    assert_int_equal(db_whose_fault(f.db, SQLITE_IOERR_NOMEM), ERR_NOMEM);
    fixture_close(&f);
}

static const char SOME_ROWS[] =
    "INSERT INTO t WITH RECURSIVE c(i) AS (SELECT 1 UNION ALL SELECT i+1 FROM c WHERE "
    "i<20000) SELECT hex(randomblob(500)) FROM c";

/* Nothing in it counts, so its loss must not cost a write. */
static void e4_a_lost_scratch_directory_is_made_again(void **state)
{
    struct fixture f;

    (void)state;
    fixture_open(&f, false, false);
    execute(&f, "CREATE TABLE t(x)", SOME_ROWS, NULL);
    assert_int_equal(rmdir(f.dir), 0);
    assert_null(strstr(execute(&f, "CREATE INDEX i ON t(x)", NULL), "error"));
    assert_int_equal(rmdir(f.dir), 0);
    assert_non_null(strstr(query(&f,
                                 "SELECT count(*) FROM (SELECT x FROM t ORDER BY "
                                 "x||x LIMIT -1 OFFSET 1)",
                                 NULL),
                           "[19999]"));
    fixture_close(&f);
}

/* Other nodes can open theirs, and this one can later. */
static void e4_a_temporary_file_that_cannot_be_opened_is_the_nodes(void **state)
{
    struct db_stmt s = {.sql = "CREATE INDEX i ON t(x)"};
    struct db_request req = {.stmts = &s, .n = 1};
    struct why why = {0};
    struct fixture f;

    (void)state;
    fixture_open(&f, false, false);
    execute(&f, "CREATE TABLE t(x)", SOME_ROWS, NULL);
    assert_int_equal(rmdir(f.dir), 0);
    close(open(f.dir, O_WRONLY | O_CREAT, 0600));
    s.sql_len = strlen(s.sql);
    f.ctx.index++;
    assert_int_equal(db_apply(f.db, &f.ctx, &req, NULL, &why), ERR_BUSY);
    unlink(f.dir);
    fixture_close(&f);
}

/* Our own savepoint has full-text search write what it has in memory, which may fail. */
static void e4_what_a_virtual_table_cannot_write_is_the_statements(void **state)
{
    static const char *const next[] = {"ALTER TABLE t ADD b", "DELETE FROM sqlite_stat1",
                                       "CREATE TABLE q(a); UPDATE q SET a = 1"};
    struct fixture f;

    (void)state;
    fixture_open(&f, false, false);
    execute(&f, "CREATE TABLE t(a)", "CREATE VIRTUAL TABLE f USING fts5(a)",
            "CREATE UNIQUE INDEX u ON f_idx(pgno)", "INSERT INTO f VALUES('a')",
            "ANALYZE", NULL);
    for (size_t i = 0; i < sizeof next / sizeof *next; i++) {
        const char *got = execute_tx(&f, "INSERT INTO f VALUES('b')", next[i], NULL);

        if (!strstr(got, "constraint failed")) fail_msg("%s: %s", next[i], got);
        assert_non_null(strstr(execute(&f, "INSERT INTO t(a) VALUES(1)", NULL), " n=1"));
        assert_text(query(&f, "SELECT a FROM f", NULL), "(a) ['a']");
    }
    fixture_close(&f);
}

/* A client's read must leave some. */
static void a8_the_last_descriptors_are_for_writes(void **state)
{
    enum { LIMIT = 80, TAKEN = 62 };
    struct rlimit before, low;
    int taken[TAKEN], n = 0;
    struct fixture f;
    const char *got;

    (void)state;
    fixture_open(&f, false, false);
    execute(&f, "CREATE TABLE t(x)", SOME_ROWS, NULL);
    do taken[n] = dup(0);
    while (taken[n++] < TAKEN);
    assert_int_equal(getrlimit(RLIMIT_NOFILE, &before), 0);
    low = before;
    low.rlim_cur = LIMIT;
    assert_int_equal(setrlimit(RLIMIT_NOFILE, &low), 0);
    assert_false(db_reader_fits(f.db));
    got = query(&f, "SELECT x FROM t ORDER BY x||x LIMIT -1 OFFSET 19999", NULL);
    assert_non_null(strstr(got, "error: unable to open database file"));
    assert_null(strstr(execute(&f, "CREATE INDEX i ON t(x)", NULL), "error"));
    assert_int_equal(setrlimit(RLIMIT_NOFILE, &before), 0);
    while (n > 0) close(taken[--n]);
    fixture_close(&f);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(e4_what_lies_behind_a_virtual_table_is_the_statements),
        cmocka_unit_test(e4_what_a_virtual_table_cannot_write_is_the_statements),
        cmocka_unit_test(e4_used_up_rowids_are_the_statements),
        cmocka_unit_test(e4_an_index_that_does_not_fit_is_the_statements),
        cmocka_unit_test(e4_a_damaged_page_is_the_nodes),
        cmocka_unit_test(e4_more_memory_than_any_node_gives_is_the_statements),
        EXHAUSTIVE(cmocka_unit_test(e4_a_lost_scratch_directory_is_made_again)),
        cmocka_unit_test(e4_a_temporary_file_that_cannot_be_opened_is_the_nodes),
        cmocka_unit_test(a8_the_last_descriptors_are_for_writes),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
