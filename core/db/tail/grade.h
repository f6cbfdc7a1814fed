/* SPDX-License-Identifier: MIT */
/* grade: can the clock or randomness explain how a replayed row differs from rqlite's? Pure. */
#ifndef CORE_DB_TAIL_GRADE_H
#define CORE_DB_TAIL_GRADE_H

#include <stdbool.h>
#include <stdint.h>

struct rows;
struct sqlite3_stmt;
struct sqlite3_value;

enum grade {
    GRADE_EQUAL,
    /* Volatile, and what a second execution of the row's writes would cause: random defaults, and
     * times that are a few seconds later in rqlite's row. */
    GRADE_EXPECTED,
    /* Any two times, columns whose default calls a function, and the layout of an index. */
    GRADE_VOLATILE,
    GRADE_OTHER,
    GRADES
};

/* How the replay wrote a row. */
struct grade_origin {
    bool read_clock;
    uint64_t
        drawn; /* grade_hash_defaults() after its last write that drew random values */
};

/* A column's bit in a set. Later columns share the last bit. */
static inline uint64_t grade_column_bit(int column)
{
    return UINT64_C(1) << (column < 63 ? column : 63);
}

bool grade_is_equal(struct sqlite3_value *a, struct sqlite3_value *b);

/* A hash of the values, other than times, in columns whose default calls a function. */
uint64_t grade_hash_defaults(const struct rows *table, struct sqlite3_stmt *row);

/* A missing row is NULL. *columns becomes the set of differing columns. */
enum grade grade_rows(const struct rows *table, struct sqlite3_stmt *ours,
                      struct sqlite3_stmt *theirs, struct grade_origin origin,
                      uint64_t *columns);

#endif
