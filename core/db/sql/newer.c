/* SPDX-License-Identifier: MIT */
#include "core/db/sql/newer.h"

#include <sqlite3.h>
#include <string.h>
#include <strings.h>
#include <sys/param.h>

#include "core/db/sql/text.h"

enum { MAX_DEPTH = 1000, MAX_NAME_BYTES = 100, MAX_ITEM_BYTES = MAX_NAME_BYTES + 50 };

enum role { ROLE_NONE, ROLE_MODIFIER, ROLE_FORMAT };

/* The roles of the current argument, of the next, and of all later ones. */
struct arguments {
    enum role current, next, rest;
};

static bool newer_is_among(const struct db_token *t, const char *const *words)
{
    while (*words && !sql_token_is(t, *words)) words++;
    return *words != NULL;
}

#define IS_AMONG(token, ...)                                                             \
    newer_is_among(token, (const char *const[]){__VA_ARGS__, NULL})

/* Other parentheses, such as those of iif(), pass their value to the enclosing call. */
static struct arguments newer_arguments(struct db_token name, enum role outer)
{
    if (name.quoted && name.len >= 2)
        name = (struct db_token){.at = name.at + 1, .len = name.len - 2};
    if (sql_token_is(&name, "in")) return (struct arguments){0};
    if (sql_token_is(&name, "replace"))
        return (struct arguments){outer, ROLE_NONE, outer};
    if (IS_AMONG(&name, "date", "time", "datetime", "julianday", "unixepoch"))
        return (struct arguments){ROLE_NONE, ROLE_MODIFIER, ROLE_MODIFIER};
    if (sql_token_is(&name, "strftime")) return (struct arguments){.rest = ROLE_MODIFIER};
    if (IS_AMONG(&name, "format", "printf"))
        return (struct arguments){.current = ROLE_FORMAT};
    return (struct arguments){outer, outer, outer};
}

static const char *newer_modifier(const char *text, size_t len)
{
    static const char *const modifiers[] = {"end of day", "end of month", "end of year"};
    static const char weekday[] = "weekday -";

    for (size_t i = 0; i < sizeof modifiers / sizeof *modifiers; i++)
        if (len == strlen(modifiers[i]) && strncasecmp(text, modifiers[i], len) == 0)
            return modifiers[i];
    return len >= strlen(weekday) && strncasecmp(text, weekday, strlen(weekday)) == 0
               ? "weekday -N"
               : NULL;
}

static const char *newer_conversion(const char *text, size_t len)
{
    bool in_conversion = false;

    for (size_t i = 0; i < len; i++) {
        if (in_conversion && text[i] == 'j') return "%j";
        if (in_conversion && text[i] == 'J') return "%J";
        in_conversion = in_conversion ? strchr("-+ #!,.*l0123456789", text[i]) != NULL
                                      : text[i] == '%';
    }
    return NULL;
}

/* The first such feature in the text, or NULL. */
static const char *newer_feature(const char *sql, const char *end)
{
    struct arguments calls[MAX_DEPTH + 1], *call = calls;
    struct db_token t, previous = {.at = ""};
    const char *feature = NULL;

    *call = (struct arguments){0};
    for (; !feature && sql_token(&sql, end, &t); previous = t) {
        if (*t.at == '(' && call < calls + MAX_DEPTH) {
            call[1] = newer_arguments(previous, call->current);
            call++;
        } else if (*t.at == ')' && call > calls) {
            call--;
        } else if (*t.at == ',') {
            *call = (struct arguments){call->next, call->rest, call->rest};
        } else if (call->current != ROLE_NONE && t.quoted && t.len >= 2 &&
                   !IS_AMONG(&previous, "=", "is", "not", "like", "glob", "when")) {
            feature = call->current == ROLE_FORMAT ? newer_conversion(t.at + 1, t.len - 2)
                                                   : newer_modifier(t.at + 1, t.len - 2);
        }
    }
    return feature;
}

/* Advances past the name of the statement's object. */
static bool newer_take_name(const char **sql, const char *end, struct db_token *name)
{
    do {
        if (!sql_token(sql, end, name)) return false;
    } while (!IS_AMONG(name, "table", "view", "index", "trigger"));
    const char *after = *sql;

    if (sql_take(&after, end, "if") && sql_take(&after, end, "not") &&
        sql_take(&after, end, "exists"))
        *sql = after;
    return sql_token(sql, end, name) &&
           (!sql_take(sql, end, ".") || sql_token(sql, end, name));
}

void newer_check(char warning[NEWER_WARNING_MAX], const char *sql, const char *end)
{
    static const char intro[] =
        "rewrite the SQL of these objects, which needs SQLite 3.54 "
        "and gives NULL or truncated text here: ";
    struct db_token name;
    const char *feature =
        newer_take_name(&sql, end, &name) ? newer_feature(sql, end) : NULL;
    int used = (int)strlen(warning), left = NEWER_WARNING_MAX - used;

    if (!feature) return;
    if (left >= (int)sizeof intro + MAX_ITEM_BYTES)
        sqlite3_snprintf(left, warning + used, "%s%.*s (%s)", used ? ", " : intro,
                         (int)MIN(name.len, MAX_NAME_BYTES), name.at, feature);
    else if (warning[used - 1] == ')')
        sqlite3_snprintf(left, warning + used, " and others");
}
