/* SPDX-License-Identifier: MIT */
/*
 * Maps the fields of a CSV file to table columns and checks their numbers. Pure.
 */
#ifndef CLI_TEXT_CSVMAP_H
#define CLI_TEXT_CSVMAP_H

#include <jansson.h>
#include <stdbool.h>
#include <stddef.h>

#include "core/base/err.h"

struct csvmap_tally {
    size_t count, first_line;
};

struct csvmap_column {
    const char *name; /* borrowed */
    bool numeric, integer;
    bool has_numbers;            /* in any notation */
    bool has_whole_numbers;      /* without a point */
    bool has_padded_fraction;    /* as 1.500 has, unlike 1.125 */
    bool has_decimal_point;      /* in a number where it cannot separate thousands */
    struct csvmap_tally text;    /* values of a numeric column that are not numbers */
    struct csvmap_tally grouped; /* numbers like 1.500 */
};

struct csvmap {
    struct csvmap_column *columns; /* owned; in the order of the file's fields */
    size_t n;
    bool has_decimal_commas; /* in any column */
};

/* How a record compares with the column names. */
struct csvmap_match {
    size_t names;        /* fields, without trailing empty ones */
    size_t known;        /* fields that name a column, each column counted once */
    bool reordered;      /* one of those is not at its column's position */
    const char *unknown; /* the first other field; borrowed from the record */
};

/* table_info has a [name, upper-case type] pair per column and must outlive the map.
 * Returns false if out of memory. */
bool csvmap_init(struct csvmap *map, const json_t *table_info);
void csvmap_fini(struct csvmap *map);

/* The index of a column, or map->n. An exact name wins; otherwise spaces, hyphens and
 * underscores are ignored. Case never matters. */
size_t csvmap_find(const struct csvmap *map, const char *name, size_t len);

struct csvmap_match csvmap_match(const struct csvmap *map, const json_t *record);

/* Keep only the columns that the header names, in its order. All must be known. */
void csvmap_select(struct csvmap *map, const json_t *header);

/* Would SQLite's numeric affinity convert this text? */
bool csvmap_is_number(const char *text, size_t len);

/* Record a value other than NULL for csvmap_check_numbers(). text ends with a NUL at len. */
void csvmap_add_value(struct csvmap *map, size_t index, const char *text, size_t len,
                      size_t line);

/* Fails if a numeric column would misread a number, or get text among its numbers. */
enum err csvmap_check_numbers(const struct csvmap *map, char separator, struct why *why);

/* Is this the label that a spreadsheet gives a row of sums? */
bool csvmap_is_total(const char *text, size_t len);

void csvmap_count(struct csvmap_tally *tally, size_t line);

#endif
