/* SPDX-License-Identifier: MIT */
/* What number a data directory goes by when it is used somewhere else (rule A5). */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "core/node/startup/identity.h"

enum { OWN = 0x5eed4a7c, OTHER = 0x1234abcd };

static void a5_who_moves_becomes_an_heir_until_it_moves_again(void **state)
{
    uint64_t there = identity_moved_directory(OWN, OWN, "b:1", false, 1), next;

    (void)state;
    assert_true(raft_is_heir(OWN, there));
    assert_false(
        identity_directory_resembles(OWN, there)); /* that would be taken for it */
    assert_int_equal(identity_moved_directory(there, OWN, "b:1", false, 2), there);
    next = identity_moved_directory(there, OWN, "c:1", false, 2);
    assert_true(raft_is_heir(OWN, next) && next != there);
    next = identity_moved_directory(there, there, "c:1", false,
                                    2); /* it was listed meanwhile */
    assert_true(raft_is_heir(there, next));
}

static void a5_a_copy_stays_one_until_it_is_listed(void **state)
{
    uint64_t there = identity_moved_directory(OWN, OWN, "b:1", true, 1);
    uint64_t same = identity_moved_directory(OWN, OWN, "b:1", false, ~UINT64_C(0));

    (void)state;
    assert_true(raft_is_copy(OWN, there));
    assert_int_equal(identity_moved_directory(there, OWN, "b:1", false, 2), there);
    assert_int_equal(identity_moved_directory(there, OWN, "b:1", true, 2), there);
    assert_true(raft_is_copy(OWN, identity_moved_directory(there, OWN, "c:1", false, 2)));
    assert_false(
        raft_is_copy(there, identity_moved_directory(there, there, "c:1", false, 2)));
    assert_false(raft_is_copy(OWN, same));
    assert_true(raft_is_copy(OWN, identity_moved_directory(same, OWN, "b:1", true, 2)));
}

static void a5_two_copies_at_one_address_are_two(void **state)
{
    uint64_t one = identity_moved_directory(OWN, OWN, "b:1", false, 6);
    uint64_t two = identity_moved_directory(OWN, OWN, "b:1", false, 8);

    (void)state;
    assert_false(raft_same_directory(one, two));
}

static void a5_who_is_no_member_inherits_nothing(void **state)
{
    (void)state;
    assert_int_equal(identity_moved_directory(OWN, OTHER, "b:1", false, 1), OWN);
    assert_int_equal(identity_moved_directory(OWN | 1, 0, "b:1", false, 1), OWN | 1);
}

static void
a7_who_has_no_cluster_belongs_to_the_one_that_lists_its_directory(void **state)
{
    const uint64_t directory = identity_draw_directory(4711, false);

    (void)state;
    assert_int_equal(identity_kinship(0, directory, 7, directory), KIN_TAKES_IN);
    assert_int_equal(identity_kinship(0, directory, 7, directory ^ 1 << 20),
                     KIN_STRANGER);
    assert_int_equal(identity_kinship(0, directory, 7, 0), KIN_STRANGER);
    assert_int_equal(identity_kinship(0, directory, 0, directory), KIN_STRANGER);
}

static void a7_who_has_a_cluster_stays_with_it(void **state)
{
    const uint64_t directory = identity_draw_directory(4711, false);

    (void)state;
    assert_int_equal(identity_kinship(7, directory, 7, 0), KIN_SAME);
    assert_int_equal(identity_kinship(7, directory, 0, 0), KIN_SAME); /* just let in */
    assert_int_equal(identity_kinship(7, directory, 8, directory), KIN_FORMER);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a5_who_moves_becomes_an_heir_until_it_moves_again),
        cmocka_unit_test(a5_a_copy_stays_one_until_it_is_listed),
        cmocka_unit_test(a5_two_copies_at_one_address_are_two),
        cmocka_unit_test(a5_who_is_no_member_inherits_nothing),
        cmocka_unit_test(
            a7_who_has_no_cluster_belongs_to_the_one_that_lists_its_directory),
        cmocka_unit_test(a7_who_has_a_cluster_stays_with_it),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
