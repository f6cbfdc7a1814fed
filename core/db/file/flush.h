/* SPDX-License-Identifier: MIT */
/*
 * Writes the database file's dirty pages to the disk.
 *
 * Durability does not need that. But the kernel would otherwise collect the pages of many large
 * checkpoints and write them all at once, and the log's syncs would wait for seconds behind them.
 */
#ifndef CORE_DB_FILE_FLUSH_H
#define CORE_DB_FILE_FLUSH_H

struct db;

/* Any thread; waits for the disk. Does nothing in memory. A failure is ignored, since reads verify
 * each page's checksum. */
void dbfile_flush(const struct db *d);

#endif
