/* SPDX-License-Identifier: MIT */
#include "core/backup/store/packing.h"

#include <string.h>

#include "core/backup/age/age.h"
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

static enum err packing_append(void *file, const void *data, size_t len, struct why *why)
{
    struct packing_file *f = file;

    f->crc32c = crc32c(f->crc32c, data, len);
    return packing_write(f, data, len, why);
}

/* As gzip_read(), without compression. *at is the offset of the next byte. */
static ssize_t packing_read_plain(struct readable from, uint64_t *at, uint64_t size,
                                  void *out, size_t len, struct why *why)
{
    if (len > size - *at) len = (size_t)(size - *at);
    if (readable_read(from, *at, out, len, why)) return -1;
    *at += len;
    return (ssize_t)len;
}

enum err packing_pack(struct packing_file *to, struct readable from, uint64_t size,
                      bool compress, const struct age_keys *keys, struct why *why)
{
    struct gzip *g = compress ? gzip_new(from, size, true) : NULL;
    enum err e = g || !compress ? ERR_OK : why_set(why, ERR_NOMEM, "out of memory");
    struct age_stream *age = NULL;
    uint8_t piece[32 << 10];
    uint64_t at = 0;
    ssize_t n = 0;
    struct why failure = {0};

    if (!e && keys)
        e = age_encrypt(&age, keys, (struct age_sink){packing_append, to}, why);
    while (!e) {
        n = g ? gzip_read(g, piece, sizeof piece, &failure)
              : packing_read_plain(from, &at, size, piece, sizeof piece, &failure);
        if (n <= 0) break;
        e = age ? age_write(age, piece, (size_t)n, why)
                : packing_append(to, piece, (size_t)n, why);
    }
    if (n < 0)
        e = why_set(why, failure.code, "read what is to be uploaded: %s", failure.text);
    if (!e && age) e = age_finish(age, why);
    age_free(age);
    gzip_free(g);
    return e;
}

struct unpacking {
    const struct store *store;
    const struct store_sink *sink;
    uint64_t bytes;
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
        .gunzip = {packing_deliver, &u, ERR_CORRUPT, .prefix = "it is corrupt: gzip"}};
    enum err e = encryption_get(s, name, &(struct store_sink){packing_take, &u},
                                out ? &out->stored : NULL, why);

    if (!e && u.bytes < sizeof u.first)
        e = sink->take(sink->arg, u.first, (size_t)u.bytes, why);
    if (!e && u.packed && !u.gunzip.complete)
        e = why_set(why, ERR_CORRUPT, "it is cut off: gzip: unexpected end of file");
    if (out) out->packed = u.packed;
    inflateEnd(&u.gunzip.z);
    return e;
}
