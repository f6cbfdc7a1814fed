/* SPDX-License-Identifier: MIT */
#include "core/raft/wal/mend.h"

#include <string.h>

#include "core/base/bytes.h"
#include "core/base/crc32c.h"
#include "core/raft/wal/segment.h"

enum {
    SECTOR = 512,
    LONGEST = 64 << 10, /* bytes of payload */
    CRC_BYTES = 4,      /* at the beginning of a record, and not counted in itself */
    LEN_BITS = 32,      /* of the length, which stands behind it */
};

#define POLYNOMIAL 0x82f63b78 /* of CRC-32C, its bits reversed */

bool mend_lacks_sector(const uint8_t *data, uint64_t from, uint64_t to)
{
    static const uint8_t zeroes[SECTOR];

    for (uint64_t end; from < to; from = end) {
        end = segment_round_up(from + 1, SECTOR);
        if (end > to) end = to;
        if (memcmp(data + from, zeroes, (size_t)(end - from)) == 0) return true;
    }
    return false;
}

static void mend_turn(uint8_t *p, uint64_t bit)
{
    p[bit / 8] ^= (uint8_t)(1 << bit % 8);
}

/* Each bit changes the CRC in a way of its own: the last one by the polynomial, and each
 * before it by that, shifted once more.  UINT64_MAX: it is none. */
static uint64_t mend_find_bit(uint32_t change, uint64_t bits)
{
    uint32_t by = POLYNOMIAL;

    for (uint64_t at = bits; at-- > 0; by = by >> 1 ^ (by & 1 ? POLYNOMIAL : 0))
        if (by == change) return at;
    return UINT64_MAX;
}

bool mend_record(uint8_t *p, uint64_t left, uint32_t seed, bool torn, uint32_t *at)
{
    struct record r;
    uint64_t size, bit;
    uint32_t change;

    if (left < RECORD_HEADER) return false;
    for (bit = CRC_BYTES * 8; bit < CRC_BYTES * 8 + LEN_BITS; bit++) {
        *at = (uint32_t)(bit / 8);
        mend_turn(p, bit);
        if (get_le32(p + CRC_BYTES) <= LONGEST &&
            segment_record_decode(&r, seed, p, left))
            return true;
        mend_turn(p, bit);
    }
    size = segment_record_size(get_le32(p + CRC_BYTES));
    if (torn || size > left || size > LONGEST) return false;
    change = get_le32(p) ^ crc32c(seed, p + CRC_BYTES, (size_t)size - CRC_BYTES);
    if (change != 0 && (change & (change - 1)) == 0) { /* in the CRC itself */
        for (bit = 0; change >> bit != 1;) bit++;
    } else {
        bit = mend_find_bit(change, (size - CRC_BYTES) * 8);
        if (bit == UINT64_MAX) return false;
        bit += CRC_BYTES * 8;
    }
    *at = (uint32_t)(bit / 8);
    mend_turn(p, bit);
    if (segment_record_decode(&r, seed, p, left)) return true;
    mend_turn(p, bit);
    return false;
}
