/* SPDX-License-Identifier: MIT */
#include "core/db/sql/dump_order.h"

#include <sqlite3.h>
#include <stdlib.h>
#include <string.h>

#include "core/base/arena.h"
#include "core/base/map.h"
#include "core/base/rand.h"
#include "core/db/sql/classify.h"

struct table {
    const char *definition, *definition_end; /* NULL until the script creates it */
    bool dropped, filled;
    bool has_children; /* the script has begun to fill a table that refers to it */
};

struct dump {
    struct map tables; /* key to struct table */
    struct arena arena;
    const struct table *filling;
    size_t n_missing; /* tables that were dropped, and not yet created */
    bool has_triggers;
    bool child_first;
    struct buf *check;
    struct buf replaced; /* the dropped tables' names, as rows of VALUES */
};

/* NULL when out of memory. */
static struct table *dump_order_table(struct dump *d, const struct db_token *name)
{
    char key[SQL_KEY_MAX];
    size_t len = sql_token_key(name, key);
    struct table *t = map_get(&d->tables, key, len);

    if (t) return t;
    const char *kept = arena_strndup(&d->arena, key, len);

    t = arena_calloc(&d->arena, 1, sizeof *t);
    return kept && t && !map_put(&d->tables, kept, len, t, NULL) ? t : NULL;
}

static bool dump_order_is_internal(const struct db_token *name)
{
    static const char prefix[] = "sqlite_";
    char key[SQL_KEY_MAX];

    return sql_token_key(name, key) >= sizeof prefix &&
           memcmp(key, prefix, sizeof prefix - 1) == 0;
}

/* Appends the format, whose only conversion is a %Q for the name. */
static void dump_order_put_name(struct buf *out, const char *format,
                                const struct db_token *name)
{
    char *text = sql_token_text(name);
    char *sql = text ? sqlite3_mprintf(format, text) : NULL;

    if (sql)
        buf_append_str(out, sql);
    else
        out->error = ERR_NOMEM;
    sqlite3_free(sql);
    free(text);
}

/* This and the following return false if the script is no dump. */
static bool dump_order_create(struct dump *d, const struct db_token *name,
                              const char *sql, const char *end)
{
    struct table *t = dump_order_table(d, name);

    if (!t) return false;
    d->n_missing -= t->dropped && !t->definition;
    d->child_first |= t->has_children;
    t->definition = sql;
    t->definition_end = end;
    return true;
}

static bool dump_order_drop(struct dump *d, const struct db_token *name)
{
    struct table *t = dump_order_table(d, name);

    if (!t || t->definition) return false;
    d->n_missing += !t->dropped;
    t->dropped = true;
    dump_order_put_name(&d->replaced, ",(%Q)", name);
    return true;
}

/* A virtual table comes as a row of the schema table, with its name among the strings. */
static bool dump_order_insert_schema(struct dump *d, const char *sql, const char *end)
{
    for (struct db_token t; sql_token(&sql, end, &t);)
        if (t.quoted && !dump_order_create(d, &t, end, end)) return false;
    return true;
}

/* REPLACE and upserts run the actions of foreign keys. */
static bool dump_order_only_adds(const struct sql_class *c, const char *sql,
                                 const char *end)
{
    const char *stop =
        sql_contains(sql, (size_t)(end - sql), "conflict") ? end : c->name.at;

    for (struct db_token t; sql_token(&sql, stop, &t);)
        if ((t.at < c->name.at && sql_token_is(&t, "replace")) ||
            sql_token_is(&t, "update"))
            return false;
    return true;
}

/* Only a trigger can raise an error of its own. */
static const char check_start[] =
    "CREATE TEMP TABLE _rqlite_orphans(name);"
    "CREATE TEMP TRIGGER _rqlite_orphan BEFORE INSERT ON _rqlite_orphans BEGIN "
    "SELECT RAISE(ABORT, 'FOREIGN KEY constraint failed: a row of ' || new.name || "
    "' has no parent; to load it anyway, begin the text with PRAGMA foreign_keys=OFF'); "
    "END;";
static const char check_table[] =
    "INSERT INTO _rqlite_orphans SELECT \"table\" FROM pragma_foreign_key_check(%Q);";
/* Tables outside the script may refer to one that it has replaced. */
static const char check_replaced[] =
    "WITH replaced(name) AS (VALUES (NULL)%.*s), child(name) AS MATERIALIZED ("
    "SELECT DISTINCT s.name FROM main.sqlite_schema s, pragma_foreign_key_list(s.name) k "
    "WHERE s.type = 'table' AND k.\"table\" COLLATE NOCASE IN replaced) "
    "INSERT INTO _rqlite_orphans SELECT child.name "
    "FROM child, pragma_foreign_key_check(child.name) "
    "WHERE parent COLLATE NOCASE IN replaced;";
static const char check_end[] = "DROP TABLE temp._rqlite_orphans";

static bool dump_order_insert(struct dump *d, const struct db_token *name)
{
    struct table *t = dump_order_table(d, name);

    if (!t || !t->definition || d->has_triggers) return false;
    d->child_first |= t->has_children;
    if (t->filled) return t == d->filling;
    t->filled = true;
    d->filling = t;
    const char *at = t->definition;
    bool has_parents = false;

    for (struct db_token word; sql_token(&at, t->definition_end, &word);) {
        if (!sql_token_is(&word, "references") ||
            !sql_token(&at, t->definition_end, &word))
            continue;
        struct table *parent = dump_order_table(d, &word);

        if (!parent) return false;
        has_parents = parent->has_children = true;
    }
    if (has_parents) dump_order_put_name(d->check, check_table, name);
    return true;
}

static bool dump_order_see(struct dump *d, const char *sql, const char *end)
{
    const struct sql_class c = sql_classify(sql, end);
    bool table = sql_token_names(&c.type, "table");

    if (c.verb == SQL_PRAGMA)
        return c.value.len == 0 || !sql_token_names(&c.name, "foreign_keys");
    if (c.verb == SQL_VACUUM || c.verb == SQL_ATTACH) return false; /* no transaction */
    if (c.verb < SQL_INSERT || c.verb > SQL_ALTER) return true;
    if (c.name.len == 0) return false;
    if (c.verb == SQL_INSERT && (sql_token_names(&c.name, "sqlite_master") ||
                                 sql_token_names(&c.name, "sqlite_schema")))
        return dump_order_insert_schema(d, sql, end);
    if (dump_order_is_internal(&c.name)) return true;
    switch (c.verb) {
    case SQL_INSERT:
        return dump_order_only_adds(&c, sql, end) && dump_order_insert(d, &c.name);
    case SQL_CREATE:
        d->has_triggers |= sql_token_names(&c.type, "trigger");
        return !table || dump_order_create(d, &c.name, sql, end);
    case SQL_DROP: return !table || dump_order_drop(d, &c.name);
    default: return false;
    }
}

bool dump_order_defers_keys(struct buf *check, const char *sql, const char *end)
{
    struct dump d = {.check = check};
    bool is_dump = true;

    map_init(&d.tables, rand_entropy());
    arena_init(&d.arena, 0);
    buf_append_str(check, check_start);
    for (size_t len; is_dump && (len = sql_next_statement(&sql, end)) > 0; sql += len)
        is_dump = dump_order_see(&d, sql, sql + len);
    map_fini(&d.tables);
    arena_fini(&d.arena);
    if (d.replaced.len > 0)
        buf_printf(check, check_replaced, (int)d.replaced.len, d.replaced.data);
    is_dump &= !buf_error(&d.replaced);
    buf_fini(&d.replaced);
    buf_append(check, check_end, sizeof check_end);
    return is_dump && d.child_first && d.n_missing == 0 && !buf_error(check);
}
