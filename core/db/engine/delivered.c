/* SPDX-License-Identifier: MIT */
/* The bytes: a zero, with which no message of protobuf begins; the index, little endian. */
#include "core/db/engine/delivered.h"

#include "core/base/bytes.h"
#include "core/db/engine/internal.h"

void delivered_encode(uint8_t out[DELIVERED_BYTES], uint64_t index)
{
    out[0] = 0;
    put_le64(out + 1, index);
}

uint64_t delivered_of(const struct db *d)
{
    return atomic_load(&d->delivered);
}

void delivered_take(struct db *d, const uint8_t *data, size_t len)
{
    if (len == DELIVERED_BYTES && data[0] == 0 && get_le64(data + 1) > delivered_of(d))
        atomic_store(&d->delivered, get_le64(data + 1));
}
