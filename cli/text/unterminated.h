/* SPDX-License-Identifier: MIT */
/*
 * Decides when a statement typed without a semicolon is complete. Pure.
 *
 * rqlite users end a statement with Enter, sqlite3 users with a semicolon. Both work,
 * except where executing only the first lines of a statement could destroy data.
 */
#ifndef CLI_TEXT_UNTERMINATED_H
#define CLI_TEXT_UNTERMINATED_H

#include <stdbool.h>

enum unterminated_end {
    UNTERMINATED_AT_ENTER,
    UNTERMINATED_AT_NEXT_INPUT, /* a command or another statement */
    UNTERMINATED_AT_SEMICOLON
};

/* What ends this write? Its quotes and parentheses must be closed. */
enum unterminated_end unterminated_write_end(const char *sql);

/* True if the last top-level SELECT of a query has no FROM clause. */
bool unterminated_lacks_from(const char *sql);

/* For UNTERMINATED_AT_NEXT_INPUT: does an empty line end the write too? */
bool unterminated_ends_at_empty_line(const char *sql);

/* True if the line can only be the continuation of a statement. */
bool unterminated_continues(const char *line);

#endif
