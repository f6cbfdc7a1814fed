/* SPDX-License-Identifier: MIT */
/* Arrays with an element per page or frame. */
#ifndef CLIENTS_RUN_COMMON_ARRAY_H
#define CLIENTS_RUN_COMMON_ARRAY_H

#include <stdbool.h>
#include <stdlib.h>
#include <string.h>

/* Ensures that *array has `needed` elements. New ones are zero. False if out of memory. */
static inline bool array_reserve(void *array, size_t *capacity, size_t needed,
                                 size_t size)
{
    size_t grown = needed + needed / 8 + (needed < 128 ? needed / 2 : 64);
    char *data;

    if (needed <= *capacity) return true;
    memcpy(&data, array, sizeof data);
    if (!(data = reallocarray(data, grown, size))) return false;
    memset(data + *capacity * size, 0, (grown - *capacity) * size);
    memcpy(array, &data, sizeof data);
    *capacity = grown;
    return true;
}

#endif
