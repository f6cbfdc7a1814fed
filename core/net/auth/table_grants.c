/* SPDX-License-Identifier: MIT */
#include "core/net/auth/table_grants.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "core/base/grants.h"
#include "core/net/auth/auth.h"

/* The plain permission that a pattern limits; 0 if the text is no pattern. */
static uint32_t table_grants_kind(const char *text)
{
    if (strncmp(text, "query:", strlen("query:")) == 0) return AUTH_QUERY;
    return strncmp(text, "execute:", strlen("execute:")) == 0 ||
                   strncmp(text, "schema:", strlen("schema:")) == 0
               ? AUTH_EXECUTE
               : 0;
}

bool table_grants_names_table(const char *permission)
{
    return table_grants_kind(permission) != 0;
}

static enum err table_grants_append(struct auth_user *u, const char *line, size_t len,
                                    struct why *why)
{
    const char *before = u->grants ? u->grants : "";
    char *after;

    if (strlen(before) + len >= GRANTS_MAX)
        return why_set(why, ERR_INVALID,
                       "the table permissions have more than %d bytes; use wildcards",
                       GRANTS_MAX);
    if (asprintf(&after, "%s%s%.*s", before, *before ? "\n" : "", (int)len, line) < 0)
        return why_set(why, ERR_NOMEM, "out of memory");
    free(u->grants);
    u->grants = after;
    u->limited |= table_grants_kind(line);
    return ERR_OK;
}

enum err table_grants_add(struct auth_user *u, const char *permission, struct why *why)
{
    if (!strchr(permission, ':')[1] || strchr(permission, '\n'))
        return why_set(why, ERR_INVALID,
                       "a table permission needs a pattern on one line, as in "
                       "\"query:order_*\"");
    return table_grants_append(u, permission, strlen(permission), why);
}

static enum err table_grants_conflict(struct why *why, const char *patterns,
                                      const char *plain)
{
    return why_set(why, ERR_INVALID,
                   "%s patterns have no effect together with %s, which the user has "
                   "directly or through \"*\"; remove either",
                   patterns, plain);
}

enum err table_grants_finish(struct auth_user *u, const struct auth_user *everybody,
                             struct why *why)
{
    const uint32_t plain = u->permissions | (everybody ? everybody->permissions : 0);
    const char *line = everybody && everybody != u ? everybody->grants : NULL;
    enum err e = ERR_OK;

    if ((u->limited & AUTH_QUERY) &&
        (plain & (AUTH_QUERY | AUTH_EXECUTE | AUTH_BACKUP | AUTH_LOAD)))
        return table_grants_conflict(why,
                                     "query:", "all, query, execute, backup or load");
    if ((u->limited & AUTH_EXECUTE) && (plain & (AUTH_EXECUTE | AUTH_LOAD)))
        return table_grants_conflict(why, "execute: and schema:", "all, execute or load");
    /* A member receives all data, and writes with its own authority. */
    if (u->limited && (plain & (AUTH_JOIN | AUTH_JOIN_READ_ONLY)))
        return table_grants_conflict(why, "table", "join or join-read-only");
    /* The patterns of everybody take nothing from a user with the plain permission. */
    for (const char *end; line && !e; line = *end ? end + 1 : NULL) {
        end = strchrnul(line, '\n');
        if (!(plain & table_grants_kind(line)))
            e = table_grants_append(u, line, (size_t)(end - line), why);
    }
    if (e || !u->limited) return e;
    if (plain & AUTH_EXECUTE) return table_grants_conflict(why, "query:", "execute");
    u->permissions |= u->limited;
    return plain & AUTH_QUERY ? table_grants_append(u, "query", strlen("query"), why)
                              : ERR_OK;
}
