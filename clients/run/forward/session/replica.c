/* SPDX-License-Identifier: MIT */
#include "clients/run/forward/session/replica.h"

#include <poll.h>
#include <stdlib.h>

#include "clients/run/common/config.h"
#include "clients/run/forward/session/computed_index.h"
#include "clients/run/forward/session/dialect.h"
#include "clients/run/forward/session/execute.h"
#include "core/base/clock.h"

enum { PROGRESS_STEPS = 1000, CLOCK_PATIENCE_MS = 1000 };

/* --- the connection ------------------------------------------------------------------- */

static int replica_should_stop(void *session)
{
    struct session *s = session;

    return !node_file_is_pinned(&s->replica.file) ||
           (s->evaluating && session_is_cancelled(s));
}

/* The mirror owns the context, and calls its destructor. */
static int replica_register(sqlite3 *db, const struct extension *e)
{
    const struct extension_code *c = &e->code;

    if (e->kind == EXTENSION_MODULE) return SQLITE_OK;
    if (e->kind == EXTENSION_COLLATION)
        return REAL(create_collation_v2)(db, e->name, c->flags, c->context, c->compare,
                                         NULL);
    if (c->value)
        return REAL(create_window_function)(db, e->name, e->arguments, c->flags,
                                            c->context, c->step, c->final, c->value,
                                            c->inverse, NULL);
    return REAL(create_function)(db, e->name, e->arguments, c->flags, c->context,
                                 c->scalar, c->step, c->final);
}

/* Make the file's connection evaluate queries as the mirror would. */
static bool replica_configure(struct session *s)
{
    struct replica *r = &s->replica;
    sqlite3 *db = r->file.db;

    if (r->file.is_configured && !r->is_outdated) return true;
    /* An unfinished statement prevents changes to functions, so BEGIN holds the snapshot. */
    if (s->evaluating || REAL(exec)(db, "BEGIN", NULL, NULL, NULL)) return false;
    int code = REAL(reset)(r->file.pin.handle);

    if (!code) code = session_register_counters(s, db);
    for (int i = 0; !code && i < SETTINGS; i++)
        code = REAL(exec)(db, r->settings[i], NULL, NULL, NULL);
    for (const struct extension *e = s->extensions; e && !code; e = e->next)
        code = replica_register(db, e);
    if (code || REAL(step)(r->file.pin.handle) != SQLITE_ROW ||
        REAL(exec)(db, "COMMIT", NULL, NULL, NULL)) {
        node_file_close(&r->file);
        return false;
    }
    dialect_copy_limits(db, s->db);
    REAL(progress_handler)(db, PROGRESS_STEPS, replica_should_stop, s);
    r->file.is_configured = true;
    r->is_outdated = false;
    return true;
}

void replica_follow_setting(struct statement *t)
{
    struct replica *r = &t->session->replica;
    char **sql = &r->settings[t->plan.query_setting];

    if (!t->plan.query_setting) return;
    free(*sql);
    *sql = strdup(sqlite3_sql(t->handle));
    r->is_outdated = true;
    r->lacks_setting |= !*sql;
}

void replica_close(struct session *s)
{
    node_file_close(&s->replica.file);
    buf_fini(&s->replica.computed_roots);
    for (int i = 0; i < SETTINGS; i++) free(s->replica.settings[i]);
}

/* --- the snapshot --------------------------------------------------------------------- */

enum read_route replica_route(struct session *s)
{
    if (!config.text[CONFIG_REPLICA]) return READ_CONNECTION;
    if (s->replica.forks != node_file_count_forks()) {
        s->replica.forks = node_file_count_forks();
        transaction_check_fork(s);
    }
    if (!tx_may_read_locally(&s->tx)) return READ_TRANSACTION;
    if (s->replica.lacks_setting) return READ_CONNECTION;
    if (s->snapshot.is_local) return READ_LOCAL;
    if (s->snapshot.index || s->evaluating) return READ_TRANSACTION;
    return s->remote.has_temp || s->callbacks.authorize || sqlite3_db_name(s->db, 2)
               ? READ_CONNECTION
               : READ_LOCAL;
}

static enum read_route replica_pin(struct session *s, bool waits)
{
    for (uint64_t deadline_ms = 0;; poll(NULL, 0, 1)) {
        enum read_route route = node_file_pin(&s->replica.file);

        if (!waits || (route != READ_BEHIND && route != READ_WAL_SIZE)) return route;
        if (!deadline_ms) deadline_ms = clock_real_ms() + config.timeout_ms;
        if (s->interrupted || clock_real_ms() >= deadline_ms) return route;
    }
}

/* Continue the local snapshot, or start one. replica_leave() must follow in any case. */
static enum read_route replica_enter(struct session *s, bool waits)
{
    struct node_file *f = &s->replica.file;

    node_file_enter(f);
    if (!s->snapshot.is_local) {
        enum read_route route = replica_pin(s, waits);

        if (route) return route;
        snapshot_start_locally(s, f->index);
    } else if (!node_file_is_pinned(f)) {
        return READ_TRANSACTION;
    }
    return replica_configure(s) ? READ_LOCAL : READ_ERROR;
}

static void replica_leave(struct session *s, bool keeps_snapshot)
{
    if (!keeps_snapshot && s->snapshot.is_local) snapshot_move(s, 0);
    if (!s->evaluating) snapshot_release(s);
    node_file_leave(&s->replica.file);
}

static bool replica_has_other_schema(const struct session *s)
{
    return s->has_schema && s->schema_version != s->replica.file.schema_version;
}

/* --- the library's queries ------------------------------------------------------------ */

static bool replica_fetch(struct session *s, const char *sql, struct spool *rows,
                          uint64_t *digest)
{
    struct replica *r = &s->replica;
    struct spool discarded = {0};

    if (!rows) rows = &discarded;
    bool done = sql && node_file_prepare(&r->file, &r->own_query, sql) &&
                !spool_fill(rows, r->own_query.handle) && node_file_is_pinned(&r->file) &&
                !rows->error && spool_digest(rows, digest);

    node_file_finalize(&r->file, &r->own_query);
    if (!done || rows == &discarded) spool_clear(rows);
    return done;
}

bool replica_digest(struct session *s, const char *sql, uint64_t *out)
{
    bool done = !replica_enter(s, false) && replica_fetch(s, sql, NULL, out);

    replica_leave(s, true);
    return done;
}

bool replica_run_query(struct session *s, struct query *q)
{
    bool had_snapshot = s->snapshot.is_local;

    if (replica_route(s)) return false;
    q->executed =
        !replica_enter(s, false) && replica_fetch(s, q->sql, q->rows, &q->digest);
    if (q->executed) {
        q->read_index = s->snapshot.index;
        transaction_record_local(s, q);
        session_status(s, q->checks_schema && replica_has_other_schema(s) ? SQLITE_SCHEMA
                                                                          : SQLITE_OK);
    }
    replica_leave(s, had_snapshot || q->executed);
    return q->executed;
}

/* --- the application's statements ----------------------------------------------------- */

static bool replica_calls_application(const struct plan *plan)
{
    return plan->scalars.len || plan->local_cause;
}

static enum read_route replica_route_statement(const struct statement *t)
{
    struct session *s = t->session;
    const struct plan *plan = &t->plan;

    if (plan->needs_connection || plan->ignores || plan->reads_version || t->has_pointer)
        return READ_STATEMENT;
    if (s->snapshot.is_local) return READ_LOCAL;
    if (plan->kind != PLAN_QUERY || plan->reads_storage) return READ_STATEMENT;
    /* A later query may need the leader, and moving the snapshot there could fail. */
    if (tx_is_open(&s->tx) && !plan->local_cause && computed_index_exists(s))
        return READ_INDEX;
    /* The leader can repeat these exactly, so fewer commits conflict with a later write. */
    return tx_is_open(&s->tx) && !plan->local_cause && (plan->scalars.len || plan->varies)
               ? READ_TRANSACTION
               : READ_LOCAL;
}

static void replica_journal(struct statement *t, int code)
{
    struct query q = execute_make_query(t);

    q.is_unrepeatable =
        !spool_digest(&t->rows, &q.digest) || replica_calls_application(&t->plan);
    q.may_differ = q.is_unrepeatable || t->plan.varies;
    if (code) q.digest = value_digest(q.digest, VALUE_INTEGER(code));
    transaction_record_local(t->session, &q);
}

void replica_flush(struct session *s)
{
    struct statement *t = s->replica.unjournaled;

    s->replica.unjournaled = NULL;
    if (t) replica_journal(t, SQLITE_OK);
}

/* A database that was replaced may have another schema of the same version. */
static bool replica_has_same_columns(const struct statement *t)
{
    int n = REAL(column_count)(t->current);

    for (int i = 0; i < n; i++)
        if (sqlite3_stricmp(REAL(column_name)(t->current, i),
                            REAL(column_name)(t->twin.handle, i)))
            return false;
    return n == REAL(column_count)(t->twin.handle);
}

static bool replica_prepare(struct statement *t)
{
    struct session *s = t->session;
    struct footprint f = {0};

    if (t->twin.handle) return true;
    if (t->uses_computed_index) return false;
    bool checks_indexes = t->plan.kind == PLAN_QUERY && computed_index_exists(s);
    bool failed = (checks_indexes || !t->plan.reads_main) &&
                  plan_find_footprint(s, sqlite3_sql(t->handle), &f);

    t->twin_uses_main = t->plan.reads_main || failed || f.uses_main;
    t->uses_computed_index = checks_indexes && (failed || computed_index_affects(s, &f));
    plan_fini_footprint(&f);
    if (t->uses_computed_index) return false;
    if (node_file_prepare(&s->replica.file, &t->twin, sqlite3_sql(t->handle)) &&
        !replica_has_same_columns(t))
        node_file_finalize(&s->replica.file, &t->twin);
    return t->twin.handle;
}

/* Is it the statement's own result, rather than a limitation of this SQLite or file? */
static bool replica_is_final(const struct statement *t, int code, bool had_snapshot)
{
    switch (code & 0xff) {
    case SQLITE_OK:
    case SQLITE_INTERRUPT: return true;
    case SQLITE_CORRUPT:
    case SQLITE_IOERR: return false;
    default: return had_snapshot || replica_calls_application(&t->plan);
    }
}

static bool replica_step(struct statement *t, bool had_snapshot)
{
    struct session *s = t->session;
    struct node_file *f = &s->replica.file;

    if (!replica_prepare(t)) return false;
    for (int i = 0; i < t->n_parameters; i++)
        if (value_bind(t->twin.handle, i + 1, t->parameters[i])) return false;
    if (t->plan.reads_rowid)
        REAL(set_last_insert_rowid)(f->db, s->counters.last_insert_rowid);
    s->evaluating++;
    int code = spool_fill(&t->rows, t->twin.handle);

    s->evaluating--;
    if (!node_file_is_pinned(f) || !replica_is_final(t, code, had_snapshot) ||
        (t->rows.width && t->rows.width != REAL(column_count)(t->current))) {
        spool_clear(&t->rows);
        return false;
    }
    if (!code && !tx_is_open(&s->tx) && t->holds_snapshot && s->snapshot.readers == 1)
        s->replica.unjournaled = t;
    else if (t->twin_uses_main && code != SQLITE_INTERRUPT)
        replica_journal(t, code);
    if (code == SQLITE_INTERRUPT) spool_clear(&t->rows);
    if (code)
        session_fail(s, code, "%s", REAL(errmsg)(f->db));
    else
        session_status(s, SQLITE_OK);
    return true;
}

/* 'now' must not lie before the timestamps in the snapshot. */
static bool replica_await_clock(const struct node_file *f, bool waits)
{
    uint64_t now_ns = clock_wall_ns(clock_real());

    if (now_ns >= f->time_ns) return true;
    uint64_t lag_ms = (f->time_ns - now_ns) / 1000000 + 1;

    if (waits && lag_ms <= CLOCK_PATIENCE_MS) poll(NULL, 0, (int)lag_ms);
    return clock_wall_ns(clock_real()) >= f->time_ns;
}

static enum read_route replica_attempt(struct statement *t)
{
    struct session *s = t->session;
    bool had_snapshot = s->snapshot.is_local, has_read = false;
    /* Over the network, an aggregate or a collation would fetch whole tables. */
    enum read_route route = replica_enter(s, t->plan.local_cause);

    if (!route && replica_has_other_schema(s))
        session_status(s, SQLITE_SCHEMA);
    else if (!route && t->plan.may_read_clock &&
             !replica_await_clock(&s->replica.file, had_snapshot || t->plan.local_cause))
        route = READ_BEHIND;
    else if (!route && !(has_read = replica_step(t, had_snapshot)))
        route = t->uses_computed_index ? READ_INDEX : READ_ERROR;
    /* A function may have run queries of its own. */
    replica_leave(s, had_snapshot || (has_read && t->twin_uses_main) ||
                         s->snapshot.reads.n || tx_has_read(&s->tx));
    return route;
}

bool replica_run(struct statement *t)
{
    const struct plan *plan = &t->plan;

    if (!config.text[CONFIG_REPLICA] || plan->writes || plan->needs_no_database ||
        (plan->kind != PLAN_QUERY && plan->kind != PLAN_EXPLAIN && !plan->describes_file))
        return false;
    enum read_route route = replica_route(t->session);

    if (!route) route = replica_route_statement(t);
    if (!route) route = replica_attempt(t);
    if (plan->kind == PLAN_QUERY && (route || t->session->code != SQLITE_SCHEMA))
        read_counts_add(route);
    return !route;
}
