/* SPDX-License-Identifier: MIT */
#include "gateway/grpc/encode.h"

#include "core/base/utf8.h"
#include "core/db/sql/packed.h"

enum { VARINT_MAX = 10 };

static bool grpc_is_utf8(const uint8_t *text, size_t len)
{
    if (len == 0) return true;
    const uint8_t *rest = bytes_plain_end(text, text + len, "", 0);

    len -= (size_t)(rest - text);
    return utf8_prefix(rest, len) == len;
}

enum grpc_kind grpc_kind_of(const struct db_value *v)
{
    switch (v->type) {
    case DB_INTEGER: return GRPC_INTEGER;
    case DB_REAL: return GRPC_REAL;
    case DB_TEXT: return grpc_is_utf8(v->u.s.p, v->u.s.n) ? GRPC_TEXT : GRPC_RAW_TEXT;
    case DB_BLOB: return GRPC_BLOB;
    case DB_NULL: break;
    }
    return GRPC_NULL;
}

void grpc_put_varint(struct buf *out, uint64_t value)
{
    uint8_t *to = buf_reserve(out, VARINT_MAX);

    if (to) buf_advance(out, (size_t)(wire_put_varint(to, value) - to));
}

void grpc_put_double(struct buf *out, double value)
{
    uint64_t bits;
    uint8_t bytes[sizeof bits];

    memcpy(&bits, &value, sizeof bits);
    put_le64(bytes, bits);
    buf_append(out, bytes, sizeof bytes);
}

void grpc_put_number(struct buf *out, unsigned field, uint64_t value)
{
    uint8_t *to = value ? buf_reserve(out, 1 + VARINT_MAX) : NULL;

    if (to)
        buf_advance(
            out, (size_t)(wire_put_number(to, WIRE_TAG(field, WIRE_VARINT), value) - to));
}

void grpc_put_bytes(struct buf *out, unsigned field, const void *data, size_t len)
{
    uint8_t *to = buf_reserve(out, wire_bytes_size(len));

    if (to)
        buf_advance(
            out,
            (size_t)(wire_put_bytes(to, WIRE_TAG(field, WIRE_BYTES), data, len) - to));
}

void grpc_put_text(struct buf *out, unsigned field, const char *text, size_t len)
{
    grpc_put_bytes(out, field, text, len);
    if (buf_error(out)) return;
    uint8_t *copy = out->data + out->len - len;

    for (size_t at = utf8_prefix(copy, len); at < len;
         at += utf8_prefix(copy + at, len - at))
        copy[at] = '?';
}

void grpc_put_string(struct buf *out, unsigned field, const char *text)
{
    if (text && *text) grpc_put_text(out, field, text, strlen(text));
}

/* The internal Value has the same encoding, except that its text may be any bytes. */
void grpc_put_value(struct buf *out, unsigned field, const struct db_value *v)
{
    size_t size = packed_size(v);
    uint8_t *to = buf_reserve(out, wire_bytes_size(size));

    if (!to) return;
    uint8_t *end = packed_put(to, field, v);
    if (grpc_kind_of(v) == GRPC_RAW_TEXT)
        *(end - size) = WIRE_TAG(GRPC_RAW_TEXT, WIRE_BYTES);
    buf_advance(out, (size_t)(end - to));
}

size_t grpc_field_open(struct buf *out, unsigned field)
{
    const uint8_t head[] = {WIRE_TAG(field, WIRE_BYTES), 0};

    buf_append(out, head, sizeof head);
    return out->len;
}

/* One byte was reserved for the length; a longer length moves the content. */
void grpc_field_close(struct buf *out, size_t start)
{
    size_t len = out->len - start, extra = wire_varint_size(len) - 1;

    if (!buf_reserve(out, extra)) return;
    if (extra > 0) memmove(out->data + start + extra, out->data + start, len);
    wire_put_varint(out->data + start - 1, len);
    buf_advance(out, extra);
}
