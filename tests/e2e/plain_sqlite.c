/* SPDX-License-Identifier: MIT */
/*
 * plain_sqlite: what SQLite itself makes of statements, to compare a node with.
 *
 * Reads "LENGTH SQL\n" from standard input and answers each with a line of JSON, by the
 * rules of one string of /db/request: its last statement answers.  Text and blobs are
 * given in hexadecimal digits behind "t" and "b", numbers behind "i" and "r".
 */
#include <sqlite3.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static void print_hex(char kind, const void *data, int len)
{
    const unsigned char *p = data;

    printf("\"%c", kind);
    for (int i = 0; i < len; i++) printf("%02x", p[i]);
    putchar('"');
}

static void print_text(const char *text)
{
    if (text)
        print_hex('t', text, (int)strlen(text));
    else
        printf("null");
}

static void print_value(sqlite3_stmt *s, int i)
{
    switch (sqlite3_column_type(s, i)) {
    case SQLITE_INTEGER: printf("\"i%lld\"", sqlite3_column_int64(s, i)); break;
    case SQLITE_FLOAT: printf("\"r%.17g\"", sqlite3_column_double(s, i)); break;
    case SQLITE_TEXT: {
        const void *text = sqlite3_column_text(s, i);
        print_hex('t', text, sqlite3_column_bytes(s, i));
        break;
    }
    case SQLITE_BLOB: {
        const void *blob = sqlite3_column_blob(s, i);
        print_hex('b', blob, sqlite3_column_bytes(s, i));
        break;
    }
    default: printf("null");
    }
}

/* Run it to its end.  The rows are kept back until it is known that it has not failed. */
static int step(sqlite3_stmt *s, bool rows)
{
    int rc = sqlite3_step(s), n = sqlite3_column_count(s);

    if (!rows) {
        while (rc == SQLITE_ROW) rc = sqlite3_step(s);
        return rc;
    }
    printf("{\"columns\":[");
    for (int i = 0; i < n; i++) {
        if (i) putchar(',');
        print_text(sqlite3_column_name(s, i));
    }
    printf("],\"declared\":[");
    for (int i = 0; i < n; i++) {
        if (i) putchar(',');
        print_text(sqlite3_column_decltype(s, i));
    }
    printf("],\"values\":[");
    for (int row = 0; rc == SQLITE_ROW; row++, rc = sqlite3_step(s)) {
        printf(row ? ",[" : "[");
        for (int i = 0; i < n; i++) {
            if (i) putchar(',');
            print_value(s, i);
        }
        putchar(']');
    }
    printf("]"); /* the object goes on: an error may follow */
    return rc;
}

static void run(sqlite3 *db, const char *sql)
{
    bool reads = true, rows = false;
    int rc = SQLITE_OK;
    const sqlite3_int64 total = sqlite3_total_changes64(db);

    do {
        sqlite3_stmt *s = NULL;

        rc = sqlite3_prepare_v2(db, sql, -1, &s, &sql);
        if (rc != SQLITE_OK) break;
        if (!s) continue;
        while (*sql == ' ' || *sql == '\n') sql++;
        reads = reads && sqlite3_stmt_readonly(s);
        rows = *sql == '\0' &&
               (reads || (!sqlite3_stmt_readonly(s) && sqlite3_column_count(s) > 0));
        rc = step(s, rows);
        if (rc == SQLITE_DONE) rc = sqlite3_reset(s);
        if (rc == SQLITE_OK) {
            sqlite3_finalize(s);
            continue;
        }
        printf("%s\"error\":", rows ? "," : "{");
        print_text(sqlite3_errmsg(db));
        printf("}\n");
        sqlite3_finalize(s);
        return;
    } while (*sql);
    if (rc != SQLITE_OK) {
        printf("{\"error\":");
        print_text(sqlite3_errmsg(db));
        printf("}\n");
    } else if (rows) {
        printf("}\n");
    } else if (sqlite3_total_changes64(db) == total) {
        printf("{\"id\":0,\"n\":0}\n");
    } else {
        printf("{\"id\":%lld,\"n\":%lld}\n", sqlite3_last_insert_rowid(db),
               sqlite3_changes64(db));
    }
}

int main(void)
{
    size_t len;
    sqlite3 *db;

    if (sqlite3_open(":memory:", &db) != SQLITE_OK) return 1;
    sqlite3_extended_result_codes(db, 1);
    while (scanf("%zu", &len) == 1 && getchar() == ' ') {
        char *sql = calloc(1, len + 1);

        if (!sql || fread(sql, 1, len, stdin) != len) return 1;
        run(db, sql);
        /* As a node does at the end of a request. */
        if (!sqlite3_get_autocommit(db)) sqlite3_exec(db, "ROLLBACK", NULL, NULL, NULL);
        fflush(stdout);
        free(sql);
    }
    return sqlite3_close(db) == SQLITE_OK ? 0 : 1;
}
