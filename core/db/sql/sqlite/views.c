/* SPDX-License-Identifier: MIT */
/*
 * views: their columns are worked out for each statement that is prepared.
 *
 * SQLite does that where a view is named first, and then keeps them.  It may take longer than
 * all else that is done for the statement, and a node that was started just now has nothing
 * kept.
 */
void views_forget(sqlite3 *sqlite);
void views_forget(sqlite3 *sqlite)
{
    for (int i = 0; i < sqlite->nDb; i++)
        if (sqlite->aDb[i].pSchema) sqliteViewResetAll(sqlite, i);
}
