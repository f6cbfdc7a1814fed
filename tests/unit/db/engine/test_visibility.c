/* SPDX-License-Identifier: MIT */
/* A commit becomes visible to readers and to new transactions at one moment. */
#include <pthread.h>
#include <sched.h>

#include "core/db/engine/internal.h"
#include "core/db/engine/private.h"
#include "tests/unit/db/engine/db_test.h"

static const struct db_stmt READ = {.sql = "SELECT v FROM c", .sql_len = 15};

static struct fixture f;
static struct db_privates *privates;

struct value_sink {
    struct row_sink base; /* first */
    int64_t value;
};

static bool keep_value(struct row_sink *s, const struct db_value *v, size_t n)
{
    ((struct value_sink *)s)->value = v[n - 1].u.i;
    return true;
}

/* Reads alone, then in a new transaction. Returns the value, or -1 if the second is another. */
static int64_t read_both_ways(void)
{
    struct row_sink_ops ops = *db_null_sink.ops;
    struct value_sink alone = {{.ops = &ops}, -1}, inside = {{.ops = &ops}, -2};
    struct private_run run = {.reader = f.reader, .sink = &inside.base};
    struct db_private *p;
    struct why why = {0};

    ops.row = keep_value;
    CHECK(!db_reader_query(f.reader, &(struct db_request){.stmts = &READ, .n = 1}, NULL,
                           &alone.base, &why));
    CHECK(!private_begin(&p, privates, f.reader, NULL, &(struct private_start){0}, &why));
    CHECK(!private_run(p, &READ, &(struct db_step){.how = HOW_ROWS}, &run, &why));
    private_end(p);
    return alone.value == inside.value ? alone.value : -1;
}

static void apply(const char *sql, bool transaction)
{
    const struct db_stmt stmt = {.sql = sql, .sql_len = strlen(sql)};
    const struct db_request req = {.stmts = &stmt, .n = 1, .transaction = transaction};

    f.ctx.index++;
    assert_int_equal(db_apply(f.db, &f.ctx, &req, NULL, NULL), ERR_OK);
}

static int64_t seen;

static void look(sqlite3_context *ctx, int argc, sqlite3_value **argv)
{
    (void)ctx, (void)argc, (void)argv;
    seen = read_both_ways();
}

static int setup(void **state)
{
    fixture_open(&f, *state != NULL, false);
    privates = private_all_new(f.db, 64 << 20);
    apply("CREATE TABLE c(v); INSERT INTO c VALUES(0)", false);
    assert_int_equal(db_commit(f.db, NULL), ERR_OK);
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    private_all_free(privates);
    fixture_close(&f);
    return 0;
}

static void commits_are_visible_before_their_run_of_entries_ends(void **state)
{
    (void)state;
    sqlite3_create_function(f.db->w->sqlite, "look", 0, SQLITE_UTF8, NULL, look, NULL,
                            NULL);
    apply("UPDATE c SET v = 1", false); /* in a batch, which the next entry ends */
    assert_int_equal(read_both_ways(), 0);
    apply("CREATE TABLE a AS SELECT look()", false);
    assert_int_equal(seen, 1);
    apply("CREATE TABLE b(x); UPDATE c SET v = 2; SELECT look()", false);
    assert_int_equal(seen, 2);
    apply("BEGIN; DROP TABLE c; CREATE TABLE c AS SELECT 3 v; COMMIT; SELECT look()",
          false);
    assert_int_equal(seen, 3);
    apply("DROP TABLE b; UPDATE c SET v = 4; SELECT look()", true);
    assert_int_equal(seen, 3);
    assert_int_equal(read_both_ways(), 4);
}

static pthread_t client;
static atomic_int client_id;

static void *run_client(void *arg)
{
    atomic_store(&client_id, gettid());
    seen = read_both_ways();
    return arg;
}

static bool client_has_ended_or_blocks(void)
{
    char path[64], state = 'S';

    snprintf(path, sizeof path, "/proc/self/task/%d/stat", atomic_load(&client_id));
    FILE *stat = fopen(path, "r");

    if (!stat) return true;
    (void)!fscanf(stat, "%*d (%*[^)]) %c", &state);
    fclose(stat);
    return state == 'S';
}

/* SQLite calls it on the apply thread, when other connections see the commit already. */
static int hold_after_commit(void *arg, sqlite3 *sqlite, const char *schema, int frames)
{
    (void)arg, (void)sqlite, (void)schema, (void)frames;
    atomic_store(&client_id, 0);
    CHECK(pthread_create(&client, NULL, run_client, NULL) == 0);
    while (!atomic_load(&client_id) || !client_has_ended_or_blocks()) sched_yield();
    return SQLITE_OK;
}

static void a_transaction_that_begins_during_a_commit_sees_it(void **state)
{
    (void)state;
    sqlite3_wal_hook(f.db->w->sqlite, hold_after_commit, NULL);
    apply("UPDATE c SET v = 1", false);
    assert_int_equal(db_commit(f.db, NULL), ERR_OK);
    pthread_join(client, NULL);
    assert_int_equal(seen, 1);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(
            commits_are_visible_before_their_run_of_entries_ends, setup, teardown),
        cmocka_unit_test_setup_teardown(a_transaction_that_begins_during_a_commit_sees_it,
                                        setup, teardown),
        cmocka_unit_test_prestate_setup_teardown(
            a_transaction_that_begins_during_a_commit_sees_it, setup, teardown, &f),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
