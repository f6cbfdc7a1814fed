/* SPDX-License-Identifier: MIT */
#include "core/db/stats/collector.h"

#include <string.h>

#include "core/base/clock.h"

enum { PENDING_MAX = 32 };

void collector_flush(struct collector *c)
{
    while (c->pending) {
        struct shape *shape = c->pending;

        c->pending = shape->next;
        if (c->stats) stats_add(c->stats, &shape->pending);
        memset(shape->pending.counters, 0, sizeof shape->pending.counters);
        shape->listed = false;
        shape_unref(shape);
    }
    c->n_pending = 0;
}

void collector_list(struct collector *c, struct shape *shape)
{
    if (c->n_pending == PENDING_MAX) collector_flush(c);
    shape->refs++;
    shape->listed = true;
    shape->next = c->pending;
    shape->pending.counters[STATS_WAIT_NS] = c->wait_ns;
    c->wait_ns = 0;
    c->pending = shape;
    c->n_pending++;
}

void collector_record_invalid(struct collector *c, const char *sql, const char *end)
{
    struct shape *shape = shape_of_invalid(sql, end);

    collector_record(c, shape, clock_mono_ns(clock_real()), 0, true);
    shape_unref(shape);
}

struct stats_statement collector_control(const char *sql, uint64_t wait_ns,
                                         uint64_t elapsed_ns)
{
    struct stats_statement s = shape_statement(sql, strlen(sql));

    s.counters[STATS_CALLS] = 1;
    s.counters[STATS_WAIT_NS] = wait_ns;
    s.counters[STATS_TOTAL_NS] = s.counters[STATS_MAX_NS] = elapsed_ns;
    return s;
}
