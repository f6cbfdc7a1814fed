/* SPDX-License-Identifier: MIT */
#include "core/node/repair/watch.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <string.h>

#include "core/fsm/apply/applier.h"
#include "core/fsm/apply/blame.h"
#include "core/db/stats/normalize.h"
#include "core/fsm/apply/command.h"
#include "core/fsm/request/request.h"
#include "core/base/arena.h"
#include "core/base/buf.h"
#include "core/base/doc.h"
#include "core/base/lane.h"
#include "core/base/logger.h"
#include "core/db/engine/db.h"
#include "core/raft/consensus/raft.h"

enum { LONG_MS = 5000, LOOK_MS = 1000 };

/*
 * An entry goes on as long as it takes steps, if only one for TIMES as much processor time
 * as usual: who deletes rows that lie all over a table of a million comes to forty times,
 * and to more where the table is larger.
 * Some things are done in one step.  They may take FREE_TIMES what a write may, but no more
 * than FREE_MS, and a little for each page of the database, since a table is dropped so.
 * In all, it may take ALL_TIMES what a write may, and that: steps end a write on every node
 * alike, time only a process, which therefore must not be hasty where a machine is slow.
 * Time in which the machine stands still does not count.
 * What was applied here before has ended then, though it may take longer now, as nothing of
 * it is prepared.  To end it would only keep this node from ever getting past it.  Where that
 * is likely, but not certain, it may take MAYBE_TIMES as long.
 */
enum {
    TIMES = 10000,
    FREE_TIMES = 10,
    ALL_TIMES = 10,
    MAYBE_TIMES = 30,
    FREE_MS = 60000,
    PAGES_PER_MS = 25
};

static void watch_describe(struct watch *w, uint64_t index)
{
    const struct raft_entry *e = raft_cached(w->raft, index);
    struct arena a;
    struct buf b;

    arena_init(&a, 0);
    buf_init(&b, 0);
    if (e && command_is_write(e->type))
        command_describe(&b, &a, e, db_statement_now(w->db));
    if (b.len == 0) buf_append_str(&b, "a write");
    if (buf_error(&b) == ERR_OK)
        snprintf(w->what, sizeof w->what, "%.*s", (int)b.len, (const char *)b.data);
    else
        snprintf(w->what, sizeof w->what, "a write");
    buf_fini(&b);
    arena_fini(&a);
}

static void watch_begin_span(struct watch *w)
{
    w->cpu_ns = lane_cpu_ns(w->lane);
    w->steps = db_steps_now(w->db);
}

static bool watch_is_endless(struct watch *w, uint64_t at)
{
    uint64_t now_ns = lane_cpu_ns(w->lane), used_ms = (now_ns - w->cpu_ns) / 1000000;
    uint64_t certain, term, times = blame_never_applied(w->blame, at) ? 1 : MAYBE_TIMES;
    uint64_t steps = db_steps_now(w->db) - w->steps;
    uint64_t most = request_max_steps(w->write_time_ns), most_ms, free_ms;

    blame_last(w->blame, &certain, &term);
    if (at <= certain) return false;
    /* The leader's limit, which is in the entry, may be another. */
    if (most > 0 && most < db_steps_most(w->db)) most = db_steps_most(w->db);
    most_ms = most / REQUEST_STEPS_PER_MS;
    free_ms = most_ms * FREE_TIMES;
    if (free_ms == 0 || free_ms > FREE_MS) free_ms = FREE_MS;
    free_ms = (free_ms + db_bytes(w->db) / DB_PAGE / PAGES_PER_MS) * times;
    if (most_ms > 0 &&
        (now_ns - w->begun_ns) / 1000000 > most_ms * ALL_TIMES * times + free_ms)
        return true;
    if (used_ms <= free_ms) return false;
    if (steps < used_ms * REQUEST_STEPS_PER_MS / TIMES) return true;
    watch_begin_span(w);
    return false;
}

/* Nothing else ends a thread that is inside SQLite. */
static void watch_end_endless(struct watch *w, uint64_t at)
{
    if (w->on_endless == NULL || w->blame == NULL || !watch_is_endless(w, at)) return;
    if (applier_at(w->applier) != at) return; /* the CPU time may be another thread's */
    logger_error(w->logger, "store",
                 "entry %" PRIu64 " does not end, so this process restarts: %s", at,
                 w->what);
    blame_endless(w->blame);
    w->on_endless(w->on_endless_arg);
}

void watch_entry(struct watch *w, bool disk_waits, uint64_t now_ms)
{
    uint64_t at = applier_at(w->applier), took_ms = now_ms - w->since_ms;
    uint64_t run_ns = atomic_load_explicit(w->applying_ns, memory_order_relaxed);

    w->looked_ms = now_ms;
    if (at != w->index || run_ns != w->run_ns) {
        if (w->what[0])
            logger_info(w->logger, "store",
                        "entry %" PRIu64 " has ended after %" PRIu64 " s", w->index,
                        took_ms / 1000);
        w->index = at;
        w->since_ms = now_ms;
        w->run_ns = run_ns;
        w->what[0] = '\0';
        return;
    }
    if (at == 0) return;
    if (w->what[0]) watch_end_endless(w, at);
    /* What waits for the disk is told of there. */
    if (w->what[0] || took_ms < LONG_MS || disk_waits) return;
    watch_describe(w, at);
    watch_begin_span(w);
    w->begun_ns = w->cpu_ns;
    logger_warn(w->logger, "store",
                "all writes wait for entry %" PRIu64
                ", which has been running for %" PRIu64
                " s: %s. It ends when it has taken the steps that its db_timeout or "
                "-db-max-write-time allows; should it not, this process will restart. To "
                "cancel it, see /db/activity",
                at, took_ms / 1000, w->what);
}

uint64_t watch_deadline_ms(const struct watch *w)
{
    bool idle = w->index == 0 && applier_index(w->applier) >= raft_commit(w->raft);

    return idle ? UINT64_MAX : w->looked_ms + LOOK_MS;
}

void watch_explain(const struct watch *w, uint64_t now_ms, char *out, size_t size)
{
    out[0] = '\0';
    if (w->what[0] == '\0') return;
    snprintf(out, size,
             "all writes wait for entry %" PRIu64 ", which has been running for %" PRIu64
             " s",
             w->index, (now_ms - w->since_ms) / 1000);
}

/* Without literals, because /status needs no permission to read data. */
static void watch_add_what(const struct watch *w, struct doc *d)
{
    const char *colon = strstr(w->what, ": ");
    const char *sql = colon ? colon + strlen(": ") : w->what + strlen(w->what);
    struct normalized n;
    char text[sizeof w->what];

    normalize_unchecked_sql(&n, sql);
    snprintf(text, sizeof text, "%.*s%.*s", (int)(sql - w->what), w->what, (int)n.len,
             n.sql);
    doc_add_text(d, "what", text);
}

void watch_status(const struct watch *w, uint64_t now_ms, struct doc *store)
{
    struct doc *d;

    if (w->what[0] == '\0') return;
    d = doc_add_object(store, "applying");
    doc_add_uint(d, "index", w->index);
    doc_add_duration(d, "for", (int64_t)(now_ms - w->since_ms) * 1000000);
    watch_add_what(w, d);
}
