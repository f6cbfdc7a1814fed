/* SPDX-License-Identifier: MIT */
/*
 * figures: what is done with sqlite_stat1 takes no longer than its size says.
 *
 * For ANALYZE of one table SQLite goes through all of it twice: to delete the table's old rows,
 * and to read all anew.  For each of thousands of tables that would take minutes, in which
 * nobody else could write (../figures.h).
 *
 * The functions stand in the place of SQLite's own, as those of work.c.
 */
#include "core/db/sql/figures.h"

static _Thread_local bool figures_adding, figures_ignored;

void figures_ignore(bool on)
{
    figures_ignored = on;
}

void figures_only_add(bool on)
{
    figures_adding = on;
}

int64_t figures_estimate_scan(sqlite3_stmt *scan)
{
    const Vdbe *v = (Vdbe *)scan;
    int64_t rows = 0;

    for (int i = 0; i < v->nCursor && rows <= 0; i++)
        if (v->apCsr[i] && v->apCsr[i]->eCurType == CURTYPE_BTREE)
            rows = sqlite3BtreeRowCountEst(v->apCsr[i]->uc.pCursor);
    return rows;
}

static void openStatTable(Parse *parse, int i, int cursor, const char *of,
                          const char *column)
{
    enum { COLUMNS = 3 };
    sqlite3 *db = parse->db;
    const Table *t =
        figures_adding ? sqlite3FindTable(db, "sqlite_stat1", db->aDb[i].zDbSName) : NULL;

    if (t && sqlite3GetVdbe(parse))
        sqlite3VdbeAddOp4Int(parse->pVdbe, OP_OpenWrite, cursor, (int)t->tnum, i,
                             COLUMNS);
    else
        plain_openStatTable(parse, i, cursor, of, column);
}

static void loadAnalysis(Parse *parse, int i)
{
    if (!figures_adding) plain_loadAnalysis(parse, i);
}

/* SQLite loads the statistics over its earlier estimates, some of which would stay. */
static void figures_reset(Table *table)
{
    enum { DEFAULT_ROWS = 200 }; /* a LogEst */

    table->nRowLogEst = DEFAULT_ROWS;
    if (!IsVirtual(table)) estimateTableWidth(table);
    for (Index *index = table->pIndex; index; index = index->pNext) {
        index->hasStat1 = index->bUnordered = index->noSkipScan = 0;
        estimateIndexWidth(index);
        sqlite3DefaultRowEst(index);
    }
}

/* A row may mean the primary key of its table.  SQLite would look for that among thousands of
 * indexes, for each of a million rows. */
int sqlite3AnalysisLoad(sqlite3 *db, int i)
{
    enum { EACH = 32 }; /* places, for a table or an index */
    const Schema *s = db->aDb[i].pSchema;
    const Hash *tables = &s->tblHash;

    if (figures_ignored) return SQLITE_OK;
    /* For ANALYZE.  With the schema it is paid for otherwise. */
    if (!db->init.busy) work_on_list(EACH * ((u64)tables->count + s->idxHash.count));
    for (HashElem *e = sqliteHashFirst(tables); e; e = sqliteHashNext(e)) {
        Table *t = sqliteHashData(e);

        t->figures_key = sqlite3PrimaryKeyIndex(t);
        if (db->init.busy) figures_reset(t);
    }
    return plain_sqlite3AnalysisLoad(db, i);
}

int figures_reload(sqlite3 *db)
{
    const Hash *tables = &db->aDb[0].pSchema->tblHash;

    if (!DbHasProperty(db, 0, DB_SchemaLoaded)) return SQLITE_OK;
    views_forget(db);
    for (HashElem *e = sqliteHashFirst(tables); e; e = sqliteHashNext(e))
        figures_reset(sqliteHashData(e));
    return sqlite3AnalysisLoad(db, 0);
}
