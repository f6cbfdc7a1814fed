/* SPDX-License-Identifier: MIT */
#include "core/base/base64.h"

#define ALPHANUMERIC "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789"

void base64_encode(struct buf *out, const void *data, size_t len, unsigned flags)
{
    const char *digits = flags & BASE64_URL ? ALPHANUMERIC "-_" : ALPHANUMERIC "+/";
    const uint8_t *p = data;
    size_t size = (len + 2) / 3 * 4;
    char *to = len > 0 ? (char *)buf_reserve(out, size) : NULL;

    if (!to) return;
    for (; len >= 3; len -= 3, p += 3) {
        *to++ = digits[p[0] >> 2];
        *to++ = digits[(p[0] & 3) << 4 | p[1] >> 4];
        *to++ = digits[(p[1] & 15) << 2 | p[2] >> 6];
        *to++ = digits[p[2] & 63];
    }
    if (len > 0) {
        to[0] = digits[p[0] >> 2];
        to[1] = digits[(p[0] & 3) << 4 | (len == 2 ? p[1] >> 4 : 0)];
        to[2] = to[3] = '=';
        if (len == 2) to[2] = digits[(p[1] & 15) << 2];
        if (flags & BASE64_NO_PADDING) size -= 3 - len;
    }
    buf_advance(out, size);
}

static int base64_value(char c, bool url)
{
    if (c >= 'A' && c <= 'Z') return c - 'A';
    if (c >= 'a' && c <= 'z') return c - 'a' + 26;
    if (c >= '0' && c <= '9') return c - '0' + 52;
    if (c == (url ? '-' : '+')) return 62;
    return c == (url ? '_' : '/') ? 63 : -1;
}

ptrdiff_t base64_decode(void *out, size_t cap, const char *text, size_t len,
                        unsigned flags)
{
    unsigned bits = 0, n_bits = 0, padding = 0;
    size_t n = 0;

    for (size_t i = 0; i < len; i++) {
        int value = base64_value(text[i], flags & BASE64_URL);

        if ((flags & BASE64_MULTILINE) && (text[i] == '\r' || text[i] == '\n')) continue;
        if (text[i] == '=' && padding < 2) {
            padding++;
            continue;
        }
        if (value < 0 || padding > 0) return -1;
        bits = bits << 6 | (unsigned)value;
        n_bits += 6;
        if (n_bits < 8) continue;
        if (n == cap) return -1;
        n_bits -= 8;
        ((uint8_t *)out)[n++] = (uint8_t)(bits >> n_bits);
    }
    return n_bits < 6 ? (ptrdiff_t)n : -1;
}
