/* SPDX-License-Identifier: MIT */
/* The write scheduler with -write-order=any. */
#define ANY_ORDER true
#include "tests/unit/node/write_scheduler/scheduler_model.h"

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

static void submit_in_phase(uint64_t *r, uint32_t phase)
{
    const uint32_t kind = draw(r, phase & 1 ? 13 : 8);
    struct write w = {.cost_us = (uint32_t)SMALL_US << kind};

    if (phase & 2) w.cost_us = draw(r, draw(r, 60) ? 2 * w.cost_us : 1000000);
    w.ticket.shape =
        (uint64_t)(phase & 4 && draw(r, 2) ? draw(r, 3000) : kind) - w.cost_us;
    w.ticket.user = draw(r, 3);
    w.ticket.pipeline = phase & 8 ? 2039 * draw(r, 4) : 0;
    w.timeout_ms = phase & 16 && draw(r, 4) ? draw(r, 3000) : 0;
    w.lag_ms = phase & 32 && !draw(r, 20) ? draw(r, 3000) : 0;
    w.keeps_place = phase & 64 && !draw(r, 20);
    submit(w);
}

static uint64_t digest_of_run(uint64_t r)
{
    uint64_t digest = 0;

    begin(1 << draw(&r, 10));
    for (int i = 0; i < 4; i++) {
        const uint32_t phase = draw(&r, 128), gap_ms = 2U << draw(&r, 7);

        for (int k = 0; k < 200; k++, run(draw(&r, gap_ms))) {
            submit_in_phase(&r, phase);
            disturb(&r);
            digest = digest * 31 + scheduler_stats(m.s, m.now_ms).work_us;
        }
        m.stalled = false;
        run(draw(&r, 4000));
        if (!scheduler_next(m.s, NULL)) m.now_ms += draw(&r, 200000);
    }
    run(10000);
    for (size_t i = 0; i < m.n; i++)
        digest = (digest * 31 + m.writes[i].index) * 31 + m.writes[i].logged_ms;
    return digest;
}

/* The flag promises that release's scheduling. The digests were recorded with its scheduler.c. */
static void every_decision_is_that_of_v1_4_0(void **state)
{
    (void)state;
    static const uint64_t recorded[] = {
        0x37f8466703fe57e2, 0xaa42b9e2dd558471, 0xb08a06ce287e322d, 0x89e62377504dba61,
        0x82bf6f8dd6c4f52c, 0xcd10bc0c3405f13e, 0xb40c2c5e2141b541};
    uint64_t digest = 0, seed = 1;

    for (size_t i = 0; i < sizeof recorded / sizeof *recorded; i++) {
        while (seed <= 1U << i) digest += digest_of_run(seed++);
        assert_int_equal(digest, recorded[i]);
    }
}

static void thousands_of_pipelines_are_all_served(void **state)
{
    (void)state;
    begin(2);
    for (uint64_t i = 1; i <= 3000; i++)
        SUBMIT(.cost_us = SMALL_US, .ticket.pipeline = i);
    m.now_ms += 1000;
    run(1000);
    assert_int_equal(m.applied, 3000);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(every_decision_is_that_of_v1_4_0),
        cmocka_unit_test(a_small_write_passes_heavy_ones_of_any_number_of_shapes),
        cmocka_unit_test(
            one_inflated_sample_does_not_put_a_small_write_behind_many_users),
        cmocka_unit_test(users_get_equal_shares),
        cmocka_unit_test(equal_shares_add_little_to_a_long_wait),
        cmocka_unit_test(overtaking_does_not_push_a_write_past_the_forwarding_timeout),
        cmocka_unit_test(work_goes_to_waiting_clients_and_patient_ones_do_not_starve),
        cmocka_unit_test(a_very_heavy_write_does_not_starve),
        cmocka_unit_test(random_backlogs_keep_every_required_order),
        cmocka_unit_test(thousands_of_pipelines_are_all_served),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
