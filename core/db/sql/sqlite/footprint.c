/* SPDX-License-Identifier: MIT */
/*
 * Records a footprint (core/db/sql/footprint.h) before the opcodes that position or change a b-tree.
 *
 * The opcodes that step through a scan have no hook. Its extent is read from the cursor instead,
 * when that is closed or positioned again.
 */
#include "core/db/sql/footprint.h"
#include "core/db/sql/row_hash.h"

enum { FOOTPRINT_COLUMNS = 8, FOOTPRINT_REGISTERS = 512, FOOTPRINT_SHARED_BIT = 61 };

enum { FOOTPRINT_FOR_UPDATE = 0x100 }; /* in P5 of the opcodes that for_update.c adds */

void footprint_record(struct footprint *f)
{
    footprint_here = f;
    if (f) memset(f->scans, 0, sizeof f->scans);
}

static _Thread_local uint64_t *footprint_sum;
/* The b-trees into which the triggers of the digested statement have inserted. */
static _Thread_local struct footprint_trees footprint_unreserved;

void footprint_digest(uint64_t *sum)
{
    static struct footprint none = {.unbounded = true}; /* it only enables the hooks */

    footprint_sum = sum;
    footprint_unreserved.n = 0;
    if (footprint_here == (sum ? NULL : &none)) footprint_here = sum ? &none : NULL;
}

/* --- columns ------------------------------------------------------------------------ */

static u64 footprint_bit(int column)
{
    return (u64)1 << MIN(column, FOOTPRINT_SHARED_BIT);
}

static void footprint_mark(u8 *registers, int first, int n)
{
    for (int i = MAX(first, 0); i < first + n && i < FOOTPRINT_REGISTERS; i++)
        registers[i] = 1;
}

static void footprint_mark_operands(const Op *op, u8 *read, u8 *assigned)
{
    const u8 flags = sqlite3OpcodeProperty[op->opcode];

    switch (op->opcode) {
    case OP_RealAffinity:
    case OP_HaltIfNull:
    case OP_Column: return;
    case OP_ResultRow:
    case OP_MakeRecord: footprint_mark(read, op->p1, op->p2); return;
    case OP_IdxDelete:
    case OP_AggStep:
    case OP_AggStep1: footprint_mark(read, op->p2, op->p5); return;
    case OP_Function:
    case OP_PureFunc:
        footprint_mark(read, op->p2, op->p4.pCtx->argc);
        footprint_mark(assigned, op->p3, 1);
        return;
    case OP_Copy:
    case OP_SCopy:
    case OP_Move: {
        int n = op->opcode == OP_Move ? op->p3 : op->opcode == OP_Copy ? op->p3 + 1 : 1;

        footprint_mark(read, op->p1, n);
        footprint_mark(assigned, op->p2, n);
        return;
    }
    }
    if (flags & OPFLG_IN1) footprint_mark(read, op->p1, 1);
    if (flags & OPFLG_IN2) footprint_mark(read, op->p2, 1);
    if ((flags & OPFLG_IN3) || ((flags & OPFLG_JUMP) && op->p4type == P4_INT32))
        footprint_mark(read, op->p3, op->p4type == P4_INT32 ? MAX(op->p4.i, 1) : 1);
    if (flags & OPFLG_OUT2) footprint_mark(assigned, op->p2, 1);
    if (flags & OPFLG_OUT3) footprint_mark(assigned, op->p3, 1);
}

/* The new record of an UPDATE that has no triggers and keeps the rowid; otherwise NULL. */
static const Op *footprint_find_update(const Vdbe *v, const Op **insert)
{
    const Op *record = NULL, *latest = NULL;

    if (v->readOnly || v->nMem >= FOOTPRINT_REGISTERS) return NULL;
    for (const Op *op = v->aOp; op < v->aOp + v->nOp; op++) {
        if (op->opcode == OP_Program) return NULL;
        if (op->opcode == OP_Delete && (op->p2 & OPFLAG_ISUPDATE) &&
            !(op->p2 & OPFLAG_ISNOOP))
            return NULL;
        if (op->opcode == OP_MakeRecord) latest = op;
        if (op->opcode != OP_Insert || !(op->p5 & OPFLAG_ISUPDATE)) continue;
        if (record || !latest || latest->p3 != op->p2) return NULL;
        record = latest;
        *insert = op;
    }
    return record && record->p2 < FOOTPRINT_SHARED_BIT ? record : NULL;
}

/* An UPDATE neither observes nor changes a column that it only copies. */
static void footprint_analyze(struct footprint *f, const Vdbe *v)
{
    u8 read[FOOTPRINT_REGISTERS], assigned[FOOTPRINT_REGISTERS];
    const Op *end = v->aOp + v->nOp, *insert = NULL;
    u64 copied = 0;

    if (f->analyzed == v->aOp) return;
    const Op *record = footprint_find_update(v, &insert);

    f->analyzed = v->aOp;
    f->claimed = 0;
    memset(f->observed, 0, sizeof f->observed);
    if (record) {
        memset(read, 0, (size_t)v->nMem + 1);
        memset(assigned, 0, (size_t)v->nMem + 1);
        for (const Op *op = v->aOp; op < end; op++)
            if (op != record) footprint_mark_operands(op, read, assigned);
    }
    for (const Op *op = v->aOp; op < end; op++) {
        if (op->opcode == OP_RowData && op->p1 < FOOTPRINT_CURSORS)
            f->observed[op->p1] = FOOTPRINT_ALL;
        if (op->opcode == OP_Noop && op->p5 == FOOTPRINT_FOR_UPDATE)
            f->claimed |= footprint_bit(op->p1);
        if (op->opcode != OP_Column || (op->p5 & FOOTPRINT_FOR_UPDATE)) continue;
        if (record) {
            bool own = op->p1 == insert->p1 && op->p2 < record->p2;
            bool stored = op->p3 >= record->p1 && op->p3 < record->p1 + record->p2;
            bool copies = own && op->p3 == record->p1 + op->p2;

            if (copies)
                copied |= footprint_bit(op->p2);
            else
                assigned[op->p3] = 1;
            if (own && !read[op->p3] && (copies || !stored)) continue;
        }
        if (op->p1 < FOOTPRINT_CURSORS) f->observed[op->p1] |= footprint_bit(op->p2);
    }
    /* A hint that belongs to no SELECT applies to the whole statement. */
    if (!f->claimed && !v->pFrame) f->claimed = UINT64_MAX;
    f->changed = record ? 0 : FOOTPRINT_ALL & ~FOOTPRINT_EXISTS;
    for (int i = 0; record && i < record->p2; i++)
        if (!(copied & footprint_bit(i)) || assigned[record->p1 + i])
            f->changed |= footprint_bit(i);
    /* The record has a NULL in place of the rowid's alias. */
    if (record && insert->p4type == P4_TABLE && insert->p4.pTab->iPKey >= 0)
        f->changed &= ~footprint_bit(
            sqlite3TableColumnToStorage(insert->p4.pTab, insert->p4.pTab->iPKey));
}

static u64 footprint_observed(struct footprint *f, const Vdbe *v, int cursor)
{
    footprint_analyze(f, v);
    return cursor < FOOTPRINT_CURSORS ? f->observed[cursor] | FOOTPRINT_EXISTS
                                      : FOOTPRINT_ALL;
}

/* --- keys --------------------------------------------------------------------------- */

static u64 footprint_root(Pgno root)
{
    return row_add(ROW_K2, ROW_INTEGER, root);
}

static u64 footprint_tree(const VdbeCursor *c)
{
    return footprint_root(c->pgnoRoot);
}

static u64 footprint_truncation(u64 tree)
{
    return row_add(tree, ROW_BLOB, 0);
}

/* How many columns of an index take part in keys. */
static int footprint_width(const VdbeCursor *c)
{
    return MIN(c->pKeyInfo->nKeyField, FOOTPRINT_COLUMNS);
}

static bool footprint_integer(const Mem *m, i64 *out)
{
    if (m->flags & (MEM_Int | MEM_IntReal))
        *out = m->u.i;
    else if ((m->flags & MEM_Real) && m->u.r > -9e18 && m->u.r < 9e18 &&
             (double)(i64)m->u.r == m->u.r)
        *out = (i64)m->u.r;
    else
        return false;
    return true;
}

/* Values that compare equal have the same hash. */
static u64 footprint_extend(u64 key, const Mem *m, const CollSeq *collation)
{
    i64 number;

    if (m->flags & MEM_Null) return row_add(key, ROW_NULL, 0);
    if (footprint_integer(m, &number)) return row_add(key, ROW_INTEGER, (u64)number);
    if (m->flags & MEM_Real) return row_add_real(key, m->u.r);
    if (!(m->flags & MEM_Str) || sqlite3IsBinary(collation))
        return row_add(key, ROW_TEXT, row_bytes(m->z, (size_t)m->n));
    for (int i = 0; i < m->n; i++)
        if (m->z[i] != ' ')
            key = row_add(key, ROW_TEXT, sqlite3UpperToLower[(u8)m->z[i]]);
    return row_add(key, ROW_TEXT, 0);
}

static u64 footprint_prefix(const VdbeCursor *c, const Mem *values, int n)
{
    u64 key = footprint_tree(c);

    for (int i = 0; i < n; i++)
        key = footprint_extend(key, &values[i], c->pKeyInfo->aColl[i]);
    return key;
}

/* Returns how many of the first FOOTPRINT_COLUMNS lie within size bytes. */
static int footprint_decode(const u8 *record, u32 size, Mem *values)
{
    u32 header, type;
    int n = 0;

    if (size == 0) return 0;
    u32 i = getVarint32(record, header);

    for (u32 at = header; header <= size && i < header && n < FOOTPRINT_COLUMNS; n++) {
        i += getVarint32(record + i, type);
        u32 len = sqlite3VdbeSerialTypeLen(type);

        if (len > size - at) break;
        sqlite3VdbeSerialGet(record + at, type, &values[n]);
        at += len;
    }
    return n;
}

/* A write to the same b-tree makes a cursor save its key. */
static int footprint_decode_entry(BtCursor *cursor, Mem *values)
{
    u32 size;

    if (cursor->eState == CURSOR_REQUIRESEEK)
        return footprint_decode(cursor->pKey, (u32)cursor->nKey, values);
    if (cursor->eState != CURSOR_VALID) return 0;
    getCellInfo(cursor);
    const u8 *record = sqlite3BtreePayloadFetch(cursor, &size);

    return footprint_decode(record, size, values);
}

static bool footprint_rowid(BtCursor *cursor, i64 *out)
{
    if (cursor->eState == CURSOR_REQUIRESEEK)
        *out = cursor->nKey;
    else if (cursor->eState == CURSOR_VALID)
        *out = sqlite3BtreeIntegerKey(cursor);
    else
        return false;
    return true;
}

/* --- accesses ----------------------------------------------------------------------- */

/* A read of the whole key. NULL once the footprint is unbounded. */
static struct footprint_access *footprint_add(struct footprint *f, u64 key, u64 mask)
{
    enum { FIRST_CAPACITY = 32 };

    if (f->n == f->capacity && !f->unbounded) {
        size_t capacity = f->capacity ? 2 * f->capacity : FIRST_CAPACITY;
        void *items = capacity > FOOTPRINT_MAX
                          ? NULL
                          : realloc(f->items, capacity * sizeof *f->items);

        f->unbounded = !items;
        if (items) {
            f->items = items;
            f->capacity = capacity;
        }
    }
    if (f->unbounded) return NULL;
    f->items[f->n] = (struct footprint_access){.key = key,
                                               .range = {mask, INT64_MIN, INT64_MAX},
                                               .reads = true,
                                               .for_update = f->claims};
    return &f->items[f->n++];
}

/* next may be NULL. Rows that are written together usually share their prefixes. */
static void footprint_write_prefix(struct footprint *f, u64 key, u64 mask,
                                   const i64 *next)
{
    uint32_t *recent = &f->recent[key % FOOTPRINT_RECENT];
    struct footprint_access *a = *recent < f->n ? &f->items[*recent] : NULL;
    i64 low = next ? *next : INT64_MIN, high = next ? *next : INT64_MAX;

    if (a && a->key == key && a->writes) {
        a->range = (struct footprint_range){a->range.mask | mask, MIN(low, a->range.low),
                                            MAX(high, a->range.high)};
    } else if ((a = footprint_add(f, key, mask))) {
        *recent = (uint32_t)f->n - 1;
        *a = (struct footprint_access){
            .key = key, .range = {mask, low, high}, .writes = true};
    }
}

/* A lookup that claims nothing would not conflict with a truncation, which names no rows. */
static void footprint_look_into(struct footprint *f, u64 tree)
{
    const u64 key = footprint_truncation(tree);
    uint32_t *recent = &f->recent[key % FOOTPRINT_RECENT];

    if (*recent >= f->first_shared && *recent < f->n && f->items[*recent].key == key)
        return;
    if (footprint_add(f, key, FOOTPRINT_EXISTS)) *recent = (uint32_t)f->n - 1;
}

/* Writes the prefixes that are shorter than n values. Returns the key of all n. */
static u64 footprint_write_prefixes(struct footprint *f, const VdbeCursor *c,
                                    const Mem *values, int n, u64 mask)
{
    u64 key = footprint_tree(c);
    i64 next;

    for (int i = 0; i < n; i++) {
        footprint_write_prefix(f, key, mask,
                               footprint_integer(&values[i], &next) ? &next : NULL);
        key = footprint_extend(key, &values[i], c->pKeyInfo->aColl[i]);
    }
    return key;
}

static struct footprint_access *footprint_read_prefix(struct footprint *f,
                                                      const VdbeCursor *c,
                                                      const Mem *values, int n, u64 mask)
{
    const u64 key = f->claims ? footprint_write_prefixes(f, c, values, n, FOOTPRINT_CLAIM)
                              : footprint_prefix(c, values, n);

    if (f->claims) mask = (f->whole_rows ? FOOTPRINT_ALL : mask) | FOOTPRINT_CLAIM;
    if (!f->claims && n > 0) footprint_look_into(f, footprint_tree(c));
    struct footprint_access *a = footprint_add(f, key, mask);

    if (a) a->is_scan = n == 0;
    return a;
}

static void footprint_read_row(struct footprint *f, u64 tree, i64 rowid, u64 mask)
{
    if (f->claims) footprint_write_prefix(f, tree, FOOTPRINT_CLAIM, &rowid);
    if (!f->claims) footprint_look_into(f, tree);
    if (f->claims && f->whole_rows) mask = FOOTPRINT_ALL;
    footprint_add(f, row_add(tree, ROW_INTEGER, (u64)rowid), mask);
}

/* A change to an existing row also counts as a read. Otherwise two transactions that
 * increment it would both proceed, and deadlock when they read the result. */
static void footprint_write_row(struct footprint *f, u64 tree, i64 rowid, u64 mask,
                                bool reads)
{
    struct footprint_access *a =
        footprint_add(f, row_add(tree, ROW_INTEGER, (u64)rowid), mask);

    if (!a) return;
    a->reads = reads;
    a->writes = true;
    if (reads && f->whole_rows && (a = footprint_add(f, a->key, FOOTPRINT_ALL)))
        a->for_update = true;
    footprint_write_prefix(f, tree, mask, &rowid);
}

/* rewrites: the entry is a row of a WITHOUT ROWID table, and keeps its key. */
static void footprint_write_entry(struct footprint *f, const VdbeCursor *c,
                                  const Mem *values, int n, bool rewrites)
{
    const u64 mask = rewrites ? FOOTPRINT_ALL & ~FOOTPRINT_EXISTS : FOOTPRINT_ALL;
    const u64 key =
        footprint_write_prefixes(f, c, values, MIN(n, footprint_width(c)), mask);

    f->unbounded |= n == 0;
    footprint_write_prefix(f, key, mask, NULL);
    if (rewrites) footprint_add(f, key, mask);
}

/* An UPDATE deletes a row and inserts it again. If the key stays, so does the row's existence,
 * which is all that a foreign key check has locked. */
static bool footprint_keeps_key(const Vdbe *v, const Op *delete, const VdbeCursor *c)
{
    i64 rowid;

    if (!(delete->p2 & OPFLAG_ISUPDATE)) return false;
    return (delete->p2 & OPFLAG_ISNOOP) ||
           (c->isTable && footprint_rowid(c->uc.pCursor, &rowid) &&
            rowid == v->aMem[delete->p3].u.i);
}

static void footprint_insert(struct footprint *f, const Vdbe *v, const Op *op,
                             const VdbeCursor *c)
{
    const bool rewrites = f->rewritten == c;

    if (rewrites) f->rewritten = NULL;
    if (op->opcode == OP_IdxInsert) {
        footprint_write_entry(f, c, &v->aMem[op->p3], op->p4.i, rewrites);
    } else if (!(op->p5 & OPFLAG_ISNOOP)) {
        if (rewrites) footprint_analyze(f, v);
        footprint_write_row(f, footprint_tree(c), v->aMem[op->p3].u.i,
                            rewrites ? f->changed : FOOTPRINT_ALL, rewrites);
    }
}

static void footprint_delete(struct footprint *f, const VdbeCursor *c)
{
    Mem values[FOOTPRINT_COLUMNS];
    i64 rowid;

    if (!c->isTable)
        footprint_write_entry(f, c, values, footprint_decode_entry(c->uc.pCursor, values),
                              false);
    else if (footprint_rowid(c->uc.pCursor, &rowid))
        footprint_write_row(f, footprint_tree(c), rowid, FOOTPRINT_ALL, true);
    else
        f->unbounded = true;
}

static void footprint_probe(struct footprint *f, const Vdbe *v, const Op *op,
                            const VdbeCursor *c)
{
    Mem decoded[FOOTPRINT_COLUMNS];
    const Mem *values = &v->aMem[op->p3];
    int n = op->p4.i;

    if (n == 0) {
        n = footprint_decode((const u8 *)values->z, (u32)values->n, decoded);
        values = decoded;
    }
    n = MIN(n, footprint_width(c));
    for (int i = 0; i < n && op->opcode == OP_NoConflict; i++)
        if (values[i].flags & MEM_Null) return;
    footprint_read_prefix(f, c, values, n, footprint_observed(f, v, op->p1));
}

/* The key of a writable virtual table of main, or 0. */
static u64 footprint_virtual(const Vdbe *v, const sqlite3_vtab *instance)
{
    if (!instance || !instance->pModule->xUpdate) return 0;
    for (HashElem *e = sqliteHashFirst(&v->db->aDb[0].pSchema->tblHash); e;
         e = sqliteHashNext(e)) {
        Table *table = sqliteHashData(e);
        const VTable *connected =
            IsVirtual(table) ? sqlite3GetVTable(v->db, table) : NULL;

        if (connected && connected->pVtab == instance)
            return row_bytes(table->zName, strlen(table->zName));
    }
    return 0;
}

static void footprint_read_virtual(struct footprint *f, const Vdbe *v, const Op *op)
{
    const u64 key = footprint_virtual(v, v->apCsr[op->p1]->uc.pVCur->pVtab);

    if (key) footprint_add(f, key, FOOTPRINT_ALL);
}

/* A generated rowid is not reserved, and depends on all rows. Only a trigger's is not reported. */
static void footprint_write_virtual(struct footprint *f, const Vdbe *v, const Op *op)
{
    const u64 key = footprint_virtual(v, op->p4.pVtab->pVtab);
    i64 rowid;

    if (!key) return;
    if (op->p2 > 1 && footprint_integer(&v->aMem[op->p3 + 1], &rowid)) {
        footprint_write_row(f, key, rowid, FOOTPRINT_ALL, true);
        return;
    }
    footprint_write_prefix(f, key, FOOTPRINT_ALL, NULL);
    if (!v->pFrame) footprint_add(f, key, FOOTPRINT_ALL);
}

/* --- scans -------------------------------------------------------------------------- */

/* The value of the scanned column, unless the cursor has left the scan's prefix. */
static bool footprint_position(const struct footprint *f, const struct footprint_scan *s,
                               i64 *out)
{
    const VdbeCursor *c = s->cursor;
    Mem values[FOOTPRINT_COLUMNS];

    if (c->nullRow) return false;
    if (c->isTable) return footprint_rowid(c->uc.pCursor, out);
    return footprint_decode_entry(c->uc.pCursor, values) > s->column &&
           footprint_prefix(c, values, s->column) == f->items[s->item].key &&
           footprint_integer(&values[s->column], out);
}

/* A scan that stops early, as with LIMIT, has read only up to its last row. */
static void footprint_end_scan(struct footprint *f, struct footprint_scan *s)
{
    struct footprint_range *range = &f->items[s->item].range;
    i64 at;

    if (footprint_position(f, s, &at) && at >= range->low && at <= range->high)
        *(s->ascends ? &range->high : &range->low) = at;
    s->cursor = NULL;
}

static void footprint_close(const VdbeCursor *c)
{
    struct footprint *f = footprint_here;

    for (struct footprint_scan *s = f->scans; s < f->scans + FOOTPRINT_CURSORS; s++)
        if (s->cursor == c) footprint_end_scan(f, s);
}

static void footprint_begin_scan(struct footprint *f, const Vdbe *v, const Op *op,
                                 const VdbeCursor *c)
{
    bool seeks = op->opcode != OP_Rewind && op->opcode != OP_Last;
    bool ascends =
        op->opcode == OP_Rewind || op->opcode == OP_SeekGE || op->opcode == OP_SeekGT;
    const Mem *values = seeks ? &v->aMem[op->p3] : NULL;
    int given = !seeks ? 0 : c->isTable ? 1 : op->p4.i, n = given;
    i64 start;

    if (seeks && (c->isTable || !(c->uc.pCursor->hints & BTREE_SEEK_EQ))) n--;
    if (!c->isTable) n = MIN(n, footprint_width(c));
    struct footprint_access *a =
        footprint_read_prefix(f, c, values, n, footprint_observed(f, v, op->p1));

    if (!a || (!c->isTable && n == footprint_width(c))) return;
    if (!c->isTable && (c->pKeyInfo->aSortFlags[n] & KEYINFO_ORDER_DESC))
        ascends = !ascends;
    if (n < given && footprint_integer(&values[n], &start))
        *(ascends ? &a->range.low : &a->range.high) = start;
    /* A scan that loses its slot keeps its open end. */
    f->scans[op->p1 % FOOTPRINT_CURSORS] =
        (struct footprint_scan){c, (uint32_t)f->n - 1, (uint8_t)n, ascends};
}

/* --- opcodes ------------------------------------------------------------------------ */

/* Rowids are reserved by other means (core/fsm/transaction/ids.h). */
static bool footprint_is_tracked(const Vdbe *v, const VdbeCursor *c)
{
    const Table *sequences = v->db->aDb[0].pSchema->pSeqTab;

    return c && c->eCurType == CURTYPE_BTREE && !c->isEphemeral && c->iDb == 0 &&
           c->pgnoRoot != SCHEMA_ROOT && !(sequences && c->pgnoRoot == sequences->tnum);
}

static void footprint_move(struct footprint *f, const Vdbe *v, const Op *op,
                           const VdbeCursor *c)
{
    struct footprint_scan *s = &f->scans[op->p1 % FOOTPRINT_CURSORS];
    int empty;

    if (s->cursor == c) footprint_end_scan(f, s);
    switch (op->opcode) {
    case OP_SeekRowid:
    case OP_NotExists:
        footprint_read_row(f, footprint_tree(c), sqlite3VdbeIntValue(&v->aMem[op->p3]),
                           footprint_observed(f, v, op->p1));
        break;
    case OP_Found:
    case OP_NotFound:
    case OP_NoConflict: footprint_probe(f, v, op, c); break;
    case OP_IfEmpty: /* a join then visits none of its tables */
        if (sqlite3BtreeIsEmpty(c->uc.pCursor, &empty) == SQLITE_OK && empty)
            footprint_read_prefix(f, c, NULL, 0, FOOTPRINT_EXISTS);
        break;
    case OP_Count: footprint_read_prefix(f, c, NULL, 0, FOOTPRINT_EXISTS); break;
    case OP_SeekLT:
    case OP_SeekLE:
    case OP_SeekGE:
    case OP_SeekGT:
    case OP_Rewind:
    case OP_Last: footprint_begin_scan(f, v, op, c); break;
    }
}

static void footprint_use_cursor(struct footprint *f, const Vdbe *v, const Op *op)
{
    const VdbeCursor *c = v->apCsr[op->p1];
    i64 rowid;

    if (!footprint_is_tracked(v, c)) return;
    switch (op->opcode) {
    case OP_DeferredSeek:
        if (!c->nullRow && c->uc.pCursor->eState == CURSOR_VALID &&
            sqlite3VdbeIdxRowid(v->db, c->uc.pCursor, &rowid) == SQLITE_OK)
            footprint_read_row(f, footprint_tree(v->apCsr[op->p3]), rowid,
                               footprint_observed(f, v, op->p3));
        break;
    case OP_Insert:
    case OP_IdxInsert: footprint_insert(f, v, op, c); break;
    case OP_Delete:
        if (footprint_keeps_key(v, op, c))
            f->rewritten = c;
        else if (!(op->p2 & OPFLAG_ISNOOP))
            footprint_delete(f, c);
        break;
    case OP_IdxDelete:
        footprint_write_entry(f, c, &v->aMem[op->p2], op->p5, false);
        break;
    default: footprint_move(f, v, op, c);
    }
}

/* --- READ COMMITTED ----------------------------------------------------------------- */

static bool footprint_has_tree(const struct footprint_trees *trees, Pgno root)
{
    for (uint32_t i = 0; i < trees->n; i++)
        if (trees->roots[i] == root) return true;
    return trees->n == FOOTPRINT_TREES;
}

static void footprint_add_tree(struct footprint_trees *trees, Pgno root)
{
    if (!footprint_has_tree(trees, root)) trees->roots[trees->n++] = root;
}

bool footprint_uses_undigested(const struct footprint *f)
{
    for (uint32_t i = 0; i < f->undigested.n; i++)
        if (footprint_has_tree(&f->used, f->undigested.roots[i])) return true;
    return f->undigested.n == FOOTPRINT_TREES || (f->used.opaque && f->undigested.opaque);
}

void footprint_each_table(sqlite3 *db, const struct footprint_trees *trees,
                          void (*visit)(void *arg, const char *table), void *arg)
{
    for (HashElem *e = sqliteHashFirst(&db->aDb[0].pSchema->tblHash); e;
         e = sqliteHashNext(e)) {
        const Table *table = sqliteHashData(e);
        bool used = footprint_has_tree(trees, table->tnum);

        for (const Index *i = table->pIndex; i && !used; i = i->pNext)
            used = footprint_has_tree(trees, i->tnum);
        if (used) visit(arg, table->zName);
    }
}

static bool footprint_is_digested(const Vdbe *v, const Op *op)
{
    return v->db->nVdbeExec == 1 &&
           (!v->pFrame || op->opcode != OP_Insert || (op->p5 & OPFLAG_ISUPDATE));
}

/* The SQL function to which for_update.c passes each row. */
static void footprint_digest_values(sqlite3_context *context, int n, Mem **values)
{
    u64 hash = ROW_K2;

    (void)context;
    if (!footprint_sum) return;
    for (int i = 0; i < n; i++)
        hash =
            footprint_extend(hash + (u64)sqlite3_value_type(values[i]), values[i], NULL);
    *footprint_sum += hash;
}

/* A row that a trigger has inserted may get another rowid, unless it is in TEMP. */
static void footprint_digest_row(const Vdbe *v, const Op *op)
{
    const VdbeCursor *c = v->apCsr[op->p1];
    const int flags = op->opcode == OP_Delete ? op->p2 : op->p5;
    Mem values[FOOTPRINT_COLUMNS];
    u64 hash = ROW_K2;
    i64 rowid = 0;
    const bool is_temp = c && c->eCurType == CURTYPE_BTREE && !c->isEphemeral &&
                         c->iDb == 1 && c->pgnoRoot != SCHEMA_ROOT;

    if (v->db->nVdbeExec != 1 || !(is_temp || footprint_is_tracked(v, c)) ||
        (flags & OPFLAG_ISNOOP) || (!c->isTable && !(flags & OPFLAG_NCHANGE)))
        return;
    if (!is_temp && !footprint_is_digested(v, op)) {
        footprint_add_tree(&footprint_unreserved, c->pgnoRoot);
        return;
    }
    if (op->opcode != OP_Delete) {
        if (!(flags & OPFLAG_PREFORMAT))
            hash = row_bytes(v->aMem[op->p2].z, (size_t)v->aMem[op->p2].n);
        if (c->isTable) rowid = v->aMem[op->p3].u.i;
    } else if (c->isTable) {
        (void)footprint_rowid(c->uc.pCursor, &rowid);
    } else {
        const int n = footprint_decode_entry(c->uc.pCursor, values);

        for (int i = 0; i < MIN(n, footprint_width(c)); i++)
            hash = footprint_extend(hash, &values[i], c->pKeyInfo->aColl[i]);
    }
    if (v->pFrame && !is_temp && footprint_has_tree(&footprint_unreserved, c->pgnoRoot))
        rowid = 0;
    *footprint_sum += row_add(hash, ROW_INTEGER, (u64)rowid);
}

static void footprint_truncate(struct footprint *f, const Op *op)
{
    if (op->p2 != 0 || op->p4type == P4_TABLE) return; /* see truncate_report_rows() */
    const u64 tree = footprint_root((Pgno)op->p1);

    footprint_add(f, tree, FOOTPRINT_ALL | FOOTPRINT_CLAIM);
    footprint_write_prefix(f, tree, FOOTPRINT_ALL, NULL);
    struct footprint_access *a =
        footprint_add(f, footprint_truncation(tree), FOOTPRINT_EXISTS);

    if (a) a->writes = true;
}

static void footprint_note_trees(struct footprint *f, const Vdbe *v, const Op *op)
{
    f->used.opaque |= v->db->nVdbeExec != 1;
    switch (op->opcode) {
    case OP_Transaction:
    case OP_SetCookie: return;
    case OP_Clear:
        if (op->p2 == 0) footprint_add_tree(&f->used, (Pgno)op->p1);
        return;
    case OP_VUpdate: f->used.opaque = f->undigested.opaque = true; return;
    case OP_VFilter:
        f->used.opaque |= v->apCsr[op->p1]->uc.pVCur->pVtab->pModule->xUpdate != NULL;
        return;
    case OP_SeekScan: op++;
    }
    const VdbeCursor *c = v->apCsr[op->p1];

    if (!footprint_is_tracked(v, c)) {
        f->used.opaque |= v->readOnly && c && c->eCurType == CURTYPE_BTREE &&
                          !c->isEphemeral && c->iDb == 0;
        return;
    }
    footprint_add_tree(&f->used, c->pgnoRoot);
    if ((op->opcode != OP_Insert && op->opcode != OP_IdxInsert) ||
        footprint_is_digested(v, op))
        return;
    footprint_add_tree(&f->undigested, c->pgnoRoot);
    for (const Index *i = op->p4type == P4_TABLE ? op->p4.pTab->pIndex : NULL; i;
         i = i->pNext)
        footprint_add_tree(&f->undigested, i->tnum);
}

__attribute__((noinline)) static void footprint_op(const Vdbe *v, const Op *op)
{
    struct footprint *f = footprint_here;

    if (footprint_sum && (op->opcode == OP_Insert || op->opcode == OP_IdxInsert ||
                          op->opcode == OP_Delete))
        footprint_digest_row(v, op);
    if (f->whole_rows) footprint_note_trees(f, v, op);
    /* Nested statements belong to a virtual table, or to a schema change. */
    if (f->unbounded || v->db->nVdbeExec != 1) return;
    if (op->opcode == OP_Transaction) {
        f->analyzed = f->rewritten = NULL;
        f->first_shared = v->readOnly ? f->n : 0;
        return;
    }
    if (f->for_update) footprint_analyze(f, v);
    f->claims = f->for_update && (f->claimed & footprint_bit(op->p1));
    switch (op->opcode) {
    case OP_SetCookie: f->unbounded = op->p1 == 0; break;
    case OP_Clear: footprint_truncate(f, op); break;
    case OP_VUpdate: footprint_write_virtual(f, v, op); break;
    case OP_VFilter: footprint_read_virtual(f, v, op); break;
    case OP_SeekScan: /* it may skip the seek that follows it */
        footprint_use_cursor(f, v, op + 1);
        break;
    default: footprint_use_cursor(f, v, op);
    }
}
