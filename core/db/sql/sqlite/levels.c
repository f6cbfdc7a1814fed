/* SPDX-License-Identifier: MIT */
/*
 * levels: what triggers and cascades keep in memory, each starting the next.
 *
 * The values of each stay until those that it has started have ended, so with many levels
 * they are many, however small.  Here all count that are longer than the connection's own
 * store keeps (lookaside); of what is shorter, the number of registers is the limit.
 *
 * So do its cursors, with what they sort, keep apart or look for again: a single statement
 * may have thousands, each with a little.
 */
#pragma weak weight_value
#pragma weak weight_all
#pragma weak weight_little

/* p: where SQLite has allocated the value.  False: there are too many. */
static bool levels_keep(sqlite3 *db, void *p, int n)
{
    enum { SHORT = 1200 };

    if (n <= SHORT || !db || !weight_value || weight_value(p)) return true;
    sqlite3OomFault(db);
    return false;
}

/* SQLite would free the value's small lookaside slot and then get the same one back. */
static bool levels_reuse_slot(Mem *m, int n, int keep)
{
    const sqlite3 *db = m->db;

    if (m->szMalloc != LOOKASIDE_SMALL || n > LOOKASIDE_SMALL || !db ||
        db->lookaside.bDisable || db->init.busy || (m->flags & MEM_Dyn) ||
        !SQLITE_WITHIN(m->zMalloc, db->lookaside.pMiddle, db->lookaside.pEnd))
        return false;
    if (keep && m->z && m->z != m->zMalloc) memcpy(m->zMalloc, m->z, (size_t)m->n);
    m->z = m->zMalloc;
    m->flags &= ~(MEM_Ephem | MEM_Static);
    return true;
}

int sqlite3VdbeMemGrow(Mem *m, int n, int keep)
{
    if (levels_reuse_slot(m, n, keep)) return SQLITE_OK;
    int rc = plain_sqlite3VdbeMemGrow(m, n, keep);

    if (rc != SQLITE_OK || levels_keep(m->db, m->zMalloc, m->szMalloc)) return rc;
    sqlite3VdbeMemSetNull(m);
    sqlite3VdbeMemRelease(m);
    return SQLITE_NOMEM;
}

static VdbeCursor *allocateCursor(Vdbe *p, int number, int fields, u8 type)
{
    VdbeCursor *c = plain_allocateCursor(p, number, fields, type);
    const Mem *m = number > 0 ? &p->aMem[p->nMem - number] : p->aMem;

    if (!c || levels_keep(p->db, m->zMalloc, m->szMalloc)) return c;
    return p->apCsr[number] = NULL; /* it is freed with its register */
}

/* All that is allocated from here on counts, and none of it comes from the store. */
static bool levels_begin(sqlite3 *db)
{
    if (!weight_all) return false;
    meter_count_allocations(true);
    DisableLookaside;
    return true;
}

static void levels_end(sqlite3 *db, bool begun)
{
    if (!begun) return;
    EnableLookaside;
    meter_count_allocations(false);
}

void levels_suspend_lookaside(sqlite3 *db, bool suspend);
void levels_suspend_lookaside(sqlite3 *db, bool suspend)
{
    if (suspend) {
        DisableLookaside;
    } else {
        EnableLookaside;
    }
}

/* Rows that are to be changed, or were found already. */
static struct RowSetEntry *rowSetEntryAlloc(RowSet *rows)
{
    bool begun = rows->nFresh == 0 && levels_begin(rows->db);
    struct RowSetEntry *e = plain_rowSetEntryAlloc(rows);

    levels_end(rows->db, begun);
    return e;
}

int sqlite3VdbeSorterInit(sqlite3 *db, int fields, VdbeCursor *c)
{
    bool begun = levels_begin(db);
    int rc = plain_sqlite3VdbeSorterInit(db, fields, c);

    levels_end(db, begun);
    return rc;
}

int sqlite3VdbeSorterWrite(const VdbeCursor *c, Mem *row)
{
    enum { TIMES = 4 }; /* it may be written to a file, and read and merged again */
    sqlite3 *db = c->uc.pSorter->db;

    if (!meter_little(TIMES * (u64)row->n)) return SQLITE_INTERRUPT;
    bool begun = levels_begin(db);
    int rc = plain_sqlite3VdbeSorterWrite(c, row);

    levels_end(db, begun);
    return rc;
}

int sqlite3VdbeSorterRewind(const VdbeCursor *c, int *empty)
{
    sqlite3 *db = c->uc.pSorter->db;
    bool begun = levels_begin(db);
    int rc = plain_sqlite3VdbeSorterRewind(c, empty);

    levels_end(db, begun);
    return rc;
}

static int allocateTempSpace(BtShared *bt)
{
    bool begun = bt->openFlags & BTREE_SINGLE && levels_begin(bt->db);
    int rc = plain_allocateTempSpace(bt);

    levels_end(bt->db, begun);
    return rc;
}

/* Those of a temporary tree: what a node has in memory of the others depends on what it did
 * before. */
static int btreeGetPage(BtShared *bt, Pgno number, MemPage **out, int flags)
{
    int rc = plain_btreeGetPage(bt, number, out, flags);

    if (rc != SQLITE_OK || !(bt->openFlags & BTREE_SINGLE) || !weight_value ||
        weight_value((*out)->aData))
        return rc;
    releasePage(*out);
    *out = NULL;
    return SQLITE_NOMEM;
}

/* What a function has come to. */
static void levels_keep_result(const Mem *m)
{
    if (!(m->flags & (MEM_Str | MEM_Blob))) return;
    if (m->szMalloc > 0 && m->z == m->zMalloc)
        levels_keep(m->db, m->zMalloc, m->szMalloc);
    else if ((m->flags & MEM_Dyn) && m->xDel == sqlite3_free)
        levels_keep(m->db, m->z, m->n);
    else if ((m->flags & MEM_Dyn) && m->xDel == sqlite3RCStrUnref)
        levels_keep(m->db, (RCStr *)m->z - 1, m->n);
}

/* Of the largest trigger or cascade that s may start; 0: it starts none. */
int levels_registers(sqlite3_stmt *s);
int levels_registers(sqlite3_stmt *s)
{
    int most = 0;

    for (const SubProgram *p = s ? ((Vdbe *)s)->pProgram : NULL; p; p = p->pNext)
        if (p->nMem + p->nCsr > most) most = p->nMem + p->nCsr;
    return most;
}

/* The number of triggers and cascades that s may start. */
int levels_programs(sqlite3_stmt *s);
int levels_programs(sqlite3_stmt *s)
{
    int n = 0;

    for (const SubProgram *p = ((Vdbe *)s)->pProgram; p; p = p->pNext) n++;
    return n;
}
