/* SPDX-License-Identifier: MIT */
/*
 * doclists: FTS3 and FTS4 pay for each row and place of a list that they pass.
 *
 * One step may go through all rows that have a word, and find none that fits.
 *
 * The functions stand in the place of SQLite's own, as those of work.c.
 */

/* The number of each row is read by this, and most places. */
int sqlite3Fts3GetVarintU(const char *at, sqlite_uint64 *out)
{
    enum { NUMBER = 4 }; /* places, with what is done about it */

    work_on_list(NUMBER);
    return plain_sqlite3Fts3GetVarintU(at, out);
}

static void fts3ReadNextPos(char **at, sqlite3_int64 *place)
{
    work_on_list(1);
    plain_fts3ReadNextPos(at, place);
}

static void fts3PoslistCopy(char **to, char **from)
{
    const char *begun = *from;

    plain_fts3PoslistCopy(to, from);
    work_on_list((u64)(*from - begun) / PLACE);
}

static void fts3ColumnlistCopy(char **to, char **from)
{
    const char *begun = *from;

    plain_fts3ColumnlistCopy(to, from);
    work_on_list((u64)(*from - begun) / PLACE);
}
