/* SPDX-License-Identifier: MIT */
/* The admission table and the published facts, without a node or threads. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "core/base/clock.h"
#include "core/node/state/state.h"
#include "core/raft/consensus/raft.h"

static uint64_t applied;
static bool disk_full;

static uint64_t applied_index(void *host)
{
    (void)host;
    return applied;
}

static bool disk_is_full(void *host, struct why *why)
{
    (void)host;
    if (disk_full) (void)why_set(why, ERR_NO_SPACE, "full");
    return disk_full;
}

static const struct node_facts leading = {
    .leader = true, .has_leader = true, .caught_up = true, .last_index = 9};
static const struct node_facts following = {
    .has_leader = true, .last_index = 9, .leader_commit = 5, .leader_commit_ms = 1};

static void list_as(struct node_state *s, bool voter)
{
    struct raft_member me = {.id = "1", .voter = voter};

    state_publish_members(s, &(struct raft_config){.members = &me, .n = 1}, "1", "");
}

static struct node_state *open_state(const struct node_facts *facts)
{
    const struct state_options o = {.id = "1",
                                    .clock = clock_real(),
                                    .wants_vote = true,
                                    .applied_index = applied_index,
                                    .disk_is_full = disk_is_full};
    struct node_state *s;

    applied = 5;
    disk_full = false;
    assert_int_equal(state_new(&s, &o, NULL), ERR_OK);
    assert_true(state_holds(s, NODE_CLOSED));
    state_clear(s, NODE_CLOSED);
    state_publish(s, facts);
    list_as(s, true);
    return s;
}

/* One character per access, in the order of enum node_access: x if it is refused. */
static void expect_refused(struct node_state *s, const char *expected)
{
    char found[NODE_ACCESSES + 1] = "";

    for (enum node_access a = 0; a < NODE_ACCESSES; a++) {
        struct why why = {0};
        enum err e = state_admit(s, a, &why);

        assert_int_equal(e, why.code);
        assert_int_equal(e != ERR_OK, why.text[0] != '\0');
        found[a] = e ? 'x' : '.';
    }
    assert_string_equal(found, expected);
}

static void each_stored_condition_refuses_its_accesses(void **state)
{
    static const char *const refused[] = {
        [NODE_CLOSED] = "xxx.......xx.xxx.",   [NODE_FAILED] = ".................",
        [NODE_DISOWNED] = ".xxxx.xx.....xxxx", [NODE_UNSOUND] = "...xx.xx..x.x..xx",
        [NODE_ON_TRIAL] = "........x........", [NODE_JOINING] = "....x.x...x.....x",
        [NODE_RESTORING] = ".....xx..x.x.x..x"};
    struct node_state *s = open_state(&leading);

    (void)state;
    for (enum node_condition c = NODE_CLOSED; c <= NODE_RESTORING; c++) {
        state_set(s, c, "a reason");
        expect_refused(s, refused[c]);
        state_clear(s, c);
        expect_refused(s, ".................");
    }
    state_free(s);
}

static void readiness_reports_the_first_of_its_obstacles(void **state)
{
    struct node_facts f = following;
    struct node_state *s = open_state(&f);

    (void)state;
    expect_refused(s, "..x..x.....x.xx..");
    list_as(s, false);
    assert_int_equal(state_obstacle(s, ACCESS_READY), NODE_AWAITING_VOTE);
    applied = 4;
    assert_int_equal(state_obstacle(s, ACCESS_READY), NODE_CATCHING_UP);
    state_set(s, NODE_RESTORING, NULL);
    assert_int_equal(state_obstacle(s, ACCESS_READY), NODE_RESTORING);
    f.turned_away = true;
    state_publish(s, &f);
    assert_int_equal(state_obstacle(s, ACCESS_READY), NODE_TURNED_AWAY);
    disk_full = true;
    assert_int_equal(state_admit(s, ACCESS_READY, NULL), ERR_NO_SPACE);
    state_set(s, NODE_UNSOUND, "a reason");
    assert_int_equal(state_obstacle(s, ACCESS_READY), NODE_UNSOUND);
    state_free(s);
}

static void startup_conditions_end_without_a_publish_and_stay_ended(void **state)
{
    struct node_state *s = open_state(&following);

    (void)state;
    applied = 4;
    state_set(s, NODE_LOST_ENTRIES, NULL);
    state_set_unfilled(s, 20);
    assert_int_equal(state_obstacle(s, ACCESS_READ_NONE), NODE_LOST_ENTRIES);
    applied = 5;
    assert_int_equal(state_obstacle(s, ACCESS_READ_NONE), NODE_UNFILLED);
    applied = 9; /* the leader has truncated the rest */
    assert_int_equal(state_obstacle(s, ACCESS_READ_NONE), NODE_OK);
    applied = 0;
    assert_int_equal(state_obstacle(s, ACCESS_READ_NONE), NODE_OK);
    state_free(s);
}

static void ending_the_lease_keeps_the_other_facts(void **state)
{
    struct node_facts f = {.term = 7, .lease_end_ms = 100, .leader = true};
    struct node_state *s = open_state(&f);

    (void)state;
    state_end_lease(s);
    state_read(s, &f);
    assert_int_equal(f.lease_end_ms, 0);
    assert_int_equal(f.term, 7);
    assert_true(f.leader);
    state_free(s);
}

static void heartbeats_do_not_refresh_a_node_that_is_turned_away(void **state)
{
    struct node_facts f = following;

    (void)state;
    f.in_touch_ms = 1;
    struct node_state *s = open_state(&f);

    f.turned_away = true;
    f.in_touch_ms = f.leader_commit_ms = 2;
    state_publish(s, &f);
    state_read(s, &f);
    assert_int_equal(f.in_touch_ms, 1);
    assert_int_equal(state_data_ms(s), 1);
    state_free(s);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(each_stored_condition_refuses_its_accesses),
        cmocka_unit_test(readiness_reports_the_first_of_its_obstacles),
        cmocka_unit_test(startup_conditions_end_without_a_publish_and_stay_ended),
        cmocka_unit_test(ending_the_lease_keeps_the_other_facts),
        cmocka_unit_test(heartbeats_do_not_refresh_a_node_that_is_turned_away),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
