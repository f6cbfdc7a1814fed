/* SPDX-License-Identifier: MIT */
/*
 * deep: where SQLite calls itself, and nothing but the end of the stack would end it.
 *
 * Expressions and what stands in brackets have limits, but queries in a row, and views and
 * triggers that name each other, may go deeper than any thread can.  Where SQLite allocates
 * on the way, that is seen (allowance.c); it need not.  So the functions through which all
 * such ways lead look at the stack themselves, and the statement fails.
 *
 * The functions stand in the place of SQLite's own, as those of work.c.
 */
bool allowance_stack_left(void); /* allowance.h */
#pragma weak allowance_stack_left

/* False: the statement has failed, as if there were no memory; also for what it has taken so
 * far (letters.c). */
static bool deep_goes_on(const Parse *parse)
{
    if (!parse || !allowance_stack_left) return true;
    if (allowance_stack_left() && (!weight_name || weight_name(0))) return true;
    sqlite3OomFault(parse->db);
    return false;
}

int sqlite3Select(Parse *parse, Select *s, SelectDest *to)
{
    return deep_goes_on(parse) ? plain_sqlite3Select(parse, s, to) : 1;
}

int sqlite3WalkSelect(Walker *w, Select *s)
{
    return !s || deep_goes_on(w->pParse) ? plain_sqlite3WalkSelect(w, s) : WRC_Abort;
}

int sqlite3ExprCodeTarget(Parse *parse, Expr *e, int target)
{
    return deep_goes_on(parse) ? plain_sqlite3ExprCodeTarget(parse, e, target) : target;
}

/* --- queries in a row ----------------------------------------------------------------- */

/*
 * SQLite lets 500 stand in a row, but any number if the last is VALUES: so it takes a list
 * of rows, too, of which some are computed.  It calls itself for each of them.
 *
 * How many there are to the left of s, with it, that only follow each other.
 */
static int deep_row(const Select *s)
{
    int n = 0;

    for (; s->pPrior && s->op == TK_ALL && !s->pOrderBy && !s->pLimit; s = s->pPrior) n++;
    return n;
}

/* Where they do more than that, the work grows with the square of their number. */
static bool deep_refuse(Parse *parse, const Select *last, int row)
{
    int n = 0;

    if (last->pNext || (last->selFlags & SF_MultiValue)) return false;
    for (const Select *s = last; s->pPrior; s = s->pPrior) n++;
    if (n == row || n < SQLITE_MAX_COMPOUND_SELECT) return false;
    sqlite3ErrorMsg(parse, "too many terms in compound SELECT");
    return true;
}

static void deep_one(Parse *parse, Select *s, SelectDest *to)
{
    Select *prior = s->pPrior;

    s->pPrior = NULL;
    ExplainQueryPlan((parse, 1, "UNION ALL"));
    sqlite3Select(parse, s, to);
    /* It may have become several. */
    if (s->pPrior) sqlite3ParserAddCleanup(parse, sqlite3SelectDeleteGeneric, s->pPrior);
    s->pPrior = prior;
    s->nSelectRow = sqlite3LogEstAdd(s->nSelectRow, prior->nSelectRow);
}

/* What is in a long row comes one after the other, as plain_multiSelect() would have it. */
static int multiSelect(Parse *parse, Select *last, SelectDest *out)
{
    int n = last->selFlags & (SF_MultiValue | SF_Recursive) ? 0 : deep_row(last);
    SelectDest to = *out;
    Select *s = last;

    if (deep_refuse(parse, last, n)) return SQLITE_ERROR;
    if (n < SQLITE_MAX_COMPOUND_SELECT) return plain_multiSelect(parse, last, out);
    if (to.eDest == SRT_EphemTab) {
        sqlite3VdbeAddOp2(parse->pVdbe, OP_OpenEphemeral, to.iSDParm,
                          last->pEList->nExpr);
        to.eDest = SRT_Table;
    }
    ExplainQueryPlan((parse, 1, "COMPOUND QUERY"));
    for (int i = 0; i < n; i++) s = s->pPrior;
    sqlite3Select(parse, s, &to);
    while (s != last && parse->nErr == 0) {
        s = s->pNext;
        deep_one(parse, s, &to);
    }
    if (!last->pNext) ExplainQueryPlanPop(parse);
    out->iSdst = to.iSdst;
    out->nSdst = to.nSdst;
    out->iSDParm2 = to.iSDParm2;
    return parse->nErr > 0;
}

/* The first order of a column that any of them has, from the left.  For each of them
 * plain_multiSelectCollSeq() calls itself. */
static CollSeq *multiSelectCollSeq(Parse *parse, Select *last, int column)
{
    Select *s = last;

    while (s->pPrior) s = s->pPrior;
    for (;; s = s->pNext) {
        /* Several rows of VALUES have become a subquery, whose columns say BINARY. */
        bool is_rows = (s->selFlags & SF_Values) && s->pSrc->nSrc > 0;
        CollSeq *found =
            is_rows ? NULL : sqlite3ExprCollSeq(parse, s->pEList->a[column].pExpr);

        if (found || s == last) return found;
    }
}
