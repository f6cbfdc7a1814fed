/* SPDX-License-Identifier: MIT */
#include "cli/text/csvmap.h"

#include <ctype.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

enum { CSVMAP_COLUMNS_MAX = 32767 }; /* SQLite's hard limit */

static bool csvmap_is_one_of(const char *word, size_t len, const char *const *words)
{
    for (; *words; words++)
        if (strlen(*words) == len && memcmp(*words, word, len) == 0) return true;
    return false;
}

/* By whole words. POINT, INTERVAL, DATE and BOOLEAN have a numeric affinity too, but commonly
 * hold text, as do arrays and ranges. */
static void csvmap_classify(struct csvmap_column *column, const char *type)
{
    static const char *const INTEGERS[] = {"INT",      "INTEGER", "TINYINT",   "SMALLINT",
                                           "BIGINT",   "UINT",    "MEDIUMINT", "LONGINT",
                                           "UNSIGNED", NULL};
    static const char *const OTHERS[] = {"REAL",       "FLOAT",   "DOUBLE", "NUMERIC",
                                         "NUMBER",     "DECIMAL", "DEC",    "MONEY",
                                         "SMALLMONEY", NULL};

    if (strchr(type, '[') || strstr(type, "ARRAY") || strstr(type, "RANGE")) return;
    for (size_t len; *type; type += len ? len : 1) {
        len = strspn(type, "ABCDEFGHIJKLMNOPQRSTUVWXYZ");
        column->integer |= csvmap_is_one_of(type, len, INTEGERS);
        column->numeric |= column->integer || csvmap_is_one_of(type, len, OTHERS);
    }
}

static const char *csvmap_text_at(const json_t *array, size_t i)
{
    const char *text = json_string_value(json_array_get(array, i));

    return text ? text : "";
}

bool csvmap_init(struct csvmap *map, const json_t *table_info)
{
    size_t n = json_array_size(table_info);

    map->columns = n <= CSVMAP_COLUMNS_MAX ? calloc(n + 1, sizeof *map->columns) : NULL;
    map->n = map->columns ? n : 0;
    for (size_t i = 0; i < map->n; i++) {
        const json_t *column = json_array_get(table_info, i);

        map->columns[i].name = csvmap_text_at(column, 0);
        csvmap_classify(&map->columns[i], csvmap_text_at(column, 1));
    }
    return map->columns != NULL;
}

void csvmap_fini(struct csvmap *map)
{
    free(map->columns);
}

static bool csvmap_is_similar(const char *column, const char *name, size_t len)
{
    static const char IGNORED[] = " \t_-";

    for (size_t i = 0; i < len; i++) {
        if (strchr(IGNORED, name[i])) continue;
        column += strspn(column, IGNORED);
        if (tolower((unsigned char)*column) != tolower((unsigned char)name[i]))
            return false;
        column++;
    }
    return column[strspn(column, IGNORED)] == '\0';
}

size_t csvmap_find(const struct csvmap *map, const char *name, size_t len)
{
    size_t found = map->n, similar = 0;

    for (size_t i = 0; i < map->n; i++) {
        const char *column = map->columns[i].name;

        if (!csvmap_is_similar(column, name, len)) continue;
        if (strlen(column) == len && strncasecmp(column, name, len) == 0) return i;
        found = i;
        similar++;
    }
    return similar == 1 ? found : map->n;
}

struct csvmap_match csvmap_match(const struct csvmap *map, const json_t *record)
{
    struct csvmap_match match = {.names = json_array_size(record)};
    bool seen[CSVMAP_COLUMNS_MAX] = {false};

    while (match.names > 0 && !*csvmap_text_at(record, match.names - 1)) match.names--;
    for (size_t i = 0; i < match.names; i++) {
        const char *name = csvmap_text_at(record, i);
        size_t column = csvmap_find(map, name, strlen(name));

        if (column < map->n && !seen[column]) {
            seen[column] = true;
            match.known++;
            match.reordered |= column != i;
        } else if (!match.unknown) {
            match.unknown = name;
        }
    }
    return match;
}

void csvmap_select(struct csvmap *map, const json_t *header)
{
    size_t n = csvmap_match(map, header).names;

    for (size_t i = 0; i < n; i++) {
        const char *name = csvmap_text_at(header, i);
        size_t from = csvmap_find(map, name, strlen(name));
        struct csvmap_column displaced = map->columns[i];

        map->columns[i] = map->columns[from];
        map->columns[from] = displaced;
    }
    map->n = n;
}

/* Advance past at most max bytes of the set; returns how many there were. */
static size_t csvmap_skip(const char **at, const char *end, const char *set, size_t max)
{
    size_t n = 0;

    for (; n < max && *at < end && **at && strchr(set, **at); n++) (*at)++;
    return n;
}

bool csvmap_is_number(const char *text, size_t len)
{
    static const char DIGITS[] = "0123456789", SPACES[] = " \t\n\v\f\r";
    const char *end = text + len;

    csvmap_skip(&text, end, SPACES, len);
    csvmap_skip(&text, end, "+-", 1);
    size_t digits = csvmap_skip(&text, end, DIGITS, len);
    if (csvmap_skip(&text, end, ".", 1)) digits += csvmap_skip(&text, end, DIGITS, len);
    if (csvmap_skip(&text, end, "eE", 1)) {
        csvmap_skip(&text, end, "+-", 1);
        if (!csvmap_skip(&text, end, DIGITS, len)) return false;
    }
    csvmap_skip(&text, end, SPACES, len);
    return digits > 0 && text == end;
}

/* Could the point in this number be a thousands separator, as in 1.500? */
static bool csvmap_may_be_grouped(const char *text, size_t len)
{
    const char *end = text + len;

    csvmap_skip(&text, end, " +-", len);
    if (!csvmap_skip(&text, end, "123456789", 1)) return false;
    csvmap_skip(&text, end, "0123456789", 2);
    if (!csvmap_skip(&text, end, ".", 1)) return false;
    size_t digits = csvmap_skip(&text, end, "0123456789", len);
    csvmap_skip(&text, end, " ", len);
    return digits == 3 && text == end;
}

/* Is this a number like 2,5 or 1.234,50? In 1,500 the comma may separate thousands. */
static bool csvmap_has_decimal_comma(const char *text, size_t len)
{
    const char *end = text + len;

    csvmap_skip(&text, end, " +-", len);
    if (!csvmap_skip(&text, end, ".0123456789", len) || !csvmap_skip(&text, end, ",", 1))
        return false;
    size_t digits = csvmap_skip(&text, end, "0123456789", len);
    csvmap_skip(&text, end, " ", len);
    return digits > 0 && digits != 3 && text == end;
}

/* Is this text a number in another notation, as $4, 1,250 or 3 kg? Dates, times, words and
 * identifiers such as A-1 are not. */
static bool csvmap_resembles_number(const char *text, size_t len)
{
    static const char DIGITS[] = "0123456789";
    size_t first = strcspn(text, DIGITS);

    if (first == len) return (unsigned char)*text >= 0x80; /* digits of another script */
    if (isalpha((unsigned char)*text) && !strpbrk(text, " .,")) return false;
    const char *rest =
        text + first + strspn(text + first, "0123456789.,' \xc2\xa0\xe2\x80\xaf");

    return !strpbrk(rest, DIGITS) || strchr("eE", *rest);
}

void csvmap_add_value(struct csvmap *map, size_t index, const char *text, size_t len,
                      size_t line)
{
    if (index >= map->n) return;
    struct csvmap_column *column = &map->columns[index];

    map->has_decimal_commas |= csvmap_has_decimal_comma(text, len);
    if (!column->numeric) return;
    if (!csvmap_is_number(text, len)) {
        csvmap_count(&column->text, line);
        column->has_numbers |= csvmap_resembles_number(text, len);
        return;
    }
    column->has_numbers = true;
    if (csvmap_may_be_grouped(text, len)) {
        csvmap_count(&column->grouped, line);
        column->has_padded_fraction |= strchr(text, '.')[3] == '0';
    } else if (strchr(text, '.')) {
        column->has_decimal_point = true;
    } else {
        column->has_whole_numbers = true;
    }
}

/* A program that writes 12.000 for twelve also writes 950.000, and not 950. */
static bool csvmap_has_thousands(const struct csvmap_column *c, bool has_decimal_commas)
{
    return c->grouped.count > 0 && !c->has_decimal_point &&
           (c->integer || has_decimal_commas ||
            (c->has_padded_fraction && c->has_whole_numbers));
}

enum err csvmap_check_numbers(const struct csvmap *map, char separator, struct why *why)
{
    for (size_t i = 0; i < map->n; i++) {
        const struct csvmap_column *c = &map->columns[i];

        if (c->text.count > 0 && c->has_numbers)
            return why_set(why, ERR_INVALID,
                           "line %zu has text for the numeric column \"%.40s\"; write "
                           "numbers like 1234.5, name a word for missing ones with "
                           ".nullvalue, or store the text with --as-is",
                           c->text.first_line, c->name);
        if (csvmap_has_thousands(c, map->has_decimal_commas && separator != ','))
            return why_set(why, ERR_INVALID,
                           "line %zu has a number like 1.500 for the column \"%.40s\", "
                           "whose point may separate thousands; write 1500, or use "
                           "--as-is if it is a decimal point",
                           c->grouped.first_line, c->name);
    }
    return ERR_OK;
}

bool csvmap_is_total(const char *text, size_t len)
{
    static const char *const LABELS[] = {"total",  "totals", "subtotal", "grand total",
                                         "sum",    "summe",  "gesamt",   "somme",
                                         "totale", "totaal"};

    len -= len > 0 && text[len - 1] == ':';
    for (size_t i = 0; len > 0 && i < sizeof LABELS / sizeof *LABELS; i++)
        if (csvmap_is_similar(LABELS[i], text, len)) return true;
    return false;
}

void csvmap_count(struct csvmap_tally *tally, size_t line)
{
    if (tally->count++ == 0) tally->first_line = line;
}
