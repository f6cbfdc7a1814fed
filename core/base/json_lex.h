/* SPDX-License-Identifier: MIT */
/*
 * JSON's tokens (RFC 8259), for the server's requests and the shell's responses. Pure.
 */
#ifndef CORE_BASE_JSON_LEX_H
#define CORE_BASE_JSON_LEX_H

#include <stdbool.h>
#include <stdint.h>
#include <string.h>

#include "core/base/text.h"
#include "core/base/utf8.h"

enum json_lex_status { JSON_LEX_OK, JSON_LEX_INVALID, JSON_LEX_NOT_UTF8 };

static inline void json_lex_skip_space(char **at, const char *end)
{
    while (*at < end && (**at == ' ' || **at == '\n' || **at == '\r' || **at == '\t'))
        ++*at;
}

/* The four digits at p, -1 if there are none. */
static inline long json_hex4(const char *p, const char *end)
{
    long v = 0;

    if (end - p < 4) return -1;
    for (int i = 0; i < 4; i++) {
        int digit = text_hex_digit(p[i]);
        if (digit < 0) return -1;
        v = v << 4 | digit;
    }
    return v;
}

static inline char *json_put_utf8(char *to, long c)
{
    if (c < 0x80) {
        *to++ = (char)c;
    } else if (c < 0x800) {
        *to++ = (char)(0xc0 | c >> 6);
        *to++ = (char)(0x80 | (c & 0x3f));
    } else if (c < 0x10000) {
        *to++ = (char)(0xe0 | c >> 12);
        *to++ = (char)(0x80 | (c >> 6 & 0x3f));
        *to++ = (char)(0x80 | (c & 0x3f));
    } else {
        *to++ = (char)(0xf0 | c >> 18);
        *to++ = (char)(0x80 | (c >> 12 & 0x3f));
        *to++ = (char)(0x80 | (c >> 6 & 0x3f));
        *to++ = (char)(0x80 | (c & 0x3f));
    }
    return to;
}

/* Decode the escape at *from (behind its backslash) to *to; false if it is none.  Never
 * longer than it was. */
static inline bool json_unescape(char **from, const char *end, char **to)
{
    static const char plain[] = "\"\\/bfnrt", meant[] = "\"\\/\b\f\n\r\t";
    const char *known;
    long c, low;

    if (*from == end) return false;
    known = **from ? strchr(plain, **from) : NULL;
    if (known) {
        *(*to)++ = meant[known - plain];
        *from += 1;
        return true;
    }
    if (**from != 'u') return false;
    c = json_hex4(*from + 1, end);
    if (c < 0) return false;
    *from += 5;
    if (c >= 0xd800 && c <= 0xdbff && end - *from >= 6 && (*from)[0] == '\\' &&
        (*from)[1] == 'u') {
        low = json_hex4(*from + 2, end);
        if (low >= 0xdc00 && low <= 0xdfff) {
            *to = json_put_utf8(*to, 0x10000 + ((c - 0xd800) << 10) + (low - 0xdc00));
            *from += 6;
            return true;
        }
    }
    *to = json_put_utf8(*to, c >= 0xd800 && c <= 0xdfff ? 0xfffd : c);
    return true;
}

/* Decodes the string whose quote is at *at in place, ends it with a NUL, and advances *at. */
static inline enum json_lex_status json_lex_string(char **at, char *end, char **text,
                                                   size_t *len)
{
    char *from = *at + 1, *start = from, *to;

    from = to =
        (char *)(uintptr_t)bytes_plain_end((uint8_t *)from, (uint8_t *)end, "\"\\", 2);
    for (;;) {
        if (from == end || (unsigned char)*from < 0x20) return JSON_LEX_INVALID;
        if (*from == '"') break;
        if (*from == '\\') {
            from++;
            if (!json_unescape(&from, end, &to)) return JSON_LEX_INVALID;
        } else if ((unsigned char)*from >= 0x80) {
            size_t n = utf8_len((uint8_t *)from, (uint8_t *)end);

            if (n == 0) return JSON_LEX_NOT_UTF8;
            memmove(to, from, n);
            to += n;
            from += n;
        } else {
            const uint8_t *stop =
                bytes_plain_end((uint8_t *)from, (uint8_t *)end, "\"\\", 2);
            size_t n = (size_t)((const char *)stop - from);

            memmove(to, from, n);
            to += n;
            from += n;
        }
    }
    *to = '\0'; /* over the quote at the latest */
    *at = from + 1;
    *text = start;
    *len = (size_t)(to - start);
    return JSON_LEX_OK;
}

static inline bool json_is_digit(const char *p, const char *end)
{
    return p < end && *p >= '0' && *p <= '9';
}

struct json_number {
    const char *s; /* as written */
    size_t n;
    bool whole; /* neither fraction nor exponent */
};

/* The number that begins at p (p < end). The caller checks what follows it. */
static inline bool json_lex_number(const char *p, const char *end,
                                   struct json_number *out)
{
    *out = (struct json_number){p, 0, true};
    if (*p == '-') p++;
    if (!json_is_digit(p, end)) return false;
    if (*p == '0')
        p++;
    else
        while (json_is_digit(p, end)) p++;
    if (p < end && *p == '.') {
        out->whole = false;
        if (!json_is_digit(++p, end)) return false;
        while (json_is_digit(p, end)) p++;
    }
    if (p < end && (*p == 'e' || *p == 'E')) {
        out->whole = false;
        p++;
        if (p < end && (*p == '+' || *p == '-')) p++;
        if (!json_is_digit(p, end)) return false;
        while (json_is_digit(p, end)) p++;
    }
    out->n = (size_t)(p - out->s);
    return true;
}

/* Its value, if it fits. */
static inline bool json_number_as_int(const struct json_number *n, int64_t *v)
{
    bool negative = n->s[0] == '-';
    uint64_t sum = 0, most = negative ? (uint64_t)INT64_MAX + 1 : INT64_MAX;

    if (!n->whole || n->n > 20) return false;
    for (size_t i = negative; i < n->n; i++) {
        uint64_t digit = (uint64_t)(n->s[i] - '0');

        if (sum > (most - digit) / 10) return false;
        sum = sum * 10 + digit;
    }
    *v = negative ? (int64_t)-sum : (int64_t)sum;
    return true;
}

#endif
