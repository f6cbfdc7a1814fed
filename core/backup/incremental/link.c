/* SPDX-License-Identifier: MIT */
/*
 * A name, on one line; numbers are decimal, hashes and sums hexadecimal:
 *
 *   <history>-<number>-20261217T143200.123456789Z-<from>-<to>-<image>-
 *   <hash>-<print>-<made>-<sum>-<parent>.<kind>
 */
#include "core/backup/incremental/link.h"

#include <inttypes.h>
#include <stdckdint.h>
#include <stdio.h>
#include <string.h>
#include <time.h>

#define NS_PER_S UINT64_C(1000000000)

static const char *const kinds[] = {"base", "delta", "log"};

const char *link_kind_name(enum link_kind kind)
{
    return kinds[kind];
}

void link_name(char out[LINK_NAME_MAX], const struct link *l)
{
    time_t seconds = (time_t)(l->time_ns / NS_PER_S);
    char when[16];
    struct tm tm;

    strftime(when, sizeof when, "%Y%m%dT%H%M%S", gmtime_r(&seconds, &tm));
    snprintf(out, LINK_NAME_MAX,
             "%016" PRIx64 "-%010" PRIu64 "-%s.%09" PRIu64 "Z-%" PRIu64 "-%" PRIu64
             "-%" PRIu64 "-%016" PRIx64 "-%08" PRIx32 "-%08" PRIx32 "-%016" PRIx64
             "-%016" PRIx64 ".%s",
             l->history, l->number, when, l->time_ns % NS_PER_S, l->from, l->to, l->image,
             l->hash, l->print, l->made, l->sum, l->parent, kinds[l->kind]);
}

/* --- reading: after the first thing that is wrong, *p is NULL ----------------------- */

static bool link_skip(const char **p, char c)
{
    if (*p == NULL || **p != c) return false;
    ++*p;
    return true;
}

/* So many digits; 0: as there are.  Then the character end, unless that is 0. */
static uint64_t link_number(const char **p, unsigned base, unsigned digits, char end)
{
    static const char all[] = "0123456789abcdef";
    const char *digit;
    uint64_t v = 0;
    unsigned n = 0;

    if (*p == NULL) return 0;
    for (; (digits == 0 || n < digits) && (digit = memchr(all, **p, base)); n++, ++*p)
        if (ckd_mul(&v, v, (uint64_t)base) || ckd_add(&v, v, (uint64_t)(digit - all))) {
            *p = NULL;
            return 0;
        }
    if (n == 0 || n < digits || (end && !link_skip(p, end))) *p = NULL;
    return v;
}

/* Seconds since 1970, of a date and a time of day with these characters in them. */
static uint64_t link_seconds(const char **p, char dash, char colon)
{
    struct tm tm = {0}, given;
    time_t seconds;

    tm.tm_year = (int)link_number(p, 10, 4, dash) - 1900;
    tm.tm_mon = (int)link_number(p, 10, 2, dash) - 1;
    tm.tm_mday = (int)link_number(p, 10, 2, 'T');
    tm.tm_hour = (int)link_number(p, 10, 2, colon);
    tm.tm_min = (int)link_number(p, 10, 2, colon);
    tm.tm_sec = (int)link_number(p, 10, 2, 0);
    given = tm;
    seconds = timegm(&tm);
    /* timegm() makes a day in March of February 30. */
    if (seconds < 0 || tm.tm_year > 600 || tm.tm_mon != given.tm_mon ||
        tm.tm_mday != given.tm_mday || tm.tm_min != given.tm_min)
        *p = NULL;
    return (uint64_t)seconds;
}

bool link_parse(struct link *out, const char *name)
{
    char again[LINK_NAME_MAX];
    const char *p = name;
    struct link l = {0};

    l.history = link_number(&p, 16, 16, '-');
    l.number = link_number(&p, 10, 0, '-');
    l.time_ns = link_seconds(&p, 0, 0) * NS_PER_S;
    (void)link_skip(&p, '.');
    l.time_ns += link_number(&p, 10, 9, 'Z');
    (void)link_skip(&p, '-');
    l.from = link_number(&p, 10, 0, '-');
    l.to = link_number(&p, 10, 0, '-');
    l.image = link_number(&p, 10, 0, '-');
    l.hash = link_number(&p, 16, 16, '-');
    l.print = (uint32_t)link_number(&p, 16, 8, '-');
    l.made = (uint32_t)link_number(&p, 16, 8, '-');
    l.sum = link_number(&p, 16, 16, '-');
    l.parent = link_number(&p, 16, 16, '.');
    if (p == NULL) return false;
    while (l.kind < LINK_LOG && strcmp(p, kinds[l.kind]) != 0) l.kind++;
    if (l.history == 0 || l.to == 0 || l.image >= l.number || l.number > INT64_MAX ||
        l.to > INT64_MAX || (l.kind == LINK_LOG && l.from > l.to))
        return false;
    link_name(again, &l);
    *out = l;
    return strcmp(again, name) == 0;
}

static bool link_parse_time(uint64_t *ns, const char *p)
{
    uint64_t seconds = link_seconds(&p, '-', ':'), part = 0, unit = NS_PER_S;

    if (link_skip(&p, '.')) do
            part += link_number(&p, 10, 1, 0) * (unit /= 10);
        while (p && *p >= '0' && *p <= '9');
    if (!link_skip(&p, 'Z')) {
        bool east = link_skip(&p, '+');
        uint64_t hours, minutes, offset;

        if (!east && !link_skip(&p, '-')) return false;
        hours = link_number(&p, 10, 2, ':');
        minutes = link_number(&p, 10, 2, 0);
        offset = hours * 3600 + minutes * 60;
        if (hours > 23 || minutes > 59 || (east && offset > seconds)) return false;
        seconds = east ? seconds - offset : seconds + offset;
    }
    *ns = seconds * NS_PER_S + part;
    return p && *p == '\0';
}

enum err link_parse_until(struct link_until *out, const char *until, const char *history,
                          struct why *why)
{
    const char *p = history;

    *out = (struct link_until){0};
    if (*history) out->history = link_number(&p, 16, 16, 0);
    if (p == NULL || *p || (*history && out->history == 0))
        return why_set(why, ERR_INVALID,
                       "invalid history \"%.40s\": it is 16 hexadecimal digits, as "
                       "`rqlited restore -list` shows them",
                       history);
    if (*until == '\0') return ERR_OK;
    p = until;
    out->kind = UNTIL_INDEX;
    out->value = link_number(&p, 10, 0, 0);
    if (p && *p == '\0' && out->value > 0) return ERR_OK;
    out->kind = UNTIL_TIME;
    if (link_parse_time(&out->value, until)) return ERR_OK;
    return why_set(why, ERR_INVALID,
                   "invalid until \"%.60s\": it is a time with its zone, such as "
                   "2026-12-17T14:32:00Z or 2026-12-17T15:32:00+01:00, or a Raft index",
                   until);
}
