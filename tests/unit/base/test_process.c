/* SPDX-License-Identifier: MIT */
#include "core/base/process.h"

#include <malloc.h>
#include <pthread.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdatomic.h>
#include <stddef.h>
#include <stdint.h>
#include <unistd.h>

#include <cmocka.h>

static atomic_int running, overlaps, trims;

/* Replaces the C library's function with one that is slow enough to overlap. */
int malloc_trim(size_t pad)
{
    (void)pad;
    if (running++ > 0) overlaps++;
    usleep(10000);
    running--;
    trims++;
    return 0;
}

static void *trim(void *arg)
{
    process_trim_memory();
    return arg;
}

static void threads_trim_memory_one_at_a_time(void **state)
{
    enum { THREADS = 4 };
    pthread_t threads[THREADS];

    (void)state;
    for (int i = 0; i < THREADS; i++)
        assert_int_equal(pthread_create(&threads[i], NULL, trim, NULL), 0);
    for (int i = 0; i < THREADS; i++) assert_int_equal(pthread_join(threads[i], NULL), 0);
    assert_int_equal(trims, THREADS);
    assert_int_equal(overlaps, 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(threads_trim_memory_one_at_a_time),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
