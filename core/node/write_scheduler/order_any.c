/* SPDX-License-Identifier: MIT */
/* -write-order=any: cheap and recent writes overtake others [write-scheduling#any-order]. */
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "core/base/departures.h"
#include "core/base/err.h"
#include "core/base/saturating.h"
#include "core/node/write_scheduler/write_order.h"

enum {
    UNCONFIRMED_MS = 1000,   /* after this, a ticket's presence is no longer expected */
    HALF_LIFE_MS = 1000,     /* of a flow's usage, beyond twice the waiting work */
    MAX_PASSED_US = 1000000, /* of work that overtakes the oldest patient ticket */
    OVERDUE_MS = 3000,       /* then only much smaller writes overtake a patient one */
    LONG_WAIT_MS = 15000,    /* if a patient ticket faces this, overtaking is rationed */
    RATION_DIVISOR = 32,     /* of the work that is admitted in order */
    USERS = 251,
    PIPELINES = 2039
};

struct flow {
    uint8_t user;      /* in any.flows_of_user */
    uint64_t usage_us; /* its recent share of a backlog */
    struct list eligible, in_active;
};

struct any {
    const struct write_backlog *backlog;
    struct list active;     /* flows that had eligible tickets in the last plan */
    struct ticket *blocker; /* eligible, and must precede all that are not */
    uint64_t blocker_debt_us, passed_us, decay_ms;
    bool rationed;
    uint64_t ration_used_us; /* at most WINDOW_US */
    struct departures leavers;
    uint16_t flows_of_user[USERS];
    struct flow flows[COSTS_FLOWS];
    struct ticket *pipelines[PIPELINES]; /* while planning: the last ticket of each */
    size_t n_pipelines;
};

/* --- which tickets may overtake ----------------------------------------------------- */

static void any_make_eligible(struct any *a, struct ticket *t)
{
    struct flow *f = &a->flows[t->flow];

    if (!list_linked(&f->in_active)) {
        list_init(&f->eligible);
        list_push_back(&a->active, &f->in_active);
        a->flows_of_user[f->user]++;
    }
    list_push_back(&f->eligible, &t->in_flow);
}

static void any_clear_plan(struct any *a)
{
    if (list_empty(&a->active)) return;
    for (struct list *l; (l = list_pop_front(&a->active));)
        while (list_pop_front(&LIST_ITEM(l, struct flow, in_active)->eligible)) continue;
    memset(a->flows_of_user, 0, sizeof a->flows_of_user);
    if (a->n_pipelines) memset((void *)a->pipelines, 0, sizeof a->pipelines);
    a->n_pipelines = 0;
    a->blocker = NULL;
}

/* Returns whether t has to wait for an earlier ticket of its pipeline. */
static bool any_join_pipeline(struct any *a, struct ticket *t)
{
    size_t at = t->pipeline % PIPELINES;

    while (a->pipelines[at] && a->pipelines[at]->pipeline != t->pipeline)
        at = (at + 1) % PIPELINES;
    struct ticket *previous = a->pipelines[at];

    a->pipelines[at] = t;
    if (previous)
        previous->successor = t;
    else
        a->n_pipelines++;
    return previous != NULL;
}

static struct ticket *any_first_of_pipeline(struct any *a, struct ticket *t)
{
    struct list *l = t->pipeline ? a->backlog->waiting.next : &t->by_arrival;

    while (ticket_of(l)->pipeline != t->pipeline) l = l->next;
    return ticket_of(l);
}

/* A ticket is eligible if the clients of all earlier ones were still waiting after it had
 * arrived, because then none of them sent it after giving up. Later events cannot change that,
 * so a plan stays safe. */
static void any_plan(struct any *a, uint64_t now_ms)
{
    uint64_t horizon_ms = UINT64_MAX;

    any_clear_plan(a);
    for (struct list *l = a->backlog->waiting.next; l != &a->backlog->waiting;
         l = l->next) {
        struct ticket *t = ticket_of(l);

        if (t->arrival_ms >= horizon_ms || a->n_pipelines > PIPELINES / 2) break;
        const uint64_t present_ms = a->backlog->status(t, now_ms).present_ms;

        horizon_ms = MIN(horizon_ms, present_ms);
        t->successor = NULL;
        if (!t->pipeline || !any_join_pipeline(a, t)) any_make_eligible(a, t);
        if (!a->blocker && (present_ms == 0 ||
                            now_ms >= MAX(present_ms, t->arrival_ms) + UNCONFIRMED_MS))
            a->blocker = any_first_of_pipeline(a, t);
    }
}

/* --- which of them goes first ------------------------------------------------------- */

/* While clients are leaving, so will this one, unless it has already outwaited them. */
static bool any_is_patient(const struct any *a, const struct ticket *t, uint64_t now_ms)
{
    return !departures_show_overload(&a->leavers, now_ms) ||
           departures_are_outwaited(&a->leavers, saturating_sub(now_ms, t->arrival_ms));
}

static uint32_t any_cost_us(const struct any *a, const struct flow *f, uint64_t now_ms)
{
    return costs_expected_us(&a->backlog->costs, (uint16_t)(f - a->flows), now_ms);
}

static uint32_t any_bid_us(const struct any *a, const struct flow *f, uint64_t now_ms)
{
    const bool doubtful =
        costs_are_doubtful(&a->backlog->costs, (uint16_t)(f - a->flows), now_ms);

    return any_cost_us(a, f, now_ms) / (doubtful ? 32 : 1);
}

/* Even small writes, if there are many, would multiply a long wait. An unused ration admits any
 * write, because its estimate may be wrong. */
static bool any_exceeds_ration(const struct any *a, const struct flow *f, uint64_t now_ms)
{
    return a->rationed && a->ration_used_us &&
           a->ration_used_us + any_cost_us(a, f, now_ms) > WINDOW_US;
}

/* Users get equal shares of the time, and each user's flows get equal parts of its share. */
static struct ticket *any_choose_fairly(const struct any *a, uint64_t max_bid_us,
                                        uint64_t now_ms)
{
    struct ticket *best = NULL;
    uint64_t least = UINT64_MAX;

    for (struct list *l = a->active.next; l != &a->active; l = l->next) {
        const struct flow *f = LIST_ITEM(l, struct flow, in_active);

        if (list_empty(&f->eligible)) continue;
        const uint32_t bid_us = any_bid_us(a, f, now_ms);
        const uint64_t share = (f->usage_us + bid_us) * a->flows_of_user[f->user];

        if (bid_us > max_bid_us || any_exceeds_ration(a, f, now_ms)) continue;
        if (share > least ||
            (share == least && !departures_show_overload(&a->leavers, now_ms)))
            continue;
        least = share;
        best = LIST_ITEM(f->eligible.next, struct ticket, in_flow);
        if (!any_is_patient(a, best, now_ms))
            best = LIST_ITEM(f->eligible.prev, struct ticket, in_flow);
    }
    return best;
}

/* The oldest ticket gets at least a quarter of the time, and blockers up to half. */
static struct ticket *any_choose(void *order, uint64_t now_ms)
{
    const struct any *a = order;
    struct ticket *oldest = ticket_of(a->backlog->waiting.next);

    if (list_empty(&a->active)) return oldest;
    const uint64_t oldest_us = any_cost_us(a, &a->flows[oldest->flow], now_ms);

    if (a->passed_us >= MIN(3 * oldest_us, MAX_PASSED_US) &&
        any_is_patient(a, oldest, now_ms))
        return oldest;
    if (a->blocker && !a->blocker_debt_us) return a->blocker;
    /* Equal shares must not push it past a timeout that it would meet in order of arrival. */
    const bool overdue = a->rationed || now_ms >= MAX(oldest->arrival_ms + OVERDUE_MS,
                                                      a->leavers.overload_until_ms);
    struct ticket *t = any_choose_fairly(a, overdue ? oldest_us / 4 : UINT64_MAX, now_ms);

    return t ? t : oldest;
}

/* An eligible ticket is admitted. */
static void any_charge(struct any *a, struct ticket *t, bool overtakes)
{
    const struct list *waiting = &a->backlog->waiting;

    /* A restored ticket is older than those before it. */
    overtakes |= !list_empty(waiting) && ticket_of(waiting->next)->serial < t->serial;
    a->flows[t->flow].usage_us += t->cost_us;
    a->passed_us = overtakes ? a->passed_us + t->cost_us : 0;
    a->ration_used_us =
        a->rationed && overtakes && t != a->blocker
            ? MIN(a->ration_used_us + t->cost_us, WINDOW_US)
            : saturating_sub(a->ration_used_us, t->cost_us / RATION_DIVISOR);
    a->blocker_debt_us =
        t == a->blocker ? t->cost_us : saturating_sub(a->blocker_debt_us, t->cost_us);
    list_remove(&t->in_flow);
    if (t->successor) any_make_eligible(a, t->successor);
}

/* --- events ------------------------------------------------------------------------- */

static void *any_create(const struct write_backlog *backlog)
{
    struct any *a = calloc(1, sizeof *a);

    if (!a) return NULL;
    a->backlog = backlog;
    list_init(&a->active);
    return a;
}

static void any_added(void *order, struct ticket *t, bool new_flow)
{
    struct any *a = order;

    list_init(&t->in_flow);
    if (!new_flow) return;
    a->flows[t->flow].user = (uint8_t)(t->user % USERS);
    a->flows[t->flow].usage_us = 0;
}

static void any_admitted(void *order, struct ticket *t, bool overtakes, uint64_t now_ms)
{
    struct any *a = order;
    const bool eligible = list_linked(&t->in_flow);

    CHECK(eligible || !overtakes);
    if (eligible) any_charge(a, t, overtakes);
    if (t == a->blocker || list_empty(&a->backlog->waiting)) any_plan(a, now_ms);
}

static void any_removed(void *order, struct ticket *t)
{
    (void)t;
    any_clear_plan(order);
}

static void any_abandoned(void *order, const struct ticket *t, uint64_t now_ms)
{
    static const struct departure_rule rule = {.threshold = 1,
                                               .gap_ms = DEPARTURES_GAP_MS};
    struct any *a = order;

    departures_note(&a->leavers, &rule, saturating_sub(now_ms, t->arrival_ms), now_ms);
}

static void any_kept(void *order, const struct ticket *t, uint64_t work_us,
                     uint64_t now_ms)
{
    struct any *a = order;

    if (&t->by_arrival == a->backlog->waiting.next) a->rationed = false;
    a->rationed |= now_ms + work_us / 1000 >= t->arrival_ms + LONG_WAIT_MS &&
                   any_is_patient(a, t, now_ms);
}

static void any_reviewed(void *order, uint64_t now_ms)
{
    struct any *a = order;
    const uint64_t half_life_ms =
        HALF_LIFE_MS + MIN(2 * a->backlog->work_us / 1000, 7000);
    const uint64_t halvings = saturating_sub(now_ms, a->decay_ms) / half_life_ms;

    for (size_t i = 0; halvings && i < COSTS_FLOWS; i++)
        a->flows[i].usage_us >>= MIN(halvings, 63);
    a->decay_ms += halvings * half_life_ms;
    any_plan(a, now_ms);
}

/* A small write does not pay for a wrong guess. */
static void any_applied(void *order, const struct window_entry *entry, uint32_t took_us)
{
    struct any *a = order;
    struct flow *f = &a->flows[entry->flow];

    if (took_us < entry->cost_us / 32)
        f->usage_us = saturating_sub(f->usage_us, entry->cost_us - took_us);
}

const struct write_order order_any = {.create = any_create,
                                      .added = any_added,
                                      .choose = any_choose,
                                      .admitted = any_admitted,
                                      .removed = any_removed,
                                      .abandoned = any_abandoned,
                                      .kept = any_kept,
                                      .reviewed = any_reviewed,
                                      .applied = any_applied};
