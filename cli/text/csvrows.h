/* SPDX-License-Identifier: MIT */
/*
 * Finds the rows of a CSV file that are not data: titles, units, totals, repeated headers
 * and empty rows. Pure.
 */
#ifndef CLI_TEXT_CSVROWS_H
#define CLI_TEXT_CSVROWS_H

#include "cli/text/csvmap.h"

struct csvrows_column {
    double value;        /* in the current row; 0 if it is no number */
    double sum;          /* of the numbers since the last total */
    double sum_of_all;   /* of all numbers outside totals */
    size_t words;        /* values that are neither empty nor numbers */
    bool starts_in_word; /* the first row has one of them */
};

/* The fields of one row. */
struct csvrows_row {
    size_t fields, bare, empty, numbers; /* bare: empty, and not in quotes */
    size_t padded;                       /* unquoted, with a space at either end */
    size_t unspaced; /* unquoted, after the first, and not with just a leading space */
    bool has_spaced_text; /* a column of text would keep such a space */
    bool has_no_key, is_labelled_total;
};

struct csvrows {
    struct csvrows_column *columns; /* owned */
    size_t n_columns, n_rows;
    struct csvrows_row row;   /* in progress */
    struct csvrows_row first; /* the first that is not empty */
    size_t first_line, rows_before_first;
    struct csvmap_tally headers, totals, spaced, keyless;
    struct csvmap_tally last_empty; /* the empty rows that no other has followed */
    size_t unlabelled_total_line;   /* 0 unless the latest row may be one */
    bool has_spaced_text;
    /* These may well be data. */
    struct csvmap_tally padded, empty, labelled_totals;
};

/* Returns false if out of memory. */
bool csvrows_init(struct csvrows *rows, size_t n_columns);
void csvrows_fini(struct csvrows *rows);

/* Add the next field of a row. text ends with a NUL at len. */
void csvrows_add_field(struct csvrows *rows, const char *text, size_t len, bool is_quoted,
                       bool is_numeric_column);
void csvrows_end_row(struct csvrows *rows, size_t line, bool is_header);

/* Fails if some row is not data. names is the header of a new table, or NULL;
 * n_skipped counts the records before it. */
enum err csvrows_check(const struct csvrows *rows, const json_t *names, size_t n_skipped,
                       struct why *why);

#endif
