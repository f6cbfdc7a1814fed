/* SPDX-License-Identifier: MIT */
/* The write scheduler in its default order. */
#include "tests/unit/node/write_scheduler/scheduler_model.h"

enum { ALICE = 10, BOB };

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

static void a_closed_connection_loses_its_write_only_in_a_backlog(void **state)
{
    (void)state;
    begin(2);
    await(SUBMIT(.cost_us = 3000000));
    SUBMIT(.cost_us = 3000000);
    for (int i = 0; i < 8; i++) SUBMIT(.cost_us = SMALL_US);
    assert_in_range(await(SUBMIT(.cost_us = SMALL_US, .timeout_ms = 300)), 3000, 3100);
}

/* --- order -------------------------------------------------------------------------- */

static bool must_precede(const struct write *a, const struct write *b)
{
    /* By the earlier write, then the later: anonymous, node, launcher, shared, two named users. */
    static const char *const table[] = {"x..x..", "xxxxxx", "..x...",
                                        "x..xxx", "...xx.", "...x.x"};

    return !b->under_lease && table[a->ticket.user][b->ticket.user] == 'x';
}

static void check_order(uint64_t seed, bool overtook[6][6])
{
    for (const struct write *a = m.writes; a < m.writes + m.n; a++) {
        const bool may_drop =
            a->demand || (!a->keeps_place && (a->timeout_ms || a->ticket.skipped));

        if (a->dropped ? !may_drop || a->index : !a->done_ms || a->ticket.skipped)
            fail_msg("seed %d: write %td is lost", (int)seed, a - m.writes);
        for (const struct write *b = a + 1; b < m.writes + m.n; b++) {
            if (!b->index || b->index > a->index || b->under_lease) continue;
            if (must_precede(a, b))
                fail_msg("seed %d: write %td is overtaken", (int)seed, a - m.writes);
            overtook[a->ticket.user][b->ticket.user] = true;
        }
    }
}

static void random_backlogs_keep_exactly_the_required_orders(void **state)
{
    (void)state;
    bool overtook[6][6] = {0};
    uint64_t skipped = 0;

    for (uint64_t seed = 1; seed <= 30; seed++) {
        uint64_t r = seed;

        for (begin(1 + draw(&r, 100)); m.n < 600; run(draw(&r, (uint32_t)seed))) {
            struct write w = {.cost_us = SMALL_US << 5 * draw(&r, 3)};

            w.ticket.user = draw(&r, 2) ? draw(&r, 6) : seed % 6;
            w.timeout_ms = draw(&r, 8) ? 1000 : 0;
            w.keeps_place = draw(&r, 20) == 0;
            submit(w);
            disturb(&r);
        }
        m.stalled = false;
        run(30000);
        check_order(seed, overtook);
        assert_int_equal(scheduler_deadline_ms(m.s), UINT64_MAX);
        skipped += scheduler_stats(m.s, m.now_ms).skipped;
    }
    assert_true(skipped > 100);
    for (uint64_t a = 0; a < 6; a++)
        for (uint64_t b = 0; b < 6; b++)
            assert_true(overtook[a][b] !=
                        must_precede(&(struct write){.ticket.user = a},
                                     &(struct write){.ticket.user = b}));
}

static void another_user_passes_a_backlog_after_200_ms(void **state)
{
    (void)state;
    begin(2);
    await(SUBMIT(.cost_us = SMALL_US, .ticket.user = BOB));
    for (int i = 0; i < 200; i++) SUBMIT(.cost_us = HEAVY_US);
    const struct write *first = SUBMIT(.cost_us = SMALL_US, .ticket.user = BOB);

    await(first);
    assert_int_equal(first->logged_ms - first->sent_ms, 200);
    for (int i = 0; i < 20; i++)
        assert_in_range(await(SUBMIT(.cost_us = SMALL_US, .ticket.user = BOB)), 0, 500);
}

static void users_get_equal_time_whatever_they_used_before(void **state)
{
    (void)state;
    begin(2);
    await(SUBMIT(.cost_us = 5000, .ticket.user = BOB));
    for (int i = 0; i < 1000; i++) SUBMIT(.cost_us = 20000, .ticket.user = ALICE);
    run(5000);
    for (int i = 0; i < 600; i++) SUBMIT(.cost_us = 5000, .ticket.user = BOB);
    assert_in_range(await(&m.writes[m.n - 1]), 5800, 6300);
}

static void
a_user_with_one_long_write_at_a_time_pays_for_up_to_a_second_of_each(void **state)
{
    (void)state;
    begin(2);
    await(SUBMIT(.cost_us = 3000000, .ticket.user = BOB));
    for (int i = 0; i < 1000; i++) SUBMIT(.cost_us = 20000, .ticket.user = ALICE);
    await(SUBMIT(.cost_us = 3000000, .ticket.user = BOB));
    assert_in_range(await(SUBMIT(.cost_us = 3000000, .ticket.user = BOB)), 3900, 4100);
}

/* --- overload ----------------------------------------------------------------------- */

static uint64_t useful_ms(size_t first)
{
    uint64_t us = 0;

    for (const struct write *w = m.writes + first; w < m.writes + m.n; w++)
        if (w->done_ms && w->done_ms < w->sent_ms + w->timeout_ms) us += w->cost_us;
    return us / 1000;
}

static void skipping_keeps_most_of_the_capacity_and_ends_after_a_spike(void **state)
{
    (void)state;
    for (uint64_t percent = 200; percent <= 800; percent += 300) {
        begin(20);
        for (int i = 0; i < 12; i++) {
            const struct write *other = SUBMIT(.cost_us = SMALL_US);
            const struct write *patient = SUBMIT(.cost_us = HEAVY_US, .stated_ms = 30000);

            offer(percent, 5000);
            assert_true(patient->done_ms && other->done_ms);
        }
        assert_in_range(useful_ms(0), 48000, 60000);
        offer(60, 8000);
        assert_in_range(await(SUBMIT(.cost_us = HEAVY_US)), 0, 200);
        const struct scheduler_stats stats = scheduler_stats(m.s, m.now_ms);
        uint64_t skipped = 0;

        for (size_t i = 0; i < m.n; i++) skipped += m.writes[i].ticket.skipped;
        assert_int_equal(stats.skipped, skipped);
        assert_int_equal(stats.abandoned, m.n - m.last);
    }
}

/* Each client sends its next write when the last has ended. */
static void loop(const struct write **open, size_t clients, uint64_t ms)
{
    for (; ms > 0; ms -= 10, run(10))
        for (size_t i = 0; i < clients; i++)
            if (!open[i] || open[i]->done_ms || open[i]->dropped)
                open[i] = SUBMIT(.cost_us = 20000, .timeout_ms = 2000);
}

static void
skipping_does_not_sustain_itself_when_waits_are_just_under_the_timeout(void **state)
{
    (void)state;
    const struct write *open[300] = {0};

    begin(2);
    loop(open, 95, 10000);
    assert_int_equal(scheduler_stats(m.s, m.now_ms).skipped, 0);
    loop(open, 300, 10000);
    loop(open, 95, 6000);
    const uint64_t skipped = scheduler_stats(m.s, m.now_ms).skipped;

    loop(open, 95, 10000);
    assert_true(skipped > 0);
    assert_int_equal(scheduler_stats(m.s, m.now_ms).skipped, skipped);
}

static void most_writes_succeed_when_waits_are_just_over_the_timeout(void **state)
{
    (void)state;
    enum { TIMEOUT_MS = 1500, COST_MS = 20, RUN_MS = 30000 };

    for (size_t clients = 72; clients <= 84; clients += 2) {
        struct write *open[84] = {0};
        size_t successes = 0;

        begin(2);
        for (int ms = 0; ms < RUN_MS; ms += 5, run(5))
            for (struct write **w = open; w < open + clients; w++) {
                if (*w && !(*w)->done_ms && m.now_ms < (*w)->sent_ms + TIMEOUT_MS)
                    continue;
                successes += *w && (*w)->done_ms;
                /* The leader notices the timeout at once. */
                *w = SUBMIT(.cost_us = COST_MS * 1000,
                            .timeout_ms = TIMEOUT_MS - NOTICE_MS);
            }
        assert_in_range(successes * COST_MS * 100 / RUN_MS, 90, 100);
    }
}

static void the_last_write_is_not_skipped_and_skipped_ones_are_evicted_first(void **state)
{
    (void)state;
    begin(2);
    m.stalled = true;
    for (int i = 0; i < 10; i++) SUBMIT(.cost_us = SMALL_US);
    run(1000);
    for (int i = 0; i < 8; i++) m.writes[i].demand = TICKET_GONE;
    run(30);
    m.stalled = false;
    await(&m.writes[9]);
    assert_int_equal(scheduler_count_skipped(m.s), 1);
    assert_true(scheduler_deadline_ms(m.s) < UINT64_MAX);
    struct ticket *t = scheduler_evict(m.s, 0);

    assert_true(t == &m.writes[8].ticket && t->skipped);
    scheduler_add(m.s, t, m.now_ms);
    assert_false(t->skipped || scheduler_count_skipped(m.s));
}

/* --- the queue ---------------------------------------------------------------------- */

static void eviction_takes_the_tickets_that_arrived_by_then_in_order(void **state)
{
    (void)state;
    begin(2);
    for (int i = 0; i < 3; i++, m.now_ms++) SUBMIT(.cost_us = SMALL_US);
    assert_int_equal(scheduler_stats(m.s, m.now_ms).delay_ms, 3);
    for (int i = 0; i < 2; i++)
        assert_ptr_equal(scheduler_evict(m.s, m.writes[1].sent_ms), &m.writes[i].ticket);
    assert_null(scheduler_evict(m.s, m.writes[1].sent_ms));
    await(&m.writes[2]);
    assert_null(scheduler_evict(m.s, UINT64_MAX));
}

static void a_whole_backlog_can_enter_the_log_in_order_of_arrival(void **state)
{
    (void)state;
    begin(2);
    for (uint64_t i = 0; i < 100; i++) SUBMIT(.cost_us = HEAVY_US, .ticket.user = i / 20);
    for (int i = 0; i < 100; i++)
        assert_ptr_equal(scheduler_admit_oldest(m.s, m.now_ms + 1000),
                         &m.writes[i].ticket);
    assert_null(scheduler_admit_oldest(m.s, m.now_ms));
    SUBMIT(.cost_us = HEAVY_US);
    assert_null(scheduler_admit(m.s, m.now_ms));
}

static void recalled_tickets_are_reported_for_five_seconds(void **state)
{
    (void)state;
    begin(2);
    scheduler_recall(m.s, &SUBMIT(.cost_us = SMALL_US)->ticket, m.now_ms);
    assert_int_equal(scheduler_stats(m.s, m.now_ms + 4999).waiting, 1);
    assert_int_equal(scheduler_stats(m.s, m.now_ms + 5000).waiting, 0);
}

static void a_backlog_begins_at_100_ms_of_other_work(void **state)
{
    (void)state;
    for (int others = 9; others <= 10; others++) {
        begin(2);
        await(SUBMIT(.cost_us = 10000));
        m.stalled = true;
        for (int i = 0; i < others; i++) SUBMIT(.cost_us = 10000);
        const struct write *left = SUBMIT(.cost_us = 10000, .demand = TICKET_LEFT);

        run(100);
        assert_int_equal(left->dropped, others == 10);
    }
}

static void the_last_write_of_a_backlog_survives_a_closed_connection(void **state)
{
    (void)state;
    begin(2);
    m.stalled = true;
    for (int i = 0; i < 100; i++) SUBMIT(.cost_us = SMALL_US);
    run(100);
    for (int i = 0; i < 100; i++) m.writes[i].demand = TICKET_LEFT;
    run(100);
    assert_true(m.writes[98].dropped && !m.writes[99].dropped);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(without_a_backlog_writes_enter_the_log_at_once_and_in_order),
        cmocka_unit_test(a_burst_of_known_small_writes_after_a_pause_takes_one_commit),
        cmocka_unit_test(the_first_writes_on_a_long_link_enter_the_log_at_once),
        cmocka_unit_test(the_applier_stays_busy_at_any_latency),
        cmocka_unit_test(a_closed_connection_loses_its_write_only_in_a_backlog),
        cmocka_unit_test(random_backlogs_keep_exactly_the_required_orders),
        cmocka_unit_test(another_user_passes_a_backlog_after_200_ms),
        cmocka_unit_test(users_get_equal_time_whatever_they_used_before),
        cmocka_unit_test(
            a_user_with_one_long_write_at_a_time_pays_for_up_to_a_second_of_each),
        cmocka_unit_test(skipping_keeps_most_of_the_capacity_and_ends_after_a_spike),
        cmocka_unit_test(
            skipping_does_not_sustain_itself_when_waits_are_just_under_the_timeout),
        cmocka_unit_test(
            the_last_write_is_not_skipped_and_skipped_ones_are_evicted_first),
        cmocka_unit_test(most_writes_succeed_when_waits_are_just_over_the_timeout),
        cmocka_unit_test(eviction_takes_the_tickets_that_arrived_by_then_in_order),
        cmocka_unit_test(a_whole_backlog_can_enter_the_log_in_order_of_arrival),
        cmocka_unit_test(recalled_tickets_are_reported_for_five_seconds),
        cmocka_unit_test(a_backlog_begins_at_100_ms_of_other_work),
        cmocka_unit_test(the_last_write_of_a_backlog_survives_a_closed_connection),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
