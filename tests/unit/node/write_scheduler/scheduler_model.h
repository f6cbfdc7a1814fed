/* SPDX-License-Identifier: MIT */
/*
 * A model for the write scheduler: clients, a log with a latency, and a batching applier.
 */
#ifndef TESTS_UNIT_NODE_WRITE_SCHEDULER_SCHEDULER_MODEL_H
#define TESTS_UNIT_NODE_WRITE_SCHEDULER_SCHEDULER_MODEL_H

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include <cmocka.h>

#include "core/node/write_scheduler/scheduler.h"

enum { WRITES = 20000, HEAVY_US = 80000, SMALL_US = 100, NOTICE_MS = 200 };

struct write {
    struct ticket ticket;
    uint32_t cost_us;
    uint64_t timeout_ms; /* 0: patient */
    uint64_t lag_ms;     /* of the news about its client, beyond NOTICE_MS */
    uint32_t stated_ms;
    enum ticket_demand demand;
    bool keeps_place, under_lease, dropped;
    uint64_t sent_ms, logged_ms, done_ms, index;
};

static struct model {
    struct scheduler *s;
    size_t n;
    bool stalled;
    uint64_t now_ms, latency_ms, last, committed, applying, applied, busy_until_ms;
    struct write writes[WRITES], *log[WRITES + 1];
} m;

static inline struct ticket_status status(const struct ticket *t, uint64_t now_ms)
{
    const struct write *w = LIST_ITEM(t, struct write, ticket);
    const uint64_t known_ms = now_ms - NOTICE_MS - w->lag_ms;

    if (w->keeps_place || w->demand) return (struct ticket_status){.demand = w->demand};
    if (w->timeout_ms && known_ms >= w->sent_ms + w->timeout_ms)
        return (struct ticket_status){.demand = TICKET_LEFT};
    return (struct ticket_status){.skippable = true, .timeout_ms = w->stated_ms};
}

static inline uint32_t took_us(void *host, uint64_t index)
{
    (void)host;
    return m.log[index]->cost_us;
}

static inline bool was_abandoned(void *host, uint64_t index)
{
    (void)host;
    return status(&m.log[index]->ticket, m.now_ms).demand != TICKET_WANTED;
}

static inline void begin(uint64_t latency_ms)
{
    scheduler_free(m.s);
    memset(&m, 0, offsetof(struct model, writes));
    m.s = scheduler_new(&(struct scheduler_options){
        .status = status, .took_us = took_us, .was_abandoned = was_abandoned});
    m.now_ms = 100000;
    m.latency_ms = latency_ms;
}

static inline struct write *submit(struct write w)
{
    assert_true(m.n < WRITES);
    w.sent_ms = w.ticket.received_ms = m.now_ms;
    w.ticket.shape += w.cost_us;
    m.writes[m.n] = w;
    scheduler_add(m.s, &m.writes[m.n].ticket, m.now_ms);
    return &m.writes[m.n++];
}
#define SUBMIT(...) submit((struct write){__VA_ARGS__})

static inline void apply(void)
{
    uint64_t us = 0;

    while (m.committed < m.last &&
           m.log[m.committed + 1]->logged_ms + m.latency_ms <= m.now_ms)
        scheduler_committed(m.s, ++m.committed, m.now_ms);
    if (m.now_ms < m.busy_until_ms) return;
    while (m.applied < m.applying) m.log[++m.applied]->done_ms = m.now_ms;
    scheduler_applied(m.s, m.applied, m.now_ms);
    while (m.applying < m.committed) us += m.log[++m.applying]->cost_us;
    m.busy_until_ms = m.now_ms + us / 1000;
}

static inline void run(uint64_t ms)
{
    for (; ms > 0; ms--, m.now_ms++) {
        struct list dropped;

        apply();
        list_init(&dropped);
        scheduler_review(m.s, m.stalled, m.now_ms, &dropped);
        for (struct list *l; (l = list_pop_front(&dropped));)
            LIST_ITEM(l, struct write, ticket.by_arrival)->dropped = true;
        for (struct ticket *t; !m.stalled && (t = scheduler_admit(m.s, m.now_ms));) {
            struct write *w = m.log[++m.last] = LIST_ITEM(t, struct write, ticket);

            w->index = m.last;
            w->logged_ms = m.now_ms;
            scheduler_logged(m.s, t, m.last, m.now_ms);
        }
    }
}

/* Returns how long it took. */
static inline uint64_t await(const struct write *w)
{
    for (; !w->done_ms; run(1)) assert_true(m.now_ms - w->sent_ms < 600000);
    return w->done_ms - w->sent_ms;
}

static inline void offer(uint64_t percent, uint64_t ms)
{
    for (const uint64_t end_ms = m.now_ms + ms; m.now_ms < end_ms;
         run(HEAVY_US / 10 / percent))
        SUBMIT(.cost_us = HEAVY_US, .timeout_ms = 2000);
}

static inline uint32_t draw(uint64_t *seed, uint32_t below)
{
    *seed = *seed * UINT64_C(6364136223846793005) + 1;
    return (uint32_t)(*seed >> 33) % below;
}

/* As the write lease does. Returns the COMMIT, which overtakes the recalled writes. */
static inline struct write *commit_under_lease(void)
{
    static struct ticket *recalled[WRITES];
    size_t n = 0;

    while ((recalled[n] = scheduler_next(m.s, NULL)))
        scheduler_recall(m.s, recalled[n++], m.now_ms);
    run(30);
    struct write *commit =
        SUBMIT(.cost_us = SMALL_US, .keeps_place = true, .ticket.user = TICKET_NODE);

    commit->under_lease = true;
    for (size_t i = 0; i < n; i++) scheduler_restore(m.s, recalled[i], m.now_ms);
    return commit;
}

/* Now and then, one of the rarer events. */
static inline void disturb(uint64_t *r)
{
    const uint32_t event = draw(r, 400);
    struct write *recent = &m.writes[m.n - 1 - draw(r, (uint32_t)MIN(m.n, 30))];

    if (event <= TICKET_VOID) recent->demand = MAX(recent->demand, event);
    if (event == 4 || event == 5) commit_under_lease();
    if (event == 6) scheduler_forget_log(m.s);
    if (event == 7 || event > 380) m.stalled = event == 7;
    if (event == 8) m.latency_ms = 1U << draw(r, 10);
}

#endif
