/* SPDX-License-Identifier: MIT */
/*
 * Staged loads: a cluster of one node keeps a loaded file beside its log instead of in it. One entry
 * refers to the file, and the next snapshot uses the file as its base [storage#loading-a-file].
 *
 * No other node can apply that entry. So until the log is compacted past it, the membership cannot
 * change, a snapshot is due, and backup chains do not read it.
 *
 * Thread: node thread only.
 */
#ifndef CORE_NODE_SNAPSHOTTER_STAGED_H
#define CORE_NODE_SNAPSHOTTER_STAGED_H

#include <stdbool.h>
#include <stdint.h>

#include "core/base/err.h"

struct snapshots;

/* Lets the caller put a file at applier_staged_path() and propose its entry. ERR_BUSY: the file must
 * go through the log instead. ERR_NO_SPACE: it is refused. A boot does not preserve the log for a
 * backup chain. */
MUST_USE enum err staged_begin(struct snapshots *s, uint64_t bytes, bool is_boot,
                               struct why *why);
/* Follows a successful staged_begin(), once the proposal has been settled or was not made. */
void staged_end(struct snapshots *s, bool was_proposed);

/* Entries up to this index must not leave the node; 0 if there are none. */
uint64_t staged_index(const struct snapshots *s);

#endif
