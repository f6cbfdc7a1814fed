/* SPDX-License-Identifier: MIT */
#include "core/db/feed/record.h"

#include "core/base/bytes.h"
#include "core/base/crc32c.h"
#include "core/base/io.h"

enum { FRAME = FEED_RECORD_HEAD + FEED_RECORD_TAIL };

void feed_record_frame(const struct feed_record *r, uint8_t head[FEED_RECORD_HEAD],
                       uint8_t tail[FEED_RECORD_TAIL])
{
    put_le32(head, r->len);
    put_le32(head + 4, r->commit);
    put_le64(head + 8, r->index);
    put_le64(head + 16, r->time_ms);
    put_le32(tail, crc32c(crc32c(0, head, FEED_RECORD_HEAD), r->change, r->len));
}

bool feed_record_check(const uint8_t *data, size_t len, size_t *whole, uint64_t *first)
{
    *first = FRAME;
    for (*whole = 0; len - *whole >= FRAME;) {
        const uint8_t *p = data + *whole;
        uint64_t size = FRAME + (uint64_t)get_le32(p);

        if (*whole == 0) *first = size;
        if (size > len - *whole) break;
        if (get_le32(p + size - FEED_RECORD_TAIL) !=
            crc32c(0, p, size - FEED_RECORD_TAIL))
            return false;
        *whole += size;
    }
    return true;
}

bool feed_record_next(const struct buf *b, size_t *at, struct feed_record *out)
{
    if (*at >= b->len) return false;
    const uint8_t *p = b->data + *at;

    *out = (struct feed_record){.len = get_le32(p),
                                .commit = get_le32(p + 4),
                                .index = get_le64(p + 8),
                                .time_ms = get_le64(p + 16),
                                .change = p + FEED_RECORD_HEAD};
    *at += FRAME + (size_t)out->len;
    return true;
}

struct source {
    struct io_file *file; /* NULL: fd */
    const struct io *io;
    int fd;
};

static enum err record_fetch(const struct source *s, uint64_t offset, void *out,
                             size_t len, size_t *got, struct why *why)
{
    if (s->file) return s->io->ops->read(s->file, offset, out, len, got, why);
    int64_t n = io_read_all(s->fd, (int64_t)offset, out, len);

    *got = (size_t)n;
    return n < 0 ? why_errno(why, "read changes") : ERR_OK;
}

static enum err record_read_from(const struct source *s, uint64_t offset, uint64_t end,
                                 size_t bytes, struct buf *out, struct why *why)
{
    uint64_t want = end - offset < bytes ? end - offset : bytes, first;

    for (;;) {
        uint8_t *to = buf_reserve(out, want);
        size_t got, whole;

        if (!to) return why_set(why, buf_error(out), "no memory for a change");
        enum err e = record_fetch(s, offset, to, want, &got, why);
        if (e) return e;
        bool sound = feed_record_check(to, got, &whole, &first);
        buf_advance(out, whole);
        if (whole > 0) return ERR_OK;
        if (!sound || got < want || first > end - offset || first <= want)
            return why_set(why, ERR_CORRUPT, "a change is corrupt");
        want = first;
    }
}

enum err feed_record_read(struct io_file *file, const struct io *io, uint64_t offset,
                          uint64_t end, size_t bytes, struct buf *out, struct why *why)
{
    return record_read_from(&(struct source){.file = file, .io = io}, offset, end, bytes,
                            out, why);
}

enum err feed_record_read_fd(int fd, uint64_t offset, uint64_t end, size_t bytes,
                             struct buf *out, struct why *why)
{
    return record_read_from(&(struct source){.fd = fd}, offset, end, bytes, out, why);
}
