/* SPDX-License-Identifier: MIT */
/* When a leader hands over, and to which of the voters "a" and "b". */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "core/node/duties/apply_backlog.h"
#include "core/node/duties/handover.h"

struct world {
    struct handover h;
    struct handover_facts f;
    struct handover_voter v[2];
    struct handover_choice choice;
    uint64_t pace; /* entries that the leader applies in a step */
};

static void begin(struct world *w)
{
    *w = (struct world){.f = {.now_ms = 1000,
                              .term = 2,
                              .sqlite = 5,
                              .settled = true,
                              .caught_up = true,
                              .quorum = 2,
                              .voters = w->v,
                              .n_voters = 2},
                        .pace = 1};
    for (int i = 0; i < 2; i++)
        w->v[i] = (struct handover_voter){.sqlite = 5,
                                          .peer = {.id = i ? "b" : "a",
                                                   .answers = true,
                                                   .current = true,
                                                   .fitness.applied = 100000}};
}

/* The successor that is chosen within this time, or "". */
static const char *within(struct world *w, uint64_t ms)
{
    for (const uint64_t end = w->f.now_ms + ms; w->f.now_ms <= end; w->f.now_ms += 100) {
        w->v[0].peer.last_contact_ms = w->v[1].peer.last_contact_ms = w->f.now_ms;
        w->f.fitness.applied += w->pace;
        w->choice = handover_decide(&w->h, &w->f);
        if (w->choice.to) return w->choice.to->peer.id;
    }
    return "";
}

static void a_backlog_moves_leadership_only_to_a_voter_that_would_keep_it(void **state)
{
    (void)state;
    for (int flaw = 0; flaw < 7; flaw++) {
        struct world w;
        struct raft_fitness *a = &w.v[0].peer.fitness;

        begin(&w);
        w.f.fitness.backlog_ms = w.v[1].peer.fitness.backlog_ms = 9000;
        w.v[0].full = flaw == 1;
        w.v[0].sqlite += flaw == 2;
        a->sync_ms = flaw == 3 ? 800 : 0;
        a->health = flaw == 4 ? RAFT_HELD_DOWN : RAFT_FIT;
        if (flaw == 5) a->applied = 0;
        w.f.busy_reading = flaw == 6;
        assert_string_equal(within(&w, 1000), "");
        assert_string_equal(within(&w, 9000), flaw ? "" : "a");
        assert_false(w.choice.urgent || w.choice.overdue);
    }
}

static void one_long_write_moves_only_a_leader_that_serves_nothing(void **state)
{
    struct world w;

    (void)state;
    begin(&w);
    w.pace = 0;
    w.f.fitness.backlog_ms = 9000;
    assert_string_equal(within(&w, 60000), "");
    w.f.term++;
    w.f.caught_up = false;
    assert_string_equal(within(&w, 300), "a");
}

static void no_cause_chooses_a_voter_that_lags_over_one_that_does_not(void **state)
{
    (void)state;
    for (int cause = HANDOVER_REPAIR; cause < HANDOVER_CAUSES; cause++) {
        struct world w;

        begin(&w);
        w.f.fitness.applied = 100;
        w.v[0].peer.fitness =
            (struct raft_fitness){.priority = 2, .backlog_ms = 40000, .applied = 1};
        w.f.needs_repair = cause == HANDOVER_REPAIR;
        w.f.storage_fails = cause == HANDOVER_STORAGE;
        w.f.sqlite += cause == HANDOVER_OLDER_SQLITE;
        w.f.fitness.backlog_ms = cause == HANDOVER_BACKLOG ? 5000 : 0;
        if (cause == HANDOVER_SLOW_DISK)
            w.f.disk = (struct raft_disk){.sync_ms = 800, .lagging_syncs = 3};
        w.v[1].peer.fitness.priority = cause == HANDOVER_PRIORITY;
        assert_string_equal(within(&w, 5000), "b");
        assert_int_equal(w.choice.cause, cause);
    }
}

static void a_full_leader_needs_a_quorum_and_tries_voters_in_turn(void **state)
{
    struct world w;

    (void)state;
    begin(&w);
    w.f.storage_fails = w.v[1].full = true;
    assert_string_equal(within(&w, 5000), "");
    w.v[1].full = false;
    assert_string_equal(within(&w, 0), "a");
    handover_begun(&w.h, &w.choice, w.f.now_ms);
    assert_string_equal(within(&w, 1000), "");
    assert_string_equal(within(&w, 1000), "b");
    w.f.term++;
    assert_string_equal(within(&w, 50000), "");
}

static void the_backlog_is_the_time_for_the_remaining_entries(void **state)
{
    struct apply_backlog b = {0};

    (void)state;
    assert_int_equal(apply_backlog_sample(&b, 0, 5000, 100), 0);
    assert_int_equal(apply_backlog_sample(&b, 5000, 5102, 200), 0);
    assert_int_equal(apply_backlog_sample(&b, 5002, 5102, 300), 5000);
    assert_int_equal(apply_backlog_sample(&b, 5002, 5102, 9300), 9000);
    assert_int_equal(apply_backlog_sample(&b, 5102, 5200, 9400), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_backlog_moves_leadership_only_to_a_voter_that_would_keep_it),
        cmocka_unit_test(one_long_write_moves_only_a_leader_that_serves_nothing),
        cmocka_unit_test(no_cause_chooses_a_voter_that_lags_over_one_that_does_not),
        cmocka_unit_test(a_full_leader_needs_a_quorum_and_tries_voters_in_turn),
        cmocka_unit_test(the_backlog_is_the_time_for_the_remaining_entries),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
