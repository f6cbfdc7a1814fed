/* SPDX-License-Identifier: MIT */
/* The proleptic Gregorian calendar. Unlike gmtime_r(), it ignores the leap seconds of TZ. Pure. */
#ifndef CORE_BASE_CALENDAR_H
#define CORE_BASE_CALENDAR_H

#include <stdint.h>

struct calendar_date {
    int year, month, day; /* month and day from 1 */
};

/* days is counted from 1970-01-01. Years are counted from 1 March of year 0, in eras of 400, so
 * that the leap day comes last. */
static inline struct calendar_date calendar_date_of(int64_t days)
{
    int64_t z = days + 719468, era = (z >= 0 ? z : z - 146096) / 146097;
    int64_t doe = z - era * 146097;
    int64_t yoe = (doe - doe / 1460 + doe / 36524 - doe / 146096) / 365;
    int64_t doy = doe - (365 * yoe + yoe / 4 - yoe / 100), mp = (5 * doy + 2) / 153;

    return (struct calendar_date){.year = (int)(yoe + era * 400 + (mp >= 10)),
                                  .month = (int)(mp < 10 ? mp + 3 : mp - 9),
                                  .day = (int)(doy - (153 * mp + 2) / 5 + 1)};
}

#endif
