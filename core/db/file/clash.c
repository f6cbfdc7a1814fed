/* SPDX-License-Identifier: MIT */
/*
 * clash: rows that a dump would make equal in a unique key.
 *
 * SQLite keeps values as they were when somebody edits the type of their column, but an
 * INSERT converts them: '1' and 1 become the same.  The second of such rows would fail the
 * whole dump, or replace the first.  Of rows that clash, the one that needs no converting
 * comes back, or else the first.
 */
#include <stdlib.h>

#include "core/base/buf.h"
#include "core/db/file/internal.h"

/* For each unique index that has all rows, and only columns that are not computed: its key as
 * an INSERT would make it, as columns k0, k1, ...; whether that changes anything; whether it
 * has no NULL; and how its columns are compared. */
static const char keys_of[] =
    "WITH c AS MATERIALIZED (SELECT name, hidden, q, format(CASE takes & 3"
    "  WHEN 1 THEN 'iif(typeof(%s) IN (''integer'', ''real''), CAST(%s AS TEXT), %s)'"
    "  WHEN 2 THEN 'iif(+%s=CAST(%s AS NUMERIC), CAST(%s AS NUMERIC), %s)'"
    "  WHEN 3 THEN 'iif(+%s=CAST(%s AS NUMERIC), CAST(%s AS REAL), %s)'"
    "  ELSE '%s' END, q, q, q, q) AS converted"
    "  FROM (SELECT *, format('\"%w\"', name) AS q FROM (" DB_COLUMNS_OF ")))"
    "SELECT group_concat(format('%s AS k%d', converted, seqno)),"
    " group_concat(format('typeof(%s)<>typeof(%s)', converted, q), ' OR '),"
    " group_concat(format('k%d NOT NULL', seqno), ' AND '),"
    " group_concat(format('k%d COLLATE \"%w\"', seqno, x.coll))"
    " FROM temp.pragma_index_list(?1) AS l JOIN temp.pragma_index_xinfo(l.name) AS x"
    " LEFT JOIN c ON c.name=x.name WHERE l.\"unique\" AND NOT l.partial AND x.key"
    " GROUP BY l.name HAVING min(c.hidden IS 0)";

static int clash_find_in_key(sqlite3 *sqlite, const char *table, sqlite3_stmt *key,
                             struct buf *rows)
{
    sqlite3_stmt *s = NULL;
    char *sql = sqlite3_mprintf(
        "SELECT n FROM (SELECT n, changed,"
        " row_number() OVER (PARTITION BY %s ORDER BY changed, n) AS place FROM"
        " (SELECT row_number() OVER () AS n, %s, %s AS changed FROM %z) WHERE %s)"
        " WHERE place>1 AND changed",
        sqlite3_column_text(key, 3), sqlite3_column_text(key, 0),
        sqlite3_column_text(key, 1), dbfile_from_itself(sqlite, table),
        sqlite3_column_text(key, 2));
    int rc = sql ? sqlite3_prepare_v2(sqlite, sql, -1, &s, NULL) : SQLITE_NOMEM;

    while (rc == SQLITE_OK && sqlite3_step(s) == SQLITE_ROW) {
        int64_t n = sqlite3_column_int64(s, 0);

        buf_append(rows, &n, sizeof n);
    }
    if (rc == SQLITE_OK) rc = sqlite3_finalize(s);
    sqlite3_free(sql);
    return rc == SQLITE_OK && buf_error(rows) ? SQLITE_NOMEM : rc;
}

static int clash_by_number(const void *a, const void *b)
{
    int64_t x = *(const int64_t *)a, y = *(const int64_t *)b;

    return (x > y) - (x < y);
}

int clash_find(sqlite3 *sqlite, const char *table, bool strict, struct buf *rows)
{
    sqlite3_stmt *key = NULL;
    int rc = sqlite3_prepare_v2(sqlite, keys_of, -1, &key, NULL);

    if (rc == SQLITE_OK) rc = sqlite3_bind_text(key, 1, table, -1, SQLITE_STATIC);
    if (rc == SQLITE_OK) rc = sqlite3_bind_int(key, 2, strict);
    while (rc == SQLITE_OK && (rc = sqlite3_step(key)) == SQLITE_ROW)
        rc = clash_find_in_key(sqlite, table, key, rows);
    sqlite3_finalize(key);
    if (rows->len > 0)
        qsort(rows->data, rows->len / sizeof(int64_t), sizeof(int64_t), clash_by_number);
    return rc == SQLITE_DONE ? SQLITE_OK : rc;
}

bool clash_has(const struct buf *rows, int64_t n)
{
    return rows->len > 0 &&
           bsearch(&n, rows->data, rows->len / sizeof n, sizeof n, clash_by_number);
}
