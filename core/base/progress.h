/* SPDX-License-Identifier: MIT */
/*
 * Progress of long operations on a whole database, for the log and for /status.
 *
 * An operation logs a line every five seconds, so a short one logs nothing. The list of running
 * operations belongs to the process.
 *
 * Threads: any.
 */
#ifndef CORE_BASE_PROGRESS_H
#define CORE_BASE_PROGRESS_H

#include <stdatomic.h>
#include <stdint.h>

#include "core/base/list.h"

struct doc;
struct logger;

struct progress { /* zeroed, it is not running */
    struct list link;
    struct logger *logger;
    const char *operation;
    uint64_t total_bytes;
    _Atomic uint64_t done_bytes;
    uint64_t begun_ns, logged_ns;
};

/* operation is a static text, such as "receiving a snapshot". total_bytes is 0 if unknown. The logger
 * may be NULL. *p must stay in place until progress_end(). */
void progress_begin(struct progress *p, struct logger *logger, const char *operation,
                    uint64_t total_bytes);
void progress_add(struct progress *p, uint64_t bytes); /* includes progress_poll() */
void progress_end(struct progress *p); /* does nothing if it is not running */

/* Logs the lines that are due. Cheap enough for a SQLite progress handler. */
void progress_poll(void);

/* Adds the array "progress", if any operation is running. */
void progress_status(struct doc *into);

#endif
