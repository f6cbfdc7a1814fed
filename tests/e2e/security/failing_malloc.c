/* SPDX-License-Identifier: MIT */
/* failing_malloc SETUP QUERY: runs the query once for each of its allocations, and fails that
 * one. Prints the first column of each run that returns a row. */
#include <sqlite3.h>
#include <stdio.h>

static sqlite3_mem_methods real;
static long countdown;

static void *failing_malloc(int bytes)
{
    return --countdown == 0 ? NULL : real.xMalloc(bytes);
}

static void *failing_realloc(void *old, int bytes)
{
    return --countdown == 0 ? NULL : real.xRealloc(old, bytes);
}

/* Reads its argument as the decimal and ieee754 extensions do. */
static void eighth_byte(sqlite3_context *context, int argc, sqlite3_value **argv)
{
    (void)argc;
    if (sqlite3_value_bytes(argv[0]) == 8)
        sqlite3_result_int(context,
                           ((const unsigned char *)sqlite3_value_blob(argv[0]))[7]);
}

int main(int argc, char **argv)
{
    sqlite3 *db;

    sqlite3_config(SQLITE_CONFIG_GETMALLOC, &real);
    sqlite3_mem_methods failing = real;

    failing.xMalloc = failing_malloc;
    failing.xRealloc = failing_realloc;
    sqlite3_config(SQLITE_CONFIG_MALLOC, &failing);
    sqlite3_config(SQLITE_CONFIG_LOOKASIDE, 0, 0);
    if (argc != 3 || sqlite3_open(":memory:", &db) ||
        sqlite3_create_function(db, "eighth_byte", 1, SQLITE_UTF8, NULL, eighth_byte,
                                NULL, NULL) ||
        sqlite3_exec(db, argv[1], NULL, NULL, NULL) ||
        sqlite3_exec(db, argv[2], NULL, NULL, NULL))
        return 1;
    for (long nth = 1, left = 0; left <= 0; nth++) {
        sqlite3_stmt *s;

        if (sqlite3_prepare_v2(db, argv[2], -1, &s, NULL)) return 1;
        countdown = nth;
        int rc = sqlite3_step(s);

        left = countdown;
        countdown = 0;
        if (rc == SQLITE_ROW) printf("%s\n", sqlite3_column_text(s, 0));
        sqlite3_finalize(s);
    }
    return sqlite3_close(db);
}
