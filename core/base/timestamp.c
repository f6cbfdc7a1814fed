/* SPDX-License-Identifier: MIT */
#include "core/base/timestamp.h"

bool timestamp_parse(const char *text, bool or_date, struct timespec *out)
{
    struct tm tm = {};
    const char *p = strptime(text, "%Y-%m-%d", &tm);

    *out = (struct timespec){};
    if (p && (*p || !or_date)) {
        p = strptime(p, "T%H:%M:%S", &tm);
        if (p && *p == '.')
            for (long unit = 1000000000; *++p >= '0' && *p <= '9';)
                out->tv_nsec += (*p - '0') * (unit /= 10);
        if (p) p = strptime(p, "%z", &tm);
    }
    const struct tm given = tm;

    out->tv_sec = timegm(&tm) - given.tm_gmtoff;
    return p && !*p && tm.tm_mday == given.tm_mday;
}
