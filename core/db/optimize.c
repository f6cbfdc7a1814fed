/* SPDX-License-Identifier: MIT */
/*
 * optimize: what is done in the place of PRAGMA optimize, which would go by what a connection
 * happened to run [E1].
 *
 * As SQLite does, it estimates the planner's figures of indexes that have none, and of tables whose
 * size is ten times what those say, or a tenth.  Others keep theirs, which ANALYZE may have counted
 * exactly.
 */
#include <stdio.h>
#include <stdlib.h>

#include "core/db/internal.h"

enum { CHANGE = 10 };

/* Each table that has an index or figures, and the rows that it had: NULL if there is an index
 * without figures.  A table WITHOUT ROWID is an index of its own name. */
#define TABLES(figures)                                                                  \
    "WITH figures AS MATERIALIZED (" figures "),"                                        \
    " indexes AS MATERIALIZED (SELECT lower(tbl_name) AS tbl, lower(name) AS idx"        \
    "  FROM main.sqlite_schema WHERE type='index' UNION ALL"                             \
    "  SELECT lower(name), lower(name) FROM main.sqlite_schema AS w WHERE type='table'"  \
    "  AND rootpage>0 AND EXISTS (SELECT 1 FROM temp.pragma_index_xinfo(w.name))),"      \
    " had AS MATERIALIZED (SELECT tbl, max(n) AS n FROM figures GROUP BY tbl)"           \
    " SELECT name, iif(lower(name) IN (SELECT tbl FROM indexes"                          \
    "  WHERE idx NOT IN (SELECT idx FROM figures WHERE idx NOT NULL)), NULL, n)"         \
    " FROM main.sqlite_schema AS t LEFT JOIN had ON had.tbl=lower(name)"                 \
    " WHERE type='table' AND rootpage>0 AND name NOT GLOB 'sqlite_*'"                    \
    " AND (n NOT NULL OR lower(name) IN (SELECT tbl FROM indexes)) ORDER BY t.rowid"
static const char with_figures[] =
    TABLES("SELECT lower(tbl) AS tbl, lower(idx) AS idx, CAST(stat AS INTEGER) AS n"
           " FROM main.sqlite_stat1");
static const char without_figures[] =
    TABLES("SELECT '' AS tbl, '' AS idx, 0 AS n WHERE 0");

/* One step of a statement about that table, within the entry's budget.  *out: what its row
 * begins with. */
static int optimize_step(struct db *d, const char *format, const char *table,
                         int64_t *out, char said[DB_WORDS_MAX])
{
    char *sql = sqlite3_mprintf(format, table);
    sqlite3_stmt *s = NULL, *was = d->steps.running;
    int rc = sql ? sqlite3_prepare_v2(d->w->sqlite, sql, -1, &s, NULL)
                 : weight_lacks(SQLITE_NOMEM);

    d->steps.running = s;
    if (rc == SQLITE_OK) rc = sqlite3_step(s);
    if (rc == SQLITE_ROW) *out = sqlite3_column_int64(s, 0);
    d->steps.running = was;
    sqlite3_finalize(s);
    sqlite3_free(sql);
    snprintf(said, DB_WORDS_MAX, "%s",
             rc == SQLITE_ROW || rc == SQLITE_DONE ? "" : sqlite3_errmsg(d->w->sqlite));
    return rc;
}

static int optimize_table(struct db *d, const char *table, const char *had_text,
                          char said[DB_WORDS_MAX])
{
    int64_t has = 0, had = had_text ? strtoll(had_text, NULL, 10) : 0;
    int rc = optimize_step(d, "SELECT count(*) FROM main.\"%w\" NOT INDEXED", table, &has,
                           said);

    if (rc != SQLITE_ROW) return rc;
    if (had > 0 ? has / CHANGE < had && had / CHANGE < has : has == 0) return SQLITE_DONE;
    return optimize_step(d, "ANALYZE main.\"%w\"", table, &has, said);
}

/* A table whose collation is not here is told of when the others have their figures. */
static int optimize_tables(struct db *d, char said[DB_WORDS_MAX])
{
    bool any =
        dbconn_int(d->w, "SELECT 1 FROM main.sqlite_schema WHERE name='sqlite_stat1'"
                         " AND type='table' AND rootpage>0") == 1;
    char **rows = NULL, lacks[DB_WORDS_MAX] = "";
    int n = 0, rc = sqlite3_get_table(d->w->sqlite, any ? with_figures : without_figures,
                                      &rows, &n, NULL, NULL);

    if (rc == SQLITE_OK) rc = SQLITE_DONE;
    for (int i = 1; i <= n && rc == SQLITE_DONE; i++) {
        rc = optimize_table(d, rows[2 * i], rows[2 * i + 1], said);
        if ((rc & 0xff) != SQLITE_ERROR) continue;
        snprintf(lacks, sizeof lacks, "%.400s (table %.100s)", said, rows[2 * i]);
        rc = SQLITE_DONE;
    }
    sqlite3_free_table(rows);
    if (rc != SQLITE_DONE || !*lacks) return rc;
    snprintf(said, DB_WORDS_MAX, "%s", lacks);
    return SQLITE_ERROR;
}

int db_optimize(struct db *d, char said[DB_WORDS_MAX])
{
    struct db_conn *c = d->w;
    int64_t limit = dbconn_int(c, "PRAGMA analysis_limit"), unused;
    bool each = d->ctx.rules >= DB_RULES_OPTIMIZE_KEEPS;
    char back[64];

    snprintf(back, sizeof back, "PRAGMA analysis_limit=%lld", (long long)limit);
    dbconn_exec(c, "PRAGMA analysis_limit=400");
    c->internal = true;
    int rc =
        each ? optimize_tables(d, said) : optimize_step(d, "ANALYZE", "", &unused, said);
    c->internal = false;
    dbconn_exec(c, back);
    return rc;
}
