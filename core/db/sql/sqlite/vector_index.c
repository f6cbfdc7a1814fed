/* SPDX-License-Identifier: MIT */
/*
 * The definition of a vector index: an ordinary index on libsql_vector_idx(column, option...).
 *
 * Its keys are NULL. It exists to check each vector that is stored, and to give
 * vector_top_k() a column and a metric.
 */

struct vector_index {
    int column, dimensions;
    enum vector_metric metric;
};

static bool vector_index_is_key(sqlite3 *db, const Expr *e)
{
    if (!e || e->op != TK_FUNCTION ||
        plain_sqlite3StrICmp(e->u.zToken, VECTOR_INDEX_FUNCTION) != 0 || !e->x.pList)
        return false;
    const FuncDef *f =
        sqlite3FindFunction(db, e->u.zToken, e->x.pList->nExpr, ENC(db), 0);

    return f && f->xSFunc == vector_check_key;
}

/* The n of F32_BLOB(n) or FLOAT32(n); 0 for other types. */
static int vector_index_dimensions(const char *type)
{
    size_t len = strcspn(type, "( \t\r\n");
    const char *at = vector_skip_space(type + len);
    int n = 0;

    if (sqlite3_strnicmp(type, len == 8 ? "F32_BLOB" : "FLOAT32", MAX((int)len, 7)) !=
            0 ||
        *at != '(')
        return 0;
    for (at = vector_skip_space(at + 1); sqlite3Isdigit(*at); at++)
        if ((n = 10 * n + (*at - '0')) > VECTOR_DIMENSIONS_MAX) return 0;
    return *vector_skip_space(at) == ')' ? n : 0;
}

static bool vector_index_read_option(struct vector_index *index, const char *option)
{
    /* These tune libSQL's approximate search. */
    static const char *const ignored[] = {
        "type=",     "compress_neighbors=", "alpha=",
        "search_l=", "max_neighbors=",      "insert_l="};

    for (int i = 0; i < ArraySize(ignored); i++)
        if (sqlite3_strnicmp(option, ignored[i], sqlite3Strlen30(ignored[i])) == 0)
            return true;
    index->metric = sqlite3StrICmp(option, "metric=l2") == 0 ? VECTOR_L2 : VECTOR_COSINE;
    return index->metric == VECTOR_L2 || sqlite3StrICmp(option, "metric=cos") == 0 ||
           sqlite3StrICmp(option, "metric=cosine") == 0;
}

/* Reads the first n arguments of the key, whether or not its names are resolved. */
static bool vector_index_read(Parse *parse, Table *table, const ExprList *arguments,
                              int n, struct vector_index *out)
{
    const Expr *e = arguments->a[0].pExpr;

    *out = (struct vector_index){.column = e->op == TK_COLUMN ? e->iColumn : -1};
    if (e->op == TK_ID) out->column = sqlite3ColumnIndex(table, e->u.zToken);
    if (out->column < 0) {
        sqlite3ErrorMsg(parse, "vector index: the first argument must be a column of %s",
                        table->zName);
        return false;
    }
    const char *type = sqlite3ColumnType(&table->aCol[out->column], "");

    out->dimensions = vector_index_dimensions(type);
    if (out->dimensions == 0)
        sqlite3ErrorMsg(parse,
                        "vector index: the column type '%s' is not supported; use "
                        "F32_BLOB(n), with n from 1 to %d",
                        type, VECTOR_DIMENSIONS_MAX);
    if (!HasRowid(table) && sqlite3PrimaryKeyIndex(table)->nKeyCol > 1)
        sqlite3ErrorMsg(parse,
                        "vector index: %s is WITHOUT ROWID, so its primary key must "
                        "have one column",
                        table->zName);
    for (int i = 1; i < n; i++) {
        e = arguments->a[i].pExpr;
        if ((e->op != TK_STRING && e->op != TK_ID) ||
            !vector_index_read_option(out, e->u.zToken))
            sqlite3ErrorMsg(parse,
                            "vector index: argument %d is not an option such as "
                            "'metric=cosine' or 'metric=l2'",
                            i + 1);
    }
    return parse->nErr == 0;
}

/* NULL if SQLite will reject the table. */
static Table *vector_index_find_table(sqlite3 *db, Token *first, const Token *second,
                                      const SrcList *on)
{
    int schema = db->init.busy ? db->init.iDb : second->n ? sqlite3FindDb(db, first) : -1;
    Table *table = sqlite3FindTable(db, on->a[0].zName,
                                    schema < 0 ? NULL : db->aDb[schema].zDbSName);

    return table && IsOrdinaryTable(table) ? table : NULL;
}

/* Before SQLite creates an index. Checks a vector index, and appends the dimensions to its
 * parsed key. A stored definition that is invalid fails only its searches. */
static void vector_index_prepare(Parse *parse, Token *first, const Token *second,
                                 const SrcList *on, const ExprList *keys)
{
    sqlite3 *db = parse->db;
    Expr *key = NULL;

    for (int i = 0; on && keys && i < keys->nExpr && !key; i++)
        if (vector_index_is_key(db, sqlite3ExprSkipCollate(keys->a[i].pExpr)))
            key = sqlite3ExprSkipCollate(keys->a[i].pExpr);
    if (!key || parse->nErr || db->mallocFailed ||
        parse->eParseMode != PARSE_MODE_NORMAL || sqlite3ReadSchema(parse) != SQLITE_OK)
        return;
    Table *table = vector_index_find_table(db, first, second, on);
    struct vector_index index;
    Parse silent;

    if (!table) return;
    sqlite3ParseObjectInit(&silent, db);
    if (keys->nExpr > 1)
        sqlite3ErrorMsg(&silent,
                        "vector index: " VECTOR_INDEX_FUNCTION "() must be the only key");
    else if (vector_index_read(&silent, table, key->x.pList, key->x.pList->nExpr, &index))
        key->x.pList = sqlite3ExprListAppend(&silent, key->x.pList,
                                             sqlite3ExprInt32(db, index.dimensions));
    sqlite3ParseObjectReset(&silent);
    if (silent.zErrMsg && !db->init.busy) sqlite3ErrorMsg(parse, "%s", silent.zErrMsg);
    sqlite3DbFree(db, silent.zErrMsg);
}

/* Finds a vector index by its name. NULL after an error. */
static Index *vector_index_find(Parse *parse, const char *name, struct vector_index *out)
{
    Index *index = name ? sqlite3FindIndex(parse->db, name, NULL) : NULL;
    const Expr *key = index && index->aColExpr && index->nKeyCol == 1
                          ? sqlite3ExprSkipCollate(index->aColExpr->a[0].pExpr)
                          : NULL;

    if (!vector_index_is_key(parse->db, key)) {
        sqlite3ErrorMsg(parse, "vector_top_k: no such vector index: %s", name);
        return NULL;
    }
    const ExprList *arguments = key->x.pList;
    int n =
        arguments->nExpr - (arguments->a[arguments->nExpr - 1].pExpr->op == TK_INTEGER);

    return vector_index_read(parse, index->pTable, arguments, n, out) ? index : NULL;
}
