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

/* By whole words. POINT, INTERVAL and DATE have a numeric affinity too, but commonly
 * hold text, as do arrays, ranges and vectors such as FLOAT32(3). */
static void csvmap_classify(struct csvmap_column *column, const char *type)
{
    static const char *const INTEGERS[] = {"INT",      "INTEGER", "TINYINT",   "SMALLINT",
                                           "BIGINT",   "UINT",    "MEDIUMINT", "LONGINT",
                                           "UNSIGNED", NULL};
    static const char *const OTHERS[] = {"REAL",       "FLOAT",   "DOUBLE",  "NUMERIC",
                                         "NUMBER",     "DECIMAL", "DEC",     "MONEY",
                                         "SMALLMONEY", "BOOL",    "BOOLEAN", NULL};
    static const char *const TIMES[] = {"DATE",      "DATETIME",    "TIME",
                                        "TIMESTAMP", "TIMESTAMPTZ", NULL};

    if (strchr(type, '[') || strstr(type, "ARRAY") || strstr(type, "RANGE") ||
        (strncmp(type, "FLOAT", 5) == 0 && isdigit((unsigned char)type[5]) &&
         strchr(type, '(')))
        return;
    for (size_t len; *type; type += len ? len : 1) {
        len = strspn(type, "ABCDEFGHIJKLMNOPQRSTUVWXYZ");
        column->integer |= csvmap_is_one_of(type, len, INTEGERS);
        column->temporal |= csvmap_is_one_of(type, len, TIMES);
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
        map->columns[i].ignored = json_integer_value(json_array_get(column, 2)) != 0;
        map->columns[i].not_null = json_integer_value(json_array_get(column, 3)) != 0;
        csvmap_classify(&map->columns[i], csvmap_text_at(column, 1));
    }
    return map->columns != NULL;
}

void csvmap_fini(struct csvmap *map)
{
    free(map->columns);
}

static bool csvmap_is_ignored(char c)
{
    return c == ' ' || c == '\t' || c == '_' || c == '-';
}

static bool csvmap_is_similar(const char *column, const char *name, size_t len)
{
    for (size_t i = 0; i < len; i++) {
        if (!name[i] || csvmap_is_ignored(name[i])) continue;
        while (csvmap_is_ignored(*column)) column++;
        if (tolower((unsigned char)*column) != tolower((unsigned char)name[i]))
            return false;
        column++;
    }
    while (csvmap_is_ignored(*column)) column++;
    return *column == '\0';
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
    const char *first = csvmap_text_at(record, 0);

    /* pandas gives that name to the index of a file that it has read. */
    match.has_index = match.names > 0 && (!*first || strcmp(first, "Unnamed: 0") == 0) &&
                      csvmap_find(map, first, strlen(first)) == map->n;
    for (size_t i = match.has_index; i < match.names; i++) {
        const char *name = csvmap_text_at(record, i);
        size_t column = csvmap_find(map, name, strlen(name));

        if (column < map->n && !seen[column]) {
            seen[column] = true;
            match.known++;
            match.has_ignored |= map->columns[column].ignored;
            match.reordered |= column != i;
        } else if (!match.unknown) {
            match.unknown = name;
        }
    }
    return match;
}

void csvmap_select(struct csvmap *map, const json_t *header)
{
    struct csvmap_match match = csvmap_match(map, header);

    if (match.has_index)
        map->columns[map->n++] =
            (struct csvmap_column){.name = csvmap_text_at(header, 0), .ignored = true};
    for (size_t i = 0; i < match.names; i++) {
        const char *name = csvmap_text_at(header, i);
        size_t from = csvmap_find(map, name, strlen(name));
        struct csvmap_column displaced = map->columns[i];

        map->columns[i] = map->columns[from];
        map->columns[from] = displaced;
    }
    map->n = match.names;
}

void csvmap_drop_ignored(struct csvmap *map)
{
    size_t n = 0;

    for (size_t i = 0; i < map->n; i++)
        if (!map->columns[i].ignored) map->columns[n++] = map->columns[i];
    map->n = n;
}
