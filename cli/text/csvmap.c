/* SPDX-License-Identifier: MIT */
#include "cli/text/csvmap.h"

#include <ctype.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

enum { CSVMAP_COLUMNS_MAX = 32767 }; /* SQLite's hard limit */

/* DATE and BOOLEAN have numeric affinity too, but commonly hold text. */
static bool csvmap_is_numeric_type(const char *type)
{
    static const char *const PARTS[] = {"INT",     "REAL",   "FLOA",    "DOUB",
                                        "NUMERIC", "NUMBER", "DECIMAL", "MONEY"};

    for (size_t i = 0; type && i < sizeof PARTS / sizeof *PARTS; i++)
        if (strstr(type, PARTS[i])) return true;
    return false;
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
        map->columns[i].numeric = csvmap_is_numeric_type(csvmap_text_at(column, 1));
        map->columns[i].integer = strstr(csvmap_text_at(column, 1), "INT") != NULL;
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

bool csvmap_may_be_grouped(const char *text, size_t len)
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

bool csvmap_has_decimal_comma(const char *text, size_t len)
{
    const char *end = text + len;

    csvmap_skip(&text, end, " +-", len);
    if (!csvmap_skip(&text, end, ".0123456789", len) || !csvmap_skip(&text, end, ",", 1))
        return false;
    size_t digits = csvmap_skip(&text, end, "0123456789", len);
    csvmap_skip(&text, end, " ", len);
    return digits > 0 && digits != 3 && text == end;
}

bool csvmap_is_total(const char *text, size_t len)
{
    return csvmap_is_similar("total", text, len) ||
           csvmap_is_similar("subtotal", text, len) ||
           csvmap_is_similar("grand total", text, len);
}

void csvmap_count(struct csvmap_tally *tally, size_t line)
{
    if (tally->count++ == 0) tally->first_line = line;
}
