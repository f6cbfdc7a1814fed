/* SPDX-License-Identifier: MIT */
/*
 * Limits of this process's control groups, v1 or v2. Each is the lowest along the path from the
 * process's group to the root, or UINT64_MAX if there is none.
 *
 * root is the prefix of /proc and /sys: "" except in tests.
 *
 * Thread: any. Each call reads several small files.
 */
#ifndef CORE_BASE_CGROUP_H
#define CORE_BASE_CGROUP_H

#include <stdint.h>

/* The hard limit, above which the kernel kills the process. */
uint64_t cgroup_memory_bytes(const char *root);

/* memory.high of v2, above which the kernel only slows the process down. */
uint64_t cgroup_memory_high_bytes(const char *root);

/* The CPU quota, rounded up to whole CPUs. */
uint64_t cgroup_cpus(const char *root);

#endif
