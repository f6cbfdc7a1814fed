/* SPDX-License-Identifier: MIT */
/* The hooks behind core/db/sql/access.h. A refusal fails the parse with SQLITE_AUTH. */

enum { ACCESS_PREPARE_TRUSTED = 0x40 }; /* in the Parse of a trigger of main */

static const char *shadow_owner(const Table *table);

void access_set_policy(sqlite3 *db, struct access_policy *policy)
{
    db->access = policy;
}

static bool access_is_checked(const Parse *parse)
{
    return parse->db->access &&
           (parse->prepFlags & (ACCESS_PREPARE_CHECKED | ACCESS_PREPARE_TRUSTED)) ==
               ACCESS_PREPARE_CHECKED;
}

static bool access_fail(Parse *parse, const char *text)
{
    if (!parse->nErr) sqlite3ErrorMsg(parse, "%s", text);
    parse->rc = SQLITE_AUTH;
    return false;
}

static bool access_ask(Parse *parse, enum access_kind kind, const char *name,
                       const char *argument)
{
    struct access_policy *policy = parse->db->access;
    const char *refusal = policy->refuse(policy, kind, name, argument);

    return !refusal || access_fail(parse, refusal);
}

static bool access_is_temp(const sqlite3 *db, const Schema *schema)
{
    return schema == db->aDb[1].pSchema;
}

/* The name whose permissions apply to a table. */
static const char *access_owner(const Table *table)
{
    const char *owner = shadow_owner(table);

    return owner ? owner : table->zName;
}

static bool access_table(Parse *parse, enum access_kind kind, const Table *table)
{
    if (table->tabFlags & TF_Eponymous)
        return access_ask(parse, ACCESS_TABLE_FUNCTION, table->zName, NULL);
    return access_is_temp(parse->db, table->pSchema) ||
           access_ask(parse, kind, access_owner(table), NULL);
}

/* A name in main, which need not exist. */
static bool access_name(Parse *parse, enum access_kind kind, const char *name)
{
    const Table *table = sqlite3HashFind(&parse->db->aDb[0].pSchema->tblHash, name);

    return access_ask(parse, kind, table ? access_owner(table) : name, NULL);
}

/* --- reads and writes ---------------------------------------------------------------- */

/* Replaces sqlite3LocateTableItem() where the table is read. */
static Table *access_locate_source(Parse *parse, SrcItem *item)
{
    Table *table = sqlite3LocateTableItem(parse, 0, item);

    if (!table || !access_is_checked(parse) || item->fg.fromDDL) return table;
    /* ALTER TABLE checks a new column with it. Its other nested SQL may hold the user's text. */
    if (parse->nested && (table->tabFlags & TF_Eponymous) &&
        strcmp(table->zName, "pragma_quick_check") == 0)
        return table;
    return access_table(parse, ACCESS_QUERY, table) ? table : NULL;
}

/* Nested SQL writes only SQLite's own tables, and DROP TABLE deletes without triggers. */
static bool access_write(Parse *parse, const Table *table, bool reads)
{
    if (!access_is_checked(parse) || parse->nested || parse->disableTriggers) return true;
    return access_table(parse, ACCESS_EXECUTE, table) &&
           (!(reads || parse->bReturning) || access_table(parse, ACCESS_QUERY, table));
}

/* Not every identifier is a column: TRUE is one too. */
static int access_find_column(Walker *walker, Expr *expr)
{
    if (expr->op != TK_ID) return expr->op == TK_DOT ? WRC_Abort : WRC_Continue;
    return sqlite3ColumnIndex(walker->u.pTab, expr->u.zToken) >= 0 ||
                   sqlite3IsRowid(expr->u.zToken)
               ? WRC_Abort
               : WRC_Continue;
}

/* Is it a literal that names a table which the user may write? */
static bool access_names_own_table(Parse *parse, const Expr *name)
{
    struct access_policy *policy = parse->db->access;

    if (name->op == TK_UPLUS) name = name->pLeft; /* from IN with one value */
    return name->op == TK_STRING &&
           !policy->refuse(policy, ACCESS_EXECUTE, name->u.zToken, NULL);
}

/* A row of sqlite_sequence belongs to its table, if the statement selects it by a literal name
 * and stores only literals. Frameworks reset and move counters in this way. */
static bool access_own_counters(Parse *parse, const Table *table, const ExprList *changes,
                                const Expr *where)
{
    if (table != table->pSchema->pSeqTab || parse->bReturning || !where ||
        (where->op != TK_EQ && (where->op != TK_IN || !ExprUseXList(where))) ||
        where->pLeft->op != TK_ID || sqlite3StrICmp(where->pLeft->u.zToken, "name") != 0)
        return false;
    for (int i = 0; changes && i < changes->nExpr; i++)
        if (sqlite3StrICmp(changes->a[i].zEName, "seq") == 0
                ? changes->a[i].pExpr->op != TK_INTEGER
                : !access_names_own_table(parse, changes->a[i].pExpr))
            return false;
    if (where->op == TK_EQ) return access_names_own_table(parse, where->pRight);
    for (int i = 0; i < where->x.pList->nExpr; i++)
        if (!access_names_own_table(parse, where->x.pList->a[i].pExpr)) return false;
    return true;
}

/* An UPDATE, or a DELETE without changes. It reads its table if it may use a column. */
static bool access_change(Parse *parse, const Table *table, ExprList *changes,
                          const Expr *where, bool reads)
{
    if (!access_is_checked(parse) || parse->nested ||
        access_own_counters(parse, table, changes, where))
        return true;
    Walker walker = {.pParse = parse,
                     .xExprCallback = access_find_column,
                     .xSelectCallback = sqlite3SelectWalkFail,
                     .u.pTab = (Table *)table};

    return access_write(parse, table,
                        reads || where || sqlite3WalkExprList(&walker, changes));
}

/* A TEMP trigger has only its user's rights, whichever statement fires it. It sees the rows of
 * its table, and can keep them from being written. */
static void access_enter_trigger(Parse *parse, const Trigger *trigger, const Table *table)
{
    if (!parse->db->access) return;
    if (!access_is_temp(parse->db, trigger->pSchema)) {
        parse->prepFlags |= ACCESS_PREPARE_TRUSTED;
        return;
    }
    parse->prepFlags &= ~ACCESS_PREPARE_TRUSTED;
    parse->prepFlags |= ACCESS_PREPARE_CHECKED;
    (void)access_write(parse, table, true);
}

/* A search learns its table only at run time, so even a view does not lend it any rights. */
static bool access_search(Parse *parse, const Table *table)
{
    return !parse->db->access || access_table(parse, ACCESS_QUERY, table);
}

/* PRAGMA foreign_key_check without a name skips the tables that the user may not read. */
static bool access_skips_check(Parse *parse, const Table *table, bool is_named)
{
    struct access_policy *policy = parse->db->access;

    if (!table || !access_is_checked(parse)) return false;
    if (is_named) return !access_table(parse, ACCESS_QUERY, table);
    return !access_is_temp(parse->db, table->pSchema) &&
           policy->refuse(policy, ACCESS_QUERY, access_owner(table), NULL);
}

static bool access_check_integrity(Parse *parse, const Table *table)
{
    if (!access_is_checked(parse)) return true;
    if (table && table->tnum != SCHEMA_ROOT)
        return access_table(parse, ACCESS_QUERY, table);
    return access_fail(parse, "not authorized: a user with table permissions must name "
                              "the table to check");
}

static void access_statement(Parse *parse, const char *keyword)
{
    if (access_is_checked(parse))
        (void)access_ask(parse, ACCESS_STATEMENT, keyword, NULL);
}

/* Before SQLite's authorizer, with its arguments. */
static bool access_action(Parse *parse, int action, const char *a, const char *b,
                          const char *schema)
{
    if (!access_is_checked(parse)) return true;
    switch (action) {
    case SQLITE_FUNCTION: return access_ask(parse, ACCESS_FUNCTION, b, NULL);
    case SQLITE_PRAGMA: return access_ask(parse, ACCESS_PRAGMA, a, b);
    case SQLITE_ATTACH: return access_ask(parse, ACCESS_STATEMENT, "ATTACH", NULL);
    case SQLITE_DETACH: return access_ask(parse, ACCESS_STATEMENT, "DETACH", NULL);
    case SQLITE_CREATE_INDEX:
    case SQLITE_DROP_INDEX:
    case SQLITE_DROP_TRIGGER: a = b; break;
    case SQLITE_CREATE_TABLE:
    case SQLITE_CREATE_VIEW:
    case SQLITE_CREATE_VTABLE:
    case SQLITE_DROP_TABLE:
    case SQLITE_DROP_VIEW:
    case SQLITE_DROP_VTABLE: break;
    default: return true;
    }
    return parse->nested || strcmp(schema, "temp") == 0 ||
           access_name(parse, ACCESS_SCHEMA, a);
}

/* --- views as barriers --------------------------------------------------------------- */

/*
 * The planner may test the user's condition on a row before the view's own condition drops that
 * row. An error could then reveal it. So only conditions that cannot fail enter a view.
 */
static bool access_is_barrier(const Parse *parse, const SrcItem *item)
{
    return parse->db->access && (parse->prepFlags & ACCESS_PREPARE_CHECKED) &&
           item->pSTab && IsView(item->pSTab) &&
           !access_is_temp(parse->db, item->pSTab->pSchema);
}

static bool access_never_fails(const char *function)
{
    static const char *const names[] = {
        "current_date", "current_time", "current_timestamp",
        "date",         "datetime",     "julianday",
        "lower",        "time",         "unixepoch",
        "upper"};

    for (size_t i = 0; i < ArraySize(names); i++)
        if (plain_sqlite3StrICmp(function, names[i]) == 0) return true;
    return false;
}

/* Even a constant call runs only when a row reaches it. */
static int access_find_failure(Walker *walker, Expr *expr)
{
    (void)walker;
    switch (expr->op) {
    case TK_FUNCTION:
        return access_never_fails(expr->u.zToken) ? WRC_Continue : WRC_Abort;
    case TK_COLUMN:
        return expr->y.pTab && expr->iColumn >= 0 &&
                       (expr->y.pTab->aCol[expr->iColumn].colFlags & COLFLAG_VIRTUAL)
                   ? WRC_Abort
                   : WRC_Continue;
    case TK_CONCAT:
    case TK_RAISE: return WRC_Abort;
    default: return WRC_Continue;
    }
}

static bool access_may_fail(Parse *parse, Expr *condition)
{
    Walker walker = {.pParse = parse,
                     .xExprCallback = access_find_failure,
                     .xSelectCallback = sqlite3SelectWalkFail};

    return sqlite3WalkExpr(&walker, condition) != WRC_Continue;
}

/* A virtual table can fail for a value that it is joined with. A subquery may contain one. */
static bool access_may_flatten(Parse *parse, Select *outer, int from)
{
    const SrcList *sources = outer->pSrc;

    if (!access_is_barrier(parse, &sources->a[from])) return true;
    for (int i = 0; i < sources->nSrc; i++)
        if (i != from && (sources->a[i].fg.isSubquery || IsVirtual(sources->a[i].pSTab)))
            return false;
    return !access_may_fail(parse, outer->pWhere) &&
           !access_may_fail(parse, outer->pHaving);
}

static int access_push_down(Parse *parse, Select *view, Expr *condition, SrcList *sources,
                            int from)
{
    if (condition && access_is_barrier(parse, &sources->a[from])) {
        if (condition->op == TK_AND)
            return access_push_down(parse, view, condition->pRight, sources, from) |
                   access_push_down(parse, view, condition->pLeft, sources, from);
        if (access_may_fail(parse, condition)) return 0;
    }
    return pushDownWhereTerms(parse, view, condition, sources, from);
}

/* --- what a new schema object names -------------------------------------------------- */

/* Not by the registered modules alone, because some are registered at their first use. */
static bool access_is_table_function(sqlite3 *db, const char *name)
{
    static const char *const late[] = {"json_each", "json_tree", "jsonb_each",
                                       "jsonb_tree", "vector_top_k"};
    const Module *module = sqlite3HashFind(&db->aModule, name);

    if (plain_sqlite3_strnicmp(name, "pragma_", 7) == 0) return pragmaLocate(name + 7);
    for (size_t i = 0; i < ArraySize(late); i++)
        if (plain_sqlite3StrICmp(name, late[i]) == 0) return true;
    return module && (!module->pModule->xCreate ||
                      module->pModule->xCreate == module->pModule->xConnect);
}

/* A stored name of a table-valued function refers to it as soon as no table has that name. */
static bool access_stored_source(Parse *parse, const char *name)
{
    if (access_is_table_function(parse->db, name)) {
        if (!access_ask(parse, ACCESS_TABLE_FUNCTION, name, NULL)) return false;
        if (!sqlite3HashFind(&parse->db->aDb[0].pSchema->tblHash, name)) return true;
    }
    return access_name(parse, ACCESS_QUERY, name);
}

static bool access_is_cte(const With *scope, const SrcItem *item)
{
    if (item->fg.fixedSchema || item->u4.zDatabase) return false;
    for (; scope; scope = scope->pOuter)
        for (int i = 0; i < scope->nCte; i++)
            if (sqlite3StrICmp(item->zName, scope->a[i].zName) == 0) return true;
    return false;
}

/* Replaces fixSelectCb(), which gives each name in a view or a trigger the rights of the schema. */
static int access_fix_select(Walker *walker, Select *select)
{
    Parse *parse = walker->pParse;
    With *with = select->pWith;

    if (!access_is_checked(parse) || walker->u.pFix->bTemp)
        return fixSelectCb(walker, select);
    if (with && with != parse->pWith) {
        with->pOuter = parse->pWith;
        parse->pWith = with;
        int rc = sqlite3WalkSelect(walker, select);

        parse->pWith = with->pOuter;
        with->pOuter = NULL;
        return rc ? WRC_Abort : WRC_Prune;
    }
    for (int i = 0; select->pSrc && i < select->pSrc->nSrc; i++) {
        const SrcItem *item = &select->pSrc->a[i];

        if (!item->fg.isSubquery && !access_is_cte(parse->pWith, item) &&
            !access_stored_source(parse, item->zName))
            return WRC_Abort;
    }
    return fixSelectCb(walker, select);
}

static int access_stored_function(Walker *walker, Expr *expr)
{
    return expr->op != TK_FUNCTION || !access_is_checked(walker->pParse) ||
                   access_ask(walker->pParse, ACCESS_FUNCTION, expr->u.zToken, NULL)
               ? WRC_Continue
               : WRC_Abort;
}

static void access_default(Parse *parse, Expr *value)
{
    Walker walker = {.pParse = parse, .xExprCallback = access_stored_function};

    if (access_is_checked(parse)) sqlite3WalkExpr(&walker, value);
}

static bool access_new_trigger(Parse *parse, const Trigger *trigger,
                               const TriggerStep *steps)
{
    if (!access_is_checked(parse) || access_is_temp(parse->db, trigger->pTabSchema))
        return true;
    if (access_is_temp(parse->db, trigger->pSchema))
        return access_name(parse, ACCESS_QUERY, trigger->table) &&
               access_name(parse, ACCESS_EXECUTE, trigger->table);
    for (; steps; steps = steps->pNext)
        if (steps->pSrc && !access_name(parse, ACCESS_EXECUTE, steps->pSrc->a[0].zName))
            return false;
    return access_name(parse, ACCESS_SCHEMA, trigger->table);
}

static void access_new_key(Parse *parse, const char *parent)
{
    if (access_is_checked(parse) && !access_is_temp(parse->db, parse->pNewTable->pSchema))
        (void)access_name(parse, ACCESS_QUERY, parent);
}

/* A new constraint tests the rows, and a new name may be readable, so this reads the table. */
static bool access_alter(Parse *parse, const Table *table)
{
    return !access_is_checked(parse) || (access_table(parse, ACCESS_SCHEMA, table) &&
                                         access_table(parse, ACCESS_QUERY, table));
}

/* A virtual table of this name would take over existing tables that are named like its own. */
static bool access_shadows(Parse *parse, const Table *table, const char *name)
{
    const Module *module = sqlite3HashFind(&parse->db->aModule, table->u.vtab.azArg[0]);
    struct access_policy *policy = parse->db->access;
    size_t len = strlen(name);

    if (!module || module->pModule->iVersion < 3 || !module->pModule->xShadowName)
        return true;
    for (HashElem *e = sqliteHashFirst(&table->pSchema->tblHash); e;
         e = sqliteHashNext(e)) {
        const Table *other = sqliteHashData(e);

        if (plain_sqlite3_strnicmp(other->zName, name, (int)len) != 0 ||
            other->zName[len] != '_' ||
            !module->pModule->xShadowName(other->zName + len + 1))
            continue;
        if (policy->refuse(policy, ACCESS_SCHEMA, access_owner(other), NULL) ||
            policy->refuse(policy, ACCESS_QUERY, access_owner(other), NULL))
            return access_fail(parse, "not authorized: another table has the name of one "
                                      "of this virtual table's shadow tables");
    }
    return true;
}

static void access_rename(Parse *parse, const Table *table, const char *name)
{
    if (!access_is_checked(parse) || access_is_temp(parse->db, table->pSchema)) return;
    if (access_alter(parse, table) && access_name(parse, ACCESS_SCHEMA, name) &&
        IsVirtual(table))
        (void)access_shadows(parse, table, name);
}

/* The table that this argument makes the module read, as the module parses it, for
 * sqlite3_free(). NULL if there is none. */
static char *access_module_source(const char *module, const char *argument, bool is_first,
                                  int *rc)
{
    const char *equals = strchr(argument, '=');
    char *name = NULL;
    int quoted;

    if (sqlite3StrICmp(module, "fts5") == 0) {
        const char *key_end = fts5ConfigSkipBareword(argument);

        /* FTS5 accepts any prefix of an option's name. */
        if (equals && key_end && fts5ConfigSkipWhitespace(key_end) == equals &&
            sqlite3_strnicmp("content", argument, (int)(key_end - argument)) == 0)
            fts5ConfigGobbleWord(rc, fts5ConfigSkipWhitespace(equals + 1), &name,
                                 &quoted);
    } else if (sqlite3StrICmp(module, "fts5vocab") == 0 && is_first) {
        if ((name = sqlite3Fts5Strndup(rc, argument, -1))) sqlite3Fts5Dequote(name);
    } else if (sqlite3StrICmp(module, "fts4aux") == 0) {
        if ((name = sqlite3Fts5Strndup(rc, argument, -1))) sqlite3Fts3Dequote(name);
    } else if (sqlite3StrICmp(module, "fts4") == 0 &&
               sqlite3_strnicmp(argument, "content=", 8) == 0) {
        if ((name = sqlite3Fts5Strndup(rc, equals + 1, -1))) sqlite3Fts3Dequote(name);
    }
    return name;
}

/* FTS4 calls the functions that these two options name. */
static void access_module_function(Parse *parse, const char *module, const char *argument,
                                   int *rc)
{
    if (sqlite3StrICmp(module, "fts4") != 0 ||
        (sqlite3_strnicmp(argument, "compress=", 9) != 0 &&
         sqlite3_strnicmp(argument, "uncompress=", 11) != 0))
        return;
    char *name = sqlite3Fts5Strndup(rc, strchr(argument, '=') + 1, -1);

    if (!name) return;
    sqlite3Fts3Dequote(name);
    (void)access_ask(parse, ACCESS_FUNCTION, name, NULL);
    sqlite3_free(name);
}

/* A module's own statements are not checked, so those of a TEMP table could read a TEMP view
 * with more than its user's rights. */
static void access_new_virtual_table(Parse *parse, const Table *table)
{
    enum { FIRST_ARGUMENT = 3 };
    char *const *arguments = table->u.vtab.azArg;
    bool is_temp = access_is_temp(parse->db, table->pSchema);
    int rc = SQLITE_OK;

    if (!access_is_checked(parse) || parse->nErr || parse->db->mallocFailed ||
        !access_ask(parse, ACCESS_MODULE, arguments[0], NULL))
        return;
    for (int i = FIRST_ARGUMENT; i < table->u.vtab.nArg && !parse->nErr; i++) {
        char *name =
            access_module_source(arguments[0], arguments[i], i == FIRST_ARGUMENT, &rc);

        if (name && *name && is_temp)
            access_fail(parse, "not authorized: a user with table permissions cannot "
                               "create a TEMP virtual table that reads another table");
        else if (name && *name)
            access_stored_source(parse, name);
        sqlite3_free(name);
        access_module_function(parse, arguments[0], arguments[i], &rc);
    }
    if (rc != SQLITE_OK) sqlite3OomFault(parse->db);
    if (!is_temp) access_shadows(parse, table, table->zName);
}
