/* SPDX-License-Identifier: MIT */
#include "cli/text/csvrows.h"

#include <math.h>
#include <stdlib.h>
#include <string.h>

bool csvrows_init(struct csvrows *rows, size_t n_columns)
{
    *rows = (struct csvrows){.columns = calloc(n_columns + 1, sizeof *rows->columns)};
    rows->n_columns = rows->columns ? n_columns : 0;
    return rows->columns != NULL;
}

void csvrows_fini(struct csvrows *rows)
{
    free(rows->columns);
}

/* A spreadsheet adds values before it rounds them. */
static bool csvrows_is_sum(double value, double sum)
{
    return sum != 0 && fabs(value - sum) <= fabs(sum) / 1000;
}

/* Whether the row has the sum of some column, over at least two rows. */
static bool csvrows_has_sum(const struct csvrows *rows)
{
    for (size_t i = 0; rows->n_rows >= 2 && i < rows->n_columns; i++) {
        const struct csvrows_column *c = &rows->columns[i];

        if (csvrows_is_sum(c->value, c->sum) || csvrows_is_sum(c->value, c->sum_of_all))
            return true;
    }
    return false;
}

static void csvrows_sum_up(struct csvrows *rows, size_t line)
{
    const struct csvrows_row *row = &rows->row;
    bool has_sum = (row->is_labelled_total || row->has_no_key) && csvrows_has_sum(rows);

    if (row->is_labelled_total && row->numbers > 0)
        csvmap_count(has_sum ? &rows->totals : &rows->labelled_totals, line);
    rows->unlabelled_total_line =
        has_sum && row->numbers + row->empty == row->fields ? line : 0;
    for (size_t i = 0; i < rows->n_columns; i++) {
        struct csvrows_column *c = &rows->columns[i];

        c->sum = row->is_labelled_total ? 0 : c->sum + c->value;
        c->sum_of_all += row->is_labelled_total ? 0 : c->value;
        c->value = 0;
    }
}

void csvrows_add_field(struct csvrows *rows, const char *text, size_t len, bool is_quoted,
                       bool is_numeric_column)
{
    struct csvrows_row *row = &rows->row;
    size_t index = row->fields++;

    if (index == 0) row->has_no_key = len == 0;
    if (row->empty == index) row->is_labelled_total = csvmap_is_total(text, len);
    row->empty += len == 0;
    row->bare += len == 0 && !is_quoted;
    if (len == 0 || index >= rows->n_columns) return;
    struct csvrows_column *column = &rows->columns[index];

    if (csvmap_is_number(text, len)) {
        row->numbers++;
        column->value = strtod(text, NULL);
    } else {
        column->words++;
        column->starts_in_word |= rows->first_line == 0;
    }
    if (is_quoted) return;
    row->padded += !is_numeric_column && (*text == ' ' || text[len - 1] == ' ');
    if (index == 0) return;
    row->unspaced += *text != ' ' || text[len - 1] == ' ';
    row->has_spaced_text |= *text == ' ' && !is_numeric_column;
}

void csvrows_end_row(struct csvrows *rows, size_t line, bool is_header)
{
    const struct csvrows_row *row = &rows->row;

    if (rows->first_line == 0 && row->empty < row->fields) {
        rows->first = *row;
        rows->first_line = line;
        rows->rows_before_first = rows->n_rows;
    }
    csvrows_sum_up(rows, line);
    rows->n_rows++;
    if (row->padded > 0) csvmap_count(&rows->padded, line);
    if (row->fields > 1) {
        if (is_header) csvmap_count(&rows->headers, line);
        if (row->bare == row->fields) {
            csvmap_count(&rows->empty, line);
            csvmap_count(&rows->last_empty, line);
        } else {
            rows->last_empty.count = 0;
        }
        if (row->has_no_key) csvmap_count(&rows->keyless, line);
        if (row->unspaced == 0) csvmap_count(&rows->spaced, line);
        rows->has_spaced_text |= row->has_spaced_text;
    }
    rows->row = (struct csvrows_row){0};
}

/* A title leaves most columns unnamed, and the real header follows it. An unnamed column at the
 * start is no sign of one, because pandas writes its index so. */
static bool csvrows_has_title(const struct csvrows *rows, const json_t *names)
{
    size_t named = 0;
    bool has_gap = false;

    for (size_t i = 0; i < json_array_size(names); i++) {
        const char *name = json_string_value(json_array_get(names, i));
        bool is_named = name[strspn(name, " ")] != '\0';

        has_gap |= named > 0 && !is_named;
        named += is_named;
    }
    return has_gap && named * 2 <= json_array_size(names) && rows->first_line > 0 &&
           rows->first.empty == 0 && rows->first.numbers == 0;
}

/* Only the first row lacks a key, and only it has a word in some column. */
static bool csvrows_has_units(const struct csvrows *rows)
{
    if (rows->n_rows < 3 || !rows->first.has_no_key || rows->keyless.count > 1 ||
        rows->first.numbers > 0)
        return false;
    for (size_t i = 0; i < rows->n_columns; i++) {
        const struct csvrows_column *column = &rows->columns[i];

        if (column->starts_in_word && column->words == 1 && column->sum_of_all != 0)
            return true;
    }
    return false;
}

static enum err csvrows_refuse(struct why *why, size_t line, const char *what)
{
    return why_set(why, ERR_INVALID,
                   "line %zu %s; correct the file, or use --as-is if that is data", line,
                   what);
}

enum err csvrows_check(const struct csvrows *rows, const json_t *names, size_t n_skipped,
                       struct why *why)
{
    if (csvrows_has_title(rows, names))
        return why_set(why, ERR_INVALID,
                       "a title seems to precede the header on line %zu; use .import "
                       "--skip %zu, or --as-is if that line is data",
                       rows->first_line, n_skipped + 1 + rows->rows_before_first);
    if (rows->headers.count > 0 && rows->headers.count < rows->n_rows)
        return csvrows_refuse(why, rows->headers.first_line, "repeats the header");
    if (rows->last_empty.count > 0)
        return csvrows_refuse(why, rows->last_empty.first_line,
                              "and all after it have only separators");
    if (rows->totals.count > 0)
        return csvrows_refuse(why, rows->totals.first_line,
                              "is the total of the rows above it");
    if (rows->unlabelled_total_line > 0 && rows->keyless.count == 1)
        return csvrows_refuse(why, rows->unlabelled_total_line,
                              "is the total of the rows above it");
    if (csvrows_has_units(rows))
        return csvrows_refuse(why, rows->first_line,
                              "seems to hold units or a second header");
    if (rows->has_spaced_text && rows->spaced.count == rows->n_rows)
        return csvrows_refuse(why, rows->spaced.first_line,
                              "and all after it have a space after each separator");
    return ERR_OK;
}
