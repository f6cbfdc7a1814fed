/* SPDX-License-Identifier: MIT */
/* Summary: what a front end's sink notes about a request's results, for the audit log. Pure. */
#ifndef CORE_DB_SQL_SUMMARY_H
#define CORE_DB_SQL_SUMMARY_H

#include <stdbool.h>

#include "core/db/sql/counted.h"

/* An entry without client counters that changes more rows ends with counters() all the same. Only
 * the total is known, and includes triggers and every statement of a string. */
enum { SUMMARY_MANY_ROWS = 1000 };

struct summary {
    uint64_t results, changed;
    uint64_t failures;           /* by summary_bit() */
    bool request_failed, undone; /* as in request_failed() */
};

/* Later results share the last bit. */
static inline uint64_t summary_bit(uint64_t result)
{
    return UINT64_C(1) << (result < 63 ? result : 63);
}

static inline void summary_add(struct summary *s, bool failed, int64_t changed)
{
    if (failed) s->failures |= summary_bit(s->results);
    if (changed > 0) s->changed += (uint64_t)changed;
    s->results++;
}

static inline void summary_count(struct summary *s, struct db_counted counters)
{
    if (counters.changes == COUNTER_UNKNOWN && counters.total > SUMMARY_MANY_ROWS)
        s->changed = (uint64_t)counters.total;
}

#endif
