/* SPDX-License-Identifier: MIT */
#include "cli/text/json.h"

#include <errno.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include "core/base/text.h"

/*
 * jansson keeps integers of 64 bits and doubles, and text_real() prints a double in the
 * server's own form.  Only two kinds of literals would not survive: integers without
 * exponent outside 64 bits (the server writes 1e20 as 100000000000000000000) and "-0".
 * Both are doubles there, so they get a ".0" that makes them doubles here.
 */
static bool json_needs_point(const char *digits, size_t len)
{
    char literal[24];
    size_t sign = *digits == '-';

    if (memchr(digits, '.', len) || memchr(digits, 'e', len) || memchr(digits, 'E', len))
        return false;
    if (len == 2 && memcmp(digits, "-0", 2) == 0) return true;
    if (len - sign < 19) return false;
    if (len - sign > 19) return true;
    memcpy(literal, digits, len);
    literal[len] = '\0';
    errno = 0;
    strtoll(literal, NULL, 10);
    return errno == ERANGE;
}

/* Infinity, as ?exact writes it, would be an error: jansson has no number for it. */
static const char *const INFINITIES[] = {"9e999", "-9e999"};

static const char *json_find_infinity(const char *text, size_t len)
{
    for (size_t i = 0; i < 2; i++)
        if (strlen(INFINITIES[i]) == len && memcmp(INFINITIES[i], text, len) == 0)
            return INFINITIES[i];
    return NULL;
}

const char *json_infinity(const json_t *value)
{
    const char *key;

    if (json_object_size(value) != 1) return NULL;
    key = json_object_iter_key(json_object_iter((json_t *)(uintptr_t)value));
    return json_find_infinity(key, strlen(key));
}

/* Copies text to out with those points added, and infinity as the object that
 * json_infinity() knows; leaves out empty when there is neither. */
static void json_add_points(struct buf *out, const char *text, size_t len)
{
    size_t copied = 0;

    for (size_t i = 0; i < len;) {
        if (text[i] == '"') {
            for (i++; i < len && text[i] != '"'; i++) i += text[i] == '\\';
            i++;
        } else if (text[i] == '-' || (text[i] >= '0' && text[i] <= '9')) {
            size_t start = i;
            while (i < len && text[i] && strchr("+-.0123456789eE", text[i])) i++;
            const char *infinity = json_find_infinity(text + start, i - start);
            if (!infinity && !json_needs_point(text + start, i - start)) continue;
            buf_append(out, text + copied, (infinity ? start : i) - copied);
            if (infinity)
                buf_printf(out, "{\"%s\":null}", infinity);
            else
                buf_append_str(out, ".0");
            copied = i;
        } else {
            i++;
        }
    }
    if (copied > 0) buf_append(out, text + copied, len - copied);
}

enum err json_read(json_t **out, const char *text, size_t len, struct why *why)
{
    struct buf pointed;
    json_error_t at;
    enum err e;

    buf_init(&pointed, 0);
    json_add_points(&pointed, text, len);
    e = buf_error(&pointed);
    if (e) return why_set(why, e, "out of memory");
    if (pointed.len > 0) {
        text = (const char *)pointed.data;
        len = pointed.len;
    }
    *out = json_loadb(text ? text : "", len, JSON_DECODE_ANY | JSON_ALLOW_NUL, &at);
    buf_fini(&pointed);
    if (!*out) return why_set(why, ERR_CORRUPT, "invalid JSON from server: %s", at.text);
    return ERR_OK;
}

void json_mark_foreign(json_t *results, const char *text, size_t len)
{
    size_t depth = 0, n = 0;
    bool quoted = false;

    for (size_t i = 0; i < len; i++) {
        if (text[i] == '\\') {
            if (depth > 1 && len - i >= 6 && memcmp(text + i, "\\ufffd", 6) == 0)
                json_object_set_new(json_array_get(results, n - 1), "foreign",
                                    json_true());
            i++;
        } else if (text[i] == '"') {
            quoted = !quoted;
        } else if (!quoted && text[i] == '{') {
            n += ++depth == 2;
        } else if (!quoted && text[i] == '}') {
            depth--;
        }
    }
}

/* NULL: out of memory. */
static json_t *json_encode_blob(const json_t *bytes)
{
    static const char DIGITS[] =
        "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";
    size_t n = json_array_size(bytes);
    struct buf text;

    buf_init(&text, 0);
    for (size_t i = 0; i < n; i += 3) {
        uint32_t bits = 0;

        for (size_t k = 0; k < 3; k++)
            bits = bits << 8 | (uint8_t)json_integer_value(json_array_get(bytes, i + k));
        for (size_t k = 0; k < 4; k++)
            buf_append_u8(&text,
                          i + k > n ? '=' : (uint8_t)DIGITS[bits >> (18 - 6 * k) & 63]);
    }
    json_t *value = buf_error(&text)
                        ? NULL
                        : json_stringn(n ? (const char *)text.data : "", text.len);
    buf_fini(&text);
    return value;
}

bool json_find_blobs(json_t *rows, bool encode)
{
    bool found = false;

    for (size_t r = 0; r < json_array_size(rows); r++) {
        json_t *row = json_array_get(rows, r);

        for (size_t c = 0; c < json_array_size(row); c++) {
            if (!json_is_array(json_array_get(row, c))) continue;
            found = true;
            if (encode)
                json_array_set_new(row, c, json_encode_blob(json_array_get(row, c)));
        }
    }
    return found;
}

void json_append_string(struct buf *out, const char *s, size_t len)
{
    buf_append_u8(out, '"');
    for (size_t i = 0; i < len; i++) {
        unsigned char c = (unsigned char)s[i];
        switch (c) {
        case '"': buf_append_str(out, "\\\""); break;
        case '\\': buf_append_str(out, "\\\\"); break;
        case '\b': buf_append_str(out, "\\b"); break;
        case '\f': buf_append_str(out, "\\f"); break;
        case '\n': buf_append_str(out, "\\n"); break;
        case '\r': buf_append_str(out, "\\r"); break;
        case '\t': buf_append_str(out, "\\t"); break;
        default:
            if (c < 0x20 || c == '<' || c == '>' || c == '&') {
                buf_printf(out, "\\u%04x", c);
            } else if (len - i >= 3 && (memcmp(s + i, "\xe2\x80\xa8", 3) == 0 ||
                                        memcmp(s + i, "\xe2\x80\xa9", 3) == 0)) {
                buf_printf(out, "\\u20%02x", (unsigned char)s[i + 2] - 0x80);
                i += 2;
            } else {
                buf_append_u8(out, c);
            }
        }
    }
    buf_append_u8(out, '"');
}

void json_append_number(struct buf *out, const json_t *number)
{
    char text[TEXT_REAL_MAX];

    if (json_is_integer(number))
        buf_append_i64(out, json_integer_value(number));
    else
        buf_append(out, text, text_real(text, json_real_value(number)));
}
