/* SPDX-License-Identifier: MIT */
#include "cli/text/json.h"

#include <math.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include "core/base/base64.h"
#include "core/base/json_lex.h"
#include "core/base/text.h"
#include "core/base/utf8.h"

enum { DEPTH_MAX = 2048 };

/* jansson's parser reads a byte at a time, and refuses some numbers that the server writes. */
struct json_reader {
    char *at, *end; /* in a copy of the text, with a NUL at its end */
    int cell_depth; /* of the cells of the rows that are being read, or 0 */
    bool no_memory;
};

/* Infinity, as ?exact writes it, becomes an object with that key: jansson has no number for it. */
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

/* A blob becomes an object with its bytes in one string: a value for each would take 40 bytes. */
static const char BLOB_KEY[] = "blob bytes";

const uint8_t *json_blob(const json_t *value, size_t *len)
{
    const json_t *bytes = json_is_object(value) ? json_object_get(value, BLOB_KEY) : NULL;

    *len = json_string_length(bytes);
    return (const uint8_t *)json_string_value(bytes);
}

static bool json_accept(struct json_reader *r, char c)
{
    json_lex_skip_space(&r->at, r->end);
    if (*r->at != c) return false;
    r->at++;
    return true;
}

static json_t *json_allocated(struct json_reader *r, json_t *value)
{
    r->no_memory |= !value;
    return value;
}

static json_t *json_read_literal(struct json_reader *r, const char *word, json_t *value)
{
    if (strncmp(r->at, word, strlen(word)) != 0) return NULL;
    r->at += strlen(word);
    return value;
}

/* "-0" and integers outside 64 bits are reals, which text_real() prints as the server does. */
static json_t *json_read_number(struct json_reader *r)
{
    struct json_number number;
    int64_t integer;

    if (!json_lex_number(r->at, r->end, &number)) return NULL;
    r->at += number.n;
    if (json_number_as_int(&number, &integer) && (integer != 0 || *number.s != '-'))
        return json_allocated(r, json_integer(integer));
    double real = strtod(number.s, NULL);

    return json_allocated(r, isinf(real) ? json_pack("{sn}", INFINITIES[real < 0])
                                         : json_real(real));
}

static bool json_read_string(struct json_reader *r, char **text, size_t *len)
{
    json_lex_skip_space(&r->at, r->end);
    return *r->at == '"' && json_lex_string(&r->at, r->end, text, len) == JSON_LEX_OK;
}

/* Decodes in place, since the bytes are shorter than their digits. */
static json_t *json_read_blob(struct json_reader *r)
{
    char *const bytes = r->at++;
    size_t n = 0;

    while (n == 0 ? !json_accept(r, ']') : json_accept(r, ',')) {
        json_lex_skip_space(&r->at, r->end);
        const char *first = r->at;
        unsigned byte = 0;

        while (byte <= UINT8_MAX && *r->at >= '0' && *r->at <= '9')
            byte = 10 * byte + (unsigned)(*r->at++ - '0');
        if (r->at == first || byte > UINT8_MAX) return NULL;
        bytes[n++] = (char)byte;
    }
    if (n > 0 && !json_accept(r, ']')) return NULL;
    return json_allocated(r, json_pack("{so}", BLOB_KEY, json_stringn_nocheck(bytes, n)));
}

static json_t *json_read_value(struct json_reader *r, int depth);

static bool json_read_member(struct json_reader *r, json_t *parent, int depth)
{
    char *key = NULL;
    size_t len = 0;

    if (json_is_object(parent) &&
        !(json_read_string(r, &key, &len) && json_accept(r, ':')))
        return false;
    const int outer_cell_depth = r->cell_depth;

    if (key) r->cell_depth = len == 6 && memcmp(key, "values", 6) == 0 ? depth + 2 : 0;
    json_t *value = json_read_value(r, depth);

    r->cell_depth = outer_cell_depth;
    if (!value) return false;
    r->no_memory = (key ? json_object_set_new_nocheck(parent, key, value)
                        : json_array_append_new(parent, value)) != 0;
    return !r->no_memory;
}

/* Fills the empty array or object, or frees it. */
static json_t *json_read_members(struct json_reader *r, json_t *parent, char closing,
                                 int depth)
{
    bool ok = json_allocated(r, parent) && depth < DEPTH_MAX;

    r->at++;
    if (ok && json_accept(r, closing)) return parent;
    while (ok && (ok = json_read_member(r, parent, depth + 1)) && json_accept(r, ','))
        continue;
    if (ok && json_accept(r, closing)) return parent;
    json_decref(parent);
    return NULL;
}

static json_t *json_read_value(struct json_reader *r, int depth)
{
    char *text;
    size_t len;

    json_lex_skip_space(&r->at, r->end);
    switch (*r->at) {
    case '\0': return NULL;
    case '[':
        if (depth > 0 && depth == r->cell_depth) return json_read_blob(r);
        return json_read_members(r, json_array(), ']', depth);
    case '{': return json_read_members(r, json_object(), '}', depth);
    case 't': return json_read_literal(r, "true", json_true());
    case 'f': return json_read_literal(r, "false", json_false());
    case 'n': return json_read_literal(r, "null", json_null());
    case '"':
        if (!json_read_string(r, &text, &len)) return NULL;
        return json_allocated(r, json_stringn_nocheck(text, len));
    default: return json_read_number(r);
    }
}

enum err json_read(json_t **out, const char *text, size_t len, struct why *why)
{
    char *copy = malloc(len + 1);

    *out = NULL;
    if (!copy) return why_set(why, ERR_NOMEM, "out of memory");
    if (len > 0) memcpy(copy, text, len);
    copy[len] = '\0';
    struct json_reader r = {.at = copy, .end = copy + len};
    json_t *value = json_read_value(&r, 0);

    json_lex_skip_space(&r.at, r.end);
    size_t offset = (size_t)(r.at - copy);

    free(copy);
    if (value && offset == len) {
        *out = value;
        return ERR_OK;
    }
    json_decref(value);
    if (r.no_memory) return why_set(why, ERR_NOMEM, "out of memory");
    return why_set(why, ERR_CORRUPT, "invalid JSON from server: at byte %zu of %zu",
                   offset, len);
}

void json_mark_foreign(json_t *results, const char *text, size_t len)
{
    size_t depth = 0, n = 0;
    bool quoted = false;

    if (len == 0 || !memchr(text, '\\', len) || !memmem(text, len, "\\ufffd", 6)) return;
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
static json_t *json_encode_blob(const uint8_t *bytes, size_t n)
{
    struct buf text;

    buf_init(&text, 0);
    base64_encode(&text, bytes, n, 0);
    json_t *value =
        buf_error(&text)
            ? NULL
            : json_stringn_nocheck(n ? (const char *)text.data : "", text.len);
    buf_fini(&text);
    return value;
}

bool json_find_blobs(json_t *rows, bool encode)
{
    bool found = false;

    for (size_t r = 0; r < json_array_size(rows); r++) {
        json_t *row = json_array_get(rows, r);

        for (size_t c = 0; c < json_array_size(row); c++) {
            size_t len;
            const uint8_t *bytes = json_blob(json_array_get(row, c), &len);

            found |= bytes != NULL;
            if (bytes && encode) json_array_set_new(row, c, json_encode_blob(bytes, len));
        }
    }
    return found;
}

void json_append_string(struct buf *out, const char *s, size_t len)
{
    buf_append_u8(out, '"');
    for (size_t i = 0; i < len; i++) {
        const uint8_t *from = (const uint8_t *)s + i;
        size_t plain =
            (size_t)(bytes_plain_end(from, from + len - i, "\"\\<>&", 5) - from);

        buf_append(out, from, plain);
        if ((i += plain) == len) break;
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
