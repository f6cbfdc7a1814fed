/* SPDX-License-Identifier: MIT */
/*
 * Merges a view into a limited user's query, so that the indexes behind it serve that query.
 *
 * The user's conditions that may fail become CASE WHEN the view's condition THEN those END. In any
 * plan, they then run only on rows that the view shows. A query that does not fit this form keeps
 * the view as a barrier (access_barrier.c).
 */

static int access_find_cursor(Walker *walker, Expr *expr)
{
    return expr->op == TK_COLUMN && expr->iTable == walker->u.iCur ? WRC_Abort
                                                                   : WRC_Continue;
}

static int access_find_volatile(Walker *, Expr *expr)
{
    return expr->op == TK_FUNCTION && !ExprHasProperty(expr, EP_ConstFunc) ? WRC_Abort
                                                                           : WRC_Continue;
}

static bool access_has_outer_join(const SrcList *sources)
{
    for (int i = 0; i < sources->nSrc; i++)
        if (sources->a[i].fg.jointype & (JT_OUTER | JT_LTORJ)) return true;
    return false;
}

/* Whether a copy of the view's condition tells which rows it shows. It must name each joined
 * table, or the planner would test it before that table has a row. */
static bool access_is_filter(Parse *parse, const Select *view)
{
    const SrcList *sources = view->pSrc;
    Walker volatile_calls = {.xExprCallback = access_find_volatile,
                             .xSelectCallback = sqlite3SelectWalkNoop};

    if (view->pPrior || view->pLimit || access_has_outer_join(sources) ||
        sqlite3WalkExpr(&volatile_calls, view->pWhere))
        return false;
    if (sources->nSrc == 1 && access_is_barrier(parse, sources->a)) return true;
    for (int i = 0; i < sources->nSrc; i++) {
        const SrcItem *item = &sources->a[i];
        Walker uses = {.xExprCallback = access_find_cursor, .u.iCur = item->iCursor};

        if (item->fg.isSubquery || IsVirtual(item->pSTab) ||
            (sources->nSrc > 1 && !sqlite3WalkExpr(&uses, view->pWhere)))
            return false;
    }
    return true;
}

/* Whether it can be searched for the value of a hidden row without an error. A virtual table
 * cannot. */
static bool access_is_inert(Parse *parse, const SrcItem *item)
{
    if (!item->fg.isSubquery) return !IsVirtual(item->pSTab);
    const Select *view = item->u4.pSubq->pSelect;

    if (!access_is_barrier(parse, item) || !access_is_filter(parse, view) ||
        access_may_fail(parse, view->pWhere))
        return false;
    for (int i = 0; i < view->pEList->nExpr; i++)
        if (access_may_fail(parse, view->pEList->a[i].pExpr)) return false;
    return view->pSrc->nSrc != 1 || access_is_inert(parse, view->pSrc->a);
}

/* "x IN (SELECT ...)" whose rows are the same throughout the statement. */
static bool access_is_fixed_list(Parse *parse, Expr *condition)
{
    return condition->op == TK_IN && ExprUseXSelect(condition) &&
           !ExprHasProperty(condition, EP_VarSelect) &&
           !sqlite3ExprIsVector(condition->pLeft) &&
           !access_may_fail(parse, condition->pLeft);
}

static bool access_is_column(Expr *operand)
{
    operand = sqlite3ExprSkipCollateAndLikely(operand);
    return operand && (operand->op == TK_COLUMN || operand->op == TK_VECTOR);
}

/* Behind a guard, a comparison could no longer drive the index of a joined table. */
static bool access_guard_costs_index(Parse *parse, Expr *condition)
{
    if (!condition || ExprHasProperty(condition, EP_TokenOnly | EP_Leaf)) return false;
    if (condition->op == TK_AND)
        return access_guard_costs_index(parse, condition->pLeft) ||
               access_guard_costs_index(parse, condition->pRight);
    return (condition->op == TK_OR || condition->op == TK_EXISTS ||
            access_is_column(condition->pLeft) || access_is_column(condition->pRight)) &&
           !access_is_fixed_list(parse, condition) && access_may_fail(parse, condition);
}

/* Replaces each term that may fail by 1, and returns them. With lists, only the fixed lists. */
static Expr *access_take_terms(Parse *parse, Expr **condition, bool lists)
{
    Expr *term = *condition;

    if (term && term->op == TK_AND) {
        Expr *left = access_take_terms(parse, &term->pLeft, lists);

        return sqlite3ExprAnd(parse, left,
                              access_take_terms(parse, &term->pRight, lists));
    }
    if (!access_may_fail(parse, term) || access_is_fixed_list(parse, term) != lists)
        return NULL;
    *condition = sqlite3ExprInt32(parse->db, 1);
    return term;
}

/* Before the first row, so that an error does not tell whether a row has reached the list. A list
 * that is a table's column has no error. */
static void access_compute_lists(Parse *parse, Expr *lists)
{
    if (lists->op == TK_AND) {
        access_compute_lists(parse, lists->pLeft);
        access_compute_lists(parse, lists->pRight);
    } else if (lists->op == TK_IN && !isCandidateForInOpt(lists)) {
        sqlite3CodeRhsOfIN(parse, lists, parse->nTab++, 0);
    }
}

/* Takes the condition. */
static Expr *access_guard(Parse *parse, const Expr *filter, Expr *condition)
{
    Expr *guard = sqlite3PExpr(parse, TK_CASE, NULL, NULL);
    ExprList *branch =
        sqlite3ExprListAppend(parse, NULL, sqlite3ExprDup(parse->db, filter, 0));

    branch = sqlite3ExprListAppend(parse, branch, condition);
    if (!guard) {
        sqlite3ExprListDelete(parse->db, branch);
        return NULL;
    }
    guard->x.pList = branch;
    sqlite3ExprSetHeightAndFlags(parse, guard);
    /* "k = 5" elsewhere would replace k in the filter, which then no longer tests the row. */
    parse->has_view_guard = 1;
    return guard;
}

/* Moves the terms to the end of the WHERE clause. Returns the AND above them, or NULL. */
static Expr *access_set_apart(Parse *parse, Select *outer, bool lists)
{
    Expr *terms = access_take_terms(parse, &outer->pWhere, lists);

    return terms ? outer->pWhere = sqlite3PExpr(parse, TK_AND, outer->pWhere, terms)
                 : NULL;
}

static int access_flatten_guarded(Parse *parse, Select *outer, int from, int is_aggregate)
{
    const Expr *filter = outer->pSrc->a[from].u4.pSubq->pSelect->pWhere;
    Expr *lists = access_set_apart(parse, outer, true);
    Expr *others = access_set_apart(parse, outer, false);

    if (parse->db->mallocFailed || !flattenSubquery(parse, outer, from, is_aggregate))
        return 0;
    if (parse->nErr || parse->db->mallocFailed) return 1;
    if (lists) access_compute_lists(parse, lists->pRight);
    if (others && filter) others->pRight = access_guard(parse, filter, others->pRight);
    return 1;
}

/* Replaces flattenSubquery(). */
static int access_flatten(Parse *parse, Select *outer, int from, int is_aggregate)
{
    const SrcList *sources = outer->pSrc;

    if (!access_is_barrier(parse, &sources->a[from]))
        return flattenSubquery(parse, outer, from, is_aggregate);
    for (int i = 0; i < sources->nSrc; i++)
        if (i != from && !access_is_inert(parse, &sources->a[i])) return 0;
    if (access_may_fail(parse, outer->pHaving)) return 0;
    if (!access_may_fail(parse, outer->pWhere))
        return flattenSubquery(parse, outer, from, is_aggregate);
    return access_is_filter(parse, sources->a[from].u4.pSubq->pSelect) &&
           !access_has_outer_join(sources) &&
           (sources->nSrc == 1 || !access_guard_costs_index(parse, outer->pWhere)) &&
           access_flatten_guarded(parse, outer, from, is_aggregate);
}
