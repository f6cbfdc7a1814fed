/* SPDX-License-Identifier: MIT */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "cli/text/past.h"

static enum transaction_ties ties(const char *before, const char *sql)
{
    struct transaction none;
    enum transaction_ties found;
    char *made = strdup(before);
    struct past p;

    transaction_init(&none);
    past_init(&p);
    past_add(&p, &made, 1);
    found = past_ties(&p, &none, sql);
    past_fini(&p);
    free(made);
    return found;
}

static void what_was_temporary_is_known_by_its_name(void **state)
{
    static const char *const MADE[] = {
        "CREATE TEMP TABLE k(a);",
        "create temporary table if not exists \"K\" AS SELECT 1",
        "CREATE TABLE temp.k(a)",
        "CREATE TEMP VIEW k AS SELECT 1",
        "CREATE VIRTUAL TABLE m.k USING f",
        "ATTACH DATABASE ':memory:' AS k;"};

    (void)state;
    for (size_t i = 0; i < sizeof MADE / sizeof *MADE; i++) {
        assert_int_equal(ties(MADE[i], "DELETE FROM [k]"), TRANSACTION_TEMPORARY);
        assert_int_equal(ties(MADE[i], "DELETE FROM main.k"), TRANSACTION_FREE);
        assert_int_equal(ties(MADE[i], "DELETE FROM kk"), TRANSACTION_FREE);
    }
    assert_int_equal(ties("CREATE TABLE k(a)", "DELETE FROM k"), TRANSACTION_FREE);
    assert_int_equal(ties("CREATE TABLE main.k(a)", "DELETE FROM k"), TRANSACTION_FREE);
}

static void behind_a_temporary_trigger_no_write_is_as_it_was_meant(void **state)
{
    char trigger[] = "CREATE TEMP TRIGGER r AFTER DELETE ON k BEGIN SELECT 1; END";

    (void)state;
    assert_int_equal(ties(trigger, "DELETE FROM parent"), TRANSACTION_TEMPORARY);
    assert_int_equal(ties(trigger, "SELECT * FROM k"), TRANSACTION_FREE);
}

static void what_is_dropped_is_forgotten(void **state)
{
    char k[] = "CREATE TEMP TABLE k(a)", l[] = "CREATE TEMP TABLE l(a)",
         drop[] = "DROP TABLE k", *both[] = {k, l, drop};
    struct past p;

    (void)state;
    assert_true(past_outlives(both, 3));
    past_init(&p);
    past_add(&p, both, 3);
    assert_false(past_drops(&p, "DROP TABLE k"));
    assert_false(past_drops(&p, "DROP TABLE main.l"));
    assert_false(past_drops(&p, "DROP VIEW IF EXISTS l"));
    assert_false(past_drops(&p, "DROP TABLE other.l"));
    assert_false(past_drops(&p, "DROP TABLE l now"));
    assert_false(past_drops(&p, "DROP TABLE \"l\"\"x\""));
    assert_true(past_drops(&p, "DROP TABLE IF EXISTS temp.\"l\";"));
    assert_false(past_has_temporary(&p));
    past_fini(&p);
}

/* What does the last statement ask for that was done before all of them? */
static enum transaction_ties asks(const char *const *statements)
{
    enum transaction_ties found = TRANSACTION_FREE;
    struct transaction t;
    struct past p;

    transaction_init(&t);
    transaction_imply(&t);
    past_init(&p);
    for (; *statements; statements++) {
        enum transaction_turn turn;

        found = past_asks(&p, &t, *statements);
        past_learn(&p, *statements);
        assert_int_equal(transaction_take(&t, *statements, &turn, NULL), ERR_OK);
    }
    past_fini(&p);
    transaction_clear(&t);
    return found;
}

#define ASKS(...) asks((const char *const[]){__VA_ARGS__, NULL})

static void only_a_row_with_a_number_answers_who_asks_for_that(void **state)
{
    static const char ASK[] = "INSERT INTO bill VALUES(last_insert_rowid())";

    (void)state;
    assert_int_equal(ASKS("INSERT INTO t VALUES(1)", ASK), TRANSACTION_FREE);
    assert_int_equal(ASKS("INSERT INTO t(a, b) VALUES(1, 2)", ASK), TRANSACTION_FREE);
    assert_int_equal(ASKS("REPLACE INTO main.t DEFAULT VALUES", ASK), TRANSACTION_FREE);
    assert_int_equal(ASKS("INSERT INTO t SELECT 1 IN (VALUES(2))", ASK),
                     TRANSACTION_NUMBERS);
    assert_int_equal(ASKS("CREATE TABLE t(a PRIMARY KEY) WITHOUT ROWID",
                          "INSERT INTO t VALUES(1)", ASK),
                     TRANSACTION_NUMBERS);
    assert_int_equal(ASKS("CREATE VIEW t AS SELECT 1", "INSERT INTO t VALUES(1)", ASK),
                     TRANSACTION_NUMBERS);
    assert_int_equal(ASKS("UPDATE t SET a=1", "SELECT changes(), last_insert_rowid()"),
                     TRANSACTION_NUMBERS);
    assert_int_equal(ASKS("UPDATE t SET a=1", "SELECT total_changes()"),
                     TRANSACTION_COUNTS);
    assert_int_equal(ASKS("CREATE TEMP TABLE v AS SELECT last_insert_rowid()"),
                     TRANSACTION_NUMBERS);
}

static void who_uses_what_asks_asks_itself(void **state)
{
    static const char VIEW[] = "CREATE TEMP VIEW v AS SELECT changes()";

    (void)state;
    assert_int_equal(ASKS(VIEW, "SELECT * FROM \"V\""), TRANSACTION_COUNTS);
    assert_int_equal(ASKS(VIEW, "CREATE VIEW w AS SELECT * FROM v", "DELETE FROM w"),
                     TRANSACTION_COUNTS);
    assert_int_equal(ASKS(VIEW, "DROP VIEW v"), TRANSACTION_FREE);
    assert_int_equal(ASKS("CREATE TABLE t(a DEFAULT(last_insert_rowid()))",
                          "INSERT INTO t DEFAULT VALUES"),
                     TRANSACTION_NUMBERS);
    assert_int_equal(ASKS("CREATE TRIGGER r INSERT ON t BEGIN SELECT changes(); END",
                          "INSERT INTO t VALUES(1)"),
                     TRANSACTION_COUNTS);
    assert_int_equal(ASKS("CREATE TRIGGER r INSERT ON t BEGIN SELECT changes(); END",
                          "SELECT * FROM t"),
                     TRANSACTION_FREE);
}

static void what_a_trigger_has_done_itself_is_no_question(void **state)
{
    (void)state;
    assert_int_equal(
        ASKS("CREATE TRIGGER r INSTEAD OF INSERT ON v BEGIN UPDATE t SET a=1; "
             "INSERT INTO t SELECT 1 WHERE changes()=0; END",
             "INSERT INTO v VALUES(1)"),
        TRANSACTION_FREE);
    assert_int_equal(ASKS("CREATE TRIGGER r AFTER INSERT ON t BEGIN INSERT INTO u "
                          "VALUES(last_insert_rowid()); END",
                          "INSERT INTO t VALUES(1)"),
                     TRANSACTION_FREE);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(what_was_temporary_is_known_by_its_name),
        cmocka_unit_test(behind_a_temporary_trigger_no_write_is_as_it_was_meant),
        cmocka_unit_test(what_is_dropped_is_forgotten),
        cmocka_unit_test(only_a_row_with_a_number_answers_who_asks_for_that),
        cmocka_unit_test(who_uses_what_asks_asks_itself),
        cmocka_unit_test(what_a_trigger_has_done_itself_is_no_question),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
