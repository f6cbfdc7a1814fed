/* SPDX-License-Identifier: MIT */
/*
 * Carriage returns in SQL scripts. SQLite ends a "--" comment only at LF, so in a file
 * with CR line endings the first comment would hide everything after it.
 */
#ifndef CLI_TEXT_NEWLINES_H
#define CLI_TEXT_NEWLINES_H

#include <stdbool.h>
#include <stdio.h>

/* Replace each CR of a whole script with LF, except inside strings and quoted names. */
void newlines_convert_cr(char *script);

/* True if a "--" comment in this line continues past a CR. */
bool newlines_comment_hides_text(const char *line);

/* True if CR LF inside this script's strings is data, not a Windows line ending: the
 * first statement ends with a bare LF, or a string contains one. Advances the file. */
bool newlines_cr_is_data(FILE *script);

#endif
