/* SPDX-License-Identifier: MIT */
#include "clients/run/session/database_list.h"

#include <stdlib.h>

enum { COLUMN_SEQ, COLUMN_NAME };

struct database_list {
    sqlite3_vtab base;
    struct session *s;
};

struct database_cursor {
    sqlite3_vtab_cursor base;
    struct session *s;
    int seq;
};

static int database_list_connect(sqlite3 *db, void *session, int argc,
                                 const char *const *argv, sqlite3_vtab **out,
                                 char **error)
{
    int code = sqlite3_declare_vtab(db, "CREATE TABLE x(seq, name, file)");

    (void)argc, (void)argv, (void)error;
    if (code) return code;
    struct database_list *list = calloc(1, sizeof *list);

    if (!list) return SQLITE_NOMEM;
    list->s = session;
    *out = &list->base;
    return SQLITE_OK;
}

static int database_list_plan(sqlite3_vtab *table, sqlite3_index_info *info)
{
    (void)table;
    info->estimatedCost = 1;
    return SQLITE_OK;
}

static int database_list_disconnect(sqlite3_vtab *table)
{
    free(table);
    return SQLITE_OK;
}

static int database_list_open(sqlite3_vtab *table, sqlite3_vtab_cursor **out)
{
    struct database_cursor *c = calloc(1, sizeof *c);

    if (!c) return SQLITE_NOMEM;
    c->s = ((struct database_list *)table)->s;
    *out = &c->base;
    return SQLITE_OK;
}

static int database_list_close(sqlite3_vtab_cursor *cursor)
{
    free(cursor);
    return SQLITE_OK;
}

static int database_list_rewind(sqlite3_vtab_cursor *cursor, int index, const char *name,
                                int argc, sqlite3_value **argv)
{
    (void)index, (void)name, (void)argc, (void)argv;
    ((struct database_cursor *)cursor)->seq = 0;
    return SQLITE_OK;
}

static int database_list_next(sqlite3_vtab_cursor *cursor)
{
    struct database_cursor *c = (struct database_cursor *)cursor;

    if (++c->seq == 1 && !c->s->remote.has_temp) c->seq++;
    return SQLITE_OK;
}

static int database_list_is_done(sqlite3_vtab_cursor *cursor)
{
    struct database_cursor *c = (struct database_cursor *)cursor;

    return !sqlite3_db_name(c->s->db, c->seq);
}

static int database_list_column(sqlite3_vtab_cursor *cursor, sqlite3_context *out,
                                int column)
{
    struct database_cursor *c = (struct database_cursor *)cursor;
    const char *name = sqlite3_db_name(c->s->db, c->seq);
    const char *file = c->seq ? REAL(db_filename)(c->s->db, name) : c->s->filename;

    if (column == COLUMN_SEQ)
        sqlite3_result_int(out, c->seq);
    else
        sqlite3_result_text(out, column == COLUMN_NAME ? name : file, -1,
                            SQLITE_TRANSIENT);
    return SQLITE_OK;
}

static int database_list_rowid(sqlite3_vtab_cursor *cursor, sqlite3_int64 *out)
{
    *out = ((struct database_cursor *)cursor)->seq + 1;
    return SQLITE_OK;
}

int database_list_register(struct session *s)
{
    static const sqlite3_module MODULE = {
        .xConnect = database_list_connect,
        .xBestIndex = database_list_plan,
        .xDisconnect = database_list_disconnect,
        .xOpen = database_list_open,
        .xClose = database_list_close,
        .xFilter = database_list_rewind,
        .xNext = database_list_next,
        .xEof = database_list_is_done,
        .xColumn = database_list_column,
        .xRowid = database_list_rowid,
    };

    return REAL(create_module)(s->db, "pragma_database_list", &MODULE, s);
}
