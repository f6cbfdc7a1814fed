/* SPDX-License-Identifier: MIT */
/*
 * sip: a hash that nobody can aim at who does not know its seed.
 *
 * Included by our own code and by that which is compiled with SQLite's (core/db/sql/sqlite).
 */
#ifndef CORE_BASE_SIP_H
#define CORE_BASE_SIP_H

#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include "core/base/bytes.h"

static inline uint64_t sip_rotl(uint64_t x, int k)
{
    return x << k | x >> (64 - k);
}

static inline void sip_round(uint64_t v[4])
{
    v[0] += v[1], v[1] = sip_rotl(v[1], 13) ^ v[0], v[0] = sip_rotl(v[0], 32);
    v[2] += v[3], v[3] = sip_rotl(v[3], 16) ^ v[2];
    v[0] += v[3], v[3] = sip_rotl(v[3], 21) ^ v[0];
    v[2] += v[1], v[1] = sip_rotl(v[1], 17) ^ v[2], v[2] = sip_rotl(v[2], 32);
}

/* SipHash-1-3 (Aumasson and Bernstein), both halves of its key made of the seed. */
static inline uint64_t sip_hash(uint64_t seed, const void *key, size_t len)
{
    uint64_t k1 = (seed ^ seed >> 32) * 0x9e3779b97f4a7c15U;
    uint64_t v[4] = {seed ^ 0x736f6d6570736575U, k1 ^ 0x646f72616e646f6dU,
                     seed ^ 0x6c7967656e657261U, k1 ^ 0x7465646279746573U};
    const uint8_t *p = (const uint8_t *)key;
    uint64_t word;
    size_t left = len;

    for (; left >= 8; p += 8, left -= 8) {
        word = get_le64(p);
        v[3] ^= word;
        sip_round(v);
        v[0] ^= word;
    }
    word = (uint64_t)len << 56;
    /* The loads may overlap. */
    if (left >= 4)
        word |= get_le32(p) | (uint64_t)get_le32(p + left - 4) << 8 * (left - 4);
    else if (left > 0)
        word |= p[0] | (uint64_t)p[left / 2] << 8 * (left / 2) |
                (uint64_t)p[left - 1] << 8 * (left - 1);
    v[3] ^= word;
    sip_round(v);
    v[0] ^= word;
    v[2] ^= 0xff;
    for (int i = 0; i < 3; i++) sip_round(v);
    return v[0] ^ v[1] ^ v[2] ^ v[3];
}

#endif
