/* SPDX-License-Identifier: MIT */
/*
 * What a CSV field means in a numeric or boolean column. Pure.
 */
#ifndef CLI_TEXT_CSVVALUE_H
#define CLI_TEXT_CSVVALUE_H

#include <stdbool.h>
#include <stddef.h>

enum { CSVVALUE_NUMBER_MAX = 400 }; /* a double has up to 309 digits before its point */

enum csvvalue_kind {
    CSVVALUE_TEXT,
    CSVVALUE_MISSING,  /* blank, or a word such as NA */
    CSVVALUE_WORD,     /* a boolean or an infinity */
    CSVVALUE_NUMBER,   /* in any notation */
    CSVVALUE_AMBIGUOUS /* like 1.500, in a file that does not show its decimal mark */
};

/* How a file writes numbers. */
struct csvvalue_notation {
    char separator;
    bool has_point, has_comma; /* some number has it as its only possible decimal mark */
};

/* Learns from a field of a numeric column. */
void csvvalue_note(struct csvvalue_notation *notation, const char *text, size_t len);

/* For a word or a number, `out` gets a number that SQLite reads. */
enum csvvalue_kind csvvalue_read(const struct csvvalue_notation *notation,
                                 bool is_integer, const char *text, size_t len,
                                 char out[CSVVALUE_NUMBER_MAX]);

#endif
