/* SPDX-License-Identifier: MIT */
/*
 * own_tables: what SQLite and its modules keep in tables of their own, and read before
 * any statement runs that could be ended: SQLite with the schema, a full-text index or an
 * R*Tree as soon as it is connected.
 *
 * They go by the names.  With a view in the place of such a table that may never end, on
 * any node, at any start.  SQLite keeps statements from making one; but a file may bring
 * it.  And the planner's figures take their time if somebody fills them with something
 * else.
 *
 * The table that has the texts of an index is not among them: people call the view that
 * an index is about as its module would call that table.
 */
#include "core/db/sql/own_tables.h"

#include <stddef.h>
#include <stdlib.h>
#include <string.h>

#include "core/db/sql/text.h"

static const struct {
    const char *module, *suffixes[6]; /* DB_OWN_SUFFIXES has them all */
} kept[] = {
    {"fts3", {"_segdir", "_segments", "_content"}},
    {"fts4", {"_segdir", "_segments", "_docsize", "_content", "_stat"}},
    {"fts5", {"_config", "_data", "_idx", "_docsize", "_content"}},
    {"rtree", {"_node", "_parent", "_rowid"}},
    {"rtree_i32", {"_node", "_parent", "_rowid"}},
    {"geopoly", {"_node", "_parent", "_rowid"}},
    {"fts5vocab", {NULL}},
    {"fts4aux", {NULL}},
    {"fts3tokenize", {NULL}},
};
enum { MODULES = sizeof kept / sizeof *kept };

/* The value of an option that a virtual table was made with.  FTS5 takes the beginning of
 * its name as well, of so many letters at least.  False: it has none. */
static bool own_has_option(const char *made, const char *option, size_t least,
                           struct db_token *value)
{
    const char *end = made + strlen(made);
    bool begins = false;
    struct db_token t;

    while (sql_token(&made, end, &t)) {
        const char *next = made;

        if (begins && t.len >= least && t.len <= strlen(option) &&
            sqlite3_strnicmp(t.at, option, (int)t.len) == 0 &&
            sql_token(&next, end, value) && sql_token_is(value, "="))
            return sql_token(&next, end, value);
        begins = sql_token_is(&t, "(") || sql_token_is(&t, ",");
    }
    return false;
}

static bool own_says(const struct db_token *value, char digit)
{
    return value->at[value->quoted] == digit;
}

static bool own_has_word(const char *made, const char *word)
{
    const char *end = made + strlen(made);
    struct db_token t;

    while (sql_token(&made, end, &t))
        if (sql_token_is(&t, word)) return true;
    return false;
}

static bool own_fts5_leaves_out(const char *made, const char *suffix)
{
    struct db_token value;

    if (strcmp(suffix, "_docsize") == 0)
        return own_has_option(made, "columnsize", 3, &value) && own_says(&value, '0');
    return strcmp(suffix, "_content") == 0 &&
           own_has_option(made, "content", 1, &value) &&
           !(own_has_option(made, "contentless_unindexed", 13, &value) &&
             own_says(&value, '1') && own_has_word(made, "unindexed"));
}

static bool own_fts4_leaves_out(const char *made, const char *suffix)
{
    const char *option = strcmp(suffix, "_docsize") == 0   ? "matchinfo"
                         : strcmp(suffix, "_content") == 0 ? "content"
                                                           : NULL;
    struct db_token value;

    return option && own_has_option(made, option, strlen(option), &value);
}

/* MODULES: it is none of SQLite. */
static size_t own_find_module(const char *module)
{
    size_t i = 0;

    while (i < MODULES && sqlite3_stricmp(kept[i].module, module) != 0) i++;
    return i;
}

enum db_own own_keeps(const char *module, const char *made, const char *suffix)
{
    size_t i = own_find_module(module);

    if (i == MODULES) return OWN_UNKNOWN;
    for (const char *const *s = kept[i].suffixes; *s; s++) {
        if (sqlite3_stricmp(*s, suffix) != 0) continue;
        bool out = strcmp(kept[i].module, "fts5") == 0   ? own_fts5_leaves_out(made, *s)
                   : strcmp(kept[i].module, "fts4") == 0 ? own_fts4_leaves_out(made, *s)
                                                         : false;
        return out ? OWN_NO : OWN_YES;
    }
    return OWN_NO;
}

enum {
    FIGURES_MOST = 32 << 20, /* bytes: less than a second to read, */
    FIGURES_ROW = 16         /* as each row counts so many more */
};

/* --- what is wrong ---------------------------------------------------------------------- */

/* Is a view, or another virtual table, in the place of what one reads? */
static bool own_is_read(const char *made, const char *suffix)
{
    struct db_virtual_text v;

    if (!made) return true; /* it has a name of SQLite's own */
    if (strcmp(suffix, "_content") == 0 || !sql_virtual(made, strlen(made), &v))
        return false;
    bool keeps = own_keeps(v.module, made, suffix) == OWN_YES;
    free(v.name);
    free(v.module);
    return keeps;
}

/* That name as the schema has it, for sqlite3_free(). */
static char *own_spelled(sqlite3 *sqlite, const char *name)
{
    sqlite3_stmt *s = NULL;
    bool found = sqlite3_prepare_v2(sqlite,
                                    "SELECT name FROM main.sqlite_schema"
                                    " WHERE name=?1 COLLATE NOCASE AND type<>'trigger'",
                                    -1, &s, NULL) == SQLITE_OK &&
                 sqlite3_bind_text(s, 1, name, -1, SQLITE_STATIC) == SQLITE_OK &&
                 sqlite3_step(s) == SQLITE_ROW;
    char *spelled =
        sqlite3_mprintf("%s", found ? (const char *)sqlite3_column_text(s, 0) : name);

    sqlite3_finalize(s);
    return spelled;
}

char *own_taken(sqlite3 *sqlite, int *rc)
{
    /* No join of two long lists: whether SQLite makes an index for one is the users' to say. */
    static const char find[] =
        "WITH other AS MATERIALIZED (SELECT name FROM main.sqlite_schema"
        "  WHERE type IN ('table', 'view') AND coalesce(rootpage, 0)=0),"
        " ends(suffix) AS (" DB_OWN_SUFFIXES ")"
        "SELECT name||suffix, sql, suffix FROM main.sqlite_schema CROSS JOIN ends"
        " WHERE type='table' AND rootpage=0 AND sql NOT NULL"
        " AND lower(name||suffix) IN (SELECT lower(name) FROM other) "
        "UNION ALL SELECT name, NULL, NULL FROM other WHERE lower(name) GLOB 'sqlite_*'";
    sqlite3_stmt *s = NULL;
    char *name = NULL;

    *rc = sqlite3_prepare_v2(sqlite, find, -1, &s, NULL);
    while (*rc == SQLITE_OK && !name && (*rc = sqlite3_step(s)) == SQLITE_ROW) {
        *rc = SQLITE_OK;
        if (!own_is_read((const char *)sqlite3_column_text(s, 1),
                         (const char *)sqlite3_column_text(s, 2)))
            continue;
        name = own_spelled(sqlite, (const char *)sqlite3_column_text(s, 0));
        if (!name) *rc = SQLITE_NOMEM;
    }
    if (*rc == SQLITE_DONE) *rc = SQLITE_OK;
    sqlite3_finalize(s);
    return name;
}

/* SQLITE_ERROR: it is none.  As the connection has read the schema, which takes no time,
 * however many tables there are. */
static int own_is_table(sqlite3 *sqlite, const char *name)
{
    return sqlite3_table_column_metadata(sqlite, "main", name, NULL, NULL, NULL, NULL,
                                         NULL, NULL);
}

char *own_missing(sqlite3 *sqlite, const char *name, const char *module, const char *made,
                  int *rc)
{
    size_t i = own_find_module(module);

    *rc = SQLITE_OK;
    if (i == MODULES) return NULL;
    for (const char *const *s = kept[i].suffixes; *s; s++) {
        /* Earlier versions of FTS4 had no such table, and it is made when it is needed. */
        if (strcmp(*s, "_stat") == 0 || own_keeps(module, made, *s) != OWN_YES) continue;
        char *table = sqlite3_mprintf("%s%s", name, *s);
        *rc = table ? own_is_table(sqlite, table) : SQLITE_NOMEM;
        if (*rc == SQLITE_ERROR) {
            *rc = SQLITE_OK;
            return table;
        }
        sqlite3_free(table);
        if (*rc != SQLITE_OK) break;
    }
    return NULL;
}

bool own_is_ordinary(sqlite3 *sqlite, const char *name)
{
    sqlite3_stmt *s = NULL;
    bool ordinary =
        own_is_table(sqlite, name) == SQLITE_OK &&
        sqlite3_prepare_v2(sqlite,
                           "SELECT name FROM main.sqlite_master"
                           " WHERE CAST(rootpage AS INTEGER) NOT BETWEEN 1 AND 4294967295"
                           " AND substr(lower(type), 1, 5)='table'",
                           -1, &s, NULL) == SQLITE_OK;

    while (ordinary && sqlite3_step(s) == SQLITE_ROW)
        ordinary = sqlite3_stricmp((const char *)sqlite3_column_text(s, 0), name) != 0;
    sqlite3_finalize(s);
    return ordinary;
}

static bool own_finds(sqlite3 *sqlite, const char *sql)
{
    sqlite3_stmt *s = NULL;
    bool any = sqlite3_prepare_v2(sqlite, sql, -1, &s, NULL) == SQLITE_OK &&
               sqlite3_step(s) == SQLITE_ROW;

    sqlite3_finalize(s);
    return any;
}

bool own_misread(sqlite3 *sqlite)
{
    static const char sql[] =
        "SELECT 1 FROM main.sqlite_master WHERE typeof(rootpage)<>'integer'"
        " OR type NOT IN ('table', 'index', 'view', 'trigger') OR type IS NULL"
        " OR typeof(name)<>'text' OR (coalesce(sql, '')='' AND type<>'index')";

    return own_finds(sqlite, sql);
}

bool own_sequence_taken(sqlite3 *sqlite)
{
    return own_finds(sqlite, "SELECT 1 FROM main.sqlite_master WHERE rootpage=0"
                             " AND type<>'trigger' AND lower(name)='sqlite_sequence'");
}

/* Rows and bytes, as the query gives them. */
static struct own_size own_size_by(sqlite3 *sqlite, const char *sql)
{
    struct own_size size = {0};
    sqlite3_stmt *s = NULL;

    if (sql && sqlite3_prepare_v2(sqlite, sql, -1, &s, NULL) == SQLITE_OK &&
        sqlite3_step(s) == SQLITE_ROW)
        size = (struct own_size){(uint64_t)sqlite3_column_int64(s, 0),
                                 (uint64_t)sqlite3_column_int64(s, 1)};
    sqlite3_finalize(s);
    return size;
}

#define BYTES(column) "length(CAST(" column " AS BLOB))"
#define ALL_BYTES                                                                        \
    "total(" BYTES("tbl") ")+total(" BYTES("idx") ")+total(" BYTES("stat") ")"

struct own_size own_figures(sqlite3 *sqlite, const char *db)
{
    /* SQLite reads only an ordinary table.  Anything else would run here without a limit; but
     * only a file can bring that. */
    if (strcmp(db, "main") == 0 && !own_is_ordinary(sqlite, "sqlite_stat1"))
        return (struct own_size){0};
    char *sql =
        sqlite3_mprintf("SELECT count(*), " ALL_BYTES " FROM \"%w\".sqlite_stat1", db);
    struct own_size size = own_size_by(sqlite, sql);

    sqlite3_free(sql);
    return size;
}

static struct own_size own_size_sum(struct own_size one, struct own_size other)
{
    return (struct own_size){one.rows + other.rows, one.bytes + other.bytes};
}

struct own_size own_figures_with_last(sqlite3 *sqlite, struct own_size size)
{
    for (int i = 0; sqlite3_db_name(sqlite, i); i++) {
        char *sql = sqlite3_mprintf(
            "SELECT count(*), " ALL_BYTES " FROM \"%w\".sqlite_stat1 WHERE rowid=%lld",
            sqlite3_db_name(sqlite, i), sqlite3_last_insert_rowid(sqlite));

        size = own_size_sum(size, own_size_by(sqlite, sql));
        sqlite3_free(sql);
    }
    return size;
}

bool own_figures_fit(struct own_size figures)
{
    return figures.bytes + FIGURES_ROW * figures.rows <= FIGURES_MOST;
}

bool own_too_large(sqlite3 *sqlite, struct own_size *read)
{
    struct own_size figures = own_figures(sqlite, "main");

    for (int i = 1; sqlite3_db_name(sqlite, i); i++)
        figures = own_size_sum(figures, own_figures(sqlite, sqlite3_db_name(sqlite, i)));
    if (read) *read = figures;
    return !own_figures_fit(figures);
}
