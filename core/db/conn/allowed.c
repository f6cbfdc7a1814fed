/* SPDX-License-Identifier: MIT */
/*
 * allowed: which of SQLite's own functions and tables a write may use.
 *
 * Every node runs every write, so a write may read only what is the same on all nodes:
 * the rows, the schema, the settings that a snapshot holds, the entry itself.  SQLite
 * also has functions and tables that tell of the library, the file, the process or the
 * connection, and new versions bring more.  So these are lists of what is allowed, and
 * everything else that SQLite has is replaced by something that only says why it cannot
 * be used.  That holds wherever it stands: in a trigger, a view, a default or a CHECK,
 * and in a schema that came with a file, too, which the authorizer is never asked about.
 *
 * Functions and tables of the operator's extensions come later and stay as they are.
 *
 * Readers may use everything except what shows other users' statements, or pages as they
 * are in the file, with rows that were deleted.
 */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "core/db/conn/conn.h"
#include "core/db/conn/local.h"

/* In alphabetical order, as bsearch() needs them.  fts3_tokenizer() and load_extension()
 * are switched off (core/db/sql/trust.h) and say so themselves.  Not here on purpose:
 *  fts5_source_id, sqlite_compileoption_get, sqlite_compileoption_used, sqlite_source_id,
 *  sqlite_version                       tell of the library, which an upgrade replaces
 *  sqlite_offset                        where in the file a row is
 *  sqlite_log                           writes to the log of the process
 *  optimize                             changes an FTS table from within a SELECT
 *  rtreecheck                           tells of damaged pages */
static const char *const functions[] = {
    "->",
    "->>",
    "abs",
    "acos",
    "acosh",
    "asin",
    "asinh",
    "atan",
    "atan2",
    "atanh",
    "avg",
    "bm25",
    "ceil",
    "ceiling",
    "changes",
    "char",
    "coalesce",
    "concat",
    "concat_ws",
    "cos",
    "cosh",
    "count",
    "cume_dist",
    "current_date",
    "current_time",
    "current_timestamp",
    "date",
    "datetime",
    "degrees",
    "dense_rank",
    "exp",
    "first_value",
    "floor",
    "format",
    "fts3_tokenizer",
    "fts5",
    "fts5_get_locale",
    "fts5_insttoken",
    "fts5_locale",
    "geopoly_area",
    "geopoly_bbox",
    "geopoly_blob",
    "geopoly_ccw",
    "geopoly_contains_point",
    "geopoly_group_bbox",
    "geopoly_json",
    "geopoly_overlap",
    "geopoly_regular",
    "geopoly_svg",
    "geopoly_within",
    "geopoly_xform",
    "glob",
    "group_concat",
    "hex",
    "highlight",
    "if",
    "ifnull",
    "iif",
    "instr",
    "json",
    "json_array",
    "json_array_insert",
    "json_array_length",
    "json_error_position",
    "json_extract",
    "json_group_array",
    "json_group_object",
    "json_insert",
    "json_object",
    "json_patch",
    "json_pretty",
    "json_quote",
    "json_remove",
    "json_replace",
    "json_set",
    "json_type",
    "json_valid",
    "jsonb",
    "jsonb_array",
    "jsonb_array_insert",
    "jsonb_extract",
    "jsonb_group_array",
    "jsonb_group_object",
    "jsonb_insert",
    "jsonb_object",
    "jsonb_patch",
    "jsonb_remove",
    "jsonb_replace",
    "jsonb_set",
    "julianday",
    "lag",
    "last_insert_rowid",
    "last_value",
    "lead",
    "length",
    "like",
    "likelihood",
    "likely",
    "ln",
    "load_extension",
    "log",
    "log10",
    "log2",
    "lower",
    "ltrim",
    "match",
    "matchinfo",
    "max",
    "median",
    "min",
    "mod",
    "nth_value",
    "ntile",
    "nullif",
    "octet_length",
    "offsets",
    "percent_rank",
    "percentile",
    "percentile_cont",
    "percentile_disc",
    "pi",
    "pow",
    "power",
    "printf",
    "quote",
    "radians",
    "random",
    "randomblob",
    "rank",
    "replace",
    "round",
    "row_number",
    "rtreedepth",
    "rtreenode",
    "rtrim",
    "sign",
    "sin",
    "sinh",
    "snippet",
    "soundex",
    "sqrt",
    "strftime",
    "string_agg",
    "substr",
    "substring",
    "subtype",
    "sum",
    "tan",
    "tanh",
    "time",
    "timediff",
    "total",
    "total_changes",
    "trim",
    "trunc",
    "typeof",
    "unhex",
    "unicode",
    "unistr",
    "unistr_quote",
    "unixepoch",
    "unlikely",
    "upper",
    "zeroblob",
};

/* Modules, and PRAGMAs that can be read as tables.  Not here on purpose: dbstat,
 * sqlite_dbpage (pages of the file), sqlite_stmt, bytecode, tables_used (prepared
 * statements), carray (an address in memory), and PRAGMAs about the file, the connection
 * or the library.  Among these are some that look harmless: collation_list, function_list
 * and module_list name what a connection has happened to use. */
static const char *const tables[] = {
    "fts3",
    "fts3tokenize",
    "fts4",
    "fts4aux",
    "fts5",
    "fts5vocab",
    "geopoly",
    "json_each",
    "json_tree",
    "jsonb_each",
    "jsonb_tree",
    "pragma_application_id",
    "pragma_encoding",
    "pragma_foreign_key_check",
    "pragma_foreign_key_list",
    "pragma_index_info",
    "pragma_index_list",
    "pragma_index_xinfo",
    "pragma_table_info",
    "pragma_table_list",
    "pragma_table_xinfo",
    "pragma_user_version",
    "rtree",
    "rtree_i32",
};

static const char *const hidden_from_readers[] = {
    "bytecode",
    "sqlite_dbpage",
    "sqlite_stmt",
    "tables_used",
};

static int allowed_by_name(const void *a, const void *b)
{
    return strcasecmp(*(const char *const *)a, *(const char *const *)b);
}

#define LISTED(name, list)                                                               \
    (bsearch(&(name), list, sizeof list / sizeof *list, sizeof *list,                    \
             allowed_by_name) != NULL)

/* --- in their place --------------------------------------------------------------- */

struct refused {
    struct db_conn *c;
    char name[];
};

static struct refused *allowed_new_refused(struct db_conn *c, const char *name)
{
    size_t size = strlen(name) + 1;
    struct refused *r = sqlite3_malloc64(sizeof *r + size);

    if (!r) return NULL;
    r->c = c;
    memcpy(r->name, name, size);
    return r;
}

static void allowed_refuse_call(sqlite3_context *ctx, int argc, sqlite3_value **argv)
{
    const struct refused *r = sqlite3_user_data(ctx);
    char text[DB_WORDS_MAX];

    if (r->c->runs_local && local_has_function(r->name)) {
        local_call(r->c, r->name, ctx, argc, argv);
        return;
    }
    snprintf(text, sizeof text,
             "%s() cannot be used in a write, as nodes may answer "
             "differently: ask for it with a query without tx, and pass the "
             "answer as a parameter",
             r->name);
    sqlite3_result_error(ctx, text, -1);
}

static int allowed_replace_function(struct db_conn *c, const char *name, int n_args)
{
    struct refused *r = allowed_new_refused(c, name);

    if (!r) return SQLITE_NOMEM;
    return sqlite3_create_function_v2(c->sqlite, name, n_args,
                                      SQLITE_UTF8 | SQLITE_INNOCUOUS, r,
                                      allowed_refuse_call, NULL, NULL, sqlite3_free);
}

/* A table that cannot be read.  It still has its columns: ALTER TABLE looks at what all views
 * and triggers name, and whoever drops a virtual table opens it first. */
struct refused_table {
    struct local_table local; /* first */
    const struct refused *refused;
};

static char *allowed_why_refused(const struct refused *r)
{
    return r->c->writer ? sqlite3_mprintf("%s" DB_NOT_IN_WRITES, r->name)
                        : sqlite3_mprintf(
                              "%s is not available, as it shows what others do", r->name);
}

/* What SQLite's own table has; for sqlite3_free(). */
static int allowed_columns_of(const struct refused *r, char **out, int hidden[2])
{
    char *ask = sqlite3_mprintf(
        "SELECT format('CREATE TABLE x(%%s)', group_concat(format('\"%%w\"%%s', name,"
        " iif(hidden, ' HIDDEN', '')))),"
        " max(cid * (hidden AND name = 'arg')), max(cid * (hidden AND name = 'schema'))"
        " FROM pragma_table_xinfo(%Q)",
        r->name);
    sqlite3_stmt *s = NULL;
    int rc = ask ? sqlite3_prepare_v2(r->c->plain, ask, -1, &s, NULL) : SQLITE_NOMEM;

    *out = NULL;
    if (rc == SQLITE_OK) rc = sqlite3_step(s);
    if (rc == SQLITE_ROW) *out = sqlite3_mprintf("%s", sqlite3_column_text(s, 0));
    for (int i = 0; i < 2 && rc == SQLITE_ROW; i++)
        hidden[i] = sqlite3_column_int(s, 1 + i);
    sqlite3_finalize(s);
    sqlite3_free(ask);
    return *out ? SQLITE_OK : rc == SQLITE_ROW ? SQLITE_NOMEM : rc;
}

static int allowed_refused_connect(sqlite3 *sqlite, void *refused, int argc,
                                   const char *const *argv, sqlite3_vtab **out,
                                   char **error)
{
    const struct refused *r = refused;
    struct local_table local = {.c = r->c, .name = r->name};
    struct refused_table *t;
    char *columns;

    (void)argc, (void)argv, (void)error;
    bool was = weight_pause(true); /* once for each connection */
    int rc = allowed_columns_of(r, &columns, local.hidden);
    weight_pause(was);
    bool reads_data = r->c->seen.reads_data; /* a declaration reads sqlite_schema */
    if (rc == SQLITE_OK) rc = sqlite3_declare_vtab(sqlite, columns);
    r->c->seen.reads_data = reads_data;
    sqlite3_free(columns);
    if (rc != SQLITE_OK) return rc;
    if (!(t = sqlite3_malloc(sizeof *t))) return SQLITE_NOMEM;
    *t = (struct refused_table){.local = local, .refused = r};
    *out = &t->local.base;
    return SQLITE_OK;
}

static int allowed_refused_disconnect(sqlite3_vtab *t)
{
    sqlite3_free(t);
    return SQLITE_OK;
}

/* A statement that is to read it is being prepared. */
static int allowed_refused_plan(sqlite3_vtab *t, sqlite3_index_info *info)
{
    struct local_table *local = LIST_ITEM(t, struct local_table, base);

    if (local_may_read(local)) return local_best_index(local, info);
    t->zErrMsg = allowed_why_refused(((struct refused_table *)(void *)t)->refused);
    return t->zErrMsg ? SQLITE_ERROR : SQLITE_NOMEM;
}

static int allowed_replace_table(struct db_conn *c, const char *name)
{
    /* Nobody can create one: so it is found by its name alone, too. */
    static const sqlite3_module module = {.xConnect = allowed_refused_connect,
                                          .xBestIndex = allowed_refused_plan,
                                          .xDisconnect = allowed_refused_disconnect,
                                          .xOpen = local_open,
                                          .xClose = local_close,
                                          .xFilter = local_filter,
                                          .xNext = local_next,
                                          .xEof = local_eof,
                                          .xColumn = local_column,
                                          .xRowid = local_rowid};
    struct refused *r = allowed_new_refused(c, name);

    if (!r) return SQLITE_NOMEM;
    return sqlite3_create_module_v2(c->sqlite, name, &module, r, sqlite3_free);
}

/* --- what there is ---------------------------------------------------------------- */

typedef int each_name(struct db_conn *c, const char *name, int n_args);

/* Call it for every row of sql: a name, and a number.  A connection without a database is
 * asked, which has the same: in a database others may have taken the names of these
 * lists. */
static int allowed_for_each(struct db_conn *c, const char *sql, each_name *each)
{
    char **rows = NULL;
    int n = 0, n_cols = 0, rc = SQLITE_OK;

    if (!c->plain) rc = sqlite3_open(":memory:", &c->plain);
    if (rc == SQLITE_OK) rc = sqlite3_get_table(c->plain, sql, &rows, &n, &n_cols, NULL);
    for (int i = 1; i <= n && rc == SQLITE_OK; i++)
        rc = each(c, rows[i * n_cols], atoi(rows[i * n_cols + 1]));
    sqlite3_free_table(rows);
    return rc;
}

static int allowed_function_of_writer(struct db_conn *c, const char *name, int n_args)
{
    return LISTED(name, functions) ? SQLITE_OK
                                   : allowed_replace_function(c, name, n_args);
}

static int allowed_table_of_writer(struct db_conn *c, const char *name, int n_args)
{
    (void)n_args;
    /* SQLite needs it for itself; authorizer.c refuses it to others. */
    if (strcmp(name, DB_QUICK_CHECK) == 0) return SQLITE_OK;
    return LISTED(name, tables) ? SQLITE_OK : allowed_replace_table(c, name);
}

bool allowed_pragma_is_replicated(const char *name)
{
    char table[64];
    const char *p = table;

    snprintf(table, sizeof table, "pragma_%s", name);
    return LISTED(p, tables);
}

int allowed_list(struct db_conn *c)
{
    int rc = SQLITE_OK;

    if (c->writer) {
        rc = allowed_for_each(c, "SELECT DISTINCT name, narg FROM pragma_function_list",
                              allowed_function_of_writer);
        if (rc == SQLITE_OK)
            rc = allowed_for_each(c,
                                  "SELECT name, 0 FROM pragma_module_list UNION "
                                  "SELECT 'pragma_' || name, 0 FROM pragma_pragma_list",
                                  allowed_table_of_writer);
        return rc;
    }
    for (size_t i = 0; i < sizeof hidden_from_readers / sizeof *hidden_from_readers; i++)
        if (rc == SQLITE_OK) rc = allowed_replace_table(c, hidden_from_readers[i]);
    return rc;
}
