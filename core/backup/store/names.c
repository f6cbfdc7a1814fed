/* SPDX-License-Identifier: MIT */
#include "core/backup/store/names.h"

#include <stdio.h>
#include <string.h>
#include <time.h>

#include "core/backup/store/directory.h"

enum { DIGITS = 14, YEAR_2000 = 946684800 /* only names with a 2 are listed */ };

static int names_before_last(const char *name)
{
    const char *slash = strrchr(name, '/');

    return slash ? (int)(slash + 1 - name) : 0;
}

/* Seconds since 1970 by a name; 0: it is none of plain's. */
static uint64_t names_time(const char *plain, const char *name)
{
    size_t n = (size_t)names_before_last(plain);
    char again[DIGITS + 1];
    struct tm tm = {0};
    time_t seconds;

    if (strncmp(name, plain, n) != 0 || strspn(name + n, "0123456789") != DIGITS ||
        name[n + DIGITS] != '_' || strcmp(name + n + DIGITS + 1, plain + n) != 0 ||
        !strptime(name + n, "%Y%m%d%H%M%S", &tm))
        return 0;
    seconds = timegm(&tm);
    return seconds > 0 && strftime(again, sizeof again, "%Y%m%d%H%M%S", &tm) == DIGITS &&
                   memcmp(again, name + n, DIGITS) == 0
               ? (uint64_t)seconds
               : 0;
}

enum err names_now(const struct archive_config *c, uint64_t wall_ns, const char *newest,
                   char name[STORE_NAME_MAX + 1], struct why *why)
{
    time_t now = (time_t)(wall_ns / 1000000000),
           last = (time_t)names_time(c->name, newest);
    int n = names_before_last(c->name);
    char stamp[DIGITS + 2] = "";
    struct tm tm;

    if (now <= last) now = last + 1;
    if (now < YEAR_2000) now = YEAR_2000;
    if (c->timestamp) strftime(stamp, sizeof stamp, "%Y%m%d%H%M%S_", gmtime_r(&now, &tm));
    if (snprintf(name, STORE_NAME_MAX + 1, "%.*s%s%s", n, c->name, stamp, c->name + n) >
        STORE_NAME_MAX)
        return why_set(why, ERR_INVALID, "the name of the backup is too long");
    return ERR_OK;
}

static bool names_is_stamp(const char *p)
{
    return strspn(p, "0123456789") == DIGITS && p[DIGITS] == '_';
}

uint64_t names_time_ns(const char *plain, const char *name)
{
    return names_time(plain, name) * 1000000000;
}

void names_prefix(const char *plain, char prefix[STORE_NAME_MAX + 1])
{
    snprintf(prefix, STORE_NAME_MAX + 1, "%.*s2", names_before_last(plain), plain);
}

enum err names_plain(struct store *s, const struct archive_config *c,
                     char plain[STORE_NAME_MAX + 1], struct why *why)
{
    char id[STORE_ID_MAX + 1];
    enum err e;

    snprintf(plain, STORE_NAME_MAX + 1, "%s", c->name);
    if (*plain) return ERR_OK;
    e = directory_newest(s, plain, id, why);
    if (!e && names_is_stamp(plain))
        memmove(plain, plain + DIGITS + 1, strlen(plain + DIGITS));
    return e;
}

struct search {
    const char *plain;
    char *newest;
};

static enum err names_look(void *arg, const struct store_object *o, struct why *why)
{
    const struct search *s = arg;

    (void)why;
    if (names_time_ns(s->plain, o->name) && strcmp(o->name, s->newest) > 0)
        snprintf(s->newest, STORE_NAME_MAX + 1, "%s", o->name);
    return ERR_OK;
}

enum err names_newest(struct store *s, const struct archive_config *c, const char *after,
                      char name[STORE_NAME_MAX + 1], struct why *why)
{
    char id[STORE_ID_MAX + 1], prefix[STORE_NAME_MAX + 1];
    struct search search = {c->name, name};
    enum err e;

    if (!*c->name) return directory_newest(s, name, id, why);
    if (!c->timestamp) return names_now(c, 0, "", name, why);
    *name = '\0';
    names_prefix(c->name, prefix);
    e = store_list(s, prefix, after, &(struct store_lister){names_look, &search}, why);
    if (!e && !*name)
        return why_set(why, ERR_NOT_FOUND, "there is none with a time in its name");
    return e;
}
