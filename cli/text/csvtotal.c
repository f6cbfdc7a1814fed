/* SPDX-License-Identifier: MIT */
#include "cli/text/csvtotal.h"

#include <ctype.h>
#include <math.h>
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
static bool csvtotal_is_near(double value, double sum, bool has_fraction)
{
    double error = fabs(value - sum);

    return error <= fabs(sum) * 1e-12 ||
           (has_fraction && error <= 0.011 && error <= fabs(sum) / 50);
}

/* By whole words: Sumit and Summer are no labels. */
static bool csvtotal_is_label(const char *text)
{
    static const char *const LABELS[] = {"total",  "totals", "subtotal",
                                         "totale", "totaal", "sum",
                                         "summe",  "somme",  "gesamt"};

    for (size_t len; *text; text += len ? len : 1) {
        for (len = 0; isalpha((unsigned char)text[len]) || text[len] & 0x80;) len++;
        for (size_t i = 0; len >= 3 && i < sizeof LABELS / sizeof *LABELS; i++)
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

    column->value = number ? strtod(number, NULL) : 0;
    if (index == 0) row->has_no_key = !*text;
    if (!number) {
        row->has_text = true;
        row->is_labelled = row->is_labelled || csvtotal_is_label(text);
    } else if (!csvtotal_is_near(column->value, column->sum, strchr(number, '.'))) {
        row->has_other_number = true;
    } else if (column->addends >= 2) {
        bool is_counting = column->addends == 2 &&
                           csvtotal_is_near(column->value, 1.5 * column->last, false);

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
