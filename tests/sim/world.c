/* SPDX-License-Identifier: MIT */
/* Time, events in order, and what is said about them. */
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>

#include "core/fsm/transaction/transactions.h"
#include "tests/sim/links.h"
#include "tests/sim/sim.h"

uint64_t sim_below(struct sim *w, uint64_t n)
{
    return n ? rand_below(&w->rand, n) : 0;
}

bool sim_chance(struct sim *w, uint32_t per_mille)
{
    return per_mille > 0 && rand_below(&w->rand, 1000) < per_mille;
}

uint64_t sim_mix(uint64_t h, uint64_t x)
{
    h ^= x + 0x9e3779b97f4a7c15u + (h << 6) + (h >> 2);
    h *= 0xff51afd7ed558ccdu;
    return h ^ (h >> 33);
}

/* In the place of core/base/entropy.c: what a seed decides, too. */
static struct rand chance;

uint64_t rand_entropy(void)
{
    return rand_u64(&chance);
}

/* What these two draw for their tables is put back: it decides nothing, but would move the
 * election timers of every recorded story and every seed that is known to find something. */
struct views *__real_views_new(void);
struct views *__wrap_views_new(void);
enum err __real_transactions_new(struct transactions **out,
                                 const struct transactions_options *o, struct why *why);
enum err __wrap_transactions_new(struct transactions **out,
                                 const struct transactions_options *o, struct why *why);

struct views *__wrap_views_new(void)
{
    const struct rand before = chance;
    struct views *vs = __real_views_new();

    chance = before;
    return vs;
}

enum err __wrap_transactions_new(struct transactions **out,
                                 const struct transactions_options *o, struct why *why)
{
    const struct rand before = chance;
    enum err e = __real_transactions_new(out, o, why);

    chance = before;
    return e;
}

/* --- the transcript ------------------------------------------------------------ */

void sim_say(struct sim *w, int level, const struct host *h, const char *fmt, ...)
{
    va_list args;
    char text[600];

    if (level > w->trace || w->out == NULL) return;
    va_start(args, fmt);
    vsnprintf(text, sizeof text, fmt, args);
    va_end(args);
    if (!w->story)
        fprintf(w->out, "%6" PRIu64 ".%03" PRIu64 " ", w->now / MS, w->now % MS);
    if (h) fprintf(w->out, "%s: ", h->id);
    fprintf(w->out, "%s\n", text);
}

void sim_violated(struct sim *w, const char *fmt, ...)
{
    va_list args;
    int n;

    if (w->violation[0]) return;
    n = snprintf(w->violation, sizeof w->violation, "at %" PRIu64 "ms: ", w->now / MS);
    va_start(args, fmt);
    vsnprintf(w->violation + n, sizeof w->violation - (size_t)n, fmt, args);
    va_end(args);
    sim_say(w, 0, NULL, "VIOLATED %s", w->violation);
}

/* --- events in order ----------------------------------------------------------- */

static bool before(const struct event *a, const struct event *b)
{
    return a->at != b->at ? a->at < b->at : a->order < b->order;
}

static void heap_push(struct sim *w, struct event e)
{
    size_t i = w->n_heap;

    if (w->n_heap == w->cap_heap) {
        w->cap_heap = w->cap_heap ? w->cap_heap * 2 : 1024;
        w->heap = realloc(w->heap, w->cap_heap * sizeof *w->heap);
        CHECK(w->heap != NULL);
    }
    w->n_heap++;
    for (; i > 0 && before(&e, &w->heap[(i - 1) / 2]); i = (i - 1) / 2)
        w->heap[i] = w->heap[(i - 1) / 2];
    w->heap[i] = e;
}

static struct event heap_pop(struct sim *w)
{
    struct event first = w->heap[0], last = w->heap[--w->n_heap];
    size_t i = 0, child;

    while ((child = 2 * i + 1) < w->n_heap) {
        if (child + 1 < w->n_heap && before(&w->heap[child + 1], &w->heap[child]))
            child++;
        if (!before(&w->heap[child], &last)) break;
        w->heap[i] = w->heap[child];
        i = child;
    }
    w->heap[i] = last;
    return first;
}

void sim_post(struct sim *w, uint64_t delay_us, struct event e)
{
    e.at = w->now + delay_us;
    e.order = w->order++;
    heap_push(w, e);
}

void host_post(struct host *h, uint64_t delay_us,
               void (*run)(struct sim *w, struct event *e), void (*drop)(struct event *e),
               void *arg)
{
    sim_post(
        h->w, delay_us,
        (struct event){.host = h, .life = h->life, .run = run, .drop = drop, .arg = arg});
}

static void nothing(struct sim *w, struct event *e)
{
    (void)w;
    (void)e;
}

void sim_drop_events(struct sim *w, struct host *h)
{
    for (size_t i = 0; i < w->n_heap; i++) {
        struct event *e = &w->heap[i];

        if (h != NULL && (e->host != h || e->life != h->life)) continue;
        if (e->drop) e->drop(e);
        e->drop = NULL;
        e->run = nothing;
        e->host = NULL;
    }
}

/* Power that went during the event takes the host with it; a process that met an error
 * after which it must not serve ends by itself. */
static void bury(struct sim *w)
{
    for (int i = 0; i < HOSTS; i++) {
        struct host *h = &w->hosts[i];

        if (!h->up) continue;
        if (faulty_dead(h->disk)) {
            w->stats.disk_deaths++;
            sim_say(w, 0, h, "loses power");
            host_end(h, HOST_POWER);
        } else if (h->failed) {
            w->stats.disk_errors++;
            host_end(h, HOST_KILL);
        }
    }
}

void sim_run_until(struct sim *w, uint64_t end)
{
    while (!w->violation[0] && w->n_heap > 0 && w->heap[0].at <= end) {
        struct event e = heap_pop(w);

        w->now = e.at;
        if (e.host && e.host->paused_until > w->now) { /* its whole process sleeps */
            e.at = e.host->paused_until;
            heap_push(w, e);
            continue;
        }
        w->stats.steps++;
        if (w->max_steps && w->stats.steps >= w->max_steps) w->calm = true;
        w->digest = sim_mix(w->digest, e.at ^ (e.order << 20));
        e.run(w, &e);
        bury(w);
        read_leases_check(w);
        if (w->n_heap > 60000)
            sim_violated(w, "a storm: %zu events under way", w->n_heap);
    }
    if (!w->violation[0]) w->now = end;
}

/* --- the world ----------------------------------------------------------------- */

void sim_init(struct sim *w, uint64_t seed, const char *root)
{
    w->seed = seed;
    w->now = 1000 * MS;
    rand_init(&w->rand, seed);
    rand_init(&w->clocks, ~seed);
    rand_init(&w->fates, ~seed * 3);
    rand_init(&w->settings, ~seed * 5);
    rand_init(&w->recoveries, ~seed * 7);
    rand_init(&w->repeats, ~seed * 11);
    rand_init(&w->transacts, ~seed * 23);
    rand_init(&chance, ~seed * 13);
    snprintf(w->root, sizeof w->root, "%s", root);
    w->cluster = FIRST_CLUSTER;
    for (int i = 0; i < HOSTS; i++) host_init(w, i + 1);
}

void sim_free(struct sim *w)
{
    for (int i = 0; i < HOSTS; i++)
        if (w->hosts[i].up) host_end(&w->hosts[i], HOST_KILL);
    sim_drop_events(w, NULL);
    links_free(w);
    for (int i = 0; i < HOSTS; i++) host_free(&w->hosts[i]);
    client_free(w);
    transactions_forget(w);
    free(w->connections);
    free(w->cancels);
    check_free(w);
    raft_config_fini(&w->founders);
    free(w->heap);
}

struct host *sim_leader(struct sim *w)
{
    struct host *best = NULL;

    for (int i = 0; i < HOSTS; i++) {
        struct host *h = &w->hosts[i];

        if (h->up && raft_role(h->raft) == RAFT_LEADER && !host_is_outside(h) &&
            (best == NULL || raft_term(h->raft) > raft_term(best->raft)))
            best = h;
    }
    return best;
}

/* As -bootstrap-expect: each of them founds the same cluster, unless it is part of one. */
static void found(struct sim *w, struct event *e)
{
    struct host *h = e->host;
    const struct raft_member *me = raft_config_find(&w->founders, h->id);

    if (me && me->voter && me->directory == h->directory && raft_config(h->raft)->n == 0)
        (void)!standing_bootstrap_as(node_standing(h->node), &w->founders, w->cluster,
                                     NULL);
}

void sim_found(struct host *h, uint64_t within_us)
{
    struct event now = {.host = h};

    if (within_us > 0)
        host_post(h, sim_below(h->w, within_us), found, NULL, NULL);
    else
        found(h->w, &now);
}

void sim_bootstrap(struct sim *w, bool at_once)
{
    raft_config_fini(&w->founders);
    raft_config_init(&w->founders);
    for (uint32_t i = 0; i < w->c.voters; i++) {
        struct host *h = &w->hosts[i];

        CHECK(raft_config_put(&w->founders, h->id, h->addr, true) == ERR_OK);
        CHECK(raft_config_set_directory(&w->founders, h->id, h->directory));
    }
    for (uint32_t i = 0; i < w->c.voters; i++)
        if (w->hosts[i].up) sim_found(&w->hosts[i], at_once || i == 0 ? 0 : 1000 * MS);
}
