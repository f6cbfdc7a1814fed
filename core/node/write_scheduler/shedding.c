/* SPDX-License-Identifier: MIT */
#include "core/node/write_scheduler/shedding.h"

#include <sys/param.h>

#include "core/base/saturating.h"

enum { SPARED_MS = 60000 }; /* after a false alarm */

void shedding_init(struct shedding *s, const struct write_backlog *backlog)
{
    *s = (struct shedding){.backlog = backlog};
    list_init(&s->skipped);
}

void shedding_reset_flow(struct shedding *s, uint16_t flow)
{
    s->flows[flow] = (struct shedding_flow){0};
}

void shedding_note_departure(struct shedding *s, const struct ticket *t, uint64_t now_ms)
{
    static const struct departure_rule of_user = {.threshold = 8, .gap_ms = 1000};
    static const struct departure_rule of_flow = {.threshold = 3,
                                                  .gap_ms = DEPARTURES_GAP_MS};
    static const struct departure_rule averaged = {.gap_ms = DEPARTURES_GAP_MS,
                                                   .averages = true};
    const uint64_t age_ms = saturating_sub(now_ms, t->received_ms);

    departures_note(&s->users[t->user % SHEDDING_USERS], &of_user, age_ms, now_ms);
    departures_note(&s->flows[t->flow].longest, &of_flow, age_ms, now_ms);
    departures_note(&s->flows[t->flow].average, &averaged, age_ms, now_ms);
}

/* From the admission of a write until the applier reaches it. */
static uint64_t shedding_log_delay_us(const struct shedding *s)
{
    return MAX(s->backlog->window.unapplied_us, s->backlog->window.latency_us);
}

bool shedding_is_hopeless(const struct shedding *s, const struct ticket *t,
                          uint64_t now_ms)
{
    const struct shedding_flow *f = &s->flows[t->flow];

    if (now_ms < f->spared_until_ms || !departures_show_overload(&f->longest, now_ms) ||
        !departures_show_overload(&s->users[t->user % SHEDDING_USERS], now_ms))
        return false;
    const struct ticket_status status = s->backlog->status(t, now_ms);
    const uint64_t age_ms = saturating_sub(now_ms, t->received_ms);
    const uint64_t response_ms = age_ms + (shedding_log_delay_us(s) + t->cost_us) / 1000;

    /* The other half absorbs late reports, and bursts of writes that cannot be skipped. */
    return status.skippable && response_ms > f->average.patience_ms / 2 &&
           !departures_are_outwaited(&f->longest, MAX(age_ms, status.timeout_ms));
}

void shedding_skip(struct shedding *s, struct ticket *t)
{
    t->skipped = true;
    list_push_back(&s->skipped, &t->by_arrival);
    s->n_skipped++;
}

static void shedding_add_work(const struct shedding *s, const struct list *tickets,
                              uint64_t *work_us)
{
    for (struct list *l = tickets->next; l != tickets; l = l->next)
        work_us[ticket_of(l)->user % SHEDDING_USERS] +=
            costs_measured_us(&s->backlog->costs, ticket_of(l)->flow);
}

/* Skipping causes timeouts itself. They show overload only if the user's open writes, taking turns
 * with those of others, could not all be applied in time. */
static bool shedding_was_needed(const struct shedding *s, const struct ticket *t,
                                const uint64_t *work_us)
{
    uint64_t wait_us = shedding_log_delay_us(s);

    for (size_t i = 0; i < SHEDDING_USERS; i++)
        wait_us += MIN(work_us[i], work_us[t->user % SHEDDING_USERS]);
    return wait_us / 1000 > s->flows[t->flow].average.patience_ms;
}

uint64_t shedding_review(struct shedding *s, uint64_t now_ms, struct list *dropped)
{
    if (s->n_skipped == 0) return 0;
    uint64_t work_us[SHEDDING_USERS] = {0}, abandoned = 0;

    shedding_add_work(s, &s->backlog->waiting, work_us);
    shedding_add_work(s, &s->skipped, work_us);
    for (struct list *l = s->skipped.next, *next; l != &s->skipped; l = next) {
        const struct ticket *t = ticket_of(l);
        const enum ticket_demand demand = s->backlog->status(t, now_ms).demand;
        struct shedding_flow *f = &s->flows[t->flow];

        next = l->next;
        if (demand == TICKET_WANTED) {
            if (now_ms < t->received_ms + f->longest.patience_ms * 3 / 2) continue;
            f->spared_until_ms = now_ms + SPARED_MS;
        } else if (demand != TICKET_VOID) {
            abandoned++;
            if (shedding_was_needed(s, t, work_us)) shedding_note_departure(s, t, now_ms);
        }
        s->n_skipped--;
        list_remove(l);
        list_push_back(dropped, l);
    }
    return abandoned;
}

struct ticket *shedding_evict(struct shedding *s)
{
    if (s->n_skipped == 0) return NULL;
    s->n_skipped--;
    return ticket_of(list_pop_front(&s->skipped));
}
