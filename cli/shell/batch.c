/* SPDX-License-Identifier: MIT */
#include "cli/shell/batch.h"

#include <string.h>

#include "cli/shell/live.h"
#include "cli/shell/settings.h"
#include "cli/text/dumped.h"
#include "cli/text/leftover.h"
#include "cli/text/pragma.h"
#include "cli/text/sqlkind.h"

static struct sqltext_list batch_list(const struct batch *b)
{
    return (struct sqltext_list){(const char *)b->statements.data, b->n};
}

static void batch_clear(struct batch *b)
{
    buf_fini(&b->statements);
    *b = (struct batch){};
    buf_init(&b->statements, 0);
}

/* Is the queue more than a transaction? */
static bool batch_is_script(const struct batch *b)
{
    return b->attaches || b->edits_schema;
}

/* --- one request for all -------------------------------------------------------------- */

/* The caller ends *reply in any case. */
static bool batch_send_load(struct session *s, struct sqltext_list list, bool atomic,
                            struct client_reply *reply)
{
    char path[SETTINGS_PATH_MAX];
    struct client_request request = {.method = "POST",
                                     .path = settings_load_path(s, path),
                                     .no_timeout = true,
                                     .shows_progress = true};
    struct buf text;
    bool ok = false;

    buf_init(&text, 0);
    if (atomic) buf_append_str(&text, "BEGIN;\n");
    for (const char *sql; (sql = sqltext_pop(&list));) {
        buf_append_str(&text, sql);
        buf_append_str(&text, sql[strlen(sql) - 1] == ';' ? "\n" : "\n;\n");
    }
    if (atomic) buf_append_str(&text, "COMMIT;\n");
    request.body = (struct client_body){"text/plain", text.data, text.len, NULL};
    if (buf_error(&text))
        session_fail(s, "out of memory");
    else
        ok = session_send(s, &request, reply);
    buf_fini(&text);
    return ok;
}

/* A load returns no rows, and runs without the connection's TEMP objects and parameters. */
static bool batch_needs_load(const struct session *s, struct sqltext_list list)
{
    return !s->batch.has_rows && !s->connection.has_temp &&
           json_object_size(s->parameters) == 0 &&
           dumped_needs_load(list, batch_list(&s->batch).first) && !leftover_temp(list);
}

/* May a request that has failed as a whole have been applied? */
static bool batch_is_in_doubt(const struct session *s, const struct client_reply *reply,
                              bool loads)
{
    if (reply->doubtful) return true;
    if (!loads && s->connection.failure)
        return s->connection.failure == CONNECTION_UNKNOWN;
    if (*reply->failure)
        return strcmp(reply->failure, "OUTCOME_UNKNOWN") == 0 ||
               strcmp(reply->failure, "EXECUTED") == 0;
    if (reply->status == 200) return !loads;
    return reply->status != 0 && reply->status / 100 != 4 && reply->status != 503;
}

static const char *batch_last_write(struct sqltext_list list)
{
    const char *last = list.first;

    for (const char *sql; (sql = sqltext_pop(&list));)
        if (sqlkind_may_write(sql)) last = sql;
    return last;
}

/* `failed` is the statement at fault, if the server has named one. */
static void batch_report(struct session *s, struct sqltext_list list, bool atomic,
                         const char *failed, bool in_doubt)
{
    if (in_doubt)
        session_fail_at(s,
                        "the outcome is unknown; before you repeat the script, check "
                        "whether this was applied",
                        batch_last_write(list));
    else if (!atomic)
        session_fail_at(s,
                        failed ? "what was committed before this statement stays"
                               : "the script may have been applied in part, from here on",
                        failed ? failed : list.first);
    else if (failed)
        session_fail_at(s, "nothing of the transaction was done, as this failed", failed);
    else
        session_fail_at(s, "nothing of the transaction was done from here on",
                        list.first);
    if (atomic && failed && batch_is_script(&s->batch))
        session_fail_at(s, "the script is one transaction from here on", list.first);
}

static bool batch_send_whole(struct session *s)
{
    struct sqltext_list list = batch_list(&s->batch);
    const bool atomic = !batch_is_script(&s->batch) || !s->batch.has_commits;
    const char *at = list.first, *failed = NULL;
    struct client_reply reply = {};
    bool ok;

    if (atomic && sqltext_skip(&at, "BEGIN")) (void)sqltext_pop(&list);
    const bool loads = batch_needs_load(s, list);

    live_close(s);
    if (loads)
        ok = batch_send_load(s, list, atomic, &reply) &&
             session_show_reply(s, &reply, SQLTEXT_OTHER, false) == SESSION_SQL_DONE;
    else
        ok = session_send_list(s, list, atomic, &reply) &&
             session_show_list(s, &reply, list, atomic, &failed);
    if (reply.status == 413)
        session_fail(s, "the transaction is too large for one request: load so much from "
                        "a SQLite file, with .restore");
    if (failed &&
        strstr((const char *)reply.body.data, "ATTACH in a transaction of several"))
        session_fail(s, "ATTACH cannot be combined with TEMP objects: drop them before "
                        "it, or create those tables in the attached database");
    if (!ok)
        batch_report(s, list, atomic, failed,
                     !failed && batch_is_in_doubt(s, &reply, loads));
    client_reply_fini(&reply);
    return ok;
}

/* --- the queue ------------------------------------------------------------------------ */

void batch_drop(struct session *s)
{
    const struct batch *b = &s->batch;

    if (b->n > 0 && batch_is_script(b)) {
        session_fail_at(s, "the script ended early, so nothing was done from here on",
                        batch_list(b).first);
        session_stop(s);
    }
    session_doom(s);
    batch_clear(&s->batch);
}

/* `whole`: the queue leaves no transaction open. */
static bool batch_send(struct session *s, bool whole)
{
    struct sqltext_list list = batch_list(&s->batch);
    const bool vacuums = s->batch.vacuums;
    bool ok = s->live.state <= LIVE_OPEN;

    for (const char *sql; ok && s->warned && (sql = sqltext_pop(&list));)
        ok = session_may_send(s, sql);
    if (!ok) {
        batch_drop(s);
    } else {
        ok = whole ? batch_send_whole(s) : live_send_list(s, batch_list(&s->batch));
        batch_clear(&s->batch);
    }
    if (ok && vacuums) ok = session_sql(s, "VACUUM", false) == SESSION_SQL_DONE;
    if (!ok) session_stop(s);
    return ok;
}

bool batch_flush(struct session *s)
{
    return s->batch.n == 0 || batch_send(s, batch_is_script(&s->batch));
}

bool batch_is_tied(const struct session *s)
{
    const struct batch *b = &s->batch;

    if (!batch_is_script(b)) return false;
    return b->n_attached > 0 || s->live.state != LIVE_NONE;
}

bool batch_wants(const struct session *s, const char *sql)
{
    const char *at = sql;

    if (s->live.state > LIVE_OPEN) return false;
    if (s->batch.n > 0 || sqltext_skip(&at, "ATTACH")) return true;
    return !s->unbuffered && (s->live.state == LIVE_OPEN || transaction_begins(sql) ||
                              dumped_sets_schema(sql, true));
}

static enum session_sql batch_refuse(struct session *s, const char *why)
{
    session_fail(s, "%s", why);
    session_stop(s);
    return SESSION_SQL_FAILED;
}

/* Is it the DETACH of a database that the queue attaches? */
static bool batch_detaches(const struct batch *b, const char *sql)
{
    struct sqltext_list list = batch_list(b);

    if (b->n_attached == 0 || !sqltext_skip(&sql, "DETACH")) return false;
    (void)sqltext_skip(&sql, "DATABASE");
    const struct sqltext_word name = sqltext_next(&sql);

    if (!sqltext_is_name(name) || !sqltext_is_over(sql)) return false;
    for (const char *at; (at = sqltext_pop(&list));) {
        struct sqltext_word last = {};

        if (!sqltext_skip(&at, "ATTACH")) continue;
        while (!sqltext_is_over(at)) last = sqltext_next(&at);
        if (sqltext_same(last, name)) return true;
    }
    return false;
}

/* DETACH cannot run in an atomic request, whose end detaches all databases. */
static enum session_sql batch_detach(struct session *s)
{
    struct batch *b = &s->batch;

    b->awaits_detach = --b->n_attached > 0;
    return b->awaits_detach || batch_flush(s) ? SESSION_SQL_DONE : SESSION_SQL_FAILED;
}

static enum session_sql batch_append(struct session *s, const char *sql)
{
    struct batch *b = &s->batch;

    buf_append(&b->statements, sql, strlen(sql) + 1);
    if (buf_error(&b->statements)) return batch_refuse(s, "out of memory");
    b->n++;
    b->has_rows = b->has_rows || sqlkind_gives_rows(sql);
    b->has_commits = b->has_commits || transaction_begins(sql) ||
                     pragma_read(sql).role == PRAGMA_OF_KEYS;
    return live_note(s, sql) ? SESSION_SQL_DONE : SESSION_SQL_FAILED;
}

/* Rows for a file must be in it before COMMIT, which may delete them. */
static enum session_sql batch_end_transaction(struct session *s, const char *sql,
                                              bool commits)
{
    const struct batch *b = &s->batch;

    if (commits && b->has_begin && b->n > 1 && (!b->has_rows || s->output == stdout))
        return batch_send(s, true) && !s->stopped ? SESSION_SQL_DONE : SESSION_SQL_FAILED;
    return batch_flush(s) ? live_sql(s, sql, false) : SESSION_SQL_FAILED;
}

enum session_sql batch_add(struct session *s, const char *sql)
{
    struct batch *b = &s->batch;
    const enum transaction_turn turn = transaction_turn(&s->live.shape, sql);
    const bool is_open = s->live.state != LIVE_NONE;
    const char *at = sql;

    if (turn == TRANSACTION_NESTED) return batch_refuse(s, LIVE_NESTED);
    if (!is_open && batch_detaches(b, sql)) return batch_detach(s);
    if (b->awaits_detach)
        return batch_refuse(s, "attached databases end together: put their DETACH "
                               "statements next to each other");
    if (b->vacuums)
        return batch_refuse(s,
                            "only DETACH can follow VACUUM while a database is attached: "
                            "put VACUUM after DETACH");
    if (sqltext_skip(&at, "ATTACH")) {
        if (s->once || (is_open && !b->has_begin && !b->attaches))
            return batch_refuse(s,
                                "ATTACH was not run, because it lasts for one request: "
                                "put it before BEGIN, and use .output instead of .once");
        b->attaches = true;
        b->n_attached++;
    }
    /* The write would commit before the rows are in the file. */
    if (b->attaches && s->output != stdout && sqlkind_may_write(sql) &&
        (b->has_rows || sqlkind_gives_rows(sql)))
        return batch_refuse(s, "a write cannot follow an export to a file while a "
                               "database is attached: put it after DETACH");
    b->edits_schema = b->edits_schema || (!is_open && dumped_sets_schema(sql, true));
    if (!batch_is_script(b) && turn >= TRANSACTION_COMMIT)
        return batch_end_transaction(s, sql, turn == TRANSACTION_COMMIT);
    at = sql;
    if (batch_is_script(b) && !is_open && sqltext_skip(&at, "VACUUM") &&
        sqltext_is_over(at)) {
        b->vacuums = true;
        return SESSION_SQL_DONE;
    }
    if (b->n == 0) b->has_begin = turn == TRANSACTION_BEGIN && transaction_is_plain(sql);
    enum session_sql outcome = batch_append(s, sql);

    if (outcome == SESSION_SQL_DONE && b->edits_schema &&
        dumped_sets_schema(sql, false) && !batch_is_tied(s) && !batch_flush(s))
        outcome = SESSION_SQL_FAILED;
    return outcome;
}

bool batch_set_encoding(struct session *s, const char *sql)
{
    struct client_reply reply = {};
    struct buf list;
    json_t *any = session_ask(s, "SELECT 1 FROM sqlite_schema LIMIT 1");
    bool ok = json_array_size(any) > 0; /* SQLite ignores it then */

    buf_init(&list, 0);
    buf_append(&list, sql, strlen(sql) + 1);
    buf_append(&list, "BEGIN;COMMIT;", sizeof "BEGIN;COMMIT;");
    if (any && !ok && !buf_error(&list))
        ok = batch_send_load(s, (struct sqltext_list){(const char *)list.data, 2}, false,
                             &reply) &&
             session_show_reply(s, &reply, SQLTEXT_TRANSACTS, false) == SESSION_SQL_DONE;
    if (!ok) session_stop(s);
    client_reply_fini(&reply);
    buf_fini(&list);
    json_decref(any);
    return ok;
}
