/* SPDX-License-Identifier: MIT */
#include "clients/run/forward/session/spool.h"

#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/uio.h>
#include <unistd.h>

enum { BLOCK_BYTES = 1 << 20, RECYCLED_BYTES = 4096 };

void spool_reserve_standard_descriptors(void)
{
    int fd;

    do fd = open("/dev/null", O_RDONLY);
    while (fd >= 0 && fd <= STDERR_FILENO);
    if (fd >= 0) close(fd);
}

int spool_create_file(char *path, size_t cap)
{
    const char *directory = getenv("TMPDIR");

    snprintf(path, cap, "%s/rqlite-run-XXXXXX",
             directory && *directory ? directory : "/tmp");
    spool_reserve_standard_descriptors();
    return mkostemp(path, O_CLOEXEC);
}

static void spool_write_block(struct spool *spool)
{
    size_t len = spool->block.len;
    struct iovec parts[] = {{&len, sizeof len}, {spool->block.data, len}};
    ssize_t total = (ssize_t)(sizeof len + len);

    if (!spool->has_file) {
        char path[PATH_MAX];

        spool->fd = spool_create_file(path, sizeof path);
        spool->has_file = spool->fd >= 0;
        if (spool->has_file) unlink(path);
    }
    if (pwritev(spool->fd, parts, 2, spool->written) != total) spool->error = SQLITE_FULL;
    spool->written += total;
    buf_clear(&spool->block);
}

static void spool_read_block(struct spool *spool)
{
    size_t len;

    buf_clear(&spool->block);
    spool->at = 0;
    if (pread(spool->fd, &len, sizeof len, spool->read) != sizeof len ||
        !buf_reserve(&spool->block, len) ||
        pread(spool->fd, spool->block.data, len, spool->read + (off_t)sizeof len) !=
            (ssize_t)len) {
        spool->error = SQLITE_IOERR_READ;
        return;
    }
    buf_advance(&spool->block, len);
    spool->read += (int64_t)(sizeof len + len);
}

void spool_append(struct spool *spool, struct value v)
{
    size_t before = spool->block.len;

    if (spool->error) return;
    value_encode(&spool->block, v);
    spool->bytes += spool->block.len - before;
    if (spool->block.error) spool->error = SQLITE_NOMEM;
    if (spool->limit_bytes && spool->bytes > spool->limit_bytes)
        spool->error = SQLITE_TOOBIG;
    if (++spool->column < spool->width) return;
    spool->column = 0;
    if (spool->block.len >= BLOCK_BYTES) spool_write_block(spool);
}

int spool_fill(struct spool *spool, sqlite3_stmt *statement)
{
    while (!spool->error && REAL(step)(statement) == SQLITE_ROW) {
        spool->width = REAL(column_count)(statement);
        for (int i = 0; i < spool->width; i++)
            spool_append(spool, value_from_sqlite(REAL(column_value)(statement, i)));
    }
    return REAL(reset)(statement);
}

bool spool_next_row(struct spool *spool)
{
    if (!spool->reading && spool->column && !spool->error) spool->error = SQLITE_PROTOCOL;
    if (!spool->reading && spool->has_file && spool->block.len) spool_write_block(spool);
    spool->reading = true;
    if (!spool->error && spool->at == spool->block.len && spool->read < spool->written)
        spool_read_block(spool);
    return !spool->error && spool->at < spool->block.len;
}

static uint64_t spool_digest_block(uint64_t digest, const struct buf *block)
{
    for (size_t at = 0; at < block->len;)
        digest = value_digest(digest, value_decode(block, &at));
    return digest;
}

bool spool_digest(const struct spool *spool, uint64_t *out)
{
    struct spool reader = {.fd = spool->fd, .error = spool->error};

    for (*out = 0; !reader.error && reader.read < spool->written;) {
        spool_read_block(&reader);
        *out = spool_digest_block(*out, &reader.block);
    }
    if (!reader.error && !(spool->has_file && spool->reading))
        *out = spool_digest_block(*out, &spool->block);
    buf_fini(&reader.block);
    return !reader.error;
}

void spool_clear(struct spool *spool)
{
    if (spool->has_file) close(spool->fd);
    buf_fini(&spool->block);
    *spool = (struct spool){.limit_bytes = spool->limit_bytes};
}

void spool_recycle(struct spool *spool)
{
    if (spool->has_file || spool->error || spool->block.cap > RECYCLED_BYTES)
        spool_clear(spool);
    spool->width = spool->column = 0;
    spool->bytes = spool->at = spool->block.len = 0;
    spool->reading = false;
}

int64_t spool_take_integer(struct spool *spool)
{
    int64_t integer = spool_next_row(spool) ? spool_take(spool).integer : 0;

    spool_clear(spool);
    return integer;
}
