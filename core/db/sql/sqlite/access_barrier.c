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

static bool access_is_barrier(const Parse *parse, const SrcItem *item)
{
    return parse->db->access && item->pSTab && IsView(item->pSTab) &&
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
