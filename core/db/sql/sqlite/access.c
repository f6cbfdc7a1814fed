/* SPDX-License-Identifier: MIT */
/*
 * The hooks behind core/db/sql/access.h that check a statement's own reads and writes. A refusal
 * fails the parse with SQLITE_AUTH. The files access_*.c have the other hooks.
 */

enum { ACCESS_PREPARE_TRUSTED = 0x40 }; /* in the Parse of a trigger of main */

static const char *shadow_owner(const Table *table);
static void access_note_view(Parse *parse);
static void access_expire_inner_views(sqlite3 *db);
static bool access_action_in_call(Parse *parse, int action, const char *function);
static bool access_stored_call(Parse *parse, const char *name);
static bool access_settings_for_read(Parse *parse, const Table *table);
static bool access_settings_for_write(Parse *parse, const Table *table);

void access_set_policy(sqlite3 *db, struct access_policy *policy)
{
    db->access = policy;
    if (db->has_inner_views) access_expire_inner_views(db);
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

/* The same question, without failing the parse. */
static bool access_permits(const Parse *parse, enum access_kind kind, const Table *table)
{
    struct access_policy *policy = parse->db->access;

    return access_is_temp(parse->db, table->pSchema) ||
           !policy->refuse(policy, kind, access_owner(table), NULL);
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

    if (table && IsView(table)) access_note_view(parse);
    if (!table || !parse->db->access) return table;
    if (item->fg.fromDDL) return access_settings_for_read(parse, table) ? table : NULL;
    if (!access_is_checked(parse)) return table;
    /* ALTER TABLE checks a new column with it. Its other nested SQL may hold the user's text. */
    if (parse->nested && (table->tabFlags & TF_Eponymous) &&
        strcmp(table->zName, "pragma_quick_check") == 0)
        return table;
    return access_table(parse, ACCESS_QUERY, table) ? table : NULL;
}

/* Nested SQL writes only SQLite's own tables, and DROP TABLE deletes without triggers. */
static bool access_write(Parse *parse, const Table *table, bool reads)
{
    if (!parse->db->access || parse->nested || parse->disableTriggers) return true;
    if (access_is_checked(parse) &&
        (!access_table(parse, ACCESS_EXECUTE, table) ||
         ((reads || parse->bReturning) && !access_table(parse, ACCESS_QUERY, table))))
        return false;
    return access_settings_for_write(parse, table);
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
    if (!parse->db->access || parse->nested ||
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
    if (!table || !access_is_checked(parse)) return false;
    return is_named ? !access_table(parse, ACCESS_QUERY, table)
                    : !access_permits(parse, ACCESS_QUERY, table);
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
    if (!parse->db->access) return true;
    if (parse->db->limited_call) return access_action_in_call(parse, action, b);
    if (!access_is_checked(parse)) return true;
    switch (action) {
    case SQLITE_FUNCTION: /* nested SQL tests a constraint that ALTER TABLE stores */
        return parse->nested ? access_stored_call(parse, b)
                             : access_ask(parse, ACCESS_FUNCTION, b, NULL);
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
