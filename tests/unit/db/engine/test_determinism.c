/* SPDX-License-Identifier: MIT */
/*
 * Replicas come to the same results: in memory or on disk, however entries were batched,
 * with a restart in between.
 */
#include "core/base/rand.h"
#include "core/db/engine/batch_end.h"
#include "core/db/engine/internal.h"
#include "core/db/engine/snapshot.h"
#include "core/db/file/dbfile.h"
#include "tests/lib/unit_tiers.h"
#include "tests/unit/db/engine/db_test.h"
#include "tests/unit/db/engine/mix.h"

static void dump_of(struct fixture *f, char *out, size_t size)
{
    char path[160];
    struct why why = {0};
    snprintf(path, sizeof path, "%s/dump.sql", f->dir);
    if (db_commit(f->db, &why) != ERR_OK) fail_msg("%s", why.text);
    if (dbfile_backup(f->reader, DB_BACKUP_SQL, NULL, path, &why) != ERR_OK)
        fail_msg("%s", why.text);
    FILE *file = fopen(path, "r");
    assert_non_null(file);
    size_t n = fread(out, 1, size - 1, file);
    out[n] = '\0';
    assert_int_not_equal(n, size - 1);
    fclose(file);
    unlink(path);
}

static void random_and_the_clock_are_the_same_everywhere(void **state)
{
    struct fixture f[2];
    char text[2][20000];
    (void)state;
    for (int i = 0; i < 2; i++) {
        fixture_open(&f[i], i == 1, false);
        f[i].commit_late = i == 1;
        execute(&f[i],
                "CREATE TABLE t(id INTEGER PRIMARY KEY, r INT DEFAULT (random()), b BLOB "
                "DEFAULT (randomblob(8)),"
                " ts TEXT DEFAULT CURRENT_TIMESTAMP, d TEXT DEFAULT (date('now')), x)",
                "CREATE TABLE log(at TEXT, r INT, c INT)",
                "CREATE TRIGGER g AFTER INSERT ON t BEGIN INSERT INTO log "
                "VALUES(strftime('%f','now'), random(), changes()); END",
                "CREATE VIEW v AS SELECT datetime('now') AS n, random() AS r", NULL);
        execute(
            &f[i], "INSERT INTO t(x) VALUES(1),(2),(3)",
            "INSERT INTO t(x) VALUES(total_changes())",
            "INSERT INTO t(x) SELECT n FROM v", "INSERT INTO t(x) SELECT r FROM v",
            "INSERT INTO t(x) "
            "VALUES(julianday('now')),(unixepoch()),(last_insert_rowid()),(changes())",
            NULL);
        execute(&f[i], "INSERT INTO t(x) SELECT x FROM t ORDER BY random()",
                "DELETE FROM t WHERE random() % 4 = 0",
                "UPDATE t SET x=abs(random()) % 100 WHERE id % 2", NULL);
        dump_of(&f[i], text[i], sizeof text[i]);
    }
    assert_text(text[0], text[1]);
    assert_true(db_effect_hash(f[0].db, NULL) == db_effect_hash(f[1].db, NULL));
    assert_non_null(strstr(text[0], "'2023-11-14 22:13:20'"));
    for (int i = 0; i < 2; i++) fixture_close(&f[i]);
}

static void one_statement_sees_one_now_and_random_differs_from_row_to_row(void **state)
{
    struct fixture f;
    (void)state;
    fixture_open(&f, false, false);
    execute(&f, "CREATE TABLE t(a, b, c)", NULL);
    execute(
        &f,
        "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i+1 FROM n WHERE i<100)"
        " INSERT INTO t SELECT random(), strftime('%f','now'), hex(randomblob(4)) FROM n",
        NULL);
    assert_text(query(&f,
                      "SELECT count(DISTINCT a), count(DISTINCT b), count(DISTINCT c) > "
                      "95, min(a)<0, max(a)>0 FROM t",
                      NULL),
                "(count(DISTINCT a), count(DISTINCT b), count(DISTINCT c) > 95, "
                "min(a)<0, max(a)>0) [100, 1, 1, 1, 1]");
    execute(&f, "CREATE TABLE u(a)", "INSERT INTO u VALUES(random())",
            "INSERT INTO u VALUES(random())", NULL);
    assert_text(query(&f, "SELECT count(DISTINCT a) FROM u", NULL),
                "(count(DISTINCT a)) [2]");
    assert_text(
        request(&f, "INSERT INTO u VALUES(1)",
                "SELECT length(randomblob(0)), length(randomblob(5)), typeof(random())",
                NULL),
        "id=3 n=1 | (length(randomblob(0)), length(randomblob(5)), typeof(random())) [1, "
        "5, 'integer']");
    fixture_close(&f);
}

static void local_time_is_utc(void **state)
{
    struct fixture f;
    (void)state;
    setenv("TZ", "America/New_York", 1);
    fixture_open(&f, false, false);
    assert_text(
        query(&f,
              "SELECT datetime('2021-07-01 12:00', 'localtime'), datetime('2021-07-01 "
              "12:00', 'utc')",
              NULL),
        "(datetime('2021-07-01 12:00', 'localtime'), datetime('2021-07-01 12:00', 'utc'))"
        " ['2021-07-01 12:00:00', '2021-07-01 12:00:00']");
    fixture_close(&f);
    unsetenv("TZ");
}

static void readers_have_the_real_clock_and_real_random_numbers(void **state)
{
    struct fixture f;
    (void)state;
    fixture_open(&f, false, false);
    assert_text(
        query(&f, "SELECT date('now') > '2024-01-01', random() <> random()", NULL),
        "(date('now') > '2024-01-01', random() <> random()) [1, 1]");
    fixture_close(&f);
}

/* --- batched or not ----------------------------------------------------------------- */

/* Apply the same request to all; every result must be the same. */
static void apply_everywhere(struct fixture *f, size_t n, const struct db_request *req,
                             uint64_t seed, int at)
{
    char first[16000];
    for (size_t i = 0; i < n; i++) {
        const char *text = apply_request(&f[i], req);
        if (i == 0)
            snprintf(first, sizeof first, "%s", text);
        else if (strcmp(first, text) != 0 ||
                 db_effect_hash(f[0].db, NULL) != db_effect_hash(f[i].db, NULL)) {
            for (size_t k = 0; k < req->n; k++)
                fprintf(stderr, "  %s\n", req->stmts[k].sql);
            fail_msg("seed %" PRIu64
                     " request %d, db %zu: \"%s\" instead of \"%s\", effect %d",
                     seed, at, i, text, first,
                     db_effect_hash(f[0].db, NULL) == db_effect_hash(f[i].db, NULL));
        }
    }
}

/* An image in memory. */
struct image {
    uint8_t *pages;
    uint32_t n;
};

static enum err put_image(void *arg, uint32_t first, uint32_t n, const void *data,
                          struct why *why)
{
    struct image *im = arg;

    (void)why;
    assert_int_equal(first, im->n + 1);
    im->n += n;
    im->pages = realloc(im->pages, (size_t)im->n * DB_PAGE);
    assert_non_null(im->pages);
    memcpy(im->pages + (size_t)(first - 1) * DB_PAGE, data, (size_t)n * DB_PAGE);
    return ERR_OK;
}

static enum err read_image(void *arg, uint32_t first, uint32_t n, void *out,
                           struct why *why)
{
    const struct image *im = arg;

    (void)why;
    assert_true(first + n - 1 <= im->n);
    memcpy(out, im->pages + (size_t)(first - 1) * DB_PAGE, (size_t)n * DB_PAGE);
    return ERR_OK;
}

/* Go on as another database that starts from a snapshot of this one, unless it cannot be
 * taken now. */
static void restart(struct fixture *f)
{
    struct db_reader *pinned = NULL;
    struct db_state st;
    struct why why = {0};
    struct fixture fresh;
    struct image image = {0};
    uint32_t changed;

    enum err e = db_capture_begin(f->db, &st, &changed, &why);
    if (e == ERR_BUSY) return;
    if (!e) e = db_snapshot_pin(f->db, &pinned, &why);
    if (!e) e = db_reader_pages(pinned, put_image, &image, &why);
    if (e != ERR_OK) fail_msg("%s", why.text);
    db_reader_close(pinned);
    assert_int_equal(image.n, st.pages);
    fixture_open(&fresh, false, f->foreign_keys);
    db_reader_close(fresh.reader);
    struct db_pages from = {.n = image.n, .read = read_image, .arg = &image};
    if (dbfile_rebuild(fresh.db, &from, &st, &why) != ERR_OK) fail_msg("%s", why.text);
    assert_int_equal(db_reader_open(fresh.db, &fresh.reader, &why), ERR_OK);
    free(image.pages);
    fresh.ctx = f->ctx;
    fresh.commit_late = f->commit_late;
    fixture_close(f);
    *f = fresh;
}

/*
 * 0: in memory, one commit per entry.  1: on disk, commits now and then.  2: every
 * statement by itself. 3: started anew from a snapshot every now and then.
 */
static void mix(uint64_t seed, int requests)
{
    struct fixture f[4];
    static char text[2][1 << 21];
    struct rand r;

    rand_init(&r, seed);
    bool foreign_keys = rand_below(&r, 2);
    bool plain_only = rand_below(&r, 3) == 0;
    for (int i = 0; i < 4; i++) {
        fixture_open(&f[i], i == 1, foreign_keys);
        f[i].commit_late = i == 1 || i == 3;
        setup_mix(&f[i]);
    }
    f[2].db->never_share = true;
    db_batch_expect_end(f[0].db, seed % 2); /* it commits after each entry */
    for (int at = 0; at < requests; at++) {
        struct db_stmt stmts[6];
        struct db_request req = {.stmts = stmts};
        req.n = random_stmts(&r, stmts, 6, plain_only);
        req.transaction = rand_below(&r, 4) == 0;
        req.rows = rand_below(&r, 3) == 0;
        if (rand_below(&r, 5) == 0) req.max_steps = 1 + rand_below(&r, 5000);
        uint32_t pages = rand_below(&r, 4) ? 100 : 1 + rand_below(&r, 4);
        for (int i = 0; i < 4; i++) f[i].ctx.max_pages = pages;
        apply_everywhere(f, 4, &req, seed, at);
        if (rand_below(&r, 10) == 0) assert_int_equal(db_commit(f[1].db, NULL), ERR_OK);
        if (rand_below(&r, 20) == 0) restart(&f[3]);
    }
    for (int i = 0; i < 4; i++) {
        dump_of(&f[i], text[i > 0], sizeof text[0]);
        if (i > 0) assert_text(text[0], text[1]);
        const char *checked = query(&f[i], "PRAGMA integrity_check", NULL);
        if (strcmp(checked, "(integrity_check) ['ok']") != 0)
            fail_msg("seed %" PRIu64 ", db %d: %s", seed, i, checked);
    }
    for (int i = 0; i < 4; i++) fixture_close(&f[i]);
}

static void batches_do_not_change_any_result(void **state)
{
    const char *one = getenv("DB_SEED"), *many = getenv("DB_SEEDS");
    uint64_t n = many ? strtoull(many, NULL, 0) : 16;
    (void)state;
    if (one) mix(strtoull(one, NULL, 0), 150);
    for (uint64_t seed = 1; !one && seed <= n; seed++) mix(seed, 150);
}

/* Or else a node that was started in between would write to another table. */
static void what_is_made_in_temp_ends_with_its_entry(void **state)
{
    struct fixture f;
    (void)state;
    fixture_open(&f, false, false);
    execute(&f, "CREATE TABLE t(a)", NULL);
    execute(&f, "CREATE TABLE temp.t(a)", NULL);
    execute(&f, "INSERT INTO t VALUES(7)", NULL);
    assert_text(query(&f, "SELECT a FROM t", NULL), "(a) [7]");
    fixture_close(&f);
}

#define FIND                                                                             \
    "INSERT INTO found(a, b) SELECT o.id, c.id FROM o JOIN c ON c.r=o.r LIMIT 3 "        \
    "RETURNING *"

/* SQLite keeps in memory how many rows it believes there are, and more.  Does a node that was
 * started just now find the same rows in the same order as one that was not? */
static bool finds_the_same_after_a_restart(const char *const asked[3])
{
    struct fixture f[2];
    char *answers[2];
    bool same;

    for (int k = 0; k < 2; k++) {
        fixture_open(&f[k], false, false);
        execute(&f[k], "CREATE TABLE c(id INTEGER PRIMARY KEY, r)",
                "CREATE TABLE o(id INTEGER PRIMARY KEY, no UNIQUE, r)",
                "CREATE TABLE found(a, b)",
                "WITH RECURSIVE n(i) AS (VALUES(1) UNION ALL SELECT i+1 FROM n WHERE "
                "i<500) INSERT INTO c SELECT i, i%250 FROM n",
                "INSERT INTO o SELECT id, id, 101-id FROM c WHERE id<=100",
                "PRAGMA optimize", "UPDATE c SET r=1 WHERE id=1", NULL);
        execute(&f[k], asked[0], NULL);
        execute(&f[k], asked[1], NULL);
        execute(&f[k], asked[2], NULL);
        if (k == 1) restart(&f[k]);
        answers[k] = strdup(execute(&f[k], asked[2], FIND, NULL));
    }
    same = strcmp(answers[0], answers[1]) == 0 &&
           db_effect_hash(f[0].db, NULL) == db_effect_hash(f[1].db, NULL);
    for (int k = 0; k < 2; k++) {
        free(answers[k]);
        fixture_close(&f[k]);
    }
    return same;
}

static void e5_no_plan_follows_from_what_was_asked_before(void **state)
{
    static const char *const cases[][3] = {
        {"CREATE INDEX i ON o(r) USING BTREE", "", FIND},
        {"CREATE INDEX i ON o(r), o(no)", "INSERT INTO found VALUES(0, 0)", FIND},
        {"EXPLAIN CREATE INDEX i ON o(r)", FIND, FIND},
        {"INSERT INTO sqlite_stat1 VALUES('o', NULL, '100000')", "", FIND},
        {"ALTER TABLE o RENAME TO old", "UPDATE c SET r=1 WHERE id=1",
         "CREATE TABLE o(id INTEGER PRIMARY KEY, no UNIQUE, r);"
         "INSERT INTO o VALUES(1, 1, 3), (2, 2, 2), (3, 3, 1)"},
        {"CREATE TABLE s(a INTEGER PRIMARY KEY AUTOINCREMENT)", "",
         "INSERT INTO found(a) SELECT name FROM pragma_table_list RETURNING a"},
        {"CREATE VIEW v AS SELECT * FROM json_each; SELECT * FROM v",
         "CREATE TABLE json_each(q); INSERT INTO json_each VALUES(5)",
         "INSERT INTO found(a) SELECT q FROM v RETURNING a"},
        {"CREATE VIEW v AS SELECT * FROM json_each; SELECT * FROM v",
         "CREATE TABLE json_each(q); INSERT INTO json_each VALUES(5)",
         "CREATE TABLE x AS SELECT q FROM v"},
    };

    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++)
        if (!finds_the_same_after_a_restart(cases[i])) fail_msg("%s", cases[i][0]);
}

static void an_explain_does_not_say_where_things_lie_in_memory(void **state)
{
    struct fixture f[2];
    char *answers[2];

    (void)state;
    for (int k = 0; k < 2; k++) {
        fixture_open(&f[k], false, false);
        execute(&f[k], "CREATE TABLE t(a UNIQUE)",
                "CREATE VIRTUAL TABLE ft USING fts5(x)", "ANALYZE", NULL);
        answers[k] = strdup(request(&f[k], "EXPLAIN ANALYZE", "EXPLAIN SELECT * FROM ft",
                                    "EXPLAIN INSERT INTO ft VALUES(1)",
                                    "EXPLAIN PRAGMA integrity_check", NULL));
    }
    assert_text(answers[0], answers[1]);
    assert_non_null(strstr(answers[0], "'vtab:fts5'"));
    for (int k = 0; k < 2; k++) {
        free(answers[k]);
        fixture_close(&f[k]);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(what_is_made_in_temp_ends_with_its_entry),
        cmocka_unit_test(random_and_the_clock_are_the_same_everywhere),
        cmocka_unit_test(one_statement_sees_one_now_and_random_differs_from_row_to_row),
        cmocka_unit_test(local_time_is_utc),
        cmocka_unit_test(readers_have_the_real_clock_and_real_random_numbers),
        EXHAUSTIVE(cmocka_unit_test(batches_do_not_change_any_result)),
        cmocka_unit_test(an_explain_does_not_say_where_things_lie_in_memory),
        cmocka_unit_test(e5_no_plan_follows_from_what_was_asked_before),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
