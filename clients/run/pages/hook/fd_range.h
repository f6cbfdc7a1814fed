/* SPDX-License-Identifier: MIT */
/*
 * The descriptor numbers that the filter traps, and the choice of one for a process
 * [pages#descriptors].
 *
 * A process's table grows to its highest descriptor, so the first range is low. Others
 * follow at each doubling, for a process whose own descriptors have reached the first.
 *
 * Any thread.
 */
#ifndef CLIENTS_RUN_PAGES_HOOK_FD_RANGE_H
#define CLIENTS_RUN_PAGES_HOOK_FD_RANGE_H

#include "core/base/err.h"

struct trap;

struct fd_range {
    int low, high; /* high is excluded */
    int ceiling;   /* the hard limit, where the last range ends */
    /* Syncs are then trapped on all descriptors but the odd ones in the ranges. */
    bool has_directory;
    bool traps_mappings; /* shared ones, also outside the ranges */
    bool traps_users;    /* the calls that change a process's user or groups */
};

/* Chooses the first range, and raises this process's limit on descriptors to its end. */
MUST_USE enum err fd_range_reserve(struct fd_range *out, struct why *why);
/* Advances to the next range. Returns false after the last. */
bool fd_range_next(struct fd_range *range);
/* Is the number in any of the ranges? */
bool fd_range_contains(struct fd_range first, int fd);

/* Ends the call with a copy of fd, in one of the ranges. The syncs of a log are not
 * trapped. If it fails, the call still waits. */
bool fd_range_return(struct fd_range first, const struct trap *trap, int fd, bool is_log);

#endif
