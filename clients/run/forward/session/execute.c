/* SPDX-License-Identifier: MIT */
#include "clients/run/forward/session/execute.h"

#include <stdlib.h>

#include "clients/run/common/channel.h"
#include "clients/run/forward/session/call_table.h"
#include "clients/run/forward/session/download.h"
#include "clients/run/forward/session/local.h"
#include "clients/run/forward/session/mirror.h"
#include "clients/run/forward/session/schema.h"
#include "clients/run/forward/session/time_zone.h"
#include "core/base/sip.h"

enum { SCHEMA_RETRIES = 25, SHORT_STATEMENT_STEPS = 10 };

static bool execute_spares_main(const struct statement *t)
{
    return t->plan.target_is_temp && !t->plan.writes_main;
}

struct query execute_make_query(struct statement *t)
{
    enum plan_kind kind = t->plan.kind;

    return (struct query){
        .sql = sqlite3_sql(t->handle),
        .parameters = t->parameters,
        .n_parameters = t->n_parameters,
        .writes = t->plan.writes,
        .spares_main = execute_spares_main(t),
        .ignores_snapshot =
            (kind == PLAN_PRAGMA && !t->plan.uses_header) || kind == PLAN_OTHER,
        .may_commit = kind == PLAN_COMMIT ||
                      (kind == PLAN_RELEASE && !tx_has_begin(&t->session->tx)),
        .is_control = kind >= PLAN_BEGIN,
        .is_begin = kind == PLAN_BEGIN,
        .checks_schema = kind != PLAN_PRAGMA || tx_is_open(&t->session->tx),
        .has_limits = kind <= PLAN_DDL,
        .rows = &t->rows,
    };
}

/* Until a transaction needs the cluster, the mirror alone checks its control statements. */
static bool execute_is_local_control(struct session *s, const struct query *query)
{
    if (replica_route(s)) return false;
    return tx_is_open(&s->tx) ? !query->may_commit || tx_may_commit(&s->tx)
                              : !query->writes;
}

static int execute_local_control(struct statement *t, struct query *query)
{
    struct session *s = t->session;

    if (statement_run_on_mirror(t)) return s->code;
    if (t->plan.kind == PLAN_ROLLBACK_TO) {
        transaction_notify(s, TX_ROLLED_BACK_TO);
        schema_after_rollback(s);
    }
    if (!sqlite3_get_autocommit(s->db))
        transaction_record_local(s, query);
    else if (s->remote.in_transaction) /* left by a replay that failed */
        transaction_rollback(s);
    else
        transaction_notify(s, TX_ENDED);
    return s->code;
}

/* The mirror takes part in every transaction, for its schema and for attached files. */
static int execute_control(struct statement *t)
{
    struct session *s = t->session;
    struct query query = execute_make_query(t);
    bool was_open = tx_is_open(&s->tx);

    if (s->evaluating) return session_refuse(s, "transaction control inside a function");
    /* BEGIN adopts it, and the others find no transaction. */
    if (tx_is_implicit(&s->tx)) {
        if (!statement_run_on_mirror(t)) transaction_notify(s, TX_ADOPTED);
        return s->code;
    }
    if (t->plan.kind == PLAN_ROLLBACK && was_open) {
        transaction_rollback(s);
        return session_status(s, SQLITE_OK);
    }
    if (execute_is_local_control(s, &query)) return execute_local_control(t, &query);
    if (transaction_run(s, &query)) return s->code;
    if (t->plan.kind == PLAN_ROLLBACK_TO) transaction_notify(s, TX_ROLLED_BACK_TO);
    if (!statement_run_on_mirror(t)) {
        if (t->plan.kind == PLAN_ROLLBACK_TO) schema_after_rollback(s);
    } else if (was_open && !tx_is_open(&s->tx)) {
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
    if (s->evaluating || tx_is_implicit(&s->tx) ||
        tx_is_open(&s->tx) == !sqlite3_get_autocommit(s->db))
        return;
    struct saved_error error = session_save_error(s);

    if (tx_is_open(&s->tx))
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
    if (t->plan.kind == PLAN_DML)
        s->counters.changes = t->changes = query->effect.changes;
    if (query->effect.sets_rowid)
        s->counters.last_insert_rowid = s->remote.counters.last_insert_rowid;
}

static void execute_follow_pragma(struct statement *t)
{
    struct session *s = t->session;

    replica_follow_setting(t);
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

/* Changes in the log count, unless all entries since the last call are the connection's. */
static int execute_data_version(struct statement *t)
{
    struct session *s = t->session;
    struct query query = {.sql = UNCOUNTED MIRROR_PROBE,
                          .checks_schema = true,
                          .may_be_local = s->snapshot.is_local};

    if (transaction_run(s, &query)) return s->code;
    if (query.read_index > s->seen_index) {
        s->data_version += !s->data_version || s->remote.own_from > s->seen_index + 1 ||
                           s->remote.own_to < query.read_index;
        s->seen_index = query.read_index;
    }
    if (t->plan.kind != PLAN_PRAGMA) return SQLITE_OK; /* it reads the mirror's table */
    t->rows.width = 1;
    spool_append(&t->rows, VALUE_INTEGER(s->data_version));
    return SQLITE_OK;
}

/* An upsert may leave last_insert_rowid() unchanged, so the server must start from ours. */
static int execute_send_rowid(struct session *s)
{
    if (s->counters.last_insert_rowid == s->remote.counters.last_insert_rowid)
        return SQLITE_OK;
    char *sql =
        sqlite3_mprintf("CREATE TEMP TABLE rqlite_run(a); INSERT INTO "
                        "temp.rqlite_run(rowid) VALUES(%lld); DROP TABLE temp.rqlite_run",
                        (long long)s->counters.last_insert_rowid);
    int code = transaction_run(
        s, &(struct query){.sql = sql, .writes = true, .checks_schema = true});

    sqlite3_free(sql);
    return code == SQLITE_READONLY ? session_status(s, code) : code;
}

static bool execute_lacks_extension(struct session *s)
{
    static const char *const PREFIXES[] = {[EXTENSION_COLLATION] =
                                               "no such collation sequence: ",
                                           [EXTENSION_MODULE] = "no such module: "};

    for (const struct extension *e = s->extensions; e; e = e->next) {
        const char *prefix = PREFIXES[e->kind] ? PREFIXES[e->kind] : "no such function: ";

        if (!strncmp(session_message(s), prefix, strlen(prefix)) &&
            !sqlite3_stricmp(session_message(s) + strlen(prefix), e->name))
            return true;
    }
    return false;
}

/* Adds the cause and the remedy to an error of the cluster. */
static int execute_explain_failure(struct statement *t)
{
    struct session *s = t->session;

    if (s->code == SQLITE_READONLY) return session_status(s, s->code);
    if (t->plan.needs_file && (s->code == SQLITE_ERROR || s->code == SQLITE_AUTH))
        return session_fail(s, s->code, "%s" SESSION_REMEDY, session_message(s));
    if (!execute_lacks_extension(s)) return s->code;
    return session_fail(
        s, s->code,
        "%s; rqlite-run does not support application functions, collations or "
        "modules in the schema" SESSION_REMEDY,
        session_message(s));
}

static bool execute_has_calls(struct statement *t)
{
    return t->plan.kind <= PLAN_DML && (t->plan.scalars.len || time_zone_is_needed(t));
}

static int execute_remote(struct statement *t)
{
    struct session *s = t->session;
    struct query query = execute_make_query(t);
    bool calls = execute_has_calls(t);

    /* It needs no snapshot, and moving a local one to the leader could fail. */
    if (t->plan.kind == PLAN_PRAGMA && t->plan.reads_setting && !query.writes &&
        REAL(column_count)(t->current) && tx_is_local(&s->tx) &&
        !s->remote.in_transaction)
        return remote_command(s, &query, false);
    query.opens = query.is_begin = t->holds_commit && !tx_is_open(&s->tx);
    int code = calls ? call_table_run(t, &query) : transaction_run(s, &query);

    if (query.opens) transaction_notify(s, TX_HELD);
    if (calls && code == SQLITE_NOTFOUND) {
        spool_clear(&t->rows);
        if (t->called_application)
            return session_refuse(
                s, "this use of a function that is not registered as deterministic");
        return local_run(t, t->plan.scalars.len ? *(char **)(void *)t->plan.scalars.data
                                                : "local time");
    }
    if (query.executed && code != SQLITE_SCHEMA) execute_count(t, &query);
    if (code) return execute_explain_failure(t);
    if (t->plan.kind == PLAN_QUERY || t->plan.kind == PLAN_DML)
        return execute_check_columns(t, &query);
    if (t->plan.kind == PLAN_DDL) schema_apply(s, &t->plan, query.sql);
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
    if (plan->kind == PLAN_DDL && time_zone_is_needed(t)) return "local time";
    if ((plan->kind == PLAN_QUERY || plan->kind == PLAN_DML) &&
        REAL(limit)(t->session->db, SQLITE_LIMIT_LENGTH, -1) <
            t->session->default_length_limit)
        return "SQLITE_LIMIT_LENGTH";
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

/* A function's queries cannot see the rows that its statement has changed so far. */
static int execute_check_nested_read(struct statement *t)
{
    struct session *s = t->session;
    const struct statement *outer = s->running.statement;
    struct footprint f;
    bool overlaps = false;

    if (outer->plan.kind != PLAN_DML || t->plan.kind != PLAN_QUERY) return SQLITE_OK;
    int code = plan_find_footprint(s, sqlite3_sql(t->handle), &f);

    if (!code)
        code = mirror_exists(
            s, &overlaps,
            "SELECT 1 FROM %s.sqlite_master WHERE tbl_name = %Q AND rootpage IN (-1%s)",
            outer->plan.target_is_temp ? "temp" : "main", outer->plan.target.data,
            f.roots[outer->plan.target_is_temp].data);
    plan_fini_footprint(&f);
    return overlaps ? session_refuse(s, "a function that reads the table being written")
                    : code;
}

/* With a short period, SQLite calls the progress handler in every statement. */
static int execute_check_progress(struct statement *t)
{
    struct session *s = t->session;

    if (!s->callbacks.progress || s->callbacks.progress_period > SHORT_STATEMENT_STEPS ||
        !session_is_cancelled(s))
        return SQLITE_OK;
    if (t->plan.writes) transaction_rollback(s);
    return session_status(s, SQLITE_INTERRUPT);
}

static bool execute_has_foreign_keys(struct statement *t)
{
    bool found = false;

    mirror_exists(t->session, &found,
                  "SELECT 1 FROM pragma_foreign_keys, pragma_foreign_key_list(%Q) WHERE "
                  "foreign_keys",
                  t->plan.target.data);
    return found;
}

static bool execute_returns_written_rows(const struct statement *t)
{
    return t->plan.kind == PLAN_DML && t->plan.target.len &&
           REAL(column_count)(t->current);
}

/* Until execute_end(), the statement holds what it would hold in SQLite. */
static void execute_hold(struct statement *t)
{
    struct session *s = t->session;

    if (t->holds_snapshot) return;
    t->holds_commit = execute_returns_written_rows(t) && transaction_holds(s, TX_WRITE);
    t->holds_snapshot = t->holds_commit || t->plan.is_data_version ||
                        (t->plan.kind == PLAN_QUERY && t->plan.reads_main);
    s->writers += t->holds_commit;
    s->snapshot.readers += t->holds_snapshot;
}

static int execute_take_lease(struct session *s)
{
    if (tx_has_lease(&s->tx)) return SQLITE_OK;
    if (tx_is_open(&s->tx))
        return transaction_run(s, &(struct query){.sql = UNCOUNTED MIRROR_PROBE,
                                                  .writes = true,
                                                  .needs_lease = true});
    int code = transaction_begin(s, true);

    for (int i = 0; code == SQLITE_SCHEMA && i < SCHEMA_RETRIES; i++)
        if (!(code = schema_verify(s))) code = transaction_begin(s, true);
    if (!code) transaction_notify(s, TX_HELD);
    return code;
}

int execute_lock(struct statement *t, bool writes)
{
    struct session *s = t->session;

    if (t->active || !transaction_holds(s, writes ? TX_WRITE : TX_READ)) return SQLITE_OK;
    if (writes && execute_take_lease(s)) return s->code;
    t->active = t->holds_snapshot = true;
    t->holds_commit = writes;
    s->active++;
    s->snapshot.readers++;
    s->writers += writes;
    return SQLITE_OK;
}

/* Only queries, DML and BEGIN join the transaction of an unfinished write. Others commit it. */
static int execute_leave_implicit(struct statement *t)
{
    struct session *s = t->session;
    enum plan_kind kind = t->plan.kind;
    bool needs_autocommit = kind == PLAN_OTHER || kind == PLAN_DDL ||
                            kind == PLAN_ATTACH || kind == PLAN_SAVEPOINT ||
                            t->plan.is_setting;

    if (!tx_is_implicit(&s->tx) || s->evaluating || !needs_autocommit) return SQLITE_OK;
    session_status(s, SQLITE_OK);
    return transaction_finish(s, true);
}

static int execute_once(struct statement *t)
{
    struct session *s = t->session;

    spool_recycle(&t->rows);
    if (statement_refresh(t) || execute_leave_implicit(t)) return s->code;
    if (t->plan.kind >= PLAN_BEGIN) return execute_control(t);
    if (t->plan.is_vacuum_into) return download_vacuum_into(t);
    execute_hold(t);
    if (t->plan.is_data_version) {
        int code = execute_data_version(t);

        if (code == SQLITE_NOTFOUND) return execute_remote(t);
        if (code || t->plan.kind == PLAN_PRAGMA) return code;
    }
    if (t->plan.kind == PLAN_PRAGMA && t->plan.sets_busy_timeout)
        return execute_set_busy_timeout(t);
    if (t->plan.kind == PLAN_DML || t->plan.kind == PLAN_DDL) {
        if (s->read_only && t->plan.writes && !execute_spares_main(t))
            return session_status(s, SQLITE_READONLY);
        if (execute_check_write(s)) return s->code;
    }
    if (execute_check_progress(t) || (s->evaluating && execute_check_nested_read(t)))
        return s->code;
    if (replica_run(t)) return s->code;
    if (t->plan.creates_trigger && s->extensions &&
        schema_check_trigger(s, sqlite3_sql(t->handle), (char *)t->plan.target.data))
        return s->code;
    if (t->plan.kind == PLAN_DML && t->plan.inserts && !execute_local_cause(t) &&
        execute_send_rowid(s))
        return s->code;
    const char *cause = execute_local_cause(t);

    /* A statement that is one request opens its transaction itself. */
    if (t->holds_commit && !tx_is_open(&s->tx) &&
        (cause || execute_has_calls(t) || execute_spares_main(t) || s->snapshot.index)) {
        if (transaction_begin(s, !execute_spares_main(t))) return s->code;
        transaction_notify(s, TX_HELD);
    }
    t->called_application = false;
    /* Local execution sends single rows, which foreign keys may reject. */
    if (!cause && t->plan.prefers_local &&
        !(t->plan.writes && execute_has_foreign_keys(t))) {
        int code = local_run(t, *(char **)(void *)t->plan.scalars.data);

        if (code != SQLITE_ERROR || t->called_application) return code;
    }

    if (!cause) return execute_remote(t);
    if (t->plan.kind == PLAN_DDL || t->plan.kind == PLAN_ATTACH) s->generation++;
    return local_run(t, cause);
}

int execute_statement(struct statement *t)
{
    struct session *s = t->session;
    struct statement *outer = s->running.statement;

    if (!outer) s->running.statement = t;
    int code = execute_once(t);

    for (int i = 0; code == SQLITE_SCHEMA && i < SCHEMA_RETRIES; i++)
        if (!(code = schema_verify(s))) code = execute_once(t);
    /* As in SQLite, even if the write had not reached the server. */
    if (code == SQLITE_INTERRUPT && t->plan.kind == PLAN_DML) transaction_rollback(s);
    execute_align_transactions(s);
    s->running.statement = outer;
    /* Its own requests have needed the snapshot in any case. */
    if (t->holds_snapshot && !transaction_holds(s, TX_READ)) execute_end(t);
    return code;
}

void execute_end(struct statement *t)
{
    struct session *s = t->session;

    s->writers -= t->holds_commit;
    s->snapshot.readers -= t->holds_snapshot;
    t->holds_commit = t->holds_snapshot = false;
    if (s->snapshot.readers) replica_flush(s);
    if (tx_is_implicit(&s->tx) && !s->writers) {
        struct saved_error status = session_save_error(s);

        if (transaction_finish(s, !t->rows.error &&
                                      transaction_commits_after(t->error.code)) &&
            (!t->failed || t->changes)) {
            statement_discard_changes(t);
            free(t->error.message);
            t->error = session_save_error(s);
            t->failed = true;
        }
        session_status(s, SQLITE_OK);
        session_restore_error(s, status);
    }
    snapshot_release(s);
}

void execute_recover(struct session *s)
{
    struct statement *t = s->running.statement;

    s->plan = NULL;
    s->evaluating = 0;
    node_file_recover(&s->replica.file);
    if (!t) return;
    REAL(finalize)(s->running.evaluator);
    REAL(reset)(t->handle);
    t->executing = false;
    spool_clear(&t->rows);
    t->rows.error = SQLITE_ABORT;
    local_recover(t);
    s->running = (struct running){0};
    execute_align_transactions(s);
}
