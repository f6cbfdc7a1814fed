/* SPDX-License-Identifier: MIT */
#include "core/db/stats/pattern.h"

#include <sqlite3.h>
#include <string.h>

#include "core/db/sql/text.h"

static bool pattern_has_name(const struct pattern_names *names, const char *name,
                             size_t len)
{
    for (size_t at = 0; at < names->len; at += 1U + (uint8_t)names->bytes[at])
        if ((uint8_t)names->bytes[at] == len &&
            sqlite3_strnicmp(names->bytes + at + 1, name, (int)len) == 0)
            return true;
    return false;
}

void pattern_add_name(struct pattern_names *names, const char *name, size_t len)
{
    if (len == 0 || len > UINT8_MAX || len >= sizeof names->bytes - names->len) return;
    char *to = names->bytes + names->len;

    names->len += len + 1;
    *to = (char)len;
    memcpy(to + 1, name, len);
}

static bool pattern_is_digit(char c)
{
    return c >= '0' && c <= '9';
}

/* sql_token() splits a number at its decimal point and at the sign of its exponent. */
static const char *pattern_skip_number(const char *start)
{
    bool hex = (start[1] | ' ') == 'x';

    for (const char *at = start;; at++) {
        while (pattern_is_digit(*at)) at++;
        if (*at == '+' || *at == '-') {
            if (hex || (at[-1] | ' ') != 'e') return at;
        } else if (*at != '.' && *at != '_' && ((*at | ' ') < 'a' || (*at | ' ') > 'z')) {
            return at;
        }
    }
}

static const char *pattern_skip_string(const char *at, const char *end)
{
    char quote = *at;

    do at = memchr(at + 1, quote, (size_t)(end - at - 1));
    while (at && ++at < end && *at == quote);
    return at ? at : end;
}

/* Not inlined: the token would add a stack guard to the callers' common paths. */
__attribute__((noinline)) static const char *pattern_skip_token(const char *at,
                                                                const char *end)
{
    struct db_token token;

    (void)sql_token(&at, end, &token);
    return at;
}

__attribute__((noinline)) static const char *pattern_skip_comments(const char *at,
                                                                   const char *end)
{
    struct db_token token;

    (void)sql_token(&at, end, &token);
    return token.at;
}

static inline const char *pattern_skip_space(const char *at, const char *end)
{
    while (at < end && *at == ' ') at++;
    return (*at < ' ' || *at == '/' || (*at == '-' && at[1] == '-')) && at < end
               ? pattern_skip_comments(at, end)
               : at;
}

static const char *pattern_skip_value(const char *at, const char *end,
                                      const struct pattern_names *names)
{
    if (at >= end) return NULL;
    if (pattern_is_digit(*at)) return pattern_skip_number(at);
    switch (*at) {
    case '\'': return pattern_skip_string(at, end);
    case '.': return pattern_is_digit(at[1]) ? pattern_skip_number(at) : NULL;
    case 'x':
    case 'X':
        return at + 1 < end && at[1] == '\'' ? pattern_skip_string(at + 1, end) : NULL;
    case '"': {
        const char *next = pattern_skip_string(at, end);

        return *next == '.' || pattern_has_name(names, at + 1, (size_t)(next - at - 2))
                   ? NULL
                   : next;
    }
    case '?':
    case ':':
    case '@':
    case '$': return pattern_skip_token(at, end);
    default: return NULL;
    }
}

static inline const char *pattern_skip_element(const char *at, const char *end,
                                               const struct pattern_names *names)
{
    if ((*at | ' ') == 'n')
        return sqlite3_strnicmp(at, "null", 4) == 0 &&
                       pattern_skip_token(at, end) == at + 4
                   ? at + 4
                   : NULL;
    return pattern_skip_value(at + (*at == '-'), end, names);
}

static const char *pattern_skip_list(const char *at, const char *end,
                                     const struct pattern_names *names)
{
    while ((at = pattern_skip_element(at, end, names))) {
        const char *next = *at == ',' ? at : pattern_skip_space(at, end);

        if (next >= end || *next != ',') return *next == ')' ? at : NULL;
        at = pattern_skip_space(next + 1, end);
    }
    return NULL;
}

static const char *pattern_skip_parentheses(const char *at, const char *end)
{
    static const bool special[256] = {[0] = true,    ['('] = true, [')'] = true,
                                      ['\''] = true, ['"'] = true, ['`'] = true,
                                      ['['] = true,  ['-'] = true, ['/'] = true,
                                      ['$'] = true,  ['@'] = true, [':'] = true};

    for (size_t depth = 0;;) {
        while (!special[(uint8_t)*at]) at++;
        if (at >= end) return end;
        if (*at == '(' || *at == ')') {
            depth = *at++ == '(' ? depth + 1 : depth - 1;
            if (depth == 0) return at;
        } else if (*at == '\'') {
            at = pattern_skip_string(at, end);
        } else if (*at == '-' || *at == '/') {
            at = at[1] == (*at == '-' ? '-' : '*') && at + 1 < end
                     ? pattern_skip_comments(at, end)
                     : at + 1;
        } else {
            at = pattern_skip_token(at, end);
        }
    }
}

static const char *pattern_skip_rows(const char *at, const char *end)
{
    while (at < end) {
        const char *next = pattern_skip_space(at, end);

        if (next >= end || *next != ',') break;
        next = pattern_skip_space(next + 1, end);
        if (*next != '(') break;
        at = pattern_skip_parentheses(next, end);
    }
    return at;
}

__attribute__((always_inline)) static inline const char *
pattern_skip_hole(enum pattern_hole hole, const char *at, const char *end,
                  const struct pattern_names *names)
{
    if (hole == HOLE_ELEMENT) return pattern_skip_element(at, end, names);
    if (hole == HOLE_VALUE) return pattern_skip_value(at, end, names);
    if (hole == HOLE_ROWS) return pattern_skip_rows(at, end);
    if (hole == HOLE_LIST) return pattern_skip_list(at, end, names);
    return pattern_skip_comments(at, end);
}

const char *pattern_skip(enum pattern_hole hole, const char *at, const char *end,
                         const struct pattern_names *names)
{
    return pattern_skip_hole(hole, at, end, names);
}

void pattern_append(struct pattern *pattern, const char *text, size_t len,
                    enum pattern_hole hole)
{
    uint8_t *to = pattern->bytes + pattern->len;
    uint16_t prefix = (uint16_t)len;

    pattern->unusable |= sizeof prefix + len >= sizeof pattern->bytes - pattern->len;
    if (pattern->unusable) return;
    memcpy(to, &prefix, sizeof prefix);
    memcpy(to + sizeof prefix, text, len);
    to[sizeof prefix + len] = (uint8_t)hole;
    pattern->len += sizeof prefix + len + 1;
}

/* Between two values there is usually just a comma, for which memcmp() is slow. */
static inline bool pattern_equal(const uint8_t *text, const char *sql, size_t len)
{
    if (len > 2) return memcmp(text, sql, len) == 0;
    return len == 0 ||
           (text[0] == (uint8_t)sql[0] && text[len - 1] == (uint8_t)sql[len - 1]);
}

bool pattern_matches(const uint8_t *bytes, const char *sql, const char *end,
                     const struct pattern_names *names)
{
    while (sql) {
        uint16_t len;

        memcpy(&len, bytes, sizeof len);
        bytes += sizeof len;
        if (end - sql < len || !pattern_equal(bytes, sql, len)) return false;
        bytes += len;
        sql += len;
        if (*bytes == HOLE_END) return sql == end;
        sql = pattern_skip_hole(*bytes++, sql, end, names);
    }
    return false;
}
