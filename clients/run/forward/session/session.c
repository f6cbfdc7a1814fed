/* SPDX-License-Identifier: MIT */
#include "clients/run/forward/session/session.h"

#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>

#include "clients/run/forward/session/pragma_tables.h"
#include "clients/run/forward/session/time_zone.h"
#include "clients/run/forward/session/vectors.h"

static void session_read_counter(sqlite3_context *context, int n,
                                 sqlite3_value **arguments)
{
    (void)n, (void)arguments;
    sqlite3_result_int64(context, *(_Atomic int64_t *)sqlite3_user_data(context));
}

int session_register_counters(struct session *s, sqlite3 *db)
{
    int code =
        REAL(create_function)(db, "changes", 0, SQLITE_UTF8, (void *)&s->counters.changes,
                              session_read_counter, NULL, NULL);

    return code ? code
                : REAL(create_function)(db, "total_changes", 0, SQLITE_UTF8,
                                        (void *)&s->counters.total_changes,
                                        session_read_counter, NULL, NULL);
}

struct session *session_new(const char *path, int open_flags)
{
    struct session *s = calloc(1, sizeof *s);
    int flags =
        open_flags & (SQLITE_OPEN_URI | SQLITE_OPEN_NOMUTEX | SQLITE_OPEN_FULLMUTEX);

    if (!s) return NULL;
    remote_init(&s->remote);
    s->read_only = !(open_flags & SQLITE_OPEN_READWRITE);
    s->extended_codes = open_flags & SQLITE_OPEN_EXRESCODE;
    s->error_offset = -1;
    if (REAL(open_v2)(":memory:", &s->db,
                      flags | SQLITE_OPEN_READWRITE | SQLITE_OPEN_CREATE |
                          SQLITE_OPEN_EXRESCODE,
                      NULL) ||
        !(s->filename = sqlite3_create_filename(path, "", "", 0, NULL)) ||
        pragma_tables_register(s) || vectors_declare(s->db) ||
        REAL(create_function)(s->db, TIME_ZONE_FUNCTION, 2, SQLITE_UTF8, NULL,
                              time_zone_offset, NULL, NULL) ||
        session_register_counters(s, s->db)) {
        session_free(s);
        return NULL;
    }
    s->default_length_limit = REAL(limit)(s->db, SQLITE_LIMIT_LENGTH, -1);
    REAL(set_authorizer)(s->db, plan_authorize, s);
    return s;
}

void session_free(struct session *s)
{
    sqlite3 *scratch = sqlite3_db_handle(s->echo);

    transaction_notify(s, TX_ENDED);
    remote_close(s);
    replica_close(s);
    REAL(finalize)(s->echo);
    REAL(close)(scratch);
    REAL(close_v2)(s->db);
    for (struct extension *e; (e = s->extensions); free(e)) s->extensions = e->next;
    sqlite3_free_filename((char *)s->filename);
    sqlite3_value_free(s->message16);
    free(s->message);
    free(s);
}

int session_status(struct session *s, int code)
{
    if (s->message) free(s->message);
    s->message = NULL;
    s->error_offset = -1;
    atomic_store_explicit(&s->code, code, memory_order_release);
    return code;
}

int session_fail(struct session *s, int code, const char *format, ...)
{
    va_list arguments;
    char *message;

    va_start(arguments, format);
    if (vasprintf(&message, format, arguments) < 0) message = NULL;
    va_end(arguments);
    session_status(s, code);
    s->message = message;
    return code;
}

int session_check(struct session *s, int code)
{
    if (!code || code != REAL(extended_errcode)(s->db)) return session_status(s, code);
    session_fail(s, code, "%s", REAL(errmsg)(s->db));
    s->error_offset = REAL(error_offset)(s->db);
    return code;
}

int session_refuse(struct session *s, const char *what)
{
    return session_fail(
        s, SQLITE_ERROR,
        "rqlite-run does not support %s; nothing was applied" SESSION_REMEDY, what);
}

const char *session_message(const struct session *s)
{
    return s->message ? s->message : sqlite3_errstr(s->code);
}

struct saved_error session_save_error(struct session *s)
{
    struct saved_error error = {s->code, s->message};

    s->code = SQLITE_OK;
    s->message = NULL;
    return error;
}

int session_restore_error(struct session *s, struct saved_error error)
{
    if (!error.code) return s->code;
    session_status(s, error.code);
    s->message = error.message;
    return error.code;
}

int session_is_cancelled(void *session)
{
    struct session *s = session;

    return s->interrupted ||
           (s->callbacks.progress && s->callbacks.progress(s->callbacks.progress_arg));
}

/* On a connection of its own, which the application's limits and interrupts miss. */
static bool session_open_echo(struct session *s)
{
    sqlite3 *scratch;

    if (s->echo) return true;
    if (REAL(open_v2)(":memory:", &scratch, SQLITE_OPEN_READWRITE | SQLITE_OPEN_NOMUTEX,
                      NULL) ||
        REAL(prepare_v2)(scratch, "SELECT ?", -1, &s->echo, NULL))
        REAL(close)(scratch);
    return s->echo;
}

static sqlite3_value *session_run_echo(struct session *s)
{
    sqlite3_value *copy = NULL;

    if (REAL(step)(s->echo) == SQLITE_ROW)
        copy = sqlite3_value_dup(REAL(column_value)(s->echo, 0));
    REAL(reset)(s->echo);
    return copy;
}

sqlite3_value *session_make_value(struct session *s, struct value v)
{
    return session_open_echo(s) && !value_bind(s->echo, 1, v) ? session_run_echo(s)
                                                              : NULL;
}

sqlite3_value *session_make_text16(struct session *s, const void *text, int64_t len,
                                   int encoding)
{
    const char *bytes = text;

    if (len < 0)
        for (len = 0; bytes && (bytes[len] || bytes[len + 1]);) len += 2;
    if (!session_open_echo(s) ||
        REAL(bind_text64)(s->echo, 1, text, (uint64_t)len, SQLITE_TRANSIENT,
                          (unsigned char)encoding))
        return NULL;
    return session_run_echo(s);
}

bool session_is_attached(struct session *s, const char *schema)
{
    for (int i = 2; schema && sqlite3_db_name(s->db, i); i++)
        if (!sqlite3_stricmp(sqlite3_db_name(s->db, i), schema)) return true;
    return false;
}
