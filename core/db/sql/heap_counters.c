/* SPDX-License-Identifier: MIT */
#include "core/db/sql/heap_counters.h"

_Thread_local struct heap_counters heap_counters_own, *heap_counters_selected;

void heap_counters_select(struct heap_counters *counters)
{
    heap_counters_selected = counters;
}
