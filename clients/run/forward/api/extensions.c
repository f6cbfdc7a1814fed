/* SPDX-License-Identifier: MIT */
/* Functions, collations and modules: registered with the mirror, and noted for planning. */
#include <stdlib.h>

#include "clients/run/forward/api/api.h"

#define CODE(...) ((struct extension_code){__VA_ARGS__})

static enum extension_kind extensions_function_kind(int flags, step_callback scalar)
{
    if (!scalar || flags & SQLITE_SUBTYPE) return EXTENSION_FUNCTION;
    return flags & SQLITE_DETERMINISTIC ? EXTENSION_SCALAR : EXTENSION_VOLATILE;
}

/* code is the result of the registration. s may be NULL. */
__attribute__((noinline)) static int extensions_note(struct session *s, int code,
                                                     enum extension_kind kind,
                                                     const char *name, int arguments,
                                                     struct extension_code how)
{
    struct extension *e;

    if (!s) return code;
    API_ENTER(s);
    if (session_check(s, code)) return code;
    for (e = s->extensions; e; e = e->next) {
        bool same_kind = e->kind == kind ||
                         (e->kind <= EXTENSION_FUNCTION && kind <= EXTENSION_FUNCTION);

        if (same_kind && e->arguments == arguments && !sqlite3_stricmp(e->name, name))
            break;
    }
    if (!e) {
        if (!(e = malloc(sizeof *e + strlen(name) + 1)))
            return session_status(s, SQLITE_NOMEM);
        memcpy(e->name, name, strlen(name) + 1);
        e->arguments = arguments;
        e->next = s->extensions;
        s->extensions = e;
    }
    e->kind = kind;
    e->code = how;
    s->replica.is_outdated = true;
    s->generation++;
    return SQLITE_OK;
}

static int extensions_note16(struct session *s, int code, enum extension_kind kind,
                             const void *name, int arguments, struct extension_code how)
{
    if (!s) return code;
    API_ENTER(s);
    sqlite3_value *text = session_make_text16(s, name, -1, SQLITE_UTF16);

    if (!text) return session_status(s, SQLITE_NOMEM);
    code = extensions_note(s, code, kind, value_from_sqlite(text).data, arguments, how);
    sqlite3_value_free(text);
    return code;
}

int sqlite3_create_function(sqlite3 *db, const char *name, int n, int flags,
                            void *context, step_callback scalar, step_callback step,
                            final_callback final)
{
    int code = REAL(create_function)(db, name, n, flags, context, scalar, step, final);

    return extensions_note(API_SESSION(db), code, extensions_function_kind(flags, scalar),
                           name, n, CODE(flags, context, scalar, step, .final = final));
}

int sqlite3_create_function16(sqlite3 *db, const void *name, int n, int flags,
                              void *context, step_callback scalar, step_callback step,
                              final_callback final)
{
    int code = REAL(create_function16)(db, name, n, flags, context, scalar, step, final);

    return extensions_note16(API_SESSION(db), code,
                             extensions_function_kind(flags, scalar), name, n,
                             CODE(flags, context, scalar, step, .final = final));
}

int sqlite3_create_function_v2(sqlite3 *db, const char *name, int n, int flags,
                               void *context, step_callback scalar, step_callback step,
                               final_callback final, sqlite3_destructor_type destroy)
{
    int code = REAL(create_function_v2)(db, name, n, flags, context, scalar, step, final,
                                        destroy);

    return extensions_note(API_SESSION(db), code, extensions_function_kind(flags, scalar),
                           name, n, CODE(flags, context, scalar, step, .final = final));
}

int sqlite3_create_window_function(sqlite3 *db, const char *name, int n, int flags,
                                   void *context, step_callback step,
                                   final_callback final, final_callback value,
                                   step_callback inverse, sqlite3_destructor_type destroy)
{
    int code = REAL(create_window_function)(db, name, n, flags, context, step, final,
                                            value, inverse, destroy);

    return extensions_note(API_SESSION(db), code, EXTENSION_FUNCTION, name, n,
                           CODE(flags, context, .step = step, .inverse = inverse,
                                .final = final, .value = value));
}

int sqlite3_create_collation(sqlite3 *db, const char *name, int encoding, void *context,
                             compare_callback compare)
{
    return sqlite3_create_collation_v2(db, name, encoding, context, compare, NULL);
}

int sqlite3_create_collation16(sqlite3 *db, const void *name, int encoding, void *context,
                               compare_callback compare)
{
    int code = REAL(create_collation16)(db, name, encoding, context, compare);

    return extensions_note16(api_find(db), code, EXTENSION_COLLATION, name, 0,
                             CODE(encoding, context, .compare = compare));
}

int sqlite3_create_collation_v2(sqlite3 *db, const char *name, int encoding,
                                void *context, compare_callback compare,
                                sqlite3_destructor_type destroy)
{
    int code = REAL(create_collation_v2)(db, name, encoding, context, compare, destroy);

    return extensions_note(api_find(db), code, EXTENSION_COLLATION, name, 0,
                           CODE(encoding, context, .compare = compare));
}

int sqlite3_create_module(sqlite3 *db, const char *name, const sqlite3_module *module,
                          void *context)
{
    return extensions_note(API_SESSION(db),
                           REAL(create_module)(db, name, module, context),
                           EXTENSION_MODULE, name, 0, CODE(0));
}

int sqlite3_create_module_v2(sqlite3 *db, const char *name, const sqlite3_module *module,
                             void *context, sqlite3_destructor_type destroy)
{
    return extensions_note(API_SESSION(db),
                           REAL(create_module_v2)(db, name, module, context, destroy),
                           EXTENSION_MODULE, name, 0, CODE(0));
}

/* These functions return a pointer, which only a local R*Tree can use. */
int sqlite3_rtree_geometry_callback(sqlite3 *db, const char *name,
                                    int (*callback)(sqlite3_rtree_geometry *, int,
                                                    sqlite3_rtree_dbl *, int *),
                                    void *context)
{
    return extensions_note(API_SESSION(db),
                           REAL(rtree_geometry_callback)(db, name, callback, context),
                           EXTENSION_FUNCTION, name, -1, CODE(0));
}

int sqlite3_rtree_query_callback(sqlite3 *db, const char *name,
                                 int (*callback)(sqlite3_rtree_query_info *),
                                 void *context, sqlite3_destructor_type destroy)
{
    return extensions_note(
        API_SESSION(db), REAL(rtree_query_callback)(db, name, callback, context, destroy),
        EXTENSION_FUNCTION, name, -1, CODE(0));
}
