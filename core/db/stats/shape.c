/* SPDX-License-Identifier: MIT */
#include "core/db/stats/shape.h"

#include <sqlite3.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "core/base/sip.h"
#include "core/db/sql/text.h"
#include "core/db/stats/normalize.h"

void shape_unref(struct shape *shape)
{
    if (shape && --shape->refs == 0) free(shape);
}

void shape_cache_clear(struct shape_cache *cache)
{
    for (size_t i = 0; i < SHAPE_CACHE_SIZE; i++) {
        shape_unref(cache->recent[i]);
        cache->recent[i] = NULL;
    }
}

void shape_expect(struct shape_cache *cache, const char *sql, size_t len)
{
    enum { SEARCHED = 1024 }; /* len may cover the rest of a dump */

    cache->names.len = 0;
    cache->last_table = NULL;
    cache->wants_names = len > SEARCHED || memchr(sql, '"', len);
}

void shape_see_column(struct shape_cache *cache, const char *table, const char *column)
{
    if (table && table != cache->last_table)
        pattern_add_name(&cache->names, table, strlen(table));
    cache->last_table = table;
    if (column) pattern_add_name(&cache->names, column, strlen(column));
}

struct stats_statement shape_statement(const char *sql, size_t len)
{
    return (struct stats_statement){
        .id = sip_hash(0, sql, len), .sql = sql, .len = (uint32_t)len};
}

static struct shape *shape_new(const char *sql, size_t len, size_t pattern_len)
{
    struct shape *shape = malloc(sizeof *shape + pattern_len + len);

    if (!shape) return NULL;
    *shape = (struct shape){.refs = 1};
    shape->pending = shape_statement(memcpy(shape->pattern + pattern_len, sql, len), len);
    return shape;
}

/* Overwrites position `from`. */
static struct shape *shape_promote(struct shape_cache *cache, size_t from,
                                   struct shape *shape)
{
    for (; from > 0; from--) cache->recent[from] = cache->recent[from - 1];
    shape->refs++;
    return cache->recent[0] = shape;
}

/* Not inlined, because of its large stack frame. */
__attribute__((noinline)) static struct shape *
shape_normalize(struct shape_cache *cache, const char *sql, const char *end)
{
    struct normalized n;

    normalize_sql(&n, sql, end, &cache->names);
    struct shape *shape = shape_new(n.sql, n.len, n.pattern.unusable ? 0 : n.pattern.len);

    if (!shape) return NULL;
    shape->pending.parameters = n.parameters;
    shape->pending.truncated = n.truncated;
    if (n.pattern.unusable) return shape;
    memcpy(shape->pattern, n.pattern.bytes, n.pattern.len);
    shape_unref(cache->recent[SHAPE_CACHE_SIZE - 1]);
    return shape_promote(cache, SHAPE_CACHE_SIZE - 1, shape);
}

static inline bool shape_is_skipped(const char *sql, const char *end)
{
    if (*sql <= ' ') sql = sql_behind_space(sql, end);
    return *sql == '/' && strncmp(sql, STATS_SKIP, strlen(STATS_SKIP)) == 0;
}

struct shape *shape_of(struct shape_cache *cache, const char *sql, const char *end)
{
    if (shape_is_skipped(sql, end)) return NULL;
    for (size_t i = 0; i < SHAPE_CACHE_SIZE && cache->recent[i]; i++)
        if ((i == 0 || pattern_may_match(cache->recent[i]->pattern, sql, end)) &&
            pattern_matches(cache->recent[i]->pattern, sql, end, &cache->names))
            return shape_promote(cache, i, cache->recent[i]);
    return shape_normalize(cache, sql, end);
}

struct shape *shape_of_invalid(const char *sql, const char *end)
{
    struct db_token first;
    char text[64];

    if (shape_is_skipped(sql, end)) return NULL;
    bool keyword =
        sql_token(&sql, end, &first) && sqlite3_keyword_check(first.at, (int)first.len);
    int len = snprintf(text, sizeof text, "%.*s /* failed to prepare */",
                       keyword ? (int)first.len : 1, keyword ? first.at : "?");

    return shape_new(text, (size_t)len, 0);
}
