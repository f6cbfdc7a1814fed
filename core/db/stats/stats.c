/* SPDX-License-Identifier: MIT */
#include "core/db/stats/stats.h"

#include <pthread.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>

#include "core/base/clock.h"

/* Three size classes, so that the long queries of ORMs fit without heap allocation. */
enum {
    WAYS = 16,
    SHORT_SETS = 64,
    SHORT_SQL = 512,
    MEDIUM_SETS = 32,
    MEDIUM_SQL = 2048,
    LONG_SETS = 8,
    SETS = SHORT_SETS + MEDIUM_SETS + LONG_SETS
};

struct stats_set {
    pthread_mutex_t lock;
    unsigned n;
    unsigned hand; /* the last slot considered for eviction */
    struct stats_statement slots[WAYS];
};

struct stats {
    _Atomic uint64_t since_ns, evicted;
    struct stats_set sets[SETS];
    char short_sql[SHORT_SETS][WAYS][SHORT_SQL];
    char medium_sql[MEDIUM_SETS][WAYS][MEDIUM_SQL];
    char long_sql[LONG_SETS][WAYS][STATS_SQL_MAX];
};

_Static_assert(sizeof(struct stats) < 4000000, "the documented memory limit");

const char *stats_counter_name(enum stats_counter counter)
{
    static const char *const names[STATS_COUNTERS] = {
        "calls",           "total_time", "wait_time", "rows",
        "full_scan_steps", "conflicts",  "errors",    "max_time"};

    return names[counter];
}

struct stats *stats_new(void)
{
    struct stats *stats = calloc(1, sizeof *stats);

    if (!stats) return NULL;
    for (size_t i = 0; i < SETS; i++) pthread_mutex_init(&stats->sets[i].lock, NULL);
    stats_reset(stats);
    return stats;
}

void stats_free(struct stats *stats)
{
    if (!stats) return;
    for (size_t i = 0; i < SETS; i++) pthread_mutex_destroy(&stats->sets[i].lock);
    free(stats);
}

void stats_reset(struct stats *stats)
{
    if (!stats) return;
    for (struct stats_set *set = stats->sets; set < stats->sets + SETS; set++) {
        pthread_mutex_lock(&set->lock);
        set->n = 0;
        pthread_mutex_unlock(&set->lock);
    }
    atomic_store(&stats->evicted, 0);
    atomic_store(&stats->since_ns, clock_wall_ns(clock_real()));
}

static struct stats_set *stats_set_of(struct stats *stats,
                                      const struct stats_statement *s)
{
    if (s->len <= SHORT_SQL) return &stats->sets[s->id % SHORT_SETS];
    if (s->len <= MEDIUM_SQL) return &stats->sets[SHORT_SETS + s->id % MEDIUM_SETS];
    return &stats->sets[SHORT_SETS + MEDIUM_SETS + s->id % LONG_SETS];
}

static char *stats_sql_of(struct stats *stats, const struct stats_statement *s,
                          unsigned way)
{
    if (s->len <= SHORT_SQL) return stats->short_sql[s->id % SHORT_SETS][way];
    if (s->len <= MEDIUM_SQL) return stats->medium_sql[s->id % MEDIUM_SETS][way];
    return stats->long_sql[s->id % LONG_SETS][way];
}

static struct stats_statement *stats_find(struct stats_set *set, uint64_t id)
{
    for (unsigned i = 0; i < set->n; i++)
        if (set->slots[i].id == id) return &set->slots[i];
    return NULL;
}

/* Round robin over the cheaper half. Always evicting the cheapest would remove a new,
 * frequent statement before it has accumulated any time. */
static unsigned stats_choose_victim(struct stats_set *set)
{
    for (;;) {
        set->hand = (set->hand + 1) % WAYS;
        uint64_t cost = set->slots[set->hand].counters[STATS_TOTAL_NS];
        unsigned cheaper = 0;

        for (size_t i = 0; i < WAYS; i++)
            cheaper += set->slots[i].counters[STATS_TOTAL_NS] < cost;
        if (cheaper < WAYS / 2) return set->hand;
    }
}

static void stats_insert(struct stats *stats, struct stats_set *set,
                         const struct stats_statement *s)
{
    bool full = set->n == WAYS;
    unsigned way = full ? stats_choose_victim(set) : set->n++;

    if (full) atomic_fetch_add(&stats->evicted, 1);
    set->slots[way] = *s;
    set->slots[way].sql = memcpy(stats_sql_of(stats, s, way), s->sql, s->len);
}

static void stats_sum(struct stats_statement *into, const struct stats_statement *delta)
{
    for (size_t i = 0; i < STATS_MAX_NS; i++) into->counters[i] += delta->counters[i];
    if (delta->counters[STATS_MAX_NS] > into->counters[STATS_MAX_NS])
        into->counters[STATS_MAX_NS] = delta->counters[STATS_MAX_NS];
}

void stats_add(struct stats *stats, const struct stats_statement *delta)
{
    struct stats_set *set = stats_set_of(stats, delta);

    pthread_mutex_lock(&set->lock);
    struct stats_statement *slot = stats_find(set, delta->id);

    if (slot)
        stats_sum(slot, delta);
    else
        stats_insert(stats, set, delta);
    pthread_mutex_unlock(&set->lock);
}

static int stats_compare(const void *left, const void *right, void *counter)
{
    const struct stats_statement *a = left, *b = right;
    enum stats_counter by = *(const enum stats_counter *)counter;

    if (a->counters[by] == b->counters[by]) by = STATS_TOTAL_NS;
    return (a->counters[by] < b->counters[by]) - (a->counters[by] > b->counters[by]);
}

/* False if the statement has been evicted since its counters were copied. */
static bool stats_copy_sql(struct stats *stats, struct stats_statement *s,
                           struct arena *arena)
{
    struct stats_set *set = stats_set_of(stats, s);

    pthread_mutex_lock(&set->lock);
    const struct stats_statement *slot = stats_find(set, s->id);

    s->sql = slot ? arena_strndup(arena, slot->sql, s->len) : NULL;
    pthread_mutex_unlock(&set->lock);
    return s->sql != NULL;
}

static enum err stats_find_counter(const char *name, enum stats_counter *by,
                                   struct why *why)
{
    *by = *name ? STATS_CALLS : STATS_TOTAL_NS;
    while (*name && *by < STATS_COUNTERS && strcmp(name, stats_counter_name(*by)) != 0)
        ++*by;
    if (*by < STATS_COUNTERS) return ERR_OK;
    return why_set(why, ERR_INVALID,
                   "sort must be total_time, max_time, wait_time, calls, rows, "
                   "full_scan_steps, conflicts or errors");
}

static int stats_compare_ids(const void *left, const void *right)
{
    const struct stats_statement *a = left, *b = right;

    return (a->id > b->id) - (a->id < b->id);
}

enum err stats_combine(struct stats_report *report, const char *sort, size_t limit,
                       struct why *why)
{
    struct stats_statement *all = report->statements;
    enum stats_counter by;
    size_t n = 0;

    if (stats_find_counter(sort, &by, why)) return why->code;
    qsort(all, report->n, sizeof *all, stats_compare_ids);
    for (size_t i = 0; i < report->n; i++) {
        if (n > 0 && all[n - 1].id == all[i].id)
            stats_sum(&all[n - 1], &all[i]);
        else
            all[n++] = all[i];
    }
    qsort_r(all, n, sizeof *all, stats_compare, &by);
    if (limit == 0) limit = STATS_DEFAULT_LIMIT;
    report->n = n < limit ? n : limit;
    return ERR_OK;
}

enum err stats_report(struct stats *stats, const char *sort, size_t limit,
                      struct arena *arena, struct stats_report *out, struct why *why)
{
    enum stats_counter by;
    size_t n = 0;

    *out = (struct stats_report){0};
    if (stats_find_counter(sort, &by, why)) return ERR_INVALID;
    if (!stats) return ERR_OK;

    struct stats_statement *all = arena_alloc(arena, sizeof *all * SETS * WAYS);
    if (!all) return why_set(why, ERR_NOMEM, "out of memory");
    for (struct stats_set *set = stats->sets; set < stats->sets + SETS; set++) {
        pthread_mutex_lock(&set->lock);
        for (unsigned i = 0; i < set->n; i++) all[n++] = set->slots[i];
        pthread_mutex_unlock(&set->lock);
    }
    qsort_r(all, n, sizeof *all, stats_compare, &by);
    if (limit == 0) limit = STATS_DEFAULT_LIMIT;
    for (size_t i = 0; i < n && out->n < limit; i++)
        if (stats_copy_sql(stats, &all[i], arena)) all[out->n++] = all[i];
    out->statements = all;
    out->since_ns = atomic_load(&stats->since_ns);
    out->evicted = atomic_load(&stats->evicted);
    return arena_failed(arena) ? why_set(why, ERR_NOMEM, "out of memory") : ERR_OK;
}
