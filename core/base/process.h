/* SPDX-License-Identifier: MIT */
/*
 * process: what the kernel says about this process.
 */
#ifndef CORE_BASE_PROCESS_H
#define CORE_BASE_PROCESS_H

#include <stdbool.h>
#include <stdint.h>

struct process_figures { /* zero where the kernel does not say */
    uint64_t resident_bytes, virtual_bytes;
    double cpu_seconds;
    uint64_t open_fds, max_fds, threads;
    double start_seconds; /* since 1970 */
};

/* Reads /proc; some system calls.  Any thread. */
void process_figures(struct process_figures *out);

/* Allow this process as many open files as the system lets it have: the soft limit is
 * there for programs that use select().  Where that is refused, it stays as it is. */
void process_allow_files(void);
/* May a client's request open one more?  The last quarter, 64 at most, is for what the node
 * has to open to go on: its log, snapshots, temporary files of writes.  If not, errno is as
 * open() would have it.  Any thread. */
bool process_has_files(void);

/* Have large blocks of memory go back to the system as soon as they are freed.  Usually
 * the allocator keeps them once it has seen one, for each of its arenas. */
void process_return_memory(void);
/* Give back what lies between small pieces, too.  Takes milliseconds, in which others may
 * wait for memory: not for a thread that serves anybody, nor often. */
void process_trim_memory(void);

/* The CPUs in the affinity mask, at least 1. */
unsigned process_visible_cores(void);

/* The number of CPUs for which thread pools are sized, at least 1: the lowest that the affinity
 * mask, the cgroup's quota and the descriptor limit allow. */
unsigned process_cores(void);

struct process_size {
    unsigned cores;
    const char *limited_by; /* static; for the log */
};

/* Decide what process_cores() returns from now on. Call it after process_allow_files(). A
 * nonzero override replaces affinity and quota, but not the descriptor limit. */
struct process_size process_fix_cores(unsigned override);

/* Memory that it may use: the machine's, or what its control group or ulimit allows. */
uint64_t process_memory(void);
/* The limit of ulimit -v in bytes; UINT64_MAX if there is none. */
uint64_t process_address_space(void);
/* What it could take now, and of how much in all: whichever of these is the nearest. */
uint64_t process_memory_left(uint64_t *all);
/* Free bytes inside malloc's heaps, which still count towards ulimit -v. As slow as a trim. */
uint64_t process_heap_unused(void);

#endif
