/* SPDX-License-Identifier: MIT */
/* Automatic extensions and static parameters. With an argument, what rqlite-run refuses. */
#include <sqlite3.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static sqlite3 *db;

static int print_row(void *context, int n, char **values, char **names)
{
    (void)context, (void)names;
    for (int i = 0; i < n; i++) printf("%s|", values[i]);
    return 0;
}

static void run(const char *sql)
{
    int code = sqlite3_exec(db, sql, print_row, NULL, NULL);

    printf("%d %s\n", code, sqlite3_errmsg(db));
}

static void mine(sqlite3_context *context, int n, sqlite3_value **values)
{
    sqlite3_result_text(context,
                        sqlite3_mprintf("<%s>", sqlite3_value_text(values[n - 1])), -1,
                        sqlite3_free);
}

static int reverse(void *context, int n, const void *a, int m, const void *b)
{
    (void)context;
    return memcmp(b, a, (size_t)(n < m ? n : m));
}

static int extension(sqlite3 *opened)
{
    sqlite3_create_function(opened, "upper", 1, SQLITE_UTF8, NULL, mine, NULL, NULL);
    sqlite3_create_collation(opened, "NOCASE", SQLITE_UTF8, NULL, reverse);
    sqlite3_exec(opened, "PRAGMA recursive_triggers=1", NULL, NULL, NULL);
    return sqlite3_create_function(opened, "mine", 1, SQLITE_UTF8, NULL, mine, NULL,
                                   NULL);
}

static int failing(sqlite3 *opened, char **error)
{
    *error = sqlite3_mprintf("no");
    return opened ? SQLITE_ERROR : SQLITE_OK;
}

static void reopen(const char *name)
{
    sqlite3_close(db);
    printf("%d\n", sqlite3_open(name, &db));
    puts(sqlite3_errmsg(db));
}

static void supported(void)
{
    sqlite3_stmt *insert;
    char buffer[] = "aaa";

    sqlite3_prepare_v2(db, "INSERT INTO t VALUES(?), (?)", -1, &insert, NULL);
    sqlite3_bind_text(insert, 1, buffer, 2, SQLITE_STATIC);
    sqlite3_bind_blob(insert, 2, buffer, 3, SQLITE_TRANSIENT);
    for (buffer[0] = 'x'; buffer[0] <= 'z'; buffer[0]++) {
        sqlite3_step(insert);
        sqlite3_reset(insert);
    }
    sqlite3_finalize(insert);
    run("INSERT INTO t VALUES(upper('q')); SELECT mine(v) FROM t");
    run("SELECT v FROM t ORDER BY v COLLATE NOCASE; PRAGMA recursive_triggers");
    reopen(":memory:");
    run("SELECT mine(1)");
    sqlite3_auto_extension((void (*)(void))failing);
    reopen("app.db");
    printf("%d\n", sqlite3_cancel_auto_extension((void (*)(void))failing));
    reopen("app.db");
    sqlite3_reset_auto_extension();
    reopen("app.db");
    run("SELECT mine(1)");
}

static int anywhere(sqlite3_rtree_geometry *shape, int n, double *box, int *result)
{
    *result = shape && n && box;
    return SQLITE_OK;
}

static void refused(void)
{
    int current, highest;

    sqlite3_create_collation(db, "cc", SQLITE_UTF8, NULL, reverse);
    run("CREATE TABLE c(n TEXT COLLATE cc)");
    run("PRAGMA writable_schema=ON");
    sqlite3_rtree_geometry_callback(db, "anywhere", anywhere, NULL);
    run("CREATE VIRTUAL TABLE r USING rtree(id, a, b); SELECT * FROM r WHERE id MATCH "
        "anywhere(1)");
    sqlite3_exec(
        db,
        "PRAGMA foreign_keys=1; CREATE TABLE k(id INTEGER PRIMARY KEY, p REFERENCES k "
        "DEFERRABLE INITIALLY DEFERRED); BEGIN; INSERT INTO k VALUES(1, 9)",
        NULL, NULL, NULL);
    printf("%d ",
           sqlite3_db_status(db, SQLITE_DBSTATUS_DEFERRED_FKS, &current, &highest, 0));
    puts(sqlite3_errmsg(db));
}

int main(int argc, char **argv)
{
    (void)argv;
    sqlite3_auto_extension((void (*)(void))extension);
    if (sqlite3_open("app.db", &db) ||
        sqlite3_exec(db, "CREATE TABLE t(v)", NULL, NULL, NULL))
        return 1;
    (argc > 1 ? refused : supported)();
    return sqlite3_close(db);
}
