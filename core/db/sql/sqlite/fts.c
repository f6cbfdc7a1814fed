/* SPDX-License-Identifier: MIT */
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

    if (*out) sqlite3_clear_bindings(*out);
    return rc;
}

/* How often the table's settings have changed is read with its index, and written with the
 * empty one.  Should the old one be damaged, this mends it. */
static int sqlite3Fts5StorageDeleteAll(Fts5Storage *storage)
{
    (void)sqlite3Fts5IndexLoadConfig(storage->pIndex);
    return plain_sqlite3Fts5StorageDeleteAll(storage);
}

/* A check that is broken off has not seen all words, which is no sign of damage. */
int sqlite3Fts3IntegrityCheck(Fts3Table *t, int *sound)
{
    int rc = plain_sqlite3Fts3IntegrityCheck(t, sound);

    return !*sound && t->db->errCode == SQLITE_INTERRUPT ? SQLITE_INTERRUPT : rc;
}

/* FTS4 reads its automerge once; but 'rebuild' deletes it. */
static int fts3BeginMethod(sqlite3_vtab *table)
{
    enum { NOT_READ = 0xff };

    ((Fts3Table *)table)->nAutoincrmerge = NOT_READ;
    return plain_fts3BeginMethod(table);
}

/* FTS4 makes all of its tables but one as others do, which fails where the name is taken.  That
 * one it makes IF NOT EXISTS: then it could write nothing to a view, or what it likes to a table
 * of somebody else. */
static int fts3InitVtab(int creates, sqlite3 *db, void *arg, int argc,
                        const char *const *argv, sqlite3_vtab **out, char **error)
{
    if (creates && argv[0][3] == '4') {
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

/* --- pages that are changed in their place ------------------------------------------- */

/* The list at its end names the places of its terms, one behind the other.  Each but the first
 * begins with so many bytes of the one before, and the rest of it lies in the page. */
static bool fts_leaf_is_in_order(const Fts5Data *leaf)
{
    i64 term = 0, end = 4; /* of the one before */
    u64 length = 0;
    int at = leaf->szLeaf;

    if (leaf->szLeaf < 4 || leaf->szLeaf > leaf->nn) return false;
    while (at < leaf->nn) {
        bool first = term == 0;
        u64 prefix = 0, suffix;
        u32 further;

        at += fts5GetVarint32(&leaf->p[at], further);
        term += further;
        if (term < end || term >= leaf->szLeaf) return false;
        end = term + (first ? 0 : fts5GetVarint(&leaf->p[term], &prefix));
        end += fts5GetVarint(&leaf->p[end], &suffix);
        if (prefix > length || end > leaf->szLeaf || suffix > (u64)(leaf->szLeaf - end))
            return false;
        end += (i64)suffix;
        length = prefix + suffix;
    }
    return at == leaf->nn;
}

/* SQLite walks from the first row of the list to the one that it is at, and trusts the sizes on
 * the way. */
static bool fts_row_can_be_reached(const Fts5Index *p, const Fts5SegIter *row)
{
    const Fts5Data *leaf = row->pLeaf;
    i64 at = row->iLeafPgno == row->iTermLeafPgno ? row->iTermLeafOffset
                                                  : fts5GetU16(&leaf->p[0]);

    if (at < 4 || at >= row->iLeafOffset || row->iLeafOffset > leaf->szLeaf) return false;
    if (p->pConfig->eDetail == FTS5_DETAIL_NONE) return true; /* it has none */
    while (at < row->iLeafOffset) {
        u64 rowid;
        u32 size;

        at += fts5GetVarint(&leaf->p[at], &rowid);
        at += fts5GetVarint32(&leaf->p[at], size);
        if (at == row->iLeafOffset) return (int)(size / 2) == row->nPos;
        at += size / 2;
    }
    return false;
}

/* With 'secure-delete' a row is cut out of its page.  Of one from a damaged file SQLite would
 * write beyond the end. */
static void fts5DoSecureDelete(Fts5Index *p, Fts5SegIter *row)
{
    if (fts_leaf_is_in_order(row->pLeaf) && fts_row_can_be_reached(p, row))
        plain_fts5DoSecureDelete(p, row);
    else
        FTS5_CORRUPT_IDX(p);
}

/* FTS3 writes what it has in memory by an INSERT, after which last_insert_rowid() would be 0:
 * also for a statement that has a savepoint of its own, and is about to ask for that.  What we
 * run between statements is seen to otherwise (counters.c). */
static int fts3SavepointMethod(sqlite3_vtab *table, int savepoint)
{
    sqlite3 *db = ((Fts3Table *)table)->db;
    i64 rowid = db->lastRowid;
    int rc = plain_fts3SavepointMethod(table, savepoint);

    if (meter_current) db->lastRowid = rowid;
    return rc;
}
