/* SPDX-License-Identifier: MIT */
/* A file is not refused because looking at its search indexes would take too long. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <cmocka.h>

#include "core/base/clock.h"
#include "core/db/file/internal.h"

static void make_file(char *path)
{
    sqlite3 *s;

    close(mkstemp(path));
    assert_int_equal(sqlite3_open(path, &s), SQLITE_OK);
    assert_int_equal(sqlite3_exec(s,
                                  "CREATE TABLE t(a); INSERT INTO t VALUES('word');"
                                  "CREATE VIRTUAL TABLE four USING fts4(content=t);"
                                  "CREATE VIRTUAL TABLE five USING fts5(a, content=t);"
                                  "CREATE VIRTUAL TABLE boxes USING rtree(id, a, b)",
                                  NULL, NULL, NULL),
                     SQLITE_OK);
    sqlite3_close(s);
}

/* late: more than half of its CPU time is gone. */
static void reindex(bool late, char warning[DB_WARNING_MAX])
{
    const uint64_t minute_ns = 60 * UINT64_C(1000000000);
    const struct db_stop stop = {0};
    char dir[] = ".";
    struct db_reads all = {.scratch_dir = dir};
    struct db_allowance a, *before;
    char path[] = "reindex-XXXXXX";

    make_file(path);
    allowance_reads_init(&all);
    allowance_init(&a, &all);
    allowance_begin_cpu(&a, &stop, 60 * minute_ns);
    if (late) a.cpu_began_ns -= 40 * minute_ns;
    before = allowance_enter(&a);
    assert_int_equal(dbfile_reindex(path, NULL, dir, &a, NULL, warning, NULL, NULL),
                     ERR_OK);
    allowance_end(&a);
    allowance_leave(before);
    allowance_fini(&a);
    allowance_reads_fini(&all);
    unlink(path);
}

static void search_indexes_for_which_no_time_is_left_are_named(void **state)
{
    char warning[DB_WARNING_MAX] = "";

    (void)state;
    reindex(false, warning);
    assert_string_equal(warning, "");
    reindex(true, warning);
    assert_non_null(strstr(warning, "a 'rebuild': four, five"));
    assert_null(strstr(warning, "boxes"));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(search_indexes_for_which_no_time_is_left_are_named),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
