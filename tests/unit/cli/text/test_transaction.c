/* SPDX-License-Identifier: MIT */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <stdio.h>
#include <string.h>

#include "cli/text/transaction.h"

/* Each statement's turn as a letter, then what was gathered: "b t c: X|Y" */
static const char *gather(const char *const *statements)
{
    static const char LETTERS[] = {'-', 'b', 't', 'n', 'c', 'r'};
    static char out[512];
    struct transaction t;
    size_t n = 0;

    transaction_init(&t);
    for (; *statements; statements++) {
        enum transaction_turn turn;
        assert_int_equal(transaction_take(&t, *statements, &turn, NULL), ERR_OK);
        out[n++] = LETTERS[turn];
    }
    out[n++] = ':';
    out[n] = '\0';
    for (size_t i = 0; i < t.n; i++)
        n += (size_t)snprintf(out + n, sizeof(out) - n, "%s%s", i ? "|" : "",
                              t.statements[i]);
    transaction_clear(&t);
    return out;
}

#define GATHER(...) gather((const char *const[]){__VA_ARGS__, NULL})

static void all_between_begin_and_commit_is_gathered(void **state)
{
    (void)state;
    assert_string_equal(GATHER("A", "BEGIN;", "A", "B", "COMMIT;"), "-bttc:A|B");
    assert_string_equal(GATHER("/* x */ begin exclusive -- y", "A", "End Transaction"),
                        "btc:A");
    assert_string_equal(GATHER("BEGIN", "A", "BEGIN", "ROLLBACK TRANSACTION;"), "btnr:A");
    assert_string_equal(GATHER("COMMIT", "ROLLBACK", "RELEASE a", "BEGINNING"), "----:");
}

static void the_outermost_savepoint_ends_with_its_release(void **state)
{
    (void)state;
    assert_string_equal(GATHER("SAVEPOINT a", "A", "RELEASE SAVEPOINT \"A\";"),
                        "btc:SAVEPOINT a|A");
    assert_string_equal(GATHER("SAVEPOINT a", "SAVEPOINT a", "RELEASE a", "RELEASE a"),
                        "bttc:SAVEPOINT a|SAVEPOINT a|RELEASE a");
    assert_string_equal(
        GATHER("SAVEPOINT a", "SAVEPOINT b", "ROLLBACK TO a", "RELEASE b"),
        "bttt:SAVEPOINT a|SAVEPOINT b|ROLLBACK TO a|RELEASE b");
    assert_string_equal(GATHER("BEGIN", "SAVEPOINT a", "RELEASE a", "COMMIT"),
                        "bttc:SAVEPOINT a|RELEASE a");
}

static void only_what_sqlite_takes_is_known(void **state)
{
    static const char *const KNOWN[] = {"BEGIN IMMEDIATE TRANSACTION mig;",
                                        "END TRANSACTION 'x'",
                                        "SAVEPOINT savepoint",
                                        "RELEASE \"a\"\"b\"; -- c",
                                        "ROLLBACK TRANSACTION x TO SAVEPOINT [s]",
                                        "SELECT nonsense ("};
    static const char *const UNKNOWN[] = {
        "BEGIN IMEDIATE",    "COMMIT now",
        "ROLLBACK s",        "ROLLBACK SAVEPOINT s",
        "ROLLBACK TO;",      "ROLLBACK TRANSACTION ALL",
        "END TRANSACTION 1", "SAVEPOINT SAVEPOINT s",
        "RELEASE SAVEPOINT", "RELEASE 'a''",
        "COMMIT TO s",       "RELEASE \"the script's\""};

    (void)state;
    for (size_t i = 0; i < sizeof KNOWN / sizeof *KNOWN; i++)
        if (!transaction_is_known(KNOWN[i])) fail_msg("%s", KNOWN[i]);
    for (size_t i = 0; i < sizeof UNKNOWN / sizeof *UNKNOWN; i++)
        if (transaction_is_known(UNKNOWN[i])) fail_msg("%s", UNKNOWN[i]);
}

static void what_could_not_be_committed_can_be_said_again(void **state)
{
    enum transaction_turn turn;
    struct transaction t;

    (void)state;
    assert_string_equal(GATHER("SAVEPOINT a", "A", "RELEASE a", "B", "RELEASE a"),
                        "btctc:SAVEPOINT a|A|B");
    assert_string_equal(GATHER("BEGIN", "A", "COMMIT", "B", "COMMIT"), "btctc:A|B");
    transaction_init(&t);
    for (int i = 0; i < 4; i++)
        assert_int_equal(transaction_take(&t, (const char *[]){"BEGIN", "A", "B", "C"}[i],
                                          &turn, NULL),
                         ERR_OK);
    transaction_leave_out_last(&t);
    assert_int_equal(transaction_take(&t, "D", &turn, NULL), ERR_OK);
    assert_int_equal(t.n, 3);
    for (int i = 0; i < 3; i++)
        assert_string_equal(t.statements[i], ((const char *[]){"A", "B", "D"})[i]);
    transaction_clear(&t);
}

static void an_undone_transaction_is_a_savepoint(void **state)
{
    enum transaction_turn turn;
    struct transaction t;

    (void)state;
    transaction_init(&t);
    assert_int_equal(transaction_take(&t, "BEGIN", &turn, NULL), ERR_OK);
    assert_int_equal(transaction_take(&t, "A", &turn, NULL), ERR_OK);
    assert_int_equal(transaction_undo_at_end(&t, NULL), ERR_OK);
    assert_int_equal(t.n, 4);
    assert_string_equal(t.statements[0], "SAVEPOINT \"the shell's\"");
    assert_string_equal(t.statements[1], "A");
    assert_string_equal(t.statements[2], "ROLLBACK TO \"the shell's\"");
    transaction_clear(&t);
}

static void what_ends_with_a_request_ties_statements(void **state)
{
    static const struct {
        const char *sql;
        enum transaction_ties ties;
    } CASES[] = {
        {"CREATE TEMP TABLE k(a)", TRANSACTION_TEMPORARY},
        {"/* x */ create temporary trigger r", TRANSACTION_TEMPORARY},
        {"CREATE TABLE IF NOT EXISTS \"temp\".k(a)", TRANSACTION_TEMPORARY},
        {"ATTACH ':memory:' AS m", TRANSACTION_TEMPORARY},
        {"CREATE TABLE temp(a)", TRANSACTION_FREE},
        {"INSERT INTO s SELECT 1 WHERE changes ()=0", TRANSACTION_COUNTS},
        {"SELECT last_insert_rowid(), total_changes()", TRANSACTION_COUNTS},
        {"INSERT INTO s VALUES(last_insert_rowid())", TRANSACTION_NUMBERS},
        {"SELECT changes, 'changes()' FROM changes", TRANSACTION_FREE},
        {"INSERT INTO changes(what) VALUES('one')", TRANSACTION_FREE},
        {"CREATE TRIGGER r AFTER INSERT ON t BEGIN SELECT changes(); END",
         TRANSACTION_FREE},
        {"CREATE VIEW v AS SELECT changes()", TRANSACTION_FREE},
        {"CREATE TABLE IF NOT EXISTS main.r AS SELECT changes()", TRANSACTION_COUNTS},
        {"CREATE TABLE r AS SELECT last_insert_rowid()", TRANSACTION_NUMBERS},
        {"INSERT INTO s SELECT \"changes\"(), [last_insert_rowid]()", TRANSACTION_COUNTS},
    };

    (void)state;
    for (size_t i = 0; i < sizeof(CASES) / sizeof(CASES[0]); i++)
        if (transaction_ties(CASES[i].sql) != CASES[i].ties) fail_msg("%s", CASES[i].sql);
}

static void transactions_in_an_implied_one_are_savepoints(void **state)
{
    static const char *const SAID[] = {
        "BEGIN",       "A",           "COMMIT;",   "BEGIN",     "BEGIN",       "ROLLBACK",
        "SAVEPOINT s", "SAVEPOINT s", "RELEASE s", "RELEASE s", "SAVEPOINT s", "COMMIT"};
    static const char *const KEPT[] = {"SAVEPOINT \"the script's\"",
                                       "A",
                                       "RELEASE \"the script's\"",
                                       "SAVEPOINT \"the script's\"",
                                       "ROLLBACK TO \"the script's\"",
                                       "RELEASE \"the script's\"",
                                       "SAVEPOINT \"the script's\"",
                                       "SAVEPOINT s",
                                       "SAVEPOINT s",
                                       "RELEASE s",
                                       "RELEASE \"the script's\"",
                                       "SAVEPOINT \"the script's\"",
                                       "SAVEPOINT s",
                                       "RELEASE \"the script's\""};
    enum transaction_turn turn;
    struct transaction t;
    struct why why;

    (void)state;
    transaction_init(&t);
    transaction_imply(&t);
    for (int i = 0; i < 12; i++) {
        assert_int_equal(transaction_take(&t, SAID[i], &turn, NULL), ERR_OK);
        assert_int_equal(turn, i == 4 ? TRANSACTION_NESTED : TRANSACTION_TAKEN);
    }
    assert_int_equal(t.n, 14);
    for (int i = 0; i < 14; i++) assert_string_equal(t.statements[i], KEPT[i]);
    assert_int_equal(transaction_take(&t, "COMMIT", &turn, &why), ERR_INVALID);
    assert_string_equal(why.text, "cannot commit - no transaction is active");
    transaction_clear(&t);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(all_between_begin_and_commit_is_gathered),
        cmocka_unit_test(the_outermost_savepoint_ends_with_its_release),
        cmocka_unit_test(only_what_sqlite_takes_is_known),
        cmocka_unit_test(what_could_not_be_committed_can_be_said_again),
        cmocka_unit_test(an_undone_transaction_is_a_savepoint),
        cmocka_unit_test(what_ends_with_a_request_ties_statements),
        cmocka_unit_test(transactions_in_an_implied_one_are_savepoints),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
