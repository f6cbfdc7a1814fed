/* SPDX-License-Identifier: MIT */
/*
 * fts: what full-text search writes does not depend on what it has in memory, which is gone
 * where the node was started since: its own tables would differ, or their changes
 * (effect.c).
 */
static int fts_since_8(void)
{
    return !weight_since || weight_since(8);
}

/* The query '*reads' would tell how many pages were read since the table was connected. */
static int sqlite3Fts5IndexReads(Fts5Index *index)
{
    (void)plain_sqlite3Fts5IndexReads;
    (void)index;
    return 0;
}

/* FTS5 writes a row for which not all values are given: those are NULL, and not what the row
 * before had. */
static int fts5StorageGetStmt(Fts5Storage *storage, int which, sqlite3_stmt **out,
                              char **error)
{
    int rc = plain_fts5StorageGetStmt(storage, which, out, error);

    if (*out && fts_since_8()) sqlite3_clear_bindings(*out);
    return rc;
}

/* How often the table's settings have changed is read with its index, and written with the
 * empty one.  Should the old one be damaged, this mends it. */
static int sqlite3Fts5StorageDeleteAll(Fts5Storage *storage)
{
    if (fts_since_8()) (void)sqlite3Fts5IndexLoadConfig(storage->pIndex);
    return plain_sqlite3Fts5StorageDeleteAll(storage);
}

/* FTS4 reads its automerge once; but 'rebuild' deletes it. */
static int fts3BeginMethod(sqlite3_vtab *table)
{
    enum { NOT_READ = 0xff };

    if (fts_since_8()) ((Fts3Table *)table)->nAutoincrmerge = NOT_READ;
    return plain_fts3BeginMethod(table);
}

/* FTS4 makes all of its tables but one as others do, which fails where the name is taken.  That
 * one it makes IF NOT EXISTS: then it could write nothing to a view, or what it likes to a table
 * of somebody else. */
static int fts3InitVtab(int creates, sqlite3 *db, void *arg, int argc,
                        const char *const *argv, sqlite3_vtab **out, char **error)
{
    bool since_9 = !weight_since || weight_since(9);

    if (creates && since_9 && argv[0][3] == '4') {
        char *name = sqlite3_mprintf("%s_stat", argv[2]);
        const Table *taken = name ? sqlite3FindTable(db, name, argv[1]) : NULL;

        if (taken)
            *error = sqlite3_mprintf("%s \"%s\" already exists",
                                     IsView(taken) ? "view" : "table", taken->zName);
        sqlite3_free(name);
        if (!name) return SQLITE_NOMEM;
        if (taken) return SQLITE_ERROR;
    }
    return plain_fts3InitVtab(creates, db, arg, argc, argv, out, error);
}
