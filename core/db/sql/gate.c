/* SPDX-License-Identifier: MIT */
#include "core/db/sql/gate.h"

#include <stdio.h>
#include <sys/param.h>

#include "core/base/mutation.h"

enum { POLL_STEPS = 10 * STEP_BLOCK };
/* The budget's multiple of the steps that a db_timeout stands for. No machine is that fast. */
enum { BACKSTOP = 16 };

void gate_begin_entry(struct gate *g, const struct db_context *ctx)
{
    struct verdict_table *t = ctx->verdicts;
    uint32_t stop = t ? verdict_table_stop_of(t, ctx->index) : 0;

    *g = (struct gate){.table = t,
                       .at = {.index = ctx->index, .stop = stop ? stop : ctx->stop},
                       .due = t ? t->gate_steps : UINT64_MAX,
                       .run = g->run + 1,
                       .timeout_at = UINT64_MAX};
}

uint64_t gate_timeout_budget(uint64_t steps)
{
    return MIN(steps, UINT64_MAX / BACKSTOP) * BACKSTOP;
}

void gate_set_timeout(struct gate *g, const struct db_steps *s, uint64_t budget)
{
    if (budget == 0) return;
    g->run++;
    g->timeout_steps = budget / BACKSTOP;
    g->timeout_at = s->used + g->timeout_steps;
}

bool gate_timed_out(const struct gate *g)
{
    return g->outcome == GATE_CANCELLED && (g->at.stop & VERDICT_TIMEOUT);
}

/* The cancelled statement; 0 if none is known. */
static uint32_t gate_stopped_statement(const struct gate *g)
{
    return g->at.stop & ~VERDICT_TIMEOUT;
}

void gate_begin_request(struct gate *g, const struct db_steps *s)
{
    if (g->table) g->due = s->used + g->table->gate_steps;
}

bool gate_is_far(const struct gate *g, uint64_t inexact_steps)
{
    return !g->table || inexact_steps < g->table->gate_steps / 2;
}

static void gate_hold(struct gate *g, const struct db_steps *s)
{
    g->overdrawn = s->used >= g->timeout_at;
    struct held_statement h = {.index = g->at.index,
                               .statement = g->at.statement,
                               .slow_undo = g->slow_undo,
                               .begun_ms = s->begun_ms,
                               .run = g->run,
                               .overdrawn_steps = g->overdrawn ? g->timeout_steps : 0};

    snprintf(h.sql, sizeof h.sql, "%.*s", (int)sizeof h.sql - 1, sqlite3_sql(s->running));
    g->held = true;
    verdict_table_hold(g->table, &h);
}

static void gate_obey(struct gate *g, enum verdict_state state)
{
    /* Only a miscount lets a node run past a STOP. It must not go on to commit. */
    bool overran = g->at.stop && gate_stopped_statement(g) < g->at.statement;

    if (state == VERDICT_UNREACHABLE || overran)
        g->outcome = GATE_ABANDONED;
    else if (gate_stopped_statement(g) == g->at.statement)
        g->outcome = GATE_CANCELLED;
}

static void gate_reach(struct gate *g, struct db_steps *s)
{
    if (g->inexact) {
        g->outcome = GATE_RECOUNT;
        return;
    }
    if (!g->held || (!g->overdrawn && s->used >= g->timeout_at)) gate_hold(g, s);
    gate_obey(g, verdict_table_poll(g->table, &g->at));
    if (g->outcome == GATE_PASSED) s->stop = MIN(g->stop, s->used + POLL_STEPS);
}

bool gate_enter(struct gate *g, struct db_steps *s, struct gate_statement statement)
{
    if (++g->at.statement == gate_stopped_statement(g) && g->at.stop)
        g->outcome = GATE_CANCELLED;
    if (!g->table || g->outcome != GATE_PASSED) return g->outcome == GATE_PASSED;

    if (g->held) g->due = s->used + g->table->gate_steps;
    g->due -= MIN(g->due, statement.unmetered);
    if (statement.local) g->due = 0;
    g->held = false;
    g->inexact = statement.inexact;
    g->slow_undo = statement.shared && s->used >= g->table->gate_steps / 4;
    g->stop = s->stop;
    s->gate = g;

    uint64_t due = g->inexact ? g->due / 2 : g->due;

    s->stop = MIN(s->stop, due);
    if (s->used >= due) gate_reach(g, s);
    return g->outcome == GATE_PASSED;
}

bool gate_interrupts(struct db_steps *s)
{
    struct gate *g = s->gate;

    if (s->used >= g->stop) return true;
    /* SQLite reports the last steps after an autocommit. They must not hold the statement
     * on a node that runs it in a batch. */
    if (g->outcome == GATE_PASSED && sqlite3_stmt_busy(s->running)) gate_reach(g, s);
    return g->outcome != GATE_PASSED;
}

bool gate_pass(struct db_steps *s)
{
    struct gate *g = s->gate;

    if (!g) return true;
    if (g->held && g->outcome == GATE_PASSED &&
        !mutation_made(NODE_MUT_VERDICT_NOT_AWAITED))
        gate_obey(g, verdict_table_wait(g->table, &g->at));
    if (g->outcome != GATE_PASSED) return false;
    s->stop = g->stop;
    s->gate = NULL;
    return true;
}
