/* SPDX-License-Identifier: MIT */
/*
 * Heap counters: running totals of SQLite's allocations, per thread by default.
 *
 * The write connection compares them across entries. Its turns run on different threads,
 * so it brings its own counters along.
 */
#ifndef CORE_DB_SQL_HEAP_COUNTERS_H
#define CORE_DB_SQL_HEAP_COUNTERS_H

#include <stdint.h>

struct heap_counters {
    uint64_t allocated; /* see allowance_allocated() */
};

/* Use the functions below; these are exposed so that allocation makes no extra call. */
extern _Thread_local struct heap_counters heap_counters_own, *heap_counters_selected;

static inline struct heap_counters *heap_counters(void)
{
    return heap_counters_selected ? heap_counters_selected : &heap_counters_own;
}

/* Count the calling thread's allocations in counters. NULL restores its own. */
void heap_counters_select(struct heap_counters *counters);

#endif
