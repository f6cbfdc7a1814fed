/* SPDX-License-Identifier: MIT */
#include "core/cluster/connection/pragma.h"

#include <stdlib.h>
#include <string.h>
#include <strings.h>

/* Two are constants, because asking would describe an internal connection. */
static const struct {
    const char *name, *query;
} storage_pragmas[] = {
    {"journal_mode", "SELECT 'wal' AS journal_mode"},
    {"mmap_size", "SELECT 0 AS mmap_size"},
    {"locking_mode", "PRAGMA locking_mode"},
    {"secure_delete", "PRAGMA secure_delete"}, /* a connection cannot turn it off */
    {"journal_size_limit", "PRAGMA journal_size_limit"},
    {"wal_autocheckpoint", "PRAGMA wal_autocheckpoint"},
    {"threads", "PRAGMA threads"},
    {"soft_heap_limit", "PRAGMA soft_heap_limit"},
    {"hard_heap_limit", "PRAGMA hard_heap_limit"},
};

static bool pragma_is(const struct sql_class *c, const char *name)
{
    return c->verb == SQL_PRAGMA && sql_token_names(&c->name, name) &&
           (c->schema.len == 0 || sql_token_names(&c->schema, "main"));
}

bool pragma_names_table(const struct db_token *t)
{
    return t->len > strlen("pragma_") &&
           strncasecmp(t->at + t->quoted, "pragma_", strlen("pragma_")) == 0;
}

bool pragma_may_write(const struct sql_class *c)
{
    if (c->verb != SQL_PRAGMA) return false;
    return c->name.len == 0 || sql_token_names(&c->name, "optimize") ||
           sql_token_names(&c->name, "incremental_vacuum") ||
           (c->value.len > 0 && (sql_token_names(&c->name, "user_version") ||
                                 sql_token_names(&c->name, "application_id")));
}

int pragma_foreign_keys(const struct sql_class *c)
{
    static const char *const values[] = {"off",   "on",   "0",  "1",
                                         "false", "true", "no", "yes"};

    if (!pragma_is(c, "foreign_keys")) return -1;
    for (size_t i = 0; i < sizeof values / sizeof *values; i++)
        if (sql_token_names(&c->value, values[i])) return (int)(i % 2);
    return -1;
}

bool pragma_sets_busy_timeout(const struct sql_class *c)
{
    return pragma_is(c, "busy_timeout") && c->value.len > 0;
}

bool pragma_may_read_busy_timeout(const char *sql)
{
    return strcasestr(sql, "pragma_busy_timeout") != NULL;
}

const char *pragma_result_query(const struct sql_class *c, int32_t *busy_timeout_ms,
                                struct arena *arena)
{
    if (c->verb != SQL_PRAGMA) return NULL;
    if (pragma_is(c, "secure_delete") && c->value.len > 0 &&
        (sql_pragma_is_on(c) || sql_token_names(&c->value, "fast")))
        return NULL;
    for (size_t i = 0; i < sizeof storage_pragmas / sizeof *storage_pragmas; i++)
        if (pragma_is(c, storage_pragmas[i].name)) return storage_pragmas[i].query;
    if (!pragma_is(c, "busy_timeout")) return NULL;
    if (pragma_sets_busy_timeout(c)) {
        long long ms = strtoll(c->value.at + c->value.quoted, NULL, 10);

        *busy_timeout_ms = ms > 0 && ms <= INT32_MAX ? (int32_t)ms : -1;
    }
    if (*busy_timeout_ms == 0) return NULL;
    return arena_printf(arena, "SELECT %d AS timeout",
                        *busy_timeout_ms > 0 ? *busy_timeout_ms : 0);
}
