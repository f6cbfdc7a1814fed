/* SPDX-License-Identifier: MIT */
/*
 * Taking over a data directory that another build wrote.
 *
 * The file "engine" names the SQLite that applies the directory's log. An earlier pin's
 * directory belongs to its frozen program. A later pin's is taken over in a rollback, if no write
 * follows its snapshot.
 *
 * Thread: the main thread, before the node is opened.
 */
#ifndef CORE_NODE_STARTUP_UPGRADE_H
#define CORE_NODE_STARTUP_UPGRADE_H

#include <stdbool.h>

#include "core/base/err.h"
#include "core/node/startup/engine_file.h"

struct upgrade {
    struct engine_file engine; /* inferred if it is missing; empty for a new directory */
    char warning[1024];        /* for the log and /status; "" if there is none */
};

/* Whether a used directory belongs to the program for an earlier SQLite. replays_alone: the log
 * is to be used without the cluster, as in a recovery. */
bool upgrade_needs_predecessor(const char *dir, unsigned format, bool replays_alone);

/* Changes no file. format is the directory's, 0 for a new one. Returns ERR_UNSUPPORTED with
 * the remedy if this build must not open it. */
MUST_USE enum err upgrade_inspect(struct upgrade *u, const char *dir, unsigned format,
                                  struct why *why);

/* Record this build's engine and set the warning. Call with
 * the directory locked, before its log or snapshots are opened. */
MUST_USE enum err upgrade_take_over(struct upgrade *u, const char *dir, struct why *why);

#endif
