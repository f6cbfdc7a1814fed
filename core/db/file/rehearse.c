/* SPDX-License-Identifier: MIT */
/*
 * rehearse: will a table take its own row back?
 *
 * Rows may be older than what their table says of them by now.  A generated column can be
 * added to some for which it cannot be computed, and SQLite before 3.53 did not look what
 * type it has in a STRICT table.  A dump has an INSERT for each row, and one that fails takes
 * the whole dump with it where that is one transaction.  So a row that may be such a one is
 * put into the same table here, alone and in memory.
 *
 * A column that is computed could not be added later if that looked at the rows; but it does
 * so only for a constraint, or in a STRICT table, and then computes only columns that have a
 * type or are NOT NULL.  So a row which the table refuses goes into the table as it was before:
 * without its last computed columns, and without all that were added since, where the row has
 * the defaults.
 */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "core/base/text.h"
#include "core/db/engine/indexes.h"
#include "core/db/file/internal.h"
#include "core/db/sql/trust.h"

enum {
    BEFORE_MOST = 8, /* a table may have thousands of columns */
    /* Computed columns are anybody's SQL.  They get little more memory than a write would: a
     * table or a row that needs more is dumped as any other. */
    MEMORY_MOST = DB_WEIGHT_MOST + DB_ROW_MOST
};

struct db_rehearsal {
    const struct db *db;
    sqlite3 *sqlite;              /* has the table, and nothing else */
    sqlite3_stmt *insert, *empty; /* NULL: it cannot be made here, and takes anything */
    const char *table, *rowid, *encoding; /* borrowed; rowid may be NULL */
    struct db_table_before is;            /* owned */
    bool stand_ins;                       /* for collations that are missing here */
    char why[TEXT_BRIEF_MAX];             /* it did not take the last row */
    struct db_rehearsal *before;      /* owned; the table as it was; NULL: not made, */
    bool no_before;                   /* or it is of no use */
    const struct db_rehearsal *after; /* whose before this is; or NULL */
    bool looks; /* ALTER TABLE looks at the rows when it adds the columns since then, */
    bool computes; /* and computes some of them for that: so it may fail for any row; */
    bool in_vain;  /* all that the table after this has: it fails for what that refuses */
    sqlite3_value *
        *defaults;  /* owned, as each: what the columns since then have in rows */
    int n_defaults; /* that are older; NULL: not known yet */
};

/* Its first statement: a schema may have anything behind it. */
static int rehearse_make_table(sqlite3 *sqlite, const char *sql)
{
    sqlite3_stmt *s = NULL;
    int rc = sqlite3_prepare_v2(sqlite, sql, -1, &s, NULL);

    if (rc == SQLITE_OK) (void)sqlite3_step(s);
    int ended = sqlite3_finalize(s);
    return rc ? rc : ended;
}

static int rehearse_make_statements(struct db_rehearsal *r)
{
    sqlite3_str *s = sqlite3_str_new(r->sqlite);
    int n = r->is.n + (r->rowid ? 1 : 0);

    sqlite3_str_appendf(s, "INSERT INTO main.\"%w\"(%s%s%s) VALUES(", r->table,
                        r->rowid ? r->rowid : "", r->rowid && r->is.n > 0 ? "," : "",
                        r->is.columns);
    for (int i = 0; i < n; i++) sqlite3_str_appendall(s, i ? ",?" : "?");
    sqlite3_str_appendall(s, ")");
    char *insert = sqlite3_str_finish(s);
    char *empty = sqlite3_mprintf("DELETE FROM main.\"%w\"", r->table);
    int rc = insert && empty ? sqlite3_prepare_v2(r->sqlite, insert, -1, &r->insert, NULL)
                             : SQLITE_NOMEM;

    if (rc == SQLITE_OK) rc = sqlite3_prepare_v2(r->sqlite, empty, -1, &r->empty, NULL);
    sqlite3_free(insert);
    sqlite3_free(empty);
    return rc;
}

/* Takes what is owned in it. */
static struct db_rehearsal *rehearse_begin_like(const struct db_rehearsal *as)
{
    struct db_rehearsal *r = malloc(sizeof *r);
    char set[120];

    if (!r || !as->is.sql || !as->is.columns) {
        sqlite3_free(as->is.sql);
        sqlite3_free(as->is.add);
        sqlite3_free(as->is.columns);
        free(r);
        return NULL;
    }
    *r = *as;
    snprintf(set, sizeof set,
             "PRAGMA encoding='%s'; PRAGMA foreign_keys=OFF;"
             "PRAGMA ignore_check_constraints=ON",
             r->encoding);
    int rc = sqlite3_open(":memory:", &r->sqlite);
    if (rc == SQLITE_OK) limits_set(r->sqlite, true); /* as where a dump is loaded */
    if (rc == SQLITE_OK) rc = math_register(r->sqlite);
    if (rc == SQLITE_OK) rc = search_register(r->sqlite);
    if (rc == SQLITE_OK) trust_harden(r->sqlite);
    if (rc == SQLITE_OK && allowance_here())
        sqlite3_progress_handler(r->sqlite, 1000, dbfile_progress, allowance_here());
    if (rc == SQLITE_OK) rc = db_extensions_load(r->db, r->sqlite, NULL);
    if (rc == SQLITE_OK)
        rc = sqlite3_collation_needed(r->sqlite, &r->stand_ins, load_stand_in_collation);
    if (rc == SQLITE_OK) rc = sqlite3_exec(r->sqlite, set, NULL, NULL, NULL);
    if (rc == SQLITE_OK) rc = rehearse_make_table(r->sqlite, r->is.sql);
    if (rc == SQLITE_OK) rc = rehearse_make_statements(r);
    /* One transaction for each row would take several times as long. */
    if (rc == SQLITE_OK) rc = sqlite3_exec(r->sqlite, "BEGIN", NULL, NULL, NULL);
    if (rc != SQLITE_OK) {
        sqlite3_finalize(r->insert);
        r->insert = NULL;
    }
    return r;
}

struct db_rehearsal *rehearse_begin(const struct db *db, const char *sql,
                                    const char *table, const char *rowid,
                                    const char *columns, int n, const char *encoding)
{
    struct db_rehearsal r = {
        .db = db, .table = table, .rowid = rowid, .encoding = encoding, .is.n = n};
    struct db_allowance *a = allowance_here();

    r.is.sql = sqlite3_mprintf("%s", sql);
    r.is.columns = sqlite3_mprintf("%s", columns);
    if (a) allowance_ceiling(a, MEMORY_MOST);
    struct db_rehearsal *made = rehearse_begin_like(&r);
    if (a) allowance_ceiling(a, 0);
    return made;
}

static void rehearse_forget_defaults(struct db_rehearsal *r)
{
    for (int i = 0; i < r->n_defaults; i++) sqlite3_value_free(r->defaults[i]);
    free(r->defaults);
    r->defaults = NULL;
    r->n_defaults = 0;
}

void rehearse_end(struct db_rehearsal *r)
{
    if (!r) return;
    rehearse_end(r->before);
    rehearse_forget_defaults(r);
    sqlite3_finalize(r->insert);
    sqlite3_finalize(r->empty);
    sqlite3_close(r->sqlite);
    sqlite3_free(r->is.sql);
    sqlite3_free(r->is.add);
    sqlite3_free(r->is.columns);
    free(r);
}

static void rehearse_clear(struct db_rehearsal *r)
{
    (void)sqlite3_step(r->empty);
    sqlite3_reset(r->empty);
}

static bool rehearse_takes(struct db_rehearsal *r, sqlite3_stmt *row)
{
    int rc = SQLITE_OK, n = sqlite3_bind_parameter_count(r->insert);

    if (allowance_here())
        allowance_here()->sqlite = r->sqlite; /* to be ended amid a step */
    for (int i = 0; i < n && rc == SQLITE_OK; i++)
        rc = sqlite3_bind_value(r->insert, i + 1, sqlite3_column_value(row, i));
    if (rc == SQLITE_OK) (void)sqlite3_step(r->insert);
    rc = sqlite3_reset(r->insert);
    bool ignored = rc == SQLITE_OK && sqlite3_changes(r->sqlite) == 0;

    if (!indexes_fail_by_values(rc) && !ignored) return true;
    text_brief(r->why, ignored ? "ON CONFLICT IGNORE" : sqlite3_errmsg(r->sqlite));
    return false;
}

/* --- the table as it was before ------------------------------------------------------ */

/* What CREATE TABLE says of column i, with a comment behind it where ALTER TABLE has left it:
 * that takes away spaces, and the end of the line, which other comments need. */
static bool rehearse_find_definition(const char *sql, int i, const char **begin, int *len)
{
    const char *end = sql + strlen(sql), *last = sql;
    struct db_token t;
    int depth = 0;

    for (*begin = NULL; sql_token(&sql, end, &t); last = sql) {
        if (depth == 1 && (sql_token_is(&t, ",") || sql_token_is(&t, ")"))) {
            if (i-- != 0 && !sql_token_is(&t, ")")) continue;
            if (!strchr(" \t\n\f\r", t.at[-1])) last = t.at;
            break;
        }
        if (depth == 1 && i == 0 && !*begin) *begin = t.at;
        depth += sql_token_is(&t, "(") - sql_token_is(&t, ")");
    }
    *len = *begin ? (int)(last - *begin) : 0;
    return *begin;
}

static bool rehearse_has_check(const char *sql, int len)
{
    const char *end = sql + len;
    struct db_token t;
    int depth = 0;

    while (sql_token(&sql, end, &t)) {
        depth += sql_token_is(&t, "(") - sql_token_is(&t, ")");
        if (depth == 0 && sql_token_is(&t, "check")) return true;
    }
    return false;
}

/* ALTER TABLE puts a column in front of the table's constraints.  A comment at the end of its
 * text then takes in the comma, so the first constraint becomes one of the column.  Where that
 * comma is in such a definition, or NULL. */
static const char *rehearse_find_lost_comma(const char *sql, int len)
{
    const char *end = sql + len, *last = sql;
    struct db_token t, next;
    int depth = 0;

    for (; sql_token(&sql, end, &t); last = sql) {
        bool constraint = depth == 0 && last < t.at &&
                          (sql_token_is(&t, "check") || sql_token_is(&t, "constraint"));

        for (const char *comma = t.at; constraint && --comma > last;) {
            const char *behind = comma + 1;

            if (*comma == ',' && sql_token(&behind, end, &next) && next.at == t.at)
                return comma;
        }
        depth += sql_token_is(&t, "(") - sql_token_is(&t, ")");
    }
    return NULL;
}

/* Without its last computed columns, and all that stand behind them.  NULL: there are none.
 * gives_back: the table has the constraints again that it lost to these columns. */
static struct db_rehearsal *rehearse_begin_as_before(const struct db_rehearsal *r,
                                                     bool gives_back)
{
    struct db_rehearsal b = {.db = r->db,
                             .table = r->table,
                             .rowid = r->rowid,
                             .encoding = r->encoding,
                             .after = r,
                             .looks = r->looks,
                             .computes = r->computes,
                             .in_vain = true};
    sqlite3_stmt *s = NULL;
    const char *text, *end = NULL;
    char *constraints = sqlite3_mprintf("");
    bool computed = false;
    int len, first = 0;

    b.is.n = r->is.n;
    if (sqlite3_prepare_v2(
            r->sqlite,
            "SELECT cid, hidden, (SELECT group_concat(format('\"%w\"', name))"
            " FROM temp.pragma_table_xinfo(?1) WHERE hidden=0 AND cid<x.cid),"
            " strict, \"notnull\", type NOT IN ('', iif(strict, 'ANY', 'BLOB'))"
            " FROM temp.pragma_table_xinfo(?1) x, (SELECT max(strict) AS strict"
            " FROM temp.pragma_table_list) ORDER BY cid DESC",
            -1, &s, NULL) == SQLITE_OK)
        sqlite3_bind_text(s, 1, r->table, -1, SQLITE_STATIC);
    while (s && sqlite3_step(s) == SQLITE_ROW) {
        int hidden = sqlite3_column_int(s, 1);

        if ((hidden != 2 && (hidden != 0 || computed)) ||
            !rehearse_find_definition(r->is.sql, sqlite3_column_int(s, 0), &text, &len))
            break;
        if (!end) end = text + len;
        const char *comma = gives_back ? rehearse_find_lost_comma(text, len) : NULL;
        if (comma) {
            constraints =
                sqlite3_mprintf("%.*s%z", (int)(text + len - comma), comma, constraints);
            len = (int)(comma - text);
        }
        bool not_null = sqlite3_column_int(s, 4), typed = sqlite3_column_int(s, 5);

        b.looks |= sqlite3_column_int(s, 3) || (hidden == 2 && not_null) ||
                   rehearse_has_check(text, len);
        if (hidden == 2 && b.looks && (not_null || typed))
            b.computes = true;
        else if (hidden == 2)
            b.in_vain = false;
        first = sqlite3_column_int(s, 0);
        computed |= hidden == 2;
        b.is.n -= hidden == 0;
        b.is.add = sqlite3_mprintf("ALTER TABLE \"%w\" ADD COLUMN %.*s%s;\n%z", r->table,
                                   len, text, comma ? "\n" : "", b.is.add);
        sqlite3_free(b.is.columns);
        b.is.columns = sqlite3_mprintf("%s", sqlite3_column_text(s, 2));
    }
    sqlite3_finalize(s);
    if (computed && b.is.n > 0 &&
        rehearse_find_definition(r->is.sql, first - 1, &text, &len)) {
        struct db_token comma; /* all comments before it are of the column that stays */

        text += len;
        if (constraints && sql_token(&text, end, &comma))
            b.is.sql = sqlite3_mprintf("%.*s%s%s", (int)(comma.at - r->is.sql), r->is.sql,
                                       constraints, end);
    }
    sqlite3_free(constraints);
    return rehearse_begin_like(&b);
}

static struct db_rehearsal *rehearse_begin_before(const struct db_rehearsal *r)
{
    struct db_rehearsal *b = rehearse_begin_as_before(r, true);

    if (b && b->insert) return b;
    rehearse_end(b); /* they are of the columns, in spite of a comma before them */
    return rehearse_begin_as_before(r, false);
}

/* Can all columns since then be added to a table that has a row, as it has now?  What do they
 * have in it? */
static bool rehearse_find_defaults(struct db_rehearsal *b)
{
    const struct db_rehearsal *now = b;
    sqlite3_stmt *s = NULL;
    bool ok = sqlite3_exec(b->sqlite, "SAVEPOINT s", NULL, NULL, NULL) == SQLITE_OK;

    rehearse_forget_defaults(b);
    for (; now->after; now = now->after)
        ok = ok && sqlite3_exec(b->sqlite, now->is.add, NULL, NULL, NULL) == SQLITE_OK;
    char *select =
        sqlite3_mprintf("SELECT %s FROM main.\"%w\"", now->is.columns, now->table);
    if (ok && select &&
        sqlite3_prepare_v2(b->sqlite, select, -1, &s, NULL) == SQLITE_OK &&
        sqlite3_step(s) == SQLITE_ROW)
        b->defaults = calloc((size_t)(now->is.n - b->is.n) + 1, sizeof(sqlite3_value *));
    for (int i = b->is.n; b->defaults && i < now->is.n; i++)
        b->defaults[b->n_defaults++] = sqlite3_value_dup(sqlite3_column_value(s, i));
    sqlite3_finalize(s);
    sqlite3_free(select);
    (void)sqlite3_exec(b->sqlite, "ROLLBACK TO s; RELEASE s", NULL, NULL, NULL);
    return b->defaults;
}

/* Texts are compared as they are kept: the dump needs them so afterwards. */
static bool rehearse_is_same(sqlite3_value *a, sqlite3_value *b, bool utf16)
{
    int type = a && b ? sqlite3_value_type(a) : 0;

    if (type == 0 || type != sqlite3_value_type(b)) return false;
    if (type == SQLITE_NULL) return true;
    if (type == SQLITE_INTEGER) return sqlite3_value_int64(a) == sqlite3_value_int64(b);
    if (type == SQLITE_FLOAT) return sqlite3_value_double(a) == sqlite3_value_double(b);
    const void *x = sqlite3_value_blob(a), *y = sqlite3_value_blob(b);
    int n = utf16 ? sqlite3_value_bytes16(a) : sqlite3_value_bytes(a);

    return n == (utf16 ? sqlite3_value_bytes16(b) : sqlite3_value_bytes(b)) &&
           (n == 0 || (x && y && memcmp(x, y, (size_t)n) == 0));
}

static bool rehearse_has_defaults(const struct db_rehearsal *b, sqlite3_stmt *row)
{
    int first = sqlite3_bind_parameter_count(b->insert);
    bool utf16 = strcmp(b->encoding, "UTF-8") != 0;

    for (int i = 0; i < b->n_defaults; i++)
        if (!rehearse_is_same(b->defaults[i], sqlite3_column_value(row, first + i),
                              utf16))
            return false;
    return true;
}

static int rehearse_find_age(struct db_rehearsal *r, sqlite3_stmt *row, const char **why)
{
    bool ok = rehearse_takes(r, row);
    rehearse_clear(r);
    if (ok) return 0;
    *why = r->why;
    for (int i = 1; i <= BEFORE_MOST && !r->no_before; i++, r = r->before) {
        if (!r->before) r->before = rehearse_begin_before(r);
        struct db_rehearsal *b = r->before;

        r->no_before = !b || !b->insert;
        if (r->no_before) break;
        ok = rehearse_takes(b, row);
        bool in_vain = ok && b->in_vain;

        if (ok && !in_vain && (b->computes || !b->defaults)) {
            ok = rehearse_find_defaults(b);
            r->no_before = !ok && !b->computes;
        }
        rehearse_clear(b);
        if (in_vain) break;
        if (ok && rehearse_has_defaults(b, row)) return i;
    }
    return -1;
}

int rehearse_row(struct db_rehearsal *r, sqlite3_stmt *row, const char **why)
{
    struct db_allowance *a = allowance_here();
    sqlite3 *watched = a ? a->sqlite : NULL;
    int age;

    *why = NULL;
    if (!r->insert) return 0;
    if (a) allowance_ceiling(a, MEMORY_MOST);
    age = rehearse_find_age(r, row, why);
    if (a) {
        allowance_ceiling(a, 0);
        a->sqlite = watched;
    }
    return age;
}

const struct db_table_before *rehearse_before(const struct db_rehearsal *r, int i)
{
    while (i-- > 0) r = r->before;
    return &r->is;
}
