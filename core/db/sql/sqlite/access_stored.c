/* SPDX-License-Identifier: MIT */
/*
 * Checks what a limited user's new schema object names. From then on, the object runs with the
 * rights of the schema, also in the statements of other users.
 */

/* The table-valued functions that a limited user may call. Each is registered at its first use. */
static bool access_is_public_function(const char *name)
{
    static const char *const names[] = {"json_each",  "json_tree",    "jsonb_each",
                                        "jsonb_tree", "vector_top_k", "generate_series"};

    if (plain_sqlite3_strnicmp(name, "pragma_", 7) == 0) return pragmaLocate(name + 7);
    for (size_t i = 0; i < ArraySize(names); i++)
        if (plain_sqlite3StrICmp(name, names[i]) == 0) return true;
    return false;
}

static bool access_is_table_function(sqlite3 *db, const char *name)
{
    const Module *module = sqlite3HashFind(&db->aModule, name);

    return access_is_public_function(name) ||
           (module && (!module->pModule->xCreate ||
                       module->pModule->xCreate == module->pModule->xConnect));
}

/* For every user. A limited user's stored call of that function would search the table. */
static void access_refuse_function_name(Parse *parse, const Table *table,
                                        const char *name)
{
    if (IsVirtual(table) && !parse->db->init.busy &&
        parse->eParseMode == PARSE_MODE_NORMAL &&
        !access_is_temp(parse->db, table->pSchema) && access_is_public_function(name))
        sqlite3ErrorMsg(parse,
                        "a virtual table cannot have the name of the function %s(): "
                        "use another name",
                        name);
}

/* A stored name of a table-valued function refers to it as soon as no table has that name.
 * Without arguments, it would also read a later table of that name. */
static bool access_stored_source(Parse *parse, const char *name, bool is_call)
{
    if (access_is_table_function(parse->db, name)) {
        if (!access_ask(parse, ACCESS_TABLE_FUNCTION, name, NULL)) return false;
        if (is_call && !sqlite3HashFind(&parse->db->aDb[0].pSchema->tblHash, name))
            return true;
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
            !access_stored_source(parse, item->zName, item->fg.isTabFunc))
            return WRC_Abort;
    }
    return fixSelectCb(walker, select);
}

/* An extension's function may run SQL, which nothing limits when another user calls it. */
static bool access_stored_call(Parse *parse, const char *name)
{
    for (const FuncDef *f = sqlite3HashFind(&parse->db->aFunc, name); f; f = f->pNext)
        if (f->extension.call && !f->extension.is_harmless)
            return access_ask(parse, ACCESS_STORED_FUNCTION, name, NULL);
    return access_ask(parse, ACCESS_FUNCTION, name, NULL);
}

static int access_stored_function(Walker *walker, Expr *expr)
{
    return expr->op != TK_FUNCTION || !access_is_checked(walker->pParse) ||
                   access_stored_call(walker->pParse, expr->u.zToken)
               ? WRC_Continue
               : WRC_Abort;
}

/* A default or a CHECK constraint. */
static void access_stored_expression(Parse *parse, Expr *value)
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
    access_refuse_function_name(parse, table, name);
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
    (void)access_stored_call(parse, name);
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

    access_refuse_function_name(parse, table, table->zName);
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
            access_stored_source(parse, name, false);
        sqlite3_free(name);
        access_module_function(parse, arguments[0], arguments[i], &rc);
    }
    if (rc != SQLITE_OK) sqlite3OomFault(parse->db);
    if (!is_temp) access_shadows(parse, table, table->zName);
}
