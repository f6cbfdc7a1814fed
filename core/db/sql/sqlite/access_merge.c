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

static bool access_names_source(Expr *condition, const SrcItem *source)
{
    Walker walker = {.xExprCallback = access_find_cursor,
                     .xSelectCallback = sqlite3SelectWalkNoop,
                     .u.iCur = source->iCursor};

    return sqlite3WalkExpr(&walker, condition) == WRC_Abort;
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

static bool access_any_may_fail(const Select *select, const ExprList *list)
{
    for (int i = 0; list && i < list->nExpr; i++)
        if (access_may_fail_in(select, list->a[i].pExpr)) return true;
    return false;
}

/* Whether no error comes of searching it for the value of a hidden row. The first search may
 * compute all of a subquery, or an automatic index. */
static bool access_is_inert(Parse *parse, const SrcItem *item)
{
    if (!item->fg.isSubquery)
        return !IsVirtual(item->pSTab) && !access_uses_virtual_column(item);
    const Select *view = item->u4.pSubq->pSelect;

    if (!access_is_barrier(parse, item) || !access_is_filter(parse, view) ||
        (view->selFlags & SF_Aggregate) || access_may_fail_in(view, view->pWhere) ||
        access_any_may_fail(view, view->pEList) ||
        access_any_may_fail(view, view->pOrderBy))
        return false;
    for (int i = 0; i < view->pSrc->nSrc; i++)
        if (!access_is_inert(parse, &view->pSrc->a[i])) return false;
    return true;
}

/* Whether a term names no row, as "? <> ''" does. SQLite tests such terms before all others. */
static bool access_has_precondition(const SrcList *sources, Expr *condition)
{
    if (!condition || condition->op == TK_INTEGER) return false;
    if (condition->op == TK_AND)
        return access_has_precondition(sources, condition->pLeft) ||
               access_has_precondition(sources, condition->pRight);
    for (int i = 0; i < sources->nSrc; i++)
        if (access_names_source(condition, &sources->a[i])) return false;
    return true;
}

/* "x IN (SELECT ...)" whose rows are the same throughout the statement. */
static bool access_is_fixed_list(const SrcItem *view, Expr *condition)
{
    return condition->op == TK_IN && ExprUseXSelect(condition) &&
           !ExprHasProperty(condition, EP_VarSelect) &&
           !sqlite3ExprIsVector(condition->pLeft) &&
           !access_may_fail(view, condition->pLeft);
}

static bool access_is_column(Expr *operand)
{
    operand = sqlite3ExprSkipCollateAndLikely(operand);
    return operand && (operand->op == TK_COLUMN || operand->op == TK_VECTOR);
}

/* Behind a guard, a comparison could no longer drive the index of a joined table. */
static bool access_guard_costs_index(const SrcItem *view, Expr *condition)
{
    if (!condition || ExprHasProperty(condition, EP_TokenOnly | EP_Leaf)) return false;
    if (condition->op == TK_AND)
        return access_guard_costs_index(view, condition->pLeft) ||
               access_guard_costs_index(view, condition->pRight);
    return (condition->op == TK_OR || condition->op == TK_EXISTS ||
            access_is_column(condition->pLeft) || access_is_column(condition->pRight)) &&
           !access_is_fixed_list(view, condition) && access_may_fail(view, condition);
}

/* Replaces each term that may fail by 1, and returns them. With lists, only the fixed lists. */
static Expr *access_take_terms(Parse *parse, const SrcItem *view, Expr **condition,
                               bool lists)
{
    Expr *term = *condition;

    if (term && term->op == TK_AND) {
        Expr *left = access_take_terms(parse, view, &term->pLeft, lists);

        return sqlite3ExprAnd(parse, left,
                              access_take_terms(parse, view, &term->pRight, lists));
    }
    if (!access_may_fail(view, term) || (lists && !access_is_fixed_list(view, term)))
        return NULL;
    *condition = sqlite3ExprInt32(parse->db, 1);
    return term;
}

/* Before the first row, so that an error does not tell whether a row has reached the list. A list
 * that is a table's stored column has no error. */
static void access_compute_lists(Parse *parse, Expr *lists)
{
    if (lists->op == TK_AND) {
        access_compute_lists(parse, lists->pLeft);
        access_compute_lists(parse, lists->pRight);
    } else if (lists->op == TK_IN) {
        const Select *column = isCandidateForInOpt(lists);

        if (!column || column->pOrderBy || access_any_may_fail(column, column->pEList))
            sqlite3CodeRhsOfIN(parse, lists, parse->nTab++, 0);
    }
}

/* CASE WHEN condition THEN value END. Takes both. */
static Expr *access_case(Parse *parse, Expr *condition, Expr *value)
{
    Expr *choice = sqlite3PExpr(parse, TK_CASE, NULL, NULL);
    ExprList *branch = sqlite3ExprListAppend(parse, NULL, condition);

    branch = sqlite3ExprListAppend(parse, branch, value);
    if (!choice) {
        sqlite3ExprListDelete(parse->db, branch);
        return NULL;
    }
    choice->x.pList = branch;
    sqlite3ExprSetHeightAndFlags(parse, choice);
    return choice;
}

/* Takes the terms. Only in a WHEN do AND and OR skip their second operand, as they do in WHERE. */
static Expr *access_guard(Parse *parse, const Expr *filter, Expr *terms)
{
    /* "k = 5" elsewhere would replace k in the filter, which then no longer tests the row. */
    parse->has_view_guard = 1;
    return access_case(parse, sqlite3ExprDup(parse->db, filter, 0),
                       access_case(parse, terms, sqlite3ExprInt32(parse->db, 1)));
}

/* Returns the new AND above the terms, or NULL. */
static Expr *access_append_terms(Parse *parse, Select *outer, Expr *terms)
{
    return terms ? outer->pWhere = sqlite3PExpr(parse, TK_AND, outer->pWhere, terms)
                 : NULL;
}

static int access_flatten_guarded(Parse *parse, Select *outer, int from, int is_aggregate)
{
    const SrcItem *view = &outer->pSrc->a[from];
    const Expr *filter = view->u4.pSubq->pSelect->pWhere;
    Expr *lists = access_has_precondition(outer->pSrc, outer->pWhere)
                      ? NULL
                      : access_take_terms(parse, view, &outer->pWhere, true);
    Expr *others = access_take_terms(parse, view, &outer->pWhere, false);

    lists = access_append_terms(parse, outer, lists);
    others = access_append_terms(parse, outer, others);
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
    const SrcItem *view = &sources->a[from];

    if (!access_is_barrier(parse, view))
        return flattenSubquery(parse, outer, from, is_aggregate);
    for (int i = 0; i < sources->nSrc; i++)
        if (i != from && !access_is_inert(parse, &sources->a[i])) return 0;
    if (!access_admit_query(view) || access_may_fail(view, outer->pHaving)) return 0;
    if (!access_may_fail(view, outer->pWhere))
        return flattenSubquery(parse, outer, from, is_aggregate);
    return access_is_filter(parse, view->u4.pSubq->pSelect) &&
           !access_has_outer_join(sources) &&
           (sources->nSrc == 1 || !access_guard_costs_index(view, outer->pWhere)) &&
           access_flatten_guarded(parse, outer, from, is_aggregate);
}
