/* SPDX-License-Identifier: MIT */
/*
 * work: what a step of SQLite's machine does with large values counts (weight.h).
 *
 * SQLite counts its steps, and a step may go through 64 MiB: to compare, to convert, to
 * read from the pages of a table.  A statement of a hundred letters could so take hours
 * within a budget of minutes, on every node and at each start.
 *
 * The functions below stand in the place of SQLite's own, which are called plain_... here
 * and in its source (deploy/build/patch-sqlite lists them).  All count the same on every node:
 * what a statement does with its values, and nothing that depends on a cache.  Where SQLite
 * stops early, only what it has looked at counts.
 */
#include "core/db/sql/rules.h"
#include "core/db/sql/weight.h"

enum {
    FREE = 256,   /* bytes, which take a few steps at most */
    PIECE = 4096, /* in which long values are looked at */
    COPIES = 4,   /* are so many times as quick as other work */
    PAGE = 512,   /* to find the next is as much work as so many bytes */
    PLACE = 8,    /* and to look at one thing of a list; */
    PASSED = 2    /* so many of them are as much as to pass a value of JSON */
};

/* Not there in a program that has nothing but SQLite. */
#pragma weak weight_work
#pragma weak weight_little
#pragma weak weight_pause
#pragma weak weight_all
#pragma weak weight_inner
#pragma weak weight_outer
#pragma weak weight_inner_again
#pragma weak weight_outer_exact
#pragma weak weight_tree
#pragma weak weight_search
#pragma weak weight_change
struct db_allowance *allowance_here(void); /* not NULL: this is a read */
#pragma weak allowance_here
bool allowance_may_fail_allocation(void);
#pragma weak allowance_may_fail_allocation

/* False: it is too much, and has to end. */
static bool work_on(u64 bytes)
{
    return bytes <= FREE || meter_work(bytes);
}

/* For a function that does nothing then: the statement must not go on with that. */
static bool work_on_result(sqlite3_context *c, u64 bytes)
{
    if (work_on(bytes)) return true;
    sqlite3_result_error_code(c, SQLITE_INTERRUPT);
    return false;
}

/* So many things of a list. */
static bool work_on_list(u64 n)
{
    return meter_little(n * PLACE);
}

/* --- memory ------------------------------------------------------------------------- */

static void work_copied(size_t n)
{
    work_on(n / COPIES);
}

static int work_compare_long(const void *a, const void *b, size_t n)
{
    const char *x = a, *y = b;
    size_t at = 0;
    int r = 0;

    for (size_t len; at < n && r == 0; at += len) {
        len = n - at < PIECE ? n - at : PIECE;
        r = (memcmp)(x + at, y + at, len);
    }
    work_copied(at);
    return r;
}

static int isAllZero(const char *z, int n)
{
    for (; n > PIECE; n -= PIECE, z += PIECE) {
        if (!plain_isAllZero(z, PIECE)) return 0;
        work_on(PIECE);
    }
    return plain_isAllZero(z, n);
}

/* --- the order of texts ------------------------------------------------------------- */

/* As plain_nocaseCollatingFunc(), which does not say how far it has looked. */
static int nocaseCollatingFunc(void *unused, int n1, const void *p1, int n2,
                               const void *p2)
{
    enum { SHORT = 32 };
    const u8 *a = p1, *b = p2;
    int n = n1 < n2 ? n1 : n2, i = 0, r;

    (void)unused;
    while (i < n && a[i] && sqlite3UpperToLower[a[i]] == sqlite3UpperToLower[b[i]]) i++;
    if (i > FREE)
        work_on((u64)i);
    else if (i > SHORT)
        work_on_list((u64)i / PLACE);
    r = i < n ? sqlite3UpperToLower[a[i]] - sqlite3UpperToLower[b[i]] : 0;
    return r ? r : n1 - n2;
}

static int work_without_spaces(const char *z, int n)
{
    int all = n;

    while (n > 0 && z[n - 1] == ' ') n--;
    work_on((u64)(all - n));
    return n;
}

static int rtrimCollFunc(void *unused, int n1, const void *p1, int n2, const void *p2)
{
    return plain_rtrimCollFunc(unused, work_without_spaces(p1, n1), p1,
                               work_without_spaces(p2, n2), p2);
}

/* --- conversions -------------------------------------------------------------------- */

static void work_on_number(const char *z, int n, u8 enc)
{
    int i = 0;

    if (n <= FREE || !z) return;
    if (enc != SQLITE_UTF8) i = n;
    while (i < n &&
           (sqlite3Isdigit(z[i]) || sqlite3Isspace(z[i]) || memchr("+-.eE", z[i], 5)))
        i++;
    work_on((u64)i);
}

int sqlite3Atoi64(const char *z, i64 *out, int n, u8 enc)
{
    work_on_number(z, n, enc);
    return plain_sqlite3Atoi64(z, out, n, enc);
}

int sqlite3MemRealValueRC(Mem *m, double *out)
{
    work_on_number(m->z, m->n, m->enc);
    return plain_sqlite3MemRealValueRC(m, out);
}

int sqlite3VdbeMemTranslate(Mem *m, u8 enc)
{
    work_on((u64)m->n);
    return plain_sqlite3VdbeMemTranslate(m, enc);
}

/* --- functions: what they ask for, and what they come to ---------------------------- */

/* One may have a thousand arguments. */
static void work_on_arguments(const sqlite3_context *c)
{
    enum { ARGUMENT = 64 };
    u64 n = 0;

    for (int i = 0; i < c->argc; i++)
        n += ARGUMENT +
             (c->argv[i]->flags & (MEM_Str | MEM_Blob) ? (u64)c->argv[i]->n : 0);
    work_on(n);
}

static u64 work_small_bytes(const Mem *m)
{
    return m->flags & (MEM_Str | MEM_Blob) && m->n <= FREE ? (u64)m->n : 0;
}

/* What is free of a single call is not of a million.  Most functions do more with a byte
 * than to copy it, and those of JSON pass values of one byte. */
static void work_on_small(const sqlite3_context *c)
{
    enum { TIMES = 2, READ_CALL = 16 /* places */ };

    if (!meter_current) {
        meter_read((READ_CALL + work_passed * PASSED) * PLACE);
        return;
    }
    u64 n = c->pOut && c->argc > 0 ? work_small_bytes(c->pOut) : 0;

    for (int i = 0; i < c->argc && i < WORK_FEW; i++) n += work_small_bytes(c->argv[i]);
    n = n * TIMES / PLACE + work_passed * PASSED;
    if (n > 0) work_on_list(n);
}

/* The running LIKE or GLOB pays for the bytes that it examines, not for its arguments. */
static _Thread_local bool like_is_light;

static void work_on_value(const Mem *m)
{
    if ((m->flags & (MEM_Str | MEM_Blob)) && m->n > FREE && !like_is_light)
        work_on((u64)m->n);
}

const void *sqlite3ValueText(sqlite3_value *v, u8 enc)
{
    const void *text = plain_sqlite3ValueText(v, enc);

    if (text) work_on_value(v);
    return text;
}

const void *sqlite3_value_blob(sqlite3_value *v)
{
    const void *bytes = plain_sqlite3_value_blob(v);

    work_on_value(v);
    return bytes;
}

static void setResultStrOrError(sqlite3_context *c, const char *z, int n, u8 enc,
                                void (*del)(void *))
{
    plain_setResultStrOrError(c, z, n, enc, del);
    work_on_value(c->pOut);
    levels_keep_result(c->pOut);
}

/* --- functions that write numbers, of which each takes as long as many letters -------- */

enum { NUMBER = 256, NAMED = 64 /* bytes */ };

/* So many may be in the first argument, where one takes that many bytes. */
static bool work_on_numbers(sqlite3_context *c, sqlite3_value **argv, u64 bytes_each)
{
    u64 n = argv[0]->flags & (MEM_Str | MEM_Blob) ? (u64)argv[0]->n / bytes_each : 0;

    return work_on_result(c, n * NUMBER);
}

/* For the number of a week the whole date is computed anew. */
static u64 work_conversions(const char *format)
{
    u64 n = 0;

    while (format && *format) {
        if (*format++ != '%' || !*format) continue;
        char c = *format++;

        n += c == 'G' || c == 'U' || c == 'V' || c == 'W' || c == 'g' || c == 'j' ? 2 : 1;
    }
    return n;
}

static void strftimeFunc(sqlite3_context *c, int argc, sqlite3_value **argv)
{
    if (argc == 0 ||
        work_on_result(c, work_conversions((const char *)sqlite3_value_text(argv[0])) *
                              NUMBER))
        plain_strftimeFunc(c, argc, argv);
}

/* format() has an argument for most, and what it puts there counts. */
static void printfFunc(sqlite3_context *c, int argc, sqlite3_value **argv)
{
    if (argc == 0 ||
        work_on_result(c, work_conversions((const char *)sqlite3_value_text(argv[0])) *
                              NAMED))
        plain_printfFunc(c, argc, argv);
}

/* It computes the day anew for each thing by which two may differ. */
static void timediffFunc(sqlite3_context *c, int argc, sqlite3_value **argv)
{
    enum { DAYS = 5 };

    work_on_list(DAYS * NUMBER / PLACE);
    plain_timediffFunc(c, argc, argv);
}

static void geopolyJsonFunc(sqlite3_context *c, int argc, sqlite3_value **argv)
{
    if (work_on_numbers(c, argv, 4)) plain_geopolyJsonFunc(c, argc, argv);
}

static void geopolySvgFunc(sqlite3_context *c, int argc, sqlite3_value **argv)
{
    if (argc < 1 || work_on_numbers(c, argv, 4)) plain_geopolySvgFunc(c, argc, argv);
}

static void rtreenode(sqlite3_context *c, int argc, sqlite3_value **argv)
{
    if (work_on_numbers(c, argv + 1, 4)) plain_rtreenode(c, argc, argv);
}

/* --- tables ------------------------------------------------------------------------- */

/* To find a column, SQLite goes through all that the row has before it. */
static void work_on_header(int columns)
{
    work_on_list((u64)columns);
}

static void work_on_values(int n)
{
    enum { VALUE = 2 }; /* places */

    work_on_list((u64)n * VALUE);
}

/* Each of the words behind a date; 'utc' tries several times. */
static int parseModifier(sqlite3_context *c, const char *text, int n, DateTime *date,
                         int at)
{
    enum { MODIFIER = 24 }; /* places */

    work_on_list(MODIFIER);
    return plain_parseModifier(c, text, n, date, at);
}

/* For integrity_check and quick_check, which go through a tree in one step. */
static int checkRef(IntegrityCk *check, Pgno page)
{
    enum { CHECKED = 2048 };

    if (!work_on_list(CHECKED / PLACE)) return 1;
    return plain_checkRef(check, page);
}

/* A row that is larger than a page lies in a chain of them. */
static int accessPayload(BtCursor *c, u32 offset, u32 n, unsigned char *buf, int op)
{
    work_on((u64)offset / c->pBt->usableSize * PAGE + n);
    return plain_accessPayload(c, offset, n, buf, op);
}

int sqlite3BtreeInsert(BtCursor *c, const BtreePayload *p, int flags, int seen)
{
    if (!(flags & BTREE_PREFORMAT)) /* or else it was counted below */
        work_on(p->pKey ? (u64)p->nKey : (u64)p->nData + (u64)p->nZero);
    return plain_sqlite3BtreeInsert(c, p, flags, seen);
}

int sqlite3BtreeTransferRow(BtCursor *to, BtCursor *from, i64 key)
{
    int rc = plain_sqlite3BtreeTransferRow(to, from, key);

    work_on(from->info.nPayload);
    return rc;
}

/* Nobody asks a temporary one for the version of its data: that is its number instead. */
int sqlite3BtreeOpen(sqlite3_vfs *vfs, const char *file, sqlite3 *db, Btree **out,
                     int flags, int vfs_flags)
{
    bool begun = flags & BTREE_SINGLE && levels_begin(db);
    int rc = plain_sqlite3BtreeOpen(vfs, file, db, out, flags, vfs_flags);

    levels_end(db, begun);
    if (rc == SQLITE_OK && (flags & BTREE_SINGLE) && weight_tree)
        (*out)->iBDataVersion = weight_tree();
    return rc;
}

static int work_on_search(const BtCursor *c, int rc, bool scan)
{
    const Btree *t = c->pBtree;

    if (!meter_current || rc != SQLITE_OK || c->eState != CURSOR_VALID) return rc;
    weight_search(t->pBt->openFlags & BTREE_SINGLE ? t->iBDataVersion : 0, c->pPage->pgno,
                  t->pBt->nPage, scan);
    return rc;
}

int sqlite3BtreeTableMoveto(BtCursor *c, i64 key, int bias, int *result)
{
    if (append_seek(c, key)) {
        *result = -1;
        return work_on_search(c, SQLITE_OK, false);
    }
    return work_on_search(c, plain_sqlite3BtreeTableMoveto(c, key, bias, result), false);
}

int sqlite3BtreeIndexMoveto(BtCursor *c, UnpackedRecord *key, int *result)
{
    return work_on_search(c, plain_sqlite3BtreeIndexMoveto(c, key, result), false);
}

/* A scan comes here when it is through with a page, which may have had one row.  The schema is
 * paid for otherwise: when it is read differs from node to node. */
static void work_on_scan(const BtCursor *c)
{
    if (meter_current && !c->pBtree->db->init.busy)
        (void)work_on_search(c, SQLITE_OK, true);
}

static int btreeNext(BtCursor *c)
{
    work_on_scan(c);
    return plain_btreeNext(c);
}

static int btreePrevious(BtCursor *c)
{
    work_on_scan(c);
    return plain_btreePrevious(c);
}

/* A table is dropped in one step, which a ROLLBACK lets somebody repeat. */
static int freePage2(BtShared *bt, MemPage *page, Pgno number)
{
    enum { FREED = 1024 };

    work_on_list(FREED / PLACE);
    return plain_freePage2(bt, page, number);
}

/* To open one, to close it and to write where others read, SQLite goes through all that are
 * open in the same file. */
static void work_on_cursors(const BtShared *bt)
{
    enum { FEW = 32, CURSOR = 64 };
    u64 n = 0;

    for (const BtCursor *c = bt->pCursor; c; c = c->pNext) n++;
    if (n > FEW) work_on_list(n * CURSOR / PLACE);
}

static int btreeCursor(Btree *t, Pgno root, int writes, struct KeyInfo *key, BtCursor *c)
{
    work_on_cursors(t->pBt);
    return plain_btreeCursor(t, root, writes, key, c);
}

static int saveAllCursors(BtShared *bt, Pgno root, BtCursor *except)
{
    work_on_cursors(bt);
    return plain_saveAllCursors(bt, root, except);
}

/* Has the page to be kept for one of the savepoints?  It also asks that where a full cache
 * gives up pages, which does not count: the cache is another on each node. */
int sqlite3PagerWrite(PgHdr *page)
{
    enum { FEW = 8 };
    u64 n = (u64)page->pPager->nSavepoint;

    /* Only the database itself has a WAL. */
    int rc = page->pPager->pWal && weight_change
                 ? weight_change(page->pgno, page->pPager->dbSize)
                 : SQLITE_OK;

    if (n > FEW) work_on_list(n);
    return rc == SQLITE_OK ? plain_sqlite3PagerWrite(page) : rc;
}

static _Thread_local u64 pages; /* that cursors have gone down to */

static int moveToChild(BtCursor *c, u32 page)
{
    pages++;
    return plain_moveToChild(c, page);
}

void work_interrupt_over(sqlite3 *db)
{
    if (AtomicLoad(&db->u1.isInterrupted)) AtomicStore(&db->u1.isInterrupted, 0);
}

void work_forget_error(sqlite3 *db)
{
    sqlite3ValueFree(db->pErr);
    db->pErr = NULL;
}

/* For count(*), one step whatever the table has. */
int sqlite3BtreeCount(sqlite3 *db, BtCursor *c, i64 *out)
{
    u64 before = pages;
    int rc = plain_sqlite3BtreeCount(db, c, out);

    work_on((pages - before) * PAGE);
    /* It ends then, and says a number all the same. */
    return rc == SQLITE_OK && AtomicLoad(&db->u1.isInterrupted) ? SQLITE_INTERRUPT : rc;
}

/* What a running statement prepares, for a view in a virtual table as an example. */
static int sqlite3Prepare(sqlite3 *db, const char *sql, int n, u32 flags, Vdbe *old,
                          sqlite3_stmt **out, const char **tail)
{
    struct db_inner_plan plan;
    bool counts = !db->init.busy && weight_inner && weight_inner(&plan);
    int rc = plain_sqlite3Prepare(db, sql, n, flags, old, out, tail);

    if (counts) weight_outer(&plan);
    return rc;
}

/* ALTER TABLE goes through all views and triggers by these. */
#define AS_PLAN(name, plain)                                                             \
    static void name(sqlite3_context *c, int argc, sqlite3_value **argv)                 \
    {                                                                                    \
        struct db_inner_plan plan;                                                       \
        bool counts = weight_inner && weight_inner(&plan);                               \
                                                                                         \
        plain(c, argc, argv);                                                            \
        if (counts) weight_outer(&plan);                                                 \
    }
AS_PLAN(renameColumnFunc, plain_renameColumnFunc)
AS_PLAN(renameTableFunc, plain_renameTableFunc)
AS_PLAN(renameQuotefixFunc, plain_renameQuotefixFunc)
AS_PLAN(renameTableTest, plain_renameTableTest)
AS_PLAN(dropColumnFunc, plain_dropColumnFunc)

/* Whether a statement that ran before has to be prepared again depends on the cache.  Not so
 * where its plan goes by its parameters: that is made for each run, and of their values. */
int sqlite3Reprepare(Vdbe *p)
{
    struct db_inner_plan plan;
    int rc;

    if (!weight_pause) return plain_sqlite3Reprepare(p);
    if (p->expmask && weight_inner(&plan)) {
        rc = plain_sqlite3Reprepare(p);
        if (weight_inner_again(&plan)) {
            sqlite3OomClear(p->db);
            rc = plain_sqlite3Reprepare(p);
        }
        weight_outer_exact(&plan);
        return rc;
    }
    weight_pause(true);
    rc = plain_sqlite3Reprepare(p);
    weight_pause(false);
    return rc;
}

/* --- LIKE and GLOB ------------------------------------------------------------------- */

/* They take a time that may grow with the product of text and pattern. */
static const u64 LIKE_MOST = 8000000000;
static _Thread_local u64 like_work;    /* that does not count yet */
static _Thread_local bool like_counts; /* false for SQLite's own patterns */
enum { LIKE_CALL = 8, LIKE_LETTER = 3 };

static void work_on_match(const struct work_match *m)
{
    if (like_counts)
        like_work += LIKE_LETTER * (u64)(*m->pattern_at - m->pattern) +
                     (u64)(*m->text_at - m->text) / (like_is_light ? COPIES : 1);
}

/* Called again for each place of the text where a part of the pattern may begin. */
static int patternCompare(const u8 *pattern, const u8 *text,
                          const struct compareInfo *info, u32 other)
{
    enum { MUCH = 64 << 10 };

    if (!like_counts) return plain_patternCompare(pattern, text, info, other);
    like_work += LIKE_CALL;
    if (like_work >= MUCH) {
        u64 work = like_work;

        like_work = 0;
        if (!work_on(work)) return SQLITE_NOWILDCARDMATCH; /* and is interrupted */
    }
    return plain_patternCompare(pattern, text, info, other);
}

/* SQLITE_LIKE_DOESNT_MATCH_BLOBS as a flag of the connection, in a bit that SQLite leaves free. */
static const u64 LIKE_SKIPS_BLOBS = HI(0x80000000);

void work_like_skip_blobs(sqlite3 *db, bool on);
void work_like_skip_blobs(sqlite3 *db, bool on)
{
    db->flags = on ? db->flags | LIKE_SKIPS_BLOBS : db->flags & ~LIKE_SKIPS_BLOBS;
}

static const char LOGGER_KEY[] = "logger";
struct logger;
void limits_warn_of_blob_match(struct logger *logger) __attribute__((weak));

int work_set_logger(sqlite3 *db, struct logger *logger);
int work_set_logger(sqlite3 *db, struct logger *logger)
{
    return sqlite3_set_clientdata(db, LOGGER_KEY, logger, NULL);
}

static bool work_like_skips(sqlite3_context *c, sqlite3_value **argv)
{
    return (sqlite3_context_db_handle(c)->flags & LIKE_SKIPS_BLOBS) &&
           (sqlite3_value_type(argv[0]) == SQLITE_BLOB ||
            sqlite3_value_type(argv[1]) == SQLITE_BLOB) &&
           c->pVdbe;
}

/* An index or a generated column must have the same value for every client. A CHECK stores
 * nothing, and a dump or a load accepts rows that violate it. */
static bool work_like_is_stored(sqlite3_context *c)
{
    const Op *op = &c->pVdbe->aOp[c->iOp];

    return op->opcode == OP_PureFunc && !(op->p5 & NC_IsCheck);
}

/* A range of an index may replace the function. TERM_LIKE keeps it for the range's BLOBs. */
static void work_like_keep_for_blobs(WhereClause *where)
{
    for (const WhereTerm *t = where->a; t < where->a + where->nTerm; t++)
        if ((t->wtFlags & TERM_LIKEOPT) && t->iParent >= 0)
            where->a[t->iParent].wtFlags |= TERM_LIKE;
}

static bool work_is_like(const Expr *e)
{
    return e->op == TK_FUNCTION &&
           (!sqlite3StrICmp(e->u.zToken, "like") || !sqlite3StrICmp(e->u.zToken, "glob"));
}

static int work_stop_at_like(Walker *w, Expr *e)
{
    (void)w;
    return work_is_like(e) ? WRC_Abort : WRC_Continue;
}

static bool work_has_like(Expr *e)
{
    return sqlite3WalkExpr(&(Walker){.xExprCallback = work_stop_at_like}, e);
}

/* Can skipping BLOBs make this condition true? */
static bool work_like_adds_rows(Expr *e)
{
    if (e->op == TK_AND || e->op == TK_OR)
        return work_like_adds_rows(e->pLeft) || work_like_adds_rows(e->pRight);
    if (!work_is_like(e)) return work_has_like(e);
    return sqlite3WalkExprList(&(Walker){.xExprCallback = work_stop_at_like}, e->x.pList);
}

/* An index was built with a LIKE that matches BLOBs. For a connection that skips them, it may
 * lack rows or hold other values. */
static bool work_like_rules_out(const sqlite3 *db, const Index *index)
{
    if (!(db->flags & LIKE_SKIPS_BLOBS) || !index) return false;
    if (index->pPartIdxWhere && work_like_adds_rows(index->pPartIdxWhere)) return true;
    for (int i = 0; index->bHasExpr && i < index->nKeyCol; i++) {
        Table *t = index->pTable;
        int column = index->aiColumn[i];

        if (column == XN_EXPR && work_has_like(index->aColExpr->a[i].pExpr)) return true;
        if (column >= 0 && (t->aCol[column].colFlags & COLFLAG_VIRTUAL) &&
            work_has_like(sqlite3ColumnExpr(t, &t->aCol[column])))
            return true;
    }
    return false;
}

/* A partial index may also have extra rows, so the query must still test its condition. */
static void whereApplyPartialIndexConstraints(Expr *truth, int cursor, WhereClause *where)
{
    if (!(where->pWInfo->pParse->db->flags & LIKE_SKIPS_BLOBS) || !work_has_like(truth))
        plain_whereApplyPartialIndexConstraints(truth, cursor, where);
}

/* It chooses a unique index without whereLoopInsert(). */
static int whereShortCut(WhereLoopBuilder *b)
{
    for (const Index *i = b->pWInfo->pTabList->a[0].pSTab->pIndex; i; i = i->pNext)
        if (work_like_rules_out(b->pWInfo->pParse->db, i)) return 0;
    return plain_whereShortCut(b);
}

static void likeFunc(sqlite3_context *c, int argc, sqlite3_value **argv)
{
    bool skips = work_like_skips(c, argv);

    if (skips && !work_like_is_stored(c)) {
        sqlite3_result_int(c, 0);
        return;
    }
    u64 pattern = (u64)sqlite3_value_bytes(argv[0]);
    u64 product = pattern * (u64)sqlite3_value_bytes(argv[1]);

    if (product > LIKE_MOST) {
        sqlite3_result_error(
            c, "LIKE or GLOB pattern too complex for a text of this length", -1);
        return;
    }
    like_work = 0;
    like_counts = true;
    like_is_light = meter_current != NULL;
    plain_likeFunc(c, argc, argv);
    like_is_light = false;
    like_counts = false;
    work_on(like_work);
    if (skips && limits_warn_of_blob_match && sqlite3VdbeBooleanValue(c->pOut, 1))
        limits_warn_of_blob_match(
            sqlite3_get_clientdata(sqlite3_context_db_handle(c), LOGGER_KEY));
}

/* PRAGMA case_sensitive_like gives a connection others.  As the ones before: a schema may
 * use them where they must always say the same. */
void sqlite3RegisterLikeFunctions(sqlite3 *db, int case_sensitive)
{
    plain_sqlite3RegisterLikeFunctions(db, case_sensitive);
    for (FuncDef *p = sqlite3HashFind(&db->aFunc, "like"); p; p = p->pNext)
        if (p->xSFunc == likeFunc) p->funcFlags |= SQLITE_FUNC_CONSTANT;
}

/* --- plans -------------------------------------------------------------------------- */

/* To find the best way to join, SQLite compares each way to read one of the tables with
 * all that it has found before: at most so many. */
static int whereLoopInsert(WhereLoopBuilder *b, WhereLoop *way)
{
    enum { WAY = 16 };
    u64 most = SQLITE_QUERY_PLANNER_LIMIT +
               SQLITE_QUERY_PLANNER_LIMIT_INCR * ((u64)way->iTab + 1);

    if (most > b->iPlanLimit) work_on((most - b->iPlanLimit) * WAY);
    if (!(way->wsFlags & WHERE_VIRTUALTABLE) &&
        work_like_rules_out(b->pWInfo->pParse->db, way->u.btree.pIndex))
        return SQLITE_OK;
    return plain_whereLoopInsert(b, way);
}

/* Of each way to read one more table, with each of the best plans so far. */
static int wherePathSolver(WhereInfo *w, LogEst rows)
{
    enum { PLANS = 12, PAIR = 64 };
    u64 plans = w->nLevel > 2 ? PLANS : w->nLevel, ways = 0;

    for (const WhereLoop *l = w->pLoops; l; l = l->pNextLoop) ways++;
    work_on(w->nLevel * plans * ways * PAIR);
    if (w->pParse->db->flags & LIKE_SKIPS_BLOBS) work_like_keep_for_blobs(&w->sWC);
    return plain_wherePathSolver(w, rows);
}

/* --- indexes ------------------------------------------------------------------------- */

/* Each index of a table is compared with those before it, whenever the schema is read. */
static bool work_has_all_indexes(const Parse *p, const SrcList *on)
{
    const Table *t = on ? sqlite3FindTable(p->db, on->a[0].zName, NULL) : p->pNewTable;
    int n = 0;

    if (t == NULL) return false;
    for (const Index *i = t->pIndex; i && n < DB_INDEXES_MOST; i = i->pNext) n++;
    return n == DB_INDEXES_MOST;
}

/* That also counts for the statement that makes the table, before it is in any schema. */
static void work_on_constraint(const Parse *p)
{
    enum { INDEX = 4 }; /* places */
    u64 n = 0;

    if (p->db->init.busy || !p->pNewTable) return;
    for (const Index *i = p->pNewTable->pIndex; i; i = i->pNext) n++;
    work_on_list(n * INDEX);
}

void sqlite3AddNotNull(Parse *parse, int on_error)
{
    const Table *t = parse->pNewTable;

    if (t && t->nCol > 0 && (t->aCol[t->nCol - 1].colFlags & COLFLAG_UNIQUE))
        work_on_constraint(parse);
    plain_sqlite3AddNotNull(parse, on_error);
}

void sqlite3AddCollateType(Parse *parse, Token *name)
{
    work_on_constraint(parse);
    plain_sqlite3AddCollateType(parse, name);
}

void sqlite3CreateIndex(Parse *p, Token *name, Token *more, SrcList *on, ExprList *list,
                        int on_error, Token *start, Expr *where, int order, int may_exist,
                        u8 type)
{
    work_on_constraint(p);
    /* What is there already has to be read. */
    if (!p->nErr && !p->db->init.busy && work_has_all_indexes(p, on))
        sqlite3ErrorMsg(p, "a table may have %d indexes and UNIQUE constraints",
                        DB_INDEXES_MOST);
    vector_index_prepare(p, name, more, on, list);
    plain_sqlite3CreateIndex(p, name, more, on, list, on_error, start, where, order,
                             may_exist, type);
}

/* --- lists that are gone through for each thing that they have ----------------------- */

/* Bytes of two long constants that may have to be looked at to tell them apart. */
static u64 work_alike(const Expr *a, const Expr *b)
{
    if (!a || !b || a->op != b->op || ((a->flags | b->flags) & EP_IntValue)) return 0;
    if (!a->u.zToken || !b->u.zToken) return 0;
    return strncmp(a->u.zToken, b->u.zToken, FREE) ? 0 : strlen(a->u.zToken);
}

/* When in doubt two expressions differ: so they do as soon as it was too much. */
int sqlite3ExprCompare(const Parse *parse, const Expr *a, const Expr *b, int table)
{
    enum { PAIR = 4 }; /* places */

    return work_on_list(PAIR + work_alike(a, b) / PLACE)
               ? plain_sqlite3ExprCompare(parse, a, b, table)
               : 2;
}

/* A constant is computed once where it stands several times.  To find that out, SQLite
 * compares each with all before: here with the first ones. */
int sqlite3ExprCodeRunJustOnce(Parse *parse, Expr *e, int to)
{
    enum { FIRST = 100 };
    const ExprList *l = parse->pConstExpr;

    if (to >= 0 || !l || l->nExpr <= FIRST)
        return plain_sqlite3ExprCodeRunJustOnce(parse, e, to);
    for (int i = 0; i < FIRST && work_on_list(work_alike(l->a[i].pExpr, e) / PLACE); i++)
        if (l->a[i].fg.reusable && plain_sqlite3ExprCompare(0, l->a[i].pExpr, e, -1) == 0)
            return l->a[i].u.iConstExprReg;
    return plain_sqlite3ExprCodeRunJustOnce(parse, e, ++parse->nMem);
}

/* --- shapes -------------------------------------------------------------------------- */

/* At each end of a side SQLite goes through all sides above and below it, of either shape:
 * in one where many lie above each other, that grows with the square of its size.  What it
 * comes to is known when the ends are in order. */
static _Thread_local int shapes_refused; /* or SQLITE_OK */

static GeoEvent *geopolySortEventsByX(GeoEvent *ends, int n)
{
    enum { SIDE = 16 };
    static const u64 MOST =
        1000000000; /* nothing ends it when it has begun: some seconds */
    GeoEvent *first = plain_geopolySortEventsByX(ends, n);
    u64 sides = 0, all = 0;

    for (const GeoEvent *e = first; e; e = e->pNext) {
        if (e->eType == 0)
            sides++;
        else
            sides--;
        all += sides;
    }
    if (all > MOST)
        shapes_refused = SQLITE_TOOBIG;
    else if (!work_on(all * SIDE))
        shapes_refused = SQLITE_INTERRUPT;
    return shapes_refused ? NULL : first;
}

static void work_end_shapes(sqlite3_context *c, const char *name)
{
    char text[80];

    if (shapes_refused == SQLITE_TOOBIG) {
        sqlite3_snprintf(sizeof text, text, "the arguments are too large for %s()", name);
        sqlite3_result_error(c, text, -1);
    } else if (shapes_refused) {
        sqlite3_result_error_code(c, shapes_refused);
    }
    shapes_refused = SQLITE_OK;
}

static void geopolyOverlapFunc(sqlite3_context *c, int argc, sqlite3_value **argv)
{
    plain_geopolyOverlapFunc(c, argc, argv);
    work_end_shapes(c, "geopoly_overlap");
}

static void geopolyWithinFunc(sqlite3_context *c, int argc, sqlite3_value **argv)
{
    plain_geopolyWithinFunc(c, argc, argv);
    work_end_shapes(c, "geopoly_within");
}

/* --- R*Trees, and those of shapes: in a file of others they may be made by hand -------- */

static _Thread_local int climbs; /* nodes above a leaf, until there are too many; or 0 */

/* Each node that a search or a change comes to, with all that it may have: many ways may lead
 * to the same few nodes, and none of them to a row.  Whether one lies in memory makes no
 * difference. */
static int nodeAcquire(Rtree *t, i64 number, RtreeNode *parent, RtreeNode **out)
{
    *out = NULL;
    if (climbs > 0 && --climbs == 0) return SQLITE_CORRUPT_VTAB;
    if (!work_on_list((u64)(t->iNodeSize / t->nBytesPerCell))) return SQLITE_INTERRUPT;
    return plain_nodeAcquire(t, number, parent, out);
}

/* SQLite calls itself for each node above one that it changes, and the stack has room for
 * more than any tree of its own has. */
static int fixLeafParent(Rtree *t, RtreeNode *leaf)
{
    int rc;

    climbs = RTREE_MAX_DEPTH;
    rc = plain_fixLeafParent(t, leaf);
    climbs = 0;
    return rc;
}

/* It takes a time that grows with the square of them.  A search refuses such a node. */
static int splitNodeStartree(Rtree *t, RtreeCell *cells, int n, RtreeNode *left,
                             RtreeNode *right, RtreeCell *left_box, RtreeCell *right_box)
{
    if (n > RTREE_MAXCELLS + 1) return SQLITE_CORRUPT_VTAB;
    return plain_splitNodeStartree(t, cells, n, left, right, left_box, right_box);
}

/* --- JSON ---------------------------------------------------------------------------- */

/* Called for each value.  A write has no more than 64 MiB of them; a read that has to end
 * hears that there is no memory, before it hears why. */
static int jsonTranslateTextToBlob(JsonParse *p, u32 at)
{
    enum { VALUE = 8 }; /* places */

    if (!work_on_list(VALUE) && allowance_may_fail_allocation &&
        allowance_may_fail_allocation()) {
        p->oom = 1;
        return -1;
    }
    return plain_jsonTranslateTextToBlob(p, at);
}

/* json_each() and json_tree() are no functions, which pay when they have ended. */
static int jsonEachFilter(sqlite3_vtab_cursor *c, int index, const char *text, int argc,
                          sqlite3_value **argv)
{
    sqlite3 *db = ((JsonEachCursor *)c)->db;
    bool begun;
    int rc;

    work_passed = 0;
    begun = levels_begin(db);
    rc = plain_jsonEachFilter(c, index, text, argc, argv);
    levels_end(db, begun);
    if (rc == SQLITE_OK && !work_on_list(work_passed * PASSED)) rc = SQLITE_INTERRUPT;
    return rc;
}

/* json_patch() looks for each key among all that are there, those it has just added, too;
 * and to make room for one it moves what follows. */
static _Thread_local struct {
    int runs, ended;
    u64 places; /* that do not count yet */
} patch;

static void work_on_patch(u64 places)
{
    enum { MANY = 1000 };

    if (!patch.runs || (patch.places += places) < MANY) return;
    if (!work_on_list(patch.places)) patch.ended = 1;
    patch.places = 0;
}

/* When it has to end, each key is found at once, and nothing is put there. */
static int jsonLabelCompare(const char *a, u32 n, int a_is_raw, const char *b, u32 m,
                            int b_is_raw)
{
    u64 alike = n < m ? n : m;

    if (a_is_raw && b_is_raw) alike = n == m ? n / COPIES : 0;
    work_on_patch(1 + alike / PLACE);
    return patch.ended || plain_jsonLabelCompare(a, n, a_is_raw, b, m, b_is_raw);
}

static void jsonBlobEdit(JsonParse *p, u32 at, u32 n, const u8 *by, u32 by_n)
{
    bool is_room = !by && by_n > 0; /* which is filled by who asks for it */

    work_on_patch((p->nBlob - at) / COPIES / PLACE);
    if (!patch.ended || is_room) plain_jsonBlobEdit(p, at, n, by, by_n);
}

static void jsonPatchFunc(sqlite3_context *c, int argc, sqlite3_value **argv)
{
    patch.runs = 1;
    patch.ended = 0;
    patch.places = 0;
    plain_jsonPatchFunc(c, argc, argv);
    if (patch.ended) sqlite3_result_error_code(c, SQLITE_INTERRUPT);
    patch.runs = patch.ended = 0;
}

/* It is gone through for each path, with what those before have put there: value for value,
 * and a value may be a single byte.  Some seconds at most. */
static bool work_on_paths(sqlite3_context *c, int argc, sqlite3_value **argv, bool puts)
{
    u64 size = argc > 2 ? (u64)sqlite3_value_bytes(argv[0]) : 0, n;

    for (int i = 2; puts && i < argc; i += 2)
        size += PLACE + (argv[i]->flags & (MEM_Str | MEM_Blob) ? (u64)argv[i]->n : 0);
    n = size * (u64)(argc - 1);
    if (!work_on_result(c, n)) return false;
    if (n <= (u64)1 << 28) return true;
    sqlite3_result_error(c, "the JSON is too large for so many paths", -1);
    return false;
}

/* json_tree() with a path: what of it leads to its first row?  It is read anew up to each
 * place where it may end. */
static int jsonEachPathLength(JsonEachCursor *p)
{
    u64 n = p->path.nUsed, ends = 0;

    for (u64 i = 0; p->iRowid == 0 && p->bRecursive && i < n; i++)
        ends += p->path.zBuf[i] == '[' || p->path.zBuf[i] == '.';
    if (ends == 0 || work_on_list(ends * (1 + n / 2 / PLACE)))
        return plain_jsonEachPathLength(p);
    sqlite3_interrupt(p->db);
    return 1;
}

static void jsonExtractFunc(sqlite3_context *c, int argc, sqlite3_value **argv)
{
    if (work_on_paths(c, argc, argv, false)) plain_jsonExtractFunc(c, argc, argv);
}

/* Where a path makes what it names, its value is copied into each level.  Some seconds at most. */
static bool work_on_depths(sqlite3_context *c, int argc, sqlite3_value **argv)
{
    u64 n = 0;

    for (int i = 2; i < argc; i += 2) {
        const char *path = (const char *)sqlite3_value_text(argv[i - 1]);
        u64 size = argv[i]->flags & (MEM_Str | MEM_Blob) ? (u64)argv[i]->n : 0;

        for (; path && *path; path++)
            if (*path == '.' || *path == '[') n += size;
    }
    if (n <= (u64)1 << 32) return true;
    sqlite3_result_error(c, "the value is too large for so deep a path", -1);
    return false;
}

static void jsonSetFunc(sqlite3_context *c, int argc, sqlite3_value **argv)
{
    if (work_on_paths(c, argc, argv, true) && work_on_depths(c, argc, argv))
        plain_jsonSetFunc(c, argc, argv);
}

/* It would write nothing once for each level. */
static void jsonPrettyIndent(JsonPretty *p)
{
    if (p->szIndent == 0) return;
    (void)work_on_list(p->nIndent);
    plain_jsonPrettyIndent(p);
}

static void jsonReplaceFunc(sqlite3_context *c, int argc, sqlite3_value **argv)
{
    if (work_on_paths(c, argc, argv, true)) plain_jsonReplaceFunc(c, argc, argv);
}

static void jsonRemoveFunc(sqlite3_context *c, int argc, sqlite3_value **argv)
{
    if (work_on_paths(c, argc, argv, false)) plain_jsonRemoveFunc(c, argc, argv);
}

/* --- full-text search: a row may take much more than to read what it has ------------- */

enum {
    WORDS = 16, /* a text is so many times as much work as its bytes, to take apart */
    EMPTY = 4,  /* places, for a text or an index that has no word */
    ENTRY = 300 /* to find the next row that has a word */
};
/* Nothing ends it when it has begun.  Some seconds. */
static const u64 PLACES_MOST = 8000000000;

static int work_on_places(u64 n)
{
    if (n > PLACES_MOST / PLACE) return SQLITE_TOOBIG;
    return work_on(n * PLACE) ? SQLITE_OK : SQLITE_INTERRUPT;
}

/* FTS4 has an index for each prefix=, and may have thousands.  The few of an ordinary table are
 * free: how often they are written depends on the node. */
static int sqlite3Fts3PendingTermsFlush(Fts3Table *t)
{
    enum { FEW = 32 };

    if (t->nIndex > FEW) (void)work_on_list((u64)t->nIndex * 2 * EMPTY);
    return plain_sqlite3Fts3PendingTermsFlush(t);
}

/* Where the index does not say at which places words stand (detail=), each word of the row is
 * compared with each phrase. */
static int sqlite3Fts5ExprPopulatePoslists(Fts5Config *c, Fts5Expr *e,
                                           Fts5PoslistPopulator *to, int column,
                                           const char *text, int n)
{
    int rc = work_on_places((u64)n / 2 * (u64)e->nPhrase);

    return rc ? rc : plain_sqlite3Fts5ExprPopulatePoslists(c, e, to, column, text, n);
}

static int sqlite3Fts5Tokenize(Fts5Config *c, int flags, const char *text, int n,
                               void *arg,
                               int (*token)(void *, int, const char *, int, int, int))
{
    u64 copies = 1;
    int rc;

    /* Each word of a row is kept once more for each prefix=. */
    if (flags == FTS5_TOKENIZE_DOCUMENT) copies += (u64)c->nPrefix;
    if (text && !work_on((u64)n * WORDS * copies)) return SQLITE_INTERRUPT;
    /* A row may have thousands of columns with nothing in them. */
    if (n == 0 && !work_on_list(EMPTY)) return SQLITE_INTERRUPT;
    meter_count_allocations(true); /* each word that is new takes some memory */
    rc = plain_sqlite3Fts5Tokenize(c, flags, text, n, arg, token);
    meter_count_allocations(false);
    return rc;
}

static void fts5MultiIterNext(Fts5Index *index, Fts5Iter *i, int has_from, i64 from)
{
    if (!work_on(ENTRY) && index->rc == SQLITE_OK) index->rc = SQLITE_INTERRUPT;
    plain_fts5MultiIterNext(index, i, has_from, from);
}

/* Is the row deleted?  In a page made by hand SQLite may have to look at millions to know. */
static int fts5IndexTombstoneQuery(Fts5Data *page, int pages, u64 row)
{
    u64 size = (u64)TOMBSTONE_KEYSIZE(page), slots = (u64)TOMBSTONE_NSLOT(page), n = 0;
    static const u8 NONE[8];

    for (u64 at = row / (u64)pages % slots;
         n < slots && (memcmp)(page->p + 8 + at * size, NONE, size) != 0; n++)
        at = (at + 1) % slots;
    if (n > FREE && !work_on_list(n)) return 0; /* and is interrupted */
    return plain_fts5IndexTombstoneQuery(page, pages, row);
}

/* It takes twice the pages as long as one of them is too full: for ever, if they all have the
 * same row.  The pages are small, so they have to count for that to end. */
static void fts5IndexTombstoneRebuild(Fts5Index *index, Fts5StructureSegment *segment,
                                      Fts5Data *page, int number, int size, int *pages,
                                      Fts5Data ***out)
{
    meter_count_allocations(true);
    plain_fts5IndexTombstoneRebuild(index, segment, page, number, size, pages, out);
    meter_count_allocations(false);
}

/* For a word that only begins so (a*): each that does, whatever else is looked for. */
static void fts5MultiIterNext2(Fts5Index *index, Fts5Iter *i, int *new_word)
{
    if (!work_on(ENTRY) && index->rc == SQLITE_OK) index->rc = SQLITE_INTERRUPT;
    plain_fts5MultiIterNext2(index, i, new_word);
}

int sqlite3Fts3SegReaderStep(Fts3Table *t, Fts3MultiSegReader *words)
{
    if (!work_on(ENTRY)) return SQLITE_INTERRUPT;
    return plain_sqlite3Fts3SegReaderStep(t, words);
}

/* To find words beside each other, SQLite goes along the lists of where each is, and looks
 * at all of them at each step.  A write has been told before what that comes to; a read may
 * end at any step, as if there were no more places. */
static _Thread_local struct {
    u64 lists; /* 0: nobody asks */
    int ended;
} beside;

static void work_begin_beside(int lists)
{
    beside.lists = allowance_here && allowance_here() ? (u64)lists : 0;
    beside.ended = 0;
}

static int work_end_beside(int rc)
{
    beside.lists = 0;
    return rc == SQLITE_OK && beside.ended ? SQLITE_INTERRUPT : rc;
}

static int work_is_last(int last)
{
    if (beside.lists == 0) return last;
    if (!work_on_list(beside.lists)) beside.ended = 1;
    return last || beside.ended;
}

static int sqlite3Fts5PoslistReaderNext(Fts5PoslistReader *list)
{
    return work_is_last(plain_sqlite3Fts5PoslistReaderNext(list));
}

static int fts5LookaheadReaderNext(Fts5LookaheadReader *list)
{
    return work_is_last(plain_fts5LookaheadReaderNext(list));
}

static int fts5ExprPhraseIsMatch(Fts5ExprNode *node, Fts5ExprPhrase *phrase, int *match)
{
    u64 n = 0;
    int rc;

    for (int i = 0; i < phrase->nTerm; i++) n += (u64)phrase->aTerm[i].pIter->nData;
    rc = work_on_places(n * (u64)phrase->nTerm);
    if (rc) return rc;
    work_begin_beside(phrase->nTerm);
    return work_end_beside(plain_fts5ExprPhraseIsMatch(node, phrase, match));
}

static int fts5ExprNearIsMatch(int *rc, Fts5ExprNearset *near)
{
    u64 n = 0;
    int match;

    for (int i = 0; i < near->nPhrase; i++) n += (u64)near->apPhrase[i]->poslist.n;
    if (*rc == SQLITE_OK) *rc = work_on_places(n * (u64)near->nPhrase);
    if (*rc) return 0;
    work_begin_beside(near->nPhrase);
    match = plain_fts5ExprNearIsMatch(rc, near);
    *rc = work_end_beside(*rc);
    return match;
}

/* For each place bm25(), highlight() and their like look at all phrases. */
static int fts5CacheInstArray(Fts5Cursor *c)
{
    int phrases = sqlite3Fts5ExprPhraseCount(c->pExpr), rc = SQLITE_OK;
    u64 places = 1;

    for (int i = 0; i < phrases && rc == SQLITE_OK; i++) {
        const u8 *list;
        int n = 0;

        rc = fts5CsrPoslist(c, i, &list, &n);
        places += (u64)n;
    }
    if (rc == SQLITE_OK) rc = work_on_places(places * (u64)phrases);
    return rc ? rc : plain_fts5CacheInstArray(c);
}

static int fts5ExprNodeNext_OR(Fts5Expr *e, Fts5ExprNode *node, int has_from, i64 from)
{
    if (!work_on((u64)node->nChild * PLACE)) return SQLITE_INTERRUPT;
    return plain_fts5ExprNodeNext_OR(e, node, has_from, from);
}

/* plain_fts5HighlightAppend() makes the whole text anew for each word that is marked.  Here
 * it has room, and its length stands at the end of that. */
static void fts5HighlightAppend(int *rc, HighlightContext *h, const char *text, int n)
{
    u64 len = 0, size = h->zOut ? sqlite3_msize(h->zOut) : 0, more, want;
    char *out = h->zOut;

    if (*rc != SQLITE_OK || !text) return;
    more = n < 0 ? strlen(text) : strnlen(text, (size_t)n);
    if (out) (memcpy)(&len, out + size - sizeof len, sizeof len);
    want = len + more + 1 + sizeof len;
    if (want > size) {
        out = sqlite3_realloc64(out, 2 * want);
        if (!out) {
            *rc = SQLITE_NOMEM;
            return;
        }
        h->zOut = out;
        size = sqlite3_msize(out);
    }
    memcpy(out + len, text, more);
    len += more;
    out[len] = 0;
    (memcpy)(out + size - sizeof len, &len, sizeof len);
}

/* For each place where a word is, snippet() looks at all. */
static int fts5SnippetScore(const Fts5ExtensionApi *api, Fts5Context *c, int size,
                            unsigned char *seen, int column, int at, int words,
                            int *score, int *adjusted)
{
    enum { LOOK = 4 }; /* places */
    int n, rc = api->xInstCount(c, &n);

    if (rc == SQLITE_OK) rc = work_on_places((u64)n * LOOK);
    return rc ? rc
              : plain_fts5SnippetScore(api, c, size, seen, column, at, words, score,
                                       adjusted);
}

int sqlite3Fts3OpenTokenizer(sqlite3_tokenizer *t, int language, const char *text, int n,
                             sqlite3_tokenizer_cursor **out)
{
    u64 bytes = n >= 0 ? (u64)n : text ? strlen(text) : 0; /* NULL has none */

    if (!work_on(bytes * WORDS)) return SQLITE_INTERRUPT;
    return plain_sqlite3Fts3OpenTokenizer(t, language, text, n, out);
}

static void fts3EvalNextRow(Fts3Cursor *c, Fts3Expr *e, int *rc)
{
    if (!work_on(ENTRY) && *rc == SQLITE_OK) *rc = SQLITE_INTERRUPT;
    plain_fts3EvalNextRow(c, e, rc);
}

static int fts3PendingTermsAdd(Fts3Table *t, int language, const char *text, int column,
                               u32 *words)
{
    /* Each word is kept once more for each prefix=. */
    u64 more = text ? strlen(text) * WORDS * (u64)(t->nIndex - 1) : 0;
    int rc;

    if (!work_on(more)) return SQLITE_INTERRUPT;
    meter_count_allocations(true);
    rc = plain_fts3PendingTermsAdd(t, language, text, column, words);
    meter_count_allocations(false);
    return rc;
}

/* Words that many rows have are looked for in the texts of those that have the others. */
int sqlite3Fts3CacheDeferredDoclists(Fts3Cursor *c)
{
    int columns = ((Fts3Table *)c->base.pVtab)->nColumn;
    u64 words = 0, bytes = ENTRY;
    int rc;

    for (const Fts3DeferredToken *d = c->pDeferred; d; d = d->pNext) words++;
    for (int i = 1; words > 0 && i <= columns; i++)
        bytes += (u64)sqlite3_column_bytes(c->pStmt, i);
    rc = work_on_places(words * bytes / PLACE);
    return rc ? rc : plain_sqlite3Fts3CacheDeferredDoclists(c);
}

struct places {
    u64 bytes;  /* of the lists of where each word of the query is, in the row at hand */
    u64 tokens; /* of the query */
};

static int work_add_places(Fts3Expr *e, int phrase, void *places)
{
    struct places *p = places;

    p->bytes += (u64)e->pPhrase->doclist.nList;
    p->tokens += (u64)e->pPhrase->nToken;
    return SQLITE_OK;
}

/* What snippet(), offsets() and matchinfo() begin with.  Then they look, for each place, at
 * all words of the query. */
static int fts3ExprLoadDoclists(Fts3Cursor *c, int *phrases, int *tokens)
{
    struct places p = {0};
    int rc = plain_fts3ExprLoadDoclists(c, phrases, tokens);

    if (rc == SQLITE_OK) rc = sqlite3Fts3ExprIterate(c->pExpr, work_add_places, &p);
    return rc == SQLITE_OK ? work_on_places((p.bytes + 1) * p.tokens) : rc;
}

/* For each column they read all that comes before.  Not everybody hears of an error. */
int sqlite3Fts3EvalPhrasePoslist(Fts3Cursor *c, Fts3Expr *e, int column, char **out)
{
    work_on_list((u64)e->pPhrase->doclist.nList / PLACE + 1);
    return plain_sqlite3Fts3EvalPhrasePoslist(c, e, column, out);
}

/* matchinfo(), for each letter of what it is asked for. */
static int fts3ExprLHits(Fts3Expr *e, MatchInfo *m)
{
    if (!work_on_list((u64)e->pPhrase->doclist.nList / PLACE + 1))
        return SQLITE_INTERRUPT;
    return plain_fts3ExprLHits(e, m);
}

int sqlite3Fts3SelectDocsize(Fts3Table *t, sqlite3_int64 id, sqlite3_stmt **out)
{
    *out = NULL;
    return work_on_list(ENTRY) ? plain_sqlite3Fts3SelectDocsize(t, id, out)
                               : SQLITE_INTERRUPT;
}

/* "a OR b OR c" becomes one node, which is made anew for each word. */
static Fts5ExprNode *sqlite3Fts5ParseNode(Fts5Parse *p, int type, Fts5ExprNode *left,
                                          Fts5ExprNode *right, Fts5ExprNearset *near)
{
    u64 n = 1;

    if (left && left->eType == type) n += (u64)left->nChild;
    if (right && right->eType == type) n += (u64)right->nChild;
    if (p->rc == SQLITE_OK && !work_on_list(2 * n)) p->rc = SQLITE_INTERRUPT;
    return plain_sqlite3Fts5ParseNode(p, type, left, right, near);
}

static Fts5Colset *sqlite3Fts5ParseColset(Fts5Parse *p, Fts5Colset *set, Fts5Token *name)
{
    if (p->rc == SQLITE_OK && !work_on_list((u64)p->pConfig->nCol))
        p->rc = SQLITE_INTERRUPT;
    return plain_sqlite3Fts5ParseColset(p, set, name);
}
