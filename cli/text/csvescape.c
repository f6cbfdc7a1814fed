/* SPDX-License-Identifier: MIT */
#include "cli/text/csvescape.h"

#include <stdbool.h>
#include <string.h>

static const char LETTERS[] = "0bfnrtv", BYTES[] = "\0\b\f\n\r\t\v";

int csvescape_decode(int c)
{
    const char *letter = memchr(LETTERS, c, sizeof LETTERS - 1);

    return letter ? BYTES[letter - LETTERS] : c;
}

static bool csvescape_ends_field(const char *at, const char *end, char separator)
{
    return at == end || *at == separator || *at == '\r' || *at == '\n';
}

enum csvescape_use csvescape_detect(const struct csvescape_file *file)
{
    const size_t len = file->len;
    const char *text = file->text, *end = text + len, separator = file->separator;
    const bool has_tabs = separator == '\t'; /* only those formats have letters */
    bool has_null = false, has_quote = false, is_possible = false;

    for (const char *at = text; (at = memchr(at, '\\', (size_t)(end - at))); at += 2) {
        if (at + 1 == end) return CSVESCAPE_NO;
        bool is_last = csvescape_ends_field(at + 2, end, separator);

        if (at[1] == 'N' && is_last &&
            (at == text || csvescape_ends_field(at - 1, end, separator)))
            has_null = true;
        else if (at[1] == '"' && (!has_tabs || file->breaks_quotes))
            has_quote = true;
        else if (at[1] == '\\' || at[1] == '\n' || at[1] == separator ||
                 (has_tabs && csvescape_decode(at[1]) != at[1]))
            is_possible = true;
        else
            return CSVESCAPE_NO;
    }
    /* Spreadsheets end their lines with CR LF, and have no escapes. */
    if (has_tabs && memmem(text, len, "\r\n", 2)) return CSVESCAPE_NO;
    if (has_quote && file->breaks_quotes) return CSVESCAPE_ENCLOSED;
    if (has_null && !file->may_be_own) return CSVESCAPE_YES;
    if (has_null) return is_possible ? CSVESCAPE_UNKNOWN : CSVESCAPE_NO;
    /* A program that puts fields in quotes needs none. */
    return is_possible && has_tabs && !memmem(text, len, "\t\"", 2) ? CSVESCAPE_UNKNOWN
                                                                    : CSVESCAPE_NO;
}
