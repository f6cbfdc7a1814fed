/* SPDX-License-Identifier: MIT */
#include "core/base/gunzip.h"

#include <string.h>
#include <unistd.h>
#include <zlib.h>

enum { GZIP_WINDOW = 15 + 16, PIECE = 32 << 10 };

bool gunzip_is_needed(int fd)
{
    char magic[2];

    return pread(fd, magic, 2, 0) == 2 && memcmp(magic, "\x1f\x8b", 2) == 0;
}

static enum err gunzip_run(z_stream *z, int fd, gunzip_sink sink, void *arg,
                           struct why *why)
{
    Bytef in[PIECE], out[PIECE];
    enum err e = ERR_OK;
    int rc = Z_OK;

    for (off_t at = 0; !e;) {
        if (z->avail_in == 0) {
            ssize_t n = pread(fd, in, PIECE, at);

            if (n < 0) return why_errno(why, "read the compressed file");
            if (n == 0 && rc == Z_STREAM_END) break;
            z->next_in = in;
            z->avail_in = (uInt)n;
            at += n;
        }
        if (rc == Z_STREAM_END) inflateReset(z); /* another member follows */
        z->next_out = out;
        z->avail_out = PIECE;
        rc = inflate(z, Z_NO_FLUSH);
        if (rc == Z_MEM_ERROR) return why_set(why, ERR_NOMEM, "out of memory");
        if (rc != Z_OK && rc != Z_STREAM_END)
            return why_set(why, ERR_INVALID, "invalid gzip data: %s",
                           z->msg ? z->msg : "unexpected end of file");
        e = sink(arg, out, PIECE - z->avail_out, why);
    }
    return e;
}

enum err gunzip_file(int fd, gunzip_sink sink, void *arg, struct why *why)
{
    z_stream z = {0};

    if (inflateInit2(&z, GZIP_WINDOW)) return why_set(why, ERR_NOMEM, "out of memory");
    enum err e = gunzip_run(&z, fd, sink, arg, why);
    inflateEnd(&z);
    return e;
}

struct head {
    char *out;
    size_t len, cap;
};

static enum err gunzip_fill_head(void *arg, const void *data, size_t len, struct why *why)
{
    struct head *h = arg;

    (void)why;
    if (len > h->cap - h->len) len = h->cap - h->len;
    memcpy(h->out + h->len, data, len);
    h->len += len;
    return h->len == h->cap ? ERR_CANCELLED : ERR_OK;
}

ssize_t gunzip_head(int fd, void *out, size_t cap)
{
    struct head h = {.out = out, .cap = cap};
    struct why why;

    if (gunzip_is_needed(fd) &&
        (gunzip_file(fd, gunzip_fill_head, &h, &why) == ERR_OK || h.len > 0))
        return (ssize_t)h.len;
    return pread(fd, out, cap, 0);
}
