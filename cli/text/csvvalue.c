/* SPDX-License-Identifier: MIT */
#include "cli/text/csvvalue.h"

#include <ctype.h>
#include <string.h>
#include <strings.h>

static const struct {
    const char *number; /* NULL for a missing value */
    const char *words[9];
} WORDS[] = {
    {NULL, {"", "null", "\\N", "NA", "<NA>", "N/A", "#N/A", "NaN", "None"}},
    {"1", {"true", "t", "yes", "y", "wahr"}},
    {"0", {"false", "f", "no", "n", "falsch"}},
    {"9e999", {"Inf", "Infinity", "+Inf"}},
    {"-9e999", {"-Inf", "-Infinity"}},
};

static size_t csvvalue_trim(const char **text, size_t len)
{
    while (len > 0 && isspace((unsigned char)(*text)[len - 1])) len--;
    for (; len > 0 && isspace((unsigned char)**text); len--) (*text)++;
    return len;
}

static size_t csvvalue_count_digits(const char *at, const char *end)
{
    size_t n = 0;

    while (at + n < end && at[n] >= '0' && at[n] <= '9') n++;
    return n;
}

/* The length of a thousands separator and its three digits, or 0. */
static size_t csvvalue_match_group(const char *at, const char *end, char decimal)
{
    const char *const marks[] = {
        decimal == '.' ? "," : ".", " ", "'", "\u2019", "\u00a0", "\u202f"};

    for (size_t i = 0; at < end && i < sizeof marks / sizeof *marks; i++) {
        size_t len = strlen(marks[i]);

        if ((size_t)(end - at) > len && memcmp(at, marks[i], len) == 0 &&
            csvvalue_count_digits(at + len, end) == 3)
            return len + 3;
    }
    return 0;
}

/* Is it a number, if that is the decimal mark? */
static bool csvvalue_parse(const char *at, size_t len, char decimal,
                           char out[CSVVALUE_NUMBER_MAX])
{
    const char *end = at + len;

    if (len == 0 || len >= CSVVALUE_NUMBER_MAX) return false;
    if (len > 3 && memcmp(at, "\u2212", 3) == 0) { /* the typographic minus */
        *out++ = '-';
        at += 3;
    } else if (*at == '+' || *at == '-') {
        *out++ = *at++;
    }
    size_t digits = csvvalue_count_digits(at, end), n;
    bool may_group = digits >= 1 && digits <= 3 && *at != '0';

    out = mempcpy(out, at, digits);
    for (at += digits; may_group && (n = csvvalue_match_group(at, end, decimal)); at += n)
        out = mempcpy(out, at + n - 3, 3);
    if (at < end && *at == decimal) {
        n = csvvalue_count_digits(++at, end);
        *out++ = '.';
        out = mempcpy(out, at, n);
        at += n;
        digits += n;
    }
    if (end - at >= 2 && tolower((unsigned char)*at) == 'e') {
        size_t prefix = at[1] == '+' || at[1] == '-' ? 2 : 1;

        if (!(n = csvvalue_count_digits(at + prefix, end))) return false;
        out = mempcpy(out, at, prefix + n);
        at += prefix + n;
    }
    *out = '\0';
    return digits > 0 && at == end;
}

/* Digits with an optional minus, and an optional point that cannot separate thousands. Most
 * numbers look so, and need no second reading. */
static bool csvvalue_is_plain(const char *at, size_t len, bool *has_point)
{
    const char *end = at + len;

    if (len == 0 || len >= CSVVALUE_NUMBER_MAX) return false;
    at += *at == '-';
    const size_t whole = csvvalue_count_digits(at, end);

    *has_point = at + whole < end;
    if (whole == 0 || !*has_point) return whole > 0;
    const size_t fraction = csvvalue_count_digits(at + whole + 1, end);

    return at[whole] == '.' && at + whole + 1 + fraction == end &&
           (fraction != 3 || whole > 3 || *at == '0');
}

void csvvalue_note(struct csvvalue_notation *notation, const char *text, size_t len)
{
    char number[CSVVALUE_NUMBER_MAX];
    bool has_point;

    if (csvvalue_is_plain(text, len, &has_point)) {
        notation->has_point |= has_point;
        return;
    }
    len = csvvalue_trim(&text, len);
    bool with_point = csvvalue_parse(text, len, '.', number);
    bool with_comma = csvvalue_parse(text, len, ',', number);

    notation->has_point |= with_point && !with_comma;
    notation->has_comma |= with_comma && !with_point;
}

/* The decimal mark for a number like 1.500 or 1,500, which has this mark; NUL if unknown. */
static char csvvalue_choose(const struct csvvalue_notation *notation, bool is_integer,
                            char mark)
{
    if (notation->separator == ',' && mark == '.')
        return notation->has_comma ? '\0' : '.';
    if (notation->separator == ',' && !notation->has_comma) return '.';
    if (notation->has_point != notation->has_comma)
        return notation->has_point ? '.' : ',';
    if (notation->has_point || is_integer) return '\0';
    return mark == (notation->separator == ';' ? ',' : '.') ? mark : '\0';
}

static enum csvvalue_kind csvvalue_read_word(const char *text, size_t len,
                                             char out[CSVVALUE_NUMBER_MAX])
{
    const int first = len > 0 ? *text | 0x20 : 0x20; /* in either case */

    if (len > strlen("-Infinity")) return CSVVALUE_TEXT;
    for (size_t i = 0; i < sizeof WORDS / sizeof *WORDS; i++) {
        for (size_t w = 0; w < sizeof WORDS->words / sizeof *WORDS->words; w++) {
            const char *word = WORDS[i].words[w];

            if (!word || (*word | 0x20) != first || strlen(word) != len ||
                strncasecmp(word, text, len) != 0)
                continue;
            if (!WORDS[i].number) return CSVVALUE_MISSING;
            strcpy(out, WORDS[i].number);
            return CSVVALUE_WORD;
        }
    }
    return CSVVALUE_TEXT;
}

enum csvvalue_kind csvvalue_read(const struct csvvalue_notation *notation,
                                 bool is_integer, const char *text, size_t len,
                                 char out[CSVVALUE_NUMBER_MAX])
{
    char with_comma[CSVVALUE_NUMBER_MAX];
    bool has_point;

    if (csvvalue_is_plain(text, len, &has_point)) {
        *(char *)mempcpy(out, text, len) = '\0';
        return CSVVALUE_NUMBER;
    }
    len = csvvalue_trim(&text, len);
    if (len > 0 && isalpha((unsigned char)*text))
        return csvvalue_read_word(text, len, out);
    if (csvvalue_parse(text, len, '.', out)) {
        if (!csvvalue_parse(text, len, ',', with_comma) || strcmp(out, with_comma) == 0)
            return CSVVALUE_NUMBER;
        char decimal =
            csvvalue_choose(notation, is_integer, strchr(out, '.') ? '.' : ',');

        if (decimal == ',') strcpy(out, with_comma);
        return decimal ? CSVVALUE_NUMBER : CSVVALUE_AMBIGUOUS;
    }
    if (csvvalue_parse(text, len, ',', out)) return CSVVALUE_NUMBER;
    return csvvalue_read_word(text, len, out);
}
