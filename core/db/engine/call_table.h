/* SPDX-License-Identifier: MIT */
/*
 * Call tables: application functions whose results travel with the statement, so that no
 * thread waits for the client and the log replays without it.
 *
 * On a private database, a missing result voids the run: it continues with a placeholder to
 * find more misses, also past violated constraints (collect.h), and is then undone. At COMMIT,
 * a miss fails the step, which is a conflict.
 *
 * Thread: the connection's. It is reopened afterwards, which removes the functions.
 */
#ifndef CORE_DB_ENGINE_CALL_TABLE_H
#define CORE_DB_ENGINE_CALL_TABLE_H

#include <time.h>

#include "core/base/arena.h"
#include "core/base/buf.h"
#include "core/base/map.h"
#include "core/db/engine/db.h"

struct db_stepper;

struct call_table {
    struct db_stepper *step;
    struct row_sink *client; /* muted from the first miss on */
    struct db_counted counters;
    bool tentative; /* a savepoint can undo the run */
    const struct db_value *placeholder;
    struct map results;            /* by invocation; the table itself marks a miss */
    struct buf invocation, misses; /* misses: a struct db_value each */
    struct arena arena;
    bool numbered;
    struct map count_by_call; /* if numbered; allocated in counts */
    struct arena counts;
};

bool call_table_is_in(const struct db_stmt *in);

/* After step_begin(). Removes the table from the parameters of in. Returns an SQLite result
 * code; SQLITE_MISUSE if a function of that name exists. call_table_end() always follows. */
int call_table_begin(struct call_table *t, struct db_stepper *step, struct db_stmt *in);
/* After a miss, undoes the statement, reports its failure and sets step->voided. */
int call_table_end(struct call_table *t);

/* Adds the UTC offset of the client, if this thread's statement has its zone, or else that of the
 * other zone. False if the client's is missing. */
bool call_table_localize(time_t *seconds, const struct zone *otherwise);

#endif
