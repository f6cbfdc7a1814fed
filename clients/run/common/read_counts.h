/* SPDX-License-Identifier: MIT */
/*
 * Where the queries of a run with --replica went. All its processes count in one shared memory
 * segment, which the launcher creates for --replica-report. Any thread.
 */
#ifndef CLIENTS_RUN_COMMON_READ_COUNTS_H
#define CLIENTS_RUN_COMMON_READ_COUNTS_H

#include <stdint.h>

#include "core/base/err.h"

#define READ_COUNTS_VARIABLE "RQLITE_RUN_READ_COUNTS"

/* Local, or the reason for using the network. See [local-reads#check-that-reads-are-local]. */
enum read_route {
    READ_LOCAL,
    READ_NO_LEASE,
    READ_BEHIND,
    READ_TRANSACTION,
    READ_CONNECTION,
    READ_STATEMENT,
    READ_INDEX,
    READ_WAL_SIZE,
    READ_ERROR,
    READ_ROUTES
};

/* Create the segment, and name it in the environment. */
MUST_USE enum err read_counts_create(struct why *why);
/* id is the variable's value. Without a segment, nothing is counted. */
void read_counts_attach(const char *id);
void read_counts_add(enum read_route route);
uint64_t read_counts_get(enum read_route route);

#endif
