/* SPDX-License-Identifier: MIT */
/* Work on a whole schema grows with the number of its tables, and not with its square. */
#include "core/db/engine/internal.h"
#include "core/db/engine/snapshot.h"
#include "core/db/file/internal.h"
#include "tests/unit/db/engine/db_test.h"

enum { FEW = 40, TIMES = 10, MAX_GROWTH = 12 };

static uint64_t vm_steps; /* of all connections */

static int count_steps(unsigned event, void *arg, void *statement, void *elapsed)
{
    (void)event, (void)arg, (void)elapsed;
    vm_steps += (uint64_t)sqlite3_stmt_status(statement, SQLITE_STMTSTATUS_VM_STEP, 1);
    return 0;
}

static int trace(sqlite3 *sqlite, char **error, const void *api)
{
    (void)error, (void)api;
    return sqlite3_trace_v2(sqlite, SQLITE_TRACE_PROFILE, count_steps, NULL);
}

static int trace_all(void **state)
{
    struct fixture f;

    (void)state;
    fixture_open(&f, false,
                 false); /* the engine configures SQLite before its first use */
    fixture_close(&f);
    return sqlite3_auto_extension((void (*)(void))trace);
}

/* Each %d of the pattern, at most three, is the table's number. */
static char *schema_of(const char *pattern, int tables)
{
    sqlite3_str *sql = sqlite3_str_new(NULL);

    for (int i = 0; i < tables; i++) sqlite3_str_appendf(sql, pattern, i, i, i);
    return sqlite3_str_finish(sql);
}

static uint64_t steps_of_load(char *schema)
{
    char path[] = "./wide-XXXXXX";
    struct why why = {0};
    sqlite3 *s;

    close(mkstemp(path));
    assert_int_equal(sqlite3_open(path, &s), SQLITE_OK);
    assert_int_equal(sqlite3_exec(s, "BEGIN", NULL, NULL, NULL), SQLITE_OK);
    assert_int_equal(sqlite3_exec(s, schema, NULL, NULL, NULL), SQLITE_OK);
    assert_int_equal(sqlite3_exec(s, "COMMIT", NULL, NULL, NULL), SQLITE_OK);
    sqlite3_close(s);
    sqlite3_free(schema);
    vm_steps = 0;
    if (dbfile_check(path, NULL, 0, NULL, NULL, NULL, NULL, &why))
        fail_msg("%s", why.text);
    unlink(path);
    return vm_steps;
}

static uint64_t steps_of_upgrade(char *schema)
{
    struct fixture f;

    fixture_open(&f, false, false);
    execute(&f, schema, NULL);
    sqlite3_free(schema);
    assert_int_equal(db_commit(f.db, NULL), ERR_OK);
    f.db->indexes_by = 0;
    vm_steps = 0;
    db_renew_indexes(f.db);
    uint64_t steps = vm_steps;

    fixture_close(&f);
    return steps;
}

static void assert_linear(uint64_t (*steps_of)(char *schema), const char *pattern)
{
    uint64_t few = steps_of(schema_of(pattern, FEW));

    assert_in_range(steps_of(schema_of(pattern, FEW * TIMES)), few + 1, few * MAX_GROWTH);
}

static void a_load_reads_the_schema_a_fixed_number_of_times(void **state)
{
    (void)state;
    assert_linear(steps_of_load,
                  "CREATE TABLE t%d(a); CREATE INDEX i%d ON t%d(lower(a));");
    assert_linear(steps_of_load,
                  "CREATE TABLE t%d(a); CREATE INDEX i%d ON t%d(a) WHERE a LIKE 'x';");
    assert_linear(steps_of_load, "CREATE VIRTUAL TABLE f%d USING fts5(a, content='');");
}

static void so_does_an_upgrade(void **state)
{
    (void)state;
    assert_linear(steps_of_upgrade,
                  "CREATE TABLE t%d(a); CREATE INDEX i%d ON t%d(unicode(a)) WHERE a;");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_load_reads_the_schema_a_fixed_number_of_times),
        cmocka_unit_test(so_does_an_upgrade),
    };

    return cmocka_run_group_tests(tests, trace_all, NULL);
}
