/* SPDX-License-Identifier: MIT */
/*
 * packed: a value as the message Value of proto/command.proto.  Pure.
 */
#ifndef CORE_SQL_PACKED_H
#define CORE_SQL_PACKED_H

#include "core/base/bytes.h"
#include "core/base/wire.h"
#include "core/db/sql/stmt.h"

/* Of the message, without the field that it is in. */
static inline size_t packed_size(const struct db_value *v)
{
    switch (v->type) {
    case DB_NULL: return 0;
    case DB_INTEGER: return 1 + wire_varint_size(wire_zigzag(v->u.i));
    case DB_REAL: return 1 + 8;
    case DB_TEXT:
    case DB_BLOB: return wire_bytes_size(v->u.s.n);
    }
    return 0;
}

/* As a field of that number.  Gives what is behind it. */
static inline uint8_t *packed_put(uint8_t *p, unsigned field, const struct db_value *v)
{
    uint64_t bits;

    p = wire_put_number(p, WIRE_TAG(field, WIRE_BYTES), packed_size(v));
    switch (v->type) {
    case DB_NULL: break;
    case DB_INTEGER:
        return wire_put_number(p, WIRE_TAG(1, WIRE_VARINT), wire_zigzag(v->u.i));
    case DB_REAL:
        memcpy(&bits, &v->u.r, sizeof bits);
        *p++ = WIRE_TAG(2, WIRE_FIXED64);
        put_le64(p, bits);
        return p + 8;
    case DB_TEXT: return wire_put_bytes(p, WIRE_TAG(3, WIRE_BYTES), v->u.s.p, v->u.s.n);
    case DB_BLOB: return wire_put_bytes(p, WIRE_TAG(4, WIRE_BYTES), v->u.s.p, v->u.s.n);
    }
    return p;
}

#endif
