/* SPDX-License-Identifier: MIT */
#include "gateway/grpc/frame.h"

#include <stdio.h>
#include <stdlib.h>

#include "core/base/bytes.h"
#include "core/base/gzip.h"

static enum err grpc_too_large(size_t max, struct why *why)
{
    return why_set(why, ERR_TOO_BIG, "message is larger than the limit of %zu bytes",
                   max);
}

enum err grpc_frame_next(struct grpc_frame *out, const struct buf *in, size_t *at,
                         size_t max, struct why *why)
{
    *out = (struct grpc_frame){0};
    if (in->len - *at < GRPC_PREFIX) return ERR_NOTHING;
    const uint8_t *p = in->data + *at;

    *out = (struct grpc_frame){p + GRPC_PREFIX, get_be32(p + 1), p[0] == 1};
    if (p[0] > 1) return why_set(why, ERR_CORRUPT, "invalid compression flag");
    if (out->len > max) return grpc_too_large(max, why);
    if (out->len > in->len - *at - GRPC_PREFIX) return ERR_NOTHING;
    *at += GRPC_PREFIX + out->len;
    return ERR_OK;
}

struct inflated {
    struct buf bytes; /* first */
    struct arena *payer;
    bool refused;
};

static bool grpc_may_inflate(struct buf *b, size_t bytes)
{
    struct inflated *i = (struct inflated *)b;

    i->refused = i->payer->afford && !i->payer->afford(i->payer, bytes - b->cap);
    return !i->refused;
}

enum err grpc_frame_decode(void **out, const struct grpc_frame *f,
                           const ProtobufCMessageDescriptor *type, size_t max,
                           struct arena *arena, struct why *why)
{
    if (!f->compressed || f->len == 0)
        return pb_unpack_request((void *)out, type, arena, f->data, f->len, why);

    struct inflated plain = {.bytes = {.limit = max, .may_hold = grpc_may_inflate},
                             .payer = arena};
    enum err e = gzip_decompress(&plain.bytes, f->data, f->len);

    if (!e)
        e = pb_unpack((void *)out, type, arena, plain.bytes.data, plain.bytes.len, why);
    else if (e == ERR_NOMEM || plain.refused)
        e = why_set(why, ERR_NOMEM, "out of memory");
    else if (e == ERR_TOO_BIG)
        e = grpc_too_large(max, why);
    else
        e = why_set(why, e, "invalid gzip data");
    buf_fini(&plain.bytes);
    return e;
}

size_t grpc_frame_open(struct buf *out)
{
    static const uint8_t prefix[GRPC_PREFIX];
    size_t start = out->len;

    buf_append(out, prefix, sizeof prefix);
    return start;
}

void grpc_frame_close(struct buf *out, size_t start)
{
    if (buf_error(out)) return;
    size_t len = out->len - start - GRPC_PREFIX;

    for (size_t i = GRPC_PREFIX - 1; i > 0; i--, len >>= 8)
        out->data[start + i] = (uint8_t)len;
}

void grpc_frame_put(struct buf *out, const ProtobufCMessage *message)
{
    size_t start = grpc_frame_open(out);
    uint8_t *to = buf_reserve(out, protobuf_c_message_get_packed_size(message));

    if (to) buf_advance(out, protobuf_c_message_pack(message, to));
    grpc_frame_close(out, start);
}

void grpc_frames_compress(struct buf *frames)
{
    enum { MIN_BYTES = 1024, MAX_BYTES = 1 << 20 /* more would stall an event loop */ };
    struct buf out = {.limit = frames->len};
    struct grpc_frame f;
    enum err e = ERR_OK;

    if (frames->len < MIN_BYTES || frames->len > MAX_BYTES || buf_error(frames)) return;
    for (size_t at = 0; !e && !grpc_frame_next(&f, frames, &at, MAX_BYTES, NULL);) {
        size_t start = grpc_frame_open(&out);

        e = gzip_compress(&out, f.data, f.len);
        grpc_frame_close(&out, start);
        if (!e) out.data[start] = 1;
    }
    if (!e) { /* free the larger block: a stream accounts only for the length */
        out.limit = frames->limit;
        out.may_hold = frames->may_hold;
        buf_fini(frames);
        *frames = out;
    } else {
        buf_fini(&out);
    }
}

bool grpc_timeout_parse(uint64_t *timeout_ns, const char *text)
{
    static const char units[] = "numSMH";
    static const uint64_t unit_ns[] = {1,          1000,        1000000,
                                       1000000000, 60000000000, 3600000000000};
    const uint64_t year_ns = unit_ns[5] * 24 * 365;
    size_t digits = strspn(text, "0123456789");
    const char *unit = text[digits] ? strchr(units, text[digits]) : NULL;

    if (digits == 0 || digits > 8 || !unit || text[digits + 1]) return false;
    uint64_t count = strtoull(text, NULL, 10), each_ns = unit_ns[unit - units];
    *timeout_ns = count > year_ns / each_ns ? year_ns : count * each_ns;
    return true;
}

const char *grpc_message_escape(struct arena *arena, const char *text)
{
    size_t len = strlen(text);
    char *out = arena_alloc(arena, 3 * len + 1), *to = out;

    if (!out) return NULL;
    for (size_t i = 0; i < len; i++) {
        unsigned char c = (unsigned char)text[i];
        bool outer_space = c == ' ' && (i == 0 || i == len - 1); /* RFC 9113, 8.2.1 */

        if (c < ' ' || c > '~' || c == '%' || outer_space)
            to += snprintf(to, 4, "%%%02X", c);
        else
            *to++ = (char)c;
    }
    *to = '\0';
    return out;
}
