/* SPDX-License-Identifier: MIT */
#include "core/base/gzip.h"

#include <stdbool.h>
#include <stdlib.h>
#include <zlib.h>

enum {
    READ_BYTES = 32 * 1024,
    GZIP_WRAPPER = 16 /* zlib: gzip instead of zlib header */
};

struct gzip {
    z_stream z;
    struct readable from;
    uint64_t off, size;
    bool ended;
    uint8_t in[READ_BYTES];
};

struct gzip *gzip_new(struct readable from, uint64_t size, bool fastest)
{
    struct gzip *g = calloc(1, sizeof *g);

    if (!g) return NULL;
    if (deflateInit2(&g->z, fastest ? Z_BEST_SPEED : Z_DEFAULT_COMPRESSION, Z_DEFLATED,
                     MAX_WBITS + GZIP_WRAPPER, 8, Z_DEFAULT_STRATEGY) != Z_OK) {
        free(g);
        return NULL;
    }
    g->from = from;
    g->size = size;
    return g;
}

void gzip_free(struct gzip *g)
{
    if (!g) return;
    deflateEnd(&g->z);
    free(g);
}

static bool gzip_refill(struct gzip *g, struct why *why)
{
    uint64_t left = g->size - g->off;
    size_t want = left < sizeof g->in ? (size_t)left : sizeof g->in;

    if (readable_read(g->from, g->off, g->in, want, why)) return false;
    g->off += want;
    g->z.next_in = g->in;
    g->z.avail_in = (uInt)want;
    return true;
}

ssize_t gzip_read(struct gzip *g, void *out, size_t cap, struct why *why)
{
    if (cap > INT32_MAX) cap = INT32_MAX;
    g->z.next_out = out;
    g->z.avail_out = (uInt)cap;
    while (!g->ended && g->z.avail_out > 0) {
        int z;

        if (g->z.avail_in == 0 && g->off < g->size && !gzip_refill(g, why)) return -1;
        z = deflate(&g->z, g->off < g->size ? Z_NO_FLUSH : Z_FINISH);
        g->ended = z == Z_STREAM_END;
        if (!g->ended && z != Z_OK && z != Z_BUF_ERROR) {
            (void)why_set(why, ERR_IO, "compression failed");
            return -1;
        }
    }
    return (ssize_t)(cap - g->z.avail_out);
}

static enum err gzip_run(z_stream *z, int (*step)(z_stream *, int), int flush,
                         struct buf *out)
{
    uint8_t block[READ_BYTES];
    int rc = Z_OK;

    while (rc == Z_OK && !buf_error(out)) {
        z->next_out = block;
        z->avail_out = sizeof block;
        rc = step(z, flush);
        buf_append(out, block, sizeof block - z->avail_out);
    }
    if (buf_error(out)) return buf_error(out);
    if (rc == Z_MEM_ERROR) return ERR_NOMEM;
    return rc == Z_STREAM_END && z->avail_in == 0 ? ERR_OK : ERR_CORRUPT;
}

enum err gzip_compress(struct buf *out, const uint8_t *data, size_t len)
{
    z_stream z = {.next_in = (uint8_t *)data, .avail_in = (uInt)len};

    if (deflateInit2(&z, Z_BEST_SPEED, Z_DEFLATED, MAX_WBITS + GZIP_WRAPPER, 8,
                     Z_DEFAULT_STRATEGY) != Z_OK)
        return ERR_NOMEM;
    enum err e = gzip_run(&z, deflate, Z_FINISH, out);
    deflateEnd(&z);
    return e;
}

static enum err gzip_inflate(struct buf *out, const uint8_t *data, size_t len, int bits)
{
    z_stream z = {.next_in = (uint8_t *)data, .avail_in = (uInt)len};

    if (inflateInit2(&z, bits) != Z_OK) return ERR_NOMEM;
    enum err e = gzip_run(&z, inflate, Z_NO_FLUSH, out);
    inflateEnd(&z);
    return e;
}

enum err gzip_decompress(struct buf *out, const uint8_t *data, size_t len)
{
    return gzip_inflate(out, data, len, MAX_WBITS + GZIP_WRAPPER);
}

enum err gzip_decompress_raw(struct buf *out, const uint8_t *data, size_t len)
{
    return gzip_inflate(out, data, len, -MAX_WBITS);
}
