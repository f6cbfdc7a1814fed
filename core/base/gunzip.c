/* SPDX-License-Identifier: MIT */
#include "core/base/gunzip.h"

#include <string.h>
#include <unistd.h>

enum { GZIP_WINDOW = 15 + 16, PIECE = 32 << 10 };

bool gunzip_is_needed(int fd)
{
    char magic[2];

    return pread(fd, magic, 2, 0) == 2 && memcmp(magic, "\x1f\x8b", 2) == 0;
}

enum err gunzip_feed(struct gunzip *g, const void *data, size_t len, struct why *why)
{
    z_stream *z = &g->z;
    Bytef out[PIECE];
    enum err e = ERR_OK;

    if (!z->state && inflateInit2(z, GZIP_WINDOW))
        return why_set(why, ERR_NOMEM, "out of memory");
    z->next_in = (Bytef *)data;
    z->avail_in = (uInt)len;
    while (!e && (z->avail_in > 0 || (z->avail_out == 0 && !g->complete))) {
        if (g->complete) inflateReset(z); /* another member follows */
        z->next_out = out;
        z->avail_out = PIECE;
        int rc = inflate(z, Z_NO_FLUSH);
        z->next_out = NULL;
        if (rc == Z_MEM_ERROR) return why_set(why, ERR_NOMEM, "out of memory");
        if (rc != Z_OK && rc != Z_STREAM_END && rc != Z_BUF_ERROR)
            return why_set(why, g->corrupt, "%s: %s", g->prefix,
                           z->msg ? z->msg : "invalid data");
        g->complete = rc == Z_STREAM_END;
        e = g->sink(g->arg, out, PIECE - z->avail_out, why);
    }
    return e;
}

enum err gunzip_file(int fd, gunzip_sink sink, void *arg, struct why *why)
{
    struct gunzip g = {sink, arg, ERR_INVALID, .prefix = "invalid gzip data"};
    Bytef in[PIECE];
    enum err e = ERR_OK;

    for (off_t at = 0, n; !e && (n = pread(fd, in, PIECE, at)) != 0; at += n)
        e = n < 0 ? why_errno(why, "read the compressed file")
                  : gunzip_feed(&g, in, (size_t)n, why);
    inflateEnd(&g.z);
    if (e || g.complete) return e;
    return why_set(why, g.corrupt, "%s: unexpected end of file", g.prefix);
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
