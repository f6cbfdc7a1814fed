/* SPDX-License-Identifier: MIT */
/* Errors, counters and settings of a connection. */
#include <stdio.h>

#include "clients/run/forward/api/api.h"
#include "clients/run/forward/session/mirror.h"
#include "clients/run/forward/session/schema.h"

/* As in SQLite, these take no mutex: interpreters call them under their own lock. */
#define GETTER(result, name, ours)                                                       \
    result sqlite3_##name(sqlite3 *db)                                                   \
    {                                                                                    \
        struct session *s = API_SESSION(db);                                             \
        return s ? (result)(ours) : REAL(name)(db);                                      \
    }
GETTER(int, errcode, api_code(s, s->code))
GETTER(int, extended_errcode, s->code)
GETTER(int, error_offset, s->error_offset)
GETTER(int, changes, s->counters.changes)
GETTER(sqlite3_int64, changes64, s->counters.changes)
GETTER(int, total_changes, s->counters.total_changes)
GETTER(sqlite3_int64, total_changes64, s->counters.total_changes)
GETTER(sqlite3_int64, last_insert_rowid, s->counters.last_insert_rowid)
GETTER(int, is_interrupted, s->interrupted)

const char *sqlite3_errmsg(sqlite3 *db)
{
    struct session *s = API_SESSION(db);

    if (!s) return REAL(errmsg)(db);
    API_ENTER(s);
    return session_message(s);
}

const void *sqlite3_errmsg16(sqlite3 *db)
{
    struct session *s = API_SESSION(db);

    if (!s) return REAL(errmsg16)(db);
    API_ENTER(s);
    sqlite3_value_free(s->message16);
    s->message16 = session_make_value(
        s, VALUE_BYTES(SQLITE_TEXT, session_message(s), strlen(session_message(s))));
    return sqlite3_value_text16(s->message16);
}

int sqlite3_extended_result_codes(sqlite3 *db, int on)
{
    struct session *s = API_SESSION(db);

    if (!s) return REAL(extended_result_codes)(db, on);
    s->extended_codes = on;
    return SQLITE_OK;
}

void sqlite3_set_last_insert_rowid(sqlite3 *db, sqlite3_int64 rowid)
{
    struct session *s = API_SESSION(db);

    if (s) s->counters.last_insert_rowid = rowid;
    REAL(set_last_insert_rowid)(db, rowid);
}

void sqlite3_interrupt(sqlite3 *db)
{
    if (!api_interrupt(db)) REAL(interrupt)(db);
}

static bool connection_is_main(const char *schema)
{
    return !schema || !sqlite3_stricmp(schema, "main");
}

const char *sqlite3_db_filename(sqlite3 *db, const char *schema)
{
    struct session *s = API_SESSION(db);

    return s && connection_is_main(schema) ? s->filename : REAL(db_filename)(db, schema);
}

int sqlite3_db_readonly(sqlite3 *db, const char *schema)
{
    struct session *s = API_SESSION(db);

    return s && connection_is_main(schema) ? s->read_only : REAL(db_readonly)(db, schema);
}

int sqlite3_txn_state(sqlite3 *db, const char *schema)
{
    struct session *s = API_SESSION(db);

    if (!s || !connection_is_main(schema)) return REAL(txn_state)(db, schema);
    API_ENTER(s);
    if (tx_has_lease(&s->tx)) return SQLITE_TXN_WRITE;
    return s->active || tx_has_read(&s->tx) ? SQLITE_TXN_READ : SQLITE_TXN_NONE;
}

static int connection_set_pragma(struct session *s, const char *name, int value)
{
    char sql[64];

    snprintf(sql, sizeof sql, "PRAGMA %s=%d", name, value);
    return api_code(s, transaction_command(s, sql));
}

static int connection_set_busy(struct session *s, int timeout_ms,
                               int (*handler)(void *, int), void *context)
{
    API_ENTER(s);
    s->callbacks.busy = handler;
    s->callbacks.busy_arg = context;
    s->remote.busy_timeout_ms = timeout_ms;
    REAL(busy_timeout)(s->db, timeout_ms); /* for attached files */
    if (handler) REAL(busy_handler)(s->db, handler, context);
    return SQLITE_OK;
}

int sqlite3_busy_timeout(sqlite3 *db, int timeout_ms)
{
    struct session *s = API_SESSION(db);

    return s ? connection_set_busy(s, timeout_ms, NULL, NULL)
             : REAL(busy_timeout)(db, timeout_ms);
}

int sqlite3_busy_handler(sqlite3 *db, int (*handler)(void *, int), void *context)
{
    struct session *s = API_SESSION(db);

    return s ? connection_set_busy(s, 0, handler, context)
             : REAL(busy_handler)(db, handler, context);
}

static int connection_set_switch(struct session *s, int option, int value)
{
    API_ENTER(s);
    if (value < 0 || !value == !mirror_configure(s, option, -1)) return SQLITE_OK;
    switch (option) {
    case SQLITE_DBCONFIG_ENABLE_FKEY:
        if (tx_is_open(&s->tx))
            return session_refuse(s, "switching foreign keys in a transaction");
        return connection_set_pragma(s, "foreign_keys", value > 0);
    case SQLITE_DBCONFIG_LEGACY_ALTER_TABLE:
        return connection_set_pragma(s, "legacy_alter_table", value > 0);
    case SQLITE_DBCONFIG_ENABLE_TRIGGER:
    case SQLITE_DBCONFIG_RESET_DATABASE:
    case SQLITE_DBCONFIG_WRITABLE_SCHEMA:
        return session_refuse(s, "this option of sqlite3_db_config()");
    default: return SQLITE_OK;
    }
}

int sqlite3_db_config(sqlite3 *db, int option, ...)
{
    struct session *s = API_SESSION(db);
    va_list arguments;
    int code;

    va_start(arguments, option);
    if (option == SQLITE_DBCONFIG_MAINDBNAME) {
        code = s ? session_refuse(s, "renaming the main database")
                 : REAL(db_config)(db, option, va_arg(arguments, char *));
    } else if (option == SQLITE_DBCONFIG_LOOKASIDE) {
        void *memory = va_arg(arguments, void *);
        int size = va_arg(arguments, int);

        code = REAL(db_config)(db, option, memory, size, va_arg(arguments, int));
    } else {
        int value = va_arg(arguments, int);

        code = s ? connection_set_switch(s, option, value) : SQLITE_OK;
        if (!code) code = REAL(db_config)(db, option, value, va_arg(arguments, int *));
    }
    va_end(arguments);
    return code;
}

int sqlite3_table_column_metadata(sqlite3 *db, const char *schema, const char *table,
                                  const char *column, const char **type,
                                  const char **collation, int *not_null, int *primary_key,
                                  int *autoincrement)
{
    struct session *s = API_SESSION(db);
    __typeof__(&sqlite3_table_column_metadata) real = REAL(table_column_metadata);

    if (!s)
        return real(db, schema, table, column, type, collation, not_null, primary_key,
                    autoincrement);
    API_ENTER(s);
    if (s->active ? schema_ensure(s) : schema_verify(s)) return api_code(s, s->code);
    return session_check(s, real(db, schema, table, column, type, collation, not_null,
                                 primary_key, autoincrement));
}
