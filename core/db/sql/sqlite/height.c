/* SPDX-License-Identifier: MIT */
/*
 * height: SQLite's limit of how high an expression may be, for all that it may hold.
 *
 * SQLite calls itself for each level of an expression, so it lets none have more than
 * SQLITE_LIMIT_EXPR_DEPTH.  But it forgets what stands behind BETWEEN and in a
 * row of values, windows, FILTER, the ORDER BY of an aggregate, and FROM and WITH of a
 * subquery.  A chain that goes on there ended the process, by the schema of a loaded file,
 * too.  How deep they may stand in each other without any operator the parser limits.
 *
 * The functions stand in the place of SQLite's own, as those of work.c.
 */

static void height_settle(Expr *e);

/* Of something that may have got more since it was made. */
static void height_of(Expr *e, int *height)
{
    height_settle(e);
    heightOfExpr(e, height);
}

static void height_of_window(const Window *w, int *height)
{
    heightOfExprList(w->pPartition, height);
    heightOfExprList(w->pOrderBy, height);
    height_of(w->pFilter, height);
    height_of(w->pStart, height);
    height_of(w->pEnd, height);
}

static void heightOfSelect(const Select *s, int *height)
{
    plain_heightOfSelect(s, height);
    for (; s; s = s->pPrior) {
        height_of(s->pWhere, height);
        height_of(s->pHaving, height);
        for (const Window *w = s->pWinDefn; w; w = w->pNextWin)
            height_of_window(w, height);
        for (int i = 0; s->pWith && i < s->pWith->nCte; i++)
            heightOfSelect(s->pWith->a[i].pSelect, height);
        for (int i = 0; s->pSrc && i < s->pSrc->nSrc; i++) {
            const SrcItem *from = &s->pSrc->a[i];

            if (from->fg.isSubquery) heightOfSelect(from->u4.pSubq->pSelect, height);
            if (from->fg.isTabFunc) heightOfExprList(from->u1.pFuncArg, height);
            if (!from->fg.isUsing) height_of(from->u3.pOn, height);
        }
    }
}

/* Before it becomes part of another: what it was given after its height was set. */
static void height_settle(Expr *e)
{
    int height = 0;

    if (!e || ExprHasProperty(e, EP_TokenOnly | EP_Leaf)) return;
    if (e->op == TK_BETWEEN || e->op == TK_VECTOR) {
        heightOfExprList(e->x.pList, &height);
    } else if (e->op == TK_FUNCTION) {
        if (e->pLeft) heightOfExprList(e->pLeft->x.pList, &height); /* ORDER BY */
        /* A copy lacks it where there was no memory for it. */
        if (ExprHasProperty(e, EP_WinFunc) && e->y.pWin)
            height_of_window(e->y.pWin, &height);
    }
    if (e->nHeight <= height) e->nHeight = height + 1;
}

void sqlite3ExprAttachSubtrees(sqlite3 *db, Expr *root, Expr *left, Expr *right)
{
    height_settle(left);
    height_settle(right);
    plain_sqlite3ExprAttachSubtrees(db, root, left, right);
}

ExprList *sqlite3ExprListAppend(Parse *parse, ExprList *list, Expr *e)
{
    height_settle(e);
    return plain_sqlite3ExprListAppend(parse, list, e);
}

Expr *sqlite3ExprAddCollateToken(Parse *parse, Expr *e, const Token *name, int dequote)
{
    height_settle(e);
    return plain_sqlite3ExprAddCollateToken(parse, e, name, dequote);
}
