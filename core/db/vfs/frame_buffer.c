/* SPDX-License-Identifier: MIT */
#include "core/db/vfs/frame_buffer.h"

#include <stdlib.h>
#include <string.h>

#include "core/base/bytes.h"

/* https://www.sqlite.org/fileformat2.html, 4.1 */
enum {
    FRAME_HEADER = 24,
    COMMIT_AT = 4,
    CAPACITY = 15 * (FRAME_HEADER + 4096) /* under 64 KiB, as in io_write_all() */
};

int frame_buffer_flush(struct frame_buffer *b, sqlite3_file *file, sqlite3_int64 end)
{
    if (b->len == 0 || end <= b->at) return SQLITE_OK;
    int rc = b->write(file, b->data, b->len, b->at);

    if (rc == SQLITE_OK) b->len = 0;
    return rc;
}

int frame_buffer_write(struct frame_buffer *b, sqlite3_file *file, const void *data,
                       int len, sqlite3_int64 at)
{
    bool is_header = len == FRAME_HEADER;

    /* After a rollback, SQLite goes on with an earlier frame, or restarts the WAL. */
    if ((is_header || at == 0) && at < b->at + b->len)
        b->len = at > b->at ? (int)(at - b->at) : 0;
    if (at != b->at + b->len || len > CAPACITY - b->len) {
        int rc = frame_buffer_flush(b, file, INT64_MAX);

        if (rc != SQLITE_OK) return rc;
    }
    if (is_header) b->commits = get_be32((const uint8_t *)data + COMMIT_AT) != 0;
    /* No page follows a commit's header if SQLite only corrects its checksum. */
    if (b->len == 0 && (!is_header || b->commits)) return b->write(file, data, len, at);
    if (!b->data && !(b->data = malloc(CAPACITY))) return b->write(file, data, len, at);
    if (b->len == 0) b->at = at;
    memcpy(b->data + b->len, data, (size_t)len);
    b->len += len;
    if (is_header || !b->commits) return SQLITE_OK;
    int rc = frame_buffer_flush(b, file, INT64_MAX);

    b->len = 0; /* a commit that has failed is rolled back */
    return rc;
}

void frame_buffer_fini(struct frame_buffer *b)
{
    free(b->data);
    *b = (struct frame_buffer){.write = b->write};
}
