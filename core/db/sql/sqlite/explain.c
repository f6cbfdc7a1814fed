/* SPDX-License-Identifier: MIT */
/*
 * explain: what an EXPLAIN says in its column p4.
 *
 * SQLite tells there where some things lie in memory, or takes them for text.  That helps
 * nobody but who looks for a way in, and differs from node to node.
 */
char *sqlite3VdbeDisplayP4(sqlite3 *db, Op *op)
{
    if (op->p4type == P4_VTAB)
        return sqlite3_mprintf("vtab:%s", op->p4.pVtab->pMod->zName);
    /* ANALYZE keeps a table there, for the hook that sees each change. */
    return op->opcode == OP_Noop ? NULL : plain_sqlite3VdbeDisplayP4(db, op);
}
