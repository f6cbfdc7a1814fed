/* SPDX-License-Identifier: MIT */
/*
 * Moves a transaction to the newest snapshot, by replaying its record on a new private database.
 *
 * As at COMMIT, every step must give the result that its client has received. So all results are
 * from one state, also in a transaction that never reaches the log.
 *
 * Thread: the one that has the transaction.
 */
#include "core/base/arena.h"
#include "core/base/mutation.h"
#include "core/fsm/apply/statements.h"
#include "core/fsm/transaction/internal.h"

enum { STATEMENT_COST = 200 }; /* in steps of SQLite, apart from its own */

struct refresh_origin {
    uint64_t base; /* of the previous snapshot */
    bool same_schema;
};

/* The digest omits the rows of guarded tables, so those must be unchanged. */
static bool refresh_keeps_guarded(const struct visit *v, uint64_t guarded,
                                  const struct refresh_origin *origin)
{
    return !guarded || (guarded == DB_TABLES_OTHER && origin->same_schema) ||
           private_tables_unchanged(v->t->db, guarded, origin->base);
}

static bool refresh_step(struct visit *v, const struct step_cursor *c,
                         const struct refresh_origin *origin, uint64_t *cost, enum err *e)
{
    struct db_step step = c->step;
    struct private_run run = {.reader = v->run.reader,
                              .stop = v->run.stop,
                              .max_steps = v->run.max_steps,
                              .max_disk = v->run.max_disk,
                              .grants = v->run.grants};

    if (!refresh_keeps_guarded(v, step.guarded, origin)) return false;
    *e = private_run(v->t->db, &c->stmt, &step, &run, v->why);
    *cost += STATEMENT_COST + step.used;
    return !*e && run.counts &&
           (step.digest == c->step.digest || mutation_made(NODE_MUT_REFRESH_UNCHECKED));
}

static enum err refresh_replay(struct visit *v, const struct refresh_origin *origin,
                               struct arena *arena, uint64_t *cost)
{
    const struct record *record = &v->t->record;
    const struct db_told told = {.n = record->n_templates,
                                 .n_repeats = record->steps.n - record->n_templates,
                                 .packed = record->steps.bytes.data,
                                 .packed_len = record->steps.bytes.len};
    struct statements templates;
    enum err e = private_count(v->t->db, record->fields.len + told.packed_len, v->why);

    if (!e)
        e = statements_read(&templates, arena, record->fields.data, record->fields.len,
                            v->why);
    if (e) return e;
    struct step_cursor c = {.told = &told, .stmts = templates.stmts};
    bool same = true;

    while (same && step_list_next(&c)) same = refresh_step(v, &c, origin, cost, &e);
    step_list_close(&c);
    if (c.error) return why_set(v->why, c.error, "out of memory");
    return e || same ? e : ERR_CONFLICT;
}

enum err refresh_transaction(struct visit *v, uint64_t settings, uint64_t *cost)
{
    struct transaction *t = v->t;
    const bool had_view = t->db;
    const struct view_label before =
        had_view ? private_view(t->db)->label : (struct view_label){0};
    struct refresh_origin origin = {.base = before.index};
    struct arena arena;

    *cost = 0;
    private_end(t->db);
    enum err e = private_begin(&t->db, t->all->privates, v->run.reader, &t->owner->bytes,
                               &t->start, v->why);

    if (e) return e;
    const struct view_label *after = &private_view(t->db)->label;

    if ((had_view && after->replaced != before.replaced) ||
        private_settings(t->db) != settings)
        return ERR_CONFLICT;
    if (t->record.steps.n == 0) return ERR_OK;
    arena_init(&arena, 0);
    origin.same_schema = after->schemas == before.schemas;
    e = refresh_replay(v, &origin, &arena, cost);
    arena_fini(&arena);
    return e;
}
