/* SPDX-License-Identifier: MIT */
/*
 * Rows inserted with ascending explicit rowids skip the binary search.
 *
 * The cursor ends where sqlite3BtreeTableMoveto() would leave it, in the same state.
 */

/* Is a write cursor's key greater than all keys of its current page? */
static inline bool append_is_past_page(const BtCursor *c, long long key)
{
    const MemPage *page = c->pPage;
    u64 last;

    if (!(c->curFlags & BTCF_WriteFlag) || page->nCell == 0) return false;
    const u8 *cell = findCellPastPtr(page, page->nCell - 1);

    while (page->intKeyLeaf && *cell++ >= 0x80) /* the payload size */
        if (cell >= page->aDataEnd) return false;
    sqlite3GetVarint(cell, &last);
    return (i64)last < key;
}

/* Moves to the table's last row, if the cursor is on its page and the key is greater. */
static bool append_seek(BtCursor *c, long long key)
{
    /* With a cached key SQLite takes shortcuts of its own. */
    if ((c->curFlags & (BTCF_WriteFlag | BTCF_ValidNKey)) != BTCF_WriteFlag ||
        c->eState != CURSOR_VALID || !c->pPage->leaf || !cursorOnLastPage(c) ||
        !append_is_past_page(c, key))
        return false;
    c->ix = c->pPage->nCell - 1;
    c->info.nSize = 0;
    c->curFlags &= ~(BTCF_AtLast | BTCF_ValidOvfl);
    return true;
}
