/* SPDX-License-Identifier: MIT */
/*
 * Unsigned arithmetic that does not wrap.
 */
#ifndef CORE_BASE_SATURATING_H
#define CORE_BASE_SATURATING_H

#include <stdint.h>

static inline uint64_t saturating_sub(uint64_t a, uint64_t b)
{
    return a > b ? a - b : 0;
}

#endif
