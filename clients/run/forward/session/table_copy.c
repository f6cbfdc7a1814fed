/* SPDX-License-Identifier: MIT */
#include "clients/run/forward/session/table_copy.h"

#include <stdlib.h>

#include "clients/run/forward/session/mirror.h"
#include "clients/run/forward/session/plan.h"

enum { HIDDEN_VIRTUAL = 2 }; /* in PRAGMA table_xinfo */

static void table_copy_add_column(struct table_copy *copy, const char *name)
{
    const char *separator = copy->width++ ? "," : "";

    buf_printf(&copy->columns, "%s%s", separator, name);
    buf_printf(&copy->marks, "%s?", separator);
}

static int table_copy_init(struct table_copy *copy, struct session *s, const char *schema,
                           const char *name)
{
    struct spool columns = {0};

    *copy = (struct table_copy){.s = s, .schema = schema, .name = name};
    int code = mirror_exists(
        s, &copy->has_rowid,
        "SELECT 1 FROM pragma_table_list(%Q) WHERE schema = %Q AND NOT wr", name, schema);

    if (!code)
        code = mirror_query(
            s, &columns,
            "SELECT printf('\"%%w\"', name), hidden FROM pragma_table_xinfo(%Q, %Q)",
            name, schema);
    if (copy->has_rowid) table_copy_add_column(copy, "_rowid_");
    while (!code && spool_next_row(&columns)) {
        const char *column = spool_take(&columns).data;
        int64_t hidden = spool_take(&columns).integer;

        if (!sqlite3_stricmp(column, "\"_rowid_\""))
            code = session_refuse(s, "local execution with a column named _rowid_");
        if (!hidden) table_copy_add_column(copy, column);
        buf_append_u8(&copy->is_ordinary, !hidden);
        copy->has_virtual_columns |= hidden == HIDDEN_VIRTUAL;
    }
    spool_clear(&columns);
    buf_append_u8(&copy->columns, 0);
    buf_append_u8(&copy->marks, 0);
    if (copy->columns.error || copy->marks.error || copy->is_ordinary.error)
        return session_status(s, SQLITE_NOMEM);
    return code;
}

void table_copy_fini(struct table_copy *copy)
{
    REAL(preupdate_hook)(copy->s->db, NULL, NULL);
    buf_fini(&copy->columns);
    buf_fini(&copy->marks);
    buf_fini(&copy->is_ordinary);
    spool_clear(&copy->changes);
}

static int table_copy_insert(struct table_copy *copy, struct spool *rows)
{
    sqlite3_stmt *insert;
    int code =
        mirror_prepare(copy->s, &insert, "INSERT OR ABORT INTO %s.\"%w\"(%s) VALUES(%s)",
                       copy->schema, copy->name, copy->columns.data, copy->marks.data);

    while (!code && spool_next_row(rows)) {
        for (int i = 1; !code && i <= rows->width; i++)
            code = value_bind(insert, i, spool_take(rows));
        if (!code && REAL(step)(insert)) code = REAL(reset)(insert);
    }
    code = session_check(copy->s, code ? code : rows->error);
    REAL(finalize)(insert);
    return code;
}

int table_copy_fetch(struct session *s, const char *schema, const char *name,
                     uint64_t *budget_bytes)
{
    struct table_copy copy;
    struct spool rows = {.limit_bytes = *budget_bytes ? *budget_bytes : 1};
    int code = table_copy_init(&copy, s, schema, name);
    char *sql = code ? NULL
                     : sqlite3_mprintf("SELECT %s FROM %s.\"%w\"", copy.columns.data,
                                       schema, name);

    if (!code)
        code = transaction_run(
            s, &(struct query){
                   .sql = sql, .rows = &rows, .may_be_local = !strcmp(schema, "main")});
    if (!code) code = table_copy_insert(&copy, &rows);
    if (!code) *budget_bytes -= rows.bytes;
    sqlite3_free(sql);
    spool_clear(&rows);
    table_copy_fini(&copy);
    return code;
}

static void table_copy_on_change(void *context, sqlite3 *db, int operation,
                                 const char *schema, const char *name,
                                 sqlite3_int64 old_rowid, sqlite3_int64 new_rowid)
{
    struct table_copy *copy = context;

    if (sqlite3_stricmp(schema, copy->schema) || sqlite3_stricmp(name, copy->name))
        return;
    spool_append(&copy->changes, VALUE_INTEGER(operation));
    spool_append(&copy->changes, VALUE_INTEGER(new_rowid));
    for (int i = 0; i < (int)copy->is_ordinary.len; i++) {
        sqlite3_value *v = NULL;

        if (!copy->is_ordinary.data[i]) continue;
        if (operation != SQLITE_DELETE && sqlite3_preupdate_new(db, i, &v))
            copy->changes.error = SQLITE_NOMEM;
        spool_append(&copy->changes, v ? value_from_sqlite(v) : VALUE_NULL);
    }
    spool_append(&copy->changes, VALUE_INTEGER(old_rowid));
}

int table_copy_watch(struct table_copy *copy, struct session *s, const char *schema,
                     const char *name)
{
    if (table_copy_init(copy, s, schema, name)) return s->code;
    /* The pre-update hook omits system tables, and misnumbers the others' columns. */
    if (!copy->has_rowid || copy->has_virtual_columns ||
        !sqlite3_strnicmp(name, "sqlite_", 7))
        return session_refuse(s, "local execution of a write to a system table, a "
                                 "WITHOUT ROWID table or one with virtual columns");
    /* The cluster would use its own functions for constraints, indexes and stored columns. */
    char *insert = sqlite3_mprintf("INSERT INTO %s.\"%w\"(%s) VALUES(%s)", schema, name,
                                   copy->columns.data, copy->marks.data);
    int code = plan_check_schema(s, insert);

    sqlite3_free(insert);
    if (code) return code;
    copy->changes.width = copy->width + 2;
    REAL(preupdate_hook)(s->db, table_copy_on_change, copy);
    return SQLITE_OK;
}

static int table_copy_send_row(struct table_copy *copy, struct value *values)
{
    int64_t operation = spool_take(&copy->changes).integer;
    struct query query = {
        .parameters = values, .n_parameters = copy->width, .writes = true};
    char *sql;

    for (int i = 0; i <= copy->width; i++) values[i] = spool_take(&copy->changes);
    if (operation == SQLITE_INSERT) {
        sql =
            sqlite3_mprintf("INSERT OR ABORT INTO %s.\"%w\"(%s) VALUES(%s)", copy->schema,
                            copy->name, copy->columns.data, copy->marks.data);
    } else if (operation == SQLITE_UPDATE) {
        sql = sqlite3_mprintf(
            "UPDATE OR ABORT %s.\"%w\" SET (%s) = (%s) WHERE _rowid_ = ?", copy->schema,
            copy->name, copy->columns.data, copy->marks.data);
        query.n_parameters++;
    } else {
        sql = sqlite3_mprintf("DELETE FROM %s.\"%w\" WHERE _rowid_ = ?", copy->schema,
                              copy->name);
        query.parameters += copy->width;
        query.n_parameters = 1;
    }
    query.sql = sql;
    int code = transaction_run(copy->s, &query);

    sqlite3_free(sql);
    if (!code && operation == SQLITE_DELETE &&
        !query.effect.changes) { /* a cascade came first */
        copy->s->counters.changes--;
        copy->s->counters.total_changes--;
    }
    /* A self-referencing ON UPDATE action may have changed rows that are still to be sent. */
    if (!code && operation == SQLITE_UPDATE && query.effect.total_changes > 1) {
        bool cascades;

        code = mirror_exists(copy->s, &cascades,
                             "SELECT 1 FROM pragma_foreign_key_list(%Q, %Q) WHERE "
                             "on_update NOT IN ('NO ACTION', 'RESTRICT')",
                             copy->name, copy->schema);
        if (cascades)
            code = session_refuse(
                copy->s,
                "local execution of an update that may cascade to its own table");
    }
    if (!code)
        copy->s->counters.total_changes +=
            query.effect.total_changes - query.effect.changes;
    return code;
}

int table_copy_send(struct table_copy *copy)
{
    struct value *values = calloc((size_t)copy->width + 1, sizeof *values);
    int code = SQLITE_OK;

    if (!values) return session_status(copy->s, SQLITE_NOMEM);
    while (!code && spool_next_row(&copy->changes))
        code = table_copy_send_row(copy, values);
    free(values);
    return code ? code : session_status(copy->s, copy->changes.error);
}

int table_copy_upload(struct session *s, const char *schema, const char *name)
{
    struct table_copy copy;
    int code = table_copy_init(&copy, s, schema, name);

    if (!code)
        code = mirror_query(s, &copy.changes, "SELECT %d, %s, 0 FROM %s.\"%w\"",
                            SQLITE_INSERT, copy.columns.data, schema, name);
    if (!code) code = table_copy_send(&copy);
    table_copy_fini(&copy);
    return code;
}
