/* SPDX-License-Identifier: MIT */
#include "core/cluster/connection/outline.h"

#include <stdatomic.h>
#include <string.h>

#include "core/base/map.h"
#include "core/db/sql/table_set.h"

enum { CACHE_BYTES = 256 << 10, CACHED_SQL_MAX = 8 << 10, CACHED_PARAMETERS_MAX = 1000 };

enum { CACHES = 128 }; /* further loops share them */

static struct outline_cache {
    _Alignas(64) atomic_bool busy;
    struct arena arena;
    struct map by_text;
} caches[CACHES];

static struct outline_cache *outline_try_lock(unsigned loop)
{
    struct outline_cache *c = &caches[loop % CACHES];

    return atomic_exchange_explicit(&c->busy, true, memory_order_acquire) ? NULL : c;
}

static void outline_unlock(struct outline_cache *c)
{
    atomic_store_explicit(&c->busy, false, memory_order_release);
}

static void outline_cache_reset(struct outline_cache *c)
{
    map_fini(&c->by_text);
    arena_fini(&c->arena);
    arena_init(&c->arena, CACHE_BYTES);
    /* The address is random too. Drawing entropy would make a simulator run depend on earlier ones. */
    map_init(&c->by_text, (uintptr_t)c);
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

void outline_read(struct outline *out, const char *sql, unsigned loop,
                  struct arena *arena)
{
    size_t len = strlen(sql);
    struct outline_cache *c = len <= CACHED_SQL_MAX ? outline_try_lock(loop) : NULL;
    const struct outline *known = c ? map_get(&c->by_text, sql, len) : NULL;

    if (known) outline_copy(out, known, sql, arena);
    if (c) outline_unlock(c);
    if (known) return;
    const char *hinted = sql_clause_to_hint(sql, arena);

    if (hinted != sql) {
        outline_read(out, hinted, loop, arena);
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

void outline_remember(struct outline *o, unsigned loop)
{
    if (o->cached || o->len > CACHED_SQL_MAX || o->parameters.n > CACHED_PARAMETERS_MAX)
        return;
    struct outline_cache *c = outline_try_lock(loop);

    if (!c) return;
    if (c->by_text.count == 0) outline_cache_reset(c);
    struct outline *copy = arena_alloc(&c->arena, sizeof *copy);
    const char *sql = arena_strndup(&c->arena, o->sql, o->len);

    o->cached = true;
    if (copy && sql) outline_copy(copy, o, sql, &c->arena);
    if (arena_failed(&c->arena) || map_put(&c->by_text, sql, o->len, copy, NULL))
        outline_cache_reset(c);
    outline_unlock(c);
}
