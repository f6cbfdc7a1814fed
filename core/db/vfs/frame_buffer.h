/* SPDX-License-Identifier: MIT */
/*
 * Joins the writes to a WAL on disk. SQLite writes each frame's header and page separately, and
 * two unaligned system calls for each page take longer than the rest of a large transaction.
 *
 * Only frames of the open transaction wait here. They are written with its commit frame at the
 * latest, so no other connection can miss them. After a failed write they stay, and the
 * transaction cannot commit until they are written.
 *
 * One owner. A buffer that is zero but for its callback is empty. Results are SQLite's codes.
 */
#ifndef CORE_DB_VFS_FRAME_BUFFER_H
#define CORE_DB_VFS_FRAME_BUFFER_H

#include <sqlite3.h>
#include <stdbool.h>
#include <stdint.h>

struct frame_buffer {
    int (*write)(sqlite3_file *file, const void *data, int len, sqlite3_int64 at);
    uint8_t *data; /* owned */
    int len;
    sqlite3_int64 at;
    bool commits; /* the last frame header is that of a commit */
};

/* In place of xWrite(). */
int frame_buffer_write(struct frame_buffer *b, sqlite3_file *file, const void *data,
                       int len, sqlite3_int64 at);
/* Before the file is read up to `end`. */
int frame_buffer_flush(struct frame_buffer *b, sqlite3_file *file, sqlite3_int64 end);
/* Forgets what waits, which was never committed. */
void frame_buffer_fini(struct frame_buffer *b);

#endif
