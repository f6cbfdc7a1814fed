/* SPDX-License-Identifier: MIT */
/*
 * The truncate optimization for connections with a preupdate hook.
 *
 * With a hook, SQLite runs DELETE without WHERE row by row. That rewrites index pages in
 * random order, and once they exceed the page cache each row costs a WAL lookup and a page
 * write. Here a scan reports the rows to the hook, in the same order, and SQLite then frees
 * the table and its indexes whole.
 */

/* Generates the scan. Returns 0 if the rows have to be deleted one by one. */
static int truncate_report_rows(Parse *parse, Table *table, int schema)
{
    sqlite3 *db = parse->db;
    Vdbe *v = parse->pVdbe;

    /* Only for a client's statements: those of a virtual table stay prepared when the state
     * machine version changes. */
    if (!weight_within || !weight_within(DB_RULES_TRUNCATE) || parse->nested ||
        !sqlite3ReadOnlyShadowTables(db) || (db->flags & SQLITE_ReverseOrder) ||
        sqlite3StrNICmp(table->zName, "sqlite_", 7) == 0)
        return 0;
    int cursor = parse->nTab++;

    sqlite3OpenTable(parse, cursor, schema, table, OP_OpenWrite);
    int rewind = sqlite3VdbeAddOp1(v, OP_Rewind, cursor);

    /* ISNOOP only calls the hook; SAVEPOSITION makes it read the rowid from the cursor. */
    sqlite3VdbeAddOp2(v, OP_Delete, cursor, OPFLAG_ISNOOP);
    sqlite3VdbeAppendP4(v, table, P4_TABLE);
    sqlite3VdbeChangeP5(v, OPFLAG_SAVEPOSITION);
    sqlite3VdbeAddOp2(v, OP_Next, cursor, rewind + 1);
    sqlite3VdbeJumpHere(v, rewind);
    sqlite3VdbeAddOp1(v, OP_Close, cursor);
    return 1;
}
