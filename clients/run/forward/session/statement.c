/* SPDX-License-Identifier: MIT */
#include "clients/run/forward/session/statement.h"

#include <math.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "clients/run/forward/session/dialect.h"
#include "clients/run/forward/session/execute.h"
#include "clients/run/forward/session/schema.h"
#include "core/base/clock.h"

static int statement_compile(struct statement *t, const char *sql, int len,
                             unsigned flags, sqlite3_stmt **out, const char **tail)
{
    struct session *s = t->session;

    if (schema_ensure(s)) return s->code;
    int code = plan_prepare(s, &t->plan, sql, len, flags, out, tail);

    if (code == SQLITE_ERROR) { /* another client may have changed the schema */
        code = schema_verify(s);
        if (!code) code = plan_prepare(s, &t->plan, sql, len, flags, out, tail);
    }
    if (code == SQLITE_ERROR && *s->schema_gap)
        session_fail(s, code, "%s (%s)" SESSION_REMEDY, session_message(s),
                     s->schema_gap);
    if (!code) t->generation = s->generation;
    return code;
}

int statement_prepare(struct session *s, const char *sql, int len, unsigned flags,
                      struct statement **out, const char **tail)
{
    struct statement *t = calloc(1, sizeof *t);

    *out = NULL;
    if (!t) return session_status(s, SQLITE_NOMEM);
    if (!s->active) s->interrupted = false;
    t->session = s;
    int code = statement_compile(t, sql, len, flags, &t->handle, tail);
    int n = sqlite3_bind_parameter_count(t->handle);

    if (n && (!(t->parameters = calloc((size_t)n, sizeof *t->parameters)) ||
              !(t->copies = calloc((size_t)n, sizeof *t->copies))))
        code = session_status(s, SQLITE_NOMEM);
    s->users++;
    t->current = t->handle;
    if (code || !t->handle) {
        statement_finalize(t);
        return code;
    }
    t->n_parameters = n;
    statement_clear_bindings(t);
    *out = t;
    return SQLITE_OK;
}

int statement_refresh(struct statement *t)
{
    struct session *s = t->session;
    sqlite3_stmt *fresh = NULL;

    if (t->plan.kind >= PLAN_BEGIN && !s->callbacks.authorize) return SQLITE_OK;
    if (schema_ensure(s)) return s->code;
    if (t->generation == s->generation) return SQLITE_OK;
    if (statement_compile(t, sqlite3_sql(t->handle), -1, 0, &fresh, NULL)) return s->code;
    if (t->current != t->handle) REAL(finalize)(t->current);
    t->current = fresh;
    node_file_finalize(&s->replica.file, &t->twin);
    t->uses_computed_index = false;
    t->checked_names = 0;
    return SQLITE_OK;
}

static void statement_unbind(struct statement *t, int i)
{
    free(t->copies[i]);
    t->copies[i] = NULL;
    t->parameters[i] = VALUE_NULL;
}

static uint64_t statement_max_value_bytes(const struct statement *t)
{
    int local = REAL(limit)(t->session->db, SQLITE_LIMIT_LENGTH, -1);
    int remote = t->plan.local_cause ? local
                 : t->plan.writes    ? DIALECT_VALUE_BYTES
                                     : DIALECT_REQUEST_BYTES;

    return (uint64_t)(remote < local ? remote : local);
}

/* Leaves the parameter NULL, and checks that it may take the value. */
static int statement_prepare_binding(struct statement *t, int index, struct value v)
{
    struct session *s = t->session;

    if (t->active) return session_status(s, SQLITE_MISUSE);
    if (index < 1 || index > t->n_parameters) return session_status(s, SQLITE_RANGE);
    REAL(bind_null)(t->handle, index);
    statement_unbind(t, index - 1);
    return session_status(s, value_has_bytes(v) && v.len > statement_max_value_bytes(t)
                                 ? SQLITE_TOOBIG
                                 : SQLITE_OK);
}

int statement_bind(struct statement *t, int index, struct value v)
{
    if (statement_prepare_binding(t, index, v)) return t->session->code;
    if (v.type == SQLITE_FLOAT && isnan(v.real)) v = VALUE_NULL;
    if (value_has_bytes(v)) {
        char *copy = t->copies[index - 1] = calloc(1, v.len + 1);

        if (!copy) return session_status(t->session, SQLITE_NOMEM);
        if (v.data) memcpy(copy, v.data, v.len); /* otherwise a zeroblob */
        v.data = copy;
    }
    t->parameters[index - 1] = v;
    return session_check(t->session, value_bind(t->handle, index, v));
}

int statement_bind_in_place(struct statement *t, int index, struct value v,
                            sqlite3_destructor_type destroy)
{
    int code = statement_prepare_binding(t, index, v);

    if (code && destroy != SQLITE_STATIC) destroy((void *)v.data);
    if (code) return code;
    code = v.type == SQLITE_BLOB
               ? REAL(bind_blob64)(t->handle, index, v.data, v.len, destroy)
               : REAL(bind_text64)(t->handle, index, v.data, v.len, destroy, SQLITE_UTF8);
    if (!code) t->parameters[index - 1] = v;
    return session_check(t->session, code);
}

void statement_clear_bindings(struct statement *t)
{
    if (t->active) replica_flush(t->session);
    for (int i = 0; i < t->n_parameters; i++) statement_unbind(t, i);
    t->has_pointer = false;
}

static void statement_drop_row(struct statement *t)
{
    while (t->n_cells > 0)
        if (t->row[--t->n_cells].converted)
            sqlite3_value_free(t->row[t->n_cells].converted);
}

void statement_discard_changes(struct statement *t)
{
    remote_discard_changes(t->session, t->changes);
    t->session->counters.total_changes -= t->changes;
    t->session->counters.changes = t->changes = 0;
}

static void statement_rewind(struct statement *t)
{
    if (!t->active) return;
    execute_end(t);
    statement_drop_row(t);
    spool_recycle(&t->rows);
    t->session->active--;
    t->active = false;
}

static void statement_trace(struct statement *t, unsigned event, const void *detail)
{
    const struct callbacks *c = &t->session->callbacks;

    if (c->trace_mask & event) c->trace(event, c->trace_arg, t->handle, (void *)detail);
}

/* An error would stop programs that only log their SQL. */
static void statement_warn_of_untraced_triggers(const struct statement *t)
{
    static atomic_flag warned = ATOMIC_FLAG_INIT;
    const struct callbacks *c = &t->session->callbacks;

    if (t->plan.kind == PLAN_DML && t->plan.may_fire_triggers &&
        (c->trace_text || (c->trace_mask & SQLITE_TRACE_STMT)) &&
        !atomic_flag_test_and_set(&warned))
        dprintf(
            STDERR_FILENO,
            "rqlite-run: the SQL trace omits the statements of triggers" SESSION_REMEDY
            "\n");
}

static void statement_widen_row(struct statement *t)
{
    free(t->row);
    t->row = calloc((size_t)t->rows.width, sizeof *t->row);
    t->row_capacity = t->row ? t->rows.width : 0;
    if (!t->row) t->rows.error = SQLITE_NOMEM;
}

static void statement_start(struct statement *t)
{
    struct session *s = t->session;
    const struct callbacks *c = &s->callbacks;
    bool is_timed = c->profile || c->trace_mask & SQLITE_TRACE_PROFILE;
    uint64_t ns = is_timed ? clock_mono_ns(clock_real()) : 0;

    statement_reset(t);
    if (s->active++ == 0) s->interrupted = false;
    t->active = true;
    t->changes = 0;
    statement_trace(t, SQLITE_TRACE_STMT, sqlite3_sql(t->handle));
    if (c->trace_text) {
        char *text = sqlite3_expanded_sql(t->handle);

        if (text) c->trace_text(c->trace_arg, text);
        sqlite3_free(text);
    }
    if (execute_statement(t)) t->error = session_save_error(s);
    statement_warn_of_untraced_triggers(t);
    /* Only a query returns the rows that precede its error. */
    if (t->error.code &&
        (t->plan.kind != PLAN_QUERY || t->rows.width != REAL(column_count)(t->current)))
        spool_clear(&t->rows);
    if (t->rows.width > t->row_capacity) statement_widen_row(t);
    if (!is_timed) return;
    ns = clock_mono_ns(clock_real()) - ns;
    statement_trace(t, SQLITE_TRACE_PROFILE, &ns);
    if (c->profile) c->profile(c->profile_arg, sqlite3_sql(t->handle), ns);
}

int statement_step(struct statement *t)
{
    struct session *s = t->session;

    if (t->is_unexplained) return session_refuse(s, "sqlite3_stmt_explain");
    if (!t->active)
        statement_start(t);
    else if (s->interrupted && !t->plan.writes)
        t->rows.error = SQLITE_INTERRUPT;
    statement_drop_row(t);
    if (spool_next_row(&t->rows)) {
        t->n_cells = t->rows.width;
        for (struct cell *cell = t->row; cell < t->row + t->n_cells; cell++)
            *cell = (struct cell){.value = spool_take(&t->rows)};
        statement_trace(t, SQLITE_TRACE_ROW, NULL);
        return session_status(s, SQLITE_ROW);
    }
    if (!t->error.code) t->error.code = t->rows.error;
    t->failed = t->error.code;
    statement_rewind(t);
    if (t->error.message) return session_fail(s, t->error.code, "%s", t->error.message);
    return session_status(s, t->failed ? t->error.code : SQLITE_DONE);
}

int statement_run_on_mirror(struct statement *t)
{
    t->executing = true;
    int code = spool_fill(&t->rows, t->handle);

    t->executing = false;
    return session_check(t->session, code);
}

int statement_reset(struct statement *t)
{
    struct session *s = t->session;
    int code = SQLITE_OK;

    statement_rewind(t);
    if (s->code == SQLITE_ROW || s->code == SQLITE_DONE) session_status(s, SQLITE_OK);
    if (t->failed)
        code = session_restore_error(s, t->error);
    else
        free(t->error.message);
    t->error = (struct saved_error){0};
    t->failed = false;
    return code;
}

int statement_finalize(struct statement *t)
{
    int code = statement_reset(t);

    if (t->current != t->handle) REAL(finalize)(t->current);
    REAL(finalize)(t->handle);
    node_file_finalize(&t->session->replica.file, &t->twin);
    statement_clear_bindings(t);
    plan_fini(&t->plan);
    t->session->users--;
    spool_clear(&t->rows);
    free(t->row);
    free(t->parameters);
    free(t->copies);
    free(t);
    return code;
}

sqlite3_value *statement_value(struct statement *t, int column)
{
    if (column < 0 || column >= t->n_cells) return NULL;
    struct cell *cell = &t->row[column];

    if (!cell->converted &&
        !(cell->converted = session_make_value(t->session, cell->value)))
        session_status(t->session, SQLITE_NOMEM);
    return cell->converted;
}
