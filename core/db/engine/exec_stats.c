/* SPDX-License-Identifier: MIT */
#include "core/db/engine/exec_stats.h"

#include "core/db/engine/exec.h"

void exec_stats_begin(struct run *r, uint64_t received_ns)
{
    struct exec_stats *s = &r->d->collecting;
    const struct db_told *told = r->req ? r->req->told : NULL;

    if (!r->d->stats || !received_ns || (r->req && r->req->script)) return;
    *s = (struct exec_stats){.run = r, .commits = told != NULL};
    collector_begin(&s->collector, r->d->stats, received_ns, r->started_ns);
    if (told && told->n == r->req->n) {
        s->commit_wait_ns = s->collector.wait_ns;
        s->collector.wait_ns = 0;
    }
}

/* Reporting a result has usually just read the clock. */
static uint64_t exec_stats_now_ns(const struct run *r)
{
    return !r->again && r->started_ns > r->d->collecting.collector.started_ns
               ? r->started_ns
               : clock_mono_ns(r->d->clock);
}

/* The statement was counted when its client ran it, so its replay is part of the COMMIT. */
static void exec_stats_replayed(struct exec_stats *s, struct shape *shape,
                                uint64_t now_ns)
{
    if (shape) shape->refs++;
    shape_unref(s->unvalidated);
    s->unvalidated = shape;
    s->commit_ns += now_ns - s->collector.started_ns;
    collector_record(&s->collector, NULL, now_ns, 0, false);
}

void exec_stats_ran(struct run *r, struct db_prep *p, const char *sql, const char *tail,
                    bool ok)
{
    struct exec_stats *s = &r->d->collecting;
    uint64_t scanned = stmt_take_full_scan_steps(p); /* also resets it for the next run */

    if (s->run != r || r->lost) {
        s->collector.rows = 0;
        return;
    }
    if (s->written && !p->has_written_shape) {
        shape_unref(p->shape);
        p->shape = shape_of(&r->c->cache.shapes, s->written, strchr(s->written, '\0'));
        p->has_written_shape = true;
    }
    struct shape *shape = stmt_shape(&r->c->cache, p, sql, tail);
    uint64_t now_ns = exec_stats_now_ns(r);

    if (s->commits && r->step) {
        exec_stats_replayed(s, shape, now_ns);
        return;
    }
    /* The clock keeps running: a rerun is charged to the statement that caused it. */
    if (r->n_pieces <= s->counted) {
        s->collector.rows = 0;
        return;
    }
    s->counted = r->n_pieces;
    if (p->flags & PREP_DML) s->collector.rows = ok ? (uint64_t)r->d->rows_affected : 0;
    collector_record(&s->collector, shape, now_ns, scanned, !ok);
}

void exec_stats_invalid(struct run *r, const char *sql)
{
    struct exec_stats *s = &r->d->collecting;

    if (s->run != r || (s->commits && r->step) || r->n_pieces <= s->counted) return;
    s->counted = r->n_pieces;
    collector_record_invalid(&s->collector, sql, r->end);
}

void exec_stats_validated(struct run *r)
{
    struct exec_stats *s = &r->d->collecting;

    shape_unref(s->unvalidated);
    s->unvalidated = NULL;
}

static void exec_stats_commit(struct run *r)
{
    struct db *d = r->d;
    struct exec_stats *s = &d->collecting;
    bool conflict = d->verdict == VERDICT_CONFLICT || d->verdict == VERDICT_ID_TAKEN;
    struct stats_statement commit =
        collector_control("COMMIT", s->commit_wait_ns + s->collector.wait_ns,
                          s->commit_ns + exec_stats_now_ns(r) - s->collector.started_ns);

    if (conflict && s->unvalidated) {
        struct stats_statement cause = s->unvalidated->pending; /* flushed, so all zero */

        cause.counters[STATS_CONFLICTS] = 1;
        stats_add(d->stats, &cause);
    }
    commit.counters[STATS_CONFLICTS] = conflict && !s->unvalidated;
    commit.counters[STATS_ERRORS] = d->verdict != VERDICT_COMMITTED;
    stats_add(d->stats, &commit);
}

void exec_stats_end(struct run *r, bool discard)
{
    struct exec_stats *s = &r->d->collecting;

    if (s->run != r) return;
    if (discard) s->collector.stats = NULL;
    collector_flush(&s->collector);
    if (s->commits && !discard) exec_stats_commit(r);
    exec_stats_validated(r);
    s->run = NULL;
}
