/* SPDX-License-Identifier: MIT */
/*
 * Takes statements through the gate (gate.h), and undoes the one that is cancelled.
 *
 * When its STOP arrives, a statement may not have started, be running, or have finished. All three
 * must leave the same state [E9]. The rest of the entry then fails as if its steps were used up.
 */
#include "core/db/engine/exec.h"

bool exec_gate_enter(struct run *r, const struct db_prep *p)
{
    /* A rollback cannot undo these, or their steps differ between nodes. */
    enum { UNGATED = PREP_PRAGMA | PREP_VACUUM | PREP_OPTIMIZE | PREP_CONTROL };
    /* A script is not charged for parsing, which dominates its short statements. */
    enum { PARSE_STEPS = 200 };
    struct db *d = r->d;

    if (p->flags & UNGATED) return true;
    /* A STOP must not move to the next statement if that may be another client's. */
    return gate_enter(&d->gate, &d->steps,
                      (struct gate_statement){.unmetered = r->script ? PARSE_STEPS : 0,
                                              .shared = d->batch && !r->queued,
                                              .local = p->flags & PREP_LOCAL,
                                              .inexact = r->tries});
}

bool exec_gate_leave(struct run *r, const struct db_prep *p, int rc,
                     const struct exec_mark *before)
{
    struct db *d = r->d;
    bool failed = rc != SQLITE_ROW && rc != SQLITE_DONE;

    if (failed && db_whose_fault(d, rc)) return true;
    if (d->gate.outcome != GATE_PASSED) return false;
    /* A statement that will run again has not finished, and must not get its GO yet. */
    return (failed && exec_batch_lost(r, p, rc, before->effect.rows)) ||
           gate_pass(&d->steps);
}

static void exec_undo_cancelled(struct run *r, const struct db_prep *p,
                                const struct exec_mark *before)
{
    struct db *d = r->d;
    struct db_counted counters = before->counters;
    int rc = exec_in_own_transaction(r) ? dbconn_exec(r->c, "ROLLBACK") : SQLITE_OK;

    /* SQLite resets this only if the statement has started. */
    if (rc == SQLITE_OK && r->defers)
        rc = dbconn_exec(r->c, "PRAGMA defer_foreign_keys=0");
    if (rc != SQLITE_OK) exec_set_fatal(r, rc, "undo a cancelled statement");
    if (p->flags & PREP_DML) counters.changes = 0;
    counters_back(r->c, counters);
    d->effect = before->effect;
    d->steps.used = d->steps.limit = before->steps;
    d->weight.refused = DB_REFUSED_NOT;
    changed_begin(&d->growth.changed, d->growth.changed.most);
    r->c->too_long = NULL;
    r->cancel_unreported = !gate_timed_out(&d->gate);
    r->heard = 0; /* an earlier run may have returned more of its rows */
    if (r->sink->ops->cancelled) r->sink->ops->cancelled(r->sink);
}

int exec_gate_refuse(struct run *r, struct db_prep *p, bool started,
                     const struct exec_mark *before)
{
    struct db *d = r->d;

    sqlite3_reset(p->handle); /* the gate still rejects its autocommit */
    steps_ran(&d->steps);
    if (d->gate.outcome == GATE_ABANDONED)
        d->steps.given_up = true;
    else if (d->gate.outcome == GATE_RECOUNT || (started && d->batch))
        r->lost = true;
    else
        exec_undo_cancelled(r, p, before);
    return SQLITE_INTERRUPT;
}

bool exec_is_cancelled(const struct run *r)
{
    return r->d->gate.outcome == GATE_CANCELLED;
}
