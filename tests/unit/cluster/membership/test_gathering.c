/* SPDX-License-Identifier: MIT */
/* When a group is complete, and that every node makes the same of it. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <poll.h>

#include "core/cluster/membership/gathering.h"
#include "core/cluster/membership/sighting.h"
#include "core/raft/consensus/raft.h"

static struct gathering *make(unsigned expect)
{
    struct gathering *g;

    assert_int_equal(gathering_new(&g, expect, NULL), ERR_OK);
    return g;
}

/* A round in which all of them were told of us; they belong to no cluster. */
static void tell(struct gathering *g, const char *ids)
{
    gathering_next_round(g);
    for (; *ids; ids++) gathering_met(g, (const char[]){*ids, 0}, 0, true);
}

static bool readable(struct gathering *g)
{
    struct pollfd fd = {.fd = gathering_fd(g), .events = POLLIN};

    return poll(&fd, 1, 0) == 1;
}

static void it_is_complete_with_as_many_ids_as_expected(void **state)
{
    struct gathering *g = make(2);
    struct raft_config c;

    (void)state;
    assert_true(gathering_add(g, "b", "h:2", 2, 0));
    assert_true(gathering_add(g, "b", "h:2", 2, 0));
    assert_int_equal(gathering_count(g), 1);
    assert_int_equal(gathering_config(g, &c, NULL), ERR_NOT_FOUND);
    assert_false(readable(g));
    assert_true(gathering_add(g, "a", "h:1", 2, 0));
    assert_true(readable(g));
    tell(g, "ab");
    assert_int_equal(gathering_config(g, &c, NULL), ERR_OK);
    assert_int_equal(c.n, 2);
    assert_string_equal(c.members[0].id, "a");
    assert_true(c.members[0].voter && c.members[1].voter);
    raft_config_fini(&c);
    gathering_free(g);
}

static void the_order_of_arrival_does_not_matter(void **state)
{
    static const char *const ids[] = {"c", "a", "d", "b"};
    struct gathering *g = make(3), *h = make(3);
    struct raft_config c, d;

    (void)state;
    for (size_t i = 0; i < 4; i++) {
        assert_true(gathering_add(g, ids[i], ids[i], 2, 0));
        assert_true(gathering_add(h, ids[3 - i], ids[3 - i], 2, 0));
    }
    tell(g, "abc"); /* the fourth is not needed */
    tell(h, "abc");
    assert_int_equal(gathering_config(g, &c, NULL), ERR_OK);
    assert_int_equal(gathering_config(h, &d, NULL), ERR_OK);
    assert_int_equal(c.n, 3);
    assert_string_equal(c.members[2].id, "c");
    assert_int_equal(gathering_cluster_id(&c), gathering_cluster_id(&d));
    c.members[2].addr[0] = 'x';
    assert_int_not_equal(gathering_cluster_id(&c), gathering_cluster_id(&d));
    c.n = 2;
    assert_int_not_equal(gathering_cluster_id(&c), gathering_cluster_id(&d));
    raft_config_fini(&c);
    raft_config_fini(&d);
    gathering_free(g);
    gathering_free(h);
}

static void who_has_a_cluster_is_not_counted_for_another(void **state)
{
    struct gathering *g = make(2);
    struct raft_config c;
    struct why why;
    uint64_t id;

    (void)state;
    assert_true(gathering_add(g, "a", "h:1", 2, 0));
    assert_true(gathering_add(g, "b", "h:2", 2, 0));
    tell(g, "ab");
    assert_int_equal(gathering_config(g, &c, NULL), ERR_OK);
    id = gathering_cluster_id(&c);
    raft_config_fini(&c);
    gathering_met(g, "b", id + 1, true);
    assert_int_equal(gathering_config(g, &c, &why), ERR_EXISTS);
    gathering_met(g, "b", id, true); /* it was quicker than we are, with the same set */
    assert_int_equal(gathering_config(g, &c, NULL), ERR_OK);
    raft_config_fini(&c);
    assert_true(gathering_add(g, "a", "h:1", 2, 7));
    assert_int_equal(gathering_config(g, &c, NULL), ERR_EXISTS);
    gathering_free(g);
}

static void a5_who_comes_back_without_its_disk_is_another(void **state)
{
    struct gathering *g = make(2);
    struct raft_config c, d;

    (void)state;
    assert_true(gathering_add(g, "a", "h:1", 10, 0));
    assert_true(gathering_add(g, "b", "h:2", 20, 0));
    tell(g, "ab");
    assert_int_equal(gathering_config(g, &c, NULL), ERR_OK);
    assert_int_equal(raft_config_find(&c, "b")->directory, 20);
    assert_true(gathering_add(g, "b", "h:2", 30, 0));
    assert_int_equal(gathering_config(g, &d, NULL), ERR_OK);
    assert_int_equal(raft_config_find(&d, "b")->directory, 30);
    assert_int_not_equal(gathering_cluster_id(&c), gathering_cluster_id(&d));
    raft_config_fini(&c);
    raft_config_fini(&d);
    gathering_free(g);
}

static void nothing_is_founded_with_who_was_not_told(void **state)
{
    struct gathering *g = make(2);
    struct raft_config c;

    (void)state;
    assert_true(gathering_add(g, "a", "h:1", 10, 0));
    assert_true(gathering_add(g, "b", "h:2", 20, 0));
    assert_int_equal(gathering_config(g, &c, NULL), ERR_NOT_READY);
    tell(g, "a");
    gathering_met(g, "b", 0, false); /* it is there, but has not taken it */
    assert_int_equal(gathering_config(g, &c, NULL), ERR_NOT_READY);
    tell(g, "ba");
    assert_int_equal(gathering_config(g, &c, NULL), ERR_OK);
    raft_config_fini(&c);
    gathering_free(g);
}

static void nobody_is_added_once_it_is_closed(void **state)
{
    struct gathering *g = make(1);

    (void)state;
    assert_true(gathering_open(g));
    gathering_close(g);
    assert_false(gathering_open(g));
    assert_true(gathering_add(g, "a", "h:1", 2, 0));
    assert_int_equal(gathering_count(g), 0);
    gathering_free(g);
}

static void one_cluster_at_a_time_gets_the_promise(void **state)
{
    struct gathering *g = make(3);

    (void)state;
    assert_int_equal(gathering_promise(g, "a", 7, 1000, NULL), ERR_OK);
    assert_int_equal(gathering_promise(g, "b", 7, 1000, NULL), ERR_OK);
    assert_int_equal(gathering_promise(g, "c", 8, 1000, NULL), ERR_CONFLICT);
    assert_int_equal(gathering_promise(g, "a", 0, 1000, NULL), ERR_OK);
    assert_int_equal(gathering_promise(g, "c", 8, 1000, NULL), ERR_CONFLICT);
    assert_int_equal(gathering_promise(g, "c", 8, 1000 + GATHERING_PROMISE_MS, NULL),
                     ERR_OK);
    gathering_met(g, "c", 8, true); /* what is founded stays, however long it is silent */
    assert_int_equal(gathering_promise(g, "a", 7, 9 * GATHERING_PROMISE_MS, NULL),
                     ERR_CONFLICT);
    gathering_free(g);
}

static void all_must_promise_in_one_round_unless_it_is_founded(void **state)
{
    struct gathering *g = make(2);
    struct raft_config c;
    uint64_t id;

    (void)state;
    assert_true(gathering_add(g, "a", "h:1", 2, 0));
    assert_true(gathering_add(g, "b", "h:2", 2, 0));
    tell(g, "ab");
    assert_int_equal(gathering_config(g, &c, NULL), ERR_OK);
    id = gathering_cluster_id(&c);
    gathering_promised(g, "a", id);
    gathering_promised(g, "b", id + 1);
    gathering_promised(g, "c", id);
    assert_false(gathering_agreed(g, &c));
    gathering_promised(g, "b", id);
    assert_true(gathering_agreed(g, &c));
    gathering_next_round(g);
    assert_false(gathering_agreed(g, &c) || gathering_founded(g, &c));
    raft_config_fini(&c);
    gathering_met(g, "b", id, false);
    assert_int_equal(gathering_config(g, &c, NULL), ERR_OK);
    assert_true(gathering_founded(g, &c));
    raft_config_fini(&c);
    gathering_free(g);
}

static void addresses_count_for_a_while_and_once_for_both_families(void **state)
{
    static const struct discover_found four = {.n = 2, .at = {"1.1.1.1:1", "1.1.1.2:1"}};
    static const struct discover_found six = {.n = 2, .at = {"[::1]:1", "[::2]:1"}};
    static struct sightings s;
    size_t nodes, unreached;

    (void)state;
    assert_true(sighting_update(&s, &four, 0, 10));
    assert_true(sighting_update(&s, &six, 5, 10));
    assert_false(sighting_update(&s, NULL, 10, 10));
    s.all[0].reached = s.all[1].reached = true;
    sighting_count(&s, &nodes, &unreached);
    assert_true(nodes == 2 && unreached == 0);
    s.all[2].reached = true;
    sighting_count(&s, &nodes, &unreached);
    assert_true(nodes == 2 && unreached == 1);
    assert_true(sighting_update(&s, &six, 11, 10));
    assert_int_equal(s.n, 2);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(one_cluster_at_a_time_gets_the_promise),
        cmocka_unit_test(all_must_promise_in_one_round_unless_it_is_founded),
        cmocka_unit_test(addresses_count_for_a_while_and_once_for_both_families),
        cmocka_unit_test(it_is_complete_with_as_many_ids_as_expected),
        cmocka_unit_test(the_order_of_arrival_does_not_matter),
        cmocka_unit_test(who_has_a_cluster_is_not_counted_for_another),
        cmocka_unit_test(a5_who_comes_back_without_its_disk_is_another),
        cmocka_unit_test(nothing_is_founded_with_who_was_not_told),
        cmocka_unit_test(nobody_is_added_once_it_is_closed),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
