/* SPDX-License-Identifier: MIT */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "core/fsm/apply/clocks.h"

#define S     UINT64_C(1000000000)
#define YEARS (40 * 365 * 24 * 3600 * S)
#define TRUTH (UINT64_C(1700000000) * S)

struct cluster {
    struct raft_config config;
    struct clocks clocks; /* of node "1" */
};

/* The clock of node i + 1 is ahead by ahead[i] seconds; the messages of all come at 5 s
 * of the monotonic clock. */
static void hear(struct cluster *c, const int64_t *ahead, size_t n)
{
    static const char *const ids[] = {"1", "2", "3", "4", "5"};

    raft_config_init(&c->config);
    clocks_init(&c->clocks);
    for (size_t i = 0; i < n; i++)
        assert_int_equal(raft_config_put(&c->config, ids[i], "a", true), ERR_OK);
    for (size_t i = 1; i < n; i++)
        clocks_note(&c->clocks, &c->config, "1", ids[i], TRUTH + (uint64_t)ahead[i] * S,
                    5000);
}

static void end(struct cluster *c)
{
    clocks_fini(&c->clocks);
    raft_config_fini(&c->config);
}

/* What the leader writes 2 s later, in seconds ahead of the truth. */
static int64_t written(const int64_t *ahead, size_t n)
{
    struct cluster c;
    int64_t by;
    uint64_t t;

    hear(&c, ahead, n);
    t = clocks_now(&c.clocks, TRUTH + (uint64_t)(ahead[0] + 2) * S, 7000, &by);
    end(&c);
    return ((int64_t)(t - TRUTH) - 2 * (int64_t)S) / (int64_t)S;
}
#define WRITTEN(...)                                                                     \
    written((const int64_t[]){__VA_ARGS__},                                              \
            sizeof((const int64_t[]){__VA_ARGS__}) / sizeof(int64_t))

static void a6_a_leader_whose_clock_is_wrong_writes_the_time_of_the_others(void **state)
{
    (void)state;
    assert_int_equal(WRITTEN(1000000, 0, 0), 0);
    assert_int_equal(WRITTEN(-1000000, 0, 0), 0);
    assert_int_equal(WRITTEN(500, 0, 0, -3), 0);
    assert_int_equal(WRITTEN(500, 0, 0, 900, 0), 0);
}

static void a6_a_wrong_clock_elsewhere_changes_nothing(void **state)
{
    (void)state;
    assert_int_equal(WRITTEN(0, 1000000, 0), 0);
    assert_int_equal(WRITTEN(0, -1000000, 1), 0);
    assert_int_equal(WRITTEN(0, 500, -500, 0, 77), 0);
}

static void of_one_or_two_clocks_the_leaders_counts(void **state)
{
    (void)state;
    assert_int_equal(WRITTEN(1000), 1000);
    assert_int_equal(WRITTEN(1000, 0), 1000);
}

static void clocks_that_are_near_to_each_other_agree(void **state)
{
    struct cluster c;
    int64_t by;

    (void)state;
    hear(&c, (const int64_t[]){0, 0, 0}, 3);
    assert_true(clocks_now(&c.clocks, TRUTH + 2 * S + S / 2, 7000, &by) ==
                TRUTH + 2 * S + S / 2);
    assert_int_equal(by, 0);
    assert_true(clocks_now(&c.clocks, TRUTH + 2 * S + YEARS, 7000, &by) == TRUTH + 2 * S);
    assert_true(by == (int64_t)YEARS);
    end(&c);
}

static void a_message_that_was_held_up_does_not_make_its_clock_late(void **state)
{
    struct cluster c;
    int64_t by;

    (void)state;
    hear(&c, (const int64_t[]){0, 0, 0}, 3);
    clocks_note(&c.clocks, &c.config, "1", "2", TRUTH + 1 * S, 9000);
    clocks_note(&c.clocks, &c.config, "1", "3", TRUTH + 1 * S, 9000);
    assert_true(clocks_now(&c.clocks, TRUTH + 4 * S, 9000, &by) == TRUTH + 4 * S);
    /* But one that goes on like this has been set back. */
    clocks_note(&c.clocks, &c.config, "1", "2", TRUTH + 9 * S, 16000);
    clocks_note(&c.clocks, &c.config, "1", "3", TRUTH + 9 * S, 16000);
    assert_true(clocks_now(&c.clocks, TRUTH + 11 * S, 16000, &by) == TRUTH + 9 * S);
    end(&c);
}

static void clocks_that_are_set_back_together_count_at_once(void **state)
{
    struct cluster c;
    int64_t by;

    (void)state;
    hear(&c, (const int64_t[]){3600, 3600, 3600}, 3);
    clocks_note(&c.clocks, &c.config, "1", "2", TRUTH + 1 * S, 6000);
    clocks_note(&c.clocks, &c.config, "1", "3", TRUTH + 1 * S, 6000);
    assert_true(clocks_now(&c.clocks, TRUTH + 1 * S, 6000, &by) == TRUTH + 1 * S);
    assert_int_equal(by, 0);
    /* By a few seconds, too, long after the message that was kept. */
    clocks_note(&c.clocks, &c.config, "1", "2", TRUTH + 9 * S, 14000);
    clocks_note(&c.clocks, &c.config, "1", "3", TRUTH + 9 * S, 14000);
    clocks_note(&c.clocks, &c.config, "1", "2", TRUTH + 5 * S, 14100);
    clocks_note(&c.clocks, &c.config, "1", "3", TRUTH + 5 * S, 14100);
    assert_true(clocks_now(&c.clocks, TRUTH + 5 * S, 14100, &by) == TRUTH + 5 * S);
    assert_int_equal(by, 0);
    end(&c);
}

static void who_has_no_vote_has_no_say(void **state)
{
    struct cluster c;
    int64_t by;

    (void)state;
    hear(&c, (const int64_t[]){0, 900, 900}, 3);
    assert_int_equal(raft_config_put(&c.config, "3", "a", false), ERR_OK);
    clocks_config(&c.clocks, &c.config, "1");
    assert_true(clocks_now(&c.clocks, TRUTH + 2 * S, 7000, &by) == TRUTH + 2 * S);
    end(&c);
}

/* --- the log's half --------------------------------------------------------------- */

static void a6_time_comes_back_from_a_jump(void **state)
{
    struct log_time t = {.now_ns = TRUTH, .age_ns = 5};

    (void)state;
    clocks_log_time_next(&t, TRUTH + YEARS);
    assert_true(t.now_ns == TRUTH + YEARS);
    clocks_log_time_next(&t, TRUTH + 1);
    assert_true(t.now_ns == TRUTH + 1);
}

static void a6_nothing_ages_by_a_jump(void **state)
{
    struct log_time t = {.now_ns = TRUTH, .age_ns = 5};

    (void)state;
    clocks_log_time_next(&t, TRUTH + 3 * S);
    assert_true(t.age_ns == 5 + 3 * S);
    clocks_log_time_next(&t, TRUTH + YEARS);
    clocks_log_time_next(&t, TRUTH + 4 * S);
    uint64_t back_ns = t.age_ns;
    clocks_log_time_next(&t, TRUTH + 5 * S);
    assert_true(clocks_log_time_since(t.age_ns, 5) <= 5 * (int64_t)S);
    assert_true(t.age_ns == back_ns + S);
}

static void a6_a_clock_that_swings_makes_nothing_old(void **state)
{
    struct log_time t = {.now_ns = TRUTH, .age_ns = 5};

    (void)state;
    for (uint64_t i = 1; i <= 100; i++) {
        clocks_log_time_next(&t, TRUTH + 7200 * S + i * S);
        clocks_log_time_next(&t, TRUTH + i * S);
    }
    assert_true(clocks_log_time_since(t.age_ns, 5) <= 100 * (int64_t)S);
    for (uint64_t i = 1; i <= 3; i++) clocks_log_time_next(&t, TRUTH - i * 7200 * S);
    assert_true(clocks_log_time_since(t.age_ns, 5) < 0);
}

static void a_clock_that_is_a_little_behind_holds_time(void **state)
{
    struct log_time t = {.now_ns = TRUTH, .age_ns = 5};

    (void)state;
    clocks_log_time_next(&t, TRUTH - 3 * S);
    assert_true(t.now_ns == TRUTH);
    clocks_log_time_next(&t, TRUTH + 1);
    assert_true(t.now_ns == TRUTH + 1);
    assert_true(t.age_ns == 6);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a6_a_leader_whose_clock_is_wrong_writes_the_time_of_the_others),
        cmocka_unit_test(a6_a_wrong_clock_elsewhere_changes_nothing),
        cmocka_unit_test(of_one_or_two_clocks_the_leaders_counts),
        cmocka_unit_test(clocks_that_are_near_to_each_other_agree),
        cmocka_unit_test(a_message_that_was_held_up_does_not_make_its_clock_late),
        cmocka_unit_test(clocks_that_are_set_back_together_count_at_once),
        cmocka_unit_test(who_has_no_vote_has_no_say),
        cmocka_unit_test(a6_time_comes_back_from_a_jump),
        cmocka_unit_test(a6_nothing_ages_by_a_jump),
        cmocka_unit_test(a6_a_clock_that_swings_makes_nothing_old),
        cmocka_unit_test(a_clock_that_is_a_little_behind_holds_time),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
