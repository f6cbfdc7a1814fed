/* SPDX-License-Identifier: MIT */
/*
 * vector_top_k(index, vector, k): an exact search for the nearest rows [vectors#search].
 *
 * A nested program scans the table, so that steps, timeouts and cancellation apply as to any
 * statement. A heap keeps the k nearest rows. Equal distances keep the order of the scan.
 */
#include "core/db/sql/scan_hint.h"

enum {
    VECTOR_SEARCH_INDEX,
    VECTOR_SEARCH_QUERY,
    VECTOR_SEARCH_K,
    VECTOR_SEARCH_ARGUMENTS
};

struct vector_match {
    float distance;
    i64 position;      /* in the scan */
    sqlite3_value *id; /* owned */
};

struct vector_search_table {
    sqlite3_vtab base; /* first */
    sqlite3 *db;
};

struct vector_search {
    sqlite3_vtab_cursor base; /* first */
    struct vector_match
        *matches; /* owned; a heap with the farthest first, until sorted */
    i64 n, capacity, current;
    sqlite3_value *arguments[VECTOR_SEARCH_ARGUMENTS]; /* owned; those of matches */
};

/* --- the scan ------------------------------------------------------------------------ */

/* Returns a field of the scan's row without a copy, if it is a blob within the leaf page.
 * Otherwise it returns NULL, and the program reads the column as usual. */
static void vector_search_borrow(sqlite3_context *context, int argc, sqlite3_value **argv)
{
    enum { SMALLEST_BLOB = 12, TYPE_BYTES_MAX = 9 };
    BtCursor *cursor = context->pVdbe->apCsr[0]->uc.pCursor;
    u32 size, header, type = 0;

    (void)argc;
    getCellInfo(cursor);
    const u8 *record = sqlite3BtreePayloadFetch(cursor, &size);

    if (size < TYPE_BYTES_MAX) return;
    u32 at = getVarint32(record, header);
    u64 end = header;

    if (header > size - TYPE_BYTES_MAX) return;
    for (i64 field = 0; field <= argv[0]->u.i; field++) {
        if (at >= header) return;
        at += getVarint32(record + at, type);
        end += sqlite3VdbeSerialTypeLen(type);
    }
    work_columns((int)argv[0]->u.i);
    if (type < SMALLEST_BLOB || type % 2 || end > size) return;
    u32 bytes = sqlite3VdbeSerialTypeLen(type);

    sqlite3VdbeMemSetStr(context->pOut, (const char *)record + end - bytes, bytes, 0,
                         SQLITE_STATIC);
}

/* The only place where a search declares the table that it reads. That happens at run time,
 * because the index's name may be a parameter. The statement's program opens a virtual table,
 * so for transactions and live queries it depends on all tables (program_tables()). */
static bool vector_search_report_read(Parse *parse, Table *table, int column)
{
    int schema = sqlite3SchemaToIndex(parse->db, table->pSchema);

    if (footprint_here && schema == 0)
        footprint_add(footprint_here, row_add(ROW_K2, ROW_INTEGER, table->tnum),
                      FOOTPRINT_ALL);
    if (!access_search(parse, table)) return false;
    return !parse->db->xAuth ||
           sqlite3AuthReadCol(parse, table->zName, table->aCol[column].zCnName, schema) ==
               SQLITE_OK;
}

/* Generates a program that returns the vector and the ID of each row of the index. */
static void vector_search_code(Parse *parse, Vdbe *v, const Index *index, int column)
{
    enum { CURSOR, FIELD = 1, VALUE, ID };
    static const FuncDef borrow = FUNCTION(vector_borrow, 1, 0, 0, vector_search_borrow);
    Table *table = index->pTable;
    Index *key = HasRowid(table) ? NULL : sqlite3PrimaryKeyIndex(table);
    int schema = sqlite3SchemaToIndex(parse->db, table->pSchema);
    int next = sqlite3VdbeMakeLabel(parse), loaded = sqlite3VdbeMakeLabel(parse);

    parse->nTab = CURSOR + 1;
    parse->nMem = ID;
    sqlite3CodeVerifySchema(parse, schema);
    sqlite3OpenTable(parse, CURSOR, schema, table, OP_OpenRead);
    sqlite3VdbeAddOp2(v, OP_Integer,
                      key ? sqlite3TableColumnToIndex(key, column)
                          : sqlite3TableColumnToStorage(table, (i16)column),
                      FIELD);
    int rewind = sqlite3VdbeAddOp1(v, OP_Rewind, CURSOR);

    parse->iSelfTab = CURSOR + 1;
    if (index->pPartIdxWhere)
        sqlite3ExprIfFalseDup(parse, index->pPartIdxWhere, next, SQLITE_JUMPIFNULL);
    parse->iSelfTab = 0;
    if (!(table->aCol[column].colFlags & COLFLAG_VIRTUAL)) {
        sqlite3VdbeAddFunctionCall(parse, 0, FIELD, VALUE, 1, &borrow, 0);
        sqlite3VdbeAddOp2(v, OP_NotNull, VALUE, loaded);
    }
    sqlite3ExprCodeGetColumnOfTable(v, table, CURSOR, column, VALUE);
    sqlite3VdbeAddOp2(v, OP_IsNull, VALUE, next);
    sqlite3VdbeResolveLabel(v, loaded);
    sqlite3ExprCodeGetColumnOfTable(v, table, CURSOR, key ? key->aiColumn[0] : -1, ID);
    sqlite3VdbeAddOp2(v, OP_ResultRow, VALUE, 2);
    sqlite3VdbeResolveLabel(v, next);
    sqlite3VdbeAddOp2(v, OP_Next, CURSOR, rewind + 1);
    sqlite3VdbeJumpHere(v, rewind);
    sqlite3VdbeSetNumCols(v, 2);
    sqlite3FinishCoding(parse);
}

static int vector_search_fail(sqlite3_vtab *table, int rc, const char *message)
{
    if (rc == SQLITE_NOMEM) return rc;
    sqlite3_free(table->zErrMsg);
    table->zErrMsg = sqlite3_mprintf("%s", message);
    return rc;
}

/* The caller finalizes *scan, also after a failure. */
static int vector_search_prepare(struct vector_search_table *t, const char *name,
                                 struct vector_index *definition, Vdbe **scan)
{
    enum { PREPARE_WORK = 4096 }; /* bytes */
    const Index *index = NULL;
    Parse parse;

    work_on(PREPARE_WORK);
    sqlite3ParseObjectInit(&parse, t->db);
    if (sqlite3ReadSchema(&parse) == SQLITE_OK)
        index = vector_index_find(&parse, name, definition);
    if (index && vector_search_report_read(&parse, index->pTable, definition->column) &&
        sqlite3GetVdbe(&parse))
        vector_search_code(&parse, parse.pVdbe, index, definition->column);
    int rc = t->db->mallocFailed       ? SQLITE_NOMEM
             : parse.rc == SQLITE_DONE ? SQLITE_OK
             : parse.rc                ? parse.rc
                                       : SQLITE_ERROR;

    *scan = parse.pVdbe;
    if (rc != SQLITE_OK) vector_search_fail(&t->base, rc, parse.zErrMsg);
    sqlite3DbFree(t->db, parse.zErrMsg);
    sqlite3ParseObjectReset(&parse);
    return rc;
}

/* --- large tables -------------------------------------------------------------------- */

/* On a reader, a scan that outgrows the cache reads ahead, and discards the pages that it leaves.
 * It then reuses memory that the processor has cached, and evicts nothing more. */
struct vector_pass {
    DbPage *page; /* of the latest row; referenced only if streaming */
    int pages;
    bool streaming;
};

static void vector_pass_hint(struct vector_pass *pass, bool on)
{
    pass->streaming = on;
    sqlite3OsFileControlHint(pass->page->pPager->fd, SCAN_HINT_FILE_CONTROL, &on);
}

static void vector_pass_visit(struct vector_pass *pass, const BtCursor *cursor)
{
    DbPage *page = cursor->pPage->pDbPage, *left = pass->page;
    const Pager *pager = page->pPager;

    if (page == left || !pager->readOnly || pager->tempFile) return;
    pass->page = page;
    if (!pass->streaming) {
        if (++pass->pages <= numberOfCachePages(pager->pPCache) / 2) return;
        vector_pass_hint(pass, true);
    } else if (left->nRef == 1 && (left->flags & PGHDR_CLEAN)) {
        sqlite3PcacheDrop(left);
    } else {
        sqlite3PagerUnrefNotNull(left);
    }
    sqlite3PagerRef(page);
}

static void vector_pass_end(struct vector_pass *pass)
{
    if (!pass->streaming) return;
    vector_pass_hint(pass, false);
    sqlite3PagerUnrefNotNull(pass->page);
}

/* --- the nearest rows ---------------------------------------------------------------- */

static bool vector_search_is_farther(const struct vector_match *a,
                                     const struct vector_match *b)
{
    return a->distance != b->distance ? a->distance > b->distance
                                      : a->position > b->position;
}

/* Replaces the first element of a heap of n. */
static void vector_search_sift(struct vector_match *heap, i64 n, struct vector_match m)
{
    i64 at = 0;

    for (i64 child; (child = 2 * at + 1) < n; at = child) {
        child +=
            child + 1 < n && vector_search_is_farther(&heap[child + 1], &heap[child]);
        if (!vector_search_is_farther(&heap[child], &m)) break;
        heap[at] = heap[child];
    }
    heap[at] = m;
}

static int vector_search_keep(struct vector_search *s, i64 k, struct vector_match m)
{
    enum { FIRST_CAPACITY = 16, KEEP_WORK = 512 /* bytes, with its share of the sort */ };

    if (s->n == k && !vector_search_is_farther(&s->matches[0], &m)) return SQLITE_OK;
    work_on(KEEP_WORK);
    if (s->n < k && s->n == s->capacity) {
        i64 capacity = MAX(2 * s->n, FIRST_CAPACITY);
        void *grown = sqlite3_realloc64(s->matches, capacity * sizeof m);

        if (!grown) return SQLITE_NOMEM;
        s->matches = grown;
        s->capacity = capacity;
    }
    if (!(m.id = sqlite3_value_dup(m.id))) return SQLITE_NOMEM;
    if (s->n == k) {
        sqlite3_value_free(s->matches[0].id);
        vector_search_sift(s->matches, s->n, m);
        return SQLITE_OK;
    }
    i64 at = s->n++;

    for (; at > 0 && vector_search_is_farther(&m, &s->matches[(at - 1) / 2]);
         at = (at - 1) / 2)
        s->matches[at] = s->matches[(at - 1) / 2];
    s->matches[at] = m;
    return SQLITE_OK;
}

static void vector_search_sort(struct vector_search *s)
{
    for (i64 last = s->n - 1; last > 0; last--) {
        struct vector_match moved = s->matches[last];

        s->matches[last] = s->matches[0];
        vector_search_sift(s->matches, last, moved);
    }
}

static int vector_search_scan(struct vector_search *s, Vdbe *scan,
                              struct vector_pass *pass, enum vector_metric metric,
                              struct vector query, i64 k)
{
    float squared_length = vector_squared_length(query);
    int rc;

    for (i64 position = 0; (rc = sqlite3_step((sqlite3_stmt *)scan)) == SQLITE_ROW;
         position++) {
        struct vector_match m = {NAN, position, &scan->pResultRow[1]};
        struct vector_value row;

        vector_pass_visit(pass, scan->apCsr[0]->uc.pCursor);
        rc = vector_read(&row, &scan->pResultRow[0]);
        if (rc == SQLITE_OK) rc = vector_require_dimensions(&row, query.dimensions);
        if (rc == SQLITE_OK)
            m.distance = metric == VECTOR_L2
                             ? vector_l2(row.vector, query)
                             : vector_cosine(row.vector, query, squared_length);
        sqlite3_free(row.owned);
        if (rc != SQLITE_OK) return vector_search_fail(s->base.pVtab, rc, row.error);
        if (!isnan(m.distance) && (rc = vector_search_keep(s, k, m))) return rc;
    }
    if (rc == SQLITE_DONE) return SQLITE_OK;
    rc = sqlite3_reset((sqlite3_stmt *)scan);
    return vector_search_fail(s->base.pVtab, rc, sqlite3_errmsg(scan->db));
}

static int vector_search_run(struct vector_search *s, sqlite3_value **argv)
{
    struct vector_search_table *t = (struct vector_search_table *)s->base.pVtab;
    const char *name = (const char *)sqlite3_value_text(argv[VECTOR_SEARCH_INDEX]);
    struct vector_index index;
    struct vector_value query;
    struct vector_pass pass = {0};
    Vdbe *scan;
    i64 k;

    /* JavaScript's drivers send numbers as reals. */
    if (!footprint_integer(argv[VECTOR_SEARCH_K], &k) || k < 0)
        return vector_search_fail(&t->base, SQLITE_ERROR,
                                  "vector_top_k: k must be a non-negative integer");
    int rc = vector_search_prepare(t, name, &index, &scan);

    if (rc == SQLITE_OK) {
        rc = vector_read(&query, argv[VECTOR_SEARCH_QUERY]);
        if (rc == SQLITE_OK) rc = vector_require_dimensions(&query, index.dimensions);
        if (rc != SQLITE_OK)
            vector_search_fail(&t->base, rc, query.error);
        else if (k > 0)
            rc = vector_search_scan(s, scan, &pass, index.metric, query.vector, k);
        vector_pass_end(&pass);
        sqlite3_free(query.owned);
    }
    sqlite3_finalize((sqlite3_stmt *)scan);
    if (rc == SQLITE_OK) vector_search_sort(s);
    return rc;
}

/* --- the virtual table --------------------------------------------------------------- */

static void vector_search_clear(struct vector_search *s)
{
    for (i64 i = 0; i < s->n; i++) sqlite3_value_free(s->matches[i].id);
    for (int i = 0; i < VECTOR_SEARCH_ARGUMENTS; i++) sqlite3_value_free(s->arguments[i]);
    sqlite3_free(s->matches);
    *s = (struct vector_search){.base = s->base};
}

/* The inner loop of a join repeats its arguments, and then reuses the result. */
static int vector_search_filter(sqlite3_vtab_cursor *cursor, int plan, const char *text,
                                int argc, sqlite3_value **argv)
{
    struct vector_search *s = (struct vector_search *)cursor;
    int same = 0;

    (void)plan, (void)text;
    s->current = 0;
    while (same < argc && s->arguments[same] &&
           sqlite3MemCompare(s->arguments[same], argv[same], NULL) == 0)
        same++;
    if (same == argc) return SQLITE_OK;
    vector_search_clear(s);
    int rc = vector_search_run(s, argv);

    for (int i = 0; i < argc && rc == SQLITE_OK; i++)
        if (!(s->arguments[i] = sqlite3_value_dup(argv[i]))) rc = SQLITE_NOMEM;
    return rc;
}

/* The cost is high, so that the search becomes the outer loop and orders a join's rows. */
static int vector_search_plan(sqlite3_vtab *table, sqlite3_index_info *plan)
{
    enum { ALL = (1 << VECTOR_SEARCH_ARGUMENTS) - 1, COST = 10000, ROWS = 10 };
    int named = 0, usable = 0;

    for (int i = 0; i < plan->nConstraint; i++) {
        const struct sqlite3_index_constraint *term = &plan->aConstraint[i];

        if (term->iColumn < 1 || term->op != SQLITE_INDEX_CONSTRAINT_EQ) continue;
        int bit = 1 << (term->iColumn - 1);

        named |= bit;
        if (!term->usable || (usable & bit)) continue;
        usable |= bit;
        plan->aConstraintUsage[i].argvIndex = term->iColumn;
        plan->aConstraintUsage[i].omit = 1;
    }
    if (named != ALL)
        return vector_search_fail(table, SQLITE_ERROR,
                                  "vector_top_k: expected an index name, a vector and k");
    plan->estimatedCost = COST;
    plan->estimatedRows = ROWS;
    return usable == ALL ? SQLITE_OK : SQLITE_CONSTRAINT;
}

static int vector_search_connect(sqlite3 *db, void *unused, int argc,
                                 const char *const *argv, sqlite3_vtab **out,
                                 char **error)
{
    (void)unused, (void)argc, (void)argv, (void)error;
    int rc = sqlite3_declare_vtab(
        db, "CREATE TABLE x(id, idx HIDDEN, vector HIDDEN, k HIDDEN)");

    if (rc != SQLITE_OK) return rc;
    struct vector_search_table *t = sqlite3MallocZero(sizeof *t);

    if (!t) return SQLITE_NOMEM;
    t->db = db;
    *out = &t->base;
    return SQLITE_OK;
}

static int vector_search_disconnect(sqlite3_vtab *table)
{
    sqlite3_free(table);
    return SQLITE_OK;
}

static int vector_search_open(sqlite3_vtab *table, sqlite3_vtab_cursor **out)
{
    (void)table;
    *out = sqlite3MallocZero(sizeof(struct vector_search));
    return *out ? SQLITE_OK : SQLITE_NOMEM;
}

static int vector_search_close(sqlite3_vtab_cursor *cursor)
{
    vector_search_clear((struct vector_search *)cursor);
    sqlite3_free(cursor);
    return SQLITE_OK;
}

static int vector_search_next(sqlite3_vtab_cursor *cursor)
{
    ((struct vector_search *)cursor)->current++;
    return SQLITE_OK;
}

static int vector_search_eof(sqlite3_vtab_cursor *cursor)
{
    const struct vector_search *s = (struct vector_search *)cursor;

    return s->current >= s->n;
}

static int vector_search_column(sqlite3_vtab_cursor *cursor, sqlite3_context *context,
                                int column)
{
    const struct vector_search *s = (struct vector_search *)cursor;

    sqlite3_result_value(context,
                         column ? s->arguments[column - 1] : s->matches[s->current].id);
    return SQLITE_OK;
}

static int vector_search_rowid(sqlite3_vtab_cursor *cursor, sqlite3_int64 *out)
{
    const struct vector_search *s = (struct vector_search *)cursor;
    const struct vector_match *m = &s->matches[s->current];

    *out = sqlite3_value_type(m->id) == SQLITE_INTEGER ? m->id->u.i : m->position;
    return SQLITE_OK;
}

static const sqlite3_module vector_search_module = {.xConnect = vector_search_connect,
                                                    .xBestIndex = vector_search_plan,
                                                    .xDisconnect =
                                                        vector_search_disconnect,
                                                    .xOpen = vector_search_open,
                                                    .xClose = vector_search_close,
                                                    .xFilter = vector_search_filter,
                                                    .xNext = vector_search_next,
                                                    .xEof = vector_search_eof,
                                                    .xColumn = vector_search_column,
                                                    .xRowid = vector_search_rowid};
