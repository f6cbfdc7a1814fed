/* SPDX-License-Identifier: MIT */
/* Replicas hold the same statements, and a STOP leaves the same state whenever it arrives [E9]. */
#include "core/base/conn_settings.h"
#include "core/db/engine/internal.h"
#include "core/fsm/apply/recorder.h"
#include "tests/lib/unit_tiers.h"
#include "tests/unit/db/engine/mix.h"

#define SERIES(n) "WITH n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT " #n ") "

enum arrival { WHILE_RUNNING, WHEN_FINISHED, BEFORE_START };
enum { REPLICAS = 6, STATEMENTS = 6, VERDICTS_MAX = 64 };

struct replica {
    struct fixture f;
    struct verdict_table table;
    struct recorder recorder;
    enum arrival arrival;
    size_t n_read;
};

static struct replica replicas[REPLICAS]; /* the first one leads */
static struct verdict verdicts[VERDICTS_MAX];
static size_t n_verdicts, n_stops;
static struct rand dice;

static const char *const long_statements[] = {
    SERIES(300) "INSERT INTO r(v) SELECT i FROM n RETURNING id, zeroblob(300)",
    SERIES(200) "INSERT OR FAIL INTO s SELECT 1000 + i % 150, i FROM n",
    SERIES(50) "INSERT INTO ft SELECT 'some words ' || i FROM n",
    SERIES(500) "SELECT i, zeroblob(200) FROM n",
    SERIES(500) "SELECT i FROM n, pragma_page_count",
    "SELECT sqlite_version()",
    "CREATE TABLE copy AS " SERIES(300) "SELECT * FROM n",
    "CREATE TEMP TABLE scratch AS " SERIES(300) "SELECT * FROM n",
    "ALTER TABLE copy ADD COLUMN j DEFAULT 1 CHECK (j > 0)",
    "CREATE INDEX copy_i ON copy(i)",
    "UPDATE copy SET i = i + changes()",
    "DROP TABLE copy",
    "DELETE FROM r WHERE id % 8",
    "REINDEX"};

static void read_verdict(struct replica *r)
{
    assert_int_equal(verdict_table_record(&r->table, 0, verdicts[r->n_read++]), ERR_OK);
}

static void on_hold(void *arg)
{
    struct replica *r = arg;
    struct held_statement h;

    (void)verdict_table_look(&r->table, &h, NULL);
    if (!verdict_table_is_pending(&r->table) ||
        (r->arrival == WHEN_FINISHED && !h.finished))
        return;
    if (r == replicas) {
        uint32_t delay = (uint32_t)rand_below(&dice, 5);
        uint32_t stop = (h.statement + delay) | (h.index % 3 ? 0 : VERDICT_TIMEOUT);

        verdicts[n_verdicts++] =
            (struct verdict){h.index, h.statement, delay < 2 ? stop : 0};
        n_stops += delay < 2;
    }
    if (r->n_read == n_verdicts || verdicts[r->n_read].statement != h.statement)
        fail_msg("replica %td alone holds %s", r - replicas, h.sql);
    read_verdict(r);
}

static void apply(struct replica *r, const struct db_request *req)
{
    struct why why = {0};

    r->n_read = 0;
    while (r->arrival == BEFORE_START && r->n_read < n_verdicts) read_verdict(r);
    r->f.ctx.seed = ++r->f.ctx.index;
    fixture_clear(&r->f);
    recorder_fini(&r->recorder);
    recorder_init(&r->recorder, &r->f.sink.base);
    if (db_apply(r->f.db, &r->f.ctx, req, &r->recorder.sink, &why))
        fail_msg("%s", why.text);
    verdict_table_release(&r->table);
    if (r != replicas) assert_text(fixture_text(&r->f), fixture_text(&replicas->f));
    assert_int_equal(r->n_read, n_verdicts);
}

static void assert_same_state(struct replica *a, struct replica *b)
{
    const struct buf *x = &a->recorder.kept.out, *y = &b->recorder.kept.out;

    assert_int_equal(db_effect_hash(a->f.db, NULL), db_effect_hash(b->f.db, NULL));
    assert_int_equal(db_changed_index(a->f.db), db_changed_index(b->f.db));
    assert_int_equal(a->recorder.too_large, b->recorder.too_large);
    assert_int_equal(x->len, y->len);
    if (x->len > 0) assert_memory_equal(x->data, y->data, x->len);
}

static void apply_random_request(void)
{
    enum { LONG = sizeof long_statements / sizeof *long_statements };
    struct db_stmt stmts[STATEMENTS];
    struct db_request req = {.stmts = stmts,
                             .n = random_stmts(&dice, stmts, STATEMENTS, false)};
    const char *sql = long_statements[rand_below(&dice, LONG)];
    char script[2000] = "";

    if (rand_below(&dice, 2))
        stmts[rand_below(&dice, req.n)] =
            (struct db_stmt){.sql = sql, .sql_len = strlen(sql)};
    req.transaction = rand_below(&dice, 4) == 0;
    req.rows = rand_below(&dice, 2);
    req.noparse = rand_below(&dice, 8) == 0;
    if (rand_below(&dice, 4) == 0) req.conn_settings = CONN_SETTINGS_NEW | CONN_STATEFUL;
    if (rand_below(&dice, 8) == 0) {
        for (size_t i = 0; i < req.n; i++) strcat(strcat(script, stmts[i].sql), "\n;");
        stmts[0] = (struct db_stmt){.sql = script, .sql_len = strlen(script)};
        req = (struct db_request){.stmts = stmts, .n = 1, .script = true};
    }
    n_verdicts = 0;
    for (struct replica *r = replicas; r < replicas + REPLICAS; r++) {
        apply(r, &req);
        assert_same_state(r, replicas);
        if (rand_below(&dice, 3) == 0) assert_int_equal(db_commit(r->f.db, NULL), ERR_OK);
    }
}

static int hash_rows(void *db, int n, char **table, char **columns)
{
    (void)n, (void)columns;
    return db_effect_table(db, table[0]);
}

static void run_seed(uint64_t seed)
{
    print_message("DB_SEED=%" PRIu64 "\n", seed);
    rand_init(&dice, seed);
    for (size_t i = 0; i < REPLICAS; i++) {
        struct replica *r = &replicas[i];

        fixture_open(&r->f, false, seed % 2);
        setup_mix(&r->f);
        r->arrival = (enum arrival)(i % 3);
        r->f.db->never_share = i % 2;
        r->f.ctx.max_steps = DB_MAX_STEPS;
        r->f.ctx.verdicts = &r->table;
        verdict_table_init(&r->table, 0);
        r->table.gate_steps = 200u << seed % 6;
        r->table.on_hold = on_hold;
        r->table.arg = r;
        recorder_init(&r->recorder, NULL);
    }
    for (int i = 0; i < 150; i++) apply_random_request();
    for (struct replica *r = replicas; r < replicas + REPLICAS; r++) {
        assert_int_equal(db_commit(r->f.db, NULL), ERR_OK);
        assert_int_equal(db_effect_vacuumed(r->f.db), SQLITE_OK);
        assert_int_equal(
            sqlite3_exec(r->f.db->w->sqlite,
                         "SELECT name FROM sqlite_schema WHERE type='table' AND rootpage",
                         hash_rows, r->f.db, NULL),
            SQLITE_OK);
        assert_int_equal(r->f.db->effect.entry, replicas->f.db->effect.entry);
        assert_int_equal(db_bytes(r->f.db), db_bytes(replicas->f.db));
        assert_text(query(&r->f, "PRAGMA integrity_check", NULL),
                    "(integrity_check) ['ok']");
    }
    for (struct replica *r = replicas; r < replicas + REPLICAS; r++) {
        recorder_fini(&r->recorder);
        fixture_close(&r->f);
        verdict_table_fini(&r->table);
    }
}

static void a_stop_has_one_effect_whenever_it_arrives(void **state)
{
    const char *first = getenv("DB_SEED"), *count = getenv("DB_SEEDS");
    uint64_t seed = first ? strtoull(first, NULL, 0) : 1;

    (void)state;
    for (uint64_t n = count ? strtoull(count, NULL, 0) : 6; n > 0; n--) run_seed(seed++);
    assert_true(n_stops > 0);
}

/* The STOP of the held entry may be hidden in the snapshot. */
static void a_verdict_after_a_snapshot_releases_no_earlier_entry(void **state)
{
    struct verdict_table t;

    (void)state;
    verdict_table_init(&t, 0);
    verdict_table_begin_restore(&t, 10);
    assert_int_equal(verdict_table_record(&t, 12, (struct verdict){11, 1, 0}), ERR_OK);
    assert_int_equal(verdict_table_poll(&t, &(struct verdict){5, 1, 0}),
                     VERDICT_UNREACHABLE);
    verdict_table_end_restore(&t);
    assert_int_equal(verdict_table_poll(&t, &(struct verdict){11, 1, 0}),
                     VERDICT_DECIDED);
    verdict_table_fini(&t);
}

static void stop_the_first_statement(void *table)
{
    assert_int_equal(verdict_table_record(table, 0, (struct verdict){100, 1, 1}), ERR_OK);
}

static void a_replica_that_ran_past_a_stop_abandons_the_entry(void **state)
{
    static const char sql[] =
        "BEGIN; CREATE TABLE t(i);" SERIES(9000) "INSERT INTO t SELECT i FROM n; COMMIT";
    struct fixture *f = *state;
    struct verdict_table t;

    verdict_table_init(&t, 0);
    t.gate_steps = 50000;
    t.on_hold = stop_the_first_statement;
    t.arg = f->ctx.verdicts = &t;
    f->ctx.index = 100;
    assert_int_equal(db_apply_script(f->db, &f->ctx, sql, sizeof sql - 1, NULL, NULL),
                     ERR_CLOSED);
    assert_text(query(f, "SELECT count(*) n FROM sqlite_schema", NULL), "(n) [0]");
    verdict_table_fini(&t);
}

static void allow_without_delay(void *table)
{
    struct held_statement h;

    (void)verdict_table_look(table, &h, NULL);
    assert_false(h.slow_undo);
    assert_int_equal(
        verdict_table_record(table, 0, (struct verdict){h.index, h.statement, 0}),
        ERR_OK);
}

static void a_stop_stays_in_a_queued_request_that_was_resumed(void **state)
{
    static const char sql[] = SERIES(2000) "INSERT INTO t SELECT i FROM n";
    const struct db_stmt rest = {.sql = sql, .sql_len = sizeof sql - 1};
    struct db_stmt stmts[] = {rest, rest, rest};
    struct fixture *f = *state;
    struct verdict_table t;

    execute(f, "CREATE TABLE t(i)", NULL);
    verdict_table_init(&t, 0);
    t.gate_steps = 5000;
    t.on_hold = allow_without_delay;
    t.arg = f->ctx.verdicts = &t;
    stmts[2].first = true;
    assert_int_equal(db_apply(f->db, &f->ctx,
                              &(struct db_request){.stmts = stmts, .n = 3}, NULL, NULL),
                     ERR_OK);
    assert_true(f->db->batch);
    assert_int_equal(t.decided.statement, 3);
    verdict_table_fini(&t);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        EXHAUSTIVE(cmocka_unit_test(a_stop_has_one_effect_whenever_it_arrives)),
        cmocka_unit_test_setup_teardown(a_replica_that_ran_past_a_stop_abandons_the_entry,
                                        fixture_setup, fixture_teardown),
        cmocka_unit_test_setup_teardown(a_stop_stays_in_a_queued_request_that_was_resumed,
                                        fixture_setup, fixture_teardown),
        cmocka_unit_test(a_verdict_after_a_snapshot_releases_no_earlier_entry)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
