/* SPDX-License-Identifier: MIT */
/*
 * figures: ANALYZE of one table need not go through the figures of all (../figures.h).
 *
 * SQLite does that twice: to delete the table's old ones, and to read all anew.  For each of
 * thousands of tables that would take minutes, in which nobody else could write.
 *
 * The functions stand in the place of SQLite's own, as those of work.c.
 */
#include "core/sql/figures.h"

static _Thread_local bool figures_adding;

void figures_only_add(bool on)
{
    figures_adding = on;
}

static void openStatTable(Parse *parse, int i, int cursor, const char *of, const char *column)
{
    enum { COLUMNS = 3 };
    sqlite3 *db = parse->db;
    const Table *t =
        figures_adding ? sqlite3FindTable(db, "sqlite_stat1", db->aDb[i].zDbSName) : NULL;

    if (t && sqlite3GetVdbe(parse))
        sqlite3VdbeAddOp4Int(parse->pVdbe, OP_OpenWrite, cursor, (int)t->tnum, i, COLUMNS);
    else
        plain_openStatTable(parse, i, cursor, of, column);
}

static void loadAnalysis(Parse *parse, int i)
{
    if (!figures_adding) plain_loadAnalysis(parse, i);
}
