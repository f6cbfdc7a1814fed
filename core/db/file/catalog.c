/* SPDX-License-Identifier: MIT */
/*
 * catalog: the rows of a file's schema table say what SQLite makes of them.
 *
 * When SQLite reads a schema it goes by the texts, and is lenient with all else: a type or a
 * name may be in any case, a blob, or go on behind a NUL; a root page may be a text; and of an
 * index without a text only the name counts.  But VACUUM and DROP look for rows by their exact
 * values, and so do our checks and the dump.  They would miss a table, or take a view for none.
 *
 * So a file's rows are written as SQLite itself writes them, before anybody else asks.  A row
 * for which there is no such form is refused, and so is a table of SQLite's own in another shape.
 */
#include <stdlib.h>
#include <string.h>

#include "core/base/text.h"
#include "core/db/file/internal.h"

/* --- what SQLite reads ---------------------------------------------------------------- */

/* said(value): as text, up to a NUL. */
static void catalog_said(sqlite3_context *ctx, int argc, sqlite3_value **argv)
{
    (void)argc;
    sqlite3_result_text(ctx, (const char *)sqlite3_value_text(argv[0]), -1,
                        SQLITE_TRANSIENT);
}

/* whole(value): is it NULL, or a text that has something, and no NUL? */
static void catalog_whole(sqlite3_context *ctx, int argc, sqlite3_value **argv)
{
    int type = sqlite3_value_type(argv[0]);
    const char *p = (const char *)sqlite3_value_text(argv[0]);

    (void)argc;
    sqlite3_result_int(ctx, type == SQLITE_NULL ||
                                (type == SQLITE_TEXT && p && *p &&
                                 strlen(p) == (size_t)sqlite3_value_bytes(argv[0])));
}

/* What a text makes, and its name.  NULL: nothing that belongs into a file's schema. */
static const char *catalog_read(const char *sql, struct db_token *name)
{
    static const char *const kinds[] = {"table", "virtual", "view", "index", "trigger"};
    const char *end = sql + strlen(sql), *kind = NULL;
    struct db_token t;

    if (!sql_token(&sql, end, &t) || !sql_token_is(&t, "create")) return NULL;
    if (sql_token(&sql, end, &t) && sql_token_is(&t, "unique")) sql_token(&sql, end, &t);
    for (size_t i = 0; i < sizeof kinds / sizeof *kinds; i++)
        if (sql_token_is(&t, kinds[i])) kind = kinds[i];
    if (sql_token_is(&t, "virtual")) sql_token(&sql, end, &t);
    if (sql_token(&sql, end, name) && sql_token_is(name, "if"))
        for (int i = 0; i < 3; i++) sql_token(&sql, end, name); /* NOT EXISTS name */
    return name->len > 0 ? kind : NULL;
}

/* kind(sql): 'auto' for an index that has no text. */
static void catalog_kind(sqlite3_context *ctx, int argc, sqlite3_value **argv)
{
    const char *sql = (const char *)sqlite3_value_text(argv[0]);
    struct db_token name;

    (void)argc;
    sqlite3_result_text(ctx, sql && *sql ? catalog_read(sql, &name) : "auto", -1,
                        SQLITE_STATIC);
}

/* made(sql): the name, as the text spells it. */
static void catalog_made(sqlite3_context *ctx, int argc, sqlite3_value **argv)
{
    const char *sql = (const char *)sqlite3_value_text(argv[0]);
    struct db_token name;

    (void)argc;
    if (!sql || !catalog_read(sql, &name)) return;
    char *text = sql_token_text(&name);
    if (text)
        sqlite3_result_text(ctx, text, -1, free);
    else
        sqlite3_result_error_nomem(ctx);
}

/* --- SQLite's own tables ---------------------------------------------------------------- */

/* No version has made them otherwise.  SQLite writes their rows by the places of the columns and
 * past all constraints, and reads them by the names. */
static const struct catalog_own {
    const char *name, *columns[7];
} OWN_TABLES[] = {
    {"sqlite_sequence", {"name", "seq"}},
    {"sqlite_stat1", {"tbl", "idx", "stat"}},
    {"sqlite_stat2", {"tbl", "idx", "sampleno", "sample"}},
    {"sqlite_stat3", {"tbl", "idx", "neq", "nlt", "ndlt", "sample"}},
    {"sqlite_stat4", {"tbl", "idx", "neq", "nlt", "ndlt", "sample"}},
};

/* Pass a column's type, which tools add, and the sign behind it.  False: there is more. */
static bool catalog_pass_type(const char **sql, const char *end, const char *sign)
{
    static const char *const more[] = {"constraint", "primary",    "not",
                                       "unique",     "check",      "default",
                                       "collate",    "references", "as"};
    struct db_token t;
    bool within = false; /* VARCHAR(10) */

    while (sql_token(sql, end, &t)) {
        if (!within && (sql_token_is(&t, ",") || sql_token_is(&t, ")")))
            return sql_token_is(&t, sign);
        within = sql_token_is(&t, "(") || (within && !sql_token_is(&t, ")"));
        for (size_t i = 0; i < sizeof more / sizeof *more; i++)
            if (sql_token_is(&t, more[i])) return false;
    }
    return false;
}

/* Does the text of a table give these columns, and nothing else? */
static bool catalog_has_only(const char *sql, const char *const *columns)
{
    const char *end = sql + strlen(sql);
    struct db_token t;

    while (sql_token(&sql, end, &t) && !sql_token_is(&t, "(")) continue;
    for (; *columns; columns++) {
        char *name = sql_token(&sql, end, &t) ? sql_token_text(&t) : NULL;
        bool same = name && sqlite3_stricmp(name, *columns) == 0;

        free(name);
        if (!same || !catalog_pass_type(&sql, end, columns[1] ? "," : ")")) return false;
    }
    return !sql_token(&sql, end, &t) || sql_token_is(&t, ";");
}

/* usual(sql): does it make one of them as SQLite does? */
static void catalog_usual(sqlite3_context *ctx, int argc, sqlite3_value **argv)
{
    const char *sql = (const char *)sqlite3_value_text(argv[0]);
    struct db_token t;
    char *name = sql && catalog_read(sql, &t) ? sql_token_text(&t) : NULL;
    bool usual = false;

    (void)argc;
    for (size_t i = 0; name && i < sizeof OWN_TABLES / sizeof *OWN_TABLES; i++)
        if (strcmp(name, OWN_TABLES[i].name) == 0)
            usual = catalog_has_only(sql, OWN_TABLES[i].columns);
    free(name);
    sqlite3_result_int(ctx, usual);
}

/* counts(sql): has it AUTOINCREMENT, which can be no name? */
static void catalog_counts(sqlite3_context *ctx, int argc, sqlite3_value **argv)
{
    const char *sql = (const char *)sqlite3_value_text(argv[0]);
    const char *end = sql ? sql + strlen(sql) : NULL;
    struct db_token t;
    bool counts = false;

    (void)argc;
    while (sql && !counts && sql_token(&sql, end, &t))
        counts = sql_token_is(&t, "autoincrement");
    sqlite3_result_int(ctx, counts);
}

/* --- all rows --------------------------------------------------------------------------- */

static int catalog_register(sqlite3 *sqlite)
{
    static const struct {
        const char *name;
        void (*call)(sqlite3_context *, int, sqlite3_value **);
    } all[] = {{"catalog_said", catalog_said},   {"catalog_whole", catalog_whole},
               {"catalog_kind", catalog_kind},   {"catalog_made", catalog_made},
               {"catalog_usual", catalog_usual}, {"catalog_counts", catalog_counts}};
    int rc = SQLITE_OK;

    for (size_t i = 0; i < sizeof all / sizeof *all && rc == SQLITE_OK; i++)
        rc = sqlite3_create_function_v2(sqlite, all[i].name, 1,
                                        SQLITE_UTF8 | SQLITE_DIRECTONLY, NULL,
                                        all[i].call, NULL, NULL, NULL);
    return rc;
}

/* An index without a text is called sqlite_autoindex_TABLE_N.  That of a trigger is the only
 * name that SQLite keeps as somebody has spelled it. */
#define ROWS                                                                             \
    "WITH said AS MATERIALIZED (SELECT rowid AS id, catalog_kind(sql) AS kind,"          \
    "  catalog_said(name) AS called, catalog_made(sql) AS made,"                         \
    "  catalog_usual(sql) AS usual, catalog_counts(sql) AS counts,"                      \
    "  CAST(catalog_said(rootpage) AS INTEGER) AS root,"                                 \
    "  iif(catalog_kind(sql)='auto',"                                                    \
    "   substr(rtrim(catalog_said(name), '0123456789'), 18,"                             \
    "    length(rtrim(catalog_said(name), '0123456789'))-18),"                           \
    "   catalog_said(tbl_name)) AS owner FROM main.sqlite_master),"                      \
    " tables AS MATERIALIZED (SELECT lower(made) AS key, made FROM said"                 \
    "  WHERE kind='table'),"                                                             \
    " meant AS (SELECT id,"                                                              \
    "  CASE kind WHEN 'virtual' THEN 'table' WHEN 'auto' THEN 'index' ELSE kind END"     \
    "   AS type,"                                                                        \
    "  coalesce(said.made, 'sqlite_autoindex_'||tables.made||"                           \
    "   substr(called, 18+length(owner))) AS name,"                                      \
    "  CASE WHEN kind='trigger' THEN owner WHEN kind IN ('index', 'auto')"               \
    "   THEN tables.made ELSE said.made END AS tbl_name,"                                \
    "  iif(kind IN ('table', 'index', 'auto'), root, 0) AS rootpage"                     \
    "  FROM said LEFT JOIN tables ON key=lower(owner)),"                                 \
    " odd AS MATERIALIZED (SELECT meant.* FROM meant"                                    \
    "  CROSS JOIN main.sqlite_master AS r ON r.rowid=id WHERE NOT catalog_whole(r.sql)"  \
    "  OR (r.type, r.name, r.tbl_name, r.rootpage) IS NOT"                               \
    "   (meant.type, meant.name, meant.tbl_name, meant.rootpage)"                        \
    "  OR typeof(r.name)||typeof(r.tbl_name)||typeof(r.rootpage)<>'texttextinteger') "
#define OWN                                                                              \
    "('sqlite_sequence', 'sqlite_stat1', 'sqlite_stat2', 'sqlite_stat3', "               \
    "'sqlite_stat4')"

/* A name, and what is wrong with its row; or, if it can be mended, NULL.  In this order: the
 * PRAGMAs are asked when nothing of the file can have taken their names. */
static const char find[] = ROWS
    "SELECT called, 'is not made as the schema of a file has it (is it TEMP?)' FROM said"
    " WHERE kind IS NULL OR (kind<>'auto' AND lower(made) IS NOT lower(called))"
    " UNION ALL SELECT called, 'is the name of the schema table' FROM said"
    " WHERE kind IN ('table', 'virtual', 'view') AND lower(called) IN ('sqlite_master',"
    "  'sqlite_schema', 'sqlite_temp_master', 'sqlite_temp_schema')"
    " UNION ALL SELECT min(called), 'is in the schema twice' FROM said GROUP BY"
    "  lower(called), kind='trigger', kind IN ('index', 'auto') HAVING count(*)>1"
    " UNION ALL SELECT called, 'has no root page of its own' FROM said"
    " WHERE kind IN ('table', 'index', 'auto') AND root NOT BETWEEN 2 AND 4294967295"
    " UNION ALL SELECT called, 'is an index without a root page of its own' FROM said"
    " WHERE kind='auto' AND NOT EXISTS"
    "  (SELECT 1 FROM temp.pragma_index_xinfo(called) WHERE cid=-1) AND EXISTS"
    "  (SELECT 1 FROM temp.pragma_index_list(owner) WHERE origin='pk'"
    "   AND lower(name)=lower(called))"
    " UNION ALL SELECT iif(lower(called) IN " OWN ", called, owner),"
    "  'is a table of SQLite, but not as SQLite makes it' FROM said"
    " WHERE kind<>'trigger' AND (lower(called) IN " OWN " OR lower(owner) IN " OWN ")"
    "  AND NOT (kind='table' AND usual)"
    " UNION ALL SELECT called, 'has AUTOINCREMENT, but there is no table sqlite_sequence'"
    " FROM said WHERE kind='table' AND counts"
    "  AND NOT EXISTS (SELECT 1 FROM tables WHERE key='sqlite_sequence')"
    " UNION ALL SELECT coalesce(name, ''), iif(name IS NULL OR tbl_name IS NULL,"
    "  'is an index of no table', NULL) FROM odd";

enum err catalog_check(sqlite3 *sqlite, bool *odd, struct why *why)
{
    char name[TEXT_BRIEF_MAX];
    sqlite3_stmt *s = NULL;
    enum err e = ERR_OK;
    int rc = catalog_register(sqlite);

    if (rc == SQLITE_OK) rc = sqlite3_prepare_v2(sqlite, find, -1, &s, NULL);
    while (!e && rc == SQLITE_OK && (rc = sqlite3_step(s)) == SQLITE_ROW) {
        const char *called = (const char *)sqlite3_column_text(s, 0);
        const char *wrong = (const char *)sqlite3_column_text(s, 1);

        rc = SQLITE_OK;
        if (!wrong && odd) {
            *odd = true;
            continue;
        }
        text_brief(name, called ? called : "");
        e = why_set(why, ERR_INVALID,
                    "invalid SQLite data: %.100s %s: fix its row of sqlite_master where "
                    "the file comes from",
                    name, wrong ? wrong : "is not written as SQLite writes it");
    }
    if (!e && rc != SQLITE_DONE) e = dbfile_invalid(why, sqlite3_errmsg(sqlite));
    sqlite3_finalize(s);
    return e;
}

enum err catalog_mend(const char *path, const char *scratch_dir, struct db_allowance *a,
                      struct why *why)
{
    static const char mend[] =
        "PRAGMA writable_schema=ON;" ROWS
        "UPDATE main.sqlite_master SET type=odd.type, name=odd.name,"
        " tbl_name=odd.tbl_name, rootpage=odd.rootpage,"
        " sql=iif(catalog_whole(sql), sql, nullif(catalog_said(sql), ''))"
        " FROM odd WHERE sqlite_master.rowid=odd.id";
    sqlite3 *sqlite = NULL;
    sqlite3_vfs *vfs = NULL;
    bool odd = false;
    enum err e = ERR_OK;

    if (vfs_image_mend(&sqlite, &vfs, path, scratch_dir) != SQLITE_OK)
        e = dbfile_invalid(why, sqlite3_errmsg(sqlite));
    if (!e) {
        sqlite3_progress_handler(sqlite, 1000, dbfile_progress, a);
        sqlite3_db_config(sqlite, SQLITE_DBCONFIG_DEFENSIVE, 0, NULL);
        e = catalog_check(sqlite, &odd, why);
    }
    if (!e && odd && sqlite3_exec(sqlite, mend, NULL, NULL, NULL) != SQLITE_OK)
        e = dbfile_invalid(why, sqlite3_errmsg(sqlite));
    vfs_image_close(sqlite, vfs);
    return e;
}
