/* SPDX-License-Identifier: MIT */
/*
 * Frees the disk space or memory that SQLite's WAL holds, without waiting for a write.
 *
 * Other checkpoints follow writes, which a node refuses when space is short. So this module repeats a
 * checkpoint that a reader has blocked, and truncates a file that was kept for reuse. room.h says how
 * urgent that is, and holds writes meanwhile [storage#releasing-space].
 *
 * Thread: node thread. One attempt at a time runs on the apply thread.
 */
#ifndef CORE_NODE_SNAPSHOTTER_WAL_RELEASE_H
#define CORE_NODE_SNAPSHOTTER_WAL_RELEASE_H

#include <stdbool.h>
#include <stdint.h>

struct snapshots;
struct wal_release; /* opaque */

struct wal_release *wal_release_new(struct snapshots *s); /* NULL when out of memory */
/* After the apply thread has stopped. NULL is allowed. */
void wal_release_free(struct wal_release *w);

/* After room_is_low(). Returns when to run it again at the latest. */
uint64_t wal_release_run(struct wal_release *w, uint64_t now_ms);
/* True while this follower applies nothing until its WAL is empty. */
bool wal_release_stops_follower(const struct wal_release *w);

#endif
