/* SPDX-License-Identifier: MIT */
/*
 * Syncs the database file, so that its page list can be emptied.
 *
 * Otherwise the kernel would also collect the pages of many large checkpoints and write them all at
 * once, and the log's syncs would wait for seconds behind them.
 */
#ifndef CORE_DB_FILE_FLUSH_H
#define CORE_DB_FILE_FLUSH_H

#include <stdint.h>

struct db;

/* Any thread; waits for the disk. Does nothing in memory. Unless `index` is 0, the file equalled that
 * snapshot, the newest, when db_page_list_epoch() returned `epoch`. A failure only ends the page list,
 * since reads verify each page's checksum. pace_until_ms: as for trickle_file(). */
void dbfile_flush(const struct db *d, uint64_t epoch, uint64_t index,
                  uint64_t pace_until_ms);
/* Any thread. Only its trickle_file(), while checkpoints go on. */
void dbfile_trickle(const struct db *d, uint64_t until_ms);

#endif
