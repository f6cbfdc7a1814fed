/* SPDX-License-Identifier: MIT */
/*
 * computed: ALTER TABLE adds no generated column that CREATE TABLE would refuse.
 *
 * SQLite tries a new table with a SELECT of all its columns, and so finds those that are
 * computed in a circle, or that multiply each other until no plan has room for them.  After
 * ALTER TABLE it does not: such a table could be made, but neither read nor loaded from its dump.
 * No row is computed for this, as old ones need not fit a new column.
 *
 * The function stands in the place of SQLite's own, as those of work.c.
 */
void sqlite3AlterFinishAddColumn(Parse *parse, Token *definition)
{
    sqlite3 *db = parse->db;
    const Table *t = parse->pNewTable;

    plain_sqlite3AlterFinishAddColumn(parse, definition);
    if (parse->nErr || db->mallocFailed || !parse->pVdbe) return;
    if (!(t->aCol[t->nCol - 1].colFlags & COLFLAG_GENERATED)) return;
    sqlite3VdbeAddOp4(
        parse->pVdbe, OP_SqlExec, 1 /* past the authorizer */, 0, 0,
        sqlite3MPrintf(db, "SELECT*FROM\"%w\".\"%w\"LIMIT 0",
                       db->aDb[sqlite3SchemaToIndex(db, t->pSchema)].zDbSName,
                       t->zName + strlen("sqlite_altertab_")),
        P4_DYNAMIC);
}
