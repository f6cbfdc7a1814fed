/* SPDX-License-Identifier: MIT */
/*
 * Where a write-ahead log has the latest version of each page.
 *
 * A frame is complete once its header and its page are both written, in either order, or
 * else once its checksum is right. Checksums alone cannot decide that: SQLite before
 * 3.50.2 commits frames with wrong ones after a rollback to a savepoint.
 *
 * One owner. Reads the log through the given reader, and does no other I/O.
 */
#ifndef CLIENTS_RUN_PAGES_COMMIT_WAL_INDEX_H
#define CLIENTS_RUN_PAGES_COMMIT_WAL_INDEX_H

#include "clients/run/pages/commit/format.h"
#include "core/base/err.h"

struct wal_index {
    struct file_reader wal;
    /* Called, with wal.context, for the page of each frame that is added or dropped. */
    void (*on_change)(void *context, uint32_t page, bool added);
    uint8_t header[WAL_HEADER_BYTES];
    uint32_t page_size; /* 0 if the header is invalid */
    uint32_t n_frames;

    struct wal_frame *frames;
    size_t frames_capacity;
    struct wal_slot *slots; /* a hash table by page */
    size_t n_slots, used_slots;
    uint64_t run_from, run_to; /* the latest writes, each after the one before */
    bool header_came_first;    /* in the last frame; from SQLite 3.55 its page does */
};

/* Drops all frames. The header is NULL for a log that is empty or missing. */
void wal_index_restart(struct wal_index *index, const uint8_t *header);
/* Calls on_change for every page that the log may have, whether indexed or not. */
void wal_index_report_all(const struct wal_index *index);
/* Drops frames that a write to the log replaces. Returns the commit frame that the write
 * completes, or 0. The reader must already return the written bytes. */
uint32_t wal_index_on_write(struct wal_index *index, uint64_t offset, size_t len);
/* Keeps only so many frames, unless the log has the last one whole. True if it drops any. */
bool wal_index_drop_unwritten(struct wal_index *index, uint32_t keep);
/* Adds frames up to a commit frame, after dropping any that the log no longer has. */
MUST_USE enum err wal_index_extend(struct wal_index *index, uint32_t commit_frame,
                                   struct why *why);

/* The size of the database after the last frame; 0 unless that is a commit frame. */
uint32_t wal_index_db_pages(const struct wal_index *index);
/* The length of the log up to the last frame. */
uint64_t wal_index_bytes(const struct wal_index *index);
/* The offset of the page's latest version in the log, or 0. */
uint64_t wal_index_find(const struct wal_index *index, uint32_t page);

#endif
