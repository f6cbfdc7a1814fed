/* SPDX-License-Identifier: MIT */
#include "core/cluster/connection/unused_temp.h"

#include <string.h>

#include "core/base/map.h"
#include "core/base/rand.h"
#include "core/db/sql/classify.h"

struct object {
    struct db_token name; /* empty: none */
    size_t position;
    bool is_emptied; /* so its client expects no rows in it */
};

struct survey {
    struct map unused;     /* tables and views: key to struct object */
    struct object trigger; /* the latest, unless a later statement may have fired it */
    size_t created;
    bool began; /* a transaction is open */
    size_t savepoints;
    bool no_memory;
    struct arena *arena;
};

static void unused_temp_use_all(struct survey *s)
{
    map_fini(&s->unused); /* which leaves it empty */
    s->trigger.name.len = 0;
}

static void unused_temp_add(struct survey *s, const struct sql_class *c)
{
    const struct object new = {.name = c->name, .position = s->created++};

    if (sql_token_names(&c->type, "trigger")) {
        s->trigger = new;
        return;
    }
    char key[SQL_KEY_MAX];
    size_t len = sql_token_key(&c->name, key);
    const char *kept = arena_strndup(s->arena, key, len);
    struct object *object = arena_dup(s->arena, &new, sizeof new);

    s->no_memory |= !kept || !object || map_put(&s->unused, kept, len, object, NULL);
}

/* A table of one column with a CHECK is an assertion: an INSERT into it stops a script. */
static bool unused_temp_is_assertion(const struct sql_class *c, const char *end)
{
    const char *at = c->name.at + c->name.len;
    bool has_check = false;
    int depth = 0;

    for (struct db_token t; sql_token(&at, end, &t);) {
        if (depth == 1 && sql_token_is(&t, ",")) return false;
        has_check |= depth == 1 && sql_token_is(&t, "check");
        depth += sql_token_is(&t, "(") - sql_token_is(&t, ")");
    }
    return has_check;
}

/* Whether the statement only changes the object that it names, and returns none of its rows. */
static bool unused_temp_only_changes(const struct sql_class *c, const char *sql,
                                     size_t len)
{
    if (c->verb == SQL_INSERT || c->verb == SQL_UPDATE)
        return !sql_contains(sql, len, "returning");
    if (c->verb == SQL_ALTER) return !sql_contains(sql, len, "rename");
    return c->verb == SQL_CREATE;
}

/* SQLite takes a string for a table's name only in a few places. */
static bool unused_temp_is_value(const struct db_token *t, const struct db_token *before,
                                 bool has_pragma)
{
    return *t->at == '\'' && !has_pragma && !sql_token_is(before, "from") &&
           !sql_token_is(before, "join") && !sql_token_is(before, "table") &&
           !sql_token_is(before, "exists") && !sql_token_is(before, ".");
}

/* Creating or changing a table is no use of it, and main.t is another table. */
static void unused_temp_see_names(struct survey *s, const struct sql_class *c,
                                  const char *sql, const char *end)
{
    const size_t len = (size_t)(end - sql);
    const char *target = unused_temp_only_changes(c, sql, len) ? c->name.at : NULL;
    const bool has_pragma = sql_contains(sql, len, "pragma");
    struct db_token t, dot = {0}, schema = {0};
    char key[SQL_KEY_MAX];

    for (; sql_token(&sql, end, &t); schema = dot, dot = t) {
        bool qualified = dot.len > 0 && sql_token_is(&dot, ".");
        bool in_temp = qualified && sql_token_names(&schema, "temp");

        if (t.at == target || (qualified && !in_temp)) continue;
        if (dot.len > 0 && unused_temp_is_value(&t, &dot, has_pragma)) continue;
        if (sql_token_names(&t, "sqlite_temp_master") ||
            sql_token_names(&t, "sqlite_temp_schema") ||
            (in_temp && (sql_token_names(&t, "sqlite_master") ||
                         sql_token_names(&t, "sqlite_schema"))))
            unused_temp_use_all(s);
        (void)map_remove(&s->unused, key, sql_token_key(&t, key));
    }
}

static void unused_temp_see_write(struct survey *s, const struct sql_class *c,
                                  const char *sql, const char *end)
{
    char key[SQL_KEY_MAX];
    struct object *table = map_get(&s->unused, key, sql_token_key(&c->name, key));

    if (!table || (c->schema.len > 0 && !c->temp)) return;
    table->is_emptied =
        sql_take(&sql, end, "delete") && !sql_contains(sql, (size_t)(end - sql), "where");
}

static void unused_temp_see_control(struct survey *s, enum sql_verb verb)
{
    /* libSQL's batches end with a ROLLBACK that runs only after an error. */
    if ((verb == SQL_ROLLBACK || verb == SQL_ROLLBACK_TO) && (s->began || s->savepoints))
        unused_temp_use_all(s);
    if (verb == SQL_SAVEPOINT) s->savepoints++;
    if (verb == SQL_RELEASE && s->savepoints > 0) s->savepoints--;
    if (verb < SQL_BEGIN) return;
    s->began = verb == SQL_BEGIN;
    s->savepoints = 0;
}

static void unused_temp_see(struct survey *s, const char *sql, const char *end)
{
    const struct sql_class c = sql_classify(sql, end);

    if (sql_verb_is_control(c.verb)) {
        unused_temp_see_control(s, c.verb);
        return;
    }
    if (c.verb == SQL_ANALYZE ||
        (c.verb == SQL_CREATE && sql_token_names(&c.type, "index")))
        return;
    if (c.verb == SQL_INSERT || c.verb == SQL_UPDATE || c.verb == SQL_DROP)
        s->trigger.name.len = 0;
    if (s->unused.count > 0 || s->trigger.name.len > 0)
        unused_temp_see_names(s, &c, sql, end);
    if ((c.verb == SQL_INSERT || c.verb == SQL_UPDATE) && c.name.len > 0)
        unused_temp_see_write(s, &c, sql, end);
    if (sql_creates_temp(&c) && c.name.len > 0 && !unused_temp_is_assertion(&c, end))
        unused_temp_add(s, &c);
}

static const char *unused_temp_report(const struct survey *s)
{
    enum { SHOWN = 60 };
    static const char no_memory[] = "out of memory; nothing was executed";
    const struct object *first = &s->trigger, *o;

    if (s->no_memory) return no_memory;
    for (size_t at = 0; (o = map_next(&s->unused, &at));)
        if (!o->is_emptied && (first->name.len == 0 || o->position < first->position))
            first = o;
    if (first->name.len == 0 || s->began || s->savepoints > 0) return NULL;
    const char *text = arena_printf(
        s->arena,
        "TEMP object %.*s would end with this request, which never uses it; nothing was "
        "executed; send all statements that need it in one request, or use a connection "
        "that keeps TEMP objects",
        (int)(first->name.len < SHOWN ? first->name.len : SHOWN), first->name.at);

    return text ? text : no_memory;
}

/* Every request passes this, so most must end at the first test. */
static bool unused_temp_may_create(const char *sql)
{
    char first = (char)(*sql | 0x20);
    bool other_verb = first >= 'a' && first <= 'z' && first != 'c';

    return (!other_verb || strchr(sql, ';')) && strcasestr(sql, "temp");
}

const char *unused_temp_check(Rqlite__Statement *const *statements, size_t n,
                              bool in_transaction, struct arena *arena)
{
    size_t first = 0;

    while (first < n && !unused_temp_may_create(statements[first]->sql)) first++;
    if (first == n) return NULL;
    struct survey s = {.began = in_transaction, .arena = arena};

    map_init(&s.unused, rand_entropy());
    for (size_t i = 0; i < n; i++) {
        const char *at = statements[i]->sql, *end = at + strlen(at);

        for (size_t len; (len = sql_next_statement(&at, end)) > 0; at += len)
            unused_temp_see(&s, at, at + len);
    }
    const char *error = unused_temp_report(&s);

    map_fini(&s.unused);
    return error;
}
