/* SPDX-License-Identifier: MIT */
#include "core/db/sql/encoding.h"

#include "core/base/utf8.h"
#include "core/db/sql/text.h"

/* The line feed tells it from a file that a Windows program has written in text mode. */
static bool encoding_is_dump(const char *sql, const char *end)
{
    static const char first[] = "PRAGMA foreign_keys=OFF;\n";

    sql = sql_skip_noise(sql, end);
    return (size_t)(end - sql) >= sizeof first - 1 &&
           memcmp(sql, first, sizeof first - 1) == 0;
}

/* As utf8_prefix(), but passes ASCII eight bytes at a time. */
static size_t encoding_valid_bytes(const uint8_t *text, size_t len)
{
    const uint8_t *at = text, *end = text + len;
    size_t n;

    while ((at = bytes_plain_end(at, end, "", 0)) < end && (n = utf8_len(at, end)) > 0)
        at += n;
    return (size_t)(at - text);
}

enum err encoding_check(const char *sql, size_t len, struct why *why)
{
    size_t valid = encoding_valid_bytes((const uint8_t *)sql, len), line = 1;

    if (valid == len || encoding_is_dump(sql, sql + len)) return ERR_OK;
    for (size_t i = 0; i < valid; i++) line += sql[i] == '\n';
    return why_set(why, ERR_INVALID,
                   "the SQL text is not UTF-8: byte %zu, in line %zu, is 0x%02x; nothing "
                   "was executed; convert it from its code page, as with "
                   "iconv -f CP1252 -t UTF-8",
                   valid + 1, line, (unsigned char)sql[valid]);
}
