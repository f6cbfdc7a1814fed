/* SPDX-License-Identifier: MIT */
/*
 * Finds a total in the last row of a CSV file: each number is the sum of those above it, or
 * one is and the row has a label such as Total. Pure.
 */
#ifndef CLI_TEXT_CSVTOTAL_H
#define CLI_TEXT_CSVTOTAL_H

#include <stdbool.h>
#include <stddef.h>

struct csvtotal_column {
    double sum, last;
    double value;   /* in the current row */
    size_t addends; /* that are not zero */
};

struct csvtotal {
    struct csvtotal_column *columns; /* owned */
    size_t n_columns;
    struct csvtotal_row {
        bool is_labelled, has_text, has_no_key, has_other_number;
        size_t sums, digits; /* of the sums, without zeros */
    } row;
    size_t line; /* of a row that is a total if it is the last, or 0 */
};

/* Returns false if out of memory. */
bool csvtotal_init(struct csvtotal *total, size_t n_columns);
void csvtotal_fini(struct csvtotal *total);

/* Adds a field. Both texts end with a NUL. number is NULL unless the field is one. */
void csvtotal_add(struct csvtotal *total, size_t index, const char *text,
                  const char *number);
void csvtotal_end_row(struct csvtotal *total, size_t line);

#endif
