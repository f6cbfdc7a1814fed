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

#include "core/sql/weight.h"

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

/* Other modules have nothing but what their arguments say, which are part of the schema. */
static u64 kept_by(const VTable *v)
{
    enum { EACH = 2 << 10, COLUMN = 128, COPIES = 4 };
    const sqlite3_vtab *t = v->pVtab;
    u64 bytes = EACH;
    char **names = NULL;
    int n = 0;

    if (!t) return bytes;
    if (t->pModule->xUpdate == fts3UpdateMethod) {
        names = ((const Fts3Table *)t)->azColumn;
        n = ((const Fts3Table *)t)->nColumn;
    } else if (t->pModule->xUpdate == fts5UpdateMethod) {
        names = ((const Fts5Table *)t)->pConfig->azCol;
        n = ((const Fts5Table *)t)->pConfig->nCol;
    }
    for (int i = 0; i < n; i++) bytes += COLUMN + COPIES * strlen(names[i]);
    return bytes;
}

/* A transaction holds on to those that it has written, also when the schema was read anew. */
static u64 kept_in_all(sqlite3 *db)
{
    u64 bytes = 0;

    for (int i = 0; i < db->nDb; i++) {
        Schema *schema = db->aDb[i].pSchema;

        for (HashElem *e = schema ? sqliteHashFirst(&schema->tblHash) : NULL; e;
             e = sqliteHashNext(e)) {
            Table *t = sqliteHashData(e);

            if (IsVirtual(t) && t->u.vtab.p) bytes += kept_by(t->u.vtab.p);
        }
    }
    for (int i = 0; db->aVTrans && i < db->nVTrans; i++)
        if (db->aVTrans[i]->pVtab)
            bytes += kept_by(db->aVTrans[i]) + kept_waiting(db->aVTrans[i]->pVtab);
    for (Vdbe *p = db->pVdbe; p; p = p->pVNext) bytes += p->aCounter[KEPT_BYTES];
    return bytes;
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

/* What waits in one table alone is written soon, however much it is. */
static int kept_update(sqlite3 *db, sqlite3_vtab *t, int argc, sqlite3_value **argv,
                       sqlite3_int64 *rowid)
{
    u64 before = kept_waiting(t), after;

    if (db->nVTrans > 1 && !kept_may_grow()) return SQLITE_NOMEM;
    int rc = t->pModule->xUpdate(t, argc, argv, rowid);
    if (db->nVTrans > 1 && (after = kept_waiting(t)) > before)
        kept_more(db, after - before);
    return rc;
}
