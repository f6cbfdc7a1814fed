/* SPDX-License-Identifier: MIT */
/* A virtual table that checks its document, then reads the original on the plain connection. */
#include <stdio.h>
#include <stdlib.h>

#include "core/db/tail/v7.h"

enum { COLUMN_VALUE = 1, COLUMN_JSON = 8, COLUMN_ROOT, COLUMN_ROWID, COLUMN_IS_NESTED };

struct json_table {
    sqlite3_vtab base;
    struct calls *calls;
    char name[sizeof "json_each"];
};

struct json_cursor {
    sqlite3_vtab_cursor base;
    sqlite3_stmt *rows;
};

static int v7_connect(sqlite3 *db, void *calls, int argc, const char *const *argv,
                      sqlite3_vtab **out, char **error)
{
    int rc =
        sqlite3_declare_vtab(db, "CREATE TABLE x(key, value, type, atom, id, parent, "
                                 "fullkey, path, json HIDDEN, root HIDDEN)");
    struct json_table *t = rc ? NULL : calloc(1, sizeof *t);

    (void)argc, (void)error;
    if (!t) return SQLITE_NOMEM;
    t->calls = calls;
    snprintf(t->name, sizeof t->name, "%s", argv[0]);
    *out = &t->base;
    return SQLITE_OK;
}

static int v7_disconnect(sqlite3_vtab *table)
{
    free(table);
    return SQLITE_OK;
}

static int v7_plan(sqlite3_vtab *table, sqlite3_index_info *plan)
{
    (void)table;
    for (int column = COLUMN_JSON; column <= COLUMN_ROOT; column++) {
        int found = -1;

        for (int i = 0; i < plan->nConstraint; i++) {
            const struct sqlite3_index_constraint *c = &plan->aConstraint[i];

            if (c->iColumn == column && c->op == SQLITE_INDEX_CONSTRAINT_EQ &&
                (c->usable || found < 0))
                found = i;
        }
        if (found < 0) break;
        if (!plan->aConstraint[found].usable) return SQLITE_CONSTRAINT;
        plan->aConstraintUsage[found].argvIndex = column - COLUMN_JSON + 1;
        plan->aConstraintUsage[found].omit = 1;
        plan->estimatedCost = 1;
    }
    return SQLITE_OK;
}

static int v7_open(sqlite3_vtab *table, sqlite3_vtab_cursor **out)
{
    const struct json_table *t = (struct json_table *)table;
    struct json_cursor *c = calloc(1, sizeof *c);
    char sql[128];

    snprintf(sql, sizeof sql,
             "SELECT *, ?1, ?2, rowid, type IN ('array','object') FROM %s(?1,?2)",
             t->name);
    int rc =
        c ? sqlite3_prepare_v2(t->calls->plain, sql, -1, &c->rows, NULL) : SQLITE_NOMEM;

    if (rc)
        free(c);
    else
        *out = &c->base;
    return rc;
}

static sqlite3_stmt *v7_rows(sqlite3_vtab_cursor *cursor)
{
    return ((struct json_cursor *)cursor)->rows;
}

static int v7_close(sqlite3_vtab_cursor *cursor)
{
    sqlite3_finalize(v7_rows(cursor));
    free(cursor);
    return SQLITE_OK;
}

static int v7_next(sqlite3_vtab_cursor *cursor)
{
    int rc = sqlite3_step(v7_rows(cursor));

    if (rc == SQLITE_ROW || rc == SQLITE_DONE) return SQLITE_OK;
    cursor->pVtab->zErrMsg =
        sqlite3_mprintf("%s", sqlite3_errmsg(sqlite3_db_handle(v7_rows(cursor))));
    return rc;
}

static int v7_filter(sqlite3_vtab_cursor *cursor, int plan, const char *plan_text,
                     int argc, sqlite3_value **argv)
{
    const struct json_table *t = (struct json_table *)cursor->pVtab;
    sqlite3_stmt *rows = v7_rows(cursor);

    (void)plan, (void)plan_text;
    calls_begin(t->calls, t->name, argc, argv);
    sqlite3_reset(rows);
    int rc = sqlite3_bind_text(rows, 2, "$", -1, SQLITE_STATIC);

    for (int i = 0; !rc && i < argc; i++) rc = sqlite3_bind_value(rows, i + 1, argv[i]);
    return rc ? rc : v7_next(cursor);
}

static int v7_is_done(sqlite3_vtab_cursor *cursor)
{
    return sqlite3_data_count(v7_rows(cursor)) == 0;
}

static int v7_get_column(sqlite3_vtab_cursor *cursor, sqlite3_context *ctx, int column)
{
    sqlite3_result_value(ctx, sqlite3_column_value(v7_rows(cursor), column));
    if (column == COLUMN_VALUE && sqlite3_column_int(v7_rows(cursor), COLUMN_IS_NESTED))
        sqlite3_result_subtype(ctx, CALLS_JSON_SUBTYPE);
    return SQLITE_OK;
}

static int v7_get_rowid(sqlite3_vtab_cursor *cursor, sqlite3_int64 *rowid)
{
    *rowid = sqlite3_column_int64(v7_rows(cursor), COLUMN_ROWID);
    return SQLITE_OK;
}

int v7_wrap_json_tables(struct calls *c, sqlite3 *db)
{
    static const sqlite3_module module = {.xConnect = v7_connect,
                                          .xBestIndex = v7_plan,
                                          .xDisconnect = v7_disconnect,
                                          .xOpen = v7_open,
                                          .xClose = v7_close,
                                          .xFilter = v7_filter,
                                          .xNext = v7_next,
                                          .xEof = v7_is_done,
                                          .xColumn = v7_get_column,
                                          .xRowid = v7_get_rowid};
    int rc = sqlite3_create_module(db, "json_each", &module, c);

    return rc ? rc : sqlite3_create_module(db, "json_tree", &module, c);
}
