/* SPDX-License-Identifier: MIT */
/*
 * The newest snapshot as a SQLite file, for a backup that needs no copy.
 *
 * Each page is compared with its checksum when it is read. An open image pins no WAL, but
 * it delays merging, so a slow one is eventually detached from the snapshot.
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

/* Before a merge, on its thread. Images that have delayed merging for too long continue from a
 * scratch copy. Without space for that, they fail once writes need the space. is_requested: a
 * client is waiting for the merge. free_bytes: what writes may still use. */
void snapshot_images_detach(struct snapshots *s, bool is_requested, uint64_t free_bytes);

#endif
