/* SPDX-License-Identifier: MIT */
/*
 * wire: protobuf's encoding, for the few messages that are too many, or too large, to go
 * through protobuf-c.  Pure.
 *
 * A field is a varint, number << 3 | wire type, and then its value.
 */
#ifndef CORE_BASE_WIRE_H
#define CORE_BASE_WIRE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

enum wire_type {
    WIRE_VARINT = 0,  /* sint64: zigzagged */
    WIRE_FIXED64 = 1, /* eight bytes, little endian */
    WIRE_BYTES = 2,   /* a varint with the length, and so many */
    WIRE_FIXED32 = 5  /* four bytes */
};

/* A tag of one byte: of a field below 16. */
#define WIRE_TAG(field, type) ((uint8_t)((field) << 3 | (type)))

static inline size_t wire_varint_size(uint64_t v)
{
    return (size_t)(63 - __builtin_clzll(v | 1)) / 7 + 1;
}

/* Gives what is behind it. */
static inline uint8_t *wire_put_varint(uint8_t *to, uint64_t v)
{
    for (; v >= 0x80; v >>= 7) *to++ = (uint8_t)(v | 0x80);
    *to++ = (uint8_t)v;
    return to;
}

/* A field with a number; or the tag and the length of one whose bytes follow. */
static inline uint8_t *wire_put_number(uint8_t *to, uint8_t tag, uint64_t v)
{
    *to++ = tag;
    return wire_put_varint(to, v);
}

static inline size_t wire_bytes_size(size_t len)
{
    return 1 + wire_varint_size(len) + len;
}

static inline uint8_t *wire_put_bytes(uint8_t *to, uint8_t tag, const void *data,
                                      size_t len)
{
    to = wire_put_number(to, tag, len);
    if (len > 0) memcpy(to, data, len);
    return to + len;
}

/* *p is behind it then.  False: there is none, or only a part. */
static inline bool wire_get_varint(const uint8_t **p, const uint8_t *end, uint64_t *out)
{
    if (*p < end && **p < 0x80) { /* most have one byte */
        *out = *(*p)++;
        return true;
    }
    *out = 0;
    for (unsigned shift = 0; shift < 64 && *p < end; shift += 7) {
        uint8_t b = *(*p)++;

        *out |= (uint64_t)(b & 0x7f) << shift;
        if (b < 0x80) return true;
    }
    return false;
}

/* Small negative numbers are short, too. */
static inline uint64_t wire_zigzag(int64_t v)
{
    return (uint64_t)v << 1 ^ (v < 0 ? UINT64_MAX : 0);
}

static inline int64_t wire_unzigzag(uint64_t v)
{
    return (int64_t)(v >> 1 ^ (~(v & 1) + 1));
}

#endif
