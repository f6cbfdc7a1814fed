/* SPDX-License-Identifier: MIT */
/*
 * Collector: measures the statements of one request.
 *
 * Counters accumulate in the shapes and reach the node's table in batches, so a bulk
 * request does not take a lock for each statement.
 *
 * Thread: the connection's.
 */
#ifndef CORE_DB_STATS_COLLECTOR_H
#define CORE_DB_STATS_COLLECTOR_H

#include "core/db/stats/shape.h"

struct collector {
    struct stats *stats; /* NULL: the request is not counted */
    uint64_t started_ns; /* of the running statement */
    uint64_t wait_ns;    /* charged to the next statement */
    uint64_t rows;       /* of the running statement; the engine adds to it */
    struct shape *pending;
    unsigned n_pending;
};

/* received_ns: when the node received the request; 0 for internal requests. */
static inline void collector_begin(struct collector *c, struct stats *stats,
                                   uint64_t received_ns, uint64_t now_ns)
{
    *c = (struct collector){.stats = received_ns ? stats : NULL,
                            .started_ns = now_ns,
                            .wait_ns = now_ns > received_ns ? now_ns - received_ns : 0};
}

/* Publish the pending counters, or discard them if c->stats is NULL. */
void collector_flush(struct collector *c);
/* Hold a shape until the next flush. Flushes first if many are held. */
void collector_list(struct collector *c, struct shape *shape);

/* The running statement has ended. With a NULL shape, it is not counted. */
static inline void collector_record(struct collector *c, struct shape *shape,
                                    uint64_t now_ns, uint64_t full_scan_steps,
                                    bool failed)
{
    if (shape) {
        uint64_t *counters = shape->pending.counters, elapsed_ns = now_ns - c->started_ns;

        if (!shape->listed) collector_list(c, shape);
        counters[STATS_CALLS]++;
        counters[STATS_TOTAL_NS] += elapsed_ns;
        counters[STATS_ROWS] += c->rows;
        counters[STATS_FULL_SCAN_STEPS] += full_scan_steps;
        counters[STATS_ERRORS] += failed;
        if (elapsed_ns > counters[STATS_MAX_NS]) counters[STATS_MAX_NS] = elapsed_ns;
    }
    c->started_ns = now_ns;
    c->rows = 0;
}

/* The running statement could not be prepared. */
void collector_record_invalid(struct collector *c, const char *sql, const char *end);

/* One call of BEGIN, COMMIT or ROLLBACK, which the engine does not run as SQL. */
struct stats_statement collector_control(const char *sql, uint64_t wait_ns,
                                         uint64_t elapsed_ns);

#endif
