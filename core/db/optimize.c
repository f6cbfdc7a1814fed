/* SPDX-License-Identifier: MIT */
/*
 * optimize: what is done in the place of PRAGMA optimize, which would go by what a connection
 * happened to run [E1].
 *
 * As SQLite does, it estimates the planner's figures of tables that have none, or whose size
 * is ten times what those say, or a tenth.  Others keep theirs, which ANALYZE may have counted
 * exactly.
 */
#include <stdio.h>
#include <stdlib.h>

#include "core/db/internal.h"

enum { CHANGE = 10 };

/* Each table, and the rows that it had: NULL if there is an index without figures. */
static const char tables[] =
    "WITH had AS MATERIALIZED (SELECT tbl, max(CAST(stat AS INTEGER)) AS n"
    "  FROM main.sqlite_stat1 GROUP BY tbl)"
    " SELECT name, iif(name IN (SELECT tbl_name FROM main.sqlite_schema WHERE "
    "type='index'"
    "  AND name NOT IN (SELECT idx FROM main.sqlite_stat1 WHERE idx NOT NULL)), NULL, n)"
    " FROM main.sqlite_schema AS t LEFT JOIN had ON tbl=name"
    " WHERE type='table' AND rootpage>0 AND name NOT GLOB 'sqlite_*' ORDER BY t.rowid";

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
    int rc = had > 0
                 ? optimize_step(d, "SELECT count(*) FROM main.\"%w\"", table, &has, said)
                 : SQLITE_ROW;

    if (rc != SQLITE_ROW) return rc;
    if (had > 0 && has / CHANGE < had && had / CHANGE < has) return SQLITE_DONE;
    return optimize_step(d, "ANALYZE main.\"%w\"", table, &has, said);
}

static int optimize_tables(struct db *d, char said[DB_WORDS_MAX])
{
    char **rows = NULL;
    int n = 0, rc = sqlite3_get_table(d->w->sqlite, tables, &rows, &n, NULL, NULL);

    if (rc == SQLITE_OK) rc = SQLITE_DONE;
    for (int i = 1; i <= n && rc == SQLITE_DONE; i++)
        rc = optimize_table(d, rows[2 * i], rows[2 * i + 1], said);
    sqlite3_free_table(rows);
    return rc;
}

int db_optimize(struct db *d, char said[DB_WORDS_MAX])
{
    struct db_conn *c = d->w;
    int64_t limit = dbconn_int(c, "PRAGMA analysis_limit"), unused;
    bool each = d->ctx.rules >= DB_RULES_OPTIMIZE_KEEPS &&
                dbconn_int(c, "SELECT 1 FROM main.sqlite_schema WHERE name='sqlite_stat1'"
                              " AND type='table' AND rootpage>0") == 1;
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
