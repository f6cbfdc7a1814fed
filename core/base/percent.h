/* SPDX-License-Identifier: MIT */
#ifndef CORE_BASE_PERCENT_H
#define CORE_BASE_PERCENT_H

#include "core/base/text.h"

/* Decode the character or URL escape at s[*at] and advance *at, which must be below len.
 * Returns the byte, or -1 without advancing if the escape is malformed. */
static inline int percent_next(const char *s, size_t len, size_t *at)
{
    if (s[*at] != '%') return (unsigned char)s[(*at)++];
    if (len - *at < 3) return -1;
    int high = text_hex_digit(s[*at + 1]), low = text_hex_digit(s[*at + 2]);

    if (high < 0 || low < 0) return -1;
    *at += 3;
    return high << 4 | low;
}

#endif
