/* SPDX-License-Identifier: MIT */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <semaphore.h>
#include <stdatomic.h>

#include "core/base/lane.h"
#include "core/base/runner.h"

struct probe {
    atomic_int ran_inline, handed_off;
};

static void count_call(void *arg, bool run_inline)
{
    struct probe *p = arg;

    atomic_fetch_add(run_inline ? &p->ran_inline : &p->handed_off, 1);
}

struct fixture {
    struct runner *runner;
    int turns;
    struct probe probes[100];
    sem_t release;
    bool resumed;
};

static void start(struct runner **out, enum runner_level (*turn)(void *), void *owner)
{
    const struct runner_options o = {.name = "test", .turn = turn, .owner = owner};

    assert_int_equal(runner_start(out, &o, NULL), ERR_OK);
}

static void another_thread_hands_a_task_off_at_once(void **state)
{
    struct probe p = {0};

    (void)state;
    runner_defer(count_call, &p, RUNNER_SHARED);
    assert_int_equal(p.handed_off, 1);
}

static enum runner_level defer_many(void *arg)
{
    struct fixture *f = arg;

    if (f->turns++ > 0) return RUNNER_STOP;
    runner_defer(count_call, f->probes, RUNNER_ALONE);
    runner_defer(count_call, f->probes, RUNNER_ALONE);
    for (int i = 1; i < 100; i++) runner_defer(count_call, f->probes + i, RUNNER_SHARED);
    return RUNNER_SHARED;
}

static void each_task_runs_once_and_inline_only_if_the_turn_allows(void **state)
{
    struct fixture f = {0};

    (void)state;
    start(&f.runner, defer_many, &f);
    runner_free(f.runner);
    assert_int_equal(f.probes[0].handed_off, 1);
    assert_int_equal(f.probes[1].ran_inline, 1);
    for (int i = 0; i < 100; i++)
        assert_int_equal(f.probes[i].ran_inline + f.probes[i].handed_off, 1);
}

static void block(void *arg, bool run_inline)
{
    struct fixture *f = arg;

    count_call(f->probes, run_inline);
    sem_wait(&f->release);
    f->resumed = runner_resumes(f);
    runner_defer(count_call, f->probes + 2, RUNNER_SHARED);
}

static enum runner_level defer_blocking(void *arg)
{
    struct fixture *f = arg;

    if (f->turns++ > 0) return RUNNER_STOP;
    runner_defer(block, f, RUNNER_ALONE);
    runner_defer(count_call, f->probes + 1, RUNNER_ALONE);
    return RUNNER_ALONE;
}

static void the_loop_and_later_tasks_continue_while_a_task_blocks(void **state)
{
    struct fixture f = {0};

    (void)state;
    sem_init(&f.release, 0, 0);
    start(&f.runner, defer_blocking, &f);
    runner_wait(f.runner);
    assert_int_equal(f.turns, 2);
    assert_int_equal(f.probes[1].handed_off, 1);
    sem_post(&f.release);
    runner_free(f.runner);
    assert_int_equal(f.probes[0].ran_inline, 1);
    assert_false(f.resumed);
    assert_int_equal(f.probes[2].handed_off, 1);
    sem_destroy(&f.release);
}

static enum runner_level defer_and_flush(void *arg)
{
    struct fixture *f = arg;

    runner_defer(count_call, f->probes, RUNNER_SHARED);
    runner_flush();
    f->turns = f->probes[0].handed_off;
    return RUNNER_STOP;
}

static void a_flush_hands_tasks_off_before_the_turn_ends(void **state)
{
    struct fixture f = {0};

    (void)state;
    start(&f.runner, defer_and_flush, &f);
    runner_free(f.runner);
    assert_int_equal(f.turns, 1);
    assert_int_equal(f.probes[0].ran_inline + f.probes[0].handed_off, 1);
}

enum { MESSAGES = 20000 };

struct stream {
    struct lane *lane;
    struct mail messages[MESSAGES];
    int sent, received, in_order;
};

static int receive(void *arg, struct mail *m)
{
    struct stream *s = arg;

    for (; m; m = m->next)
        s->in_order += m == &s->messages[s->received++] && lane_is_here(s->lane);
    return LANE_NO_MATTER;
}

static enum runner_level send_next(void *arg)
{
    struct stream *s = arg;

    if (s->sent == MESSAGES) return RUNNER_STOP;
    CHECK(lane_post_in_turn(s->lane, &s->messages[s->sent++]));
    return s->sent % 3 ? RUNNER_ALONE : RUNNER_NONE;
}

static void a_lane_keeps_its_order_when_turns_move_between_threads(void **state)
{
    static struct stream s;
    const struct lane_options o = {.name = "lane", .turn = receive, .owner = &s};
    struct runner *r;

    (void)state;
    assert_int_equal(lane_new(&s.lane, &o, NULL), ERR_OK);
    assert_int_equal(lane_start(s.lane, NULL), ERR_OK);
    start(&r, send_next, &s);
    runner_free(r);
    lane_stop(s.lane);
    assert_int_equal(s.in_order, MESSAGES);
    lane_free(s.lane);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(another_thread_hands_a_task_off_at_once),
        cmocka_unit_test(each_task_runs_once_and_inline_only_if_the_turn_allows),
        cmocka_unit_test(the_loop_and_later_tasks_continue_while_a_task_blocks),
        cmocka_unit_test(a_flush_hands_tasks_off_before_the_turn_ends),
        cmocka_unit_test(a_lane_keeps_its_order_when_turns_move_between_threads),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
