/* SPDX-License-Identifier: MIT */
/* The bytes: a zero, with which no message of protobuf begins; the sums, little endian. */
#include "core/db/engine/uploads.h"

#include <string.h>

#include "core/base/bytes.h"
#include "core/db/engine/internal.h"

bool uploads_has(const struct uploads *u, uint64_t sum)
{
    for (size_t i = 0; i < UPLOADS_KEPT; i++)
        if (sum != 0 && u->sums[i] == sum) return true;
    return false;
}

void uploads_add(struct uploads *u, uint64_t sum)
{
    size_t at = 0;

    if (sum == 0) return;
    while (at < UPLOADS_KEPT - 1 && u->sums[at] != sum) at++;
    memmove(u->sums + 1, u->sums, at * sizeof *u->sums);
    u->sums[0] = sum;
}

void uploads_encode(uint8_t out[UPLOADS_BYTES], const struct uploads *u)
{
    out[0] = 0;
    for (size_t i = 0; i < UPLOADS_KEPT; i++) put_le64(out + 1 + 8 * i, u->sums[i]);
}

void uploads_of(const struct db *d, struct uploads *out)
{
    for (size_t i = 0; i < UPLOADS_KEPT; i++) out->sums[i] = atomic_load(&d->uploads[i]);
}

void uploads_take(struct db *d, const uint8_t *data, size_t len)
{
    if (len < UPLOADS_BYTES || data[0] != 0) return;
    for (size_t i = 0; i < UPLOADS_KEPT; i++)
        atomic_store(&d->uploads[i], get_le64(data + 1 + 8 * i));
}
