/* SPDX-License-Identifier: MIT */
/*
 * Validation of values that full-text search trusts, although SQL or a loaded file can
 * supply them: cursor IDs, varints and page sizes [sqlite-patches#security-fixes].
 */

/* An auxiliary function takes any integer as a cursor ID. An exhausted cursor has freed its
 * row, and a call from the table's content view would free what its caller uses. */
static Fts5Cursor *validate_auxiliary_cursor(Fts5Cursor *cursor)
{
    if (!cursor || CsrFlagTest(cursor, FTS5CSR_EOF) || cursor->pAux) return NULL;
    return ((Fts5Table *)cursor->base.pVtab)->pConfig->bLock ? NULL : cursor;
}

/* fts5vocab relies on its statement to keep the FTS5 table connected. */
static bool validate_statement_holds(sqlite3_stmt *statement, const sqlite3_vtab *table)
{
    const Vdbe *v = (const Vdbe *)statement;

    for (int i = 0; i < v->nCursor; i++) {
        const VdbeCursor *cursor = v->apCsr[i];

        if (cursor && cursor->eCurType == CURTYPE_VTAB &&
            cursor->uc.pVCur->pVtab == table)
            return true;
    }
    return false;
}

/* Do that many varints end between the offsets at and size? */
static bool validate_varints(const u8 *bytes, int at, int size, int count)
{
    for (; at < size; at++)
        if (bytes[at] < 0x80 && --count == 0) return true;
    return false;
}

/* A position is one varint, or three if the first is 1, which announces a column. NEAR
 * rewrites a list in place, so a truncated position would also be written past its end. */
static inline bool validate_position(const u8 *list, int at, int size)
{
    u32 first = list[at];

    if (first >= 0x80) {
        if (!validate_varints(list, at, size, 1)) return false;
        sqlite3Fts5GetVarint32(list + at, &first);
    }
    return first != 1 || validate_varints(list, at, size, 3);
}

/* A leaf can exceed pgsz by a few varints, and its header has 16 bits for the size. */
static inline int validate_page_bytes(const Fts5Config *config)
{
    enum { MAX_BYTES = 65536 - 64 };

    return MIN(config->pgsz, MAX_BYTES);
}
