/* SPDX-License-Identifier: MIT */
/*
 * names: how long SQLite looks for the names in a statement.
 *
 * It goes through a list for each, and does nothing else on the way at which a statement
 * could be ended.
 *
 * The functions stand in the place of SQLite's own, as those of work.c.
 */
#include "core/db/sql/program.h"

/* So many are looked at.  False: that was too much, and the statement has failed. */
static bool names_work(Parse *parse, u64 n)
{
    if (work_on_list(n)) return true;
    sqlite3ErrorMsg(parse, "interrupted");
    parse->rc = SQLITE_INTERRUPT;
    return false;
}

/* Names are seldom alike, but may be long. */
static u64 names_like(u64 n, const char *name)
{
    return n * (4 + strlen(name) / 8);
}

/* A column: among those of all tables, of most of which only a hash is compared, and what
 * the statement itself calls so. */
static int lookupName(Parse *parse, const char *db, const char *table, const Expr *column,
                      NameContext *in, Expr *e)
{
    const char *name = column->u.zToken;
    u64 columns = 0, given = 0;

    for (const NameContext *c = in; c; c = c->pNext) {
        for (int i = 0; c->pSrcList && i < c->pSrcList->nSrc; i++)
            columns += (u64)c->pSrcList->a[i].pSTab->nCol;
        if ((c->ncFlags & NC_UEList) && c->uNC.pEList) given += (u64)c->uNC.pEList->nExpr;
    }
    u64 n = columns * (1 + strlen(name) / 32) + names_like(given, name);
    return names_work(parse, n) ? plain_lookupName(parse, db, table, column, in, e)
                                : WRC_Abort;
}

static bool names_authorize_join(Parse *parse, const SrcList *from)
{
    for (int i = 0; i < from->nSrc; i++) {
        const Table *t = from->a[i].pSTab;

        if (t && !(t->tabFlags & TF_Ephemeral) &&
            sqlite3AuthCheck(parse, PROGRAM_JOINS_BY_NAME, t->zName, "", NULL) ==
                SQLITE_DENY)
            return false;
    }
    return true;
}

/* NATURAL and USING: each column among those of all tables before. */
static int sqlite3ProcessJoin(Parse *parse, Select *s)
{
    u64 before = 0, n = 0;

    for (int i = 0; i < s->pSrc->nSrc; i++) {
        const SrcItem *t = &s->pSrc->a[i];

        if (!t->pSTab) continue;
        if (t->fg.jointype & JT_NATURAL)
            n += before * (u64)t->pSTab->nCol;
        else if (t->fg.isUsing)
            n += before * (u64)t->u3.pUsing->nId;
        before += (u64)t->pSTab->nCol;
    }
    if (n > 0 && !names_authorize_join(parse, s->pSrc)) return 1;
    return !names_work(parse, n) || plain_sqlite3ProcessJoin(parse, s);
}

static Window *windowFind(Parse *parse, Window *list, const char *name)
{
    Window *found = plain_windowFind(parse, list, name);
    u64 n = 0;

    for (const Window *w = list; w && w != found; w = w->pNextWin) n++;
    return names_work(parse, names_like(n, name)) ? found : NULL;
}

/* Each is looked for among all. */
int sqlite3WindowRewrite(Parse *parse, Select *s)
{
    u64 n = 0;

    for (const Window *w = s->pWin; w; w = w->pNextWin) n++;
    return names_work(parse, n * n) ? plain_sqlite3WindowRewrite(parse, s)
                                    : SQLITE_INTERRUPT;
}

/* A query becomes part of the one around it: in all that this holds, the columns of one are
 * put in the place of the other's.  Views and common table expressions that name each other
 * make thousands of queries, and for each of them SQLite goes through all. */
static Expr *substExpr(SubstContext *c, Expr *e)
{
    return e && names_work(c->pParse, 1) ? plain_substExpr(c, e) : e;
}

/* So many tables come with it, and all is gone through for each. */
static _Thread_local u64 names_tables = 1;

static void substSelect(SubstContext *c, Select *s, int all)
{
    enum { QUERY = 150 };

    if (s && names_work(c->pParse, QUERY * (1 + names_tables) / 2))
        plain_substSelect(c, s, all);
}

static int flattenSubquery(Parse *parse, Select *s, int at, int aggregate)
{
    int done;

    names_tables = 1;
    for (const Select *q = s->pSrc->a[at].u4.pSubq->pSelect; q; q = q->pPrior)
        if ((u64)q->pSrc->nSrc > names_tables) names_tables = (u64)q->pSrc->nSrc;
    done = plain_flattenSubquery(parse, s, at, aggregate);
    names_tables = 1;
    return done;
}

/* WHERE a=1 AND b=2 ...: which columns are constant? */
static void constInsert(WhereConst *known, Expr *column, Expr *value, Expr *e)
{
    if (names_work(known->pParse, (u64)known->nConst))
        plain_constInsert(known, column, value, e);
}

static int propagateConstantExprRewriteOne(WhereConst *known, Expr *e, int ignore)
{
    if (e->op == TK_COLUMN && !names_work(known->pParse, (u64)known->nConst))
        return WRC_Abort;
    return plain_propagateConstantExprRewriteOne(known, e, ignore);
}

/* A parameter.  plain_sqlite3VListNameToNum() compares each from its first letter, in
 * which thousands do not differ, and takes ten times as long. */
int sqlite3VListNameToNum(VList *list, const char *name, int n)
{
    int size = n / 4 + 3; /* as sqlite3VListAdd() has it */

    if (!list || n <= 0) return 0;
    work_on_list((u64)list[1] / 4);
    for (int i = 2; i < list[1]; i += list[i + 1]) {
        const char *z = (const char *)&list[i + 2];

        if (list[i + 1] == size && z[n - 1] == name[n - 1] && strncmp(z, name, n) == 0 &&
            z[n] == 0)
            return list[i];
    }
    return 0;
}

/* For each ?N that is not the greatest so far. */
const char *sqlite3VListNumToName(VList *list, int number)
{
    const char *name = plain_sqlite3VListNumToName(list, number);

    if (!list) return name;
    work_on_list((u64)(name ? (const int *)name - list : list[1]) / 4);
    return name;
}

/* A schema is read often.  So its long lists are taken as they are: of two of a name the first
 * counts. */
static With *names_add_unseen(Parse *parse, With *with, Cte *cte)
{
    With *more = sqlite3DbRealloc(parse->db, with, SZ_WITH(with->nCte + 1));

    if (!more) {
        sqlite3CteDelete(parse->db, cte);
        return with;
    }
    more->a[more->nCte++] = *cte;
    sqlite3DbFree(parse->db, cte);
    return more;
}

/* Each common table expression is compared with those before it, */
With *sqlite3WithAdd(Parse *parse, With *with, Cte *cte)
{
    enum { SHORT = 200 };

    if (parse->db->init.busy && cte && cte->zName && with && with->nCte > SHORT)
        return names_add_unseen(parse, with, cte);
    if (!cte || !cte->zName || !with ||
        names_work(parse, names_like((u64)with->nCte, cte->zName)))
        return plain_sqlite3WithAdd(parse, with, cte);
    sqlite3CteDelete(parse->db, cte);
    return with;
}

/* and each table of a query with all of them. */
static int resolveFromTermToCte(Parse *parse, Walker *w, SrcItem *from)
{
    u64 n = 0;

    for (const With *with = parse->pWith; with; with = with->pOuter) n += (u64)with->nCte;
    if (n > 0 && from->zName && !names_work(parse, names_like(n, from->zName))) return 2;
    return plain_resolveFromTermToCte(parse, w, from);
}

/* A trigger: among all that the statement has started. */
static TriggerPrg *getRowTrigger(Parse *parse, Trigger *trigger, Table *t, int on_error)
{
    enum { NEAR = 1000, FAR = 8 }; /* the others lie too far apart for a cache: places */
    u64 n = 1;

    if (parse->nErr) return NULL; /* SQLite goes on to all the others */
    for (const TriggerPrg *p = sqlite3ParseToplevel(parse)->pTriggerPrg; p; p = p->pNext)
        n++;
    if (n > NEAR) n = NEAR + (n - NEAR) * FAR;
    return names_work(parse, n) ? plain_getRowTrigger(parse, trigger, t, on_error) : NULL;
}

/* A column that a query with GROUP BY or sum() needs: among all those. */
static void findOrCreateAggInfoColumn(Parse *parse, AggInfo *info, Expr *e)
{
    if (names_work(parse, (u64)info->nColumn))
        plain_findOrCreateAggInfoColumn(parse, info, e);
}

/* Each sum() is compared with those before it, which counts there. */
static int analyzeAggregate(Walker *w, Expr *e)
{
    Parse *parse = w->u.pNC->pParse;

    if (parse->nErr || !names_work(parse, 0)) return WRC_Abort;
    return plain_analyzeAggregate(w, e);
}

/* (a AND b ...) OR (c AND d ...): each of the one side with each of the other. */
static WhereTerm *whereNthSubterm(WhereTerm *side, int n)
{
    enum { PAIR = 2 };

    return work_on_list(PAIR) ? plain_whereNthSubterm(side, n) : NULL;
}

/* ORDER BY a, b: what the query gives a name. */
static int resolveAsName(Parse *parse, ExprList *given, Expr *e)
{
    if (e->op == TK_ID && !names_work(parse, names_like((u64)given->nExpr, e->u.zToken)))
        return 0;
    return plain_resolveAsName(parse, given, e);
}

/* As plain_sqlite3ColumnIndex(), which does not say with how many it has compared the name:
 * those of one hash. */
int sqlite3ColumnIndex(Table *t, const char *name)
{
    u8 hash = sqlite3StrIHash(name);
    int at = t->aHx[hash % sizeof t->aHx];
    u64 n = 0;

    if (t->aCol[at].hName == hash && sqlite3StrICmp(t->aCol[at].zCnName, name) == 0)
        return at;
    for (at = 0; at < t->nCol; at++) {
        if (t->aCol[at].hName != hash) continue;
        n++;
        if (sqlite3StrICmp(t->aCol[at].zCnName, name) == 0) break;
    }
    return work_on_list(names_like(n, name)) && at < t->nCol ? at : -1;
}

/* For a foreign key of the table that is being made: SQLite would compare the name with every
 * column's, also whenever it reads the schema.  Without one, *at is behind the last. */
static bool names_key_column(Parse *parse, const char *name, int *at)
{
    enum { HASHES = 4 }; /* are as much as a place */
    Table *t = parse->pNewTable;
    bool counts = !parse->db->init.busy;
    int found = counts ? sqlite3ColumnIndex(t, name) : plain_sqlite3ColumnIndex(t, name);

    if (counts && found > 0 && !work_on_list((u64)found / HASHES)) found = -1;
    *at = found < 0 ? t->nCol : found;
    return found >= 0;
}

/* USING, and UPDATE OF in a trigger, where a name may stand any number of times. */
int sqlite3IdListIndex(IdList *list, const char *name)
{
    int at = plain_sqlite3IdListIndex(list, name);
    u64 n = at < 0 ? (u64)list->nId : (u64)at + 1;

    return work_on_list(names_like(n, name)) ? at : 0;
}

/* Letters of the columns that a foreign key names, as names_like() has them. */
static u64 names_of_key(const FKey *key)
{
    u64 n = 0;

    for (int i = 0; i < key->nCol; i++)
        n += key->aCol[i].zCol ? names_like(1, key->aCol[i].zCol) : 1;
    return n;
}

/* It needs one of the indexes, whose columns may be in another order, */
int sqlite3FkLocateIndex(Parse *parse, Table *to, FKey *key, Index **out, int **columns)
{
    u64 n = 0, each = names_of_key(key) * (u64)key->nCol;

    for (const Index *i = to->pIndex; i; i = i->pNext)
        n += 1 + (i->nKeyCol == key->nCol && IsUniqueIndex(i) ? each : 0);
    return !names_work(parse, n) ||
           plain_sqlite3FkLocateIndex(parse, to, key, out, columns);
}

/* and matters if one of the columns that change is its. */
static int fkParentIsModified(Table *t, FKey *key, int *changes, int changes_rowid)
{
    u64 changed = 1;

    for (int i = 0; i < t->nCol; i++) changed += changes[i] >= 0;
    return !work_on_list((u64)(t->nCol * key->nCol) / PLACE +
                         changed * names_of_key(key)) ||
           plain_fkParentIsModified(t, key, changes, changes_rowid);
}

/* For each table that comes from a subquery: which of its columns does all the rest use? */
static int recomputeColumnsUsedExpr(Walker *w, Expr *e)
{
    return work_on_list(1) ? plain_recomputeColumnsUsedExpr(w, e) : WRC_Abort;
}

/* All rows of a table go to another: each index of that, among those of this. */
static int xferCompatibleIndex(Index *to, Index *from)
{
    enum { COLUMN = 3 };
    u64 n = 0;

    if (to->nKeyCol == from->nKeyCol)
        while (n < from->nKeyCol && to->aiColumn[n] == from->aiColumn[n]) n++;
    return work_on_list(1 + n * COLUMN) && plain_xferCompatibleIndex(to, from);
}
