/* SPDX-License-Identifier: MIT */
/*
 * temp_sums: is what is read from a temporary file what was written?
 *
 * What SQLite sorts, keeps for a rollback or vacuums goes back into the database, and the
 * effect hash does not see it again [A3].  These files are written and read in pieces of any
 * size, so each block has a CRC32C of the bytes that it has so far.  Who wants a part of a
 * block reads all of it.
 *
 * The functions stand in the place of the file's own methods, which are in raw.  Beside what
 * these return: SQLITE_IOERR_DATA if a block has changed, SQLITE_IOERR_NOMEM.
 *
 * Owner: the thread that has the file.
 */
#ifndef CORE_VFS_TEMP_SUMS_H
#define CORE_VFS_TEMP_SUMS_H

#include <sqlite3.h>
#include <stddef.h>
#include <stdint.h>

struct temp_sums {
    sqlite3_file *file;            /* borrowed, as the next */
    const sqlite3_io_methods *raw; /* its xRead */
    struct temp_block {
        uint32_t crc, len; /* len 0: nothing is known */
    } *blocks;             /* owned */
    size_t n;
};

void temp_sums_fini(struct temp_sums *s);

/* As xRead. */
int temp_sums_read(struct temp_sums *s, void *out, int len, sqlite3_int64 at);
/* Before this is written. */
int temp_sums_write(struct temp_sums *s, const void *data, int len, sqlite3_int64 at);
/* Nothing is known any more of the blocks from this byte on: the file is cut there, or a
 * write has failed. */
void temp_sums_forget(struct temp_sums *s, sqlite3_int64 from);

#endif
