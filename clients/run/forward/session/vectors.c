/* SPDX-License-Identifier: MIT */
#include "clients/run/forward/session/vectors.h"

#include <stdlib.h>

#define NOT_LOCAL                                                                        \
    "rqlite-run does not support vector functions in a statement that runs locally; "    \
    "nothing was applied; use them in a separate statement"

static void vectors_refuse_call(sqlite3_context *context, int argc, sqlite3_value **argv)
{
    (void)argc, (void)argv;
    sqlite3_result_error(context, NOT_LOCAL, -1);
}

/* The server checks the vectors of rows that were changed locally, when they arrive. */
static void vectors_make_key(sqlite3_context *context, int argc, sqlite3_value **argv)
{
    (void)argc, (void)argv;
    sqlite3_result_null(context);
}

static int vectors_connect(sqlite3 *db, void *unused, int argc, const char *const *argv,
                           sqlite3_vtab **out, char **error)
{
    int code = sqlite3_declare_vtab(
        db, "CREATE TABLE x(id, idx HIDDEN, vector HIDDEN, k HIDDEN)");

    (void)unused, (void)argc, (void)argv, (void)error;
    if (code) return code;
    sqlite3_vtab_config(db, SQLITE_VTAB_INNOCUOUS);
    *out = calloc(1, sizeof **out);
    return *out ? SQLITE_OK : SQLITE_NOMEM;
}

static int vectors_plan(sqlite3_vtab *table, sqlite3_index_info *info)
{
    (void)table;
    info->estimatedCost = 1;
    return SQLITE_OK;
}

static int vectors_disconnect(sqlite3_vtab *table)
{
    free(table);
    return SQLITE_OK;
}

static int vectors_refuse_search(sqlite3_vtab *table, sqlite3_vtab_cursor **out)
{
    (void)out;
    sqlite3_free(table->zErrMsg);
    table->zErrMsg = sqlite3_mprintf(NOT_LOCAL);
    return SQLITE_ERROR;
}

int vectors_declare(sqlite3 *mirror)
{
    enum { FLAGS = SQLITE_UTF8 | SQLITE_DETERMINISTIC | SQLITE_INNOCUOUS };
    static const char *const NAMES[] = {"vector", "vector32", "vector_extract",
                                        "vector_distance_cos", "vector_distance_l2"};
    static const sqlite3_module SEARCH = {.xConnect = vectors_connect,
                                          .xBestIndex = vectors_plan,
                                          .xDisconnect = vectors_disconnect,
                                          .xOpen = vectors_refuse_search};
    int code = REAL(create_function)(mirror, "libsql_vector_idx", -1, FLAGS, NULL,
                                     vectors_make_key, NULL, NULL);

    /* They are variadic, because a fixed number of arguments would take precedence. */
    for (size_t i = 0; i < sizeof NAMES / sizeof *NAMES && !code; i++)
        code = REAL(create_function)(mirror, NAMES[i], -1, FLAGS, NULL,
                                     vectors_refuse_call, NULL, NULL);
    return code ? code : REAL(create_module)(mirror, "vector_top_k", &SEARCH, NULL);
}
