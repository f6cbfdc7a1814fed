/* SPDX-License-Identifier: MIT */
#include "core/db/vfs/temp_sums.h"

#include <stdbool.h>
#include <stdlib.h>
#include <string.h>

#include "core/base/crc32c.h"
#include "core/db/sql/weight.h"

enum { BLOCK = 4096 };

struct part { /* of a piece: what lies in one block */
    size_t block;
    uint32_t from, len;
};

static struct part temp_sums_part(sqlite3_int64 at, int len)
{
    struct part p = {.block = (size_t)(at / BLOCK), .from = (uint32_t)(at % BLOCK)};

    p.len = (uint32_t)len < BLOCK - p.from ? (uint32_t)len : BLOCK - p.from;
    return p;
}

static bool temp_sums_fits(const struct temp_block *b, const uint8_t *data)
{
    return crc32c(0, data, b->len) == b->crc;
}

/* With zeroes behind the end of the file. */
static int temp_sums_fetch(struct temp_sums *s, size_t block, uint8_t out[BLOCK])
{
    int rc = s->raw->xRead(s->file, out, BLOCK, (sqlite3_int64)block * BLOCK);

    if (rc != SQLITE_OK && rc != SQLITE_IOERR_SHORT_READ) return rc;
    return temp_sums_fits(&s->blocks[block], out) ? SQLITE_OK : SQLITE_IOERR_DATA;
}

/* data has been read from there. */
static int temp_sums_check(struct temp_sums *s, struct part p, uint8_t *data)
{
    uint8_t whole[BLOCK];
    int rc;

    if (p.block >= s->n || p.from >= s->blocks[p.block].len) return SQLITE_OK;
    if (p.from == 0 && p.len >= s->blocks[p.block].len)
        return temp_sums_fits(&s->blocks[p.block], data) ? SQLITE_OK : SQLITE_IOERR_DATA;
    rc = temp_sums_fetch(s, p.block, whole);
    if (rc == SQLITE_OK) memcpy(data, whole + p.from, p.len);
    return rc;
}

int temp_sums_read(struct temp_sums *s, void *out, int len, sqlite3_int64 at)
{
    int read = s->raw->xRead(s->file, out, len, at);
    int rc = read == SQLITE_IOERR_SHORT_READ ? SQLITE_OK : read;

    for (int done = 0; done < len && rc == SQLITE_OK;) {
        struct part p = temp_sums_part(at + done, len - done);

        rc = temp_sums_check(s, p, (uint8_t *)out + done);
        done += (int)p.len;
    }
    return rc == SQLITE_OK ? read : rc;
}

static bool temp_sums_cover(struct temp_sums *s, size_t block)
{
    size_t n = 2 * block + 16;
    struct temp_block *more;

    if (block < s->n) return true;
    if ((more = realloc(s->blocks, n * sizeof *more)) == NULL) return false;
    memset(more + s->n, 0, (n - s->n) * sizeof *more);
    s->blocks = more;
    s->n = n;
    return true;
}

static int temp_sums_note(struct temp_sums *s, struct part p, const uint8_t *data)
{
    struct temp_block *b = &s->blocks[p.block];
    uint32_t end = p.from + p.len;
    uint8_t whole[BLOCK];

    if (p.from == 0 && end >= b->len) {
        b->crc = crc32c(0, data, p.len);
    } else if (p.from == b->len) {
        b->crc = crc32c(b->crc, data, p.len);
    } else {
        int rc = temp_sums_fetch(s, p.block, whole);

        if (rc != SQLITE_OK) return rc;
        memcpy(whole + p.from, data, p.len);
        if (end < b->len) end = b->len;
        b->crc = crc32c(0, whole, end);
    }
    b->len = end;
    return SQLITE_OK;
}

int temp_sums_write(struct temp_sums *s, const void *data, int len, sqlite3_int64 at)
{
    int rc = SQLITE_OK;

    if (!temp_sums_cover(s, (size_t)((at + len) / BLOCK)))
        return weight_lacks(SQLITE_IOERR_NOMEM);
    for (int done = 0; done < len && rc == SQLITE_OK;) {
        struct part p = temp_sums_part(at + done, len - done);

        rc = temp_sums_note(s, p, (const uint8_t *)data + done);
        done += (int)p.len;
    }
    return rc;
}

void temp_sums_forget(struct temp_sums *s, sqlite3_int64 from)
{
    size_t block = (size_t)(from / BLOCK);

    if (block < s->n) memset(s->blocks + block, 0, (s->n - block) * sizeof *s->blocks);
}

void temp_sums_fini(struct temp_sums *s)
{
    free(s->blocks);
}
