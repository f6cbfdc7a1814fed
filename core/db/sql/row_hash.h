/* SPDX-License-Identifier: MIT */
/*
 * row_hash: the values of a changed row as one number (effect.c).
 *
 * Included by our own code and by that which is compiled with SQLite's (sqlite/row.c),
 * and so without sqlite3.h: both must come to the same.
 */
#ifndef CORE_SQL_ROW_HASH_H
#define CORE_SQL_ROW_HASH_H

#include <stddef.h>
#include <stdint.h>
#include <string.h>

enum { ROW_INTEGER = 1, ROW_REAL, ROW_TEXT, ROW_BLOB, ROW_NULL }; /* as SQLite's types */

static const uint64_t ROW_K1 = 0xa0761d6478bd642f, ROW_K2 = 0xe7037ed1a0b428db;

static inline uint64_t row_hash_mum(uint64_t a, uint64_t b)
{
    __extension__ typedef unsigned __int128 u128;
    u128 r = (u128)a * b;
    return (uint64_t)r ^ (uint64_t)(r >> 64);
}

static inline uint64_t row_8(const unsigned char *p)
{
    uint64_t x;
    memcpy(&x, p, sizeof x);
    return x;
}

static inline uint64_t row_4(const unsigned char *p)
{
    uint32_t x;
    memcpy(&x, p, sizeof x);
    return x;
}

/* All of them, 16 at a time (as wyhash does), and of many 64 side by side. */
static inline uint64_t row_bytes(const void *data, size_t len)
{
    const unsigned char *p = data;
    uint64_t h = ROW_K2 ^ len, a = 0, b = 0;
    size_t n = len;

    if (n > 64) {
        uint64_t lane[3] = {h, h, h};
        for (; n > 64; n -= 64, p += 64) {
            h = row_hash_mum(row_8(p) ^ ROW_K1, row_8(p + 8) ^ h);
            lane[0] = row_hash_mum(row_8(p + 16) ^ ROW_K1, row_8(p + 24) ^ lane[0]);
            lane[1] = row_hash_mum(row_8(p + 32) ^ ROW_K2, row_8(p + 40) ^ lane[1]);
            lane[2] = row_hash_mum(row_8(p + 48) ^ ROW_K2, row_8(p + 56) ^ lane[2]);
        }
        h = row_hash_mum(h ^ lane[0], ROW_K1) ^
            row_hash_mum(lane[1] ^ ROW_K2, lane[2] ^ ROW_K1);
    }
    for (; n > 16; n -= 16, p += 16)
        h = row_hash_mum(row_8(p) ^ ROW_K1, row_8(p + 8) ^ h);
    if (n >= 8) {
        a = row_8(p);
        b = row_8(p + n - 8);
    } else if (n >= 4) {
        a = row_4(p);
        b = row_4(p + n - 4);
    } else if (n > 0) {
        a = (uint64_t)p[0] << 16 | (uint64_t)p[n / 2] << 8 | p[n - 1];
    }
    return row_hash_mum(a ^ ROW_K1, b ^ h);
}

static inline uint64_t row_add(uint64_t h, int type, uint64_t x)
{
    return row_hash_mum(h ^ x, ROW_K1 ^ (uint64_t)type);
}

/* A column of type REAL keeps whole numbers as integers, and where one looks decides
 * which of the two is seen: so they count the same. */
static inline uint64_t row_add_real(uint64_t h, double r)
{
    uint64_t x;

    if (r > -4e18 && r < 4e18 && r == (double)(int64_t)r)
        return row_add(h, ROW_INTEGER, (uint64_t)(int64_t)r);
    memcpy(&x, &r, sizeof x);
    return row_add(h, ROW_REAL, x);
}

#endif
