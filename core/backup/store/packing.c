/* SPDX-License-Identifier: MIT */
#include "core/backup/store/packing.h"

#include <stdlib.h>
#include <string.h>

#define ZLIB_CONST
#include <zlib.h>

#include "core/backup/store/store_kind.h"
#include "core/base/crc32c.h"
#include "core/base/io.h"

enum { GZIP_WINDOW = 15 + 16, PIECE = STORE_PIECE_BYTES };

enum err packing_write(void *file, const void *data, size_t len, struct why *why)
{
    struct packing_file *f = file;
    uint64_t room = io_room_wanted(f->size, len, 0);
    enum err e = room ? io_ask_room(f->dir, room, why) : ERR_OK;

    if (e) return e;
    if (f->stop && atomic_load(f->stop)) return why_set(why, ERR_CANCELLED, "stopped");
    if (!io_write_all(f->fd, (int64_t)f->size, data, len))
        return why_errno(why, "write a file in %s", f->dir);
    f->size += len;
    return ERR_OK;
}

enum err packing_pack(struct packing_file *to, int fd, uint64_t size, struct why *why)
{
    const struct store_put from = {.fd = fd, .size = size};
    uint8_t *in = malloc(2 * PIECE);
    z_stream z = {0};
    enum err e = ERR_OK;
    uint64_t at = 0;
    int rc = Z_OK;

    if (!in ||
        deflateInit2(&z, Z_BEST_SPEED, Z_DEFLATED, GZIP_WINDOW, 8, Z_DEFAULT_STRATEGY)) {
        free(in);
        return why_set(why, ERR_NOMEM, "out of memory");
    }
    while (!e && rc != Z_STREAM_END) {
        if (z.avail_in == 0 && at < size) {
            z.next_in = in;
            z.avail_in = size - at < PIECE ? (uInt)(size - at) : PIECE;
            e = store_read(&from, at, in, z.avail_in, why);
            if (e) break;
            at += z.avail_in;
        }
        z.next_out = in + PIECE;
        z.avail_out = PIECE;
        rc = deflate(&z, at == size ? Z_FINISH : Z_NO_FLUSH);
        CHECK(rc != Z_STREAM_ERROR);
        to->crc32c = crc32c(to->crc32c, in + PIECE, PIECE - z.avail_out);
        e = packing_write(to, in + PIECE, PIECE - z.avail_out, why);
    }
    deflateEnd(&z);
    free(in);
    return e;
}

struct unpacking {
    const struct store *store;
    const struct store_sink *sink;
    uint64_t bytes;
    uint32_t crc;
    uint8_t first[3];
    bool packed, whole; /* whole: a member of the file has just ended */
    z_stream z;
    uint8_t out[PIECE];
};

static enum err packing_pass_on(struct unpacking *u, const uint8_t *data, size_t len,
                                struct why *why)
{
    enum err e = ERR_OK;

    if (!u->packed) return u->sink->take(u->sink->arg, data, len, why);
    u->z.next_in = data;
    u->z.avail_in = (uInt)len;
    while (!e && (u->z.avail_in > 0 || (u->z.avail_out == 0 && !u->whole))) {
        int rc;

        if (u->whole) inflateReset(&u->z);
        u->z.next_out = u->out;
        u->z.avail_out = PIECE;
        rc = inflate(&u->z, Z_NO_FLUSH);
        if (rc == Z_MEM_ERROR) return why_set(why, ERR_NOMEM, "out of memory");
        if (rc != Z_OK && rc != Z_STREAM_END && rc != Z_BUF_ERROR)
            return why_set(why, ERR_CORRUPT, "it is damaged: gzip: %s",
                           u->z.msg ? u->z.msg : "invalid data");
        u->whole = rc == Z_STREAM_END;
        e = store_go_on(u->store, why);
        if (!e) e = u->sink->take(u->sink->arg, u->out, PIECE - u->z.avail_out, why);
    }
    return e;
}

static enum err packing_take(void *arg, const void *data, size_t len, struct why *why)
{
    struct unpacking *u = arg;
    const uint8_t *p = data;
    enum err e = ERR_OK;

    u->crc = crc32c(u->crc, data, len);
    for (; len > 0 && u->bytes < sizeof u->first; len--) {
        u->first[u->bytes++] = *p++;
        if (u->bytes < sizeof u->first) continue;
        u->packed = memcmp(u->first, "\x1f\x8b\x08", sizeof u->first) == 0;
        e = packing_pass_on(u, u->first, sizeof u->first, why);
    }
    u->bytes += len;
    return e || len == 0 ? e : packing_pass_on(u, p, len, why);
}

enum err packing_get(struct store *s, const char *name, const struct store_sink *sink,
                     struct packing_object *out, struct why *why)
{
    struct unpacking *u = calloc(1, sizeof *u);
    enum err e;

    if (!u || inflateInit2(&u->z, GZIP_WINDOW)) {
        free(u);
        return why_set(why, ERR_NOMEM, "out of memory");
    }
    u->store = s;
    u->sink = sink;
    e = store_get(s, name, &(struct store_sink){packing_take, u}, why);
    if (!e && u->bytes < sizeof u->first)
        e = sink->take(sink->arg, u->first, (size_t)u->bytes, why);
    if (!e && u->packed && !u->whole)
        e = why_set(why, ERR_CORRUPT, "it is cut off: gzip: unexpected end of file");
    if (out) *out = (struct packing_object){u->bytes, u->crc, u->packed};
    inflateEnd(&u->z);
    free(u);
    return e;
}
