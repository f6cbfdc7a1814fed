/* SPDX-License-Identifier: MIT */
#include "core/node/write_scheduler/scheduler.h"

#include <stdlib.h>
#include <sys/param.h>

#include "core/base/saturating.h"
#include "core/node/write_scheduler/order_arrival.h"
#include "core/node/write_scheduler/shedding.h"

enum {
    UNMEASURED_US = WINDOW_US / 32, /* a few writes of unknown cost are no backlog */
    RECALLED_MS = 5000              /* recalled tickets may never return */
};

struct scheduler {
    struct scheduler_options o;
    struct arrival order;
    uint64_t n_waiting, serial, newest_admitted;
    uint64_t review_ms, abandoned, skipped;
    struct scheduler_stats recalled; /* still reported, so that an alert does not flap */
    uint64_t recalled_until_ms;
    struct write_backlog backlog;
    struct shedding shedding;
};

struct scheduler *scheduler_new(const struct scheduler_options *o)
{
    struct scheduler *s = calloc(1, sizeof *s);

    if (!s) return NULL;
    s->o = *o;
    s->backlog.status = o->status;
    list_init(&s->backlog.waiting);
    window_init(&s->backlog.window);
    shedding_init(&s->shedding, &s->backlog);
    arrival_init(&s->order);
    return s;
}

void scheduler_free(struct scheduler *s)
{
    free(s);
}

/* --- the queue ---------------------------------------------------------------------- */

void scheduler_add(struct scheduler *s, struct ticket *t, uint64_t now_ms)
{
    if (scheduler_deadline_ms(s) == UINT64_MAX)
        s->review_ms = now_ms + SCHEDULER_REVIEW_MS;
    s->n_waiting++;
    t->arrival_ms = now_ms;
    t->serial = ++s->serial;
    t->skipped = false;
    if (costs_assign_flow(&s->backlog.costs, t))
        shedding_reset_flow(&s->shedding, t->flow);
    list_push_back(&s->backlog.waiting, &t->by_arrival);
    arrival_added(&s->order, t);
}

static void scheduler_unlink(struct scheduler *s, struct ticket *t)
{
    list_remove(&t->by_arrival);
    if (--s->n_waiting == 0) s->backlog.work_us = 0;
}

static void scheduler_remove(struct scheduler *s, struct ticket *t)
{
    scheduler_unlink(s, t);
    arrival_removed(&s->order, t);
}

struct ticket *scheduler_evict(struct scheduler *s, uint64_t arrived_by_ms)
{
    struct ticket *t = shedding_evict(&s->shedding);

    if (t) return t;
    t = scheduler_next(s, NULL);
    if (!t || t->arrival_ms > arrived_by_ms) return NULL;
    scheduler_remove(s, t);
    return t;
}

struct ticket *scheduler_next(const struct scheduler *s, const struct ticket *t)
{
    struct list *l = t ? t->by_arrival.next : s->backlog.waiting.next;

    return l == &s->backlog.waiting ? NULL : ticket_of(l);
}

void scheduler_recall(struct scheduler *s, struct ticket *t, uint64_t now_ms)
{
    s->recalled = scheduler_stats(s, now_ms);
    s->recalled_until_ms = now_ms + RECALLED_MS;
    scheduler_remove(s, t);
}

void scheduler_restore(struct scheduler *s, struct ticket *t, uint64_t now_ms)
{
    const uint64_t arrival_ms = t->arrival_ms, serial = t->serial;

    scheduler_add(s, t, arrival_ms);
    t->serial = serial;
    s->review_ms = now_ms;
    s->recalled_until_ms = 0;
    s->backlog.work_us = s->recalled.work_us;
}

/* --- the log ------------------------------------------------------------------------ */

static struct ticket *scheduler_take(struct scheduler *s, struct ticket *t)
{
    struct write_backlog *b = &s->backlog;

    scheduler_unlink(s, t);
    arrival_admitted(&s->order, t);
    costs_admitted(&b->costs, t->flow);
    window_admitted(&b->window, t->cost_us, costs_measured_us(&b->costs, t->flow));
    s->newest_admitted = MAX(s->newest_admitted, t->serial);
    return t;
}

struct ticket *scheduler_admit(struct scheduler *s, uint64_t now_ms)
{
    while (s->n_waiting) {
        struct ticket *t = arrival_choose(&s->order, scheduler_next(s, NULL), now_ms);
        const bool overtakes = t != scheduler_next(s, NULL);

        t->cost_us = costs_expected_us(&s->backlog.costs, t->flow, now_ms);
        if (!window_try_enter(&s->backlog.window, t->cost_us, overtakes, now_ms)) break;
        /* The next review drops it. This covers a close that was noticed too late. */
        if (t->serial < s->newest_admitted &&
            s->o.status(t, now_ms).demand != TICKET_WANTED) {
            s->review_ms = now_ms;
            break;
        }
        if (s->n_waiting == 1 || !shedding_is_hopeless(&s->shedding, t, now_ms))
            return scheduler_take(s, t);
        scheduler_remove(s, t);
        shedding_skip(&s->shedding, t);
        s->skipped++;
    }
    return NULL;
}

struct ticket *scheduler_admit_oldest(struct scheduler *s, uint64_t now_ms)
{
    struct ticket *t = scheduler_next(s, NULL);

    if (!t) return NULL;
    t->cost_us = costs_expected_us(&s->backlog.costs, t->flow, now_ms);
    return scheduler_take(s, t);
}

void scheduler_logged(struct scheduler *s, const struct ticket *t, uint64_t index,
                      uint64_t now_ms)
{
    window_logged(&s->backlog.window, t, index, now_ms);
}

void scheduler_committed(struct scheduler *s, uint64_t index, uint64_t now_ms)
{
    window_committed(&s->backlog.window, index, now_ms);
}

/* If waits lie just over the timeout, clients leave only after the admission of their writes. */
static void scheduler_note_late_departure(struct scheduler *s,
                                          const struct window_entry *e, uint64_t now_ms)
{
    if (!e->waited || !s->o.was_abandoned || !s->o.was_abandoned(s->o.host, e->index))
        return;
    const struct ticket t = {
        .user = e->user, .flow = e->flow, .received_ms = e->received_ms};

    shedding_note_departure(&s->shedding, &t, now_ms);
}

void scheduler_applied(struct scheduler *s, uint64_t index, uint64_t now_ms)
{
    for (const struct window_entry *e; (e = window_pop(&s->backlog.window, index));) {
        const uint32_t took_us = s->o.took_us(s->o.host, e->index);

        costs_applied(&s->backlog.costs, e->flow, took_us, now_ms);
        scheduler_note_late_departure(s, e, now_ms);
    }
}

void scheduler_forget_log(struct scheduler *s)
{
    window_forget_log(&s->backlog.window);
}

/* --- clients that give up ----------------------------------------------------------- */

/* Returns the cost of the remaining tickets. */
static uint64_t scheduler_drop_unwanted(struct scheduler *s, bool stalled,
                                        uint64_t now_ms, struct list *dropped)
{
    uint64_t work_us = 0;

    for (struct ticket *t = scheduler_next(s, NULL), *next; t; t = next) {
        const enum ticket_demand demand = s->o.status(t, now_ms).demand;
        const uint64_t measured_us = costs_measured_us(&s->backlog.costs, t->flow);
        const uint64_t cost_us = measured_us ? measured_us : UNMEASURED_US;
        const bool backlog =
            t->serial < s->newest_admitted ||
            (s->n_waiting > 1 && s->backlog.work_us >= WINDOW_US + cost_us);

        next = scheduler_next(s, t);
        if (demand < (backlog ? TICKET_LEFT : stalled ? TICKET_GONE : TICKET_VOID)) {
            work_us += cost_us;
            continue;
        }
        if (demand != TICKET_VOID) {
            s->abandoned++;
            shedding_note_departure(&s->shedding, t, now_ms);
        }
        scheduler_remove(s, t);
        list_push_back(dropped, &t->by_arrival);
    }
    return work_us;
}

void scheduler_review(struct scheduler *s, bool stalled, uint64_t now_ms,
                      struct list *dropped)
{
    if (now_ms < scheduler_deadline_ms(s)) return;
    const uint64_t n = s->n_waiting + scheduler_count_skipped(s);

    /* A review visits every ticket, so those of a long queue are rarer. */
    s->review_ms = now_ms + SCHEDULER_REVIEW_MS + MIN(n / 16, 40) + n / 256;
    const uint64_t work_us = scheduler_drop_unwanted(s, stalled, now_ms, dropped);

    s->abandoned += shedding_review(&s->shedding, now_ms, dropped);
    s->backlog.work_us = work_us;
}

uint64_t scheduler_deadline_ms(const struct scheduler *s)
{
    return s->n_waiting || scheduler_count_skipped(s) ? s->review_ms : UINT64_MAX;
}

uint64_t scheduler_count_skipped(const struct scheduler *s)
{
    return s->shedding.n_skipped;
}

struct scheduler_stats scheduler_stats(const struct scheduler *s, uint64_t now_ms)
{
    if (now_ms < s->recalled_until_ms) return s->recalled;
    const uint64_t since_ms =
        s->n_waiting ? ticket_of(s->backlog.waiting.next)->arrival_ms : now_ms;

    return (struct scheduler_stats){s->n_waiting, saturating_sub(now_ms, since_ms),
                                    s->backlog.work_us, s->abandoned, s->skipped};
}
