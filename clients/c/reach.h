/* SPDX-License-Identifier: MIT */
/*
 * Which statements can reach a trigger, view or default that reads a counter.
 *
 * It works on SQL text and hashes of names, so it may report a statement that reaches none.
 * Pure; the client's thread.
 */
#ifndef CLIENTS_C_REACH_H
#define CLIENTS_C_REACH_H

#include "core/base/buf.h"

enum { REACH_NAMES_MAX = 32 };

/* The tables and views that a request names. Zero is the empty set. */
struct reach_names {
    uint64_t hashes[REACH_NAMES_MAX];
    size_t n; /* above the maximum: any table */
};

/* Zero is an empty schema. */
struct reach {
    struct buf readers; /* hashes of the names that lead to a counter */
    struct buf links;   /* pairs of hashes: using the first may use the second */
};

void reach_fini(struct reach *reach);
/* Adds a row of sqlite_schema. `table` is its tbl_name. */
void reach_add_object(struct reach *reach, const char *table, const char *sql,
                      bool reads_counters);
/* Follows the links, after the last object. False: out of memory. */
bool reach_resolve(struct reach *reach);

void reach_add_names(struct reach_names *names, const char *sql);
bool reach_includes(const struct reach *reach, const struct reach_names *names);

#endif
