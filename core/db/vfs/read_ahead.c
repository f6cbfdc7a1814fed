/* SPDX-License-Identifier: MIT */
#include "core/db/vfs/read_ahead.h"

#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "core/db/sql/rules.h"

enum { WINDOW_BYTES_MAX = 32 * DB_PAGE, GAP_BYTES_MAX = 2 * DB_PAGE };

struct read_ahead {
    sqlite3_int64 start, end; /* of the latest read from the file */
    bool has_data;            /* it went into data */
    char data[WINDOW_BYTES_MAX];
};

struct read_ahead *read_ahead_new(void)
{
    return calloc(1, sizeof(struct read_ahead));
}

/* The window doubles while reads are consecutive, so scattered pages cost little more. */
bool read_ahead_copy(struct read_ahead *r, sqlite3_file *file,
                     const sqlite3_io_methods *methods, void *out, int len,
                     sqlite3_int64 at)
{
    if (!r->has_data || at < r->start || at + len > r->end) {
        bool continues = at >= r->end && at - r->end <= GAP_BYTES_MAX;
        int window = (int)MIN(2 * (r->end - r->start), WINDOW_BYTES_MAX);

        r->has_data = continues && window > len &&
                      methods->xRead(file, r->data, window, at) == SQLITE_OK;
        r->start = at;
        r->end = at + (r->has_data ? window : len);
    }
    if (r->has_data) memcpy(out, r->data + (at - r->start), (size_t)len);
    return r->has_data;
}
