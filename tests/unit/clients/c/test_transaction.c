/* SPDX-License-Identifier: MIT */
/* The C client's transactions, against nodes that lose answers on request (fake.h). */
#include "tests/unit/clients/c/fake.h"

#include <poll.h>

#include "clients/c/include/rqlite.h"

struct world {
    struct fake a, b; /* a leads */
    struct rqlite *db;
    struct rqlite_tx *tx;
    struct rqlite_error error;
    const char *sql; /* of body() */
    int runs;
};

static int set_up(void **state)
{
    struct world *w = *state = calloc(1, sizeof *w);
    char nodes[80];
    struct rqlite_options o = {.nodes = nodes, .timeout_ms = 20000};

    fake_open(&w->a, NULL);
    fake_open(&w->b, NULL);
    fake_set_leader(&w->b, w->a.address);
    snprintf(nodes, sizeof nodes, "%s,%s", w->a.address, w->b.address);
    assert_int_equal(rqlite_open(&w->db, &o, NULL), RQLITE_OK);
    assert_int_equal(rqlite_write(w->db, NULL, "echo", NULL, 0, NULL), RQLITE_OK);
    assert_int_equal(rqlite_begin(&w->tx, w->db, NULL), RQLITE_OK);
    w->a.calls = 0;
    w->sql = "write";
    return 0;
}

static int tear_down(void **state)
{
    struct world *w = *state;

    rqlite_close(w->db);
    fake_close(&w->a);
    fake_close(&w->b);
    free(w);
    return 0;
}

static enum rqlite_code run(struct world *w, const char *sql)
{
    return rqlite_tx_write(w->tx, NULL, sql, NULL, 0, &w->error);
}

static struct rqlite_call *start(struct world *w, const char *sql)
{
    struct rqlite_statement s = {.sql = sql};
    struct rqlite_request r = {.statements = &s, .n_statements = 1};
    struct rqlite_call *call;

    assert_int_equal(rqlite_tx_query(&call, w->tx, &r, NULL), RQLITE_OK);
    return call;
}

/* Nothing of it reaches a node any more, but its ROLLBACK. */
static void must_be_lost(struct world *w)
{
    assert_int_equal(run(w, "write"), RQLITE_ABORTED);
    assert_int_equal(rqlite_commit(w->tx, &w->error), RQLITE_ABORTED);
    assert_false(w->error.unknown);
    rqlite_rollback(w->tx);
    assert_int_equal(w->a.applied + w->a.asked, 0);
    assert_int_equal(w->a.rollbacks, 1);
}

static void each_call_has_the_name_of_the_last_answer(void **state)
{
    struct world *w = *state;

    assert_int_equal(run(w, "write"), RQLITE_OK);
    assert_int_equal(strlen(w->a.tx), 32);
    assert_int_equal(run(w, "fail"), RQLITE_SQL);
    assert_string_equal(w->a.tx + 32, "-5.1");
    assert_int_equal(rqlite_commit(w->tx, NULL), RQLITE_OK);
    assert_string_equal(w->a.tx + 32, "-5.2");
    assert_int_equal(w->a.calls, 3);
}

static void one_without_calls_costs_nothing(void **state)
{
    struct world *w = *state;

    assert_int_equal(rqlite_commit(w->tx, NULL), RQLITE_OK);
    assert_int_equal(rqlite_begin(&w->tx, w->db, NULL), RQLITE_OK);
    rqlite_rollback(w->tx);
    rqlite_rollback(NULL);
    assert_int_equal(w->a.calls, 0);
}

static void commit_is_no_statement(void **state)
{
    struct world *w = *state;

    assert_int_equal(run(w, "COMMIT"), RQLITE_INVALID);
    assert_int_equal(run(w, " ; /* x */ -- y\n end transaction"), RQLITE_INVALID);
    assert_int_equal(w->a.calls, 0);
    assert_int_equal(run(w, "ROLLBACK"), RQLITE_OK);
    must_be_lost(w);
}

static void a_statement_whose_answer_is_lost_is_sent_under_the_same_name(void **state)
{
    struct world *w = *state;

    assert_int_equal(run(w, "lose"), RQLITE_OK);
    assert_int_equal(run(w, "lose"), RQLITE_OK);
    assert_int_equal(w->a.opens, 1);
    assert_int_equal(w->a.applied, 2);
}

static void a_commit_whose_answer_is_lost_is_asked_of_the_next_leader(void **state)
{
    struct world *w = *state;

    assert_int_equal(run(w, "write"), RQLITE_OK);
    w->a.commits = "v";
    w->b.commits = "lb";
    fake_set_leader(&w->b, w->b.address);
    assert_int_equal(rqlite_commit(w->tx, &w->error), RQLITE_OK);
    assert_int_equal(w->b.asked, 3);
    assert_string_equal(w->b.tx + 32, "-5.1");
}

static void a_conflict_after_a_lost_answer_is_certain(void **state)
{
    struct world *w = *state;

    assert_int_equal(run(w, "write"), RQLITE_OK);
    w->a.commits = "bc";
    assert_int_equal(rqlite_commit(w->tx, &w->error), RQLITE_ABORTED);
    assert_false(w->error.unknown);
    assert_int_equal(run(w, "write"), RQLITE_ABORTED);
    assert_string_equal(w->error.text, "transaction conflict");
}

static void a_commit_in_doubt_can_be_asked_later(void **state)
{
    struct world *w = *state;
    struct rqlite_call *call;

    assert_int_equal(run(w, "write"), RQLITE_OK);
    w->a.commits = "h";
    assert_int_equal(rqlite_tx_commit(&call, w->tx, NULL, NULL), RQLITE_OK);
    while (w->a.asked == 0) rqlite_process(w->db), usleep(1000);
    rqlite_free(call);
    assert_int_equal(run(w, "write"), RQLITE_UNKNOWN);
    assert_true(w->error.unknown);
    assert_int_equal(rqlite_commit(w->tx, NULL), RQLITE_OK);
    assert_int_equal(w->a.asked, 2);
}

static void a_call_that_fails_loses_it(void **state)
{
    struct world *w = *state;

    assert_int_equal(run(w, "top"), RQLITE_FAILED);
    assert_false(w->error.unknown);
    must_be_lost(w);
}

static void a_call_that_is_given_up_loses_it(void **state)
{
    struct world *w = *state;
    struct rqlite_call *call = start(w, "hang");

    assert_int_equal(run(w, "write"), RQLITE_INVALID); /* one at a time */
    rqlite_free(call);
    must_be_lost(w);
}

static void rows_are_not_pieced_together_from_two_answers(void **state)
{
    struct world *w = *state;

    assert_int_equal(run(w, "break 20000"), RQLITE_ABORTED);
    must_be_lost(w);
}

static void rollback_cancels_its_call(void **state)
{
    struct world *w = *state;
    struct rqlite_call *call = start(w, "hang");

    rqlite_rollback(w->tx);
    assert_int_equal(rqlite_call_error(call)->code, RQLITE_CANCELLED);
}

static void closing_rolls_back(void **state)
{
    struct world *w = *state;

    assert_int_equal(run(w, "write"), RQLITE_OK);
    rqlite_close(w->db);
    w->db = NULL;
    assert_int_equal(w->a.rollbacks, 1);
}

static void roll_back_when_ready(struct rqlite_call *call, void *arg)
{
    struct world *w = arg;

    assert_int_equal(rqlite_commit(w->tx, NULL), RQLITE_INVALID);
    rqlite_rollback(w->tx);
    rqlite_free(call);
}

static void an_event_loop_rolls_back_without_waiting(void **state)
{
    struct world *w = *state;
    struct rqlite_statement s = {.sql = "write"};
    struct rqlite_request r = {
        .statements = &s, .n_statements = 1, .on_ready = roll_back_when_ready, .arg = w};
    struct pollfd p = {.fd = rqlite_fd(w->db), .events = POLLIN};
    struct rqlite_call *call;

    assert_int_equal(rqlite_tx_execute(&call, w->tx, &r, NULL), RQLITE_OK);
    while (w->a.rollbacks == 0) {
        assert_int_equal(poll(&p, 1, 20000), 1);
        rqlite_process(w->db);
    }
}

/* --- rqlite_transact() ------------------------------------------------------------ */

static enum rqlite_code body(struct rqlite_tx *tx, void *arg, struct rqlite_error *error)
{
    struct world *w = arg;

    w->runs++;
    return rqlite_tx_write(tx, NULL, w->sql, NULL, 0, error);
}

static void conflicts_are_tried_again_so_often(void **state)
{
    struct rqlite_retry retry = {.attempts = 4}; /* one finds the lease busy */
    struct world *w = *state;

    w->a.commits = "ccccc";
    assert_int_equal(rqlite_transact(w->db, &retry, &w->error, w, body), RQLITE_ABORTED);
    assert_string_equal(w->error.text, "transaction conflict");
    assert_int_equal(w->runs, 3);
    assert_int_equal(rqlite_transact(w->db, NULL, NULL, w, body), RQLITE_OK);
    assert_int_equal(w->runs, 6);
    assert_int_equal(w->a.opens, 7);
    assert_int_equal(w->a.immediates, 5);
}

static void other_failures_are_not(void **state)
{
    struct world *w = *state;

    w->sql = "fail";
    assert_int_equal(rqlite_transact(w->db, NULL, &w->error, w, body), RQLITE_SQL);
    assert_int_equal(w->a.rollbacks, 1);
    w->sql = "write";
    w->a.commits = "llllllll";
    assert_int_equal(rqlite_transact(w->db, NULL, &w->error, w, body), RQLITE_UNKNOWN);
    assert_true(w->error.unknown);
    assert_int_equal(w->runs, 2);
}

static enum rqlite_code interrupted(struct rqlite_tx *tx, void *arg,
                                    struct rqlite_error *error)
{
    struct world *w = arg;

    assert_int_equal(body(tx, arg, error), RQLITE_OK);
    assert_int_equal(rqlite_commit(tx, error), RQLITE_ABORTED);
    rqlite_rollback(tx);
    rqlite_interrupt(w->db);
    return RQLITE_OK;
}

static void an_interrupt_ends_the_pause(void **state)
{
    struct rqlite_retry retry = {.pause_ms = INT64_MAX, .pause_max_ms = INT64_MAX};
    struct world *w = *state;

    w->a.commits = "c";
    assert_int_equal(rqlite_transact(w->db, &retry, NULL, w, interrupted),
                     RQLITE_CANCELLED);
}

int main(void)
{
#define TEST(f) cmocka_unit_test_setup_teardown(f, set_up, tear_down)
    const struct CMUnitTest tests[] = {
        TEST(each_call_has_the_name_of_the_last_answer),
        TEST(one_without_calls_costs_nothing),
        TEST(commit_is_no_statement),
        TEST(a_statement_whose_answer_is_lost_is_sent_under_the_same_name),
        TEST(a_commit_whose_answer_is_lost_is_asked_of_the_next_leader),
        TEST(a_conflict_after_a_lost_answer_is_certain),
        TEST(a_commit_in_doubt_can_be_asked_later),
        TEST(a_call_that_fails_loses_it),
        TEST(a_call_that_is_given_up_loses_it),
        TEST(rows_are_not_pieced_together_from_two_answers),
        TEST(rollback_cancels_its_call),
        TEST(closing_rolls_back),
        TEST(an_event_loop_rolls_back_without_waiting),
        TEST(conflicts_are_tried_again_so_often),
        TEST(other_failures_are_not),
        TEST(an_interrupt_ends_the_pause),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
