/* SPDX-License-Identifier: MIT */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <poll.h>
#include <sched.h>
#include <stdatomic.h>

#include "core/net/rpc/loop.h"

struct owner { /* no locks: only the loop's thread touches what is not atomic */
    struct loop *loop;
    struct mailbox *shared;
    atomic_int got, woken, settled;
};

static void on_mail(void *arg, struct mail *m)
{
    for (struct mail *next; m; m = next) {
        next = m->next;
        m->deliver(m, arg);
    }
}

static void on_time(void *arg)
{
    atomic_fetch_add(&((struct owner *)arg)->woken, 1);
}

static void on_settled(void *arg)
{
    atomic_fetch_add(&((struct owner *)arg)->settled, 1);
}

static void count(struct mail *m, void *arg)
{
    (void)m;
    atomic_fetch_add(&((struct owner *)arg)->got, 1);
}

static void begin(struct owner *o)
{
    struct loop_options options = {.name = "test",
                                   .on_mail = on_mail,
                                   .on_time = on_time,
                                   .on_settled = on_settled,
                                   .owner = o};

    assert_int_equal(mailbox_new(&o->shared, 0, true, NULL), ERR_OK);
    options.shared = o->shared;
    assert_int_equal(loop_new(&o->loop, &options, NULL), ERR_OK);
    assert_non_null(loop_base(o->loop));
}

static void end(struct owner *o)
{
    loop_free(o->loop);
    mailbox_free(o->shared);
}

static void who_calls_waits_until_it_is_done(void **state)
{
    struct mail call = {.deliver = count}, last = {.deliver = count};
    struct owner o = {0};

    (void)state;
    begin(&o);
    assert_int_equal(loop_start(o.loop, NULL), ERR_OK);
    assert_true(loop_call(o.loop, &call));
    assert_int_equal(atomic_load(&o.got), 1);
    assert_true(loop_end(o.loop, &last));
    assert_int_equal(atomic_load(&o.got), 2);
    assert_false(loop_end(o.loop, &last));
    end(&o);
}

static void mail_is_taken_from_both_boxes(void **state)
{
    struct mail own = {.deliver = count}, other = {.deliver = count},
                last = {.deliver = count};
    struct owner o = {0};

    (void)state;
    begin(&o);
    assert_true(loop_post(o.loop, &own)); /* before it runs */
    assert_int_equal(loop_start(o.loop, NULL), ERR_OK);
    assert_int_equal(mailbox_post_always(o.shared, &other), ERR_OK);
    while (atomic_load(&o.got) < 2) sched_yield();
    assert_true(loop_end(o.loop, &last));
    end(&o);
}

static void ask_for_both(struct mail *m, void *arg)
{
    struct owner *o = arg;

    count(m, arg);
    loop_settle(o->loop);
    loop_settle(o->loop);
    loop_wake_in(o->loop, 3600000);
    loop_wake_in(o->loop, 1);
    assert_int_equal(atomic_load(&o->settled), 0); /* not in this turn */
}

static void it_wakes_and_settles_once_however_often_it_was_asked(void **state)
{
    struct mail ask = {.deliver = ask_for_both}, last = {.deliver = count};
    struct owner o = {0};

    (void)state;
    begin(&o);
    assert_int_equal(loop_start(o.loop, NULL), ERR_OK);
    assert_true(loop_call(o.loop, &ask));
    while (atomic_load(&o.woken) < 1) sched_yield();
    assert_true(loop_end(o.loop, &last));
    assert_int_equal(atomic_load(&o.settled), 1);
    assert_int_equal(atomic_load(&o.woken), 1);
    end(&o);
}

static void what_comes_too_late_is_given_back(void **state)
{
    struct mail last = {.deliver = count}, late = {.deliver = count},
                later = {.deliver = count};
    struct owner o = {0};

    (void)state;
    begin(&o);
    assert_int_equal(loop_start(o.loop, NULL), ERR_OK);
    assert_true(loop_end(o.loop, &last));
    assert_true(loop_post(o.loop, &late));
    assert_ptr_equal(loop_close(o.loop), &late);
    assert_false(loop_post(o.loop, &later));
    assert_false(loop_call(o.loop, &later));
    end(&o);
    loop_free(NULL);
}

/* The pause lets the next messages arrive together. */
static void count_and_pause(struct mail *m, void *arg)
{
    count(m, arg);
    (void)poll(NULL, 0, 100);
}

static void activate_event(struct mail *m, void *arg)
{
    (void)m;
    loop_settle(((struct owner *)arg)->loop);
}

static void events_of_earlier_messages_run_before_the_end(void **state)
{
    struct mail first = {.deliver = count_and_pause},
                response = {.deliver = activate_event}, last = {.deliver = count};
    struct owner o = {0};

    (void)state;
    begin(&o);
    assert_int_equal(loop_start(o.loop, NULL), ERR_OK);
    assert_true(loop_post(o.loop, &first));
    while (o.got == 0) sched_yield();
    assert_true(loop_post(o.loop, &response));
    assert_true(loop_end(o.loop, &last));
    assert_int_equal(o.settled, 1);
    end(&o);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(events_of_earlier_messages_run_before_the_end),
        cmocka_unit_test(who_calls_waits_until_it_is_done),
        cmocka_unit_test(mail_is_taken_from_both_boxes),
        cmocka_unit_test(it_wakes_and_settles_once_however_often_it_was_asked),
        cmocka_unit_test(what_comes_too_late_is_given_back),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
