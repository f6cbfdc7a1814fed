/* SPDX-License-Identifier: MIT */
/*
 * The file "<database>-fresh", through which a node shares its struct freshness with the
 * processes that read its database. It keeps its inode when the node restarts. It is never synced:
 * its times mean nothing after a reboot.
 *
 * Threads: any.
 */
#ifndef CORE_BASE_FRESHNESS_FILE_H
#define CORE_BASE_FRESHNESS_FILE_H

#include "core/base/err.h"
#include "core/base/freshness.h"

#define FRESHNESS_FILE_SUFFIX "-fresh"

/* For the node: create or reuse the file, and withdraw what an earlier process published. */
MUST_USE enum err freshness_file_create(struct freshness **out, const char *database,
                                        struct why *why);

/* For a node without a lease: withdraw and remove the file, if there is one. */
void freshness_file_remove(const char *database);

/* For a reader. ERR_NOT_FOUND: the node has no -read-lease. ERR_STALE: the file was written with
 * another clock, that is before a reboot, on another host or in another time namespace.
 * ERR_UNSUPPORTED: it has another format. */
MUST_USE enum err freshness_file_open(const struct freshness **out, const char *database,
                                      struct why *why);

void freshness_file_close(const struct freshness *f); /* NULL is allowed */

#endif
