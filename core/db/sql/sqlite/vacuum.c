/* SPDX-License-Identifier: MIT */
/*
 * vacuum: rows keep their numbers, and tables stay.
 *
 * VACUUM numbers the rows of a table anew if it has neither an index nor a number of its own
 * (INTEGER PRIMARY KEY).  But a full-text index with content= knows rows by their number,
 * and so do programs; and here VACUUM comes by itself, too.  VACUUM INTO keeps them, and
 * this is how SQLite tells the two apart where it copies the rows.
 *
 * It makes tables and indexes anew by their texts in the schema table, and leaves out those
 * that don't begin with CRE.  But who changes the type of a column there by hand may well
 * write "create table", which SQLite reads.
 *
 * Rows keep their numbers where they are copied as they are, which takes the same indexes on
 * both sides.  In a file that SQLite made before 2012 DESC says nothing about an index
 * (schema format 1), in a new one it does: so the copy of such a file has its format.
 */
void vacuum_keeps_rowids(sqlite3 *sqlite, bool on);
void vacuum_keeps_rowids(sqlite3 *sqlite, bool on)
{
    if (on)
        sqlite->mDbFlags |= DBFLAG_VacuumInto;
    else
        sqlite->mDbFlags &= ~(u32)DBFLAG_VacuumInto;
}

/* Is that, from the schema table, to be run where the copy is made? */
static int vacuum_makes(const char *sql)
{
    return sqlite3_strnicmp(sql, "CRE", 3) == 0;
}

/* Stands in the place of SQLite's own, as those of work.c. */
SQLITE_PRIVATE int sqlite3RunVacuum(char **error, sqlite3 *db, int at,
                                    sqlite3_value *into)
{
    enum { DESC_COUNTS = 4 }; /* from this format on */

    int rc = sqlite3Init(db, error); /* reads the format */
    if (rc != SQLITE_OK) return rc;
    u64 was = db->flags & SQLITE_LegacyFileFmt;
    if (db->aDb[at].pSchema->file_format < DESC_COUNTS) db->flags |= SQLITE_LegacyFileFmt;
    rc = plain_sqlite3RunVacuum(error, db, at, into);
    db->flags = (db->flags & ~(u64)SQLITE_LegacyFileFmt) | was;
    return rc;
}
