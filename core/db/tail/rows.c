/* SPDX-License-Identifier: MIT */
#include "core/db/tail/rows.h"

#include <endian.h>
#include <stdlib.h>

#include "core/db/tail/grade.h"

const char ROWS_LIST[] = "SELECT name, rootpage||' '||sql FROM sqlite_schema WHERE "
                         "type='table' AND rootpage>0 "
                         "AND name NOT GLOB 'sqlite_stat*' "
                         "UNION ALL VALUES('" ROWS_SCHEMA "',''),('" ROWS_HEADER "','')";

static const struct {
    const char *name, *sql;
} NAMED[] = {
    {ROWS_SCHEMA, "SELECT type||' '||name, sql FROM sqlite_schema "
                  "WHERE name NOT GLOB 'sqlite_*' ORDER BY 1"},
    {ROWS_SEQUENCES, "SELECT ifnull(name,'')||'', seq FROM sqlite_sequence ORDER BY 1"},
    {ROWS_HEADER, "SELECT 'application_id', * FROM pragma_application_id "
                  "UNION ALL SELECT 'user_version', * FROM pragma_user_version"}};

enum part { PART_KEY, PART_ROWID, PART_COLUMN, PART_LAYOUT };

#define SUFFIXES                                                                         \
    "('_data','_idx','_segments','_segdir','_stat','_node','_parent','_rowid')"

/* The parts of table ?1, each with a name. A key also has its column and collation. A column also
 * has whether its default calls a function, and whether it is in a foreign key. */
static const char PARTS[] =
    "SELECT 0, name, cid, coll FROM pragma_index_xinfo(?1) WHERE key "
    "UNION ALL SELECT 1, column1, 0, 0 FROM (VALUES('_rowid_'),('rowid'),('oid')) "
    "WHERE column1 NOT IN (SELECT lower(name) FROM pragma_table_xinfo(?1)) "
    "UNION ALL SELECT 2, name, dflt_value GLOB '*(*' AND "
    "(dflt_value NOT GLOB '''*''' OR dflt_value GLOB '*||*'), "
    "name IN (SELECT \"from\" FROM pragma_foreign_key_list(?1)) "
    "FROM pragma_table_xinfo(?1) WHERE hidden<>2 "
    "UNION ALL SELECT 3, name, 0, 0 FROM sqlite_schema WHERE type='table' AND rootpage=0 "
    "AND substr(?1,1,length(name))=name AND substr(?1,length(name)+1) IN " SUFFIXES
    /* This does not depend on the row, and so spares other tables the scan. */
    " AND substr(?1,length(rtrim(?1,'abcdefghijklmnopqrstuvwxyz'))) IN " SUFFIXES;

static void rows_add_part(struct rows *r, sqlite3_stmt *s, sqlite3_str *list,
                          sqlite3_str *where)
{
    const enum part part = (enum part)sqlite3_column_int(s, 0);
    const unsigned char *name = sqlite3_column_text(s, 1);
    const int number = sqlite3_column_int(s, 2);

    r->is_layout |= part == PART_LAYOUT;
    if (part == PART_LAYOUT || (part == PART_ROWID && r->n_keys > 0)) return;
    sqlite3_str_appendf(list, "%s\"%w\"", sqlite3_str_length(list) ? "," : "", name);
    if (part == PART_COLUMN) {
        if (sqlite3_column_int(s, 3))
            r->child_keys |= grade_column_bit((int)r->generated.len);
        buf_append_u8(&r->generated, number != 0);
        return;
    }
    sqlite3_str_appendf(where, "%s\"%w\"=?", r->n_keys++ ? " AND " : "", name);
    if (part == PART_ROWID) return;
    sqlite3_str_appendf(where, " COLLATE \"%w\"", sqlite3_column_text(s, 3));
    buf_append(&r->key_columns, &number, sizeof number);
    r->order = ROWS_BY_PRIMARY_KEY;
}

static int rows_prepare(sqlite3_stmt **out, sqlite3 *db, sqlite3_str *list,
                        const char *table, const char *clause, const char *terms)
{
    char *sql = sqlite3_mprintf("SELECT %s FROM \"%w\" NOT INDEXED %s %s",
                                sqlite3_str_value(list), table, clause, terms);
    const int rc = sql ? sqlite3_prepare_v2(db, sql, -1, out, NULL) : SQLITE_NOMEM;

    sqlite3_free(sql);
    return rc;
}

static int rows_open_table(struct rows *r, sqlite3 *db, const char *name)
{
    sqlite3_str *list = sqlite3_str_new(db), *where = sqlite3_str_new(db);
    sqlite3_stmt *s = NULL;
    int rc = sqlite3_prepare_v2(db, PARTS, -1, &s, NULL);

    if (!rc) rc = sqlite3_bind_text(s, 1, name, -1, SQLITE_STATIC);
    while (!rc && sqlite3_step(s) == SQLITE_ROW) rows_add_part(r, s, list, where);
    if (!rc) rc = sqlite3_reset(s);
    sqlite3_finalize(s);
    if (buf_error(&r->generated) || buf_error(&r->key_columns)) rc = SQLITE_NOMEM;
    if (!rc)
        rc = rows_prepare(&r->find, db, list, name, "WHERE", sqlite3_str_value(where));
    if (!rc)
        rc = rows_prepare(&r->scan, db, list, name,
                          r->order == ROWS_BY_ROWID ? "ORDER BY 1" : "", "");
    sqlite3_free(sqlite3_str_finish(list));
    sqlite3_free(sqlite3_str_finish(where));
    return rc;
}

int rows_open(struct rows *r, sqlite3 *db, const char *name, const char *definition)
{
    *r = (struct rows){.definition = strdup(definition)};
    buf_init(&r->key_columns, 0);
    buf_init(&r->generated, 0);
    if (!r->definition) return SQLITE_NOMEM;
    for (size_t i = 0; i < sizeof NAMED / sizeof *NAMED; i++) {
        if (strcmp(name, NAMED[i].name) != 0) continue;
        r->order = ROWS_BY_NAME;
        r->n_keys = 1;
        return sqlite3_prepare_v2(db, NAMED[i].sql, -1, &r->scan, NULL);
    }
    return rows_open_table(r, db, name);
}

void rows_close(struct rows *r)
{
    sqlite3_finalize(r->scan);
    sqlite3_finalize(r->find);
    buf_fini(&r->key_columns);
    buf_fini(&r->generated);
    free(r->definition);
    *r = (struct rows){0};
}

static bool rows_same_bytes(const struct buf *a, const void *b, size_t len)
{
    return a->len == len && (len == 0 || memcmp(a->data, b, len) == 0);
}

bool rows_are_comparable(const struct rows *a, const struct rows *b)
{
    return a->scan && b->scan && a->generated.len == b->generated.len &&
           rows_same_bytes(&a->key_columns, b->key_columns.data, b->key_columns.len);
}

/* --- keys ------------------------------------------------------------------------------ */

static void rows_append(struct buf *key, int type, const void *data, int len)
{
    buf_append_u8(key, (uint8_t)type);
    buf_append(key, &len, sizeof len);
    if (data) buf_append(key, data, (size_t)len);
}

void rows_append_rowid(struct buf *key, int64_t rowid)
{
    const uint64_t ordered =
        htobe64((uint64_t)rowid); /* so adjacent rows have adjacent keys */

    rows_append(key, SQLITE_INTEGER, &ordered, sizeof ordered);
}

void rows_append_value(struct buf *key, sqlite3_value *value)
{
    const int type = sqlite3_value_type(value);

    if (type != SQLITE_INTEGER && type != SQLITE_FLOAT) {
        const int len = sqlite3_value_bytes(value);

        rows_append(key, type, sqlite3_value_blob(value), len);
        return;
    }
    const int64_t integer = sqlite3_value_int64(value);
    const double real = sqlite3_value_double(value);

    /* The pre-update hook can report a whole real as an integer. */
    if (type == SQLITE_INTEGER || (integer != INT64_MAX && real == (double)integer))
        rows_append_rowid(key, integer);
    else
        rows_append(key, type, &real, sizeof real);
}

void rows_read_key(const struct rows *r, sqlite3_stmt *row, struct buf *key)
{
    buf_clear(key);
    for (int i = 0; i < r->n_keys; i++)
        rows_append_value(key, sqlite3_column_value(row, i));
}

static int rows_bind(sqlite3_stmt *s, int at, int type, const void *data, int len)
{
    union {
        uint64_t integer;
        double real;
    } number;

    if (type == SQLITE_NULL) return sqlite3_bind_null(s, at);
    if (type == SQLITE_TEXT) return sqlite3_bind_text(s, at, data, len, SQLITE_TRANSIENT);
    if (type == SQLITE_BLOB) return sqlite3_bind_blob(s, at, data, len, SQLITE_TRANSIENT);
    memcpy(&number, data, sizeof number);
    return type == SQLITE_INTEGER
               ? sqlite3_bind_int64(s, at, (int64_t)be64toh(number.integer))
               : sqlite3_bind_double(s, at, number.real);
}

int rows_find(const struct rows *r, const uint8_t *key, size_t len)
{
    const uint8_t *next = key;
    struct buf found;
    int rc = SQLITE_OK;

    for (int i = 1, bytes; !rc && i <= r->n_keys; i++) {
        memcpy(&bytes, next + 1, sizeof bytes);
        rc = rows_bind(r->find, i, *next, next + ROWS_KEY_PREFIX_BYTES, bytes);
        next += ROWS_KEY_PREFIX_BYTES + bytes;
    }
    if (!rc) rc = sqlite3_step(r->find);
    if (rc != SQLITE_ROW || r->order == ROWS_BY_ROWID) return rc;
    buf_init(&found, 0);
    rows_read_key(r, r->find, &found);
    if (!rows_same_bytes(&found, key, len))
        rc = buf_error(&found) ? SQLITE_NOMEM : SQLITE_DONE;
    buf_fini(&found);
    return rc;
}
