/* SPDX-License-Identifier: MIT */
#include "core/db/engine/schema_copy.h"

#include <string.h>

#include "core/base/buf.h"
#include "core/db/engine/indexes.h"
#include "core/db/engine/internal.h"

#define FORMAT "1"
enum { COLUMNS = 5 };

static int schema_copy_add_row(void *out, int n, char **row, char **columns)
{
    (void)columns;
    for (int i = 0; i < n; i++) {
        buf_append_str(out, row[i] ? row[i] : "");
        buf_append_u8(out, '\0');
    }
    return buf_error(out) != ERR_OK;
}

enum err schema_copy_write(struct db_reader *r, struct buf *out, struct why *why)
{
    const enum err e = db_reader_refresh(r, why);

    if (e) return e;
    struct db_conn *c = r->conn;

    buf_append(out, FORMAT, sizeof FORMAT);
    c->internal = true;
    const int rc = sqlite3_exec(c->sqlite,
                                "SELECT type, name, tbl_name, rootpage, sql"
                                " FROM main.sqlite_schema ORDER BY rowid",
                                schema_copy_add_row, out, NULL);

    c->internal = false;
    if (buf_error(out)) return why_set(why, ERR_NOMEM, "out of memory");
    return rc == SQLITE_OK ? ERR_OK : dbconn_why(c, rc, why, "read the schema");
}

/* Each B-tree gets a page number of its own, and SQLite reads none of those pages. */
static int schema_copy_insert(sqlite3 *sqlite, const char *at, const char *end)
{
    sqlite3_stmt *s = NULL;
    int rc = sqlite3_prepare_v2(sqlite,
                                "INSERT INTO sqlite_schema VALUES(?1, ?2, ?3,"
                                " iif(CAST(?4 AS INT), ?6, 0), nullif(?5, ''))",
                                -1, &s, NULL);

    for (int page = 2; rc == SQLITE_OK && at < end; page++) {
        for (int i = 1; i <= COLUMNS && at < end; i++, at += strlen(at) + 1)
            sqlite3_bind_text(s, i, at, -1, SQLITE_STATIC);
        sqlite3_bind_int(s, COLUMNS + 1, page);
        sqlite3_step(s);
        rc = sqlite3_reset(s);
    }
    sqlite3_finalize(s);
    return rc;
}

/* SQLite refuses a root page beyond the end of the file. */
static int schema_copy_add_pages(sqlite3 *sqlite, const char *copy, size_t len)
{
    sqlite3_int64 texts = 0;

    for (size_t i = 0; i < len; i++) texts += copy[i] == '\0';
    char *sql =
        sqlite3_mprintf("PRAGMA page_size = 512;"
                        "CREATE TABLE t AS SELECT zeroblob(512 * %lld); DROP TABLE t;"
                        "PRAGMA writable_schema = ON",
                        texts / COLUMNS + 2);
    const int rc = sql ? sqlite3_exec(sqlite, sql, NULL, NULL, NULL) : SQLITE_NOMEM;

    sqlite3_free(sql);
    return rc;
}

/* Within the 1,000 bytes that the frozen program reports. */
static void schema_copy_name_indexes(const struct indexes *in, struct buf *out)
{
    enum { NAMES_BYTES = 850 };
    size_t more = 0;

    for (const struct index *i = in->all; i < in->all + in->n; i++) {
        if (!i->computed || i->is_stable) continue;
        if (out->len < NAMES_BYTES)
            buf_printf(out, "%s%.100s", out->len ? ", " : "", i->name);
        else
            more++;
    }
    if (more) buf_printf(out, " and %zu more", more);
}

enum err schema_copy_open(const char *copy, size_t len, struct buf *indexes,
                          struct why *why)
{
    struct indexes in = {0};
    sqlite3 *sqlite = NULL;

    if (len < sizeof FORMAT || copy[len - 1] != '\0' || strcmp(copy, FORMAT) != 0)
        return why_set(why, ERR_UNSUPPORTED,
                       "the copy of the schema has an unknown format");
    int rc = sqlite3_open(":memory:", &sqlite);

    if (!rc) rc = schema_copy_add_pages(sqlite, copy, len);
    if (!rc) rc = schema_copy_insert(sqlite, copy + sizeof FORMAT, copy + len);
    if (!rc)
        rc = sqlite3_exec(sqlite, "PRAGMA writable_schema = RESET", NULL, NULL, NULL);
    if (!rc) rc = indexes_read(sqlite, &in);
    if (!rc) rc = indexes_read_sql(sqlite, &in);
    schema_copy_name_indexes(&in, indexes);
    const enum err e = rc ? why_set(why, ERR_SQL, "%s", sqlite3_errmsg(sqlite)) : ERR_OK;

    indexes_fini(&in);
    sqlite3_close(sqlite);
    return e;
}
