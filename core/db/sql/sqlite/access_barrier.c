/* SPDX-License-Identifier: MIT */
/*
 * Makes a view a barrier for a limited user.
 *
 * The planner may test the user's condition on a row before the view's own condition drops that
 * row. An error could then reveal it. So only conditions that cannot fail enter a view.
 */

/* A virtual table keeps its statements for all users, and its content may be a view. Such a
 * statement is prepared again when a limited user's request begins or ends. */
static void access_note_view(Parse *parse)
{
    Vdbe *statement = sqlite3ParseToplevel(parse)->pVdbe;

    if (!statement || parse->db->nVdbeExec == 0) return;
    statement->has_inner_view = 1;
    parse->db->has_inner_views = 1;
}

static void access_expire_inner_views(sqlite3 *db)
{
    db->has_inner_views = 0;
    for (Vdbe *statement = db->pVdbe; statement; statement = statement->pVNext)
        if (statement->has_inner_view) statement->expired = 1;
}

static int access_find_forbidden_table(Walker *walker, Select *select)
{
    struct access_policy *policy = walker->pParse->db->access;

    for (int i = 0; select->pSrc && i < select->pSrc->nSrc; i++) {
        const SrcItem *item = &select->pSrc->a[i];

        if (item->fg.isSubquery) continue;
        if (item->pSTab->tabFlags & TF_Eponymous
                ? policy->refuse(policy, ACCESS_TABLE_FUNCTION, item->pSTab->zName,
                                 NULL) != NULL
                : !access_permits(walker->pParse, ACCESS_QUERY, item->pSTab))
            return WRC_Abort;
    }
    return WRC_Continue;
}

/* A view hides nothing from a user who may read all the tables behind it. */
static bool access_is_barrier(Parse *parse, const SrcItem *item)
{
    Walker walker = {.pParse = parse,
                     .xExprCallback = sqlite3ExprWalkNoop,
                     .xSelectCallback = access_find_forbidden_table};

    return parse->db->access && item->fg.isSubquery && IsView(item->pSTab) &&
           !access_is_temp(parse->db, item->pSTab->pSchema) &&
           sqlite3WalkSelect(&walker, item->u4.pSubq->pSelect) == WRC_Abort;
}

static bool access_never_fails(const char *function)
{
    static const char *const names[] = {
        "coalesce", "current_date", "current_time", "current_timestamp",
        "date",     "datetime",     "ifnull",       "iif",
        "instr",    "julianday",    "length",       "lower",
        "nullif",   "substr",       "time",         "trim",
        "typeof",   "unixepoch",    "upper"};

    for (size_t i = 0; i < ArraySize(names); i++)
        if (plain_sqlite3StrICmp(function, names[i]) == 0) return true;
    return false;
}

struct access_failures {
    Walker walker;
    const SrcItem
        *sources; /* whose columns count as the expressions that they stand for */
    int n;
};

static int access_find_failure(Walker *walker, Expr *expr);

static bool access_may_fail_over(Expr *condition, const SrcItem *sources, int n)
{
    struct access_failures search = {
        {.xExprCallback = access_find_failure, .xSelectCallback = sqlite3SelectWalkFail},
        sources,
        n};

    return sqlite3WalkExpr(&search.walker, condition) != WRC_Continue;
}

static bool access_may_fail_in(const Select *select, Expr *expr)
{
    return access_may_fail_over(expr, select->pSrc->a, select->pSrc->nSrc);
}

/* Once it has entered that view. */
static bool access_may_fail(const SrcItem *view, Expr *condition)
{
    return access_may_fail_over(condition, view, 1);
}

static bool access_expansion_may_fail(const Walker *walker, const Expr *column)
{
    const struct access_failures *search = (const struct access_failures *)walker;

    for (const SrcItem *item = search->sources; item < search->sources + search->n;
         item++) {
        if (item->iCursor != column->iTable || !item->fg.isSubquery ||
            column->iColumn < 0)
            continue;
        for (const Select *arm = item->u4.pSubq->pSelect; arm; arm = arm->pPrior)
            if (access_may_fail_in(arm, arm->pEList->a[column->iColumn].pExpr))
                return true;
    }
    return false;
}

/* Even a constant call runs only when a row reaches it. */
static int access_find_failure(Walker *walker, Expr *expr)
{
    switch (expr->op) {
    case TK_FUNCTION:
        return access_never_fails(expr->u.zToken) ? WRC_Continue : WRC_Abort;
    case TK_COLUMN:
        if (expr->y.pTab && expr->iColumn >= 0 &&
            (expr->y.pTab->aCol[expr->iColumn].colFlags & COLFLAG_VIRTUAL))
            return WRC_Abort;
        return access_expansion_may_fail(walker, expr) ? WRC_Abort : WRC_Continue;
    case TK_CONCAT:
    case TK_RAISE: return WRC_Abort;
    default: return WRC_Continue;
    }
}

static int access_find_value(Walker *, Expr *expr)
{
    return expr->op == TK_COLUMN ? WRC_Abort : WRC_Continue;
}

/* A call that a stored value can make fail. Patterns and MATCH fail only by their other operand. */
static int access_find_fragile_call(Walker *walker, Expr *expr)
{
    Walker columns = {.xExprCallback = access_find_value,
                      .xSelectCallback = sqlite3SelectWalkNoop};

    if (expr->op == TK_COLUMN && access_expansion_may_fail(walker, expr))
        return WRC_Abort;
    if (expr->op != TK_FUNCTION || access_never_fails(expr->u.zToken))
        return WRC_Continue;
    const bool matches = plain_sqlite3StrICmp(expr->u.zToken, "like") == 0 ||
                         plain_sqlite3StrICmp(expr->u.zToken, "glob") == 0 ||
                         plain_sqlite3StrICmp(expr->u.zToken, "match") == 0;

    return sqlite3WalkExpr(&columns,
                           matches && expr->x.pList ? expr->x.pList->a[0].pExpr : expr);
}

static bool access_uses_virtual_column(const SrcItem *item)
{
    for (int i = 0; !item->fg.isSubquery && i < item->pSTab->nCol; i++)
        if ((item->pSTab->aCol[i].colFlags & COLFLAG_VIRTUAL) &&
            (item->colUsed & MASKBIT(MIN(i, BMS - 1))))
            return true;
    return false;
}

static int access_inspect_select(Walker *walker, Select *select)
{
    struct access_failures calls = {{.xExprCallback = access_find_fragile_call,
                                     .xSelectCallback = sqlite3SelectWalkNoop},
                                    select->pSrc->a,
                                    select->pSrc->nSrc};

    for (int i = 0; i < select->pSrc->nSrc; i++) {
        SrcItem *item = &select->pSrc->a[i];

        /* The planner builds no automatic index on it, which would compute that column for all rows. */
        if (access_uses_virtual_column(item)) item->fg.isCorrelated = 1;
    }
    if (select->pSrc->nSrc > 1) walker->u.n++;
    if (select->pWhere) walker->u.n += select->pWhere->op == TK_AND ? 2 : 1;
    walker->eCode |= sqlite3WalkExpr(&calls.walker, select->pWhere) == WRC_Abort;
    return WRC_Continue;
}

/* Whether the user's query may change the view's plan. That could run one of the view's own
 * conditions, and so its error, before another one has dropped the row. */
static bool access_admit_query(const SrcItem *view)
{
    Walker walker = {.xExprCallback = sqlite3ExprWalkNoop,
                     .xSelectCallback = access_inspect_select};

    sqlite3WalkSelect(&walker, view->u4.pSubq->pSelect);
    return !walker.eCode || walker.u.n < 2;
}

static int access_push_harmless(Parse *parse, Select *view, Expr *condition,
                                SrcList *sources, int from)
{
    if (condition && condition->op == TK_AND)
        return access_push_harmless(parse, view, condition->pRight, sources, from) |
               access_push_harmless(parse, view, condition->pLeft, sources, from);
    return !access_may_fail(&sources->a[from], condition) &&
           pushDownWhereTerms(parse, view, condition, sources, from);
}

static int access_push_down(Parse *parse, Select *view, Expr *condition, SrcList *sources,
                            int from)
{
    if (!access_is_barrier(parse, &sources->a[from]))
        return pushDownWhereTerms(parse, view, condition, sources, from);
    return access_admit_query(&sources->a[from]) &&
           access_push_harmless(parse, view, condition, sources, from);
}
