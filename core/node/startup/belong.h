/* SPDX-License-Identifier: MIT */
/*
 * belong: do the parts of a data directory belong together?
 *
 * People put back wal/ or snapshots/ of another time, of a copy, or of another cluster.  Each
 * part is sound by itself.  Together they would be a database that never was, or lack writes
 * that were acknowledged; and by its terms such a node may be elected, and take others with it.
 *
 * All that refuse do so with ERR_INVALID, and a text that says what to do.
 *
 * Owner: whoever opens the node, but for belong_announce().
 */
#ifndef CORE_START_BELONG_H
#define CORE_START_BELONG_H

#include "core/node/startup/restart.h"

/* Once r has its snapshot, and before its log is opened. */
MUST_USE enum err belong_snapshot_to_cluster(const struct restarted *r,
                                             const struct restart_options *o,
                                             struct why *why);
/* When the log has been opened.  One that does not say yet whose it is does from here on. */
MUST_USE enum err belong_log_to_cluster(const struct restart_options *o,
                                        const struct wal_found *found, struct why *why);
/* The same: are log, snapshot and what was applied here of one history?  A log that only lacks
 * its end is. */
MUST_USE enum err belong_together(const struct restarted *r,
                                  const struct restart_options *o,
                                  const struct wal_found *found, struct why *why);

/* Before a snapshot of that index becomes the newest, which was not made from this log: the log
 * need not lead to it.  Any thread. */
MUST_USE enum err belong_announce(struct io *io, const char *data_dir, uint64_t index,
                                  struct why *why);
/* The directory and its log are that cluster's. */
MUST_USE enum err belong_to(struct io *io, const char *data_dir, uint64_t cluster,
                            struct why *why);
/* What that has noted beside the log; 0: nothing, or it is damaged. */
uint64_t belong_cluster_of_log(struct io *io, const char *data_dir);

#endif
