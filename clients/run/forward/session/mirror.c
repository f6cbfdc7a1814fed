/* SPDX-License-Identifier: MIT */
#include "clients/run/forward/session/mirror.h"

static int mirror_compile(struct session *s, sqlite3_stmt **out, const char *format,
                          va_list arguments)
{
    char *sql = sqlite3_vmprintf(format, arguments);

    *out = NULL;
    int code = sql ? REAL(prepare_v2)(s->db, sql, -1, out, NULL) : SQLITE_NOMEM;

    sqlite3_free(sql);
    return session_check(s, code);
}

static int mirror_run(struct session *s, struct spool *rows, const char *format,
                      va_list arguments)
{
    sqlite3_stmt *statement;
    int code = mirror_compile(s, &statement, format, arguments);

    if (!code) code = session_check(s, spool_fill(rows, statement));
    REAL(finalize)(statement);
    return code ? code : session_status(s, rows->error);
}

int mirror_prepare(struct session *s, sqlite3_stmt **out, const char *format, ...)
{
    va_list arguments;

    va_start(arguments, format);
    int code = mirror_compile(s, out, format, arguments);

    va_end(arguments);
    return code;
}

int mirror_query(struct session *s, struct spool *rows, const char *format, ...)
{
    struct spool discarded = {0};
    va_list arguments;

    va_start(arguments, format);
    int code = mirror_run(s, rows ? rows : &discarded, format, arguments);

    va_end(arguments);
    spool_clear(&discarded);
    return code;
}

int mirror_exists(struct session *s, bool *out, const char *format, ...)
{
    struct spool rows = {0};
    va_list arguments;

    va_start(arguments, format);
    int code = mirror_run(s, &rows, format, arguments);

    va_end(arguments);
    *out = rows.bytes > 0;
    spool_clear(&rows);
    return code;
}

int mirror_configure(struct session *s, int option, int value)
{
    int old = 0;

    REAL(db_config)(s->db, option, -1, &old);
    REAL(db_config)(s->db, option, value, NULL);
    return old;
}

uint32_t mirror_read_pragma(struct session *s, const char *name)
{
    struct spool rows = {0};

    mirror_query(s, &rows, "PRAGMA main.%s", name);
    return (uint32_t)spool_take_integer(&rows);
}
