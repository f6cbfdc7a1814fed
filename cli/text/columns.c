/* SPDX-License-Identifier: MIT */
#include "cli/text/columns.h"

#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "cli/text/sqltext.h"

enum {
    COLUMNS_MOST = 2000, /* SQLite refuses a table with more */
    ZEROS_MOST = 40,
    NUMBER_MAX = 64
};

struct column {
    const char *name;
    bool repeated;
};

static void columns_write_number(char out[NUMBER_MAX], size_t i, int zeros)
{
    snprintf(out, NUMBER_MAX, "_%.*d%zu", zeros, 0, i + 1);
}

static bool columns_find_repeated(struct column *columns, size_t n)
{
    bool found = false;

    for (size_t i = 0; i < n; i++)
        for (size_t k = 0; k < i; k++)
            if (strcasecmp(columns[i].name, columns[k].name) == 0)
                found = columns[i].repeated = columns[k].repeated = true;
    return found;
}

/* Has another column the name that column i is to get? */
static bool columns_is_taken(const struct column *columns, size_t n, size_t i, int zeros)
{
    size_t len = strlen(columns[i].name);
    char number[NUMBER_MAX];

    columns_write_number(number, i, zeros);
    for (size_t k = 0; k < n; k++)
        if (!columns[k].repeated &&
            strncasecmp(columns[k].name, columns[i].name, len) == 0 &&
            strcmp(columns[k].name + len, number) == 0)
            return true;
    return false;
}

static bool columns_is_any_taken(const struct column *columns, size_t n, int zeros)
{
    for (size_t i = 0; i < n; i++)
        if (columns[i].repeated && columns_is_taken(columns, n, i, zeros)) return true;
    return false;
}

bool columns_define(struct buf *sql, const char *names, size_t n)
{
    struct column *columns = calloc(n, sizeof *columns);
    char number[NUMBER_MAX];
    int zeros = 0;
    bool repeated;

    if (!columns) {
        sql->error = ERR_NOMEM;
        return false;
    }
    for (size_t i = 0; i < n; i++, names += strlen(names) + 1)
        columns[i].name = *names ? names : "?";
    repeated = n <= COLUMNS_MOST && columns_find_repeated(columns, n);
    while (repeated && zeros < ZEROS_MOST && columns_is_any_taken(columns, n, zeros))
        zeros++;
    for (size_t i = 0; i < n; i++) {
        buf_append_u8(sql, i == 0 ? '(' : ',');
        sqltext_quote(sql, '"', columns[i].name, strlen(columns[i].name));
        if (columns[i].repeated) {
            columns_write_number(number, i, zeros);
            buf_truncate(sql, sql->len - 1);
            buf_append_str(sql, number);
            buf_append_u8(sql, '"');
        }
        buf_append_str(sql, " TEXT");
    }
    buf_append_u8(sql, ')');
    free(columns);
    return repeated;
}

/* Between two line breaks, with a NUL behind each name. */
static void columns_append_line(struct buf *out, const json_t *names)
{
    buf_append_u8(out, '\n');
    for (size_t i = 0; i < json_array_size(names); i++) {
        const char *name = json_string_value(json_array_get(names, i));

        for (; name && *name; name++)
            if (*name != ' ') buf_append_u8(out, (uint8_t)tolower((unsigned char)*name));
        buf_append_u8(out, '\0');
    }
    buf_append_u8(out, '\n');
}

bool columns_are_noted(const struct buf *known, const json_t *names)
{
    struct buf line;
    bool noted;

    buf_init(&line, 0);
    columns_append_line(&line, names);
    noted = known->len > 0 && !buf_error(&line) &&
            memmem(known->data, known->len, line.data, line.len);
    buf_fini(&line);
    return noted;
}

void columns_note(struct buf *known, const json_t *names)
{
    if (!columns_are_noted(known, names)) columns_append_line(known, names);
}
