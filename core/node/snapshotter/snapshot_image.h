/* SPDX-License-Identifier: MIT */
/*
 * The newest snapshot as a SQLite file, for a backup that needs no copy.
 *
 * Each page is compared with its checksum when it is read. An open image pins no WAL, but
 * it delays merging, so its reads fail once too many deltas have accumulated.
 */
#ifndef CORE_NODE_SNAPSHOTTER_SNAPSHOT_IMAGE_H
#define CORE_NODE_SNAPSHOTTER_SNAPSHOT_IMAGE_H

#include <stdbool.h>
#include <stdint.h>

#include "core/base/readable.h"

struct snapshots;

/* Node thread. Whether the newest snapshot is intact, and has every change up to index. */
bool snapshot_image_is_current(const struct snapshots *s, uint64_t index);

/* Any thread that may wait for the disk. The header names WAL or DELETE journal mode. Close
 * the image before snapshots_free(). */
MUST_USE enum err snapshot_image_open(struct snapshots *s, bool is_wal,
                                      struct virtual_file **out, uint64_t *size,
                                      struct why *why);

#endif
