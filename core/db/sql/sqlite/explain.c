/* SPDX-License-Identifier: MIT */
/*
 * explain: what an EXPLAIN says in its column p4.
 *
 * SQLite tells there where some things lie in memory, or takes them for text.  That helps
 * nobody but who looks for a way in, and differs from node to node.
 */
char *sqlite3VdbeDisplayP4(sqlite3 *db, Op *op)
{
    switch (op->p4type) {
    case P4_VTAB: return sqlite3_mprintf("vtab:%s", op->p4.pVtab->pMod->zName);
    case P4_TABLEREF: return sqlite3_mprintf("%s", op->p4.pTab->zName);
    default: break;
    }
    /* ANALYZE keeps a table there, for the hook that sees each change. */
    return op->opcode == OP_Noop ? NULL : plain_sqlite3VdbeDisplayP4(db, op);
}
