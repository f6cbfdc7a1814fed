/* SPDX-License-Identifier: MIT */
/* Runs the steps of an interactive transaction, and validates them at COMMIT. */
#include "core/db/engine/exec.h"

#include "core/base/bytes.h"
#include "core/db/engine/call_table.h"
#include "core/db/engine/temp_image.h"

static bool exec_has_call_table(const struct run *r, const struct db_stmt *in)
{
    return r->stateful && call_table_is_in(in);
}

static void exec_run_with_calls(struct run *r, struct db_stmt in)
{
    struct call_table table;
    int rc = call_table_begin(&table, r->step, &in);

    if (rc == SQLITE_OK)
        exec_run_string(r, &in);
    else if (rc == SQLITE_MISUSE)
        exec_tell_coded(r, rc, false,
                        "an application function cannot replace one of the server's; "
                        "the statement was not executed; give it another name");
    else
        exec_tell_sqlite_failed(r, NULL, rc, false);
    rc = call_table_end(&table);
    if (rc != SQLITE_OK)
        exec_set_fatal(r, rc, "undo a run with missing function results");
}

/* Its error ends nothing, as its client has heard of it and gone on. */
static void exec_run_step(struct run *r, const struct db_stmt *in, struct db_stepper *s)
{
    const struct db_request one = step_begin(s, r->d, in), *req = r->req;
    struct row_sink *sink = r->sink;
    size_t calls = r->calls, heard = r->heard;

    r->req = &one;
    r->sink = &s->sink;
    r->step = s;
    r->heard = 0;
    if (exec_has_call_table(r, in))
        exec_run_with_calls(r, *in);
    else
        exec_run_string(r, in);
    step_end(s);
    r->req = req;
    r->sink = sink;
    r->step = NULL;
    r->calls = calls;
    r->heard = heard;
    r->failed = false;
}

static void exec_limit_to(struct db_steps *steps, uint64_t more)
{
    if (steps->used < steps->limit && more < steps->limit - steps->used)
        steps->limit = steps->used + more;
}

/* A statement that takes far longer than it did has met other data; and everybody waits for it now.
 * VERDICT_UNDONE: it has come to the same. */
static enum db_verdict exec_run_again_as_told(struct run *r, const struct db_stmt *in,
                                              const struct db_step *step)
{
    enum { TIMES = 4 };
    struct db_steps *steps = &r->d->steps;
    struct db_stepper s = {.step = step};
    uint64_t limit = steps->limit,
             more = STEPS_LONG + TIMES * (step->used < limit ? step->used : limit);
    bool tried = r->tries;

    /* This time a trigger may have written to other tables. */
    if (step_guarded(r->d, step->guarded) & r->req->told->changed)
        return VERDICT_CONFLICT;
    exec_limit_to(steps, tried ? more / 2 : more);
    exec_run_step(r, in, &s);
    if (exec_is_cancelled(r)) return VERDICT_UNDONE;
    if (mutation_made(NODE_MUT_DIGEST_IGNORED)) s.digest = step->digest;
    bool spent = exec_out_of_steps(r);
    steps->limit = r->tries == tried ? limit : limit / 2;
    if (r->req->told->temp_len > 0 && temp_image_missed(r->d)) return VERDICT_CONFLICT;
    if (!spent && s.digest == step->digest && !sqlite3_get_autocommit(r->c->sqlite)) {
        exec_stats_validated(r);
        return VERDICT_UNDONE;
    }
    enum db_verdict verdict = step_verdict(&s);
    /* With half of its limits that proves nothing. */
    r->lost |= (spent || verdict == VERDICT_TOO_LARGE) && (r->tries || r->d->batch);
    return verdict;
}

/* Publishes which string of the request runs next. Repeated steps count. */
void exec_turn_to(struct run *r, size_t position)
{
    atomic_store_explicit(&r->d->statement, position, memory_order_relaxed);
}

/* Before the transaction begins. */
void exec_prepare_replay(struct run *r)
{
    const struct db_told *told = r->req->told;

    for (size_t i = 0; i < told->n; i++)
        if (exec_has_call_table(r, &r->req->stmts[i])) exec_stand_alone(r);
    if (told->temp_len == 0) return;
    exec_stand_alone(r);
    if (r->fatal) return;
    r->session = true;
    int rc = temp_image_is_partial(told->temp_len)
                 ? temp_image_map(r->d, told->temp, told->temp_len)
                 : temp_image_load(r->d, told->temp, told->temp_len);
    r->temp_misfits = temp_image_misfits(rc) && !db_whose_fault(r->d, rc);
    if (rc != SQLITE_OK && !r->temp_misfits)
        exec_set_fatal(r, rc, "restore TEMP objects");
}

/* False: not all that the client was told holds. */
bool exec_run_told(struct run *r, const struct db_told *told)
{
    struct db *d = r->d;
    struct step_cursor c = {.told = told, .stmts = r->req->stmts};
    const bool counted = r->counted;

    /* With other foreign keys, say, DROP TABLE would tell the same and delete other rows. */
    bool same = !told->settings || told->settings == db_settings_print(d);
    d->verdict = same && !r->temp_misfits ? VERDICT_UNDONE : VERDICT_CONFLICT;
    while (d->verdict == VERDICT_UNDONE && !exec_over(r) && !exec_is_cancelled(r) &&
           step_list_next(&c)) {
        if (c.step.tables && !(c.step.tables & told->changed)) continue;
        exec_turn_to(r, c.n_read - 1);
        r->counted = counted || c.n_read <= r->n_replayed;
        d->verdict = exec_run_again_as_told(r, &c.stmt, &c.step);
        if (!r->counted && !exec_over(r)) r->n_replayed = c.n_read;
    }
    r->counted = counted;
    step_list_close(&c);
    if (c.error)
        r->fatal = why_set(r->why, c.error, "decode entry %" PRIu64 ": %s", d->ctx.index,
                           c.error == ERR_NOMEM ? "out of memory" : "malformed step");
    if (told->n > 0) r->client_settings = r->c->overlay;
    r->failed = d->verdict != VERDICT_UNDONE;
    if (exec_is_cancelled(r) && !exec_over(r))
        exec_tell_coded(r, SQLITE_INTERRUPT, false, DB_CANCELLED);
    if (r->failed || exec_over(r)) return false;
    if (r->req->max_steps) exec_limit_to(&d->steps, r->req->max_steps);
    gate_set_timeout(&d->gate, &d->steps, r->req->max_steps);
    if (told->begins) exec_tell_written(r, 0, 0);
    return true;
}

struct commit_ids {
    struct program_ids chooser;
    const uint8_t *next;
    size_t len;
    bool rising;
};

/* Nothing is validated: a row whose ID is missing or taken gets SQLite's. So does a single write's
 * if later IDs have been committed, unless its ID is negated. */
static int64_t exec_choose_commit_id(struct program_ids *chooser, const char *table,
                                     int64_t own)
{
    enum { NUMBER_BYTES = 8, PAIR_BYTES = 16 };
    struct commit_ids *ids = LIST_ITEM(chooser, struct commit_ids, chooser);
    const uint8_t *pair = ids->next;

    if (ids->len < PAIR_BYTES || get_le64(pair) != tables_number(table)) return own;
    ids->next += PAIR_BYTES;
    ids->len -= PAIR_BYTES;
    const int64_t id = (int64_t)get_le64(pair + NUMBER_BYTES);

    if (id <= 0) return (int64_t)(0 - (uint64_t)id);
    return ids->rising && id < own ? own : id;
}

void exec_run_with_commit_ids(struct run *r, void (*run)(struct run *r))
{
    const struct db_request *req = r->req;
    struct commit_ids ids = {{.choose = exec_choose_commit_id},
                             req->commit_ids,
                             req->commit_ids_len,
                             !req->told};

    if (ids.len > 0) program_choose_ids(&ids.chooser);
    run(r);
    program_choose_ids(NULL);
}

/* The result of its COMMIT. */
void exec_tell_committed(struct run *r)
{
    if (!r->req->told || r->failed || exec_over(r)) return;
    r->d->verdict = VERDICT_COMMITTED;
    exec_tell_written(r, 0, 0);
}

enum err db_run_step(struct db *d, const struct db_stmt *in, struct db_stepper *s,
                     enum db_touched *touched, struct why *why)
{
    struct run r = {.d = d,
                    .c = d->w,
                    .started_ns = clock_mono_ns(d->clock),
                    .touched = *touched,
                    .in_request_tx = true,
                    .alone = true,
                    .stateful = d->w->overlay & CONN_HAS_COUNTERS,
                    .connected = true,
                    .open_before = true,
                    .why = why};

    exec_stats_begin(&r, s->to ? s->to->received_ns : 0);
    d->collecting.written = in->written;
    exec_run_step(&r, in, s);
    exec_stats_end(&r, s->voided);
    if (s->to && s->to->received_ns) s->to->received_ns = SINK_WAIT_COUNTED;
    *touched = r.touched;
    return r.fatal;
}

enum db_verdict db_verdict(const struct db *d)
{
    return d->verdict;
}
