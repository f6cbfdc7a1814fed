/* SPDX-License-Identifier: MIT */
#include "gateway/common/sampler.h"

#include <stdlib.h>
#include <string.h>

#include "core/base/clock.h"
#include "core/base/metrics.h"
#include "core/base/process.h"
#include "core/db/stats/timeline.h"
#include "gateway/json/json_doc.h"

#define NS_PER_MS UINT64_C(1000000)

enum { INTERVAL_MS = 10000, DAY_INTERVAL_MS = 100000 };
enum {
    DURATION,
    REQUESTS,
    ERRORS,
    MEDIAN,
    P99,
    CONFLICTS,
    LOCK_WAITS,
    LAG,
    MEMORY,
    FIELDS = 13
};

/* clang-format off */
static const struct field {
    const char *map, *key, *unit;
    enum { LAST, SUM, WORST } merge; /* into a sample of the day */
    const char *path;                /* in the status; NULL: sampler_measure() computes it */
    const char *description;
} fields[FIELDS] = {
    [DURATION] = {"period", "duration", "ms", SUM, NULL, "Time that the sample covers."},
    [REQUESTS] = {"period", "requests", "", SUM, NULL, "SQL requests that clients sent to this node."},
    [ERRORS] = {"period", "errors", "", SUM, NULL, "SQL requests that failed, or had a failed statement."},
    [MEDIAN] = {"period", "latency_median", "us", WORST, NULL, "Median duration of the SQL requests."},
    [P99] = {"period", "latency_p99", "us", WORST, NULL, "99th percentile of their duration."},
    [CONFLICTS] = {"period", "conflicts", "", SUM, NULL, "Transactions that conflicted at COMMIT."},
    [LOCK_WAITS] = {"period", "lock_waits", "", SUM, NULL, "Waits for the write lease or for row locks."},
    [LAG] = {"node", "lag", "", WORST, "raft.fsm_pending", "Committed entries not yet applied; on the leader, at least those that its slowest replica lacks."},
    [MEMORY] = {"node", "memory", "By", WORST, NULL, "Resident memory of the process."},
    {"node", "db_size", "By", LAST, "figures.db_bytes", "Size of the database."},
    {"raft", "term", "", LAST, "raft.term", "Raft term."},
    {"raft", "commit_index", "", LAST, "raft.commit_index", "Last log entry known to be committed."},
    {"raft", "applied_index", "", LAST, "raft.applied_index", "Last log entry applied to the database."},
};
/* clang-format on */

struct sampler {
    struct backend *backend;
    struct gateway_thread *thread;
    struct gateway_timer *timer;
    struct mail start;
    struct request_status status;
    struct arena arena;
    bool running, pending;
    uint64_t totals[FIELDS];      /* of counters, at the previous sample */
    uint64_t day[FIELDS], day_ns; /* the day's last sample, and its time */
};

static struct doc *sampler_map(struct doc *parent, const char *name)
{
    struct doc *d = doc_get(parent, name);

    return d ? d : doc_add_object(parent, name);
}

static void sampler_describe_one(struct doc *root, const struct field *f,
                                 const char *type)
{
    struct doc *d = doc_add_object(sampler_map(root, f->map), f->key);

    doc_add_text(d, "type", type);
    doc_add_text(d, "unit", f->unit);
    doc_add_text(d, "description", f->description);
}

void sampler_describe(struct doc *root)
{
    for (size_t i = 0; i < FIELDS; i++) sampler_describe_one(root, &fields[i], "gauge");
    sampler_describe_one(
        root, &(struct field){"raft", "role", "", LAST, NULL, "Raft role."}, "info");
    for (enum metric i = 0; i < METRIC_COUNT; i++)
        sampler_describe_one(root,
                             &(struct field){metrics_map_name(i), metrics_key(i), "",
                                             LAST, NULL, "As in /debug/vars."},
                             metrics_is_latest(i) ? "gauge" : "counter");
}

static uint64_t sampler_number(struct doc *root, const char *path)
{
    const struct doc *d = path ? json_doc_at(root, path) : NULL;

    return d && d->type == DOC_UINT ? d->v.u : 0;
}

/* Interpolates within a bucket, as Prometheus does. The highest ends at the longest request. */
static uint64_t sampler_quantile_us(const uint64_t *counts, uint64_t rank,
                                    uint64_t longest_ns)
{
    uint64_t low = 0;

    for (unsigned i = 0; i <= HISTOGRAM_BOUNDS && rank > 0; i++) {
        uint64_t high = i < HISTOGRAM_BOUNDS ? histogram_bound_ns(i) : low;

        if (longest_ns > low && (longest_ns < high || high == low)) high = longest_ns;
        if (rank <= counts[i]) return (low + (high - low) / counts[i] * rank) / 1000;
        rank -= counts[i];
        low = high;
    }
    return 0;
}

static void sampler_measure(struct sampler *s, struct doc *store, uint64_t v[FIELDS])
{
    const uint64_t totals[FIELDS] = {
        [DURATION] = clock_real_ms(),
        [CONFLICTS] = sampler_number(store, "transactions.conflicts"),
        [LOCK_WAITS] = sampler_number(store, "write_lease.waits") +
                       sampler_number(store, "row_locks.waits")};
    uint64_t counts[HISTOGRAM_BOUNDS + 1];
    struct process_figures process;

    for (size_t i = 0; i < FIELDS; i++)
        v[i] = sampler_number(store, fields[i].path) + totals[i] - s->totals[i];
    memcpy(s->totals, totals, sizeof totals);
    for (size_t i = 0; i <= HISTOGRAM_BOUNDS; i++)
        v[REQUESTS] += counts[i] = atomic_exchange(&s->backend->audit.requests[i], 0);
    v[ERRORS] = atomic_exchange(&s->backend->audit.errors, 0);
    const uint64_t longest_ns = atomic_exchange(&s->backend->audit.longest_ns, 0);

    v[MEDIAN] = sampler_quantile_us(counts, (v[REQUESTS] + 1) / 2, longest_ns);
    v[P99] = sampler_quantile_us(counts, v[REQUESTS] - v[REQUESTS] / 100, longest_ns);
    for (struct doc *p = json_doc_at(store, "figures.peers")->v.kids.first; p;
         p = p->next)
        if (sampler_number(p, "lag") > v[LAG]) v[LAG] = sampler_number(p, "lag");
    process_figures(&process);
    v[MEMORY] = process.resident_bytes;
}

static void sampler_add(struct sampler *s, struct timeline_entry e,
                        const uint64_t v[FIELDS], uint64_t replaces_ns)
{
    struct doc *root = doc_object(&s->arena), *values = doc_add_object(root, "values");
    struct buf text = {};
    struct json json;

    doc_add_time(root, "timestamp", e.time_ns);
    for (size_t i = 0; i < FIELDS; i++)
        doc_add_uint(sampler_map(values, fields[i].map), fields[i].key, v[i]);
    doc_add_text(sampler_map(values, "raft"), "role",
                 json_doc_at(s->status.into, "store.raft.state")->v.text.s);
    for (enum metric i = 0; i < METRIC_COUNT && e.series == TIMELINE_FULL; i++)
        doc_add_int(sampler_map(values, metrics_map_name(i)), metrics_key(i),
                    metrics_get(s->thread->gateway->metrics, i));
    json_init(&json, &text, false);
    if (!arena_failed(&s->arena)) json_doc(&json, root);
    buf_append_u8(&text, 0);
    e.json = (const char *)text.data;
    if (!buf_error(&text) && *e.json)
        timeline_add(s->backend->audit.timeline, e, replaces_ns);
    buf_fini(&text);
}

/* It replaces later samples, which a clock that was set back has left. */
static void sampler_record(struct sampler *s, struct doc *store)
{
    const uint64_t now_ns = clock_wall_ns(clock_real()),
                   period_ns = DAY_INTERVAL_MS * NS_PER_MS;
    const bool continues =
        s->day_ns <= now_ns && s->day_ns / period_ns == now_ns / period_ns;
    uint64_t v[FIELDS];

    sampler_measure(s, store, v);
    for (size_t i = 0; i < FIELDS; i++) {
        if (continues && fields[i].merge == SUM)
            s->day[i] += v[i];
        else if (!continues || fields[i].merge == LAST || v[i] > s->day[i])
            s->day[i] = v[i];
    }
    sampler_add(s, (struct timeline_entry){.series = TIMELINE_RECENT, .time_ns = now_ns},
                v, now_ns);
    sampler_add(s, (struct timeline_entry){.series = TIMELINE_FULL, .time_ns = now_ns}, v,
                now_ns);
    sampler_add(s, (struct timeline_entry){.series = TIMELINE_DAY, .time_ns = now_ns},
                s->day, continues ? s->day_ns : now_ns);
    s->day_ns = now_ns;
}

static void sampler_deliver(struct mail *m, void *thread)
{
    struct sampler *s = LIST_ITEM(m, struct sampler, status.base.mail);
    struct doc *store = doc_get(s->status.into, "store");

    /* A node that is closed, or whose disk hangs, leaves a gap. */
    if (!arena_failed(&s->arena) && doc_get(store, "figures")) sampler_record(s, store);
    arena_fini(&s->arena);
    s->pending = false;
    gateway_release(thread);
}

/* On any thread. */
static void sampler_on_done(struct request *q)
{
    q->mail.deliver = sampler_deliver;
    gateway_post(LIST_ITEM(q, struct sampler, status.base)->thread, &q->mail);
}

static void sampler_take(struct sampler *s)
{
    if (s->pending) return;
    arena_init(&s->arena, 0);
    s->status =
        (struct request_status){.base = {.kind = REQUEST_STATUS, .done = sampler_on_done},
                                .into = doc_object(&s->arena),
                                .figures = true,
                                .skips_files = true};
    s->pending = true;
    gateway_hold(s->thread);
    router_submit(s->backend->router, &s->status.base);
}

static void sampler_on_time(void *sampler)
{
    enum { EARLY_MS = 100, LATE_MS = 20 };
    struct sampler *s = sampler;
    /* A timer that fires a little early must not fire again at once. */
    const uint64_t now_ms = clock_wall_ns(clock_real()) / NS_PER_MS + EARLY_MS;

    gateway_timer_set(
        s->timer, (INTERVAL_MS - now_ms % INTERVAL_MS + EARLY_MS + LATE_MS) * NS_PER_MS);
    sampler_take(s);
}

static void sampler_deliver_start(struct mail *m, void *thread)
{
    struct sampler *s = LIST_ITEM(m, struct sampler, start);

    (void)thread;
    s->running = true;
    s->totals[DURATION] = clock_real_ms();
    sampler_on_time(s);
}

enum err sampler_new(struct backend *b, struct gateway *g, struct why *why)
{
    struct sampler *s = b->sampler = calloc(1, sizeof *s);

    if (!s) return why_set(why, ERR_NOMEM, "out of memory");
    s->backend = b;
    s->thread = &g->threads[0];
    s->start.deliver = sampler_deliver_start;
    return gateway_timer_new(&s->timer, s->thread, sampler_on_time, s)
               ? why_set(why, ERR_NOMEM, "out of memory")
               : ERR_OK;
}

void sampler_start(struct sampler *s)
{
    gateway_post(s->thread, &s->start);
}

void sampler_stop(struct sampler *s)
{
    if (!s || !s->running) return;
    s->running = false;
    gateway_timer_cancel(s->timer);
    sampler_take(s);
}

void sampler_free(struct sampler *s)
{
    if (s) gateway_timer_free(s->timer);
    free(s);
}
