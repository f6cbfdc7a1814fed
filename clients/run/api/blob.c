/* SPDX-License-Identifier: MIT */
/*
 * Incremental blob reads. The value is fetched when the handle is opened, into a private
 * database on which SQLite's own blob functions then work.
 */
#include <stdlib.h>

#include "clients/run/api/api.h"

struct blob {
    sqlite3_blob *handle;
    sqlite3 *copy;
    struct statement *select;
};

static int blob_store(struct blob *b, struct value v)
{
    sqlite3_stmt *insert;
    int code = REAL(prepare_v2)(b->copy, "REPLACE INTO copy(rowid, value) VALUES(1, ?)",
                                -1, &insert, NULL);

    if (!code) code = value_bind(insert, 1, v);
    if (!code && REAL(step)(insert)) code = REAL(reset)(insert);
    REAL(finalize)(insert);
    if (!code)
        code = b->handle
                   ? REAL(blob_reopen)(b->handle, 1)
                   : REAL(blob_open)(b->copy, "main", "copy", "value", 1, 0, &b->handle);
    return code ? session_fail(b->select->session, code, "%s", REAL(errmsg)(b->copy))
                : SQLITE_OK;
}

static int blob_fetch(struct blob *b, sqlite3_int64 rowid)
{
    struct statement *t = b->select;
    int code = statement_bind(t, 1, VALUE_INTEGER(rowid));

    if (!code) code = statement_step(t);
    if (code == SQLITE_ROW) code = blob_store(b, t->row[0].value);
    if (code == SQLITE_DONE)
        code = session_fail(t->session, SQLITE_ERROR, "no such rowid: %lld", rowid);
    statement_reset(t);
    return api_code(t->session, code);
}

static void blob_free(struct blob *b)
{
    REAL(blob_close)(b->handle);
    REAL(close)(b->copy);
    if (b->select) statement_finalize(b->select);
    free(b);
}

int sqlite3_blob_open(sqlite3 *db, const char *schema, const char *table,
                      const char *column, sqlite3_int64 rowid, int writable,
                      sqlite3_blob **out)
{
    struct session *s = API_SESSION(db);

    if (!s) return REAL(blob_open)(db, schema, table, column, rowid, writable, out);
    API_ENTER(s);
    *out = NULL;
    struct blob *b = calloc(1, sizeof *b);

    if (!b) return session_status(s, SQLITE_NOMEM);
    char *sql = sqlite3_mprintf("SELECT t.\"%w\" FROM \"%w\".\"%w\" t WHERE _rowid_ = ?",
                                column, schema ? schema : "main", table);
    int code = statement_prepare(s, sql, -1, 0, &b->select, NULL);

    sqlite3_free(sql);
    if (!code)
        code = session_status(
            s, REAL(open_v2)(":memory:", &b->copy, SQLITE_OPEN_READWRITE, NULL));
    if (!code)
        code = session_status(
            s, REAL(exec)(b->copy, "CREATE TABLE copy(value)", NULL, NULL, NULL));
    if (!code) code = blob_fetch(b, rowid);
    if (!code && !api_register(&b->handle, b)) code = session_status(s, SQLITE_NOMEM);
    if (code)
        blob_free(b);
    else
        *out = b->handle;
    return api_code(s, code);
}

int sqlite3_blob_reopen(sqlite3_blob *handle, sqlite3_int64 rowid)
{
    struct blob *b = api_find(handle);

    if (!b) return REAL(blob_reopen)(handle, rowid);
    API_ENTER(b->select->session);
    return blob_fetch(b, rowid);
}

int sqlite3_blob_write(sqlite3_blob *handle, const void *data, int len, int offset)
{
    struct blob *b = api_find(handle);

    if (!b) return REAL(blob_write)(handle, data, len, offset);
    API_ENTER(b->select->session);
    return session_refuse(scope.session, "incremental blob writes (use UPDATE)");
}

int sqlite3_blob_close(sqlite3_blob *handle)
{
    struct blob *b = api_find(handle);

    if (!b) return REAL(blob_close)(handle);
    API_ENTER(b->select->session);
    api_unregister(handle);
    blob_free(b);
    return SQLITE_OK;
}
