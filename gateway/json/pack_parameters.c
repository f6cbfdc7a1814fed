/* SPDX-License-Identifier: MIT */
#include "gateway/json/pack_parameters.h"

#include "core/base/bytes.h"

static size_t pack_value_size(const Rqlite__Value *v)
{
    switch (v->kind_case) {
    case RQLITE__VALUE__KIND_INTEGER:
        return 1 + wire_varint_size(wire_zigzag(v->integer));
    case RQLITE__VALUE__KIND_REAL: return 1 + 8;
    case RQLITE__VALUE__KIND_TEXT: return wire_bytes_size(v->text.len);
    case RQLITE__VALUE__KIND_BLOB: return wire_bytes_size(v->blob.len);
    default: return 0;
    }
}

static uint8_t *pack_put_value(uint8_t *to, const Rqlite__Value *v)
{
    uint64_t bits;

    switch (v->kind_case) {
    case RQLITE__VALUE__KIND_INTEGER:
        *to++ = WIRE_TAG(1, WIRE_VARINT);
        return wire_put_varint(to, wire_zigzag(v->integer));
    case RQLITE__VALUE__KIND_REAL:
        *to++ = WIRE_TAG(2, WIRE_FIXED64);
        memcpy(&bits, &v->real, sizeof bits);
        put_le64(to, bits);
        return to + 8;
    case RQLITE__VALUE__KIND_TEXT:
        return pack_put_bytes(to, WIRE_TAG(3, WIRE_BYTES), v->text.data, v->text.len);
    case RQLITE__VALUE__KIND_BLOB:
        return pack_put_bytes(to, WIRE_TAG(4, WIRE_BYTES), v->blob.data, v->blob.len);
    default: return to;
    }
}

static size_t pack_parameter_size(const Rqlite__Parameter *p)
{
    size_t n = strlen(p->name);

    return wire_bytes_size(pack_value_size(p->value)) + (n > 0 ? wire_bytes_size(n) : 0);
}

static uint8_t *pack_put_parameter(uint8_t *to, const Rqlite__Parameter *p)
{
    size_t n = strlen(p->name);

    *to++ = WIRE_TAG(1, WIRE_BYTES);
    to = wire_put_varint(to, pack_value_size(p->value));
    to = pack_put_value(to, p->value);
    return n > 0 ? pack_put_bytes(to, WIRE_TAG(2, WIRE_BYTES), p->name, n) : to;
}

size_t pack_parameters_size(Rqlite__Parameter *const *list, size_t n)
{
    size_t size = 0;

    for (size_t i = 0; i < n; i++) size += wire_bytes_size(pack_parameter_size(list[i]));
    return size;
}

uint8_t *pack_parameters(uint8_t *to, Rqlite__Parameter *const *list, size_t n)
{
    for (size_t i = 0; i < n; i++) {
        *to++ = WIRE_TAG(2, WIRE_BYTES);
        to = wire_put_varint(to, pack_parameter_size(list[i]));
        to = pack_put_parameter(to, list[i]);
    }
    return to;
}
