/* SPDX-License-Identifier: MIT */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <event2/event.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include "core/net/rpc/wait_set.h"

static void ignore(evutil_socket_t fd, short what, void *arg)
{
    (void)fd, (void)what, (void)arg;
}

static void a_copy_is_outdated_by_a_new_descriptor_or_a_ready_callback(void **state)
{
    struct event_base *base = event_base_new();
    const int fd = eventfd(0, 0);
    struct event *event = event_new(base, fd, EV_WRITE, ignore, NULL);
    struct wait_set set;

    (void)state;
    assert_true(wait_set_copy(&set, base));
    assert_true(wait_set_covers(&set, base));
    event_add(event, NULL);
    assert_false(wait_set_covers(&set, base));
    assert_true(wait_set_copy(&set, base));
    assert_int_equal(set.n_fds, 1);
    assert_int_equal(set.fds[0].events, POLLOUT);
    event_active(event, EV_WRITE, 0);
    assert_false(wait_set_covers(&set, base));
    event_free(event);
    event_base_free(base);
    close(fd);
}

static void only_an_earlier_timeout_outdates_a_copy(void **state)
{
    struct event_base *base = event_base_new();
    struct event *timer = evtimer_new(base, ignore, NULL);
    struct wait_set before, due, after;

    (void)state;
    assert_true(wait_set_copy(&before, base));
    event_add(timer, &(struct timeval){.tv_sec = 3600});
    assert_true(wait_set_covers(&before, base));
    event_add(timer, &(struct timeval){0});
    assert_true(wait_set_copy(&due, base));
    /* The same descriptors, with the deadline of a base without timers. */
    struct event_base *empty = event_base_new();
    assert_true(wait_set_copy(&after, empty));
    assert_true(due.deadline_us < after.deadline_us);
    assert_false(wait_set_covers(&after, base));
    event_free(timer);
    event_base_free(empty);
    event_base_free(base);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_copy_is_outdated_by_a_new_descriptor_or_a_ready_callback),
        cmocka_unit_test(only_an_earlier_timeout_outdates_a_copy),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
