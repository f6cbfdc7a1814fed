/* SPDX-License-Identifier: MIT */
#include "core/node/replica/scheduler.h"

#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

enum {
    WINDOW_US = SCHEDULER_WINDOW_MS * 1000,
    PACE_US_PER_MS = 1125, /* above real time, because estimates may be too high */
    UNKNOWN_COST_US = WINDOW_US / 4,
    STALE_COST_US = WINDOW_US / 16,
    SLACK_US = WINDOW_US / 10, /* for small writes that overtake while there is no room */
    FIRST_LATENCY_US = WINDOW_US, /* assumed until a write has committed */
    MAX_COST_US = 60 * 1000 * 1000,
    FRESH_MS = 1000,         /* the life of a measurement */
    TRUSTED_MS = 120000,     /* the further life of several */
    UNCONFIRMED_MS = 1000,   /* after this, a ticket's presence is no longer expected */
    LEAVING_MS = 3000,       /* newest first, for this long after a client has left */
    HALF_LIFE_MS = 1000,     /* of a flow's usage, beyond twice the waiting work */
    MAX_PASSED_US = 1000000, /* of work that overtakes the oldest patient ticket */
    RECALLED_MS = 5000,      /* recalled tickets may never return */
    OVERDUE_MS = 3000,       /* then only much smaller writes overtake a patient one */
    LONG_WAIT_MS = 15000,    /* if a patient ticket faces this, overtaking is rationed */
    RATION_DIVISOR = 32,     /* of the work that is admitted in order */
    FLOWS = 512,
    FLOW_WAYS = 4,
    SHAPES = 251,
    OWN_SAMPLES = 4, /* with fewer, a flow relies on those of all users */
    USERS = 251,
    PIPELINES = 2039,
    LOGGED = 2048
};

struct estimate {
    uint32_t cost_us, samples;
    uint64_t fresh_until_ms;
};

/* One user's writes of one shape. */
struct flow {
    uint64_t key, shape, last_serial;
    struct estimate estimate;
    bool probing;      /* one was admitted since the last measurement */
    uint8_t user;      /* in scheduler.flows_of_user */
    uint64_t usage_us; /* its recent share of a backlog */
    struct list eligible, in_active;
};

struct shape {
    uint64_t shape;
    struct estimate estimate;
};

struct logged {
    uint64_t index;
    uint32_t cost_us;
    uint16_t flow;
};

struct scheduler {
    struct scheduler_options o;
    struct list waiting; /* by arrival */
    uint64_t n_waiting, serial, newest_admitted;
    uint64_t review_ms, work_us, abandoned;
    struct scheduler_stats recalled; /* still reported, so that an alert does not flap */
    uint64_t recalled_until_ms;

    /* Admission. */
    uint64_t unapplied_us;          /* of admitted tickets */
    uint64_t burst_us, burst_ms;    /* the part that was admitted ahead of real time */
    uint64_t latency_us;            /* from the log to the commit */
    uint64_t probe_index, probe_ms; /* the entry that measures it; index 0: none */
    uint64_t slack_used_us;
    size_t first_logged, n_logged;
    struct estimate novel; /* of the first write of any shape */

    /* Order. */
    struct list active;     /* flows that had eligible tickets in the last plan */
    struct ticket *blocker; /* eligible, and must precede all that are not */
    uint64_t blocker_debt_us, passed_us, decay_ms;
    bool rationed;
    uint64_t ration_used_us; /* at most WINDOW_US */
    uint64_t leaving_until_ms, patience_ms, patience_until_ms;
    uint16_t flows_of_user[USERS];

    struct flow flows[FLOWS];
    struct shape shapes[SHAPES];
    struct logged logged[LOGGED];
    struct ticket *pipelines[PIPELINES]; /* while planning: the last ticket of each */
    size_t n_pipelines;
};

static struct ticket *scheduler_ticket(struct list *by_arrival)
{
    return LIST_ITEM(by_arrival, struct ticket, by_arrival);
}

static uint64_t scheduler_minus(uint64_t a, uint64_t b)
{
    return a > b ? a - b : 0;
}

struct scheduler *scheduler_new(const struct scheduler_options *o)
{
    struct scheduler *s = calloc(1, sizeof *s);

    if (!s) return NULL;
    s->o = *o;
    s->latency_us = FIRST_LATENCY_US;
    list_init(&s->waiting);
    list_init(&s->active);
    return s;
}

void scheduler_free(struct scheduler *s)
{
    free(s);
}

/* --- estimates ---------------------------------------------------------------------- */

/* A new flow replaces the least recently used one of its set, and inherits its tickets. */
static uint16_t scheduler_find_flow(struct scheduler *s, const struct ticket *t)
{
    const uint64_t mix = UINT64_C(0x9e3779b97f4a7c15),
                   key = (t->user * mix + t->shape) * mix;
    struct flow *set = &s->flows[(key >> 48) % (FLOWS / FLOW_WAYS) * FLOW_WAYS], *f = set;

    for (size_t i = 1; i < FLOW_WAYS && f->key != key; i++)
        if (set[i].key == key || set[i].last_serial < f->last_serial) f = &set[i];
    if (f->key != key) {
        f->key = key;
        f->shape = t->shape;
        f->estimate = (struct estimate){0};
        f->probing = false;
        f->user = (uint8_t)(t->user % USERS);
        f->usage_us = 0;
    }
    f->last_serial = t->serial;
    return (uint16_t)(f - s->flows);
}

static const struct estimate *scheduler_estimate(const struct scheduler *s,
                                                 const struct flow *f)
{
    if (f->estimate.samples >= OWN_SAMPLES) return &f->estimate;
    const struct shape *all = &s->shapes[f->shape % SHAPES];

    return all->shape == f->shape ? &all->estimate : &f->estimate;
}

/* Without a fresh measurement, only one write gets the benefit of the doubt. */
static uint32_t scheduler_cost_us(const struct scheduler *s, const struct flow *f,
                                  uint64_t now_ms)
{
    const struct estimate *e = scheduler_estimate(s, f);

    if (now_ms < e->fresh_until_ms + (e->samples >= OWN_SAMPLES ? TRUSTED_MS : 0))
        return e->cost_us;
    if (e->samples) return f->probing ? MAX(e->cost_us, STALE_COST_US) : e->cost_us;
    return !f->probing && now_ms < s->novel.fresh_until_ms ? s->novel.cost_us
                                                           : UNKNOWN_COST_US;
}

/* A pause of the process inflates one sample. It must neither dominate nor last. */
static void scheduler_learn(struct estimate *e, uint32_t took_us, uint64_t now_ms)
{
    const uint64_t old_us = e->cost_us;
    const uint64_t us = MIN(took_us, e->samples ? 16 * old_us + 1000 : MAX_COST_US);

    if (us < old_us / 64) e->samples /= 2;
    if (e->samples < 8) e->samples++;
    e->cost_us =
        (uint32_t)MIN((old_us * (e->samples - 1) + us) / e->samples, MAX_COST_US);
    if (e->cost_us == 0) e->cost_us = 1;
    e->fresh_until_ms = now_ms + FRESH_MS;
}

static void scheduler_learn_shape(struct scheduler *s, uint64_t shape, uint32_t took_us,
                                  uint64_t now_ms)
{
    struct shape *all = &s->shapes[shape % SHAPES];

    if (all->shape != shape) *all = (struct shape){.shape = shape};
    if (all->estimate.samples == 0)
        scheduler_learn(&s->novel, MIN(took_us, WINDOW_US), now_ms);
    scheduler_learn(&all->estimate, took_us, now_ms);
}

/* --- admission ---------------------------------------------------------------------- */

/* Work enters the log about as fast as it is applied. The cap corrects low estimates. It lets the
 * next entry be replicated while the first is applied. */
static bool scheduler_has_room(struct scheduler *s, uint64_t now_ms)
{
    const uint64_t paced_us = scheduler_minus(now_ms, s->burst_ms) * PACE_US_PER_MS;

    s->burst_us = MIN(scheduler_minus(s->burst_us, paced_us), s->unapplied_us);
    s->burst_ms = now_ms;
    if (s->unapplied_us < WINDOW_US) return true;

    const uint64_t first_us = s->n_logged ? s->logged[s->first_logged].cost_us : 0;
    const uint64_t pending_us =
        s->probe_index ? scheduler_minus(now_ms, s->probe_ms + SCHEDULER_WINDOW_MS) * 1000
                       : 0;
    const uint64_t latency_us = MAX(s->latency_us, pending_us);
    const uint64_t cap_us = MAX(WINDOW_US + MIN(first_us, 4 * latency_us), first_us + 1);

    return s->burst_us < WINDOW_US && s->unapplied_us < cap_us + 2 * latency_us;
}

void scheduler_logged(struct scheduler *s, const struct ticket *t, uint64_t index,
                      uint64_t now_ms)
{
    struct logged entry = {index, t->cost_us, t->flow};

    if (index == 0) {
        s->unapplied_us -= t->cost_us;
        return;
    }
    if (s->n_logged == LOGGED) /* merge it with the previous one */
        entry.cost_us += s->logged[(s->first_logged + --s->n_logged) % LOGGED].cost_us;
    s->logged[(s->first_logged + s->n_logged++) % LOGGED] = entry;
    if (s->probe_index) return;
    s->probe_index = index;
    s->probe_ms = now_ms;
}

void scheduler_committed(struct scheduler *s, uint64_t index, uint64_t now_ms)
{
    if (!s->probe_index || index < s->probe_index) return;
    const uint64_t us = scheduler_minus(now_ms, s->probe_ms) * 1000;

    /* It follows the minimum: a delay from a busy CPU does not leave the applier idle. */
    s->latency_us = MIN(us, (7 * s->latency_us + us) / 8 +
                                scheduler_minus(us, 2 * (uint64_t)WINDOW_US));
    s->probe_index = 0;
}

static void scheduler_pop_logged(struct scheduler *s)
{
    s->unapplied_us -= s->logged[s->first_logged].cost_us;
    s->first_logged = --s->n_logged ? (s->first_logged + 1) % LOGGED : 0;
}

void scheduler_applied(struct scheduler *s, uint64_t index, uint64_t now_ms)
{
    while (s->n_logged && s->logged[s->first_logged].index <= index) {
        const struct logged *entry = &s->logged[s->first_logged];
        const uint32_t took_us = s->o.took_us(s->o.host, entry->index);
        struct flow *f = &s->flows[entry->flow];

        if (f->estimate.samples < OWN_SAMPLES)
            scheduler_learn_shape(s, f->shape, took_us, now_ms);
        /* A small write does not pay for a wrong guess. */
        if (f->usage_us && took_us < entry->cost_us / 32)
            f->usage_us = scheduler_minus(f->usage_us, entry->cost_us - took_us);
        scheduler_learn(&f->estimate, took_us, now_ms);
        f->probing = false;
        scheduler_pop_logged(s);
    }
}

void scheduler_forget_log(struct scheduler *s)
{
    while (s->n_logged) scheduler_pop_logged(s);
    s->probe_index = 0;
}

/* --- which tickets may overtake ----------------------------------------------------- */

static void scheduler_make_eligible(struct scheduler *s, struct ticket *t)
{
    struct flow *f = &s->flows[t->flow];

    if (!list_linked(&f->in_active)) {
        list_init(&f->eligible);
        list_push_back(&s->active, &f->in_active);
        s->flows_of_user[f->user]++;
    }
    list_push_back(&f->eligible, &t->in_flow);
}

static void scheduler_clear_plan(struct scheduler *s)
{
    if (list_empty(&s->active)) return;
    for (struct list *l; (l = list_pop_front(&s->active));)
        while (list_pop_front(&LIST_ITEM(l, struct flow, in_active)->eligible)) continue;
    memset(s->flows_of_user, 0, sizeof s->flows_of_user);
    if (s->n_pipelines) memset((void *)s->pipelines, 0, sizeof s->pipelines);
    s->n_pipelines = 0;
    s->blocker = NULL;
}

/* Returns whether t has to wait for an earlier ticket of its pipeline. */
static bool scheduler_join_pipeline(struct scheduler *s, struct ticket *t)
{
    size_t at = t->pipeline % PIPELINES;

    while (s->pipelines[at] && s->pipelines[at]->pipeline != t->pipeline)
        at = (at + 1) % PIPELINES;
    struct ticket *previous = s->pipelines[at];

    s->pipelines[at] = t;
    if (previous)
        previous->successor = t;
    else
        s->n_pipelines++;
    return previous != NULL;
}

static struct ticket *scheduler_first_of_pipeline(struct scheduler *s, struct ticket *t)
{
    struct list *l = t->pipeline ? s->waiting.next : &t->by_arrival;

    while (scheduler_ticket(l)->pipeline != t->pipeline) l = l->next;
    return scheduler_ticket(l);
}

/* A ticket is eligible if the clients of all earlier ones were still waiting after it had
 * arrived, because then none of them sent it after giving up. Later events cannot change that,
 * so a plan stays safe. */
static void scheduler_plan(struct scheduler *s, uint64_t now_ms)
{
    uint64_t horizon_ms = UINT64_MAX;

    scheduler_clear_plan(s);
    for (struct list *l = s->waiting.next; l != &s->waiting; l = l->next) {
        struct ticket *t = scheduler_ticket(l);

        if (t->arrival_ms >= horizon_ms || s->n_pipelines > PIPELINES / 2) break;
        const uint64_t present_ms = s->o.status(t, now_ms).present_ms;

        horizon_ms = MIN(horizon_ms, present_ms);
        t->successor = NULL;
        if (!t->pipeline || !scheduler_join_pipeline(s, t)) scheduler_make_eligible(s, t);
        if (!s->blocker && (present_ms == 0 ||
                            now_ms >= MAX(present_ms, t->arrival_ms) + UNCONFIRMED_MS))
            s->blocker = scheduler_first_of_pipeline(s, t);
    }
}

/* --- which of them goes first ------------------------------------------------------- */

/* While clients are leaving, so will this one, unless it has already outwaited them. */
static bool scheduler_is_patient(const struct scheduler *s, const struct ticket *t,
                                 uint64_t now_ms)
{
    return now_ms >= s->leaving_until_ms ||
           now_ms > t->arrival_ms + s->patience_ms + s->patience_ms / 4;
}

/* One sample may be a pause of the process, and only another turn can correct it. */
static uint32_t scheduler_bid_us(const struct scheduler *s, const struct flow *f,
                                 uint64_t now_ms)
{
    const uint32_t cost_us = scheduler_cost_us(s, f, now_ms);
    const uint32_t samples = scheduler_estimate(s, f)->samples;
    const bool many_novel =
        s->novel.samples >= OWN_SAMPLES && now_ms < s->novel.fresh_until_ms;
    const bool doubtful =
        samples ? samples == 1 && cost_us <= 2 * WINDOW_US : !many_novel;

    return doubtful ? cost_us / 32 : cost_us;
}

/* Even small writes, if there are many, would multiply a long wait. An unused ration admits any
 * write, because its estimate may be wrong. */
static bool scheduler_exceeds_ration(const struct scheduler *s, const struct flow *f,
                                     uint64_t now_ms)
{
    return s->rationed && s->ration_used_us &&
           s->ration_used_us + scheduler_cost_us(s, f, now_ms) > WINDOW_US;
}

/* Users get equal shares of the time, and each user's flows get equal parts of its share. */
static struct ticket *scheduler_choose_fairly(const struct scheduler *s,
                                              uint64_t max_bid_us, uint64_t now_ms)
{
    struct ticket *best = NULL;
    uint64_t least = UINT64_MAX;

    for (struct list *l = s->active.next; l != &s->active; l = l->next) {
        const struct flow *f = LIST_ITEM(l, struct flow, in_active);

        if (list_empty(&f->eligible)) continue;
        const uint32_t bid_us = scheduler_bid_us(s, f, now_ms);
        const uint64_t share = (f->usage_us + bid_us) * s->flows_of_user[f->user];

        if (bid_us > max_bid_us || scheduler_exceeds_ration(s, f, now_ms)) continue;
        if (share > least || (share == least && now_ms >= s->leaving_until_ms)) continue;
        least = share;
        best = LIST_ITEM(f->eligible.next, struct ticket, in_flow);
        if (!scheduler_is_patient(s, best, now_ms))
            best = LIST_ITEM(f->eligible.prev, struct ticket, in_flow);
    }
    return best;
}

/* The oldest ticket gets at least a quarter of the time, and blockers up to half. */
static struct ticket *scheduler_choose(const struct scheduler *s, uint64_t now_ms)
{
    struct ticket *oldest = scheduler_ticket(s->waiting.next);

    if (list_empty(&s->active)) return oldest;
    const uint64_t oldest_us = scheduler_cost_us(s, &s->flows[oldest->flow], now_ms);

    if (s->passed_us >= MIN(3 * oldest_us, MAX_PASSED_US) &&
        scheduler_is_patient(s, oldest, now_ms))
        return oldest;
    if (s->blocker && !s->blocker_debt_us) return s->blocker;
    /* Equal shares must not push it past a timeout that it would meet in order of arrival. */
    const bool overdue = s->rationed || now_ms >= MAX(oldest->arrival_ms + OVERDUE_MS,
                                                      s->leaving_until_ms);
    struct ticket *t =
        scheduler_choose_fairly(s, overdue ? oldest_us / 4 : UINT64_MAX, now_ms);

    return t ? t : oldest;
}

/* An eligible ticket is admitted. */
static void scheduler_charge(struct scheduler *s, struct ticket *t, bool overtakes)
{
    const struct ticket *next = scheduler_next(s, t);

    overtakes |= next && next->serial < t->serial; /* a restored one */
    s->flows[t->flow].usage_us += t->cost_us;
    s->passed_us = overtakes ? s->passed_us + t->cost_us : 0;
    s->ration_used_us =
        s->rationed && overtakes && t != s->blocker
            ? MIN(s->ration_used_us + t->cost_us, WINDOW_US)
            : scheduler_minus(s->ration_used_us, t->cost_us / RATION_DIVISOR);
    s->blocker_debt_us =
        t == s->blocker ? t->cost_us : scheduler_minus(s->blocker_debt_us, t->cost_us);
    list_remove(&t->in_flow);
    if (t->successor) scheduler_make_eligible(s, t->successor);
}

/* --- the queue ---------------------------------------------------------------------- */

void scheduler_add(struct scheduler *s, struct ticket *t, uint64_t now_ms)
{
    if (s->n_waiting++ == 0) s->review_ms = now_ms + SCHEDULER_REVIEW_MS;
    t->arrival_ms = now_ms;
    t->serial = ++s->serial;
    t->flow = scheduler_find_flow(s, t);
    list_init(&t->in_flow);
    list_push_back(&s->waiting, &t->by_arrival);
}

static void scheduler_remove(struct scheduler *s, struct ticket *t)
{
    list_remove(&t->by_arrival);
    if (--s->n_waiting > 0) return;
    s->work_us = 0;
    scheduler_clear_plan(s);
}

struct ticket *scheduler_admit(struct scheduler *s, uint64_t now_ms)
{
    if (s->n_waiting == 0) return NULL;
    struct ticket *t = scheduler_choose(s, now_ms);
    const bool overtakes = &t->by_arrival != s->waiting.next;

    t->cost_us = scheduler_cost_us(s, &s->flows[t->flow], now_ms);
    if (scheduler_has_room(s, now_ms))
        s->slack_used_us = 0;
    else if (overtakes && s->slack_used_us + t->cost_us <= SLACK_US)
        s->slack_used_us += t->cost_us;
    else
        return NULL;
    /* The next review drops it. This covers a close that was noticed too late. */
    if (t->serial < s->newest_admitted &&
        s->o.status(t, now_ms).demand != TICKET_WANTED) {
        s->review_ms = now_ms;
        return NULL;
    }
    if (list_linked(&t->in_flow)) scheduler_charge(s, t, overtakes);
    scheduler_remove(s, t);
    if (t == s->blocker) scheduler_plan(s, now_ms);
    s->flows[t->flow].probing = true;
    s->unapplied_us += t->cost_us;
    /* Only the cap limits guesses. Pacing them would delay small writes on long links. */
    s->burst_us += scheduler_estimate(s, &s->flows[t->flow])->cost_us;
    s->newest_admitted = MAX(s->newest_admitted, t->serial);
    return t;
}

struct ticket *scheduler_evict(struct scheduler *s, uint64_t arrived_by_ms)
{
    if (s->n_waiting == 0) return NULL;
    struct ticket *t = scheduler_ticket(s->waiting.next);

    if (t->arrival_ms > arrived_by_ms) return NULL;
    scheduler_clear_plan(s);
    scheduler_remove(s, t);
    return t;
}

struct ticket *scheduler_next(const struct scheduler *s, const struct ticket *t)
{
    struct list *l = t ? t->by_arrival.next : s->waiting.next;

    return l == &s->waiting ? NULL : scheduler_ticket(l);
}

void scheduler_recall(struct scheduler *s, struct ticket *t, uint64_t now_ms)
{
    s->recalled = scheduler_stats(s, now_ms);
    s->recalled_until_ms = now_ms + RECALLED_MS;
    scheduler_clear_plan(s);
    scheduler_remove(s, t);
}

void scheduler_restore(struct scheduler *s, struct ticket *t, uint64_t now_ms)
{
    const uint64_t arrival_ms = t->arrival_ms, serial = t->serial;

    scheduler_add(s, t, arrival_ms);
    t->serial = serial;
    s->review_ms = now_ms;
    s->recalled_until_ms = 0;
    s->work_us = s->recalled.work_us;
}

static void scheduler_note_departure(struct scheduler *s, uint64_t waited_ms,
                                     uint64_t now_ms)
{
    s->abandoned++;
    s->leaving_until_ms = now_ms + LEAVING_MS;
    if (waited_ms < s->patience_ms && now_ms < s->patience_until_ms) return;
    s->patience_ms = waited_ms;
    s->patience_until_ms = s->leaving_until_ms;
}

static void scheduler_drop_unwanted(struct scheduler *s, bool stalled, uint64_t now_ms,
                                    struct list *dropped)
{
    uint64_t work_us = 0;

    s->rationed = false;
    for (struct list *l = s->waiting.next, *next; l != &s->waiting; l = next) {
        struct ticket *t = scheduler_ticket(l);
        const enum ticket_demand demand = s->o.status(t, now_ms).demand;
        const struct estimate *e = scheduler_estimate(s, &s->flows[t->flow]);
        /* A few writes of unknown cost are no reason to drop one. */
        const uint64_t cost_us = e->samples ? e->cost_us : UNKNOWN_COST_US / 8;
        const bool backlog = t->serial < s->newest_admitted ||
                             (s->n_waiting > 1 && s->work_us >= WINDOW_US + cost_us);

        next = l->next;
        if (demand < (backlog ? TICKET_LEFT : stalled ? TICKET_GONE : TICKET_VOID)) {
            work_us += cost_us;
            s->rationed |= now_ms + work_us / 1000 >= t->arrival_ms + LONG_WAIT_MS &&
                           scheduler_is_patient(s, t, now_ms);
            continue;
        }
        if (demand != TICKET_VOID)
            scheduler_note_departure(s, scheduler_minus(now_ms, t->arrival_ms), now_ms);
        scheduler_remove(s, t);
        list_push_back(dropped, l);
    }
    s->work_us = work_us;
}

void scheduler_review(struct scheduler *s, bool stalled, uint64_t now_ms,
                      struct list *dropped)
{
    if (now_ms < scheduler_deadline_ms(s)) return;
    const uint64_t half_life_ms = HALF_LIFE_MS + MIN(2 * s->work_us / 1000, 7000);
    const uint64_t halvings = scheduler_minus(now_ms, s->decay_ms) / half_life_ms;

    for (size_t i = 0; halvings && i < FLOWS; i++)
        s->flows[i].usage_us >>= MIN(halvings, 63);
    s->decay_ms += halvings * half_life_ms;
    /* A review visits every ticket, so those of a long queue are rarer. */
    s->review_ms =
        now_ms + SCHEDULER_REVIEW_MS + MIN(s->n_waiting / 16, 40) + s->n_waiting / 256;
    scheduler_clear_plan(s);
    scheduler_drop_unwanted(s, stalled, now_ms, dropped);
    scheduler_plan(s, now_ms);
}

uint64_t scheduler_deadline_ms(const struct scheduler *s)
{
    return s->n_waiting ? s->review_ms : UINT64_MAX;
}

struct scheduler_stats scheduler_stats(const struct scheduler *s, uint64_t now_ms)
{
    if (now_ms < s->recalled_until_ms) return s->recalled;
    const uint64_t since_ms =
        s->n_waiting ? scheduler_ticket(s->waiting.next)->arrival_ms : now_ms;

    return (struct scheduler_stats){s->n_waiting, scheduler_minus(now_ms, since_ms),
                                    s->work_us, s->abandoned};
}
