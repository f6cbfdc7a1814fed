/* SPDX-License-Identifier: MIT */
#include "core/backup/store/packing.h"

#include <errno.h>
#include <string.h>

#include "core/backup/store/store_kind.h"
#include "core/base/crc32c.h"
#include "core/base/gunzip.h"
#include "core/base/gzip.h"
#include "core/base/io.h"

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
    struct gzip *g = gzip_new(fd, size, true);
    enum err e = g ? ERR_OK : why_set(why, ERR_NOMEM, "out of memory");
    uint8_t piece[32 << 10];
    ssize_t n = 0;

    while (!e && (n = gzip_read(g, piece, sizeof piece)) > 0) {
        to->crc32c = crc32c(to->crc32c, piece, (size_t)n);
        e = packing_write(to, piece, (size_t)n, why);
    }
    if (n < 0)
        e = errno ? why_errno(why, "read what is to be uploaded")
                  : why_set(why, ERR_IO, "what is to be uploaded has become shorter");
    gzip_free(g);
    return e;
}

struct unpacking {
    const struct store *store;
    const struct store_sink *sink;
    uint64_t bytes;
    uint32_t crc;
    uint8_t first[3];
    bool packed;
    struct gunzip gunzip;
};

static enum err packing_deliver(void *arg, const void *data, size_t len, struct why *why)
{
    struct unpacking *u = arg;
    enum err e = store_go_on(u->store, why);

    return e ? e : u->sink->take(u->sink->arg, data, len, why);
}

static enum err packing_pass_on(struct unpacking *u, const uint8_t *data, size_t len,
                                struct why *why)
{
    if (!u->packed) return u->sink->take(u->sink->arg, data, len, why);
    return gunzip_feed(&u->gunzip, data, len, why);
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
    struct unpacking u = {
        s, sink,
        .gunzip = {packing_deliver, &u, ERR_CORRUPT, .prefix = "it is damaged: gzip"}};
    enum err e = store_get(s, name, &(struct store_sink){packing_take, &u}, why);

    if (!e && u.bytes < sizeof u.first)
        e = sink->take(sink->arg, u.first, (size_t)u.bytes, why);
    if (!e && u.packed && !u.gunzip.complete)
        e = why_set(why, ERR_CORRUPT, "it is cut off: gzip: unexpected end of file");
    if (out) *out = (struct packing_object){u.bytes, u.crc, u.packed};
    inflateEnd(&u.gunzip.z);
    return e;
}
