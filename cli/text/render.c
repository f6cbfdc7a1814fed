/* SPDX-License-Identifier: MIT */
#include "cli/text/render.h"

#include <ctype.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <wchar.h>

#include "cli/text/shown.h"
#include "cli/text/json.h"
#include "cli/text/sqltext.h"
#include "cli/text/vocabulary.h"
#include "core/base/text.h"

static const char *const MODE_NAMES[RENDER_MODES] = {
    "column",   "csv",    "json", "line", "list",  "box",        "table",
    "markdown", "insert", "html", "tabs", "quote", "spreadsheet"};

const char *render_mode_name(enum render_mode mode)
{
    return MODE_NAMES[mode];
}

bool render_mode_find(enum render_mode *out, const char *name)
{
    size_t len = strlen(name), matches = 0;

    if (strcasecmp(name, "columns") == 0 || strcasecmp(name, "lines") == 0) len--;
    if (strcasecmp(name, "tab") == 0) return render_mode_find(out, "tabs");
    for (int i = 0; i < RENDER_MODES; i++) {
        if (strncasecmp(name, MODE_NAMES[i], len) != 0) continue;
        *out = (enum render_mode)i;
        matches++;
    }
    return matches == 1;
}

const char *render_separator(const struct render_style *style)
{
    static const char *const DEFAULTS[RENDER_MODES] = {[RENDER_CSV] = ",",
                                                       [RENDER_LIST] = "|",
                                                       [RENDER_TABS] = "\t",
                                                       [RENDER_QUOTE] = ",",
                                                       [RENDER_SPREADSHEET] = ","};

    return DEFAULTS[style->mode] && style->has_separator ? style->separator
                                                         : DEFAULTS[style->mode];
}

bool render_has_headers(const struct render_style *style)
{
    bool on_demand = style->mode == RENDER_LIST || style->mode == RENDER_INSERT ||
                     style->mode == RENDER_HTML || style->mode == RENDER_TABS ||
                     style->mode == RENDER_QUOTE;

    return !style->no_headers && (!on_demand || style->headers_said);
}

bool render_is_border(const char *line, size_t len)
{
    size_t n = 0;

    while (len > 0 && isspace((unsigned char)line[len - 1])) len--;
    if (len > 6 && (memcmp(line, "┌─", 6) == 0 || memcmp(line, "<TR><T", 6) == 0))
        return true;
    if (len > 4 && memcmp(line, "| ", 2) == 0 && memcmp(line + len - 2, " |", 2) == 0)
        return true;
    while (n < len && (line[n] == '+' || line[n] == '-')) n++;
    return n == len && n > 3 && memcmp(line, "+--", 3) == 0 && line[n - 1] == '+';
}

/* --- widths ----------------------------------------------------------------------- */

/* Length of the UTF-8 sequence at s, 1 if there is none; its code point goes to *out. */
static size_t render_decode_utf8(const unsigned char *s, size_t len, wchar_t *out)
{
    size_t n = *s >= 0xf0 && *s < 0xf5   ? 4
               : *s >= 0xe0 && *s < 0xf0 ? 3
               : *s >= 0xc2              ? 2
                                         : 1;
    uint32_t c = n == 4 ? *s & 0x07 : n == 3 ? *s & 0x0f : n == 2 ? *s & 0x1f : *s;

    if (n > len || *s >= 0xf5) n = 1;
    for (size_t i = 1; i < n; i++) {
        if ((s[i] & 0xc0) != 0x80) {
            n = 1;
            break;
        }
        c = c << 6 | (s[i] & 0x3f);
    }
    *out = n == 1 && *s >= 0x80 ? 0xfffd : (wchar_t)c;
    return n;
}

size_t render_width(const char *text, size_t len)
{
    const unsigned char *s = (const unsigned char *)text;
    size_t width = 0;

    for (size_t i = 0; i < len;) {
        wchar_t c = s[i];
        size_t n = s[i] < 0x80 ? 1 : render_decode_utf8(s + i, len - i, &c);
        int w = s[i] < 0x80 || shown_is_direction((uint32_t)c) ? 1 : wcwidth(c);
        width +=
            w < 0
                ? 1
                : (size_t)w; /* what the terminal does with control characters: unknown */
        i += n;
    }
    return width;
}

static void render_append_spaces(struct buf *out, size_t n)
{
    for (; n > 0; n--) buf_append_u8(out, ' ');
}

/* --- values ----------------------------------------------------------------------- */

static int render_compare_keys(const void *a, const void *b)
{
    return strcmp(*(const char *const *)a, *(const char *const *)b);
}

/* The keys of an object by byte value; free() them.  NULL if there are none (or no
 * memory). */
static const char **render_sorted_keys(const json_t *object, size_t *n)
{
    json_t *o = (json_t *)(uintptr_t)object; /* jansson's iterators know no const */
    const char **keys;
    size_t i = 0;

    *n = json_object_size(object);
    keys = *n > 0 ? malloc(*n * sizeof(*keys)) : NULL;
    if (!keys) {
        *n = 0;
        return NULL;
    }
    for (void *iter = json_object_iter(o); iter; iter = json_object_iter_next(o, iter))
        keys[i++] = json_object_iter_key(iter);
    qsort(keys, *n, sizeof(*keys), render_compare_keys);
    return keys;
}

static void render_append_map(struct buf *out, const json_t *object)
{
    size_t n;
    const char **keys = render_sorted_keys(object, &n);

    buf_append_str(out, "map[");
    for (size_t i = 0; i < n; i++) {
        if (i > 0) buf_append_u8(out, ' ');
        buf_printf(out, "%s:", keys[i]);
        render_value(out, json_object_get(object, keys[i]), "<nil>");
    }
    buf_append_u8(out, ']');
    free(keys);
}

static void render_append_object(struct buf *out, const json_t *object)
{
    size_t len;
    const uint8_t *bytes = json_blob(object, &len);

    if (bytes) {
        buf_append_u8(out, '[');
        for (size_t i = 0; i < len; i++) {
            if (i > 0) buf_append_u8(out, ' ');
            buf_append_i64(out, bytes[i]);
        }
        buf_append_u8(out, ']');
    } else if (json_infinity(object)) {
        buf_append_str(out, json_infinity(object));
    } else {
        render_append_map(out, object);
    }
}

void render_value(struct buf *out, const json_t *value, const char *null_text)
{
    switch (value ? json_typeof(value) : JSON_NULL) {
    case JSON_NULL: buf_append_str(out, null_text); break;
    case JSON_TRUE: buf_append_str(out, "true"); break;
    case JSON_FALSE: buf_append_str(out, "false"); break;
    case JSON_INTEGER:
    case JSON_REAL: json_append_number(out, value); break;
    case JSON_STRING:
        buf_append(out, json_string_value(value), json_string_length(value));
        break;
    case JSON_ARRAY:
        buf_append_u8(out, '[');
        for (size_t i = 0; i < json_array_size(value); i++) {
            if (i > 0) buf_append_u8(out, ' ');
            render_value(out, json_array_get(value, i), "<nil>");
        }
        buf_append_u8(out, ']');
        break;
    case JSON_OBJECT: render_append_object(out, value); break;
    }
}

/* --- trees ------------------------------------------------------------------------ */

static void render_append_tree(struct buf *out, const json_t *object, size_t depth)
{
    size_t n;
    const char **keys = render_sorted_keys(object, &n);

    for (size_t i = 0; i < n; i++) {
        const json_t *value = json_object_get(object, keys[i]);
        if (json_is_null(value)) continue;
        render_append_spaces(out, 2 * depth);
        if (json_is_object(value)) {
            buf_printf(out, "%s:\n", keys[i]);
            render_append_tree(out, value, depth + 1);
        } else {
            buf_printf(out, "%s: ", keys[i]);
            render_value(out, value, "<nil>");
            buf_append_u8(out, '\n');
        }
    }
    free(keys);
}

void render_tree(struct buf *out, const json_t *object)
{
    render_append_tree(out, object, 0);
}

/* --- tables ----------------------------------------------------------------------- */

struct frame {
    const char *dash, *bar;
    const char *top[3], *middle[3], *bottom[3]; /* left, between, right; NULL = no line */
};

static const struct frame ASCII = {
    "-", "|", {"+", "+", "+"}, {"+", "+", "+"}, {"+", "+", "+"}};
static const struct frame BOX = {
    "─", "│", {"┌", "┬", "┐"}, {"├", "┼", "┤"}, {"└", "┴", "┘"}};
static const struct frame MARKDOWN = {"-", "|", {NULL}, {"|", "|", "|"}, {NULL}};

struct table {
    struct buf *out;
    const struct render_style *style;
    const json_t *columns, *values;
    size_t n_columns, n_rows;
    const struct frame *frame;       /* of the modes that draw one */
    const char *separator, *row_end; /* of the modes that have a separator */
    struct buf cell;                 /* the text of the cell at hand */
};

static const json_t *render_table_at(const struct table *t, size_t row, size_t column)
{
    return json_array_get(json_array_get(t->values, row), column);
}

static const char *render_column_name(const struct table *t, size_t column)
{
    const char *name = json_string_value(json_array_get(t->columns, column));
    return name ? name : "";
}

/* A number that stands for itself; one with a fraction shows that it may have one. */
static void render_append_number(const struct table *t, struct buf *out,
                                 const json_t *number)
{
    size_t start = out->len;

    json_append_number(out, number);
    if (t->style->exact && json_is_real(number) && !buf_error(out) &&
        !memchr(out->data + start, '.', out->len - start) &&
        !memchr(out->data + start, 'e', out->len - start))
        buf_append_str(out, ".0");
}

/* Behind what t->cell holds. */
static void render_add_cell(struct table *t, size_t row, size_t column,
                            const char *null_text)
{
    const json_t *value = render_table_at(t, row, column);

    if (!value) null_text = "NULL";
    if (t->style->null_text) null_text = t->style->null_text;
    if (json_is_number(value))
        render_append_number(t, &t->cell, value);
    else
        render_value(&t->cell, value, null_text);
}

static const struct buf *render_table_cell(struct table *t, size_t row, size_t column,
                                           const char *null_text)
{
    buf_clear(&t->cell);
    render_add_cell(t, row, column, null_text);
    return &t->cell;
}

/* Of a table whose row 0 has the names, and whose rows of values count from 1. */
static void render_add_name_or_cell(struct table *t, size_t row, size_t column,
                                    const char *null_text)
{
    if (row == 0)
        buf_append_str(&t->cell, render_column_name(t, column));
    else
        render_add_cell(t, row - 1, column, null_text);
}

/* Modes column, box, table and markdown: a text of several lines takes as many, within its
 * column. */

enum { TAB_WIDTH = 8 };

struct shown_column {
    size_t width;
    size_t at, end; /* what is left of its text in t->cell */
};

static size_t render_line_length(const char *text, size_t len)
{
    const char *end = len > 0 ? memchr(text, '\n', len) : NULL;

    return end ? (size_t)(end - text) : len;
}

/* A line with spaces for its tabs; returns its width.  out may be NULL. */
static size_t render_put_line(struct buf *out, const char *text, size_t len)
{
    size_t width = 0;

    for (size_t i = 0; i < len; i++) {
        const char *tab = memchr(text + i, '\t', len - i);
        size_t n = tab ? (size_t)(tab - text) - i : len - i;
        size_t gap;

        width += render_width(text + i, n);
        gap = tab ? TAB_WIDTH - width % TAB_WIDTH : 0;
        width += gap;
        if (out) buf_append(out, text + i, n);
        if (out) render_append_spaces(out, gap);
        i += n;
    }
    return width;
}

static void render_widen(struct shown_column *column, const char *text, size_t len)
{
    for (size_t i = 0, n; i < len; i += n + 1) {
        size_t width;

        n = render_line_length(text + i, len - i);
        width = render_put_line(NULL, text + i, n);
        if (width > column->width) column->width = width;
    }
}

static void render_append_border(struct table *t, const struct shown_column *columns,
                                 const char *const corners[3])
{
    if (!corners[0]) return;
    for (size_t c = 0; c < t->n_columns; c++) {
        buf_append_str(t->out, corners[c > 0]);
        for (size_t i = 0; i < columns[c].width + 2; i++)
            buf_append_str(t->out, t->frame->dash);
    }
    buf_printf(t->out, "%s\n", corners[2]);
}

static int render_wanted_width(const struct table *t, size_t column)
{
    return column < RENDER_WIDTHS ? t->style->widths[column] : 0;
}

static void render_append_padded(struct table *t, const char *text, size_t len,
                                 size_t width, size_t column, bool centred)
{
    size_t spaces = width - render_put_line(NULL, text, len);
    size_t before = centred                              ? spaces / 2
                    : render_wanted_width(t, column) < 0 ? spaces
                                                         : 0;

    buf_append_str(t->out, t->frame->bar);
    render_append_spaces(t->out, before + 1);
    (void)render_put_line(t->out, text, len);
    render_append_spaces(t->out, spaces - before + 1);
}

/* The texts in t->cell. */
static void render_append_row(struct table *t, struct shown_column *columns, bool centred)
{
    const char *texts = (const char *)t->cell.data;
    bool more = !buf_error(&t->cell);

    while (more) {
        more = false;
        for (size_t c = 0; c < t->n_columns; c++) {
            struct shown_column *k = &columns[c];
            const char *text = k->at < k->end ? texts + k->at : "";
            size_t len = render_line_length(text, k->end - k->at);

            render_append_padded(t, text, len, k->width, c, centred);
            k->at += len;
            if (k->at < k->end) k->at++; /* '\n' */
            more |= k->at < k->end;
        }
        buf_printf(t->out, "%s\n", t->frame->bar);
    }
}

/* Each of the signs as what stands at its place in instead. */
static void render_append_escaped(struct buf *out, const struct buf *text,
                                  const char *signs, const char *const *instead)
{
    for (size_t i = 0; i < text->len; i++) {
        const char *sign = text->data[i] ? strchr(signs, text->data[i]) : NULL;

        if (sign)
            buf_append_str(out, instead[sign - signs]);
        else
            buf_append_u8(out, text->data[i]);
    }
}

/* In Markdown a bar would end the cell, and a line break the table. */
static void render_escape_markdown(struct buf *cell, size_t from)
{
    static const char *const INSTEAD[] = {"\\|", "<br>", ""};
    struct buf plain;

    if (cell->len == from) return;
    buf_init(&plain, 0);
    buf_append(&plain, cell->data + from, cell->len - from);
    buf_truncate(cell, from);
    render_append_escaped(cell, &plain, "|\n\r", INSTEAD);
    if (buf_error(&plain)) cell->error = plain.error;
    buf_fini(&plain);
}

/* Into t->cell: the names for row 0, else the row before that number. */
static void render_take_row(struct table *t, struct shown_column *columns, size_t row)
{
    buf_clear(&t->cell);
    for (size_t c = 0; c < t->n_columns; c++) {
        columns[c].at = t->cell.len;
        render_add_name_or_cell(t, row, c,
                                t->style->mode == RENDER_COLUMN ? "<nil>" : "");
        if (t->frame == &MARKDOWN) render_escape_markdown(&t->cell, columns[c].at);
        columns[c].end = t->cell.len;
    }
}

/* Ours has a line below each row.  Those of the sqlite3 shell have that only where some row takes
 * several lines, have the names in the middle, and show nothing without rows. */
static void render_table_column(struct table *t, struct shown_column *columns)
{
    bool ours = t->style->mode == RENDER_COLUMN, lined = ours;
    size_t first = t->style->no_headers && t->frame != &MARKDOWN;

    if (!ours && t->n_rows == 0) return;
    for (size_t c = 0; c < t->n_columns; c++)
        columns[c].width = (size_t)abs(render_wanted_width(t, c));
    for (size_t r = first; r <= t->n_rows; r++) {
        render_take_row(t, columns, r);
        if (buf_error(&t->cell)) return;
        if (t->cell.len == 0) continue;
        lined = lined || memchr(t->cell.data, '\n', t->cell.len);
        for (size_t c = 0; c < t->n_columns; c++)
            render_widen(&columns[c], (const char *)t->cell.data + columns[c].at,
                         columns[c].end - columns[c].at);
    }

    render_append_border(t, columns, t->frame->top);
    for (size_t r = first; r <= t->n_rows; r++) {
        render_take_row(t, columns, r);
        render_append_row(t, columns, r == 0 && !ours);
        if (r == t->n_rows)
            render_append_border(t, columns, t->frame->bottom);
        else if (r == 0 || lined)
            render_append_border(t, columns, t->frame->middle);
    }
}

static void render_end_field(struct table *t, size_t column)
{
    const char *end = column + 1 < t->n_columns ? t->separator : t->row_end;

    for (; *end; end++) buf_append_u8(t->out, (uint8_t)*end);
}

/* Mode csv (RFC 4180, but with \n). */

static bool render_contains(const char *text, size_t len, const char *part)
{
    return len > 0 && *part && memmem(text, len, part, strlen(part));
}

static void render_append_csv_field(struct table *t, const char *text, size_t len,
                                    bool quoted)
{
    /* A spreadsheet may split at any of these, depending on its locale. */
    const char *special = t->style->mode == RENDER_SPREADSHEET ? ",;\t\"\r\n" : "\"\r\n";
    struct buf *out = t->out;

    quoted = quoted || render_contains(text, len, render_separator(t->style)) ||
             render_contains(text, len, t->style->row_separator);
    quoted =
        quoted || (len > 0 && (isspace((unsigned char)*text) || text[len - 1] == ' '));
    /* A first line "sep=;" would be taken for no row. */
    quoted = quoted || (len >= 4 && memcmp(text, "sep=", 4) == 0);
    /* And U+FEFF at the beginning of a file for no part of a value. */
    quoted = quoted || (len >= 3 && memcmp(text, "\xef\xbb\xbf", 3) == 0);

    for (; *special && len > 0 && !quoted; special++)
        quoted = memchr(text, *special, len);
    if (quoted)
        sqltext_quote(out, '"', text, len);
    else
        buf_append(out, text, len);
}

/* Readers skip a blank line, and .import a row of bare separators. So such a row, which began at
 * `start`, ends with a quoted field. */
static void render_quote_empty_row(struct table *t, size_t column, size_t start)
{
    if (column + 1 == t->n_columns &&
        t->out->len - start == column * strlen(render_separator(t->style)))
        buf_append_str(t->out, "\"\"");
}

static bool render_cell_is(const struct buf *cell, const char *word)
{
    return cell->len == strlen(word) &&
           (cell->len == 0 || memcmp(cell->data, word, cell->len) == 0);
}

/* A quoted header tells .import that a bare NULL is no text. */
static bool render_quotes_header(const struct table *t)
{
    for (size_t r = 0; t->style->to_file && !t->style->null_text && r < t->n_rows; r++)
        for (size_t c = 0; c < t->n_columns; c++)
            if (json_is_null(render_table_at(t, r, c))) return true;
    return false;
}

static bool render_repeats_header(const struct table *t, size_t row)
{
    for (size_t c = 0; c < t->n_columns; c++)
        if (!json_equal(render_table_at(t, row, c), json_array_get(t->columns, c)))
            return false;
    return t->n_columns > 1;
}

/* The bytes that may make a field of mode csv need quotes. */
struct csv_marks {
    bool anywhere[256], at_start[256];
    bool in_numbers;
};

static void render_find_csv_marks(struct csv_marks *m, const struct table *t,
                                  const char *null_text)
{
    *m = (struct csv_marks){.anywhere = {['"'] = true, ['\r'] = true, ['\n'] = true}};
    m->anywhere[(uint8_t)*t->separator] = m->anywhere[(uint8_t)*t->style->row_separator] =
        true;
    for (const char *c = " \t\v\f\xef\\N"; *c; c++) m->at_start[(uint8_t)*c] = true;
    m->at_start[(uint8_t)*null_text] = true;
    for (const char *c = "0123456789+-.e"; *c; c++)
        m->in_numbers |= m->anywhere[(uint8_t)*c] || m->at_start[(uint8_t)*c];
}

/* Appends the value if it clearly needs no quotes, as most do. */
static bool render_try_bare_field(struct table *t, const struct csv_marks *m,
                                  const json_t *value, size_t column)
{
    if (json_is_number(value) && !m->in_numbers) {
        render_append_number(t, t->out, value);
        return true;
    }
    const uint8_t *text = (const uint8_t *)json_string_value(value);
    const size_t len = json_string_length(value);
    bool marked = len == 0 || m->at_start[*text] || text[len - 1] == ' ' ||
                  (len >= 4 && memcmp(text, "sep=", 4) == 0) ||
                  (column == 0 && json_equal(value, json_array_get(t->columns, 0)));

    for (size_t i = 0; i < len; i++) marked |= m->anywhere[text[i]];
    if (!marked) buf_append(t->out, text, len);
    return !marked;
}

/* `start` is where the row began in the output. */
static void render_append_csv_cell(struct table *t, size_t r, size_t c, size_t start,
                                   const char *null_text)
{
    const struct buf *cell = render_table_cell(t, r, c, null_text);
    const json_t *value = render_table_at(t, r, c);
    /* Without quotes, .import would take these for NULL, or for a repeated header. */
    bool alike = render_cell_is(cell, null_text) || render_cell_is(cell, "NULL") ||
                 render_cell_is(cell, "\\N") ||
                 (t->style->to_file && (render_cell_is(cell, "NA") ||
                                        (c == 0 && render_repeats_header(t, r))));

    if (value && !json_is_null(value))
        render_append_csv_field(t, (const char *)cell->data, cell->len, alike);
    else
        buf_append(t->out, cell->data, cell->len);
    render_quote_empty_row(t, c, start);
}

static void render_table_csv(struct table *t)
{
    const char *null_text = t->style->null_text ? t->style->null_text : "NULL";
    const bool quotes_header = !t->style->no_headers && render_quotes_header(t);
    struct csv_marks marks;

    render_find_csv_marks(&marks, t, null_text);
    for (size_t c = 0; c < t->n_columns && !t->style->no_headers; c++) {
        render_append_csv_field(t, render_column_name(t, c),
                                strlen(render_column_name(t, c)), quotes_header);
        render_end_field(t, c);
    }
    for (size_t r = 0; r < t->n_rows; r++) {
        const json_t *row = json_array_get(t->values, r);

        for (size_t c = 0, start = t->out->len; c < t->n_columns; c++) {
            if (!render_try_bare_field(t, &marks, json_array_get(row, c), c))
                render_append_csv_cell(t, r, c, start, null_text);
            render_end_field(t, c);
        }
    }
}

bool render_is_formula(const char *text)
{
    if (text) text += strspn(text, " \t\r\n");
    return text && *text && strchr("=+-@", *text);
}

static void render_table_spreadsheet(struct table *t)
{
    for (size_t r = t->style->no_headers; r <= t->n_rows; r++) {
        for (size_t c = 0, start = t->out->len; c < t->n_columns; c++) {
            buf_clear(&t->cell);
            if (render_is_formula(json_string_value(r == 0
                                                        ? json_array_get(t->columns, c)
                                                        : render_table_at(t, r - 1, c))))
                buf_append_u8(&t->cell, '\'');
            render_add_name_or_cell(t, r, c, "");
            render_append_csv_field(t, (const char *)t->cell.data, t->cell.len,
                                    render_cell_is(&t->cell, "NULL") ||
                                        render_cell_is(&t->cell, "\\N"));
            render_quote_empty_row(t, c, start);
            render_end_field(t, c);
        }
    }
}

/* Has its line nothing but white space before it? */
static bool render_begins_line(const char *from, const char *token)
{
    while (token > from && token[-1] != '\n' && isspace((unsigned char)token[-1]))
        token--;
    return token > from && token[-1] == '\n';
}

/*
 * As dumps have it, for the sqlite3 shell may read it.  That takes a line with "go" or "/" for a
 * semicolon, and behind one a line with a dot for a command; with a comment in front they are SQL.
 * It knows neither what a parameter may have in it, which is NULL in a schema, nor all white space
 * before TRIGGER.  What is behind the first ';' it would run, as SQLite never has: false if
 * something was left out there.
 */
static bool render_append_statement(struct buf *out, const char *sql)
{
    const char *at = sql, *token, *end;
    struct sqltext scan;
    size_t len;

    sqltext_init(&scan);
    end = sql + sqltext_take(&scan, sql, strlen(sql));
    if (sqltext_state(&scan) == SQLTEXT_DONE) end--;
    if (sqltext_skip(&at, "CREATE") && sqltext_skip(&at, "TRIGGER"))
        buf_append_str(out, "CREATE TRIGGER");
    else
        at = sql;
    for (; token = sqltext_token(at, &len), len > 0 && token < end; at = token + len) {
        buf_append(out, at, (size_t)(token - at));
        if ((strchr("/.", *token) || sqltext_is(token, len, "go")) &&
            render_begins_line(at, token))
            buf_append_str(out, "/**/");
        if (strchr("?$@:#", *token))
            buf_append_str(out, " NULL ");
        else
            buf_append(out, token, len);
    }
    if (at < end) buf_append(out, at, (size_t)(end - at));
    return sqltext_is_over(end);
}

enum err render_statements(struct buf *out, const json_t *values, struct why *why)
{
    for (size_t i = 0; i < json_array_size(values); i++) {
        const char *sql = json_string_value(json_array_get(json_array_get(values, i), 0));
        size_t start = out->len;
        struct sqltext scan;

        if (!sql) continue; /* an index that SQLite made by itself */
        bool whole = render_append_statement(out, sql);
        buf_append_u8(out, ';');
        if (buf_error(out)) break;
        sqltext_init(&scan);
        sqltext_line(&scan, (const char *)out->data + start, out->len - start);
        if (sqltext_state(&scan) != SQLTEXT_DONE) { /* it ends in a comment */
            buf_truncate(out, out->len - 1);
            buf_append_str(out, scan.inside == '*' ? "*/;" : "\n;");
        }
        if (!whole) buf_append_str(out, " -- cut off at a ';' within it: take .dump");
        buf_append_u8(out, '\n');
    }
    return buf_error(out) ? why_set(why, buf_error(out), "out of memory") : ERR_OK;
}

/* Mode json. */

static void render_append_json(const struct table *t, const json_t *value, size_t depth)
{
    size_t n;
    const uint8_t *bytes = json_blob(value, &n);
    struct buf *out = t->out;

    if (json_is_number(value)) {
        render_append_number(t, out, value);
    } else if (!bytes && !json_is_string(value)) {
        render_value(out, value, "null");
    } else if (json_is_string(value)) {
        json_append_string(out, json_string_value(value), json_string_length(value));
    } else if (n == 0) {
        buf_append_str(out, "[]");
    } else {
        for (size_t i = 0; i < n; i++) {
            buf_append_str(out, i == 0 ? "[\n" : ",\n");
            render_append_spaces(out, 2 * (depth + 1));
            buf_append_i64(out, bytes[i]);
        }
        buf_append_u8(out, '\n');
        render_append_spaces(out, 2 * depth);
        buf_append_u8(out, ']');
    }
}

struct json_column {
    const char *name;
    size_t at;
    size_t twin; /* not 0: others of that name come before it; the second "a" is "a:1" */
};

/* By name, and in their order among equal names. */
static int render_compare_columns(const void *a, const void *b)
{
    const struct json_column *x = a, *y = b;
    int by_name = strcmp(x->name, y->name);

    return by_name ? by_name : (x->at > y->at) - (x->at < y->at);
}

/* Into t->cell. */
static void render_make_key(struct table *t, const struct json_column *column)
{
    buf_clear(&t->cell);
    buf_append_str(&t->cell, column->name);
    if (column->twin > 0) buf_printf(&t->cell, ":%zu", column->twin);
}

static int render_compare_name(const void *name, const void *column)
{
    return strcmp(name, ((const struct json_column *)column)->name);
}

/* Is its key the name of another column?  They are in order. */
static bool render_is_taken(struct table *t, const struct json_column *columns,
                            const struct json_column *column)
{
    render_make_key(t, column);
    buf_append_u8(&t->cell, '\0');
    return !buf_error(&t->cell) && bsearch(t->cell.data, columns, t->n_columns,
                                           sizeof(*columns), render_compare_name);
}

static void render_table_json(struct table *t, struct json_column *columns)
{
    for (size_t c = 0; c < t->n_columns; c++)
        columns[c] = (struct json_column){render_column_name(t, c), c, 0};
    qsort(columns, t->n_columns, sizeof(*columns), render_compare_columns);
    for (size_t c = 1; c < t->n_columns; c++)
        if (strcmp(columns[c - 1].name, columns[c].name) == 0) {
            columns[c].twin = columns[c - 1].twin;
            do columns[c].twin++;
            while (render_is_taken(t, columns, &columns[c]));
        }

    for (size_t r = 0; r < t->n_rows; r++) {
        buf_append_str(t->out, r == 0 ? "[\n  {\n" : ",\n  {\n");
        for (size_t c = 0; c < t->n_columns; c++) {
            buf_append_str(t->out, c == 0 ? "    " : ",\n    ");
            render_make_key(t, &columns[c]);
            json_append_string(t->out, (const char *)t->cell.data, t->cell.len);
            buf_append_str(t->out, ": ");
            render_append_json(t, render_table_at(t, r, columns[c].at), 2);
        }
        buf_append_str(t->out, "\n  }");
    }
    buf_append_str(t->out, t->n_rows == 0 ? "[]\n" : "\n]\n");
}

/* Mode line. */

static void render_table_line(struct table *t)
{
    size_t longest = 0;

    for (size_t c = 0; c < t->n_columns; c++) {
        size_t width =
            render_width(render_column_name(t, c), strlen(render_column_name(t, c)));
        if (width > longest) longest = width;
    }
    for (size_t r = 0; r < t->n_rows; r++) {
        if (r > 0) buf_append_u8(t->out, '\n');
        for (size_t c = 0; c < t->n_columns; c++) {
            const char *name = render_column_name(t, c);
            const struct buf *cell = render_table_cell(t, r, c, "NULL");
            render_append_spaces(t->out, longest - render_width(name, strlen(name)));
            buf_printf(t->out, "%s = ", name);
            buf_append(t->out, cell->data, cell->len);
            buf_append_u8(t->out, '\n');
        }
    }
}

/* Mode list, of the sqlite3 shell: names come only with rows. Nothing is quoted but the text \N
 * in a file, which .import would take for NULL and for a sign of escapes. */

static void render_table_list(struct table *t)
{
    bool headers = t->n_rows > 0 && render_has_headers(t->style);

    for (size_t r = headers ? 0 : 1; r <= t->n_rows; r++) {
        for (size_t c = 0; c < t->n_columns; c++) {
            buf_clear(&t->cell);
            render_add_name_or_cell(t, r, c, "");
            if (t->style->to_file && render_cell_is(&t->cell, "\\N") && r > 0 &&
                json_is_string(render_table_at(t, r - 1, c)))
                buf_append_str(t->out, "\"\\N\"");
            else
                buf_append(t->out, t->cell.data, t->cell.len);
            render_end_field(t, c);
        }
    }
}

/* Mode insert. */

/* A CR would not outlive a script with the line breaks of Windows: a mark that the text does not
 * have stands for it. */
static void render_append_quoted(struct buf *out, const char *text, size_t len)
{
    struct {
        char is, mark[32];
        bool found;
    } odd[] = {{.is = '\r', .mark = "{cr}"}, {.is = '\0', .mark = "{nul}"}};

    for (size_t k = 0; k < 2; k++) {
        char *mark = odd[k].mark;

        odd[k].found = memchr(text, odd[k].is, len) != NULL;
        for (size_t n = 1; odd[k].found && memmem(text, len, mark, strlen(mark)); n++)
            snprintf(mark, sizeof odd[k].mark, "{%s%zu}", k ? "nul" : "cr", n);
        if (odd[k].found) buf_append_str(out, "replace(");
    }
    buf_append_u8(out, '\'');
    for (size_t i = 0; i < len; i++) {
        if (text[i] == '\'') buf_append_u8(out, '\'');
        if (text[i] == odd[0].is || text[i] == odd[1].is)
            buf_append_str(out, odd[text[i] == odd[1].is].mark);
        else
            buf_append_u8(out, (uint8_t)text[i]);
    }
    buf_append_u8(out, '\'');
    for (size_t k = 0; k < 2; k++)
        if (odd[k].found) buf_printf(out, ",'%s',char(%d))", odd[k].mark, odd[k].is);
}

static void render_append_literal(const struct table *t, const json_t *value)
{
    size_t len;
    const uint8_t *bytes = json_blob(value, &len);

    if (json_is_string(value)) {
        render_append_quoted(t->out, json_string_value(value), json_string_length(value));
    } else if (bytes) {
        buf_append_str(t->out, "X'");
        char *digits = (char *)buf_reserve(t->out, 2 * len + 1);

        if (!digits) return;
        text_hex(digits, bytes, len);
        buf_advance(t->out, 2 * len);
        buf_append_u8(t->out, '\'');
    } else if (json_is_number(value)) {
        render_append_number(t, t->out, value);
    } else {
        render_value(t->out, value, "NULL");
    }
}

/* In quotes, unless it is a plain word that SQL has no use for. */
static void render_append_name(struct buf *out, const char *name)
{
    bool plain = *name && !isdigit((unsigned char)*name);

    for (const char *at = name; *at; at++)
        plain &= isalnum((unsigned char)*at) || *at == '_';
    for (const char *word = VOCABULARY_KEYWORDS; *word; word += strcspn(word, " ") + 1)
        plain &= !sqltext_is(word, strcspn(word, " "), name);
    if (plain)
        buf_append_str(out, name);
    else
        sqltext_quote(out, '"', name, strlen(name));
}

static void render_table_insert(struct table *t)
{
    buf_append_str(&t->cell, "INSERT INTO ");
    render_append_name(&t->cell, t->style->table_name);
    for (size_t c = 0; c < t->n_columns && render_has_headers(t->style); c++) {
        buf_append_u8(&t->cell, c == 0 ? '(' : ',');
        render_append_name(&t->cell, render_column_name(t, c));
        if (c + 1 == t->n_columns) buf_append_u8(&t->cell, ')');
    }
    for (size_t r = 0; r < t->n_rows; r++) {
        buf_append(t->out, t->cell.data, t->cell.len);
        for (size_t c = 0; c < t->n_columns; c++) {
            buf_append_str(t->out, c == 0 ? " VALUES(" : ",");
            render_append_literal(t, render_table_at(t, r, c));
        }
        buf_append_str(t->out, ");\n");
    }
}

/* Mode quote: SQL literals. */

static void render_table_quote(struct table *t)
{
    for (size_t r = t->n_rows == 0 || !render_has_headers(t->style); r <= t->n_rows;
         r++) {
        const json_t *row = r == 0 ? t->columns : json_array_get(t->values, r - 1);

        for (size_t c = 0; c < t->n_columns; c++) {
            render_append_literal(t, json_array_get(row, c));
            render_end_field(t, c);
        }
    }
}

/* Mode html: the rows of a table, without <TABLE>. */

static void render_table_html(struct table *t)
{
    static const char *const ENTITIES[] = {"&lt;", "&gt;", "&amp;", "&quot;", "&#39;"};
    bool headers = t->n_rows > 0 && render_has_headers(t->style);

    for (size_t r = headers ? 0 : 1; r <= t->n_rows; r++) {
        const char *tag = r == 0 ? "TH" : "TD";

        buf_append_str(t->out, "<TR>");
        for (size_t c = 0; c < t->n_columns; c++) {
            buf_clear(&t->cell);
            render_add_name_or_cell(t, r, c, "");
            buf_printf(t->out, "<%s>", tag);
            render_append_escaped(t->out, &t->cell, "<>&\"'", ENTITIES);
            buf_printf(t->out, "</%s>\n", tag);
        }
        buf_append_str(t->out, "</TR>\n");
    }
}

enum err render_table(struct buf *out, const struct render_style *style,
                      const json_t *columns, const json_t *values, struct why *why)
{
    struct table t = {.out = out, .style = style, .columns = columns, .values = values};
    void *scratch;
    enum err e;

    t.n_columns = json_array_size(columns);
    t.n_rows = json_array_size(values);
    t.separator = render_separator(style);
    t.row_end = *style->row_separator ? style->row_separator : "\n";
    t.frame = style->mode == RENDER_BOX        ? &BOX
              : style->mode == RENDER_MARKDOWN ? &MARKDOWN
                                               : &ASCII;
    if (t.n_columns == 0) return ERR_OK;
    scratch =
        calloc(t.n_columns, style->mode == RENDER_JSON ? sizeof(struct json_column)
                                                       : sizeof(struct shown_column));
    if (!scratch) return why_set(why, ERR_NOMEM, "out of memory");
    buf_init(&t.cell, 0);
    switch (style->mode) {
    case RENDER_CSV: render_table_csv(&t); break;
    case RENDER_JSON: render_table_json(&t, scratch); break;
    case RENDER_LINE: render_table_line(&t); break;
    case RENDER_SPREADSHEET: render_table_spreadsheet(&t); break;
    case RENDER_QUOTE: render_table_quote(&t); break;
    case RENDER_TABS:
    case RENDER_LIST: render_table_list(&t); break;
    case RENDER_INSERT: render_table_insert(&t); break;
    case RENDER_HTML: render_table_html(&t); break;
    case RENDER_BOX:
    case RENDER_TABLE:
    case RENDER_MARKDOWN:
    case RENDER_COLUMN:
    case RENDER_MODES: render_table_column(&t, scratch); break;
    }
    e = buf_error(out) ? buf_error(out) : buf_error(&t.cell);
    buf_fini(&t.cell);
    free(scratch);
    return e ? why_set(why, e, "out of memory") : ERR_OK;
}
