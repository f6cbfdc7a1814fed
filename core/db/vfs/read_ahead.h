/* SPDX-License-Identifier: MIT */
/*
 * Read-ahead: fetches consecutive pages of the main file with one system call.
 *
 * It must end with its read transaction. Until then, a checkpoint changes only pages that the
 * transaction reads from the WAL.
 *
 * Thread: the connection's.
 */
#ifndef CORE_DB_VFS_READ_AHEAD_H
#define CORE_DB_VFS_READ_AHEAD_H

#include <sqlite3.h>
#include <stdbool.h>

struct read_ahead;

/* For free(). NULL when out of memory. */
struct read_ahead *read_ahead_new(void);
/* False: the caller reads these bytes itself, and so meets only errors that concern them. */
bool read_ahead_copy(struct read_ahead *r, sqlite3_file *file,
                     const sqlite3_io_methods *methods, void *out, int len,
                     sqlite3_int64 at);

#endif
