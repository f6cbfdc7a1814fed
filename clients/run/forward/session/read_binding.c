/* SPDX-License-Identifier: MIT */
#include "clients/run/forward/session/read_binding.h"

#include "clients/run/forward/session/mirror.h"
#include "clients/run/forward/session/plan.h"
#include "core/base/sip.h"

/* A table keeps its root page in the mirror when it is renamed, or loses an index. */
static const char TABLE_ROOTS[] =
    "SELECT ifnull(group_concat(',' || rootpage, ''), '') FROM (SELECT rootpage FROM "
    "main.sqlite_master WHERE type = 'table' AND name IN (SELECT tbl_name FROM "
    "main.sqlite_master WHERE rootpage IN (-1%s)) ORDER BY 1)";

struct binding {
    const char *roots; /* of its tables in main; NULL if it cannot be prepared */
    bool uses_temp, uses_virtual;
};

/* Shared by the reads that have the same SQL. */
struct bound_sql {
    struct binding before;
    bool is_compared, has_changed;
};

/* A virtual table has no root page, so those of its shadow tables stand for it. */
static bool read_binding_add_shadows(struct session *s, struct footprint *read)
{
    struct buf *roots = &read->roots[0];
    struct spool tables = {0};
    int code = mirror_query(s, &tables,
                            "SELECT format('SELECT * FROM main.\"%%w\"', v.name), "
                            "group_concat(',' || t.rootpage, '') "
                            "FROM main.sqlite_master v, pragma_table_list l, "
                            "main.sqlite_master t WHERE v.type = 'table' AND "
                            "v.rootpage = 0 AND l.type = 'shadow' AND instr(l.name, "
                            "v.name || '_') = 1 AND t.name = l.name GROUP BY v.name");

    roots->len--; /* the terminator */
    while (!code && spool_next_row(&tables)) {
        const char *scan = spool_take(&tables).data, *shadows = spool_take(&tables).data;
        struct footprint f;

        if (!plan_find_footprint(s, scan, &f) &&
            strstr((const char *)read->virtual_tables.data,
                   (const char *)f.virtual_tables.data))
            buf_printf(roots, "%s", shadows);
        plan_fini_footprint(&f);
    }
    buf_append_u8(roots, 0);
    bool complete = !code && !tables.error && !roots->error;

    spool_clear(&tables);
    return complete;
}

static struct binding read_binding_find(struct session *s, const char *sql,
                                        struct arena *arena)
{
    struct binding binding = {0};
    struct footprint f = {0};
    struct spool rows = {0};

    if (!table_watch_is_pragma(sql) && !plan_find_footprint(s, sql, &f) &&
        (!f.uses_virtual || read_binding_add_shadows(s, &f)) &&
        !mirror_query(s, &rows, TABLE_ROOTS, (const char *)f.roots[0].data) &&
        spool_next_row(&rows))
        binding = (struct binding){arena_strdup(arena, spool_take(&rows).data),
                                   f.uses_temp, f.uses_virtual};
    spool_clear(&rows);
    plan_fini_footprint(&f);
    return binding;
}

static uint64_t read_binding_digest_schema(struct session *s)
{
    struct spool rows = {0};
    uint64_t digest = 1;
    int code =
        mirror_query(s, &rows,
                     "SELECT 'main ' || rootpage || sql FROM main.sqlite_master WHERE "
                     "sql NOT NULL UNION ALL SELECT 'temp ' || rootpage || sql FROM "
                     "temp.sqlite_master WHERE sql NOT NULL ORDER BY 1");

    while (spool_next_row(&rows)) {
        const char *text = spool_take(&rows).data;

        digest = sip_hash(digest, text, strlen(text));
    }
    if (code || rows.error) digest = 0;
    spool_clear(&rows);
    return digest;
}

static bool read_binding_equals(struct binding a, struct binding b)
{
    return a.roots && b.roots && !strcmp(a.roots, b.roots) &&
           a.uses_temp == b.uses_temp && a.uses_virtual == b.uses_virtual;
}

static void read_binding_note(struct session *s, struct read_bindings *bindings,
                              struct journal_entry *read, const char *sql)
{
    struct arena *arena = &bindings->arena;

    (void)read;
    if (map_get(&bindings->by_sql, sql, strlen(sql))) return;
    const struct bound_sql noted = {.before = read_binding_find(s, sql, arena)};
    struct bound_sql *copy = arena_dup(arena, &noted, sizeof noted);
    const char *key = arena_strdup(arena, sql);

    s->snapshot.reads.incomplete |=
        arena_failed(arena) || map_put(&bindings->by_sql, key, strlen(key), copy, NULL);
}

static void read_binding_follow(struct session *s, struct read_bindings *bindings,
                                struct journal_entry *read, const char *sql)
{
    struct bound_sql *bound = map_get(&bindings->by_sql, sql, strlen(sql));

    if (!bound || !bound->before.roots) return;
    if (!bound->is_compared)
        bound->has_changed = !read_binding_equals(
            bound->before, read_binding_find(s, sql, &bindings->arena));
    bound->is_compared = true;
    if (!bound->has_changed) return;
    if (!read->is_rebound) read->bound_schema = bindings->schema_before;
    read->is_rebound = true;
    read->watch =
        bound->before.uses_virtual ? NULL : table_watch_of_roots(s, bound->before.roots);
}

/* The snapshot will inherit the open transaction's reads. */
static void read_bindings_visit(struct session *s, struct read_bindings *bindings,
                                void (*visit)(struct session *, struct read_bindings *,
                                              struct journal_entry *, const char *))
{
    struct journal *journals[] = {&s->snapshot.reads, &s->journal};

    for (size_t i = 0; i < sizeof journals / sizeof(void *); i++)
        for (struct journal_entry *read = journals[i]->first; read; read = read->next) {
            struct arena arena = {0};
            const char *sql =
                read->writes || read->is_control ? NULL : table_watch_sql(read, &arena);

            if (sql) visit(s, bindings, read, sql);
            s->snapshot.reads.incomplete |= arena_failed(&arena);
            arena_fini(&arena);
        }
}

void read_bindings_note(struct session *s, struct read_bindings *bindings)
{
    bindings->schema_before = read_binding_digest_schema(s);
    read_bindings_visit(s, bindings, read_binding_note);
}

void read_bindings_follow(struct session *s, struct read_bindings *bindings)
{
    read_bindings_visit(s, bindings, read_binding_follow);
    /* A table behind a view may have another name now. */
    s->snapshot.watches.last_read = NULL;
    map_fini(&bindings->by_sql);
    arena_fini(&bindings->arena);
}

/* Before a replay, the server lacks the transaction's DDL. */
bool read_binding_holds(struct session *s, const struct journal_entry *read)
{
    return !read->is_rebound || (read->bound_schema && !tx_has_written(&s->tx) &&
                                 read->bound_schema == read_binding_digest_schema(s));
}
