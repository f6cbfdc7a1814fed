/* SPDX-License-Identifier: MIT */
#include "core/db/tail/v7.h"

#include <stdckdint.h>

struct sum {
    int64_t rows, integer;
    double real;
    enum { SUM_INTEGER, SUM_REAL, SUM_OVERFLOW } state;
};

static void v7_accumulate(sqlite3_context *ctx, sqlite3_value *value, int sign)
{
    struct sum *s = sqlite3_aggregate_context(ctx, sizeof *s);
    const int type = sqlite3_value_numeric_type(value);
    const int64_t n = sqlite3_value_int64(value);

    if (!s) sqlite3_result_error_nomem(ctx);
    if (!s || type == SQLITE_NULL) return;
    s->rows += sign;
    s->real += sign * sqlite3_value_double(value);
    if (s->state != SUM_INTEGER) return;
    if (type != SQLITE_INTEGER)
        s->state = SUM_REAL;
    else if (sign < 0)
        s->integer = (int64_t)((uint64_t)s->integer - (uint64_t)n);
    else if (ckd_add(&s->integer, s->integer, n))
        s->state = SUM_OVERFLOW;
}

static void v7_add(sqlite3_context *ctx, int argc, sqlite3_value **argv)
{
    v7_accumulate(ctx, argv[argc - 1], 1);
}

static void v7_subtract(sqlite3_context *ctx, int argc, sqlite3_value **argv)
{
    v7_accumulate(ctx, argv[argc - 1], -1);
}

static void v7_get_sum(sqlite3_context *ctx)
{
    const struct sum *s = sqlite3_aggregate_context(ctx, 0);

    if (!s || !s->rows) return;
    switch (s->state) {
    case SUM_INTEGER: sqlite3_result_int64(ctx, s->integer); break;
    case SUM_REAL: sqlite3_result_double(ctx, s->real); break;
    case SUM_OVERFLOW: sqlite3_result_error(ctx, "integer overflow", -1); break;
    }
}

static void v7_get_total(sqlite3_context *ctx)
{
    const struct sum *s = sqlite3_aggregate_context(ctx, 0);

    sqlite3_result_double(ctx, s ? s->real : 0);
}

static void v7_get_average(sqlite3_context *ctx)
{
    const struct sum *s = sqlite3_aggregate_context(ctx, 0);

    if (s && s->rows) sqlite3_result_double(ctx, s->real / (double)s->rows);
}

static int v7_replace_sum(sqlite3 *db, const char *name, void (*get)(sqlite3_context *))
{
    return sqlite3_create_window_function(db, name, 1, SQLITE_UTF8 | SQLITE_INNOCUOUS,
                                          NULL, v7_add, get, get, v7_subtract, NULL);
}

int v7_replace_sums(sqlite3 *db)
{
    int rc = v7_replace_sum(db, "sum", v7_get_sum);

    if (!rc) rc = v7_replace_sum(db, "total", v7_get_total);
    return rc ? rc : v7_replace_sum(db, "avg", v7_get_average);
}
