/* SPDX-License-Identifier: MIT */
/* The write scheduler against a model of clients, a log with a latency, and a batching applier. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include <cmocka.h>

#include "core/node/replica/scheduler.h"

enum { WRITES = 20000, HEAVY_US = 80000, SMALL_US = 100, NOTICE_MS = 200 };

struct write {
    struct ticket ticket;
    uint32_t cost_us;
    uint64_t timeout_ms; /* 0: patient */
    uint64_t lag_ms;     /* of the news about its client, beyond NOTICE_MS */
    bool keeps_place, dropped;
    uint64_t sent_ms, logged_ms, done_ms, index;
};

static struct model {
    struct scheduler *s;
    struct write writes[WRITES], *log[WRITES + 1];
    size_t n;
    uint64_t now_ms, latency_ms, last, committed, applying, applied, busy_until_ms;
} m;

static struct ticket_status status(const struct ticket *t, uint64_t now_ms)
{
    const struct write *w = LIST_ITEM(t, struct write, ticket);
    const uint64_t known_ms = now_ms - NOTICE_MS - w->lag_ms;

    if (w->keeps_place) return (struct ticket_status){TICKET_WANTED, 0};
    if (w->timeout_ms && known_ms >= w->sent_ms + w->timeout_ms)
        return (struct ticket_status){TICKET_LEFT, 0};
    return (struct ticket_status){TICKET_WANTED, known_ms};
}

static uint32_t took_us(void *host, uint64_t index)
{
    (void)host;
    return m.log[index]->cost_us;
}

static void begin(uint64_t latency_ms)
{
    scheduler_free(m.s);
    memset(&m, 0, sizeof m);
    m.s =
        scheduler_new(&(struct scheduler_options){.status = status, .took_us = took_us});
    m.now_ms = 100000;
    m.latency_ms = latency_ms;
}

static struct write *submit(struct write w)
{
    assert_true(m.n < WRITES);
    w.sent_ms = m.now_ms;
    w.ticket.shape += w.cost_us;
    m.writes[m.n] = w;
    scheduler_add(m.s, &m.writes[m.n].ticket, m.now_ms);
    return &m.writes[m.n++];
}
#define SUBMIT(...) submit((struct write){__VA_ARGS__})

static void apply(void)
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

static void run(uint64_t ms)
{
    for (; ms > 0; ms--, m.now_ms++) {
        struct list dropped;

        apply();
        list_init(&dropped);
        scheduler_review(m.s, false, m.now_ms, &dropped);
        for (struct list *l; (l = list_pop_front(&dropped));)
            LIST_ITEM(l, struct write, ticket.by_arrival)->dropped = true;
        for (struct ticket *t; (t = scheduler_admit(m.s, m.now_ms));) {
            struct write *w = m.log[++m.last] = LIST_ITEM(t, struct write, ticket);

            w->index = m.last;
            w->logged_ms = m.now_ms;
            scheduler_logged(m.s, t, m.last, m.now_ms);
        }
    }
}

/* Returns how long it took. */
static uint64_t await(const struct write *w)
{
    for (; !w->done_ms; run(1)) assert_true(m.now_ms - w->sent_ms < 600000);
    return w->done_ms - w->sent_ms;
}

static void offer(uint64_t percent, uint64_t ms)
{
    for (const uint64_t end_ms = m.now_ms + ms; m.now_ms < end_ms;
         run(HEAVY_US / 10 / percent))
        SUBMIT(.cost_us = HEAVY_US, .timeout_ms = 2000);
}

static void without_a_backlog_writes_enter_the_log_at_once_and_in_order(void **state)
{
    (void)state;
    for (uint64_t latency_ms = 1; latency_ms <= 900; latency_ms *= 30) {
        begin(latency_ms);
        await(SUBMIT(.cost_us = SMALL_US));
        for (int i = 0; i < 30; i++, run(100))
            for (int k = 0; k < 500; k++) SUBMIT(.cost_us = SMALL_US);
        for (size_t i = 0; i < m.n; i++) {
            assert_int_equal(m.writes[i].index, i + 1);
            assert_int_equal(m.writes[i].logged_ms, m.writes[i].sent_ms);
        }
    }
}

static void a_burst_of_known_small_writes_after_a_pause_takes_one_commit(void **state)
{
    (void)state;
    begin(200);
    for (int i = 0; i < 8; i++) await(SUBMIT(.cost_us = SMALL_US));
    run(60000);
    for (int i = 0; i < 300; i++) SUBMIT(.cost_us = SMALL_US);
    assert_in_range(await(&m.writes[m.n - 1]), 200, 250);
}

static void the_first_writes_on_a_long_link_enter_the_log_at_once(void **state)
{
    (void)state;
    begin(250);
    for (int i = 0; i < 12; i++) SUBMIT(.cost_us = SMALL_US);
    run(1);
    assert_int_equal(m.last, 12);
}

static void the_applier_stays_busy_at_any_latency(void **state)
{
    (void)state;
    for (uint64_t latency_ms = 1; latency_ms <= 1000; latency_ms *= 5) {
        for (uint32_t cost_us = 5000; cost_us < 400000; cost_us *= 4) {
            begin(latency_ms);
            for (uint32_t us = 0; us < 30000000; us += cost_us)
                SUBMIT(.cost_us = cost_us);
            assert_in_range(await(&m.writes[m.n - 1]), 30000, 31500 + 3 * latency_ms);
        }
    }
}

static void a_small_write_passes_heavy_ones_of_any_number_of_shapes(void **state)
{
    (void)state;
    for (uint64_t shapes = 1; shapes <= 1000; shapes *= 10) {
        begin(2);
        await(SUBMIT(.cost_us = SMALL_US));
        run(1000);
        for (uint64_t i = 0; i < 300; i++)
            SUBMIT(.cost_us = HEAVY_US, .ticket.shape = i % shapes);
        for (int i = 0; i < 20; i++)
            assert_in_range(await(SUBMIT(.cost_us = SMALL_US)), 0, 999);
    }
}

static void one_inflated_sample_does_not_put_a_small_write_behind_many_users(void **state)
{
    (void)state;
    begin(2);
    await(SUBMIT(.cost_us = 2 * HEAVY_US));
    for (uint64_t i = 0; i < 640; i++)
        SUBMIT(.cost_us = HEAVY_US, .ticket.user = 1 + i % 64);
    run(1000);
    for (int i = 0; i < 10; i++) {
        const uint64_t same_shape = 2 * HEAVY_US - SMALL_US;

        assert_in_range(await(SUBMIT(.cost_us = SMALL_US, .ticket.shape = same_shape)), 0,
                        999);
    }
}

static void users_get_equal_shares(void **state)
{
    (void)state;
    begin(2);
    for (uint64_t i = 0; i < 500; i++) SUBMIT(.cost_us = 8000, .ticket.shape = i % 5);
    for (int i = 0; i < 100; i++) SUBMIT(.cost_us = 8000, .ticket.user = 1);
    await(&m.writes[m.n - 1]);
    assert_in_range(m.writes[m.n - 1].index, 160, 270);
}

static void equal_shares_add_little_to_a_long_wait(void **state)
{
    (void)state;
    begin(2);
    for (int i = 0; i < 250; i++) SUBMIT(.cost_us = HEAVY_US);
    for (uint64_t i = 0; i < 500; i++)
        SUBMIT(.cost_us = HEAVY_US, .ticket.shape = 1 + i % 10);
    assert_in_range(await(&m.writes[249]), 20000, 24000);
}

/* 40 clients repeat one shape, and 20 their own. In order of arrival, each waits for one write of
 * every client. Returns the longest wait, and that of a further client's small writes. */
static uint64_t longest_wait_ms(uint32_t cost_us, uint32_t others_us, uint64_t *small_ms)
{
    const struct write *open[61] = {0};
    uint64_t longest_ms = *small_ms = 0;

    begin(2);
    for (int i = 0; i < 4; i++) await(SUBMIT(.cost_us = SMALL_US));
    for (int step = 0; step < 10000; step++, run(10)) {
        for (uint64_t i = 0; i < 61; i++) {
            uint64_t *max_ms = i < 60 ? &longest_ms : small_ms;

            if (open[i] && !open[i]->done_ms)
                *max_ms = MAX(*max_ms, m.now_ms - open[i]->sent_ms);
            else if (i < 40)
                open[i] = SUBMIT(.cost_us = cost_us);
            else if (i < 60)
                open[i] = SUBMIT(.cost_us = others_us, .ticket.shape = i);
            else if (step > 3000)
                open[i] = SUBMIT(.cost_us = SMALL_US);
        }
    }
    return longest_ms;
}

static void overtaking_does_not_push_a_write_past_the_forwarding_timeout(void **state)
{
    (void)state;
    for (uint32_t backlog_ms = 20000; backlog_ms <= 28000; backlog_ms += 8000) {
        for (uint32_t ratio = 1; ratio <= 125; ratio *= 5) {
            const uint32_t others_us = backlog_ms * 1000 / (40 * ratio + 20);
            const uint32_t cost_us = ratio * others_us;
            uint64_t small_ms;

            assert_in_range(longest_wait_ms(cost_us, others_us, &small_ms), 0,
                            backlog_ms + backlog_ms / 20);
            assert_in_range(small_ms, 1, 3 * cost_us / 1000);
        }
    }
}

static void work_goes_to_waiting_clients_and_patient_ones_do_not_starve(void **state)
{
    (void)state;
    for (uint64_t percent = 125; percent <= 1000; percent *= 2) {
        uint64_t useful_ms = 0;

        begin(20);
        for (int i = 0; i < 12; i++) {
            const struct write *patient = SUBMIT(.cost_us = HEAVY_US);

            offer(percent, 5000);
            assert_true(patient->done_ms);
        }
        for (const struct write *w = m.writes; w < m.writes + m.n; w++)
            if (w->done_ms && w->done_ms < w->sent_ms + 2000)
                useful_ms += HEAVY_US / 1000;
        assert_in_range(useful_ms, 48000, 60000);
        offer(60, 5000);
        assert_in_range(await(SUBMIT(.cost_us = HEAVY_US)), 0, 200);
    }
}

static void a_very_heavy_write_does_not_starve(void **state)
{
    (void)state;
    begin(2);
    await(SUBMIT(.cost_us = 5000000));
    for (int i = 0; i < 1000; i++) SUBMIT(.cost_us = i == 50 ? 5000000 : HEAVY_US);
    await(&m.writes[51]);
    assert_in_range(m.writes[51].index, 52, 70);
}

static void a_closed_connection_loses_its_write_only_in_a_backlog(void **state)
{
    (void)state;
    begin(2);
    await(SUBMIT(.cost_us = 3000000));
    SUBMIT(.cost_us = 3000000);
    for (int i = 0; i < 8; i++) SUBMIT(.cost_us = SMALL_US);
    assert_in_range(await(SUBMIT(.cost_us = SMALL_US, .timeout_ms = 300)), 3000, 3100);
}

static uint32_t draw(uint64_t *seed, uint32_t below)
{
    *seed = *seed * UINT64_C(6364136223846793005) + 1;
    return (uint32_t)(*seed >> 33) % below;
}

static bool must_precede(const struct write *a, const struct write *b)
{
    return a->keeps_place ||
           (a->timeout_ms && b->sent_ms >= a->sent_ms + a->timeout_ms) ||
           (a->ticket.pipeline && a->ticket.pipeline == b->ticket.pipeline);
}

static void submit_random(uint64_t *r)
{
    struct write w = {.cost_us = SMALL_US << draw(r, 12)};

    w.ticket.user = draw(r, 3);
    w.ticket.shape = draw(r, 2) ? 0 : draw(r, 1000);
    w.ticket.pipeline = draw(r, 3) ? 0 : draw(r, 5);
    w.timeout_ms = draw(r, 4) ? draw(r, 3000) : 0;
    w.lag_ms = draw(r, 20) ? 0 : draw(r, 10000);
    w.keeps_place = draw(r, 50) == 0;
    submit(w);
}

static void random_backlogs_keep_every_required_order(void **state)
{
    size_t overtaken = 0;

    (void)state;
    for (unsigned seed = 1; seed <= 40; seed++) {
        uint64_t r = seed;

        begin(1 + draw(&r, 100));
        for (; m.n < 800; run(draw(&r, seed))) submit_random(&r);
        run(40000);
        for (const struct write *a = m.writes; a < m.writes + m.n; a++) {
            if (a->dropped ? !a->timeout_ms || a->keeps_place || a->index : !a->done_ms)
                fail_msg("seed %u: write %td is lost", seed, a - m.writes);
            for (const struct write *b = a + 1; b < m.writes + m.n; b++) {
                if (!b->index || b->index > a->index) continue;
                if (must_precede(a, b))
                    fail_msg("seed %u: write %td is overtaken", seed, a - m.writes);
                overtaken++;
            }
        }
    }
    assert_true(overtaken > 1000);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(without_a_backlog_writes_enter_the_log_at_once_and_in_order),
        cmocka_unit_test(a_burst_of_known_small_writes_after_a_pause_takes_one_commit),
        cmocka_unit_test(the_first_writes_on_a_long_link_enter_the_log_at_once),
        cmocka_unit_test(the_applier_stays_busy_at_any_latency),
        cmocka_unit_test(a_small_write_passes_heavy_ones_of_any_number_of_shapes),
        cmocka_unit_test(
            one_inflated_sample_does_not_put_a_small_write_behind_many_users),
        cmocka_unit_test(equal_shares_add_little_to_a_long_wait),
        cmocka_unit_test(overtaking_does_not_push_a_write_past_the_forwarding_timeout),
        cmocka_unit_test(users_get_equal_shares),
        cmocka_unit_test(work_goes_to_waiting_clients_and_patient_ones_do_not_starve),
        cmocka_unit_test(a_very_heavy_write_does_not_starve),
        cmocka_unit_test(a_closed_connection_loses_its_write_only_in_a_backlog),
        cmocka_unit_test(random_backlogs_keep_every_required_order),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
