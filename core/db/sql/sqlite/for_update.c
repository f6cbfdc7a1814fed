/* SPDX-License-Identifier: MIT */
/*
 * Compiles the comment FOR UPDATE [isolation#locks] into a statement's program, for footprint.c.
 *
 * It applies to the FROM clause of its own SELECT, and to the views and subqueries there. Their
 * cursors get a mark, no index covers them, and each row that passes WHERE goes into the digest.
 */

/* --- the parser --------------------------------------------------------------------- */

static int for_update_token(const char **at, Token *t)
{
    int type;

    do {
        *t = (Token){*at, (unsigned)sqlite3GetToken((const u8 *)*at, &type)};
        *at += t->n;
    } while (type == TK_SPACE);
    return type;
}

static u64 for_update_depth(const Parse *parse)
{
    return (u64)1 << MIN((unsigned)parse->forUpdate.depth, 63);
}

static void for_update_see_comment(Parse *parse, const char *at)
{
    Token t;

    if (*at != '/' || parse->db->init.busy) return;
    parse->forUpdate.by_key |=
        strncmp(at, FOOTPRINT_BY_KEY, strlen(FOOTPRINT_BY_KEY)) == 0;
    at += 2;
    if (for_update_token(&at, &t) != TK_FOR) return;
    int type = for_update_token(&at, &t);

    if (type == TK_NO && for_update_token(&at, &t) == TK_KEY)
        type = for_update_token(&at, &t);
    if (type != TK_UPDATE) return;
    parse->forUpdate.of =
        !parse->forUpdate.pending && for_update_token(&at, &t) == TK_OF ? at : NULL;
    parse->forUpdate.pending |= for_update_depth(parse);
    parse->forUpdate.is_used = true;
}

static bool for_update_lists(Parse *parse, const char *at, const char *name)
{
    bool found = false;
    Token t;

    for (int type = TK_COMMA; name && !found && (type == TK_COMMA || type == TK_DOT);
         type = for_update_token(&at, &t)) {
        (void)for_update_token(&at, &t);
        char *listed = sqlite3NameFromToken(parse->db, &t);

        found = listed && sqlite3StrICmp(listed, name) == 0;
        sqlite3DbFree(parse->db, listed);
    }
    return found;
}

/* The parser is at the token after s, so it has seen the comments at its end. */
static void for_update_end_select(Parse *parse, Select *s)
{
    const char *of = parse->forUpdate.of;

    if (parse->forUpdate.pending < for_update_depth(parse)) return;
    for (; s; s = s->pPrior) {
        for (int i = 0; s->pSrc && i < s->pSrc->nSrc; i++) {
            SrcItem *item = &s->pSrc->a[i];

            if (of &&
                !for_update_lists(parse, of, item->zAlias ? item->zAlias : item->zName))
                continue;
            item->fg.forUpdate = 1;
            parse->forUpdate.pending &= for_update_depth(parse) - 1;
            parse->forUpdate.of = NULL;
        }
    }
}

/* After views are expanded, and before subqueries are flattened. */
static void for_update_inherit(Select *s, bool inherits)
{
    for (; s; s = s->pPrior) {
        for (int i = 0; s->pSrc && i < s->pSrc->nSrc; i++) {
            SrcItem *item = &s->pSrc->a[i];

            item->fg.forUpdate |= inherits;
            if (item->fg.isSubquery)
                for_update_inherit(item->u4.pSubq->pSelect, item->fg.forUpdate);
        }
    }
}

/* --- the planner -------------------------------------------------------------------- */

/* Statistics may favour a scan, which would visit the rows that SKIP LOCKED has skipped. */
static void for_update_prefer_keys(const WhereInfo *w, WhereLoop *loop)
{
    enum { MILLIONFOLD = 200 };
    const Table *table = w->pTabList->a[loop->iTab].pSTab;
    const bool is_lookup =
        !(loop->wsFlags & (WHERE_VIRTUALTABLE | WHERE_MULTI_OR | WHERE_AUTO_INDEX)) &&
        loop->u.btree.nEq > 0 &&
        ((loop->wsFlags & WHERE_IPK) ||
         (IsUniqueIndex(loop->u.btree.pIndex) &&
          loop->u.btree.nEq >= loop->u.btree.pIndex->nKeyCol));

    if (!is_lookup && IsOrdinaryTable(table) && !(table->tabFlags & TF_Ephemeral))
        loop->rRun += MILLIONFOLD;
}

/* NULL unless the level reads a table FOR UPDATE. */
static SrcItem *for_update_item(const WhereInfo *w, const WhereLevel *level)
{
    SrcItem *item = &w->pTabList->a[level->iFrom];

    return item->fg.forUpdate && !item->fg.isSubquery && !item->fg.isRecursive ? item
                                                                               : NULL;
}

/* The visit of the table's row locks it against a query that finds it another way. */
static void for_update_uncover(WhereInfo *w)
{
    for (WhereLevel *level = w->a; level < w->a + w->nLevel; level++) {
        SrcItem *item = for_update_item(w, level);
        WhereLoop *loop = level->pWLoop;

        if (!item || !IsOrdinaryTable(item->pSTab)) continue;
        item->colUsed =
            item->pSTab->nCol >= BMS ? ALLBITS : MASKBIT(item->pSTab->nCol) - 1;
        if ((loop->wsFlags & WHERE_INDEXED) &&
            loop->u.btree.pIndex->tnum != item->pSTab->tnum)
            loop->wsFlags &= ~(u32)WHERE_IDX_ONLY;
    }
}

/* --- the program -------------------------------------------------------------------- */

static void for_update_code_digest(Parse *parse, const SrcItem *item)
{
    static const FuncDef digest = {.nArg = -1,
                                   .funcFlags = SQLITE_UTF8 | SQLITE_FUNC_BUILTIN,
                                   .xSFunc = footprint_digest_values,
                                   .zName = "for_update"};
    Table *table = item->pSTab;
    Vdbe *v = parse->pVdbe;
    const int first = parse->nMem + 1, start = sqlite3VdbeCurrentAddr(v);

    for (int i = HasRowid(table) ? XN_ROWID : 0; i < table->nCol; i++)
        if (i < 0 || !(table->aCol[i].colFlags & COLFLAG_VIRTUAL))
            sqlite3ExprCodeGetColumnOfTable(v, table, item->iCursor, i, ++parse->nMem);
    for (int at = start; at < sqlite3VdbeCurrentAddr(v); at++)
        if (sqlite3VdbeGetOp(v, at)->opcode == OP_Column)
            sqlite3VdbeGetOp(v, at)->p5 |= FOOTPRINT_FOR_UPDATE;
    const int result = ++parse->nMem;

    sqlite3VdbeAddFunctionCall(parse, 0, first, result, result - first, &digest, 0);
}

static void for_update_code_mark(Vdbe *v, int cursor)
{
    sqlite3VdbeAddOp1(v, OP_Noop, cursor);
    sqlite3VdbeChangeP5(v, FOOTPRINT_FOR_UPDATE);
}

/* At the start of the innermost loop's body. */
static void for_update_code(const WhereInfo *w)
{
    for (const WhereLevel *level = w->a; level < w->a + w->nLevel; level++) {
        const SrcItem *item = for_update_item(w, level);

        if (!item) continue;
        for_update_code_mark(w->pParse->pVdbe, level->iTabCur);
        if (level->pWLoop->wsFlags & WHERE_INDEXED)
            for_update_code_mark(w->pParse->pVdbe, level->iIdxCur);
        if (IsOrdinaryTable(item->pSTab) && !(w->wctrlFlags & WHERE_OR_SUBCLAUSE))
            for_update_code_digest(w->pParse, item);
    }
}
