/* SPDX-License-Identifier: MIT */
#include "clients/run/forward/session/pragma_tables.h"

#include <stdlib.h>

enum { COLUMN_SEQ, COLUMN_NAME };

static const char DATA_VERSION[] = "pragma_data_version";

struct pragma_table {
    sqlite3_vtab base;
    struct session *s;
};

struct pragma_cursor {
    sqlite3_vtab_cursor base;
    struct session *s;
    int seq;
};

static int pragma_tables_connect(sqlite3 *db, void *session, int argc,
                                 const char *const *argv, sqlite3_vtab **out,
                                 char **error)
{
    int code = sqlite3_declare_vtab(db, strcmp(argv[0], DATA_VERSION) == 0
                                            ? "CREATE TABLE x(data_version)"
                                            : "CREATE TABLE x(seq, name, file)");

    (void)argc, (void)error;
    if (code) return code;
    struct pragma_table *list = calloc(1, sizeof *list);

    if (!list) return SQLITE_NOMEM;
    list->s = session;
    *out = &list->base;
    return SQLITE_OK;
}

static int pragma_tables_plan(sqlite3_vtab *table, sqlite3_index_info *info)
{
    (void)table;
    info->estimatedCost = 1;
    return SQLITE_OK;
}

static int pragma_tables_disconnect(sqlite3_vtab *table)
{
    free(table);
    return SQLITE_OK;
}

static int pragma_tables_open(sqlite3_vtab *table, sqlite3_vtab_cursor **out)
{
    struct pragma_cursor *c = calloc(1, sizeof *c);

    if (!c) return SQLITE_NOMEM;
    c->s = ((struct pragma_table *)table)->s;
    *out = &c->base;
    return SQLITE_OK;
}

static int pragma_tables_close(sqlite3_vtab_cursor *cursor)
{
    free(cursor);
    return SQLITE_OK;
}

static int pragma_tables_rewind(sqlite3_vtab_cursor *cursor, int index, const char *name,
                                int argc, sqlite3_value **argv)
{
    (void)index, (void)name, (void)argc, (void)argv;
    ((struct pragma_cursor *)cursor)->seq = 0;
    return SQLITE_OK;
}

static int pragma_tables_next(sqlite3_vtab_cursor *cursor)
{
    struct pragma_cursor *c = (struct pragma_cursor *)cursor;

    if (++c->seq == 1 && !c->s->remote.has_temp) c->seq++;
    return SQLITE_OK;
}

static int pragma_tables_after_databases(sqlite3_vtab_cursor *cursor)
{
    struct pragma_cursor *c = (struct pragma_cursor *)cursor;

    return !sqlite3_db_name(c->s->db, c->seq);
}

static int pragma_tables_read_database(sqlite3_vtab_cursor *cursor, sqlite3_context *out,
                                       int column)
{
    struct pragma_cursor *c = (struct pragma_cursor *)cursor;
    const char *name = sqlite3_db_name(c->s->db, c->seq);
    const char *file = c->seq ? REAL(db_filename)(c->s->db, name) : c->s->filename;

    if (column == COLUMN_SEQ)
        sqlite3_result_int(out, c->seq);
    else
        sqlite3_result_text(out, column == COLUMN_NAME ? name : file, -1,
                            SQLITE_TRANSIENT);
    return SQLITE_OK;
}

static int pragma_tables_rowid(sqlite3_vtab_cursor *cursor, sqlite3_int64 *out)
{
    *out = ((struct pragma_cursor *)cursor)->seq + 1;
    return SQLITE_OK;
}

static int pragma_tables_after_version(sqlite3_vtab_cursor *cursor)
{
    return ((struct pragma_cursor *)cursor)->seq > 0;
}

static int pragma_tables_read_version(sqlite3_vtab_cursor *cursor, sqlite3_context *out,
                                      int column)
{
    (void)column;
    sqlite3_result_int64(out, ((struct pragma_cursor *)cursor)->s->data_version);
    return SQLITE_OK;
}

#define MODULE(is_done, read)                                                            \
    {.xConnect = pragma_tables_connect,                                                  \
     .xBestIndex = pragma_tables_plan,                                                   \
     .xDisconnect = pragma_tables_disconnect,                                            \
     .xOpen = pragma_tables_open,                                                        \
     .xClose = pragma_tables_close,                                                      \
     .xFilter = pragma_tables_rewind,                                                    \
     .xNext = pragma_tables_next,                                                        \
     .xRowid = pragma_tables_rowid,                                                      \
     .xEof = (is_done),                                                                  \
     .xColumn = (read)}

int pragma_tables_register(struct session *s)
{
    static const sqlite3_module DATABASES =
        MODULE(pragma_tables_after_databases, pragma_tables_read_database);
    static const sqlite3_module VERSION =
        MODULE(pragma_tables_after_version, pragma_tables_read_version);
    int code = REAL(create_module)(s->db, "pragma_database_list", &DATABASES, s);

    return code ? code : REAL(create_module)(s->db, DATA_VERSION, &VERSION, s);
}
