/* SPDX-License-Identifier: MIT */
#include "cli/text/csvtotal.h"

#include <math.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

bool csvtotal_init(struct csvtotal *total, size_t n_columns)
{
    *total = (struct csvtotal){.columns = calloc(n_columns + 1, sizeof *total->columns)};
    total->n_columns = total->columns ? n_columns : 0;
    return total->columns != NULL;
}

void csvtotal_fini(struct csvtotal *total)
{
    free(total->columns);
}

/* A spreadsheet adds values before it rounds them to cents. */
static bool csvtotal_is_near(double value, double sum, const char *number)
{
    double error = fabs(value - sum);

    return error <= fabs(sum) * 1e-12 ||
           (error <= 0.011 && error <= fabs(sum) / 50 && strchr(number, '.'));
}

static bool csvtotal_is_letter(char c)
{
    return (uint8_t)((c | 0x20) - 'a') < 26 || c & 0x80;
}

/* strtod() is slow, and sums need not be exact in their last digit. */
static double csvtotal_value(const char *number)
{
    const char *at = number + (*number == '-');
    double digits = 0, scale = 1;

    for (bool in_fraction = false; *at; at++) {
        if (*at == '.') {
            in_fraction = true;
        } else if (*at >= '0' && *at <= '9') {
            digits = digits * 10 + (*at - '0');
            if (in_fraction) scale *= 10;
        } else {
            return strtod(number, NULL);
        }
    }
    return (*number == '-' ? -digits : digits) / scale;
}

/* Rules out most words at once. It must pass each of the labels below. */
static bool csvtotal_may_be_label(const char *word, size_t len)
{
    const int first = *word | 0x20;

    if (len == 3) return first == 's';
    return len >= 5 && len <= 8 && (first == 't' || first == 's' || first == 'g');
}

/* By whole words: Sumit and Summer are no labels. */
static bool csvtotal_is_label(const char *text)
{
    static const char *const LABELS[] = {"total",  "totals", "subtotal",
                                         "totale", "totaal", "sum",
                                         "summe",  "somme",  "gesamt"};

    for (size_t len; *text; text += len ? len : 1) {
        for (len = 0; csvtotal_is_letter(text[len]);) len++;
        if (!csvtotal_may_be_label(text, len)) continue;
        for (size_t i = 0; i < sizeof LABELS / sizeof *LABELS; i++)
            if (strlen(LABELS[i]) == len && strncasecmp(LABELS[i], text, len) == 0)
                return true;
    }
    return false;
}

void csvtotal_add(struct csvtotal *total, size_t index, const char *text,
                  const char *number)
{
    struct csvtotal_row *row = &total->row;

    if (index >= total->n_columns) return;
    struct csvtotal_column *column = &total->columns[index];

    column->value = number ? csvtotal_value(number) : 0;
    if (index == 0) row->has_no_key = !*text;
    if (!number) {
        row->has_text = true;
        row->is_labelled = row->is_labelled || csvtotal_is_label(text);
    } else if (!csvtotal_is_near(column->value, column->sum, number)) {
        row->has_other_number = true;
    } else if (column->addends >= 2) {
        bool is_counting = column->addends == 2 &&
                           csvtotal_is_near(column->value, 1.5 * column->last, "");

        row->sums++;
        row->has_other_number |= is_counting && index == 0; /* an ID */
        for (; *number && !is_counting; number++)
            row->digits += *number >= '1' && *number <= '9';
    }
}

void csvtotal_end_row(struct csvtotal *total, size_t line)
{
    const struct csvtotal_row *row = &total->row;
    /* Data such as 1, 1, 2 or 10, 20, 30 adds up by chance. */
    bool only_sums =
        row->has_text && !row->has_other_number && (row->digits >= 2 || row->has_no_key);

    total->line = row->sums > 0 && (row->is_labelled || only_sums) ? line : 0;
    /* A total does not include its subtotals. */
    for (size_t i = 0; i < total->n_columns && !row->is_labelled; i++) {
        struct csvtotal_column *column = &total->columns[i];

        if (column->value == 0) continue;
        column->sum += column->last = column->value;
        column->addends++;
    }
    total->row = (struct csvtotal_row){};
}
