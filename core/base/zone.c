/* SPDX-License-Identifier: MIT */
#include "core/base/zone.h"

#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "core/base/bytes.h"

enum { PERIOD_BYTES = 8, DAY_S = 86400 };

static bool zone_is_name(const char *name, size_t len)
{
    static const char allowed[] =
        "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789/_+-";

    return len > 0 && len <= ZONE_NAME_MAX && strspn(name, allowed) == len;
}

/* --- sampling ------------------------------------------------------------------------ */

/* The C library takes a missing or invalid file for UTC. */
static bool zone_is_file(const char *path)
{
    FILE *file = fopen(path, "rbe");
    char magic[4];

    if (!file) return false;
    bool is_zone = fread(magic, sizeof magic, 1, file) == 1 && !memcmp(magic, "TZif", 4);

    fclose(file);
    return is_zone;
}

/* Unlike tm_gmtoff, this includes the leap seconds of the zones in right/. The days are
 * counted as in POSIX's "Seconds Since the Epoch". */
static int32_t zone_probe(time_t at)
{
    struct tm t = {0};

    localtime_r(&at, &t);
    int64_t days = t.tm_yday + (t.tm_year - 70) * 365 + (t.tm_year - 69) / 4;

    return (int32_t)(((days * 24 + t.tm_hour) * 60 + t.tm_min) * 60 + t.tm_sec - at);
}

/* The first second after start with another offset, or -1. No zone returns to an offset
 * within a day. */
static int64_t zone_find_transition(int64_t start, int32_t offset)
{
    int64_t same = start;

    while (zone_probe(same + DAY_S) == offset)
        if ((same += DAY_S) > INT32_MAX - DAY_S) return -1;
    int64_t other = same + DAY_S;

    while (other - same > 1) {
        int64_t middle = same + (other - same) / 2;

        if (zone_probe(middle) == offset)
            same = middle;
        else
            other = middle;
    }
    return other <= INT32_MAX ? other : -1;
}

static bool zone_add_periods(struct zone *z)
{
    for (int64_t start = 0; start >= 0; z->len += PERIOD_BYTES) {
        int32_t offset = zone_probe(start);

        if (z->len + PERIOD_BYTES > sizeof z->bytes) return false;
        put_le32(z->bytes + z->len, (uint32_t)start);
        put_le32(z->bytes + z->len + 4, (uint32_t)offset);
        start = zone_find_transition(start, offset);
    }
    return true;
}

enum err zone_sample(struct zone *out, const char *name, struct why *why)
{
    const char *directory = getenv("TZDIR"), *host = getenv("TZ");
    char setting[PATH_MAX];

    if (!directory || !*directory) directory = "/usr/share/zoneinfo";
    snprintf(setting, sizeof setting, ":%.4000s/%.70s", directory, name);
    if (!zone_is_name(name, strlen(name)) || !zone_is_file(setting + 1))
        return why_set(why, ERR_INVALID,
                       "unknown time zone \"%.100s\": use a name such as Europe/Berlin, "
                       "which must be in %.200s (the package tzdata)",
                       name, directory);
    char *saved = host ? strdup(host) : NULL;

    /* A relative TZDIR would be applied twice. */
    if (*directory != '/') snprintf(setting, sizeof setting, ":%s", name);
    if ((host && !saved) || setenv("TZ", setting, 1) != 0) {
        free(saved);
        return why_set(why, ERR_NOMEM, "out of memory");
    }
    tzset();
    out->bytes[0] = ZONE_FORMAT;
    out->len = 1 + strlen(name) + 1;
    memcpy(out->bytes + 1, name, out->len - 1);
    bool fits = zone_add_periods(out);

    if (saved)
        setenv("TZ", saved, 1);
    else
        unsetenv("TZ");
    tzset();
    free(saved);
    return fits ? ERR_OK
                : why_set(why, ERR_INVALID, "time zone \"%s\" has too many transitions",
                          name);
}

bool zone_host_is_utc(void)
{
    tzset();
    return timezone == 0 && !daylight;
}

/* --- the table ----------------------------------------------------------------------- */

static size_t zone_periods_at(const struct zone *z)
{
    return 1 + strlen(zone_name(z)) + 1;
}

bool zone_decode(struct zone *out, const void *bytes, size_t len)
{
    if (len < 2 || len > sizeof out->bytes) return false;
    memcpy(out->bytes, bytes, out->len = len);
    return out->bytes[0] == ZONE_FORMAT && memchr(out->bytes, 0, len) &&
           zone_is_name(zone_name(out), strlen(zone_name(out))) &&
           len > zone_periods_at(out) && (len - zone_periods_at(out)) % PERIOD_BYTES == 0;
}

const char *zone_name(const struct zone *z)
{
    return z ? (const char *)z->bytes + 1 : "UTC";
}

bool zone_equals(const struct zone *a, const struct zone *b)
{
    return a == b || (a && b && a->len == b->len && !memcmp(a->bytes, b->bytes, a->len));
}

int32_t zone_offset_s(const struct zone *z, int64_t unix_s)
{
    if (!z) return 0;
    const uint8_t *first = z->bytes + zone_periods_at(z);

    for (size_t n = (size_t)(z->bytes + z->len - first) / PERIOD_BYTES; n > 1;) {
        const uint8_t *middle = first + n / 2 * PERIOD_BYTES;

        if (get_le32(middle) <= unix_s) first = middle;
        n -= n / 2;
    }
    return (int32_t)get_le32(first + 4);
}
