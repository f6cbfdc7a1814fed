/* SPDX-License-Identifier: MIT */
/*
 * Maps the fields of a CSV file to table columns. Pure.
 */
#ifndef CLI_TEXT_CSVMAP_H
#define CLI_TEXT_CSVMAP_H

#include <jansson.h>
#include <stdbool.h>
#include <stddef.h>

struct csvmap_column {
    const char *name; /* borrowed */
    bool numeric;     /* also for a boolean */
    bool integer;
    bool temporal; /* a date or a time, which is never empty */
    bool not_null;
    bool ignored; /* a generated column, or a field without a column */
};

struct csvmap {
    struct csvmap_column *columns; /* owned; in the order of the file's fields */
    size_t n;
};

/* How a record compares with the column names. */
struct csvmap_match {
    size_t names;     /* fields, without trailing empty ones */
    size_t known;     /* fields that name a column, each column counted once */
    bool has_index;   /* the first field has no name, as pandas and R write their rows' */
    bool has_ignored; /* a field names a generated column */
    bool reordered;   /* one of those is not at its column's position */
    const char *unknown; /* the first other field; borrowed from the record */
};

/* table_info has a [name, upper-case type, is generated, is NOT NULL] row per column and
 * must outlive the map. Returns false if out of memory. */
bool csvmap_init(struct csvmap *map, const json_t *table_info);
void csvmap_fini(struct csvmap *map);

/* The index of a column, or map->n. An exact name wins; otherwise spaces, hyphens and
 * underscores are ignored. Case never matters. */
size_t csvmap_find(const struct csvmap *map, const char *name, size_t len);

struct csvmap_match csvmap_match(const struct csvmap *map, const json_t *record);

/* Keep only the columns that the header names, in its order. None may be unknown. */
void csvmap_select(struct csvmap *map, const json_t *header);

/* For a file without the generated columns. */
void csvmap_drop_ignored(struct csvmap *map);

#endif
