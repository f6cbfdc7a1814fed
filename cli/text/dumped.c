/* SPDX-License-Identifier: MIT */
#include "cli/text/dumped.h"

#include <string.h>
#include <strings.h>

/* INSERT ... VALUES(Inf): the sqlite3 shell's word for an infinite number, which is no
 * SQL. */
static bool dumped_inserts_infinite(const char *sql)
{
    size_t len;
    const char *token = sqltext_token(sql, &len);
    bool values = false;

    if (!strstr(sql, "Inf") || !sqltext_is(token, len, "INSERT")) return false;
    while (len > 0 && !(values && sqltext_is(token, len, "Inf"))) {
        values |= sqltext_is(token, len, "VALUES");
        token = sqltext_token(token + len, &len);
    }
    return len > 0;
}

/* The name that comes next, without its quotes, and *at behind it. */
static const char *dumped_take_name(const char **at, size_t *len)
{
    const char *name = sqltext_token(*at, len);

    *at = name + *len;
    if (*len < 2 || !strchr("'\"`[", *name)) return name;
    *len -= 2;
    return name + 1;
}

/* Does a name go on as those of the tables that full-text search and R-trees make? */
static bool dumped_ends_as_behind(const char *rest, size_t len)
{
    static const char *const ends[] = {"_data",   "_idx",      "_content", "_docsize",
                                       "_config", "_segments", "_segdir",  "_stat",
                                       "_node",   "_parent",   "_rowid"};

    for (size_t i = 0; i < sizeof ends / sizeof *ends; i++)
        if (strlen(ends[i]) == len && strncasecmp(rest, ends[i], len) == 0) return true;
    return false;
}

/* Dumps of rqlite and of tools make the tables behind a virtual one, too: CREATE VIRTUAL
 * TABLE f, then CREATE TABLE 'f_data', which some drop before. Later versions of rqlite
 * only refill them, and begin with DELETE FROM "f_data". */
static bool dumped_makes_behind(struct sqltext_list list)
{
    const char *virtual = NULL, *name;
    size_t len = 0, n;

    for (const char *at; (at = sqltext_pop(&list));) {
        bool deletes = sqltext_skip(&at, "DELETE");

        if (!deletes && !sqltext_skip(&at, "CREATE") && !sqltext_skip(&at, "DROP"))
            continue;
        bool makes = sqltext_skip(&at, "VIRTUAL");
        if (!sqltext_skip(&at, deletes ? "FROM" : "TABLE")) continue;
        if (sqltext_skip(&at, "IF")) {
            (void)sqltext_skip(&at, "NOT");
            (void)sqltext_skip(&at, "EXISTS");
        }
        name = dumped_take_name(&at, &n);
        if (deletes && !sqltext_is_over(at)) continue;
        if (makes)
            virtual = name, len = n;
        else if (virtual && n > len && strncasecmp(name, virtual, len) == 0 &&
                 dumped_ends_as_behind(name + len, n - len))
            return true;
    }
    return false;
}

/* Is sqlite_sequence next?  Then *at is behind it. */
static bool dumped_take_counters(const char **at)
{
    size_t len;
    const char *name = dumped_take_name(at, &len);

    if (sqltext_is(name, len, "main") && sqltext_skip(at, "."))
        name = dumped_take_name(at, &len);
    return sqltext_is(name, len, "sqlite_sequence");
}

/* Some dumps add WHERE 1. */
static bool dumped_empties_counters(const char *sql)
{
    const char *at = sql;
    size_t len;

    if (!sqltext_skip(&at, "DELETE") || !sqltext_skip(&at, "FROM")) return false;
    if (!dumped_take_counters(&at)) return false;
    if (sqltext_skip(&at, "WHERE") && !sqltext_skip(&at, "true"))
        while (sqltext_skip(&at, "1") || sqltext_skip(&at, "=")) continue;
    (void)sqltext_skip(&at, ";");
    sqltext_token(at, &len);
    return len == 0;
}

bool dumped_sets_schema(const char *sql, bool on)
{
    static const char *const OFF[] = {"OFF", "0", "NO", "FALSE", "RESET"};

    if (!sqltext_skip(&sql, "PRAGMA") || !sqltext_skip(&sql, "writable_schema") ||
        !(sqltext_skip(&sql, "=") || sqltext_skip(&sql, "(")))
        return false;
    const struct sqltext_word value = sqltext_next(&sql);

    for (size_t i = 0; i < sizeof OFF / sizeof *OFF; i++)
        if (sqltext_is_called(value, OFF[i])) return !on;
    return on;
}

/* A dump only adds rows, and gives their values. */
static bool dumped_is_migration(const char *sql)
{
    if (sqltext_skip(&sql, "INSERT"))
        return strcasestr(sql, "last_insert_rowid") &&
               sqltext_has(sql, "last_insert_rowid");
    if (sqltext_skip(&sql, "DELETE"))
        return sqltext_skip(&sql, "FROM") && !dumped_take_counters(&sql);
    return sqltext_skip(&sql, "UPDATE") && !dumped_take_counters(&sql);
}

bool dumped_needs_load(struct sqltext_list list, const char *begin)
{
    bool creates = false, counts = false, migrates = false;
    const bool begins_as_dump =
        sqltext_skip(&begin, "BEGIN") && sqltext_skip(&begin, "TRANSACTION");

    if (dumped_makes_behind(list)) return true;
    for (const char *sql; (sql = sqltext_pop(&list));) {
        if (dumped_inserts_infinite(sql) || dumped_sets_schema(sql, true)) return true;
        counts |= dumped_empties_counters(sql);
        migrates |= dumped_is_migration(sql);
        creates |= sqltext_skip(&sql, "CREATE") &&
                   (begins_as_dump || sqltext_has(sql, "AUTOINCREMENT"));
    }
    return creates && counts && !migrates;
}
