/* SPDX-License-Identifier: MIT */
#include "core/base/process.h"

#include <pthread.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <cmocka.h>

enum {
    MIB = 1 << 20,
    SMALL = 32,
    MEDIUM = 4000,
    N_SMALL = 64,
    N_MEDIUM = 40 * MIB / MEDIUM
};

static void *blocks[N_MEDIUM + N_SMALL];

static long resident_bytes(void)
{
    FILE *file = fopen("/proc/self/statm", "re");
    char line[128];

    assert_non_null(file);
    assert_non_null(fgets(line, sizeof line, file));
    fclose(file);
    return strtol(strchr(line, ' '), NULL, 10) * sysconf(_SC_PAGESIZE);
}

/* As a large read does, whose response outlives its other memory. */
static void *leave_small_blocks(void *arg)
{
    for (int i = 0; i < N_MEDIUM + N_SMALL; i++) {
        size_t size = i < N_MEDIUM ? MEDIUM : SMALL;

        if ((blocks[i] = malloc(size))) memset(blocks[i], 1, size);
    }
    for (int i = 0; i < N_MEDIUM; i++) free(blocks[i]);
    return arg;
}

static void memory_returns_when_another_thread_frees_the_last_small_blocks(void **state)
{
    pthread_t thread;

    (void)state;
#if defined(__SANITIZE_ADDRESS__) || defined(__SANITIZE_THREAD__)
    skip(); /* A sanitizer replaces the allocator. */
#endif
    process_return_memory();
    /* Fills this thread's cache of small blocks. */
    for (int i = 0; i < N_SMALL; i++) blocks[i] = malloc(SMALL);
    for (int i = 0; i < N_SMALL; i++) free(blocks[i]);
    long before = resident_bytes();

    assert_int_equal(pthread_create(&thread, NULL, leave_small_blocks, NULL), 0);
    assert_int_equal(pthread_join(thread, NULL), 0);
    assert_true(resident_bytes() > before + 30L * MIB);
    for (int i = N_MEDIUM; i < N_MEDIUM + N_SMALL; i++) free(blocks[i]);
    process_trim_memory();
    assert_true(resident_bytes() < before + 8L * MIB);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(memory_returns_when_another_thread_frees_the_last_small_blocks),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
