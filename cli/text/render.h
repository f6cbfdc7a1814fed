/* SPDX-License-Identifier: MIT */
/*
 * render: results as text: the modes of tables, and trees.
 */
#ifndef CLI_TEXT_RENDER_H
#define CLI_TEXT_RENDER_H

#include <jansson.h>
#include <stdbool.h>
#include <stddef.h>

#include "core/base/buf.h"
#include "core/base/err.h"

enum render_mode {
    RENDER_COLUMN,
    RENDER_CSV,
    RENDER_JSON,
    RENDER_LINE,
    RENDER_LIST, /* this and the following are those of the sqlite3 shell */
    RENDER_BOX,
    RENDER_TABLE,
    RENDER_MARKDOWN,
    RENDER_INSERT, /* wants blobs as arrays */
    RENDER_HTML,
    RENDER_TABS,
    RENDER_QUOTE,       /* wants blobs as arrays */
    RENDER_SPREADSHEET, /* not in sqlite3: CSV in which no text is a formula */
    RENDER_MODES
};

const char *render_mode_name(enum render_mode mode);
bool render_mode_find(enum render_mode *out, const char *name);

enum { RENDER_WIDTHS = 100, RENDER_SEPARATOR_MAX = 20 };

struct render_style {
    enum render_mode mode;
    bool no_headers;
    bool headers_said; /* else list, insert and html have none, as in the sqlite3 shell */
    bool to_file;      /* which .import may read later */
    bool exact;        /* the server tells 1.0 from 1: so does the table */
    const char *null_text;     /* for NULL, but in JSON; NULL = what the mode has */
    const char *table_name;    /* of mode insert */
    int widths[RENDER_WIDTHS]; /* of columns, at least; below 0: to the right */
    bool has_separator;        /* otherwise the mode's default applies */
    char separator[RENDER_SEPARATOR_MAX];
    char row_separator[RENDER_SEPARATOR_MAX]; /* empty: a newline */
};

/* Would a spreadsheet evaluate this text as a formula? It may be NULL. */
bool render_is_formula(const char *text);

/* Append the table of one result: columns is an array of names, values an array of rows,
 * which may be NULL.  A row shorter than columns counts as filled with NULL. */
MUST_USE enum err render_table(struct buf *out, const struct render_style *style,
                               const json_t *columns, const json_t *values,
                               struct why *why);

/* Append the first value of each row as a statement, with its ';'. */
MUST_USE enum err render_statements(struct buf *out, const json_t *values,
                                    struct why *why);

/* The column separator, or NULL if the mode uses none. */
const char *render_separator(const struct render_style *style);

bool render_has_headers(const struct render_style *style);

/* Is the line one with which a mode begins that draws around its rows? */
bool render_is_border(const char *line, size_t len);

/* Append an object as indented lines. */
void render_tree(struct buf *out, const json_t *object);

/* Append a value as it stands behind "key: ". */
void render_value(struct buf *out, const json_t *value, const char *null_text);

/* Columns of a terminal that len bytes of UTF-8 take. */
size_t render_width(const char *text, size_t len);

#endif
