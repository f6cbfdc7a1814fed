/* SPDX-License-Identifier: MIT */
/* Transactions of several requests, from a private database to their entries. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "core/base/conn_settings.h"
#include "core/db/engine/internal.h"
#include "core/db/engine/private.h"
#include "core/db/engine/step_list.h"
#include "tests/lib/unit_tiers.h"

enum { LEADER, BATCHES, ALONE, NODES, OPEN = 4, STEPS = 6, MAX_STEPS = 400000 };

struct open {
    struct db_private *db;
    struct db_stmt stmts[STEPS + 1];
    struct db_step steps[STEPS];
    size_t n;
};

struct fixture {
    struct db *nodes[NODES];
    struct db_reader *reader;
    struct db_privates *privates;
    struct rand rand;
    uint64_t index;
    unsigned verdicts[VERDICT_UNKNOWN + 1];
};

#define COUNT(n)                                                                         \
    "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT " #n ") "

static const char *const anything[] = {
    "SELECT count(*), sum(v) FROM a",
    "SELECT * FROM b ORDER BY id DESC LIMIT 2",
    "SELECT random(), changes(), total_changes(), last_insert_rowid()",
    "SELECT count(*) FROM f('x')",
    "SELECT abs(-9223372036854775807 - count(*) % 2) FROM a",
    COUNT(15000) "SELECT count(*) FROM n, (SELECT max(id) FROM b)",
    "INSERT INTO a(v) VALUES(random() % 50)",
    "INSERT INTO a(v) VALUES(1), (2), (3)",
    "INSERT OR FAIL INTO a(v) VALUES(random() % 50), (random() % 50)",
    "INSERT OR ROLLBACK INTO a(v) VALUES(random() % 50)",
    "INSERT INTO b(a) SELECT max(id) FROM a",
    "INSERT INTO f VALUES('x y')",
    "UPDATE a SET v = v + 100 WHERE id % 3 = 0",
    "UPDATE b SET a = abs(-9223372036854775807 - id % 2)",
    "DELETE FROM a WHERE v % 2",
    "DELETE FROM b WHERE id % 2",
    "SAVEPOINT s",
    "ROLLBACK TO s",
    "CREATE INDEX by_a ON b(a)",
    "DROP INDEX by_a",
    "PRAGMA reverse_unordered_selects=1",
    "SELECT sqlite_version(), * FROM pragma_page_count",
    "nonsense"};

static struct db_stmt stmt_of(const char *sql)
{
    return (struct db_stmt){.sql = sql, .sql_len = strlen(sql)};
}

static struct db_stmt any(struct fixture *f)
{
    return stmt_of(anything[rand_u64(&f->rand) % (sizeof anything / sizeof *anything)]);
}

/* On all nodes, which have to come to the same. */
static void apply(struct fixture *f, const struct db_request *req)
{
    const struct db_context ctx = {.index = ++f->index,
                                   .seed = rand_u64(&f->rand),
                                   .max_steps = MAX_STEPS,
                                   .max_pages = 1000,
                                   .rules = DB_RULES};
    struct why why = {0};

    for (int i = 0; i < NODES; i++) {
        if (db_apply(f->nodes[i], &ctx, req, NULL, &why)) fail_msg("%s", why.text);
        if (i != BATCHES) assert_int_equal(db_commit(f->nodes[i], &why), ERR_OK);
        assert_int_equal(db_effect_hash(f->nodes[i], NULL),
                         db_effect_hash(f->nodes[LEADER], NULL));
    }
    if (req->told) f->verdicts[db_verdict(f->nodes[LEADER])]++;
}

static void write_alone(struct fixture *f, struct db_stmt s)
{
    uint64_t settings =
        conn_settings_with(CONN_SETTINGS_NEW, CONN_FOREIGN_KEYS, (int)(f->index / 3 % 2));

    apply(f, &(struct db_request){.stmts = &s, .n = 1, .conn_settings = settings});
}

static int setup(void **state)
{
    struct fixture *f = *state = calloc(1, sizeof *f);
    const struct db_options o = {.scratch_dir = "."};

    for (int i = 0; i < NODES; i++)
        assert_int_equal(db_open(&f->nodes[i], &o, NULL), ERR_OK);
    f->nodes[ALONE]->never_share = true;
    assert_int_equal(db_reader_open(f->nodes[LEADER], &f->reader, NULL), ERR_OK);
    f->privates = private_all_new(f->nodes[LEADER], 64 << 20);
    rand_init(&f->rand, 14);
    write_alone(f, stmt_of("CREATE TABLE a(id INTEGER PRIMARY KEY, v UNIQUE);"
                           "CREATE TABLE b(id INTEGER PRIMARY KEY AUTOINCREMENT,"
                           " a REFERENCES a ON DELETE CASCADE);"
                           "CREATE VIRTUAL TABLE f USING fts5(x)"));
    return 0;
}

static int teardown(void **state)
{
    struct fixture *f = *state;

    private_all_free(f->privates);
    db_reader_close(f->reader);
    for (int i = 0; i < NODES; i++) db_close(f->nodes[i]);
    free(f);
    return 0;
}

static void end(struct open *t)
{
    private_end(t->db);
    *t = (struct open){0};
}

static void step(struct fixture *f, struct open *t)
{
    struct private_run run = {
        .reader = f->reader, .max_steps = MAX_STEPS, .sink = &db_null_sink};
    struct why why = {0};

    if (!t->db)
        assert_int_equal(private_begin(&t->db, f->privates, f->reader, NULL,
                                       &(struct private_start){0}, &why),
                         ERR_OK);
    t->stmts[t->n] = any(f);
    t->steps[t->n] = (struct db_step){.how = HOW_ROWS | (t->n % 2 ? HOW_WHOLE : 0u),
                                      .seed = rand_u64(&f->rand)};
    if (private_run(t->db, &t->stmts[t->n], &t->steps[t->n], &run, &why) == ERR_OK) {
        t->n += run.counts;
        return;
    }
    assert_non_null(strstr(why.text, "a statement has rolled it back"));
    end(t);
}

static void commit(struct fixture *f, struct open *t, bool with_more, bool as_if_changed)
{
    struct step_list list = {0};

    for (size_t i = 0; i < t->n; i++) step_list_add(&list, i, &t->stmts[i], &t->steps[i]);
    const struct db_told told = {.n = t->n,
                                 .packed = list.bytes.data,
                                 .packed_len = list.bytes.len,
                                 .base = as_if_changed ? 0 : private_base(t->db)};

    t->stmts[t->n] = any(f);
    apply(f, &(struct db_request){.stmts = t->stmts,
                                  .n = t->n + with_more,
                                  .transaction = true,
                                  .told = &told});
    buf_fini(&list.bytes);
    end(t);
}

static void e5_a_commit_does_the_same_alone_and_in_a_batch(void **state)
{
    struct fixture *f = *state;
    struct open all[OPEN] = {0};

    for (int i = 0; i < 6000; i++) {
        struct open *t = &all[rand_u64(&f->rand) % OPEN];
        uint64_t luck = rand_u64(&f->rand) % 8;

        if (luck == 0)
            write_alone(f, any(f));
        else if (t->n == STEPS || (t->db && luck < 3))
            commit(f, t, luck == 1, false);
        else
            step(f, t);
    }
    for (int i = 0; i < OPEN; i++) end(&all[i]);
    assert_true(f->verdicts[VERDICT_COMMITTED] > 100 &&
                f->verdicts[VERDICT_CONFLICT] > 100);
    assert_true(f->verdicts[VERDICT_UNDONE] > 0 && f->verdicts[VERDICT_TOO_LARGE] > 0);
}

static void what_nobody_disturbs_never_conflicts_though_all_runs_again(void **state)
{
    struct fixture *f = *state;
    struct open t = {0};

    for (int i = 0; i < 3000; i++)
        if (t.n == STEPS)
            commit(f, &t, false, true);
        else
            step(f, &t);
    end(&t);
    assert_true(f->verdicts[VERDICT_COMMITTED] > 100);
    assert_int_equal(f->verdicts[VERDICT_CONFLICT], 0);
}

/* One may take 16 MiB here. */
static void the_schema_counts_for_all_and_not_against_one(void **state)
{
    struct fixture *f = *state;
    struct db_private *open[3] = {0};
    struct why why = {0};

    sqlite3_str *all = sqlite3_str_new(NULL);
    for (int i = 0; i < 25; i++)
        sqlite3_str_appendf(all, "CREATE VIEW v%d AS SELECT '%.*c' AS a;", i, 1000000,
                            'x');
    char *views = sqlite3_str_finish(all);
    const struct db_context ctx = {.index = ++f->index, .rules = DB_RULES};
    struct db_stmt s = stmt_of(views);
    assert_int_equal(db_apply(f->nodes[LEADER], &ctx,
                              &(struct db_request){.stmts = &s, .n = 1}, NULL, &why),
                     ERR_OK);
    assert_int_equal(db_commit(f->nodes[LEADER], &why), ERR_OK);
    sqlite3_free(views);
    for (int i = 0; i < 2; i++)
        assert_int_equal(private_begin(&open[i], f->privates, f->reader, NULL,
                                       &(struct private_start){0}, &why),
                         ERR_OK);
    assert_int_equal(private_count(open[0], 4 << 20, &why), ERR_OK);
    assert_int_equal(private_count(open[0], 13 << 20, &why), ERR_TOO_BIG);
    /* Who would find no room does not read it first. */
    uint64_t before = *allowance_allocated();
    assert_int_equal(private_begin(&open[2], f->privates, f->reader, NULL,
                                   &(struct private_start){0}, &why),
                     ERR_BUSY);
    assert_non_null(strstr(why.text, "others take most"));
    assert_true(*allowance_allocated() - before < 1 << 20);
    for (int i = 0; i < 2; i++) private_end(open[i]);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        SOAK(cmocka_unit_test_setup_teardown(
            e5_a_commit_does_the_same_alone_and_in_a_batch, setup, teardown)),
        SOAK(cmocka_unit_test_setup_teardown(
            what_nobody_disturbs_never_conflicts_though_all_runs_again, setup, teardown)),
        cmocka_unit_test_setup_teardown(the_schema_counts_for_all_and_not_against_one,
                                        setup, teardown),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
