/* SPDX-License-Identifier: MIT */
/* Messages on standard error. Any thread. */
#ifndef CLIENTS_RUN_PAGES_REPORT_H
#define CLIENTS_RUN_PAGES_REPORT_H

#include <stdint.h>

#include "core/base/err.h"

/* Advice for messages that suggest --reset. */
#define REPORT_RESET_KEEPS "; --reset keeps the cluster's copy as NAME.reset-N"
#define REPORT_KEEP_CORRUPT                                                              \
    "; before either, back up the cluster and each host's files, because --reset "       \
    "cannot keep a corrupt copy"

/* A message is one line, and is escaped. */
void report(const char *format, ...) PRINTF_LIKE(1, 2);
/* For what may recur: the same text appears at most once in ten seconds. */
void report_warning(const char *format, ...) PRINTF_LIKE(1, 2);

struct progress { /* zero at the start of an operation */
    uint64_t next_ms;
    const char *advice; /* unless NULL, it ends each line */
};

/* Prints a line every second, from the end of the first. */
void report_progress(struct progress *progress, const char *verb, const char *name,
                     uint64_t done_bytes, uint64_t total_bytes);

#endif
