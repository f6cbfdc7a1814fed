/* SPDX-License-Identifier: MIT */
/* Calls that Python does not make. With an argument, those that rqlite-run refuses. */
#define SQLITE_ENABLE_SESSION
#include <pthread.h>
#include <sqlite3.h>
#include <stdio.h>

static sqlite3 *db;

static void show(int code)
{
    printf("%d %s\n", code, sqlite3_errmsg(db));
}

static int run(const char *sql)
{
    return sqlite3_exec(db, sql, NULL, NULL, NULL);
}

static void identity(sqlite3_context *context, int n, sqlite3_value **values)
{
    sqlite3_result_value(context, values[n - 1]);
}

static int veto(void *context)
{
    return !context;
}

static void *share_connection(void *context)
{
    for (int i = 0; i < 5; i++)
        run("INSERT INTO t SELECT pure(1); UPDATE t SET v = impure(v); SELECT * FROM t");
    return context;
}

static void statements(void)
{
    sqlite3_stmt *s;
    const void *tail;

    show(sqlite3_prepare16_v2(
        db, u"INSERT INTO t VALUES(?), (?), (?), (2.5), (NULL), (7);x\U0001F600", -1, &s,
        &tail));
    printf("%d\n", *(const short *)tail);
    show(sqlite3_bind_text16(s, 1, u"12\u00e9", -1, SQLITE_STATIC));
    show(sqlite3_bind_text(s, 2, sqlite3_mprintf("owned"), -1, sqlite3_free));
    show(sqlite3_bind_zeroblob(s, 3, 4));
    show(sqlite3_bind_int(s, 4, 0));
    show(sqlite3_step(s));
    show(sqlite3_finalize(s));
    show(sqlite3_prepare_v2(db, "SELECT v FROM t", -1, &s, NULL));
    while (sqlite3_step(s) == SQLITE_ROW) {
        const char *text = (const char *)sqlite3_column_text(s, 0);

        printf("%s %d %d %g %d\n", text ? text : "NULL", sqlite3_column_bytes(s, 0),
               sqlite3_column_int(s, 0), sqlite3_column_double(s, 0),
               sqlite3_stmt_busy(s));
    }
    show(sqlite3_close(db));
    while ((s = sqlite3_next_stmt(db, NULL))) sqlite3_finalize(s);
}

static void supported(void)
{
    pthread_t threads[3];
    char **table;
    int rows, columns;

    statements();
    sqlite3_create_function(db, "pure", 1, SQLITE_UTF8 | SQLITE_DETERMINISTIC, NULL,
                            identity, NULL, NULL);
    sqlite3_create_function(db, "impure", 1, SQLITE_UTF8, NULL, identity, NULL, NULL);
    for (int i = 0; i < 3; i++) pthread_create(&threads[i], NULL, share_connection, NULL);
    for (int i = 0; i < 3; i++) pthread_join(threads[i], NULL);
    sqlite3_db_config(db, SQLITE_DBCONFIG_ENABLE_FKEY, 1, NULL);
    show(sqlite3_get_table(db, "SELECT count(*) FROM t; PRAGMA foreign_keys", &table,
                           &rows, &columns, NULL));
    for (int i = 0; i < (rows + 1) * columns; i++) puts(table[i]);
    sqlite3_free_table(table);
}

static void refused(void)
{
    sqlite3_session *session;
    sqlite3_stmt *query;
    sqlite3_blob *blob;
    sqlite3 *other;

    show(sqlite3session_create(db, "main", &session));
    show(sqlite3_deserialize(db, "main", NULL, 0, 0, 0));
    show(sqlite3_db_config(db, SQLITE_DBCONFIG_ENABLE_TRIGGER, 0, NULL));
    sqlite3_open(":memory:", &other);
    show(!sqlite3_backup_init(db, "main", other, "main"));
    sqlite3_close(other);
    run("CREATE TRIGGER r AFTER UPDATE ON t BEGIN SELECT 1; END");
    sqlite3_blob_open(db, "main", "t", "v", 1, 1, &blob);
    show(sqlite3_blob_write(blob, "x", 1, 0));
    sqlite3_blob_close(blob);
    sqlite3_prepare_v2(db, "SELECT 1", -1, &query, NULL);
    sqlite3_step(query);
    sqlite3_column_int(query, 1);
    printf("range %d, sorts %d\n", sqlite3_errcode(db),
           sqlite3_stmt_status(query, SQLITE_STMTSTATUS_SORT, 0));
    sqlite3_finalize(query);
    sqlite3_commit_hook(db, veto, NULL);
    show(run("DELETE FROM t"));
}

int main(int argc, char **argv)
{
    sqlite3_stmt *last;

    (void)argv;
    if (sqlite3_open("app.db", &db) ||
        run("CREATE TABLE t(v); INSERT INTO t VALUES('a')"))
        return 1;
    (argc > 1 ? refused : supported)();
    return sqlite3_prepare_v2(db, "SELECT 1", -1, &last, NULL) || sqlite3_close_v2(db) ||
           sqlite3_finalize(last);
}
