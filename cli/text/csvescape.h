/* SPDX-License-Identifier: MIT */
/*
 * The backslash escapes of PostgreSQL's COPY and MySQL's OUTFILE. Pure.
 */
#ifndef CLI_TEXT_CSVESCAPE_H
#define CLI_TEXT_CSVESCAPE_H

#include <stdbool.h>
#include <stddef.h>

enum csvescape_use {
    CSVESCAPE_UNKNOWN, /* it reads either way, with different results */
    CSVESCAPE_NO,
    CSVESCAPE_YES,     /* between tabs, a quote is text */
    CSVESCAPE_ENCLOSED /* and fields are in quotes, as with MySQL's ENCLOSED BY */
};

struct csvescape_file {
    const char *text;
    size_t len;
    char separator;
    bool breaks_quotes; /* RFC 4180 cannot read it */
    bool may_be_own;    /* the shell's settings write \N too, without escapes */
};

/* A file has escapes if each backslash begins one, and it has a field \N or a \" that
 * RFC 4180 cannot read. */
enum csvescape_use csvescape_detect(const struct csvescape_file *file);

/* The byte that a backslash and c stand for. */
int csvescape_decode(int c);

#endif
