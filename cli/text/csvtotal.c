/* SPDX-License-Identifier: MIT */
#include "cli/text/csvtotal.h"

#include <math.h>
#include <stdlib.h>
#include <string.h>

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

void csvtotal_add(struct csvtotal *total, size_t index, const char *text,
                  const char *number)
{
    struct csvtotal_row *row = &total->row;

    if (index == 0) row->has_no_key = !*text;
    if (!number)
        row->is_labelled |= strcasestr(text, "total") || strcasestr(text, "sum") == text;
    if (!number || index >= total->n_columns) return;
    struct csvtotal_column *column = &total->columns[index];
    double value = strtod(number, NULL);

    if (index == 0 || !csvtotal_is_near(value, column->sum, strchr(number, '.'))) {
        row->has_other_number = true; /* the first column of a total has its label */
    } else if (column->addends >= 2) {
        bool is_counting =
            column->addends == 2 && csvtotal_is_near(value, 1.5 * column->last, false);

        row->sums++;
        for (; *number && !is_counting; number++)
            row->digits += *number >= '1' && *number <= '9';
    }
    column->sum += column->last = value;
    column->addends += value != 0;
}

void csvtotal_end_row(struct csvtotal *total, size_t line)
{
    const struct csvtotal_row *row = &total->row;
    /* Data such as 1, 1, 2 or 10, 20, 30 adds up by chance. */
    bool is_total = row->sums > 0 && !row->has_other_number &&
                    (row->digits >= 2 || row->is_labelled || row->has_no_key);

    if (!total->is_final) total->line = is_total ? line : 0;
    total->is_final |= is_total && row->is_labelled;
    total->row = (struct csvtotal_row){};
}
