/* SPDX-License-Identifier: MIT */
/*
 * Gate: chooses the statements of an entry that need a verdict [cancellation#protocol].
 *
 * The statement in which the entry passes the gate is held. It keeps running, but cannot commit
 * or return until its verdict is committed. Counting restarts after it. The choice depends only
 * on step counts, so every node holds the same statements.
 *
 * Thread: apply thread only.
 */
#ifndef CORE_DB_SQL_GATE_H
#define CORE_DB_SQL_GATE_H

#include "core/db/sql/context.h"
#include "core/db/sql/steps.h"
#include "core/db/sql/verdict_table.h"

enum gate_outcome {
    GATE_PASSED,
    GATE_CANCELLED,
    GATE_ABANDONED, /* the verdict is unreachable */
    GATE_RECOUNT    /* the entry must run again with exact step counts */
};

struct gate_statement {
    uint64_t unmetered; /* its work that the step count omits */
    bool shared;        /* it runs in a batch of entries */
    bool inexact;       /* other nodes may count up to twice as many steps */
    bool local;         /* its steps differ between nodes, so it is held from the start */
};

struct gate {
    struct verdict_table *table; /* NULL: no statement is held */
    struct verdict at;           /* the latest statement, and the entry's STOP if known */
    enum gate_outcome outcome;
    uint64_t due;  /* the step count at which the next statement is held */
    uint64_t stop; /* db_steps.stop without the gate */
    uint64_t run;  /* as in held_statement */
    uint64_t timeout_steps,
        timeout_at; /* gate_set_timeout(), and the count that ends them */
    bool held, slow_undo, inexact, overdrawn;
};

void gate_begin_entry(struct gate *g, const struct db_context *ctx);
/* The step budget of an entry whose db_timeout stands for so many steps; 0 for none. */
uint64_t gate_timeout_budget(uint64_t steps);
/* The db_timeout with this budget counts from here. Once its steps are taken, the leader may
 * stop the entry by its clock. */
void gate_set_timeout(struct gate *g, const struct db_steps *s, uint64_t budget);
/* True if the entry was stopped for that reason. */
bool gate_timed_out(const struct gate *g);
/* The next statement begins another client's request, which is counted by itself. */
void gate_begin_request(struct gate *g, const struct db_steps *s);
/* After steps_run(). False: the statement must not start, for the reason in g->outcome. */
bool gate_enter(struct gate *g, struct db_steps *s, struct gate_statement statement);
/* The statement has reached s->stop. True: interrupt it. */
bool gate_interrupts(struct db_steps *s);
/* Before the statement commits or returns; blocks if it is held. False: undo it. */
bool gate_pass(struct db_steps *s);
/* True if an entry of so many steps is certain to end before the gate on every node. */
bool gate_is_far(const struct gate *g, uint64_t inexact_steps);

#endif
