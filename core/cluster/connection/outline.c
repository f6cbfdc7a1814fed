/* SPDX-License-Identifier: MIT */
#include "core/cluster/connection/outline.h"

#include <pthread.h>
#include <string.h>

#include "core/base/map.h"
#include "core/db/sql/table_set.h"

enum { CACHE_BYTES = 256 << 10, CACHED_SQL_MAX = 8 << 10, CACHED_PARAMETERS_MAX = 1000 };

struct outline_cache {
    struct arena arena;
    struct map by_text;
};

static _Thread_local struct outline_cache cache;
static pthread_key_t cache_key; /* frees the cache when its thread exits */

static void outline_cache_clear(void *arg)
{
    struct outline_cache *c = arg;

    map_fini(&c->by_text);
    arena_fini(&c->arena);
    *c = (struct outline_cache){0};
}

static void outline_create_key(void)
{
    CHECK(pthread_key_create(&cache_key, outline_cache_clear) == 0);
}

static bool outline_cache_open(void)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;

    if (cache.by_text.count > 0) return true;
    pthread_once(&once, outline_create_key);
    arena_init(&cache.arena, CACHE_BYTES);
    /* The address is random too. Drawing entropy would make a simulator run depend on earlier ones. */
    map_init(&cache.by_text, (uintptr_t)&cache);
    return pthread_setspecific(cache_key, &cache) == 0;
}

/* sql is another copy of the outline's text. */
static void outline_copy(struct outline *to, const struct outline *from, const char *sql,
                         struct arena *arena)
{
    const char **names = arena_alloc(arena, from->parameters.n * sizeof *names);

    *to = *from;
    to->sql = sql;
    sql_class_move(&to->class, from->sql, sql);
    to->parameters = (struct parameters){names, names ? from->parameters.n : 0};
    for (size_t i = 0; i < to->parameters.n; i++) {
        const char *name = from->parameters.names[i];

        names[i] = name ? arena_strdup(arena, name) : NULL;
    }
}

void outline_read(struct outline *out, const char *sql, struct arena *arena)
{
    size_t len = strlen(sql);
    const struct outline *known =
        len <= CACHED_SQL_MAX ? map_get(&cache.by_text, sql, len) : NULL;

    if (known) {
        outline_copy(out, known, sql, arena);
        return;
    }
    *out =
        (struct outline){.sql = sql, .len = len, .class = sql_classify(sql, sql + len)};
    if (out->class.verb == SQL_SELECT) out->tables = table_set_read_by(sql);
}

void outline_number_parameters(struct outline *o, struct arena *arena)
{
    if (o->numbered) return;
    o->valid = parameters_find(&o->parameters, o->sql, o->sql + o->len, arena);
    o->numbered = true;
    o->cached = false;
}

void outline_remember(struct outline *o)
{
    if (o->cached || o->len > CACHED_SQL_MAX || o->parameters.n > CACHED_PARAMETERS_MAX ||
        !outline_cache_open())
        return;
    struct outline *copy = arena_alloc(&cache.arena, sizeof *copy);
    const char *sql = arena_strndup(&cache.arena, o->sql, o->len);

    o->cached = true;
    if (copy && sql) outline_copy(copy, o, sql, &cache.arena);
    if (arena_failed(&cache.arena) || map_put(&cache.by_text, sql, o->len, copy, NULL))
        outline_cache_clear(&cache);
}
