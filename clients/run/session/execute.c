/* SPDX-License-Identifier: MIT */
#include "clients/run/session/execute.h"

#include "clients/run/session/call_table.h"
#include "clients/run/session/local.h"
#include "clients/run/session/mirror.h"
#include "clients/run/session/schema.h"
#include "clients/run/session/time_zone.h"
#include "core/base/sip.h"

enum { SCHEMA_RETRIES = 25 };

static struct query execute_make_query(struct statement *t)
{
    enum plan_kind kind = t->plan.kind;

    return (struct query){
        .sql = sqlite3_sql(t->handle),
        .parameters = t->parameters,
        .n_parameters = t->n_parameters,
        .writes = t->plan.writes,
        .may_commit = kind == PLAN_COMMIT ||
                      (kind == PLAN_RELEASE && !t->session->transaction.began),
        .is_control = kind >= PLAN_BEGIN,
        .is_begin = kind == PLAN_BEGIN,
        .checks_schema = kind != PLAN_PRAGMA || t->session->transaction.open,
        .rows = &t->rows,
    };
}

/* The mirror takes part in every transaction, for its schema and for attached files. */
static int execute_control(struct statement *t)
{
    struct session *s = t->session;
    struct query query = execute_make_query(t);
    bool was_open = s->transaction.open;

    if (s->evaluating) return session_refuse(s, "transaction control inside a function");
    if (t->plan.kind == PLAN_ROLLBACK && was_open) {
        transaction_rollback(s);
        return session_status(s, SQLITE_OK);
    }
    if (transaction_run(s, &query)) return s->code;
    if (!statement_run_on_mirror(t)) {
        if (t->plan.kind == PLAN_ROLLBACK_TO) schema_after_rollback(s);
    } else if (was_open && !s->transaction.open) {
        session_fail(s, SQLITE_IOERR,
                     "the cluster committed, but the attached databases rolled back: %s",
                     session_message(s));
    } else {
        transaction_rollback(s);
    }
    return s->code;
}

/* Either side may have rolled back by itself. */
static void execute_align_transactions(struct session *s)
{
    if (s->evaluating || s->transaction.open == !sqlite3_get_autocommit(s->db)) return;
    struct saved_error error = session_save_error(s);

    if (s->transaction.open)
        transaction_rollback(s);
    else
        mirror_query(s, NULL, "ROLLBACK");
    schema_after_rollback(s);
    session_restore_error(s, error);
}

/* The server's schema check precedes the statement, so a change can slip in between. */
static int execute_check_columns(struct statement *t, const struct query *query)
{
    struct session *s = t->session;
    uint64_t digest = 0;

    if (!t->rows.width || query->names_digest == t->checked_names) return SQLITE_OK;
    for (int i = 0; i < REAL(column_count)(t->current); i++) {
        const char *name = REAL(column_name)(t->current, i);

        if (name) digest = sip_hash(digest, name, strlen(name));
    }
    if (digest != query->names_digest && (schema_verify(s) || statement_refresh(t)))
        return s->code;
    if (t->rows.width != REAL(column_count)(t->current))
        return session_fail(
            s, SQLITE_ERROR,
            "the statement was executed, but the schema changed its columns meanwhile");
    t->checked_names = query->names_digest;
    return SQLITE_OK;
}

static void execute_count(struct statement *t, const struct query *query)
{
    struct session *s = t->session;

    s->counters.total_changes += query->effect.total_changes;
    if (t->plan.kind == PLAN_DML) s->counters.changes = query->effect.changes;
    if (query->effect.sets_rowid ||
        (t->plan.kind == PLAN_DML && t->plan.inserts && query->effect.changes))
        s->counters.last_insert_rowid = s->remote.counters.last_insert_rowid;
}

static void execute_follow_pragma(struct statement *t)
{
    struct session *s = t->session;

    if (t->plan.is_setting) mirror_query(s, NULL, "%s", sqlite3_sql(t->handle));
    if (!REAL(column_count)(t->current)) spool_clear(&t->rows);
}

/* The same setting as sqlite3_busy_timeout(), which each request carries. */
static int execute_set_busy_timeout(struct statement *t)
{
    if (statement_run_on_mirror(t)) return t->session->code;
    t->session->remote.busy_timeout_ms =
        (int)mirror_read_pragma(t->session, "busy_timeout");
    t->session->callbacks.busy = NULL;
    return SQLITE_OK;
}

static int execute_remote(struct statement *t)
{
    struct session *s = t->session;
    struct query query = execute_make_query(t);
    bool calls = t->plan.kind <= PLAN_DML && t->plan.scalars.len;
    int code = calls ? call_table_run(t, &query) : transaction_run(s, &query);

    if (calls && code == SQLITE_NOTFOUND) {
        spool_clear(&t->rows);
        return local_run(t, *(char **)(void *)t->plan.scalars.data);
    }
    if (query.executed && code != SQLITE_SCHEMA) execute_count(t, &query);
    if (code) return code == SQLITE_READONLY ? session_status(s, code) : code;
    if (t->plan.kind == PLAN_QUERY || t->plan.kind == PLAN_DML)
        return execute_check_columns(t, &query);
    if (t->plan.kind == PLAN_DDL) schema_apply(s, query.sql);
    if (t->plan.kind == PLAN_PRAGMA) execute_follow_pragma(t);
    return SQLITE_OK;
}

static const char *execute_local_cause(const struct statement *t)
{
    const struct counters *ours = &t->session->counters,
                          *theirs = &t->session->remote.counters;
    const struct plan *plan = &t->plan;

    if (plan->local_cause) return plan->local_cause;
    if (plan->kind == PLAN_EXPLAIN && plan->scalars.len) return "an application function";
    if (plan->kind <= PLAN_DML && time_zone_is_needed(t))
        return "local time (TZ=UTC avoids this)";
    if (t->has_pointer) return "a pointer parameter";
    if ((plan->reads_rowid && ours->last_insert_rowid != theirs->last_insert_rowid) ||
        (plan->reads_changes && ours->changes != theirs->changes) ||
        (plan->reads_total && ours->total_changes != theirs->total_changes))
        return plan->kind <= PLAN_DML ? "the counters of a local statement" : NULL;
    return NULL;
}

int execute_check_write(struct session *s)
{
    const struct callbacks *c = &s->callbacks;

    if (c->update || c->preupdate || c->wal || c->commit || c->rollback)
        return session_refuse(
            s, "writes while an update, commit, rollback or WAL hook is set");
    if (s->evaluating) return session_refuse(s, "writes inside a function");
    return SQLITE_OK;
}

static int execute_once(struct statement *t)
{
    struct session *s = t->session;

    spool_clear(&t->rows);
    if (statement_refresh(t)) return s->code;
    if (t->plan.kind >= PLAN_BEGIN) return execute_control(t);
    if (t->plan.kind == PLAN_PRAGMA && t->plan.sets_busy_timeout)
        return execute_set_busy_timeout(t);
    if (t->plan.kind == PLAN_DML || t->plan.kind == PLAN_DDL) {
        if (s->read_only && t->plan.writes && !t->plan.target_is_temp)
            return session_status(s, SQLITE_READONLY);
        if (execute_check_write(s)) return s->code;
    }
    const char *cause = execute_local_cause(t);

    if (!cause) return execute_remote(t);
    if (t->plan.kind == PLAN_DDL || t->plan.kind == PLAN_ATTACH) s->generation++;
    return local_run(t, cause);
}

int execute_statement(struct statement *t)
{
    struct session *s = t->session;
    int code = execute_once(t);

    for (int i = 0; code == SQLITE_SCHEMA && i < SCHEMA_RETRIES; i++)
        if (!(code = schema_verify(s))) code = execute_once(t);
    execute_align_transactions(s);
    return code;
}
