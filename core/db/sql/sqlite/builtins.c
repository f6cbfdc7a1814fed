/* SPDX-License-Identifier: MIT */
/*
 * The functions and tables of builtins.h [sql#added-functions].
 *
 * They are not registered: they are found only where SQLite has found none. So those of an
 * extension or an application take precedence, and PRAGMA function_list does not show them.
 */
#include "core/db/sql/builtins.h"

/* --- work that no step of SQLite counts ---------------------------------------------- */

static _Thread_local bool builtins_stopped; /* the running call has given up */

static bool builtins_charge(unsigned long bytes)
{
    builtins_stopped |= !weight_little(bytes);
    return !builtins_stopped;
}

/* A call that has given up has no valid result. */
static void builtins_end_call(sqlite3_context *ctx)
{
    if (builtins_stopped) sqlite3_result_error_code(ctx, SQLITE_INTERRUPT);
    builtins_stopped = false;
}

static void builtins_regexp(sqlite3_context *ctx, int argc, sqlite3_value **argv)
{
    re_sql_func(ctx, argc, argv);
    builtins_end_call(ctx);
}

static void builtins_percentile_inverse(sqlite3_context *ctx, int argc,
                                        sqlite3_value **argv)
{
    percentInverse(ctx, argc, argv);
    builtins_end_call(ctx);
}

static void builtins_percentile_value(sqlite3_context *ctx)
{
    percentValue(ctx);
    builtins_end_call(ctx);
}

static void builtins_percentile_final(sqlite3_context *ctx)
{
    percentFinal(ctx);
    builtins_end_call(ctx);
}

/* --- randomness ---------------------------------------------------------------------- */

/* From the connection's randomblob(), which gives every node the same bytes in a write. */
static void builtins_draw(sqlite3_context *ctx, int len, void *out)
{
    sqlite3 *db = sqlite3_context_db_handle(ctx);
    FuncDef *own = ctx->pFunc;
    Mem size, *argv = &size;

    sqlite3VdbeMemInit(&size, db, MEM_Int);
    size.u.i = len;
    ctx->pFunc = plain_sqlite3FindFunction(db, "randomblob", 1, SQLITE_UTF8, 0);
    ctx->pFunc->xSFunc(ctx, 1, &argv);
    ctx->pFunc = own;
    memset(out, 0, len);
    if (sqlite3_value_bytes(ctx->pOut) == len)
        memcpy(out, sqlite3_value_blob(ctx->pOut), len);
}

/* --- lookups ------------------------------------------------------------------------- */

/* No SQLITE_INNOCUOUS: in a FuncDef, that bit means SQLITE_FUNC_UNSAFE. */
#define PERCENTILE(name, argc, kind)                                                     \
    WAGGREGATE(name, argc, kind, 0, percentStep, builtins_percentile_final,              \
               builtins_percentile_value, builtins_percentile_inverse,                   \
               SQLITE_SELFORDER1)

enum { BUILTINS_ANY_ARITY = -2 };

static FuncDef *builtins_find_function(const char *name, int argc)
{
    static FuncDef functions[] = {
        FUNCTION(vector, 1, 0, 0, vector_to_blob),
        FUNCTION(vector32, 1, 0, 0, vector_to_blob),
        FUNCTION(vector_extract, 1, 0, 0, vector_to_text),
        FUNCTION(vector_distance_cos, 2, VECTOR_COSINE, 0, vector_distance),
        FUNCTION(vector_distance_l2, 2, VECTOR_L2, 0, vector_distance),
        FUNCTION(libsql_vector_idx, -1, 0, 0, vector_check_key),
        FUNCTION(vector64, 1, 0, 0, vector_refuse_type),
        FUNCTION(vector16, 1, 0, 0, vector_refuse_type),
        FUNCTION(vectorb16, 1, 0, 0, vector_refuse_type),
        FUNCTION(vector8, 1, 0, 0, vector_refuse_type),
        FUNCTION(vector1bit, 1, 0, 0, vector_refuse_type),
        FUNCTION(regexp, 2, 0, 0, builtins_regexp),
        FUNCTION(regexpi, 2, 1, 0, builtins_regexp),
        VFUNCTION(uuid, 0, 0, 0, sqlite3UuidFunc),
        FUNCTION(uuid_str, 1, 0, 0, sqlite3UuidStrFunc),
        FUNCTION(uuid_blob, 1, 0, 0, sqlite3UuidBlobFunc),
        PERCENTILE(median, 1, 0),
        PERCENTILE(percentile, 2, 2),
        PERCENTILE(percentile_cont, 2, 0),
        PERCENTILE(percentile_disc, 2, 1),
    };

    for (FuncDef *f = functions; f < functions + ArraySize(functions); f++)
        if ((f->nArg == argc || f->nArg < 0 || argc == BUILTINS_ANY_ARITY) &&
            plain_sqlite3StrICmp(f->zName, name) == 0)
            return f;
    return NULL;
}

/* Replaces SQLite's lookup. A stored schema is parsed alike on all connections, and neither an
 * application's function nor a wrong number of arguments makes it unreadable. */
FuncDef *sqlite3FindFunction(sqlite3 *db, const char *name, int argc, u8 encoding,
                             u8 creates)
{
    FuncDef *found = plain_sqlite3FindFunction(db, name, argc, encoding, creates);

    if (creates) return found;
    if (found && !(db->init.busy && (found->funcFlags & SQLITE_FUNC_DIRECT)))
        return found;
    if (db->init.busy ? argc == BUILTINS_ANY_ARITY : db->hides_builtins) return found;
    FuncDef *added = builtins_find_function(name, argc);

    return added ? added : found;
}

/* For each name that is not a table's, with the module of that name, if any. */
static Module *builtins_find_module(sqlite3 *db, const char *name, Module *found)
{
    static const struct {
        const char *name;
        const sqlite3_module *module;
    } tables[] = {{"generate_series", &seriesModule},
                  {"vector_top_k", &vector_search_module}};

    for (size_t i = 0; i < ArraySize(tables); i++) {
        if (found ? found->pModule != tables[i].module
                  : plain_sqlite3StrICmp(name, tables[i].name) != 0)
            continue;
        if (db->hides_builtins) return NULL;
        return found ? found
                     : sqlite3VtabCreateModule(db, tables[i].name, tables[i].module, NULL,
                                               NULL);
    }
    return found;
}

void builtins_hide(sqlite3 *db)
{
    db->hides_builtins = 1;
}

/* --- new schema objects -------------------------------------------------------------- */

/* CREATE and ALTER run without an application's functions, so such a call would change its
 * meaning. A driver finds out with EXPLAIN. */
static int builtins_check_call(Walker *walker, Expr *call)
{
    Parse *pParse = walker->pParse;
    sqlite3 *db = pParse->db;

    if (call->op != TK_FUNCTION || db->init.busy || IN_SPECIAL_PARSE) return WRC_Continue;
    const char *name = call->u.zToken;
    const ExprList *arguments =
        ExprHasProperty(call, EP_TokenOnly) ? NULL : call->x.pList;
    int argc = arguments ? arguments->nExpr : 0;
    const FuncDef *found = plain_sqlite3FindFunction(db, name, argc, ENC(db), 0);

    if (!found || !(found->funcFlags & SQLITE_FUNC_DIRECT) ||
        !builtins_find_function(name, argc))
        return WRC_Continue;
    sqlite3ErrorMsg(pParse,
                    "cannot use the application's %s() in CREATE or ALTER, where the "
                    "server's function "
                    "of that name would run instead; nothing was applied; "
                    "to use the server's, run this on a connection without yours",
                    name);
    return WRC_Abort;
}

static void builtins_check_select(Parse *parse, Select *select)
{
    Walker walker = {.pParse = parse,
                     .xExprCallback = builtins_check_call,
                     .xSelectCallback = sqlite3SelectWalkNoop};

    sqlite3WalkSelect(&walker, select);
}

/* A default or a generated column. */
void sqlite3ColumnSetExpr(Parse *parse, Table *table, Column *column, Expr *value)
{
    Walker walker = {.pParse = parse, .xExprCallback = builtins_check_call};

    sqlite3WalkExpr(&walker, value);
    plain_sqlite3ColumnSetExpr(parse, table, column, value);
}

/* A CHECK constraint or an index. */
int sqlite3ResolveSelfReference(Parse *parse, Table *table, int type, Expr *value,
                                ExprList *list)
{
    Walker walker = {.pParse = parse, .xExprCallback = builtins_check_call};

    if (sqlite3WalkExpr(&walker, value) || sqlite3WalkExprList(&walker, list))
        return SQLITE_ERROR;
    return plain_sqlite3ResolveSelfReference(parse, table, type, value, list);
}
