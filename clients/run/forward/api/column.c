/* SPDX-License-Identifier: MIT */
/* sqlite3_column_*(). A value of the requested type is read in place; SQLite converts others. */
#include "clients/run/forward/api/api.h"

__attribute__((noinline)) static const struct value *
column_missing(const struct statement *t)
{
    static const struct value MISSING = {.type = SQLITE_NULL};

    API_ENTER(t->session);
    session_status(t->session, SQLITE_RANGE);
    return &MISSING;
}

static const struct value *column_find(const struct statement *t, int index)
{
    return index >= 0 && index < t->n_cells ? &t->row[index].value : column_missing(t);
}

static sqlite3_value *column_convert(struct statement *t, int index)
{
    API_ENTER(t->session);
    sqlite3_value *v = statement_value(t, index);

    return v ? v : REAL(column_value)(NULL, 0); /* a NULL value */
}

#define COLUMN(result, name, is_direct, direct)                                          \
    result sqlite3_column_##name(sqlite3_stmt *handle, int index)                        \
    {                                                                                    \
        struct statement *t = api_find(handle);                                          \
        if (!t) return REAL(column_##name)(handle, index);                               \
        const struct value *v = column_find(t, index);                                   \
        return (is_direct) ? (result)(direct)                                            \
                           : sqlite3_value_##name(column_convert(t, index));             \
    }
COLUMN(int, type, true, v->type)
COLUMN(int, int, v->type == SQLITE_INTEGER, v->integer)
COLUMN(sqlite3_int64, int64, v->type == SQLITE_INTEGER, v->integer)
COLUMN(double, double, v->type == SQLITE_FLOAT, v->real)
COLUMN(int, bytes, value_has_bytes(*v), v->len)
COLUMN(const unsigned char *, text, value_has_bytes(*v), v->data)
COLUMN(const void *, blob, value_has_bytes(*v), v->len ? v->data : NULL)
COLUMN(int, bytes16, v->type == SQLITE_NULL, 0)
COLUMN(const void *, text16, v->type == SQLITE_NULL, NULL)

sqlite3_value *sqlite3_column_value(sqlite3_stmt *handle, int index)
{
    struct statement *t = api_find(handle);

    return t ? column_convert(t, index) : REAL(column_value)(handle, index);
}

int sqlite3_data_count(sqlite3_stmt *handle)
{
    struct statement *t = api_find(handle);

    return t ? t->n_cells : REAL(data_count)(handle);
}

static sqlite3_stmt *column_metadata_source(sqlite3_stmt *handle)
{
    struct statement *t = api_find(handle);

    return t && !t->executing ? t->current : handle;
}

int sqlite3_column_count(sqlite3_stmt *handle)
{
    return REAL(column_count)(column_metadata_source(handle));
}

#define METADATA(name)                                                                   \
    const char *sqlite3_column_##name(sqlite3_stmt *handle, int index)                   \
    {                                                                                    \
        return REAL(column_##name)(column_metadata_source(handle), index);               \
    }                                                                                    \
    const void *sqlite3_column_##name##16(sqlite3_stmt * handle, int index)              \
    {                                                                                    \
        return REAL(column_##name##16)(column_metadata_source(handle), index);           \
    }
METADATA(name)
METADATA(decltype)
METADATA(database_name)
METADATA(table_name)
METADATA(origin_name)
