/* SPDX-License-Identifier: MIT */
/* Runs each input line on one plain SQLite connection to the file that its argument names.
 * sql_lines.py describes the output. The line HAS_SNAPSHOT prints 0 or 1. */
#include <sqlite3.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define HAS_SNAPSHOT   "-- has snapshot"
#define HAS_WRITE_LOCK "-- has write lock"

static void print_row(sqlite3_stmt *s)
{
    for (int i = 0, n = sqlite3_column_count(s); i < n; i++) {
        const char *quote = sqlite3_column_type(s, i) == SQLITE_TEXT ? "'" : "";
        const char *text = (const char *)sqlite3_column_text(s, i);

        printf("%s%s%s%c", quote, text ? text : "NULL", quote, i + 1 < n ? ',' : '\n');
    }
}

static int run(sqlite3 *db, const char *sql)
{
    int rc = SQLITE_OK;

    while (*sql && rc == SQLITE_OK) {
        sqlite3_stmt *s;

        rc = sqlite3_prepare_v2(db, sql, -1, &s, &sql);
        if (!s) continue;
        while (sqlite3_step(s) == SQLITE_ROW)
            if (!*sql) print_row(s);
        rc = sqlite3_finalize(s);
    }
    return rc;
}

int main(int argc, char **argv)
{
    char *line = NULL;
    sqlite3 *db;

    if (argc != 2 || sqlite3_open(argv[1], &db) ||
        run(db,
            "PRAGMA synchronous=OFF; PRAGMA journal_mode=WAL; PRAGMA foreign_keys=OFF"))
        return 1;
    sqlite3_extended_result_codes(db, 1);
    for (size_t size = 0; getline(&line, &size, stdin) > 0; fflush(stdout)) {
        line[strcspn(line, "\n")] = '\0';
        if (strcmp(line, HAS_SNAPSHOT) == 0) {
            printf("%d\nend ? ?\n", sqlite3_txn_state(db, "main") != SQLITE_TXN_NONE);
            continue;
        }
        if (strcmp(line, HAS_WRITE_LOCK) == 0) {
            printf("%d\nend ? ?\n", sqlite3_txn_state(db, "main") == SQLITE_TXN_WRITE);
            continue;
        }
        int rc = run(db, line);

        printf("end %d %d %s\n", rc, sqlite3_get_autocommit(db),
               rc ? sqlite3_errmsg(db) : "");
    }
    free(line);
    return sqlite3_close(db);
}
