/* SPDX-License-Identifier: MIT */
/*
 * Incremental blob I/O. The value is fetched when the handle is opened, into a private
 * database on which SQLite's own blob functions then work. Each write is also an UPDATE.
 * As in SQLite, a handle holds its snapshot or the write lease until it is closed or expires.
 */
#include <stdlib.h>

#include "clients/run/forward/api/api.h"
#include "clients/run/forward/session/execute.h"
#include "clients/run/forward/session/mirror.h"

struct blob {
    sqlite3_blob *handle;
    sqlite3 *copy;
    struct statement *select;
    struct statement lock;
    char *update; /* NULL if it is read-only */
    bool has_triggers, expired;
    int64_t total_changes; /* the connection's, when the copy was last compared */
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
        code = b->handle ? REAL(blob_reopen)(b->handle, 1)
                         : REAL(blob_open)(b->copy, "main", "copy", "value", 1,
                                           b->update != NULL, &b->handle);
    return code ? session_fail(b->select->session, code, "%s", REAL(errmsg)(b->copy))
                : SQLITE_OK;
}

static int blob_fetch(struct blob *b, sqlite3_int64 rowid)
{
    struct statement *t = b->select;
    int code = statement_bind(t, 1, VALUE_INTEGER(rowid));

    if (!code && t->plan.reads_main)
        code = execute_lock(&b->lock, b->update && !t->session->read_only &&
                                          !t->session->evaluating);
    b->total_changes = t->session->counters.total_changes;
    b->expired = false;
    if (!code) code = statement_step(t);
    if (code == SQLITE_ROW) code = blob_store(b, t->row[0].value);
    if (code == SQLITE_DONE)
        code = session_fail(t->session, SQLITE_ERROR, "no such rowid: %lld", rowid);
    statement_reset(t);
    if (code) {
        b->expired = true;
        statement_reset(&b->lock);
    }
    return api_code(t->session, code);
}

static bool blob_equals(struct blob *b, struct value v)
{
    if (!value_has_bytes(v) || v.len != (uint64_t)sqlite3_blob_bytes(b->handle))
        return false;
    char *copy = malloc(v.len + 1);
    bool equal = copy && !REAL(blob_read)(b->handle, copy, (int)v.len, 0) &&
                 !memcmp(copy, v.data, v.len);

    free(copy);
    return equal;
}

/* The handle expires when a statement changes its value. */
static int blob_check(struct blob *b)
{
    struct statement *t = b->select;
    struct session *s = t->session;

    if (!b->expired && b->total_changes != s->counters.total_changes) {
        bool equal = statement_step(t) == SQLITE_ROW && blob_equals(b, t->row[0].value);

        if (statement_reset(t)) return s->code;
        b->expired = !equal;
        if (b->expired && statement_reset(&b->lock)) return s->code;
        b->total_changes = s->counters.total_changes;
    }
    return session_status(s, b->expired ? SQLITE_ABORT : SQLITE_OK);
}

/* Returns the outcome of the commit. */
static int blob_free(struct blob *b)
{
    int code = statement_reset(&b->lock);

    REAL(blob_close)(b->handle);
    REAL(close)(b->copy);
    if (b->select) statement_finalize(b->select);
    sqlite3_free(b->update);
    free(b);
    return code;
}

/* Parameters: rowid, offset, data, size. It matches no row if the size has changed, or in
 * a UTF-16 database, where concatenation would drop bytes. */
static int blob_prepare_update(struct blob *b, const char *schema, const char *table,
                               const char *column)
{
    b->update = sqlite3_mprintf(
        "UPDATE OR ABORT \"%w\".\"%w\" SET \"%w\" = (SELECT iif(type = 'text', v, CAST(v "
        "AS BLOB)) FROM "
        "(SELECT type, substr(v, 1, ?2) || ?3 || substr(v, ?2 + length(?3) + 1) v FROM "
        "(SELECT typeof(\"%w\") type, CAST(\"%w\" AS BLOB) v))) "
        "WHERE _rowid_ = ?1 AND length(CAST(\"%w\" AS BLOB)) = ?4 AND hex('a') = '61'",
        schema, table, column, column, column, column);
    if (!b->update) return session_status(b->select->session, SQLITE_NOMEM);
    return mirror_exists(b->select->session, &b->has_triggers,
                         "SELECT 1 FROM " MIRROR_CATALOG
                         " WHERE type = 'trigger' AND tbl_name = %Q COLLATE NOCASE",
                         table);
}

static int blob_update(struct blob *b, const void *data, int len, int offset)
{
    struct session *s = b->select->session;
    const struct value values[] = {b->select->parameters[0], VALUE_INTEGER(offset),
                                   VALUE_BYTES(SQLITE_BLOB, data, len),
                                   VALUE_INTEGER(sqlite3_blob_bytes(b->handle))};
    struct query query = {
        .sql = b->update, .parameters = values, .n_parameters = 4, .writes = true};

    if (len < 0 || offset < 0 || (int64_t)offset + len > sqlite3_blob_bytes(b->handle))
        return session_status(s, SQLITE_ERROR);
    if (!b->update) return session_status(s, SQLITE_READONLY);
    if (len == 0) return session_status(s, SQLITE_OK);
    /* Unlike an UPDATE, a blob write fires no trigger. */
    if (b->has_triggers)
        return session_refuse(s, "incremental blob writes to a table with triggers");
    if (execute_check_write(s) || blob_check(b) || transaction_run(s, &query))
        return s->code;
    return session_status(s, query.effect.changes
                                 ? REAL(blob_write)(b->handle, data, len, offset)
                                 : SQLITE_ABORT);
}

int sqlite3_blob_open(sqlite3 *db, const char *schema, const char *table,
                      const char *column, sqlite3_int64 rowid, int writable,
                      sqlite3_blob **out)
{
    struct session *s = API_SESSION(db);

    if (!s) return REAL(blob_open)(db, schema, table, column, rowid, writable, out);
    API_ENTER(s);
    if (session_is_attached(s, schema))
        return api_code(s, session_check(s, REAL(blob_open)(db, schema, table, column,
                                                            rowid, writable, out)));
    if (!schema) schema = "main";
    *out = NULL;
    struct blob *b = calloc(1, sizeof *b);

    if (!b) return session_status(s, SQLITE_NOMEM);
    b->lock.session = s;
    char *sql = sqlite3_mprintf("SELECT t.\"%w\" FROM \"%w\".\"%w\" t WHERE _rowid_ = ?",
                                column, schema, table);
    int code = statement_prepare(s, sql, -1, 0, &b->select, NULL);

    sqlite3_free(sql);
    if (!code && writable) code = blob_prepare_update(b, schema, table, column);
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

int sqlite3_blob_read(sqlite3_blob *handle, void *data, int len, int offset)
{
    struct blob *b = api_find(handle);

    if (!b) return REAL(blob_read)(handle, data, len, offset);
    API_ENTER(b->select->session);
    int code = blob_check(b);

    if (!code)
        code = session_status(scope.session, REAL(blob_read)(handle, data, len, offset));
    return api_code(scope.session, code);
}

int sqlite3_blob_write(sqlite3_blob *handle, const void *data, int len, int offset)
{
    struct blob *b = api_find(handle);

    if (!b) return REAL(blob_write)(handle, data, len, offset);
    API_ENTER(b->select->session);
    return api_code(scope.session, blob_update(b, data, len, offset));
}

int sqlite3_blob_close(sqlite3_blob *handle)
{
    struct blob *b = api_find(handle);

    if (!b) return REAL(blob_close)(handle);
    API_ENTER(b->select->session);
    api_unregister(handle);
    return api_code(scope.session, blob_free(b));
}
