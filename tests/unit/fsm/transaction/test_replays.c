/* SPDX-License-Identifier: MIT */
#include <stdarg.h>
#include <stddef.h>
#include <setjmp.h>
#include <stdint.h>
#include <cmocka.h>

#include "core/fsm/transaction/replays.h"

enum { TERM = 5, START_MS = 10000, LATER_MS = 20000, ELECTED_MS = 30000 };

static void lead(struct replays *r, uint64_t term, uint64_t ms)
{
    replays_update(r, (struct replays_now){.term = term, .ms = ms});
}

/* A leader whose own reservation is over. */
static void start(struct replays *leader)
{
    lead(leader, 0, START_MS);
    lead(leader, TERM, START_MS);
    lead(leader, TERM, LATER_MS);
}

/* 0 stands for a node that is too old to send a notice. */
static bool successor_reserves(uint64_t received, uint64_t vote)
{
    struct replays r = {0};

    replays_on_leader(&r, received, TERM);
    lead(&r, 0, ELECTED_MS);
    replays_on_vote(&r, vote, TERM + 1);
    lead(&r, TERM + 1, ELECTED_MS);
    assert_false(replays_are_reserved(&r, ELECTED_MS + REPLAYS_RESERVED_MS));
    return replays_are_reserved(&r, ELECTED_MS + REPLAYS_RESERVED_MS - 1);
}

static void the_latest_notice_of_candidate_and_voter_decides(void **state)
{
    struct replays leader = {0};

    (void)state;
    start(&leader);
    uint64_t before = leader.notice;

    replays_hold(&leader);
    lead(&leader, TERM, LATER_MS);
    uint64_t open = leader.notice;

    replays_release(&leader);
    lead(&leader, TERM, LATER_MS + REPLAYS_LINGER_MS);
    uint64_t after = leader.notice;

    assert_false(successor_reserves(before, before));
    assert_true(successor_reserves(before, open));
    assert_true(successor_reserves(open, before));
    assert_false(successor_reserves(open, after));
    assert_false(successor_reserves(after, open));
}

static void a_missing_notice_counts_as_an_open_transaction(void **state)
{
    struct replays leader = {0}, restarted = {0};

    (void)state;
    start(&leader);
    assert_true(successor_reserves(0, leader.notice -
                                          (UINT64_C(1) << 32))); /* of the term before */
    assert_true(successor_reserves(leader.notice, 0));
    lead(&restarted, 0, ELECTED_MS);
    replays_on_vote(&restarted, leader.notice, TERM + 1);
    lead(&restarted, TERM + 1, ELECTED_MS);
    assert_true(replays_are_reserved(&restarted, ELECTED_MS));
}

static void a_reservation_passes_to_the_next_leader(void **state)
{
    struct replays leader = {0};

    (void)state;
    lead(&leader, 0, START_MS);
    lead(&leader, TERM, START_MS);
    assert_true(successor_reserves(leader.notice, leader.notice));
}

static void a_confirmation_lasts_as_long_as_its_notice(void **state)
{
    struct replays r = {0};

    (void)state;
    start(&r);
    replays_hold(&r);
    lead(&r, TERM, LATER_MS);
    uint64_t first = r.notice;

    assert_false(replays_are_announced(&r));
    replays_confirm(&r, first);
    replays_release(&r);
    lead(&r, TERM, LATER_MS + REPLAYS_LINGER_MS - 1);
    assert_true(replays_are_announced(&r));
    replays_update(
        &r, (struct replays_now){.term = TERM, .ms = LATER_MS, .transferring = true});
    assert_false(successor_reserves(r.notice, first));
    replays_hold(&r);
    lead(&r, TERM, LATER_MS);
    replays_confirm(&r, first);
    assert_false(replays_are_announced(&r));
    replays_confirm(&r, r.notice);
    lead(&r, TERM + 1, LATER_MS);
    assert_false(replays_are_announced(&r));
}

static void a_single_node_neither_reserves_nor_waits(void **state)
{
    struct replays r = {0};

    (void)state;
    replays_update(&r, (struct replays_now){.ms = START_MS, .alone = true});
    replays_update(&r, (struct replays_now){.term = TERM, .ms = START_MS, .alone = true});
    assert_false(replays_are_reserved(&r, START_MS));
    assert_true(replays_are_announced(&r));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_latest_notice_of_candidate_and_voter_decides),
        cmocka_unit_test(a_missing_notice_counts_as_an_open_transaction),
        cmocka_unit_test(a_reservation_passes_to_the_next_leader),
        cmocka_unit_test(a_confirmation_lasts_as_long_as_its_notice),
        cmocka_unit_test(a_single_node_neither_reserves_nor_waits),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
