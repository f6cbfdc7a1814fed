/* SPDX-License-Identifier: MIT */
/*
 * Estimates a table's number of rows from a few pages.
 *
 * SQLite's own estimate depends on the B-tree's layout, which may differ between nodes. This one
 * depends only on the keys and the seed. It is Knuth's estimate of a tree's size ("Estimating the
 * efficiency of backtrack programs", 1975): halve the range of keys, follow one half at random, and
 * double its count. Unevenly spread keys make it less exact, so at the end of the keys, where rows are
 * appended, it follows both halves.
 *
 * Thread: the apply thread, within an entry.
 */
#ifndef CORE_DB_ENGINE_ROW_ESTIMATE_H
#define CORE_DB_ENGINE_ROW_ESTIMATE_H

#include <stdint.h>

struct db;

/* Follows so many paths through the keys of main.table. Returns an SQLite result code. With SQLITE_OK,
 * *rows is negative if the keys cannot be sampled. */
int row_estimate(struct db *d, const char *table, unsigned paths, uint64_t seed,
                 double *rows);

/* An upper bound on the rows, from the range of rowids; infinite for a table without them. */
int row_estimate_bound(struct db *d, const char *table, double *rows);

/* SQLite's own estimate, or 0 if there is none. It may differ between nodes, so it must not
 * affect the entry's result. */
int row_estimate_by_layout(struct db *d, const char *table, double *rows);

#endif
