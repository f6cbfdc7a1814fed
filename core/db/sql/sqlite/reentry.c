/* SPDX-License-Identifier: MIT */
/*
 * Keeps FTS5 from re-entering a table whose state it is still using
 * [sqlite-patches#security-fixes].
 *
 * FTS5 runs SQL of its own, which can lead back to the table: through the view that is its
 * content, or through a foreign key that refers to one of its shadow tables.
 */

/* Sets Fts5Index.bInSync, as SQLite does only for a flush at a savepoint or a commit. */
static void fts5FlushOneHash(Fts5Index *index)
{
    int was = index->bInSync;

    index->bInSync = 1;
    plain_fts5FlushOneHash(index);
    index->bInSync = was;
}

static int fts5StorageSaveTotals(Fts5Storage *storage)
{
    int was = storage->pIndex->bInSync;

    storage->pIndex->bInSync = 1;
    int rc = plain_fts5StorageSaveTotals(storage);

    storage->pIndex->bInSync = was;
    return rc;
}

/* A foreign key gives a flush's statement a savepoint, which would start the flush again. */
static int sqlite3Fts5StorageSync(Fts5Storage *storage)
{
    return storage->pIndex->bInSync ? SQLITE_OK : plain_sqlite3Fts5StorageSync(storage);
}

/* For the start of a search or a write. True: it must fail, and the table has the error. */
static bool reentry_refuse(sqlite3_vtab *vtab)
{
    const Fts5Table *table = (Fts5Table *)vtab;

    if (!table->pConfig->bLock && !table->pIndex->bInSync) return false;
    sqlite3_free(vtab->zErrMsg);
    /* The first text is the one that SQLite gives if it sees the cycle in a plan. */
    vtab->zErrMsg =
        table->pConfig->bLock
            ? sqlite3_mprintf("recursively defined fts5 content table")
            : sqlite3_mprintf("a write to a shadow table of %s cannot use that table",
                              table->pConfig->zName);
    return true;
}

static int fts5UpdateMethod(sqlite3_vtab *vtab, int argc, sqlite3_value **argv,
                            sqlite3_int64 *rowid)
{
    return reentry_refuse(vtab) ? SQLITE_ERROR
                                : plain_fts5UpdateMethod(vtab, argc, argv, rowid);
}
