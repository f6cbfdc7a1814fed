/* SPDX-License-Identifier: MIT */
/* What the kernel's scheduler reports about a thread of this process. Any thread. */
#ifndef CORE_BASE_THREAD_STATE_H
#define CORE_BASE_THREAD_STATE_H

#include <stdbool.h>
#include <sys/types.h>

/* Whether it runs, or waits only for a CPU or its quota. False if /proc cannot be read. */
bool thread_state_is_runnable(pid_t tid);

#endif
