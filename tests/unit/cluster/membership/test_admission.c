/* SPDX-License-Identifier: MIT */
/* What a leader does about a request to join, case by case ([membership]; rules
 * A5 and T5). */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

#include <cmocka.h>

#include "core/cluster/membership/admission.h"

static struct raft_config config;

/* Directories: 10 is that of node 1, and so on; OLD held data before it had a number. */
enum { NEW = 90, OLD = 91 };

static void put(const char *id, const char *addr, bool voter, uint64_t directory)
{
    assert_int_equal(raft_config_put(&config, id, addr, voter), ERR_OK);
    assert_true(raft_config_set_directory(&config, id, directory));
}

/* The leader is 1; 2 is a voter, 3 a replica, 5 a voter that an older version listed. */
static int set_up(void **state)
{
    (void)state;
    raft_config_init(&config);
    put("1", "a:1", true, 10);
    put("2", "a:2", true, 20);
    put("3", "a:3", false, 30);
    put("5", "a:5", true, 0);
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    raft_config_fini(&config);
    return 0;
}

enum { MAY_REMOVE = 1, CONFIRMED = 2, AGAIN = 4, HEARD = 8, PROVED = 16, DISMISSED = 32 };

static struct admission_step next(const char *id, const char *addr, bool voter,
                                  uint64_t directory, int flags)
{
    const struct admission_request q = {.id = id,
                                        .addr = addr,
                                        .voter = voter,
                                        .directory = directory,
                                        .again = flags & AGAIN,
                                        .dismissed = flags & DISMISSED,
                                        .proved = flags & PROVED,
                                        .may_remove = flags & MAY_REMOVE,
                                        .confirmed = flags & CONFIRMED,
                                        .heard = flags & HEARD};

    return admission_next(&config, "1", &q);
}

static bool promotes(const char *id, const char *addr, bool voter)
{
    const struct admission_request q = {.id = id, .addr = addr, .voter = voter};

    return admission_needs_promotion(&config, &q);
}

static void a_stranger_is_added(void **state)
{
    (void)state;
    assert_int_equal(next("4", "a:4", true, NEW, MAY_REMOVE).what, ADMISSION_CONFIRM);
    assert_int_equal(next("4", "a:4", true, NEW, CONFIRMED).what, ADMISSION_ADD);
    assert_int_equal(next("4", "a:4", true, 0, 0).what, ADMISSION_ADD); /* POST /join */
    assert_int_equal(next("4", "a:4", false, 0, MAY_REMOVE).what, ADMISSION_ADD);
    assert_int_equal(next("4", "a:4", false, 0, CONFIRMED).what, ADMISSION_ADD);
    assert_int_equal(next("4", "a:4", false, 0, 0).what, ADMISSION_CONFIRM);
}

static void t5_read_only_nodes_leave_room_for_voters(void **state)
{
    char id[20], addr[20];

    (void)state;
    for (int i = 1; i < ADMISSION_READERS_MAX; i++) {
        snprintf(id, sizeof id, "r%d", i);
        snprintf(addr, sizeof addr, "r:%d", i);
        assert_int_equal(next(id, addr, false, NEW, CONFIRMED).what, ADMISSION_ADD);
        put(id, addr, false, NEW);
    }
    assert_int_equal(next("4", "a:4", false, NEW, 0).what, ADMISSION_REFUSE_MANY);
    assert_int_equal(next("r1", "r:1", false, NEW, 0).what, ADMISSION_DONE);
    assert_int_equal(next("4", "a:4", true, NEW, CONFIRMED).what, ADMISSION_ADD);
}

static void a5_an_old_copy_lets_nobody_in_who_knows_later_members(void **state)
{
    struct admission_request q = {
        .id = "4", .addr = "a:4", .directory = NEW, .confirmed = true, .config_index = 7};

    (void)state;
    config.index = 6;
    assert_int_equal(admission_next(&config, "1", &q).what, ADMISSION_REFUSE_AHEAD);
    config.index = 8; /* it was removed */
    assert_int_equal(admission_next(&config, "1", &q).what, ADMISSION_ADD);
    q.forked = true; /* or another has joined the copy */
    assert_int_equal(admission_next(&config, "1", &q).what, ADMISSION_REFUSE_AHEAD);
}

static void a_member_that_is_up_keeps_its_name(void **state)
{
    const int may = MAY_REMOVE | CONFIRMED;

    (void)state;
    assert_int_equal(next("2", "a:9", true, NEW, may | HEARD).what,
                     ADMISSION_REFUSE_TAKEN);
    assert_int_equal(next("2", "a:9", true, NEW, may).what, ADMISSION_REPLACE);
    assert_int_equal(next("2", "a:9", true, 20, may | HEARD).what, ADMISSION_MOVE);
    assert_int_equal(next("2", "a:2", true, NEW, may | HEARD).what, ADMISSION_REPLACE);
}

static void a_member_as_it_is_changes_nothing(void **state)
{
    (void)state;
    assert_int_equal(next("2", "a:2", true, 20, 0).what, ADMISSION_DONE);
    assert_int_equal(next("3", "a:3", false, 30, 0).what, ADMISSION_DONE);
    assert_int_equal(next("2", "a:2", true, 21, 0).what, ADMISSION_DONE); /* recovered */
    assert_false(promotes("2", "a:2", true));
    assert_false(promotes("3", "a:3", false));
}

static void t5_a_member_changes_itself_without_more_rights(void **state)
{
    struct admission_step s = next("2", "a:9", true, 20, PROVED);

    (void)state;
    assert_int_equal(s.what, ADMISSION_MOVE);
    assert_true(s.voter);
    s = next("2", "a:9", false, 20, PROVED);
    assert_int_equal(s.what, ADMISSION_MOVE);
    assert_false(s.voter);
    s = next("3", "a:9", true, 30, PROVED); /* promoted later, when it has caught up */
    assert_int_equal(s.what, ADMISSION_MOVE);
    assert_false(s.voter);
    assert_int_equal(next("2", "a:2", false, 20, PROVED).what, ADMISSION_DEMOTE);
    assert_int_equal(next("3", "a:3", true, 30, 0).what, ADMISSION_DONE);
    assert_true(promotes("3", "a:3", true));
}

static void t5_nobody_changes_another_member_without_the_right(void **state)
{
    struct admission_step s;

    (void)state;
    /* Its name at another address, whoever asks. */
    s = next("2", "a:9", true, NEW, CONFIRMED);
    assert_int_equal(s.what, ADMISSION_REFUSE_RIGHT);
    assert_string_equal(s.id, "2");
    assert_int_equal(next("2", "a:9", true, 0, CONFIRMED).what, ADMISSION_REFUSE_RIGHT);
    /* Its vote. */
    assert_int_equal(next("2", "a:2", false, 0, CONFIRMED).what, ADMISSION_REFUSE_RIGHT);
    assert_int_equal(next("2", "a:2", false, NEW, CONFIRMED).what,
                     ADMISSION_REFUSE_RIGHT);
    /* Its address under another name. */
    s = next("4", "a:2", false, NEW, CONFIRMED);
    assert_int_equal(s.what, ADMISSION_REFUSE_RIGHT);
    assert_string_equal(s.id, "2");
}

/* Every replica has the numbers of all. */
static void t5_the_number_of_a_directory_is_no_proof(void **state)
{
    const uint64_t heir = raft_directory_heir(20, 5);

    (void)state;
    for (int flags = 0; flags <= CONFIRMED; flags += CONFIRMED) {
        assert_int_equal(next("2", "a:9", true, 20, flags).what, ADMISSION_REFUSE_RIGHT);
        assert_int_equal(next("2", "a:2", false, 20, flags).what, ADMISSION_REFUSE_RIGHT);
        assert_int_equal(next("2", "a:2", true, heir, flags).what,
                         ADMISSION_REFUSE_RIGHT);
        assert_int_equal(next("3", "a:9", false, 30, flags).what, ADMISSION_REFUSE_RIGHT);
    }
    assert_int_equal(next("2", "a:9", true, 20, MAY_REMOVE).what, ADMISSION_CONFIRM);
    assert_int_equal(next("2", "a:2", true, heir, PROVED).what, ADMISSION_MOVE);
    /* Nor does who has proved to be a member stand for its successor's directory. */
    assert_int_equal(next("2", "a:9", true, NEW, PROVED).what, ADMISSION_REFUSE_RIGHT);
}

static void t5_the_node_at_the_address_confirms(void **state)
{
    struct admission_step s;

    (void)state;
    assert_int_equal(next("2", "a:9", true, NEW, MAY_REMOVE).what, ADMISSION_CONFIRM);
    s = next("2", "a:9", true, NEW, MAY_REMOVE | CONFIRMED);
    assert_int_equal(s.what, ADMISSION_REPLACE);
    assert_int_equal(next("2", "a:9", true, 0, MAY_REMOVE).what, ADMISSION_CONFIRM);
    s = next("2", "a:9", true, 0, MAY_REMOVE | CONFIRMED);
    assert_int_equal(s.what, ADMISSION_MOVE);
    assert_true(s.voter);
    assert_int_equal(next("2", "a:2", false, 0, MAY_REMOVE).what, ADMISSION_CONFIRM);
    assert_int_equal(next("2", "a:2", false, 0, MAY_REMOVE | CONFIRMED).what,
                     ADMISSION_DEMOTE);
}

static void who_holds_the_address_goes_first(void **state)
{
    struct admission_step s;

    (void)state;
    assert_int_equal(next("4", "a:2", true, NEW, MAY_REMOVE).what, ADMISSION_CONFIRM);
    s = next("4", "a:2", true, NEW, MAY_REMOVE | CONFIRMED);
    assert_int_equal(s.what, ADMISSION_REMOVE);
    assert_string_equal(s.id, "2");
    s = next("3", "a:2", false, 30,
             MAY_REMOVE | CONFIRMED); /* a member takes its place */
    assert_int_equal(s.what, ADMISSION_REMOVE);
    assert_string_equal(s.id, "2");
}

static void a5_a_voter_without_its_disk_starts_from_nothing(void **state)
{
    (void)state;
    /* At its own address: there can be no other any more. */
    assert_int_equal(next("2", "a:2", true, NEW, 0).what, ADMISSION_CONFIRM);
    assert_int_equal(next("2", "a:2", true, NEW, CONFIRMED).what, ADMISSION_REPLACE);
    put("2", "a:2", false, NEW);
    assert_int_equal(next("2", "a:2", true, NEW, 0).what, ADMISSION_DONE);
    assert_true(promotes("2", "a:2", true));
}

static void a5_a_copy_of_a_voter_starts_without_a_vote(void **state)
{
    const uint64_t copy = raft_directory_heir(20, RAFT_DIRECTORY_COPY);
    struct admission_step s = next("2", "a:9", true, copy, PROVED | AGAIN);

    (void)state;
    assert_int_equal(s.what, ADMISSION_MOVE);
    assert_false(s.voter);
    put("2", "a:9", false, copy);
    assert_int_equal(next("2", "a:9", true, copy, PROVED | AGAIN).what, ADMISSION_DONE);
    assert_true(promotes("2", "a:9", true));
}

static void a5_a_member_of_an_older_version_is_known_by_its_address(void **state)
{
    (void)state;
    assert_int_equal(next("5", "a:5", true, OLD, 0).what, ADMISSION_DONE);
    assert_int_equal(next("5", "a:5", true, NEW, 0).what, ADMISSION_CONFIRM);
    assert_int_equal(next("5", "a:9", true, OLD, 0).what, ADMISSION_REFUSE_RIGHT);
    assert_int_equal(next("5", "a:9", true, OLD, MAY_REMOVE | CONFIRMED).what,
                     ADMISSION_REPLACE);
}

static void a_member_that_asks_again_does_not_undo_its_removal(void **state)
{
    const int all = AGAIN | MAY_REMOVE | CONFIRMED;

    (void)state;
    assert_int_equal(next("4", "a:4", true, NEW, all | DISMISSED).what,
                     ADMISSION_REFUSE_GONE);
    assert_int_equal(next("4", "a:4", true, NEW, all).what, ADMISSION_ADD); /* reaped */
    assert_int_equal(next("2", "a:9", true, NEW, all).what, ADMISSION_REFUSE_GONE);
    assert_int_equal(next("2", "a:2", true, NEW, all).what, ADMISSION_REPLACE);
    assert_int_equal(next("2", "a:2", true, 20, all).what, ADMISSION_DONE);
}

static void a_leader_that_asks_itself_is_a_member(void **state)
{
    (void)state;
    assert_int_equal(next("1", "a:1", true, 10, 0).what, ADMISSION_DONE);
    assert_int_equal(next("1", "a:1", false, 10, 0).what, ADMISSION_REFUSE_ID);
    assert_int_equal(next("1", "a:9", true, 10, 0).what, ADMISSION_REFUSE_ID);
}

static void nobody_takes_the_leaders_place(void **state)
{
    const int all = MAY_REMOVE | CONFIRMED;

    (void)state;
    assert_int_equal(next("1", "a:9", true, NEW, all).what, ADMISSION_REFUSE_ID);
    assert_int_equal(next("1", "a:1", true, NEW, all).what, ADMISSION_REFUSE_ID);
    assert_int_equal(next("4", "a:1", true, NEW, all).what, ADMISSION_REFUSE_ADDR);
}

int main(void)
{
#define T(f) cmocka_unit_test_setup_teardown(f, set_up, tear_down)
    const struct CMUnitTest tests[] = {
        T(a_stranger_is_added),
        T(t5_read_only_nodes_leave_room_for_voters),
        T(a5_an_old_copy_lets_nobody_in_who_knows_later_members),
        T(a_member_that_is_up_keeps_its_name),
        T(a_member_as_it_is_changes_nothing),
        T(t5_a_member_changes_itself_without_more_rights),
        T(t5_nobody_changes_another_member_without_the_right),
        T(t5_the_number_of_a_directory_is_no_proof),
        T(t5_the_node_at_the_address_confirms),
        T(who_holds_the_address_goes_first),
        T(a5_a_voter_without_its_disk_starts_from_nothing),
        T(a5_a_copy_of_a_voter_starts_without_a_vote),
        T(a5_a_member_of_an_older_version_is_known_by_its_address),
        T(a_member_that_asks_again_does_not_undo_its_removal),
        T(a_leader_that_asks_itself_is_a_member),
        T(nobody_takes_the_leaders_place),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
