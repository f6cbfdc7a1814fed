/* SPDX-License-Identifier: MIT */
#include "clients/run/session/statement.h"

#include <math.h>
#include <stdlib.h>

#include "clients/run/session/execute.h"
#include "clients/run/session/schema.h"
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
        session_fail(s, code, "%s (%s)", session_message(s), s->schema_gap);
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

    if (n && !(t->parameters = calloc((size_t)n, sizeof *t->parameters)))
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
    t->checked_names = 0;
    return SQLITE_OK;
}

int statement_bind(struct statement *t, int index, struct value v)
{
    struct session *s = t->session;

    if (t->active) return session_status(s, SQLITE_MISUSE);
    if (index < 1 || index > t->n_parameters) return session_status(s, SQLITE_RANGE);
    if (v.type == SQLITE_FLOAT && isnan(v.real)) v = VALUE_NULL;
    if (value_has_bytes(v)) {
        if (v.len > (uint64_t)sqlite3_limit(s->db, SQLITE_LIMIT_LENGTH, -1))
            return session_status(s, SQLITE_TOOBIG);
        char *copy = calloc(1, v.len + 1);

        if (!copy) return session_status(s, SQLITE_NOMEM);
        if (v.data) memcpy(copy, v.data, v.len); /* otherwise a zeroblob */
        v.data = copy;
    }
    free((void *)t->parameters[index - 1].data);
    t->parameters[index - 1] = v;
    return session_check(s, value_bind(t->handle, index, v));
}

void statement_clear_bindings(struct statement *t)
{
    for (int i = 0; i < t->n_parameters; i++) {
        free((void *)t->parameters[i].data);
        t->parameters[i] = VALUE_NULL;
    }
    t->has_pointer = false;
}

static void statement_drop_row(struct statement *t)
{
    while (t->n_cells > 0) sqlite3_value_free(t->row[--t->n_cells].converted);
}

static void statement_rewind(struct statement *t)
{
    statement_drop_row(t);
    spool_clear(&t->rows);
    free(t->row);
    t->row = NULL;
    t->session->active -= t->active;
    t->active = false;
}

static void statement_trace(struct statement *t, unsigned event, const void *detail)
{
    const struct callbacks *c = &t->session->callbacks;

    if (c->trace_mask & event) c->trace(event, c->trace_arg, t->handle, (void *)detail);
}

static void statement_start(struct statement *t)
{
    struct session *s = t->session;
    const struct callbacks *c = &s->callbacks;
    uint64_t ns = clock_mono_ns(clock_real());

    statement_reset(t);
    if (s->active++ == 0) s->interrupted = false;
    t->active = true;
    statement_trace(t, SQLITE_TRACE_STMT, sqlite3_sql(t->handle));
    if (c->trace_text) {
        char *text = sqlite3_expanded_sql(t->handle);

        if (text) c->trace_text(c->trace_arg, text);
        sqlite3_free(text);
    }
    if (execute_statement(t)) t->error = session_save_error(s);
    /* Only a query returns the rows that precede its error. */
    if (t->error.code &&
        (t->plan.kind != PLAN_QUERY || t->rows.width != REAL(column_count)(t->current)))
        spool_clear(&t->rows);
    if (t->rows.bytes && !(t->row = calloc((size_t)t->rows.width, sizeof *t->row)))
        t->rows.error = SQLITE_NOMEM;
    ns = clock_mono_ns(clock_real()) - ns;
    statement_trace(t, SQLITE_TRACE_PROFILE, &ns);
    if (c->profile) c->profile(c->profile_arg, sqlite3_sql(t->handle), ns);
}

int statement_step(struct statement *t)
{
    struct session *s = t->session;

    if (!t->active)
        statement_start(t);
    else if (s->interrupted && !t->plan.writes)
        t->rows.error = SQLITE_INTERRUPT;
    statement_drop_row(t);
    if (spool_next_row(&t->rows)) {
        while (t->n_cells < t->rows.width)
            t->row[t->n_cells++] = (struct cell){.value = spool_take(&t->rows)};
        statement_trace(t, SQLITE_TRACE_ROW, NULL);
        return session_status(s, SQLITE_ROW);
    }
    if (!t->error.code) t->error.code = t->rows.error;
    statement_rewind(t);
    t->failed = t->error.code;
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
    statement_clear_bindings(t);
    plan_fini(&t->plan);
    t->session->users--;
    free(t->parameters);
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
