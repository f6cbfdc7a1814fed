/* SPDX-License-Identifier: MIT */
/*
 * Taking over a data directory that another build wrote.
 *
 * The file "engine" names the SQLite that applies the directory's log. A build that would
 * replay a production log to different data refuses the directory, so another pin must have
 * left no write after its snapshot. Where the log must be replayed with another SQLite
 * (format 1, evaluation builds), the original files are first copied to before-upgrade/.
 *
 * Thread: the main thread, before the node is opened.
 */
#ifndef CORE_NODE_STARTUP_UPGRADE_H
#define CORE_NODE_STARTUP_UPGRADE_H

#include <stdbool.h>

#include "core/base/err.h"

struct upgrade {
    char engine[64];    /* that wrote the directory; "" for a new one */
    unsigned from;      /* as node_options.upgraded_from */
    bool recorded;      /* the file "engine" is intact */
    char warning[1024]; /* for the log and /status; "" if there is none */
};

/* Changes no file. format is the directory's, 0 for a new one. Returns ERR_UNSUPPORTED with
 * the remedy if this build must not open it. */
MUST_USE enum err upgrade_inspect(struct upgrade *u, const char *dir, unsigned format,
                                  struct why *why);

/* Keep the original if necessary, record this build's engine and set the warning. Call with
 * the directory locked, before its log or snapshots are opened. */
MUST_USE enum err upgrade_take_over(struct upgrade *u, const char *dir, struct why *why);

#endif
