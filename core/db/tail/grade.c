/* SPDX-License-Identifier: MIT */
#include "core/db/tail/grade.h"

#include <math.h>
#include <stdlib.h>
#include <sys/param.h>
#include <time.h>

#include "core/base/fnv.h"
#include "core/db/tail/rows.h"

/* The longest expected time between the logging of a write and its execution. */
enum { DELAY_MAX_S = 10 };

bool grade_is_equal(sqlite3_value *a, sqlite3_value *b)
{
    const int type = sqlite3_value_type(a);

    if (type != sqlite3_value_type(b)) return false;
    if (type == SQLITE_INTEGER) return sqlite3_value_int64(a) == sqlite3_value_int64(b);
    if (type == SQLITE_FLOAT) return sqlite3_value_double(a) == sqlite3_value_double(b);
    const int len = sqlite3_value_bytes(a);

    if (len != sqlite3_value_bytes(b)) return false;
    const void *x = sqlite3_value_blob(a), *y = sqlite3_value_blob(b);

    return len == 0 || (x && y && memcmp(x, y, (size_t)len) == 0);
}

/* A Julian day, or Unix time in seconds to nanoseconds, between 2020 and 2096. Otherwise NAN. */
static double grade_number_as_seconds(double n)
{
    if (n > 2459e3 && n < 2487e3) return (n - 2440587.5) * 86400;
    for (int unit = 0; unit < 4; unit++, n /= 1000)
        if (n > 1.6e9 && n < 4e9) return n;
    return NAN;
}

/* NAN unless the whole value is a time. */
static double grade_as_seconds(sqlite3_value *value)
{
    const int type = sqlite3_value_type(value);
    struct tm tm = {0};
    char *end;

    if (type == SQLITE_INTEGER || type == SQLITE_FLOAT)
        return grade_number_as_seconds(sqlite3_value_double(value));
    const char *text =
        type == SQLITE_TEXT ? (const char *)sqlite3_value_text(value) : NULL;

    if (!text) return NAN;
    const double number = strtod(text, &end);

    if (!*end) return grade_number_as_seconds(number);
    end = strptime(text, "%Y-%m-%d", &tm);
    if (end && *end) end = strptime(end + 1, "%H:%M:", &tm);
    if (!end) return NAN;
    const double seconds = (double)timegm(&tm) + strtod(end, &end);

    return end[strspn(end, "Z+0:")] ? NAN : seconds;
}

/* In a shape, 0 stands for any digit. */
static bool grade_contains(const unsigned char *text, const char *shape)
{
    for (; text && *text; text++) {
        size_t i = 0;

        while (shape[i] && shape[i] == (text[i] >= '0' && text[i] <= '9' ? '0' : text[i]))
            i++;
        if (!shape[i]) return true;
    }
    return false;
}

static bool grade_has_time(sqlite3_value *value)
{
    return !isnan(grade_as_seconds(value)) ||
           (sqlite3_value_type(value) == SQLITE_TEXT &&
            (grade_contains(sqlite3_value_text(value), "0000-00-00") ||
             grade_contains(sqlite3_value_text(value), "00:00")));
}

uint64_t grade_hash_defaults(const struct rows *table, sqlite3_stmt *row)
{
    struct buf values;

    buf_init(&values, 0);
    for (size_t i = 0; i < table->generated.len; i++) {
        sqlite3_value *value = sqlite3_column_value(row, table->n_keys + (int)i);

        if (table->generated.data[i] && isnan(grade_as_seconds(value)))
            rows_append_value(&values, value);
    }
    const uint64_t hash = fnv_bytes(FNV_BEGIN, values.data, values.len);

    buf_fini(&values);
    return hash;
}

static enum grade grade_values(sqlite3_value *ours, sqlite3_value *theirs,
                               bool is_default, bool is_drawn, bool read_clock)
{
    if (sqlite3_value_type(ours) != sqlite3_value_type(theirs)) return GRADE_OTHER;
    const double our_s = grade_as_seconds(ours),
                 delay_s = grade_as_seconds(theirs) - our_s;

    if (read_clock && delay_s > 0 && delay_s <= DELAY_MAX_S) return GRADE_EXPECTED;
    if (is_default) return is_drawn && isnan(our_s) ? GRADE_EXPECTED : GRADE_VOLATILE;
    return grade_has_time(ours) && grade_has_time(theirs) ? GRADE_VOLATILE : GRADE_OTHER;
}

enum grade grade_rows(const struct rows *table, sqlite3_stmt *ours, sqlite3_stmt *theirs,
                      struct grade_origin origin, uint64_t *columns)
{
    const bool is_drawn =
        ours && origin.drawn && origin.drawn == grade_hash_defaults(table, ours);
    const int n = ours && theirs ? sqlite3_column_count(ours) - table->n_keys : 0;
    enum grade worst = !ours == !theirs ? GRADE_EQUAL : GRADE_OTHER;

    *columns = worst ? UINT64_MAX : 0;
    for (int i = 0; i < n; i++) {
        sqlite3_value *a = sqlite3_column_value(ours, table->n_keys + i);
        sqlite3_value *b = sqlite3_column_value(theirs, table->n_keys + i);

        if (grade_is_equal(a, b)) continue;
        const enum grade grade = table->order == ROWS_BY_NAME
                                     ? GRADE_OTHER
                                     : grade_values(a, b, table->generated.data[i],
                                                    is_drawn, origin.read_clock);

        worst = MAX(worst, grade);
        *columns |= grade_column_bit(i);
    }
    return worst && table->is_layout ? GRADE_VOLATILE : worst;
}
