/* SPDX-License-Identifier: MIT */
#include "cli/shell/statement.h"

#include <stdlib.h>
#include <string.h>

#include "cli/shell/batch.h"
#include "cli/shell/live.h"
#include "cli/shell/settings.h"
#include "cli/text/pragma.h"
#include "core/base/utf8.h"

/* The rest of a script may depend on the statement. */
static enum session_sql statement_refuse(struct session *s, const char *sql,
                                         const char *reason, const char *advice)
{
    size_t len;

    sql = sqltext_token(sql, &len);
    len = strcspn(sql, "\r\n");
    const size_t shown = utf8_prefix(sql, len > 200 ? 200 : len);

    session_fail(s, "not run, as %s: %.*s%s: %s", reason, (int)shown, sql,
                 sql[shown] ? " ..." : "", advice);
    session_stop(s);
    return SESSION_SQL_FAILED;
}

/* The server would replace bytes that are not UTF-8. They are harmless in a comment before the
 * statement, and around BEGIN and COMMIT. */
static bool statement_is_utf8(const char *sql)
{
    size_t len;

    sql = sqltext_token(sql, &len);
    len = strlen(sql);
    return utf8_prefix(sql, len) == len || sqltext_kind(sql) == SQLTEXT_TRANSACTS;
}

/* A user whose BEGIN has failed may type on without reading the error. */
static enum session_sql statement_refuse_control(struct session *s,
                                                 const struct statement *st,
                                                 const char *reason, const char *advice)
{
    (void)statement_refuse(s, st->sql, reason, advice);
    if (st->typed && transaction_was_to_begin(st->sql) &&
        (s->live.state == LIVE_NONE || s->live.unbegun))
        live_fail_to_begin(s);
    return SESSION_SQL_FAILED;
}

static void statement_show_plan(struct session *s, const char *sql)
{
    enum sqltext_kind kind = sqltext_kind(sql);
    const char *at = sql;
    char *query;

    if ((kind != SQLTEXT_READS && kind != SQLTEXT_WRITES) ||
        sqltext_skip(&at, "EXPLAIN") || s->live.state > LIVE_OPEN || batch_is_tied(s) ||
        s->batch.edits_schema || !batch_flush(s))
        return;
    if (asprintf(&query, "EXPLAIN QUERY PLAN %s", sql) < 0) return;
    s->shows_plan = true;
    live_query(s, query);
    s->shows_plan = false;
    free(query);
}

/* A statement outside any transaction. */
static enum session_sql statement_send(struct session *s, const struct statement *st,
                                       const struct pragma *pragma)
{
    s->sql_line = st->line;
    s->hides_count =
        !st->typed && (pragma->role == PRAGMA_OF_KEYS || pragma->role == PRAGMA_OF_FILE);
    enum session_sql outcome = session_sql(s, st->sql, st->may_go_on);

    s->sql_line = 0;
    s->hides_count = false;
    if (outcome == SESSION_SQL_FAILED && pragma->name && !s->unbuffered) session_stop(s);
    return outcome;
}

/* rqlite has one connection for all its clients. */
static enum session_sql statement_run_shared(struct session *s,
                                             const struct statement *st,
                                             const struct pragma *pragma)
{
    bool is_switch = pragma->role == PRAGMA_OF_KEYS || pragma->role == PRAGMA_OF_MEANING;

    if (transaction_begins(st->sql))
        return statement_refuse_control(
            s, st, "rqlite would keep the transaction open for all clients",
            "put all of it in a file, and run that with .restore");
    if (s->live.state != LIVE_NONE) return live_sql(s, st->sql, st->may_go_on);
    if (!st->typed && pragma->role == PRAGMA_OF_FILE) return SESSION_SQL_DONE;
    if (pragma->role == PRAGMA_OF_KEYS && !pragma->on && s->enforces_keys && !st->typed &&
        (!s->arguments || s->reading > 0))
        return statement_refuse(s, st->sql, "rqlite would apply it to all clients",
                                "load a dump with .restore, or pass this as an argument");
    enum session_sql outcome = statement_send(s, st, pragma);

    if (outcome == SESSION_SQL_DONE && is_switch)
        session_warn("PRAGMA %s=%s applies to all clients from now on", pragma->name,
                     pragma->on ? "ON" : "OFF");
    return outcome;
}

/* Dumps have these inside their transaction, where they have no effect. */
static bool statement_is_ignored(const struct session *s, const struct pragma *pragma)
{
    return s->live.state == LIVE_OPEN && !s->unbuffered &&
           (pragma->role == PRAGMA_OF_KEYS ||
            (pragma->role == PRAGMA_OF_FILE &&
             strcmp(pragma->name, "journal_mode") != 0));
}

bool statement_waits(const struct session *s, const struct statement *st)
{
    return !st->by_hand && session_has_connection(s) && batch_wants(s, st->sql) &&
           transaction_turn(&s->live.shape, st->sql) < TRANSACTION_COMMIT;
}

enum session_sql statement_run(struct session *s, const struct statement *st)
{
    const char *sql = st->sql, *at = sql;
    const struct pragma pragma = pragma_read(sql);

    if (!statement_is_utf8(sql))
        return statement_refuse(s, sql, "it is not UTF-8",
                                st->typed
                                    ? "the terminal has to send UTF-8"
                                    : "convert it with iconv; load a dump of sqlite3 "
                                      "with .restore, which keeps its bytes");
    if (pragma.role == PRAGMA_DOUBTFUL && !st->typed && !s->unbuffered)
        return statement_refuse(s, sql, "the shell does not know this form",
                                "write PRAGMA name=value; and ON or OFF for a switch");
    if (!transaction_is_known(sql))
        return statement_refuse_control(
            s, st, "the shell does not know this form",
            "write BEGIN; COMMIT; ROLLBACK; SAVEPOINT name; RELEASE name; or ROLLBACK TO "
            "name; with a semicolon before it");
    if (st->typed && transaction_begins(sql)) live_forget_unbegun(s);
    if (s->live.state == LIVE_FAILED) batch_drop(s);
    if (s->explains) statement_show_plan(s, sql);
    if (!session_has_connection(s)) return statement_run_shared(s, st, &pragma);
    if (st->by_hand && sqltext_skip(&at, "ATTACH"))
        return statement_refuse(
            s, sql, "an attached database ends with its request",
            "put all statements that need it in a file, and .read that");
    settings_note(s, sql);
    if (!st->by_hand) {
        if (statement_is_ignored(s, &pragma)) return SESSION_SQL_DONE;
        if (pragma.role == PRAGMA_WIDE && !s->connection.in_transaction &&
            !s->live.wrote && s->live.state <= LIVE_OPEN)
            return batch_set_encoding(s, sql) ? SESSION_SQL_DONE : SESSION_SQL_FAILED;
        if (batch_wants(s, sql)) return batch_add(s, sql);
    }
    if (s->live.state != LIVE_NONE) return live_sql(s, sql, st->may_go_on);
    if (!transaction_begins(sql)) return statement_send(s, st, &pragma);
    return live_begin(s, sql) ? SESSION_SQL_DONE : SESSION_SQL_FAILED;
}
