/* SPDX-License-Identifier: MIT */
/*
 * trust: what views and triggers of an untrusted schema may use.
 *
 * Schemas come with files of others, so SQLite is told not to trust them.  To it, that also
 * forbids what has not been marked as harmless: PRAGMAs as tables, the words of full-text
 * indexes, nearly all that extensions bring.  People have views and triggers with these.
 * What there is on a connection is harmless here: a write has allowed.c, and a query may
 * ask for it itself.  What is marked as for statements only stays so.
 */

/* Stands in the place of SQLite's own, as those of work.c. */
static int vtabCallConstructor(sqlite3 *db, Table *t, Module *m,
                               int (*construct)(sqlite3 *, void *, int,
                                                const char *const *, sqlite3_vtab **,
                                                char **),
                               char **error)
{
    if (bounds_refuse(db, t, error)) return SQLITE_ERROR;
    int rc = plain_vtabCallConstructor(db, t, m, construct, error);
    VTable *v = rc == SQLITE_OK ? sqlite3GetVTable(db, t) : NULL;

    if (v && v->eVtabRisk == SQLITE_VTABRISK_Normal) v->eVtabRisk = SQLITE_VTABRISK_Low;
    return rc;
}

/* What this connection has been given: SQLite's own functions are marked rightly. */
void trust_functions(sqlite3 *sqlite);
void trust_functions(sqlite3 *sqlite)
{
    for (HashElem *e = sqliteHashFirst(&sqlite->aFunc); e; e = sqliteHashNext(e))
        for (FuncDef *f = sqliteHashData(e); f; f = f->pNext)
            f->funcFlags &= ~(u32)SQLITE_FUNC_UNSAFE;
}
