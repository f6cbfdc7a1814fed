/* SPDX-License-Identifier: MIT */
#include "gateway/grpc/rewrite.h"

#include <ctype.h>
#include <stdio.h>
#include <string.h>

#include "core/db/sql/text.h"

/* The engine skips assignments to these PRAGMAs, for which SQLite returns the value in use.
 * Two are constants, because asking would describe an internal connection. */
static const struct {
    const char *name, *query;
} storage_pragmas[] = {
    {"journal_mode", "SELECT 'wal' AS journal_mode"},
    {"mmap_size", "SELECT 0 AS mmap_size"},
    {"locking_mode", "PRAGMA locking_mode"},
    {"secure_delete", "PRAGMA secure_delete"},
    {"journal_size_limit", "PRAGMA journal_size_limit"},
    {"wal_autocheckpoint", "PRAGMA wal_autocheckpoint"},
    {"threads", "PRAGMA threads"},
    {"soft_heap_limit", "PRAGMA soft_heap_limit"},
    {"hard_heap_limit", "PRAGMA hard_heap_limit"},
};

/* The length without final semicolons and the comments after them, which the engine would
 * treat as the last statement. */
static size_t rewrite_trim(const char *sql, size_t len)
{
    const char *cut = NULL;
    struct db_token t;

    if (len == 0 || !memchr(sql, ';', len)) return len;
    for (const char *at = sql; sql_token(&at, sql + len, &t);) {
        if (!sql_token_is(&t, ";"))
            cut = NULL;
        else if (!cut)
            cut = t.at;
    }
    return cut ? (size_t)(cut - sql) : len;
}

/* Is the text a single PRAGMA on the main database? Sets value only if it is not negative. */
static bool rewrite_parse_pragma(const char *at, const char *end, struct db_token *name,
                                 struct db_token *value)
{
    struct db_token other;

    if (!sql_take(&at, end, "pragma")) return false;
    if (sql_take(&at, end, "main") && !sql_take(&at, end, ".")) return false;
    if (!sql_token(&at, end, name)) return false;

    bool parenthesis = sql_take(&at, end, "(");
    if (parenthesis || sql_take(&at, end, "=")) {
        bool negative = sql_take(&at, end, "-");

        if (!sql_token(&at, end, negative ? &other : value)) return false;
    }
    return (!parenthesis || sql_take(&at, end, ")")) && !sql_token(&at, end, &other);
}

char *grpc_rewrite_sql(struct arena *arena, const char *sql, size_t len)
{
    enum { DIGITS_MAX = 10 };
    struct db_token name, value = {.at = ""};

    len = rewrite_trim(sql, len);
    /* The engine skips an empty string, which would shift the indexes of later results. */
    if (len == 0) return arena_strdup(arena, " ");
    if (!rewrite_parse_pragma(sql, sql + len, &name, &value))
        return arena_strndup(arena, sql, len);
    for (size_t i = 0; i < sizeof storage_pragmas / sizeof *storage_pragmas; i++)
        if (sql_token_is(&name, storage_pragmas[i].name))
            return arena_strdup(arena, storage_pragmas[i].query);
    /* The drivers apply this one themselves, as Request.busy_timeout_ms. */
    if (sql_token_is(&name, "busy_timeout") && isdigit((unsigned char)*value.at) &&
        value.len <= DIGITS_MAX) {
        char query[64];

        snprintf(query, sizeof query, "SELECT %.*s AS timeout", (int)value.len, value.at);
        return arena_strdup(arena, query);
    }
    return arena_strndup(arena, sql, len);
}
