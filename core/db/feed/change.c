/* SPDX-License-Identifier: MIT */
#include "core/db/feed/change.h"

#include <stdlib.h>

#include "core/base/arena.h"
#include "core/db/sql/packed.h"
#include "core/db/sql/tapped.h"
#include "core/db/sql/text.h"

/* Field numbers. */
enum { OP = 1, TABLE, NEW_ID, OLD_ID, COLUMNS, BEFORE, AFTER, SQL, LEGACY, KEYS, OWNER };

static size_t change_id_size(int64_t id)
{
    return id ? 1 + wire_varint_size(wire_zigzag(id)) : 0;
}

size_t change_size(const struct change *c)
{
    size_t size = 2 + change_id_size(c->new_id) + change_id_size(c->old_id);

    if (c->table) size += wire_bytes_size(strlen(c->table));
    if (c->owner) size += wire_bytes_size(strlen(c->owner));
    if (c->sql) size += wire_bytes_size(c->sql_len);
    if (c->legacy_alter_table) size += c->foreign_keys ? 4 : 2;
    for (size_t i = 0; i < c->n; i++) {
        size += wire_bytes_size(strlen(c->columns[i]));
        if (c->before) size += wire_bytes_size(packed_size(&c->before[i]));
        if (c->after) size += wire_bytes_size(packed_size(&c->after[i]));
    }
    return size;
}

/* The next three return the end of what they wrote, or NULL if p is NULL or the data does not
 * fit. They may write up to SLACK bytes of tags and numbers beyond end. */
enum { SLACK = 128, SHORT_NAME = 32 };

static uint8_t *change_put_text(uint8_t *p, const uint8_t *end, unsigned field,
                                const char *text, size_t len)
{
    if (!p || (ptrdiff_t)len > end - p) return NULL;
    return wire_put_bytes(p, WIRE_TAG(field, WIRE_BYTES), text, len);
}

static inline uint8_t *change_put_name(uint8_t *p, const uint8_t *end, unsigned field,
                                       const char *name)
{
    size_t len = 0;

    if (!p || p > end) return NULL;
    while (len < SHORT_NAME && (p[2 + len] = (uint8_t)name[len])) len++;
    if (len == SHORT_NAME) return change_put_text(p, end, field, name, strlen(name));
    return wire_put_number(p, WIRE_TAG(field, WIRE_BYTES), len) + len;
}

static uint8_t *change_put_values(uint8_t *p, const uint8_t *end, unsigned field,
                                  const struct db_value *v, size_t n)
{
    for (; p && n > 0; n--, v++) {
        size_t len = v->type == DB_TEXT || v->type == DB_BLOB ? v->u.s.n : 0;

        if ((ptrdiff_t)len > end - p) return NULL;
        p = packed_put(p, field, v);
    }
    return p;
}

size_t change_try_pack(uint8_t *out, size_t capacity, const struct change *c)
{
    const uint8_t *end = out + capacity - SLACK;
    uint8_t *p = wire_put_number(out, WIRE_TAG(OP, WIRE_VARINT), c->op);

    if (c->table) p = change_put_name(p, end, TABLE, c->table);
    if (!p) return 0;
    if (c->new_id)
        p = wire_put_number(p, WIRE_TAG(NEW_ID, WIRE_VARINT), wire_zigzag(c->new_id));
    if (c->old_id)
        p = wire_put_number(p, WIRE_TAG(OLD_ID, WIRE_VARINT), wire_zigzag(c->old_id));
    for (size_t i = 0; i < c->n; i++) p = change_put_name(p, end, COLUMNS, c->columns[i]);
    if (c->before) p = change_put_values(p, end, BEFORE, c->before, c->n);
    if (c->after) p = change_put_values(p, end, AFTER, c->after, c->n);
    if (c->sql) p = change_put_text(p, end, SQL, c->sql, c->sql_len);
    if (p && c->legacy_alter_table) {
        p = wire_put_number(p, WIRE_TAG(LEGACY, WIRE_VARINT), 1);
        if (c->foreign_keys) p = wire_put_number(p, WIRE_TAG(KEYS, WIRE_VARINT), 1);
    }
    if (c->owner) p = change_put_text(p, end, OWNER, c->owner, strlen(c->owner));
    return p ? (size_t)(p - out) : 0;
}

void change_pack(struct buf *out, const struct change *c, size_t size)
{
    buf_clear(out);
    uint8_t *p = buf_reserve(out, size + SLACK);

    if (!p) return;
    size_t packed = change_try_pack(p, size + SLACK, c);

    CHECK(packed == size);
    buf_advance(out, size);
}

/* --- what there is -------------------------------------------------------------------- */

static int change_prepare(struct db_conn *c, sqlite3_stmt **out, char *sql)
{
    int rc = sql ? sqlite3_prepare_v2(c->sqlite, sql, -1, out, NULL) : SQLITE_NOMEM;

    sqlite3_free(sql);
    return rc;
}

struct stored { /* the columns of a table */
    struct arena arena;
    const char **names;
    size_t n;
    sqlite3_str *list; /* of them, for a query */
    const char *id; /* a name of the row's id that no column has; "0" if there is none */
};

static int change_find_stored(struct db_conn *c, const char *table, struct stored *t)
{
    enum { NAME = 1, HIDDEN = 6, COMPUTED = 2, IDS = 3 };
    const char *ids[] = {"rowid", "_rowid_", "oid", "0"};
    sqlite3_stmt *s = NULL;
    int rc = change_prepare(c, &s, sqlite3_mprintf("PRAGMA main.table_xinfo(%Q)", table));

    t->names = arena_alloc(&t->arena, TAPPED_COLUMNS * sizeof *t->names);
    while (rc == SQLITE_OK && t->n < TAPPED_COLUMNS &&
           (rc = sqlite3_step(s)) == SQLITE_ROW) {
        const char *name = (const char *)sqlite3_column_text(s, NAME);

        name = name && t->names ? arena_strdup(&t->arena, name) : NULL;
        rc = name ? SQLITE_OK : SQLITE_NOMEM;
        for (int i = 0; name && i < IDS; i++)
            if (sqlite3_stricmp(name, ids[i]) == 0) ids[i] = NULL;
        if (!name || sqlite3_column_int(s, HIDDEN) == COMPUTED) continue;
        sqlite3_str_appendf(t->list, "%s\"%w\"", t->n > 0 ? "," : "", name);
        t->names[t->n++] = name;
    }
    sqlite3_finalize(s);
    for (int i = 0; !t->id; i++) t->id = ids[i];
    return rc == SQLITE_DONE || rc == SQLITE_OK ? sqlite3_str_errcode(t->list) : rc;
}

static int change_take_rows(struct db_conn *c, const char *table, const struct stored *t,
                            change_taker *take, void *arg)
{
    /* The ids are read beside the rows: a table may have as many columns as a query. */
    static const char all[] = "SELECT %s FROM main.\"%w\" NOT INDEXED";
    sqlite3_stmt *s = NULL, *ids = NULL;
    int rc = change_prepare(c, &ids, sqlite3_mprintf(all, t->id, table));

    if (rc == SQLITE_OK || rc == SQLITE_ERROR /* WITHOUT ROWID */)
        rc = change_prepare(c, &s,
                            sqlite3_mprintf(all, sqlite3_str_value(t->list), table));
    while (rc == SQLITE_OK && (rc = sqlite3_step(s)) == SQLITE_ROW &&
           (!ids || (rc = sqlite3_step(ids)) == SQLITE_ROW)) {
        const struct change row = {.op = CHANGE_INSERT,
                                   .table = table,
                                   .owner = tapped_owner(c->sqlite, table),
                                   .new_id = ids ? sqlite3_column_int64(ids, 0) : 0,
                                   .n = t->n,
                                   .columns = t->names,
                                   .after = dbconn_row(c, s, t->n)};

        rc = !row.after ? SQLITE_NOMEM : take(arg, &row) ? SQLITE_OK : SQLITE_ABORT;
    }
    sqlite3_finalize(ids);
    sqlite3_finalize(s);
    return rc == SQLITE_DONE ? SQLITE_OK : rc;
}

int change_rows(struct db_conn *c, const char *table, change_taker *take, void *arg)
{
    struct stored t = {.list = sqlite3_str_new(NULL)};
    int rc;

    arena_init(&t.arena, 0);
    rc = change_find_stored(c, table, &t);
    if (rc == SQLITE_OK && t.n > 0) rc = change_take_rows(c, table, &t, take, arg);
    sqlite3_free(sqlite3_str_finish(t.list));
    arena_fini(&t.arena);
    return rc;
}

int change_schema(struct db_conn *c, const char *condition, const char *name,
                  change_taker *take, void *arg)
{
    sqlite3_stmt *s = NULL;
    int rc = change_prepare(
        c, &s,
        sqlite3_mprintf("SELECT sql, name FROM main.sqlite_schema WHERE sql NOT NULL "
                        "AND name NOT GLOB 'sqlite_*' AND (%s) ORDER BY rowid",
                        condition));

    if (rc == SQLITE_OK && name) rc = sqlite3_bind_text(s, 1, name, -1, SQLITE_STATIC);
    while (rc == SQLITE_OK && (rc = sqlite3_step(s)) == SQLITE_ROW) {
        struct change ddl = {.op = CHANGE_DDL,
                             .sql = (const char *)sqlite3_column_text(s, 0)};
        const char *closing, *of = (const char *)sqlite3_column_text(s, 1);

        rc = SQLITE_OK;
        if (!name && of && tapped_owner(c->sqlite, of)) continue;
        /* SQLite takes the first statement only.  A copy would run the rest. */
        ddl.sql_len = ddl.sql ? sql_statement(ddl.sql, strlen(ddl.sql), &closing) : 0;
        rc = !ddl.sql ? SQLITE_NOMEM : take(arg, &ddl) ? SQLITE_OK : SQLITE_ABORT;
    }
    sqlite3_finalize(s);
    return rc == SQLITE_DONE ? SQLITE_OK : rc;
}
