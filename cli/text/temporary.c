/* SPDX-License-Identifier: MIT */
#include "cli/text/temporary.h"

#include <stdlib.h>
#include <string.h>

#include "cli/text/transaction.h"

enum kind { KIND_NONE, KIND_TABLE, KIND_VIEW, KIND_INDEX, KIND_TRIGGER, KIND_SCHEMA };

/* The texts are owned, and tokens as they were written. */
struct temporary {
    enum kind kind;
    char *schema, *name; /* both the same for a schema */
    char *table;         /* the temporary one that it goes with; empty: there is none */
};

/* [schema.]name */
struct path {
    struct sqltext_word schema, name;
};

static const struct sqltext_word TEMP = {"temp", 4}, NOTHING = {"", 0};

static struct sqltext_word temporary_word(const char *text)
{
    return (struct sqltext_word){text, strlen(text)};
}

static bool temporary_is(const char *text, struct sqltext_word w)
{
    return sqltext_same(temporary_word(text), w);
}

/* --- the list --------------------------------------------------------------------- */

static void temporary_remove(struct temporaries *all, size_t i)
{
    free(all->things[i].schema);
    free(all->things[i].name);
    free(all->things[i].table);
    all->things[i] = all->things[--all->n];
}

void temporary_clear(struct temporaries *all)
{
    while (all->n > 0) temporary_remove(all, 0);
    free(all->things);
    *all = (struct temporaries){0};
}

/* Without a schema SQLite looks among what is TEMP first.  NULL: it is not there. */
static struct temporary *temporary_find(const struct temporaries *all, enum kind kind,
                                        struct path path)
{
    for (size_t i = 0; i < all->n; i++) {
        struct temporary *t = &all->things[i];

        if (t->kind == kind && temporary_is(t->name, path.name) &&
            temporary_is(t->schema, path.schema.len > 0 ? path.schema : TEMP))
            return t;
    }
    return NULL;
}

static struct temporary *temporary_find_table(const struct temporaries *all,
                                              struct path path)
{
    struct temporary *t = temporary_find(all, KIND_TABLE, path);

    return t ? t : temporary_find(all, KIND_VIEW, path);
}

static void temporary_note(struct temporaries *all, enum kind kind, struct path path,
                           struct sqltext_word table)
{
    struct temporary *grown, *t;

    if (kind <= KIND_VIEW ? temporary_find_table(all, path)
                          : temporary_find(all, kind, path))
        return; /* IF NOT EXISTS */
    grown = realloc(all->things, (all->n + 1) * sizeof *grown);
    if (!grown) {
        all->unknown = true;
        return;
    }
    all->things = grown;
    t = &grown[all->n++];
    *t = (struct temporary){kind, strndup(path.schema.at, path.schema.len),
                            strndup(path.name.at, path.name.len),
                            strndup(table.at, table.len)};
    if (t->schema && t->name && t->table) return;
    temporary_remove(all, all->n - 1);
    all->unknown = true;
}

static void temporary_note_attached(struct temporaries *all, struct sqltext_word name)
{
    temporary_note(all, KIND_SCHEMA, (struct path){name, name}, NOTHING);
}

/* --- what a statement says -------------------------------------------------------- */

static enum kind temporary_take_kind(const char **at)
{
    return sqltext_skip(at, "TABLE")     ? KIND_TABLE
           : sqltext_skip(at, "VIEW")    ? KIND_VIEW
           : sqltext_skip(at, "INDEX")   ? KIND_INDEX
           : sqltext_skip(at, "TRIGGER") ? KIND_TRIGGER
                                         : KIND_NONE;
}

static struct path temporary_take_path(const char **at)
{
    struct path path = {NOTHING, sqltext_next(at)};

    if (sqltext_skip(at, ".")) path = (struct path){path.name, sqltext_next(at)};
    return path;
}

/* Behind ATTACH.  Its name may be any expression. */
static void temporary_follow_attach(struct temporaries *all, const char *at)
{
    struct sqltext_word before = NOTHING, last = NOTHING;

    while (!sqltext_is_over(at)) before = last, last = sqltext_next(&at);
    if (sqltext_is(before.at, before.len, "AS") && sqltext_is_name(last))
        temporary_note_attached(all, last);
    else
        all->unknown = true;
}

/* Behind CREATE.  An index or a trigger is temporary by its table, too. */
static void temporary_follow_create(struct temporaries *all, const char *at)
{
    bool temp = sqltext_skip(&at, "TEMP") || sqltext_skip(&at, "TEMPORARY");
    struct sqltext_word table = NOTHING;
    struct path path, on;
    enum kind kind;

    if (!sqltext_skip(&at, "UNIQUE")) (void)sqltext_skip(&at, "VIRTUAL");
    kind = temporary_take_kind(&at);
    if (sqltext_skip(&at, "IF") && sqltext_skip(&at, "NOT"))
        (void)sqltext_skip(&at, "EXISTS");
    path = temporary_take_path(&at);
    if (kind == KIND_INDEX || kind == KIND_TRIGGER) {
        while (!sqltext_skip(&at, "ON") && sqltext_next(&at).len > 0) continue;
        on = temporary_take_path(&at);
        if (on.schema.len == 0) on.schema = path.schema;
        if (temporary_find_table(all, on)) {
            table = on.name;
            temp = temp || path.schema.len == 0;
        }
    }
    if (temp) path.schema = TEMP;
    if (kind != KIND_NONE && path.schema.len > 0 &&
        !sqltext_is_called(path.schema, "main"))
        temporary_note(all, kind, path, table);
}

static void temporary_set(struct temporaries *all, char **text, struct sqltext_word w)
{
    char *copy = strndup(w.at, w.len);

    all->unknown = all->unknown || !copy;
    if (!copy) return;
    free(*text);
    *text = copy;
}

/* Behind ALTER TABLE: t RENAME TO u */
static void temporary_follow_alter(struct temporaries *all, const char *at)
{
    const struct path path = temporary_take_path(&at);
    struct temporary *renamed = temporary_find(all, KIND_TABLE, path);
    struct sqltext_word name;

    if (!sqltext_skip(&at, "RENAME") || !sqltext_skip(&at, "TO")) return;
    name = sqltext_next(&at);
    for (size_t i = 0, n = all->n; i < n; i++) {
        struct temporary *t = &all->things[i];
        struct path attached = {temporary_word(t->schema), name};

        if (renamed && temporary_is(t->table, path.name) &&
            temporary_is(renamed->schema, attached.schema))
            temporary_set(all, &t->table, name);
        if (!renamed && path.schema.len == 0 && t->kind == KIND_TABLE &&
            temporary_is(t->name, path.name)) /* it may have been this one */
            temporary_note(all, KIND_TABLE, attached, NOTHING);
    }
    if (renamed) temporary_set(all, &renamed->name, name);
}

bool temporary_drop(struct temporaries *all, const char *sql)
{
    const char *at = sql, *behind;
    struct temporary *dropped;
    enum kind kind = KIND_SCHEMA;
    struct path path;

    if (sqltext_skip(&at, "DETACH")) {
        (void)sqltext_skip(&at, "DATABASE");
        path.schema = path.name = sqltext_next(&at);
    } else if (sqltext_skip(&at, "DROP")) {
        kind = temporary_take_kind(&at);
        behind = at;
        if (sqltext_skip(&behind, "IF") && sqltext_skip(&behind, "EXISTS")) at = behind;
        path = temporary_take_path(&at);
    } else {
        return false;
    }
    dropped = temporary_find(all, kind, path);
    if (!dropped || !sqltext_is_name(path.name) || !sqltext_is_over(at)) return false;
    temporary_remove(all, (size_t)(dropped - all->things));
    for (size_t i = all->n; i > 0; i--) {
        const struct temporary *t = &all->things[i - 1];

        if (temporary_is(t->schema, path.schema.len > 0 ? path.schema : TEMP) &&
            (kind == KIND_SCHEMA ||
             (kind <= KIND_VIEW && temporary_is(t->table, path.name))))
            temporary_remove(all, i - 1);
    }
    return true;
}

void temporary_follow(struct temporaries *all, char *const *statements, size_t n)
{
    bool *undone = calloc(n + 1, sizeof *undone);
    bool known = undone && transaction_find_undone(undone, statements, n);

    all->unknown = all->unknown || !known;
    for (size_t i = 0; known && i < n; i++) {
        const char *at = statements[i];

        if (sqltext_skip(&at, "ATTACH")) /* no ROLLBACK takes back these two */
            temporary_follow_attach(all, at);
        else if (undone[i] && !sqltext_skip(&at, "DETACH"))
            continue;
        else if (temporary_drop(all, statements[i]))
            continue;
        else if (sqltext_skip(&at, "CREATE"))
            temporary_follow_create(all, at);
        else if (sqltext_skip(&at, "ALTER") && sqltext_skip(&at, "TABLE"))
            temporary_follow_alter(all, at);
    }
    free(undone);
}

bool temporary_is_needed(const struct temporaries *all, const char *sql)
{
    enum sqltext_kind kind = sqltext_kind(sql);
    const char *at = sql;
    struct sqltext_word w;

    if (all->unknown || all->n == 0 || kind == SQLTEXT_TRANSACTS) return all->unknown;
    /* A trigger would have gone off, or gone with its table. */
    if (kind == SQLTEXT_WRITES || sqltext_skip(&at, "DROP"))
        for (size_t i = 0; i < all->n; i++)
            if (all->things[i].kind == KIND_TRIGGER && !*all->things[i].table)
                return true;
    while ((w = sqltext_next(&at)).len > 0) {
        if (sqltext_is_called(w, "main") && sqltext_skip(&at, ".")) {
            (void)sqltext_next(&at);
            continue;
        }
        for (size_t i = 0; i < all->n; i++)
            if (temporary_is(all->things[i].name, w)) return true;
    }
    return false;
}
