/* SPDX-License-Identifier: MIT */
#include "core/base/pb.h"

#include <stdckdint.h>
#include <string.h>

#include "core/base/wire.h"

enum { DEPTH_MAX = 16 }; /* of messages in messages; ours have fewer */

static void *pb_alloc_in_arena(void *arena, size_t size)
{
    return arena_alloc(arena, size);
}

static void pb_free_with_arena(void *arena, void *p)
{
    (void)arena;
    (void)p;
}

ProtobufCAllocator pb_allocator(struct arena *a)
{
    return (ProtobufCAllocator){pb_alloc_in_arena, pb_free_with_arena, a};
}

enum err pb_unpack(void *out_message, const ProtobufCMessageDescriptor *type,
                   struct arena *a, const void *data, size_t len, struct why *why)
{
    ProtobufCAllocator in_arena = pb_allocator(a);
    bool failed_before = a->failed, failed_now;
    ProtobufCMessage *message;

    a->failed = false; /* the library says NULL for bad bytes and for no memory alike */
    message = protobuf_c_message_unpack(type, &in_arena, len, data);
    failed_now = a->failed;
    a->failed = failed_before || failed_now;
    memcpy(out_message, &message, sizeof message);
    if (message) return ERR_OK;
    if (failed_now)
        return why_set(why, ERR_NOMEM, "decode %s: out of memory", type->name);
    return why_set(why, ERR_CORRUPT, "decode %s: malformed message", type->name);
}

/* Pass over the value of a field with this tag, which has *len bytes then. */
static bool pb_pass_value(const uint8_t **p, const uint8_t *end, uint64_t tag,
                          uint64_t *len)
{
    uint64_t value;

    switch (tag & 7) {
    case WIRE_VARINT: *len = 0; return wire_get_varint(p, end, &value);
    case WIRE_FIXED64: *len = 8; break;
    case WIRE_FIXED32: *len = 4; break;
    case WIRE_BYTES:
        if (!wire_get_varint(p, end, len)) return false;
        break;
    default: return false;
    }
    if (*len > (uint64_t)(end - *p)) return false;
    *p += *len;
    return true;
}

/* Take the fields of a message from *left.  Of packed numbers each byte may be one. */
static enum err pb_count(const ProtobufCMessageDescriptor *type, const uint8_t *p,
                         size_t size, unsigned depth, size_t *left)
{
    const uint8_t *end = size ? p + size : p;

    if (depth > DEPTH_MAX) return ERR_CORRUPT;
    while (p != end) {
        const ProtobufCFieldDescriptor *f;
        uint64_t tag, len;
        enum err e;

        if (*left == 0) return ERR_TOO_BIG;
        --*left;
        if (!wire_get_varint(&p, end, &tag) || tag > UINT32_MAX ||
            !pb_pass_value(&p, end, tag, &len))
            return ERR_CORRUPT;
        if ((tag & 7) != WIRE_BYTES) continue;
        f = protobuf_c_message_descriptor_get_field(type, (unsigned)(tag >> 3));
        if (f == NULL || f->type == PROTOBUF_C_TYPE_STRING ||
            f->type == PROTOBUF_C_TYPE_BYTES)
            continue;
        if (f->type == PROTOBUF_C_TYPE_MESSAGE) {
            e = pb_count(f->descriptor, p - len, (size_t)len, depth + 1, left);
            if (e) return e;
        } else if (len > *left) {
            return ERR_TOO_BIG;
        } else {
            *left -= (size_t)len;
        }
    }
    return ERR_OK;
}

enum err pb_unpack_bounded(void *out_message, const ProtobufCMessageDescriptor *type,
                           struct arena *a, const void *data, size_t len,
                           size_t fields_max, struct why *why)
{
    size_t left = fields_max;
    enum err e = pb_count(type, data, len, 0, &left);

    if (e == ERR_TOO_BIG)
        return why_set(why, e, "decode %s: more than %zu fields", type->name, fields_max);
    if (e) return why_set(why, e, "decode %s: malformed message", type->name);
    return pb_unpack(out_message, type, a, data, len, why);
}

struct blob *pb_pack(const ProtobufCMessage *message, size_t spare)
{
    size_t len = protobuf_c_message_get_packed_size(message), cap;
    struct blob *b;

    if (ckd_add(&cap, len, spare)) return NULL;
    b = blob_new(cap);
    if (!b) return NULL;
    b->len = (uint32_t)protobuf_c_message_pack(message, b->data);
    CHECK(b->len == len);
    return b;
}
