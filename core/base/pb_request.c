/* SPDX-License-Identifier: MIT */
/*
 * A one-pass decoder for the usual form of a proto3 message: known fields, none of them in two places.
 * It reports no error: protobuf-c decodes or rejects whatever it declines.
 */
#include "core/base/bytes.h"
#include "core/base/pb.h"
#include "core/base/wire.h"

/* The size bounds the memory that a declined message wastes. */
enum { MESSAGE_MAX = 64 << 10, DEPTH_MAX = 8, PREFIX_MAX = 5 };

struct pb_field {
    uint64_t tag;
    uint64_t number; /* the value, or the length of the bytes that end the field */
};

__attribute__((always_inline)) static inline bool
pb_next(struct pb_field *f, const uint8_t **p, const uint8_t *end)
{
    const uint8_t *start = *p;

    if (!wire_get_varint(p, end, &f->tag) || *p - start > PREFIX_MAX) return false;
    if ((f->tag & 7) == WIRE_FIXED64 && end - *p >= 8) {
        f->number = get_le64(*p);
        *p += 8;
        return true;
    }
    if ((f->tag & 7) == WIRE_FIXED32 && end - *p >= 4) {
        f->number = get_le32(*p);
        *p += 4;
        return true;
    }
    if (!wire_get_varint(p, end, &f->number)) return false;
    if ((f->tag & 7) == WIRE_VARINT)
        return f->number != 0 || (*p)[-1] == 0; /* else it overflowed */
    if ((f->tag & 7) != WIRE_BYTES || *p - start > PREFIX_MAX ||
        f->number > (uint64_t)(end - *p))
        return false;
    *p += f->number;
    return true;
}

static bool pb_store(void *to, ProtobufCType type, struct pb_field f, const uint8_t *end,
                     struct arena *a)
{
    const unsigned wire = f.tag & 7;

    switch (type) {
    case PROTOBUF_C_TYPE_BOOL: *(protobuf_c_boolean *)to = f.number != 0; break;
    case PROTOBUF_C_TYPE_ENUM:
    case PROTOBUF_C_TYPE_UINT32: *(uint32_t *)to = (uint32_t)f.number; break;
    case PROTOBUF_C_TYPE_SINT32:
        *(int32_t *)to = (int32_t)wire_unzigzag((uint32_t)f.number);
        break;
    case PROTOBUF_C_TYPE_INT64:
    case PROTOBUF_C_TYPE_UINT64: *(uint64_t *)to = f.number; break;
    case PROTOBUF_C_TYPE_SINT64: *(int64_t *)to = wire_unzigzag(f.number); break;
    case PROTOBUF_C_TYPE_FIXED32:
        *(uint32_t *)to = (uint32_t)f.number;
        return wire == WIRE_FIXED32;
    case PROTOBUF_C_TYPE_DOUBLE:
    case PROTOBUF_C_TYPE_FIXED64: memcpy(to, &f.number, 8); return wire == WIRE_FIXED64;
    case PROTOBUF_C_TYPE_STRING:
        if (wire == WIRE_BYTES)
            *(char **)to = arena_strndup(a, (const char *)end - f.number, f.number);
        return wire == WIRE_BYTES;
    case PROTOBUF_C_TYPE_BYTES:
        *(ProtobufCBinaryData *)to = (ProtobufCBinaryData){0};
        if (wire == WIRE_BYTES && f.number > 0)
            *(ProtobufCBinaryData *)to =
                (ProtobufCBinaryData){f.number, arena_dup(a, end - f.number, f.number)};
        return wire == WIRE_BYTES;
    default: return false;
    }
    return wire == WIRE_VARINT;
}

/* Fields are sorted, and few numbers are reserved. id is not 0. */
static const ProtobufCFieldDescriptor *
pb_find_field(const ProtobufCMessageDescriptor *type, uint64_t id)
{
    if (id <= type->n_fields && type->fields[id - 1].id == id)
        return &type->fields[id - 1];
    for (size_t i = type->n_fields; i-- > 0;)
        if (type->fields[i].id == id) return &type->fields[i];
    return NULL;
}

/* A failed allocation may show only in the arena. */
static void *pb_decode(const ProtobufCMessageDescriptor *type, const uint8_t *p,
                       const uint8_t *end, struct arena *a, unsigned depth)
{
    char *m = depth < DEPTH_MAX ? arena_alloc(a, type->sizeof_message) : NULL;
    struct pb_field f, ahead;

    if (!m) return NULL;
    protobuf_c_message_init(type, m);
    for (uint64_t seen = 1; p != end;) { /* a bit for each field number; 0 is none */
        if (!pb_next(&f, &p, end)) return NULL;
        const uint64_t id = f.tag >> 3;

        if (id >= 64 || (seen >> id & 1)) return NULL;
        seen |= UINT64_C(1) << id;
        const ProtobufCFieldDescriptor *d = pb_find_field(type, id);

        if (!d) return NULL;
        void *to = m + d->offset, *quantifier = m + d->quantifier_offset;
        size_t n = 1;

        if (d->flags & PROTOBUF_C_FIELD_FLAG_ONEOF) {
            if (*(uint32_t *)quantifier != 0) return NULL;
            *(uint32_t *)quantifier = d->id;
        }
        if (d->type != PROTOBUF_C_TYPE_MESSAGE) {
            if (d->label != PROTOBUF_C_LABEL_NONE || !pb_store(to, d->type, f, p, a))
                return NULL;
            continue;
        }
        if (d->label == PROTOBUF_C_LABEL_REPEATED) {
            for (const uint8_t *q = p; pb_next(&ahead, &q, end) && ahead.tag == f.tag;)
                n++;
            *(size_t *)quantifier = n;
            *(void **)to = arena_alloc(a, n * sizeof(void *));
            to = *(void **)to;
        }
        if (!to || (f.tag & 7) != WIRE_BYTES) return NULL;
        for (void **item = to; n > 0; item++) {
            *item = pb_decode(d->descriptor, p - f.number, p, a, depth + 1);
            if (!*item || (--n > 0 && !pb_next(&f, &p, end))) return NULL;
        }
    }
    return m;
}

enum err pb_unpack_request(void *out_message, const ProtobufCMessageDescriptor *type,
                           struct arena *a, const uint8_t *data, size_t len,
                           struct why *why)
{
    void *m =
        len > 0 && len <= MESSAGE_MAX ? pb_decode(type, data, data + len, a, 0) : NULL;

    if (!m || arena_failed(a)) return pb_unpack(out_message, type, a, data, len, why);
    memcpy(out_message, (void *)&m, sizeof m);
    return ERR_OK;
}
