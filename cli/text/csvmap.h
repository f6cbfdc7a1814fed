/* SPDX-License-Identifier: MIT */
/*
 * Maps the fields of a CSV file to table columns and counts suspicious values. Pure.
 */
#ifndef CLI_TEXT_CSVMAP_H
#define CLI_TEXT_CSVMAP_H

#include <jansson.h>
#include <stdbool.h>
#include <stddef.h>

struct csvmap_tally {
    size_t count, first_line;
};

struct csvmap_column {
    const char *name; /* borrowed */
    bool numeric, integer, rowid;
    struct csvmap_tally text;    /* values of a numeric column that are not numbers */
    struct csvmap_tally grouped; /* see csvmap_may_be_grouped() */
};

struct csvmap {
    struct csvmap_column *columns; /* owned; in the order of the file's fields */
    size_t n;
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

/* Could the point in this number be a thousands separator, as in 1.500? */
bool csvmap_may_be_grouped(const char *text, size_t len);

/* Is this a number like 2,5 or 1.234,50? In 1,500 the comma may separate thousands. */
bool csvmap_has_decimal_comma(const char *text, size_t len);

/* Is this the label that a spreadsheet gives a row of sums? */
bool csvmap_is_total(const char *text, size_t len);

void csvmap_count(struct csvmap_tally *tally, size_t line);

#endif
