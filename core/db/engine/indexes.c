/* SPDX-License-Identifier: MIT */
#include "core/db/engine/indexes.h"

#include <stdlib.h>
#include <string.h>

#include "core/base/buf.h"
#include "core/base/logger.h"
#include "core/db/engine/index_sql.h"
#include "core/db/sql/text.h"

/* Of column c. In rows that precede the column, SQLite before 3.55.0 did not round a long integer
 * to a REAL, and kept the spelling of a real number as TEXT. */
#define TYPE_HAS(word) "instr(upper(c.type), '" word "')"
#define HAS_CHANGED_DEFAULT                                                              \
    "iif(c.dflt_value GLOB '*[.eE]*',"                                                   \
    " c.dflt_value GLOB '[-+.0-9]*' AND (" TYPE_HAS("CHAR") " OR " TYPE_HAS(             \
        "CLOB") " OR " TYPE_HAS("TEXT") "),"                                             \
                                        " c.dflt_value GLOB '*' || "                     \
                                        "replace(hex(zeroblob(8)), 0, '[0-9]') || '*'"   \
                                        "  AND (" TYPE_HAS("REAL") " OR " TYPE_HAS(      \
                                            "FLOA") " OR " TYPE_HAS("DOUB") "))"

static const char list[] =
    "SELECT l.name, t.name,"
    " group_concat(iif(x.cid = -1, '_rowid_', format('\"%w\"', x.name)))"
    "  FILTER (WHERE x.cid <> -2 AND c.hidden IS NOT 2),"
    " max(l.partial OR x.cid = -2 OR c.hidden = 2 OR " HAS_CHANGED_DEFAULT " IS TRUE),"
    " max(x.coll <> 'BINARY' COLLATE NOCASE),"
    " group_concat(format('\"%w\" COLLATE \"%w\"', x.name, x.coll))"
    "  FILTER (WHERE x.key AND l.\"unique\"),"
    " iif(l.origin = 'pk' AND min(x.cid) >= 0,"
    "  group_concat(format('b.\"%w\" = a.\"%w\" COLLATE \"%w\"', x.name, x.name, x.coll),"
    "   ' AND ') FILTER (WHERE x.key), NULL),"
    " t.name COLLATE NOCASE IN (" DB_TABLES_WITH_LIKE "),"
    " (SELECT group_concat(format('\"%w\"', c.name), ' ')"
    "  FROM temp.pragma_table_xinfo(t.name) AS c"
    "  WHERE c.hidden = 2 OR " HAS_CHANGED_DEFAULT ")"
    " FROM sqlite_schema AS t"
    " JOIN temp.pragma_index_list(t.name) AS l"
    " JOIN temp.pragma_index_xinfo(l.name) AS x"
    " LEFT JOIN temp.pragma_table_xinfo(t.name) AS c ON c.cid = x.cid"
    " WHERE t.type = 'table' GROUP BY t.rowid, l.name ORDER BY t.rowid";

static char *indexes_text_of(sqlite3_stmt *s, int column)
{
    const char *text = (const char *)sqlite3_column_text(s, column);
    return strdup(text ? text : "");
}

/* Adds the current row of the list. */
static int indexes_add(struct indexes *in, sqlite3_stmt *s)
{
    if ((in->n & (in->n - 1)) == 0) {
        struct index *more = realloc(in->all, (in->n ? 2 * in->n : 1) * sizeof *more);

        if (!more) return SQLITE_NOMEM;
        in->all = more;
    }
    struct index *i = &in->all[in->n++];
    bool is_table = sqlite3_column_type(s, 6) != SQLITE_NULL;

    *i = (struct index){
        .name = indexes_text_of(s, 0),
        .table = indexes_text_of(s, 1),
        .columns = indexes_text_of(s, 2),
        .computed = sqlite3_column_int(s, 3) != 0,
        .ordered = sqlite3_column_int(s, 4) != 0,
        .keys = indexes_text_of(s, 5),
        .finds = is_table ? indexes_text_of(s, 6) : NULL,
        .has_like = sqlite3_column_int(s, 7) != 0,
        .computed_columns = indexes_text_of(s, 8),
    };
    if (!i->name || !i->table || !i->columns || !i->keys || !i->computed_columns ||
        (is_table && !i->finds))
        return SQLITE_NOMEM;
    if (!is_table && (i->computed || i->ordered)) i->state = MAY_NOT_FIT;
    return SQLITE_OK;
}

int indexes_read(sqlite3 *sqlite, struct indexes *in)
{
    sqlite3_stmt *s = NULL;
    int rc = sqlite3_prepare_v2(sqlite, list, -1, &s, NULL);
    while (rc == SQLITE_OK && (rc = sqlite3_step(s)) == SQLITE_ROW)
        rc = indexes_add(in, s);
    sqlite3_finalize(s);
    return rc == SQLITE_DONE ? SQLITE_OK : rc;
}

static int indexes_compare(const void *a, const void *b)
{
    return strcmp((*(struct index *const *)a)->name, (*(struct index *const *)b)->name);
}

static int indexes_note_sql(struct index *i, const char *sql)
{
    const char *condition = index_sql_condition(sql);

    i->is_stable =
        index_sql_is_stable(sql) && !index_sql_may_use(sql, i->computed_columns);
    if (condition) i->condition = strdup(condition);
    return condition && !i->condition ? SQLITE_NOMEM : SQLITE_OK;
}

/* A join would scan the schema for each index if automatic indexes are off. */
int indexes_read_sql(sqlite3 *sqlite, struct indexes *in)
{
    struct index **sorted = (struct index **)calloc(in->n + 1, sizeof *sorted);
    sqlite3_stmt *s = NULL;
    size_t n = 0;

    if (!sorted) return SQLITE_NOMEM;
    for (struct index *i = in->all; i < in->all + in->n; i++)
        if (i->computed) sorted[n++] = i;
    qsort((void *)sorted, n, sizeof *sorted, indexes_compare);
    int rc = sqlite3_prepare_v2(sqlite,
                                "SELECT name, sql FROM main.sqlite_schema"
                                " WHERE type = 'index' AND sql NOT NULL",
                                -1, &s, NULL);

    while (rc == SQLITE_OK && (rc = sqlite3_step(s)) == SQLITE_ROW) {
        const struct index *key =
            &(struct index){.name = (char *)sqlite3_column_text(s, 0)};
        const char *sql = (const char *)sqlite3_column_text(s, 1);

        rc = key->name && sql ? SQLITE_OK : SQLITE_NOMEM;
        struct index **found =
            rc ? NULL
               : (struct index **)bsearch((const void *)&key, (void *)sorted, n,
                                          sizeof *sorted, indexes_compare);

        if (found) rc = indexes_note_sql(*found, sql);
    }
    sqlite3_finalize(s);
    free((void *)sorted);
    return rc == SQLITE_DONE ? SQLITE_OK : rc;
}

bool indexes_may_differ(const struct index *i)
{
    return i->computed &&
           (!i->is_stable || (i->condition && index_sql_tests_value(i->condition)));
}

void indexes_fini(struct indexes *in)
{
    for (size_t i = 0; i < in->n; i++) {
        free(in->all[i].name);
        free(in->all[i].table);
        free(in->all[i].columns);
        free(in->all[i].keys);
        free(in->all[i].finds);
        free(in->all[i].condition);
        free(in->all[i].computed_columns);
    }
    free(in->all);
}

bool indexes_fail_by_values(int rc)
{
    return (rc & 0xff) == SQLITE_ERROR || (rc & 0xff) == SQLITE_CONSTRAINT ||
           (rc & 0xff) == SQLITE_TOOBIG;
}

int indexes_make_anew(sqlite3 *sqlite, struct index *i)
{
    char *sql = sqlite3_mprintf("REINDEX main.\"%w\"", i->name);
    int rc = sql ? sqlite3_exec(sqlite, sql, NULL, NULL, NULL) : SQLITE_NOMEM;

    sqlite3_free(sql);
    return rc;
}

void indexes_report(const struct indexes *in, int state, const char *why,
                    struct logger *logger)
{
    enum { NAMES = 20 };
    struct buf names;
    size_t n = 0;

    buf_init(&names, 0);
    for (size_t i = 0; i < in->n; i++)
        if ((int)in->all[i].state == state && n++ < NAMES)
            buf_printf(&names, "%s%.100s", n > 1 ? ", " : "", in->all[i].name);
    if (n > NAMES) buf_printf(&names, " and %zu more", n - NAMES);
    buf_append_u8(&names, '\0');
    if (n > 0 && !buf_error(&names))
        logger_info(logger, "load", "rebuilt indexes that %s: %s", why,
                    (const char *)names.data);
    buf_fini(&names);
}
