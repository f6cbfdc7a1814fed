/* SPDX-License-Identifier: MIT */
/*
 * parts: a statement that is run in parts counts as one.
 *
 * changes() gives what the statement before has changed, also to the triggers of the next.
 * And for some constraints a statement that fails keeps the rows before that.
 */

/* changes() gives this from here on, and total_changes() so many more. */
void parts_count(sqlite3 *sqlite, int64_t changes, int64_t more);
void parts_count(sqlite3 *sqlite, int64_t changes, int64_t more)
{
    sqlite->nChange = changes;
    sqlite->nTotalChange += more;
}

/* It has failed, and was not reset yet: does what it did before stay (ON CONFLICT FAIL,
 * RAISE(FAIL))? */
bool parts_stay(const sqlite3_stmt *s);
bool parts_stay(const sqlite3_stmt *s)
{
    return ((const Vdbe *)s)->errorAction == OE_Fail;
}
