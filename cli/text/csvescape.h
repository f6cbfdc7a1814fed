/* SPDX-License-Identifier: MIT */
/*
 * The backslash escapes of PostgreSQL's COPY and MySQL's OUTFILE. Pure.
 */
#ifndef CLI_TEXT_CSVESCAPE_H
#define CLI_TEXT_CSVESCAPE_H

#include <stddef.h>

enum csvescape_use {
    CSVESCAPE_UNKNOWN, /* it reads either way, with different results */
    CSVESCAPE_NO,
    CSVESCAPE_YES
};

/* A file has escapes if each backslash begins one, and it has a field \N or a \" that
 * RFC 4180 cannot read. */
enum csvescape_use csvescape_detect(const char *text, size_t len, char separator);

/* The byte that a backslash and c stand for. */
int csvescape_decode(int c);

#endif
