/* SPDX-License-Identifier: MIT */
/*
 * steps: the budget of an entry, in instructions of SQLite's virtual machine.
 *
 * Owner: the apply thread, but for what is atomic.
 */
#ifndef CORE_SQL_STEPS_H
#define CORE_SQL_STEPS_H

#include <sqlite3.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

/* So begins what is said of a statement that ends with the budget, and of each behind it. */
#define DB_TIMED_OUT "execute timeout"
/* The error of a read that exceeds its time. */
#define DB_QUERY_TIMED_OUT "query timeout"

enum { STEP_BLOCK = 1000, STEPS_LONG = 20000000 /* a second's worth */ };

struct db_allowance;
struct gate;

struct db_steps {
    uint64_t used, limit;  /* by the entry */
    _Atomic uint64_t most; /* limit, for other threads */
    _Atomic uint64_t seen; /* used, likewise, now and then */
    uint64_t begun_ms;     /* the entry, by clock_coarse_ms() */
    uint64_t stop;         /* the running statement is ended there */
    sqlite3_stmt *running; /* NULL: nothing is counted */
    atomic_bool closing;   /* db_give_up() */
    bool given_up;         /* for that, the statement was ended */
    struct gate *gate;     /* decides at stop whether the statement ends; may be NULL */
    struct db_allowance
        *also; /* borrowed: it is no entry, and ends as a read does; or NULL */
};
void steps_begin(struct db_steps *s, uint64_t limit);
/* Around a run of a statement, which may use most and what is left of the limit. */
void steps_run(struct db_steps *s, sqlite3_stmt *running, uint64_t most);
void steps_ran(struct db_steps *s);
/* Is the entry to be left half done, as the process ends?  To be asked between statements,
 * too: there may be a million short ones.  It also shows other threads that it goes on. */
bool steps_given_up(struct db_steps *s);
/* What the running statement does in one step, and is worth n.  False: it is interrupted.
 */
bool steps_add(struct db_steps *s, uint64_t n);
/* An entry that is no statement has copied so many pages: db_steps_now(). */
void steps_copied(struct db_steps *s, uint32_t pages);
int steps_hook(void *steps); /* sqlite3_progress_handler() of the write connection */

#endif
