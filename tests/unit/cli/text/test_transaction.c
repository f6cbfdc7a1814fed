/* SPDX-License-Identifier: MIT */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "cli/text/transaction.h"

/* Each statement's turn as a letter. */
static const char *turns(const char *const *statements)
{
    static char out[16];
    struct transaction t = {};
    size_t n = 0;

    for (; *statements; statements++) {
        out[n++] = "-bncr"[transaction_turn(&t, *statements)];
        assert_true(transaction_note(&t, *statements));
    }
    out[n] = '\0';
    transaction_clear(&t);
    return out;
}

#define TURNS(...) turns((const char *const[]){__VA_ARGS__, NULL})

static void begin_opens_a_transaction_until_commit_or_rollback(void **state)
{
    (void)state;
    assert_string_equal(TURNS("A", "BEGIN;", "A", "COMMIT;", "COMMIT;"), "-b-c-");
    assert_string_equal(TURNS("/* x */ begin exclusive -- y", "End Transaction"), "bc");
    assert_string_equal(TURNS("BEGIN", "BEGIN", "ROLLBACK TRANSACTION;", "BEGIN"),
                        "bnrb");
    assert_string_equal(TURNS("COMMIT", "ROLLBACK", "RELEASE a", "BEGINNING"), "----");
}

static void the_outermost_savepoint_ends_with_its_release(void **state)
{
    (void)state;
    assert_string_equal(TURNS("SAVEPOINT a", "A", "RELEASE SAVEPOINT \"A\";"), "b-c");
    assert_string_equal(TURNS("SAVEPOINT a", "SAVEPOINT a", "RELEASE a", "RELEASE a"),
                        "b--c");
    assert_string_equal(TURNS("SAVEPOINT a", "SAVEPOINT b", "SAVEPOINT a",
                              "ROLLBACK TO b", "RELEASE x", "RELEASE a"),
                        "b----c");
    assert_string_equal(TURNS("BEGIN", "SAVEPOINT a", "RELEASE a", "COMMIT"), "b--c");
}

static void row_locks_and_isolation_levels_are_not_plain(void **state)
{
    (void)state;
    assert_true(transaction_is_plain("BEGIN IMMEDIATE;"));
    assert_true(transaction_is_plain("SAVEPOINT locking;"));
    assert_false(transaction_is_plain("begin locking;"));
    assert_false(transaction_is_plain("BEGIN ISOLATION LEVEL READ COMMITTED;"));
}

static void only_what_sqlite_takes_is_known(void **state)
{
    static const char *const KNOWN[] = {"BEGIN IMMEDIATE TRANSACTION mig;",
                                        "END TRANSACTION 'x'",
                                        "SAVEPOINT savepoint",
                                        "RELEASE \"a\"\"b\"; -- c",
                                        "ROLLBACK TRANSACTION x TO SAVEPOINT [s]",
                                        "BEGIN ISOLATION LEVEL READ COMMITTED;",
                                        "SELECT nonsense ("};
    static const char *const UNKNOWN[] = {"BEGIN IMEDIATE",    "COMMIT now",
                                          "ROLLBACK s",        "ROLLBACK SAVEPOINT s",
                                          "ROLLBACK TO;",      "ROLLBACK TRANSACTION ALL",
                                          "END TRANSACTION 1", "SAVEPOINT SAVEPOINT s",
                                          "RELEASE SAVEPOINT", "RELEASE 'a''",
                                          "COMMIT TO s"};

    (void)state;
    for (size_t i = 0; i < sizeof KNOWN / sizeof *KNOWN; i++)
        if (!transaction_is_known(KNOWN[i])) fail_msg("%s", KNOWN[i]);
    for (size_t i = 0; i < sizeof UNKNOWN / sizeof *UNKNOWN; i++)
        if (transaction_is_known(UNKNOWN[i])) fail_msg("%s", UNKNOWN[i]);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(begin_opens_a_transaction_until_commit_or_rollback),
        cmocka_unit_test(the_outermost_savepoint_ends_with_its_release),
        cmocka_unit_test(only_what_sqlite_takes_is_known),
        cmocka_unit_test(row_locks_and_isolation_levels_are_not_plain),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
