/* SPDX-License-Identifier: MIT */
/*
 * kept: the memory that virtual tables keep from one statement to the next.
 *
 * Each has the names of its columns, statements that it has prepared, and in a transaction
 * the words that it has yet to write.  Names and statements may come from a table or a view
 * of megabytes, and there may be thousands of virtual tables on that one.  No limit of a
 * statement or of the schema sees the sum, so it is taken here, now and then (weight.h).
 *
 * It goes by what they have, and not by what was allocated for them: among that are pages.
 */

#include <stdbool.h>

#include "core/db/sql/weight.h"

#pragma weak weight_keeps /* as in work.c */
#pragma weak weight_may_keep
#pragma weak weight_kept_is

enum {
    KEPT_BYTES = 0
}; /* among the counters of a statement: SQLite has no use for this one */

static u64 kept_waiting(const sqlite3_vtab *t)
{
    enum { TIMES = 2 }; /* lists of words have room to grow */

    if (t->pModule->xUpdate == fts3UpdateMethod)
        return TIMES * (u64)((const Fts3Table *)t)->nPendingData;
    if (t->pModule->xUpdate == fts5UpdateMethod)
        return TIMES * (u64)((const Fts5Table *)t)->pIndex->nPendingData;
    return 0;
}

/* Each prefix= and each tokenizer within another takes many times its text.  Other modules have
 * nothing but what their arguments say. */
static u64 kept_from_start(const Table *table, const sqlite3_vtab *t)
{
    enum { EACH = 2 << 10, PER_BYTE = 24, COLUMN = 128, COPIES = 4 };
    u64 bytes = EACH;
    char **names = NULL;
    int n = 0;

    for (int i = 3; i < table->u.vtab.nArg; i++)
        bytes += PER_BYTE * strlen(table->u.vtab.azArg[i]);
    if (t->pModule->xUpdate == fts3UpdateMethod) {
        names = ((const Fts3Table *)t)->azColumn;
        n = ((const Fts3Table *)t)->nColumn;
        bytes += strlen(((const Fts3Table *)t)->zWriteExprlist) * 2; /* with compress= */
    } else if (t->pModule->xUpdate == fts5UpdateMethod) {
        names = ((const Fts5Table *)t)->pConfig->azCol;
        n = ((const Fts5Table *)t)->pConfig->nCol;
    }
    for (int i = 0; i < n; i++) bytes += COLUMN + COPIES * strlen(names[i]);
    return bytes;
}

/* The places for the words of FTS5 stay as many as they once were. */
static u64 kept_by(const VTable *v)
{
    const sqlite3_vtab *t = v->pVtab;
    const Fts5Hash *words = t && t->pModule->xUpdate == fts5UpdateMethod
                                ? ((const Fts5Table *)t)->pIndex->pHash
                                : NULL;

    return v->kept + (words ? (u64)words->nSlot * sizeof(void *) : 0);
}

/* A transaction holds on to those that it has written, also when the schema was read anew.  What
 * waits in one of them is left out: a single row may have that much, and the next has it written. */
static u64 kept_in_all(sqlite3 *db)
{
    u64 bytes = 0, most = 0;

    for (int i = 0; i < db->nDb; i++) {
        Schema *schema = db->aDb[i].pSchema;

        for (HashElem *e = schema ? sqliteHashFirst(&schema->tblHash) : NULL; e;
             e = sqliteHashNext(e)) {
            Table *t = sqliteHashData(e);

            if (IsVirtual(t) && t->u.vtab.p) bytes += kept_by(t->u.vtab.p);
        }
    }
    for (int i = 0; db->aVTrans && i < db->nVTrans; i++) {
        const VTable *v = db->aVTrans[i];
        u64 waiting = v->pVtab ? kept_waiting(v->pVtab) : 0;

        bytes += kept_by(v) + waiting;
        most = MAX(most, waiting);
    }
    for (Vdbe *p = db->pVdbe; p; p = p->pVNext) bytes += p->aCounter[KEPT_BYTES];
    return bytes - most;
}

static void kept_more(sqlite3 *db, u64 bytes)
{
    if (weight_keeps && weight_keeps(bytes)) weight_kept_is(kept_in_all(db));
}

static bool kept_may_grow(void)
{
    return !weight_may_keep || weight_may_keep();
}

/* Is that one for a virtual table, which will keep it?  What we prepare for ourselves while a
 * statement runs must not say that it is persistent: not every node has to. */
static bool kept_will_be(const sqlite3 *db, u32 flags)
{
    return (flags & SQLITE_PREPARE_PERSISTENT) &&
           (db->nVdbeExec > 0 || db->pVtabCtx || db->pParse);
}

/* As it was prepared: what it gets when it runs depends on what else the connection has. */
static void kept_statement(sqlite3 *db, sqlite3_stmt *s)
{
    u32 bytes = (u32)sqlite3_stmt_status(s, SQLITE_STMTSTATUS_MEMUSED, 0);

    ((Vdbe *)s)->aCounter[KEPT_BYTES] = bytes;
    kept_more(db, bytes);
}

static void kept_connected(sqlite3 *db, const Table *t, VTable *v)
{
    v->kept = kept_from_start(t, v->pVtab);
    kept_more(db, v->kept);
}

static int kept_update(sqlite3 *db, sqlite3_vtab *t, int argc, sqlite3_value **argv,
                       sqlite3_int64 *rowid)
{
    u64 before = kept_waiting(t), after;

    if (!kept_may_grow()) return SQLITE_NOMEM;
    int rc = t->pModule->xUpdate(t, argc, argv, rowid);
    if ((after = kept_waiting(t)) > before) kept_more(db, after - before);
    return rc;
}

/* --- in the place of SQLite's own functions, as those of work.c ------------------------------ */

/* Bytes of the values that one of their statements was given last, unless they are few.  Nobody
 * can count on these, which are gone after a start, too. */
static u64 kept_values(const Vdbe *p)
{
    enum { FEW = 1 << 10 };
    u64 bytes = 0;

    for (int i = 0; p->aCounter[KEPT_BYTES] && i < p->nVar; i++)
        bytes += (u64)p->aVar[i].szMalloc +
                 (VdbeMemDynamic(&p->aVar[i]) ? (u64)p->aVar[i].n : 0);
    return bytes > FEW + sizeof(Mem) * (u64)p->nVar ? bytes : 0;
}

/* They count for the statement that has made them (weight.h), and go after it.  Unless they are
 * much, they stay: there may be thousands of statements to look at. */
int sqlite3VdbeReset(Vdbe *p)
{
    enum { MUCH = 256 << 10 };
    static _Thread_local u64 given;
    int rc = plain_sqlite3VdbeReset(p);

    given += kept_values(p);
    if (p->db->nVdbeExec > 0 || p->aCounter[KEPT_BYTES]) return rc;
    for (Vdbe *other = given >= MUCH ? p->db->pVdbe : NULL; other; other = other->pVNext)
        if (other->eVdbeState == VDBE_READY_STATE && kept_values(other))
            sqlite3_clear_bindings((sqlite3_stmt *)other);
    given = 0;
    return rc;
}

/* 'hashsize' says how much may wait. */
static int sqlite3Fts5IndexBeginWrite(Fts5Index *index, int deletes, i64 row)
{
    enum { MOST = 32 << 20 };

    if (index->nPendingData > MOST) fts5IndexFlush(index);
    return index->rc == SQLITE_OK ? plain_sqlite3Fts5IndexBeginWrite(index, deletes, row)
                                  : fts5IndexReturn(index);
}

/* The text of 'rank' is kept.  A long one is refused, and in a file it is passed over. */
static int sqlite3Fts5ConfigSetValue(Fts5Config *c, const char *key, sqlite3_value *value,
                                     int *bad)
{
    enum { MOST = 10000 };

    if (sqlite3_stricmp(key, "rank") != 0 || sqlite3_value_bytes(value) <= MOST)
        return plain_sqlite3Fts5ConfigSetValue(c, key, value, bad);
    *bad = 1;
    return SQLITE_OK;
}
