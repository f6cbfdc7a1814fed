/* SPDX-License-Identifier: MIT */
/*
 * conn: our own SQL on a connection, and what is wrong if it fails.
 */
#include <string.h>

#include "core/db/conn/conn.h"

#include <stdlib.h>

bool dbconn_owes_keys(const struct db_conn *c)
{
    int owed = 0, unused;

    sqlite3_db_status(c->sqlite, SQLITE_DBSTATUS_DEFERRED_FKS, &owed, &unused, 0);
    return owed != 0;
}

void dbconn_show_busy_timeout(struct db_conn *c, int64_t timeout_ns)
{
    if (c->busy_timeout_ns) sqlite3_busy_timeout(c->sqlite, DB_BUSY_MS);
    c->busy_timeout_ns = timeout_ns;
}

enum err dbconn_why(struct db_conn *c, int rc, struct why *why, const char *what)
{
    const char *text = c && c->sqlite ? sqlite3_errmsg(c->sqlite) : sqlite3_errstr(rc);
    int os = c && c->sqlite ? sqlite3_system_errno(c->sqlite) : 0;
    enum err e = ERR_IO;

    switch (rc & 0xff) {
    case SQLITE_NOMEM: e = ERR_NOMEM; break;
    case SQLITE_FULL: e = ERR_NO_SPACE; break;
    case SQLITE_CORRUPT:
    case SQLITE_NOTADB: e = ERR_CORRUPT; break;
    case SQLITE_BUSY:
    case SQLITE_LOCKED: e = ERR_BUSY; break;
    case SQLITE_IOERR:
        if (rc == SQLITE_IOERR_NOMEM) e = ERR_NOMEM;
        if (rc == SQLITE_IOERR_DATA)
            return why_set(why, ERR_CORRUPT, "%s: the file is not what was written to it",
                           what);
        if (err_is_no_space(os)) e = ERR_NO_SPACE;
        break;
    case SQLITE_READONLY: /* of files, too: see db_whose_fault() */
    case SQLITE_PROTOCOL:
    case SQLITE_CANTOPEN: e = ERR_BUSY; break;
    default: break;
    }
    if (e == ERR_NOMEM) return why_set(why, e, "%s: out of memory", what);
    return why_set(why, e, "%s: %s%s%s", what, text, os ? ": " : "",
                   os ? strerror(os) : "");
}

int dbconn_exec(struct db_conn *c, const char *sql)
{
    struct db_counted were = counters_note(c);
    bool was = c->internal;

    c->internal = true;
    int rc = sqlite3_exec(c->sqlite, sql, NULL, NULL, NULL);
    c->internal = was;
    counters_back(c, were);
    return rc;
}

int64_t dbconn_int(struct db_conn *c, const char *sql)
{
    sqlite3_stmt *s = NULL;
    bool was = c->internal;
    int64_t v = -1;

    c->internal = true;
    if (sqlite3_prepare_v2(c->sqlite, sql, -1, &s, NULL) == SQLITE_OK &&
        sqlite3_step(s) == SQLITE_ROW)
        v = sqlite3_column_int64(s, 0);
    sqlite3_finalize(s);
    c->internal = was;
    return v;
}

bool dbconn_enforces_keys(const struct db_conn *c)
{
    int on = 0;

    sqlite3_db_config(c->sqlite, SQLITE_DBCONFIG_ENABLE_FKEY, -1, &on);
    return on;
}

static inline void conn_read_value(struct db_value *v, sqlite3_value *from)
{
    switch (sqlite3_value_type(from)) {
    case SQLITE_INTEGER:
        v->type = DB_INTEGER;
        v->u.i = sqlite3_value_int64(from);
        break;
    case SQLITE_FLOAT:
        v->type = DB_REAL;
        v->u.r = sqlite3_value_double(from);
        break;
    case SQLITE_TEXT: /* read as a blob: no copy to put a NUL behind it */
    case SQLITE_BLOB:
        v->type = sqlite3_value_type(from) == SQLITE_TEXT ? DB_TEXT : DB_BLOB;
        if (v->type == DB_TEXT && sqlite3_value_encoding(from) != SQLITE_UTF8)
            (void)sqlite3_value_text(from); /* translates it in its place */
        v->u.s.p = sqlite3_value_blob(from);
        v->u.s.n = (size_t)sqlite3_value_bytes(from);
        if (!v->u.s.p) v->u.s.p = "";
        break;
    default: v->type = DB_NULL; break;
    }
}

struct db_value dbconn_value(sqlite3_value *from)
{
    struct db_value v = {0};

    conn_read_value(&v, from);
    return v;
}

const struct db_value *dbconn_row(struct db_conn *c, sqlite3_stmt *s, size_t n)
{
    if (n > c->values_cap) {
        struct db_value *grown = realloc(c->values, n * sizeof *grown);
        if (!grown) return weight_lacks(SQLITE_NOMEM), NULL;
        c->values = grown;
        c->values_cap = n;
    }
    for (size_t i = 0; i < n; i++)
        conn_read_value(&c->values[i], sqlite3_column_value(s, (int)i));
    return c->values;
}
