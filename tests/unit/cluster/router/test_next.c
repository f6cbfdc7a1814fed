/* SPDX-License-Identifier: MIT */
/* Where a request goes from here, for each way in which a step of it can end. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "core/cluster/router/next.h"

/* The time is 1000: what is patient has until 2000, what is late had until 1000. */
#define PATIENT .patience_ms = 2000
#define IN_TIME .until_ms = 2000
#define LATE    .until_ms = 1000

struct row {
    enum request_kind kind;
    struct next_facts facts;
    enum next next;
};

static void check(enum next_step step, const struct row *rows, size_t n)
{
    for (size_t i = 0; i < n; i++) {
        struct next_facts s = rows[i].facts;
        enum next next;

        s.step = step;
        s.kind = &request_kinds[rows[i].kind];
        s.now_ms = 1000;
        next = router_next(&s);
        if (next != rows[i].next)
            fail_msg("row %zu: %d, expected %d", i, (int)next, (int)rows[i].next);
    }
}
#define CHECK_ROWS(step, rows) check(step, rows, sizeof rows / sizeof *rows)

static void a_request_begins_on_the_node_that_was_asked(void **state)
{
    static const struct row rows[] = {
        {REQUEST_EXECUTE, {.known = true}, NEXT_HERE}, /* it knows at once who leads */
        {REQUEST_QUERY, {.known = true}, NEXT_HERE},
        /* unless a reader would only look what the statements are, and in vain */
        {REQUEST_MIXED, {.known = true}, NEXT_LEADER},
        {REQUEST_MIXED, {.known = true, .anywhere = true}, NEXT_HERE},
        {REQUEST_MIXED, {.known = true, .is_here = true}, NEXT_HERE},
        {REQUEST_MIXED, {.known = true, .stays = true}, NEXT_HERE},
        {REQUEST_MIXED, {.known = false}, NEXT_HERE},
    };

    (void)state;
    CHECK_ROWS(STEP_BEGIN, rows);
}

static void what_only_the_leader_can_do_goes_there(void **state)
{
    static const struct row rows[] = {
        {REQUEST_EXECUTE, {.code = ERR_OK}, NEXT_ANSWER},
        {REQUEST_EXECUTE, {.code = ERR_LEADERSHIP_LOST}, NEXT_ANSWER},
        {REQUEST_EXECUTE, {.code = ERR_NOT_LEADER}, NEXT_LEADER},
        {REQUEST_BACKUP, {.code = ERR_NOT_LEADER}, NEXT_LEADER},
        {REQUEST_EXECUTE, {.code = ERR_NO_LEADER}, NEXT_ANSWER},
        {REQUEST_EXECUTE, {.code = ERR_NO_LEADER, .led_lately = true}, NEXT_LEADER},
        {REQUEST_EXECUTE, {.code = ERR_NOT_LEADER, .stays = true}, NEXT_ANSWER},
        {REQUEST_SNAPSHOT, {.code = ERR_NOT_LEADER}, NEXT_ANSWER}, /* each node its own */
    };

    (void)state;
    CHECK_ROWS(STEP_HERE, rows);
}

static void the_leader_is_asked_or_waited_for(void **state)
{
    static const struct row rows[] = {
        {REQUEST_EXECUTE, {.known = true, .heard = true, PATIENT}, NEXT_LEADER},
        {REQUEST_EXECUTE, {.known = true, .is_here = true}, NEXT_HERE},
        {REQUEST_EXECUTE,
         {.known = true, .is_here = true, .moves = NEXT_MOVES_MAX},
         NEXT_NO_LEADER},
        {REQUEST_EXECUTE, {.known = true, .redirect = true}, NEXT_REDIRECT},
        {REQUEST_EXECUTE, {.known = false, .redirect = true}, NEXT_REDIRECT},
        {REQUEST_EXECUTE, {.known = true, .is_here = true, .redirect = true}, NEXT_HERE},
        /* nobody leads */
        {REQUEST_QUERY, {PATIENT}, NEXT_NO_LEADER},
        {REQUEST_QUERY, {.led_lately = true, PATIENT}, NEXT_WAIT},
        {REQUEST_QUERY, {.code = ERR_UNREACHABLE, PATIENT}, NEXT_WAIT},
        {REQUEST_QUERY, {.led_lately = true}, NEXT_NO_LEADER},
        /* who leads is silent, and a write must not be sent twice */
        {REQUEST_EXECUTE, {.known = true, PATIENT}, NEXT_WAIT},
        {REQUEST_EXECUTE, {.known = true}, NEXT_LEADER},
        {REQUEST_EXECUTE, {.known = true, .once = true, PATIENT}, NEXT_LEADER},
        {REQUEST_QUERY, {.known = true, PATIENT}, NEXT_LEADER},
    };

    (void)state;
    CHECK_ROWS(STEP_ON_WAY, rows);
}

static void a10_only_who_was_asked_is_asked_again(void **state)
{
    static const struct row rows[] = {
        {REQUEST_EXECUTE, {.repeat = true, .known = true, IN_TIME}, NEXT_REPEAT},
        {REQUEST_EXECUTE, {.repeat = true, IN_TIME}, NEXT_WAIT_REPEAT},
        {REQUEST_EXECUTE, {.repeat = true, .known = true, LATE}, NEXT_UNKNOWN},
        {REQUEST_EXECUTE, {.repeat = true, LATE}, NEXT_UNKNOWN},
        {REQUEST_EXECUTE,
         {.repeat = true, .known = true, .moved = true, IN_TIME},
         NEXT_UNKNOWN},
        /* but an idempotency key is known to all */
        {REQUEST_EXECUTE,
         {.repeat = true, .known = true, .moved = true, .once = true, IN_TIME},
         NEXT_LEADER},
        {REQUEST_EXECUTE,
         {.repeat = true,
          .known = true,
          .moved = true,
          .is_here = true,
          .once = true,
          IN_TIME},
         NEXT_HERE},
        {REQUEST_EXECUTE,
         {.repeat = true, .known = true, .moved = true, .once = true, LATE},
         NEXT_UNKNOWN},
    };

    (void)state;
    CHECK_ROWS(STEP_ON_WAY, rows);
}

static void what_was_not_run_is_tried_again(void **state)
{
    static const struct row rows[] = {
        {REQUEST_EXECUTE, {.code = ERR_NOT_LEADER, .not_run = true, PATIENT}, NEXT_WAIT},
        {REQUEST_EXECUTE, {.code = ERR_NOT_LEADER, .not_run = true}, NEXT_NO_LEADER},
        {REQUEST_EXECUTE, {.code = ERR_CLOSED, .not_run = true, PATIENT}, NEXT_WAIT},
        {REQUEST_EXECUTE, {.code = ERR_CLOSED, .not_run = true}, NEXT_UNREACHABLE},
        {REQUEST_EXECUTE,
         {.code = ERR_UNREACHABLE, .not_run = true, .moved = true},
         NEXT_WAIT},
        {REQUEST_EXECUTE, {.code = ERR_UNREACHABLE, .not_run = true}, NEXT_UNREACHABLE},
        {REQUEST_EXECUTE,
         {.code = ERR_UNREACHABLE, .not_run = true, .retries_left = 1},
         NEXT_RETRY},
        {REQUEST_EXECUTE, {.code = ERR_IO, .not_run = true, PATIENT}, NEXT_UNREACHABLE},
        {REQUEST_EXECUTE,
         {.code = ERR_IO, .not_run = true, .moved = true, PATIENT},
         NEXT_WAIT},
        {REQUEST_EXECUTE,
         {.code = ERR_UNAUTHORIZED, .not_run = true, PATIENT},
         NEXT_ANSWER},
        /* the leader has looked for an answer to the first try before it said so */
        {REQUEST_EXECUTE,
         {.code = ERR_NOT_LEADER, .not_run = true, .repeat = true, PATIENT},
         NEXT_WAIT},
    };

    (void)state;
    CHECK_ROWS(STEP_THERE, rows);
}

static void a10_what_was_lost_from_sight_is_repeated_or_unknown(void **state)
{
    static const struct row rows[] = {
        /* it was answered */
        {REQUEST_EXECUTE, {.code = ERR_INVALID, .up = true, IN_TIME}, NEXT_ANSWER},
        {REQUEST_EXECUTE,
         {.code = ERR_INVALID, .up = true, .repeat = true, IN_TIME},
         NEXT_ANSWER},
        /* the connection broke */
        {REQUEST_EXECUTE, {.code = ERR_UNREACHABLE, IN_TIME}, NEXT_WAIT_REPEAT},
        {REQUEST_MIXED, {.code = ERR_UNREACHABLE, IN_TIME}, NEXT_WAIT_REPEAT},
        {REQUEST_LOAD, {.code = ERR_UNREACHABLE, IN_TIME}, NEXT_UNKNOWN},
        {REQUEST_REMOVE, {.code = ERR_UNREACHABLE, IN_TIME}, NEXT_UNKNOWN},
        {REQUEST_QUERY, {.code = ERR_UNREACHABLE, IN_TIME, PATIENT}, NEXT_WAIT},
        {REQUEST_BACKUP, {.code = ERR_UNREACHABLE, IN_TIME, PATIENT}, NEXT_WAIT},
        {REQUEST_EXECUTE,
         {.code = ERR_UNREACHABLE, .not_run = true, .repeat = true, IN_TIME},
         NEXT_WAIT_REPEAT},
        {REQUEST_EXECUTE,
         {.code = ERR_UNREACHABLE, .not_run = true, .repeat = true, LATE},
         NEXT_UNKNOWN},
        /* the time is up */
        {REQUEST_EXECUTE, {.code = ERR_TIMEOUT, .up = true, LATE}, NEXT_UNKNOWN},
        {REQUEST_QUERY, {.code = ERR_TIMEOUT, .up = true, LATE}, NEXT_ANSWER},
        {REQUEST_EXECUTE, {.code = ERR_TIMEOUT, .up = true, IN_TIME}, NEXT_ANSWER},
        /* rows have been passed on, which cannot be taken back */
        {REQUEST_QUERY,
         {.code = ERR_UNREACHABLE, .told = true, .is_read = true, PATIENT},
         NEXT_ANSWER},
        {REQUEST_MIXED, {.code = ERR_UNREACHABLE, .told = true, PATIENT}, NEXT_UNKNOWN},
    };

    (void)state;
    CHECK_ROWS(STEP_THERE, rows);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_request_begins_on_the_node_that_was_asked),
        cmocka_unit_test(what_only_the_leader_can_do_goes_there),
        cmocka_unit_test(the_leader_is_asked_or_waited_for),
        cmocka_unit_test(a10_only_who_was_asked_is_asked_again),
        cmocka_unit_test(what_was_not_run_is_tried_again),
        cmocka_unit_test(a10_what_was_lost_from_sight_is_repeated_or_unknown),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
