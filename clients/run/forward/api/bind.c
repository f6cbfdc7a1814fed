/* SPDX-License-Identifier: MIT */
/* sqlite3_bind_*(). */
#include "clients/run/forward/api/api.h"

static int bind_value(struct statement *t, int index, struct value v)
{
    API_ENTER(t->session);
    return statement_bind(t, index, v);
}

/* SQLite too converts it at once. */
static int bind_text16(struct statement *t, int index, const void *data, int64_t len,
                       sqlite3_destructor_type destroy, int encoding)
{
    sqlite3_value *text = session_make_text16(t->session, data, len, encoding);
    int code = text ? statement_bind(t, index, value_from_sqlite(text))
                    : session_status(t->session, SQLITE_NOMEM);

    sqlite3_value_free(text);
    if (destroy == SQLITE_STATIC || destroy == SQLITE_TRANSIENT) return code;
    if (code) {
        destroy((void *)data);
        return code;
    }
    /* The application may use the buffer until SQLite would have destroyed it. */
    return len < 0 ? REAL(bind_text16)(t->handle, index, data, -1, destroy)
                   : REAL(bind_text64)(t->handle, index, data, (uint64_t)len, destroy,
                                       (unsigned char)encoding);
}

/* An encoding of 0 means a BLOB. */
static int bind_bytes(struct statement *t, int index, const void *data, int64_t len,
                      sqlite3_destructor_type destroy, int encoding)
{
    API_ENTER(t->session);
    if (!data) return statement_bind(t, index, VALUE_NULL);
    if (encoding > SQLITE_UTF8)
        return bind_text16(t, index, data, len, destroy, encoding);
    struct value v = VALUE_BYTES(encoding ? SQLITE_TEXT : SQLITE_BLOB, data,
                                 len < 0 ? strlen(data) : (uint64_t)len);

    return destroy == SQLITE_TRANSIENT ? statement_bind(t, index, v)
                                       : statement_bind_in_place(t, index, v, destroy);
}

#define BIND(name, type, value)                                                          \
    int sqlite3_bind_##name(sqlite3_stmt *handle, int index, type v)                     \
    {                                                                                    \
        struct statement *t = API_STATEMENT(handle);                                     \
        return t ? bind_value(t, index, value) : REAL(bind_##name)(handle, index, v);    \
    }
BIND(int, int, VALUE_INTEGER(v))
BIND(int64, sqlite3_int64, VALUE_INTEGER(v))
BIND(double, double, VALUE_REAL(v))
BIND(zeroblob, int, VALUE_BYTES(SQLITE_BLOB, NULL, v < 0 ? 0 : v))
BIND(zeroblob64, sqlite3_uint64, VALUE_BYTES(SQLITE_BLOB, NULL, v))
BIND(value, const sqlite3_value *, value_from_sqlite((sqlite3_value *)v))

#define BIND_BYTES(name, type, len_type, encoding)                                       \
    int sqlite3_bind_##name(sqlite3_stmt *handle, int index, const type *data,           \
                            len_type len, sqlite3_destructor_type destroy)               \
    {                                                                                    \
        struct statement *t = API_STATEMENT(handle);                                     \
        return t ? bind_bytes(t, index, data, (int64_t)len, destroy, encoding)           \
                 : REAL(bind_##name)(handle, index, data, len, destroy);                 \
    }
BIND_BYTES(blob, void, int, 0)
BIND_BYTES(blob64, void, sqlite3_uint64, 0)
BIND_BYTES(text, char, int, SQLITE_UTF8)
BIND_BYTES(text16, void, int, SQLITE_UTF16)

int sqlite3_bind_text64(sqlite3_stmt *handle, int index, const char *data,
                        sqlite3_uint64 len, sqlite3_destructor_type destroy,
                        unsigned char encoding)
{
    struct statement *t = API_STATEMENT(handle);

    return t ? bind_bytes(t, index, data, (int64_t)len, destroy, encoding)
             : REAL(bind_text64)(handle, index, data, len, destroy, encoding);
}

int sqlite3_bind_null(sqlite3_stmt *handle, int index)
{
    struct statement *t = API_STATEMENT(handle);

    return t ? bind_value(t, index, VALUE_NULL) : REAL(bind_null)(handle, index);
}

int sqlite3_bind_pointer(sqlite3_stmt *handle, int index, void *pointer, const char *type,
                         sqlite3_destructor_type destroy)
{
    struct statement *t = API_STATEMENT(handle);
    int code = t ? bind_value(t, index, VALUE_NULL) : SQLITE_OK;

    if (code && destroy) destroy(pointer);
    if (code) return code;
    if (t) t->has_pointer = true;
    return REAL(bind_pointer)(handle, index, pointer, type, destroy);
}

int sqlite3_clear_bindings(sqlite3_stmt *handle)
{
    struct statement *t = api_find(handle);

    if (!t) return REAL(clear_bindings)(handle);
    API_ENTER(t->session);
    statement_clear_bindings(t);
    return REAL(clear_bindings)(handle);
}
