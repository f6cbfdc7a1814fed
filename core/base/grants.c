/* SPDX-License-Identifier: MIT */
#include "core/base/grants.h"

#include <string.h>
#include <strings.h>

/* As in SQL, only ASCII letters have a case. */
static int grants_fold(char c)
{
    return c >= 'A' && c <= 'Z' ? c - 'A' + 'a' : c;
}

/* fnmatch() has more wildcards, and depends on the locale. */
static bool grants_match(const char *pattern, const char *end, const char *name)
{
    const char *after_star = NULL, *retry = NULL;

    while (*name) {
        if (pattern < end && *pattern == '*') {
            after_star = ++pattern;
            retry = name;
        } else if (pattern < end && grants_fold(*pattern) == grants_fold(*name)) {
            pattern++;
            name++;
        } else if (after_star) {
            pattern = after_star;
            name = ++retry;
        } else {
            return false;
        }
    }
    while (pattern < end && *pattern == '*') pattern++;
    return pattern == end;
}

static bool grants_line_permits(const char *line, const char *end, const char *permission,
                                const char *table)
{
    const size_t len = strlen(permission);

    if (strncmp(line, permission, len) != 0) return false;
    if (line + len == end) return true;
    if (line[len] != ':' || !table) return false;
    if (strncasecmp(table, "sqlite_", strlen("sqlite_")) == 0 &&
        (strcasecmp(table, "sqlite_sequence") != 0 ||
         memchr(line, '*', (size_t)(end - line))))
        return false;
    return grants_match(line + len + 1, end, table);
}

bool grants_permit(const char *grants, const char *permission, const char *table)
{
    bool permitted = false;

    if (!grants) return true;
    for (const char *line = grants, *end;; line = end + 1) {
        end = strchrnul(line, '\n');
        if (end == line && !permitted) return false;
        permitted = end != line &&
                    (permitted || grants_line_permits(line, end, permission, table));
        if (!*end) return permitted;
    }
}

const char *grants_intersect(struct arena *arena, const char *a, const char *b)
{
    if (!a || !b || strcmp(a, b) == 0) return a ? a : b;
    const char *both = arena_printf(arena, "%s\n\n%s", a, b);

    return both ? both : "\n";
}
