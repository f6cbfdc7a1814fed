/* SPDX-License-Identifier: MIT */
/*
 * Pattern: the text of a statement with holes where its values were.
 *
 * Normalizing a statement costs a tenth of preparing it. Matching a pattern recognizes the
 * same statement with other values for much less.
 *
 * Pure. Every SQL text lies inside a NUL-terminated string.
 */
#ifndef CORE_DB_STATS_PATTERN_H
#define CORE_DB_STATS_PATTERN_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

/* The identifiers that a statement is known to use. SQLite reads any other double-quoted
 * token as a string. A name that does not fit is omitted, and so masked like a string. */
struct pattern_names {
    size_t len;
    char bytes[2048]; /* each name follows its length byte */
};

void pattern_add_name(struct pattern_names *names, const char *name, size_t len);

enum pattern_hole {
    HOLE_VALUE,   /* a literal or parameter */
    HOLE_ELEMENT, /* the same with an optional sign, or NULL */
    HOLE_LIST,    /* elements separated by commas */
    HOLE_ROWS,    /* any number of ", (...)" */
    HOLE_SPACE,   /* white space and comments */
    HOLE_END
};

/* Returns the end of the hole's content at `at`, or NULL if there is none. */
const char *pattern_skip(enum pattern_hole hole, const char *at, const char *end,
                         const struct pattern_names *names);

struct pattern {
    size_t len;
    bool unusable;       /* too long, or incomplete */
    uint8_t bytes[4096]; /* repeated: 16-bit length, text, hole */
};

/* Append fixed text and the hole after it. The last hole must be HOLE_END. */
void pattern_append(struct pattern *pattern, const char *text, size_t len,
                    enum pattern_hole hole);
bool pattern_matches(const uint8_t *bytes, const char *sql, const char *end,
                     const struct pattern_names *names);

/* A cheaper, necessary condition: sql starts with the text before the first hole. */
static inline bool pattern_may_match(const uint8_t *bytes, const char *sql,
                                     const char *end)
{
    uint16_t len;

    memcpy(&len, bytes, sizeof len);
    return end - sql >= len && memcmp(bytes + sizeof len, sql, len) == 0;
}

#endif
