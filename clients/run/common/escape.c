/* SPDX-License-Identifier: MIT */
#include "clients/run/common/escape.h"

#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>

/* C0, DEL, and both bytes of a C1 character in UTF-8. */
static bool escape_is_control(const uint8_t *start, const uint8_t *at)
{
    return *at < 0x20 || *at == 0x7f || (*at == 0xc2 && (at[1] & 0xe0) == 0x80) ||
           (at > start && at[-1] == 0xc2 && (*at & 0xe0) == 0x80);
}

const char *escape_text(char *out, size_t size, const char *text)
{
    const uint8_t *start = (const uint8_t *)text;
    size_t len = 0;

    for (const uint8_t *at = start; *at && len + sizeof "\\xNN" <= size; at++)
        if (escape_is_control(start, at))
            len += (size_t)snprintf(out + len, size - len, "\\x%02x", *at);
        else
            out[len++] = (char)*at;
    out[len] = 0;
    return out;
}
