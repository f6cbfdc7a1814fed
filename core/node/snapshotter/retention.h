/* SPDX-License-Identifier: MIT */
/*
 * Log retention for members that catch up: each gets the cheaper of log and snapshot.
 *
 * Thread: node thread only.
 */
#ifndef CORE_NODE_SNAPSHOTTER_RETENTION_H
#define CORE_NODE_SNAPSHOTTER_RETENTION_H

#include <stdint.h>

struct snapshots;

/* How many of the newest entries lagging members need, up to half the database's size. */
uint64_t retention_for_members(const struct snapshots *s);

/* Update Raft's policy. Cheap enough for every turn. */
void retention_tick(const struct snapshots *s);

#endif
