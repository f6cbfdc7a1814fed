/* SPDX-License-Identifier: MIT */
/*
 * adopt: dumps that describe a part of the schema instead of creating it.
 *
 * The sqlite3 shell dumps a virtual table (full-text search, R*Tree) as the ordinary
 * tables behind it, and has the virtual one itself written into sqlite_schema, for which
 * its dump switches PRAGMA writable_schema on:
 *
 *     PRAGMA writable_schema=ON;
 *     INSERT INTO sqlite_schema(type,name,tbl_name,rootpage,sql)
 *         VALUES('table','f','f',0,'CREATE VIRTUAL TABLE f USING fts5(x)');
 *     CREATE TABLE IF NOT EXISTS 'f_data'(id INTEGER PRIMARY KEY, block BLOB);
 *     INSERT INTO f_data VALUES(1,X'0101'); ...
 *     PRAGMA writable_schema=OFF;
 *
 * Nobody's SQL may write there, since a wrong root page there damages the database of
 * every node.  So none of these statements is run.  We take them for what they say: the
 * definition of a virtual table is noted, and written by ourselves when the tables
 * behind it are complete.  Until then they are ordinary ones, and can be filled.  And
 * tables that SQLite keeps for itself are made as it has them.
 *
 * rqlite dumps a virtual table and the tables behind it, all as if they were ordinary:
 *
 *     CREATE VIRTUAL TABLE f USING fts5(x);
 *     INSERT INTO "f" VALUES('hello');
 *     CREATE TABLE 'f_data'(id INTEGER PRIMARY KEY, block BLOB);
 *     INSERT INTO "f_data" VALUES(1,X'0101'); ...
 *
 * What lies behind says all, and with the right numbers of the rows.  The module has made
 * these tables, so a CREATE TABLE with their columns is passed over.  But it means a new
 * one: the first row for any of them empties those that the text lists so, and no other.
 * That is only done behind a virtual table that the same text has made, and the rows that the
 * text gave that one have to come again: else it was no dump, and is refused.
 *
 * Since v10.11.2, rqlite gives the virtual table no rows, and has DELETE FROM "f_data" in the place
 * of each CREATE TABLE. That empties the table at once, and the module checks the result.
 *
 * A text without BEGIN may fail when only some of these tables are filled.  What is left of
 * the virtual table could then often be neither read nor dropped, so that goes, too.
 *
 * Some virtual tables take no such rows, since they show those of other tables: lists of
 * the words in a full-text index, and FTS4 with content=.  They are made as for the dumps
 * above, when all others are there, and their rows are left out.
 *
 * All this guesses what a text means, and a wrong guess must not lose anything in silence.
 * So what a text gives a virtual table is followed, whatever becomes of it:
 *
 *   - Rows as a dump has them (values, and no number) that were passed over, or emptied
 *     away, have to be rows that the table has when those behind it are complete.
 *   - What it has got in any other way, by triggers too, has to be there again then.
 *   - Its module forgets what it knew before it is used again.
 *   - If it was written both ways, its module has to find it sound in the end.
 */
#include "core/db/import/adopt.h"

#include <ctype.h>
#include <stdlib.h>
#include <string.h>

#include "core/base/buf.h"
#include "core/base/list.h"
#include "core/db/conn/limits.h"
#include "core/db/import/proof.h"
#include "core/db/sql/message.h"
#include "core/db/sql/own_tables.h"
#include "core/db/sql/text.h"

struct adopted { /* a virtual table that is owed */
    struct adopted *next;
    char *name, *sql; /* owned */
    bool filled;      /* those behind it have rows of the dump; */
    bool had;         /* then it had some itself */
    bool written;     /* the text had rows for them, also before its latest COMMIT, */
    bool half;        /* but not all */
    bool behind;      /* there were rows for tables behind it, */
    bool passed;      /* and before them some for itself, which were passed over */
    bool dropped;     /* the text has a DROP TABLE for one behind it; */
    bool unasked; /* or not, and lists one with IF NOT EXISTS, which empties nothing; */
    size_t n_listed;         /* so many it lists */
    uint64_t held;           /* of a table that was emptied: see proof_sum_behind() */
    struct adopted *emptied; /* owned: those behind it that have to get that again */

    const char *rows,
        *rows_end;  /* in the text: from its first row as in dumps to its last */
    bool told;      /* it was written in another way, */
    bool triggered; /* or may have been, by a trigger; */
    bool unsummed;  /* and that since ... */
    uint64_t sum;   /* ... adopt_sum_held() said this, */
    bool numbers;   /* with the numbers of the rows */
    bool mixed; /* it was written so among the rows of a dump, which no sum tells apart */
    bool used;  /* it was written after those behind it */
    bool unchecked; /* it was written both ways since its module found it sound */
    bool checked;   /* which it was asked at a COMMIT */
    bool rebuilt;   /* it is owed, and the text goes on to have it made anew */
    enum { DUE_NOT, DUE_USE, DUE_RENAME, DUE_ROW } due; /* what was put off for it */
    int64_t version;      /* of the schema, when the text had created it */
    enum proof_kind kind; /* known from its first DUE_ROW on */
};

/* A BEGIN or a SAVEPOINT.  What is owed is in no transaction, so a ROLLBACK has to be followed. */
struct adopt_mark {
    struct adopt_mark *before;
    char *name;           /* owned; NULL: it is a BEGIN */
    bool outermost;       /* the transaction began with it */
    bool spent;           /* what was owed then has been made since */
    struct adopted *last; /* that was owed then; NULL: none */
};

/* Tables of SQLite's own, of which dumps hold the rows. */
static const struct {
    const char *name, *make;
} own_tables[] = {
    {"sqlite_sequence", "CREATE TABLE IF NOT EXISTS sqlite_sequence(name,seq)"},
    {"sqlite_stat1", "CREATE TABLE IF NOT EXISTS sqlite_stat1(tbl,idx,stat)"},
    {"sqlite_stat3",
     "CREATE TABLE IF NOT EXISTS sqlite_stat3(tbl,idx,neq,nlt,ndlt,sample)"},
    {"sqlite_stat4",
     "CREATE TABLE IF NOT EXISTS sqlite_stat4(tbl,idx,neq,nlt,ndlt,sample)"},
    {"sqlite_stat2", "CREATE TABLE IF NOT EXISTS sqlite_stat2(tbl,idx,sampleno,sample)"},
};

static void adopt_free_all(struct adopted *t)
{
    for (struct adopted *next; t; t = next) {
        next = t->next;
        adopt_free_all(t->emptied);
        free(t->name);
        free(t->sql);
        free(t);
    }
}

/* Those that came after that one; NULL: all. */
static void adopt_forget_marks(struct adopt *a, const struct adopt_mark *stays)
{
    for (struct adopt_mark *m; (m = a->marks) != stays;) {
        a->marks = m->before;
        free(m->name);
        free(m);
    }
}

/* A text may have any number of tables and savepoints, with names of any length, and each of its
 * statements may have us go through all.  name: of one that is passed; NULL: it has none. */
static void adopt_count_noted(const struct adopt *a, const char *name)
{
    enum { BYTES_PER_STEP = 64 };
    struct db_steps *steps = a->host.steps;

    steps->used += 1 + (name ? strlen(name) / BYTES_PER_STEP : 0);
}

/* Before something is done for one more of them.  ADOPT_REFUSED: the entry ends here. */
static enum adopt_result adopt_turn_to(const struct adopt *a, const struct adopted *t,
                                       int *rc)
{
    struct db_steps *steps = a->host.steps;

    adopt_count_noted(a, t->name);
    if (!steps_given_up(steps) && steps->used < steps->limit) return ADOPT_DONE;
    *rc = SQLITE_INTERRUPT;
    return ADOPT_REFUSED;
}

static void adopt_drop(struct adopt *a)
{
    adopt_free_all(a->first);
    a->first = NULL;
    a->end = &a->first;
    for (struct adopt_mark *m = a->marks; m; m = m->before) {
        adopt_count_noted(a, NULL);
        m->spent |= m->last != NULL;
        m->last = NULL;
    }
}

void adopt_init(struct adopt *a, struct adopt_host host)
{
    *a = (struct adopt){.host = host};
}

void adopt_fini(struct adopt *a, struct db_schema *schema)
{
    /* The virtual tables may remember what was behind them before. */
    if (a->filled) schema_changed(schema);
    adopt_forget_marks(a, NULL);
    adopt_drop(a);
    adopt_free_all(a->touched);
    adopt_free_all(a->made);
    adopt_free_all(a->listed);
    sqlite3_free(a->counters);
}

/* Our own SQL may do more than others': so it must not run theirs, which would follow it as
 * triggers, or as what foreign keys do.  */
struct alone {
    int triggers, keys;
};

static struct alone adopt_begin_alone(struct db_conn *c)
{
    struct alone was;

    sqlite3_db_config(c->sqlite, SQLITE_DBCONFIG_ENABLE_TRIGGER, -1, &was.triggers);
    sqlite3_db_config(c->sqlite, SQLITE_DBCONFIG_ENABLE_FKEY, -1, &was.keys);
    sqlite3_db_config(c->sqlite, SQLITE_DBCONFIG_ENABLE_TRIGGER, 0, NULL);
    sqlite3_db_config(c->sqlite, SQLITE_DBCONFIG_ENABLE_FKEY, 0, NULL);
    return was;
}

static void adopt_end_alone(struct db_conn *c, struct alone was)
{
    sqlite3_db_config(c->sqlite, SQLITE_DBCONFIG_ENABLE_TRIGGER, was.triggers, NULL);
    sqlite3_db_config(c->sqlite, SQLITE_DBCONFIG_ENABLE_FKEY, was.keys, NULL);
}

/* Our own SQL, where nobody else's may write. */
static int adopt_exec_unprotected(struct db_conn *c, const char *sql, bool on_schema,
                                  char text[ADOPT_TEXT])
{
    sqlite3_int64 rowid = sqlite3_last_insert_rowid(c->sqlite);
    struct alone was = adopt_begin_alone(c);

    sqlite3_db_config(c->sqlite, SQLITE_DBCONFIG_DEFENSIVE, 0, NULL);
    sqlite3_db_config(c->sqlite, SQLITE_DBCONFIG_WRITABLE_SCHEMA, on_schema, NULL);
    int rc = sql ? dbconn_exec(c, sql) : SQLITE_NOMEM;
    if (rc != SQLITE_OK)
        sqlite3_snprintf(ADOPT_TEXT, text, "%s", sqlite3_errmsg(c->sqlite));
    sqlite3_db_config(c->sqlite, SQLITE_DBCONFIG_WRITABLE_SCHEMA, 0, NULL);
    sqlite3_db_config(c->sqlite, SQLITE_DBCONFIG_DEFENSIVE, 1, NULL);
    adopt_end_alone(c, was);
    sqlite3_set_last_insert_rowid(c->sqlite, rowid);
    return rc;
}

static int adopt_exec_on_schema(struct db_conn *c, const char *sql, char text[ADOPT_TEXT])
{
    return adopt_exec_unprotected(c, sql, true, text);
}

static enum adopt_result adopt_refuse(char text[ADOPT_TEXT], const char *why,
                                      const char *name)
{
    sqlite3_snprintf(ADOPT_TEXT, text, why, name);
    return ADOPT_REFUSED;
}

#define ONLY_VIRTUAL                                                                     \
    "only virtual tables can be inserted into sqlite_schema, as the sqlite3 shell "      \
    "dumps them"
#define NOT_YET                                                                          \
    "the virtual table %s is there from PRAGMA writable_schema=OFF on: put what it is "  \
    "to "                                                                                \
    "take behind that"

/* --- whole statements --------------------------------------------------------------- */

/* SQLite never reads a statement for which something else is done.  So we have to, up to its
 * end: where a semicolon is missing, the next one would be lost with it. */

/* sql_take() for parentheses, with all that is in them. */
static bool adopt_take_list(const char **sql, const char *end)
{
    const char *at = *sql;
    struct db_token t;
    size_t depth = 1;

    if (!sql_take(&at, end, "(")) return false;
    while (depth > 0) {
        if (!sql_token(&at, end, &t) || sql_token_is(&t, ";")) return false;
        if (sql_token_is(&t, "(")) depth++;
        if (sql_token_is(&t, ")")) depth--;
    }
    *sql = at;
    return true;
}

static bool adopt_ends(const char *sql, const char *end)
{
    struct db_token t;

    return !sql_token(&sql, end, &t) || sql_token_is(&t, ";");
}

/* CREATE TABLE [IF NOT EXISTS] name(...) [WITHOUT ROWID], and no more. */
static bool adopt_is_whole_table(const char *sql, const char *end)
{
    struct db_token name;

    if (!sql_take(&sql, end, "create") || !sql_take(&sql, end, "table")) return false;
    if (sql_take(&sql, end, "if") &&
        !(sql_take(&sql, end, "not") && sql_take(&sql, end, "exists")))
        return false;
    if (!sql_token(&sql, end, &name) || !adopt_take_list(&sql, end)) return false;
    if (sql_take(&sql, end, "without") && !sql_take(&sql, end, "rowid")) return false;
    return adopt_ends(sql, end);
}

/* INSERT [OR ...] INTO name[(...)] VALUES(...), ..., and no more. */
static bool adopt_is_whole_row(const char *sql, const char *end)
{
    struct db_token t;

    if (!sql_take(&sql, end, "insert")) return false;
    if (sql_take(&sql, end, "or") && !sql_take(&sql, end, "ignore") &&
        !sql_take(&sql, end, "replace") && !sql_take(&sql, end, "abort"))
        return false;
    if (!sql_take(&sql, end, "into") || !sql_token(&sql, end, &t)) return false;
    (void)adopt_take_list(&sql, end);
    if (!sql_take(&sql, end, "values")) return false;
    do {
        if (!adopt_take_list(&sql, end)) return false;
    } while (sql_take(&sql, end, ","));
    return adopt_ends(sql, end);
}

/* --- virtual tables ----------------------------------------------------------------- */

/* The five values of a row of sqlite_schema.  False: they are not just texts and a
 * number, as dumps have them. */
static bool adopt_schema_row(const char **p, const char *end, struct db_token values[5])
{
    struct db_token t;

    if (!sql_token(p, end, &t)) return false;
    if (sql_token_is(&t, "(")) { /* the columns, in the order that they have anyway */
        static const char *const names[] = {"type", ",",        "name", ",",   "tbl_name",
                                            ",",    "rootpage", ",",    "sql", ")"};
        for (size_t i = 0; i < sizeof names / sizeof *names; i++)
            if (!sql_token(p, end, &t) || !sql_token_is(&t, names[i])) return false;
        if (!sql_token(p, end, &t)) return false;
    }
    if (!sql_token_is(&t, "values")) return false;
    for (int i = 0; i < 5; i++) {
        if (!sql_token(p, end, &t) || !sql_token_is(&t, i ? "," : "(")) return false;
        if (!sql_token(p, end, &values[i])) return false;
        if (i != 3 && (!values[i].quoted || *values[i].at != '\'')) return false;
    }
    if (!sql_token(p, end, &t) || !sql_token_is(&t, ")")) return false;
    return adopt_ends(*p, end);
}

static bool adopt_token_equals(const struct db_token *t, const char *text)
{
    char *s = sql_token_text(t);
    bool same = s && sqlite3_stricmp(s, text) == 0;

    free(s);
    return same;
}

static bool adopt_is_schema(const struct db_token *t)
{
    return adopt_token_equals(t, "sqlite_schema") ||
           adopt_token_equals(t, "sqlite_master");
}

/* Run what makes a trigger, and undo it if the schema takes too much with it: why. */
static int adopt_step_trigger(struct db_conn *c, const struct db_prep *p,
                              const char **why)
{
    int rc = dbconn_exec(c, "SAVEPOINT adopt");

    if (rc != SQLITE_OK) return rc;
    rc = sqlite3_step(p->handle);
    *why = NULL;
    if (rc == SQLITE_DONE) {
        sqlite3_reset(p->handle);
        rc = schema_look(c, false, p->flags & PREP_GROWS, why);
    }
    if (rc != SQLITE_OK || *why) dbconn_exec(c, "ROLLBACK TO adopt");
    int released = dbconn_exec(c, "RELEASE adopt");
    return rc == SQLITE_OK ? released : rc;
}

/* A trigger whose end the sqlite3 shell would miss is in a dump of ours as a row, too. */
static enum adopt_result adopt_make_trigger(struct db_conn *c, const struct db_token *row,
                                            char text[ADOPT_TEXT], int *rc)
{
    char *sql = sql_token_text(row);
    const char *at = sql, *closing, *tail, *why = NULL;
    enum adopt_result result = ADOPT_DONE;
    struct db_prep *p = NULL;
    struct db_token t;

    if (!sql) {
        *rc = weight_lacks(SQLITE_NOMEM);
        return ADOPT_REFUSED;
    }
    size_t len = sql_statement(sql, strlen(sql), &closing);
    if (sql_token(&at, sql + len, &t) && sql_token_is(&t, "create") &&
        sql_token(&at, sql + len, &t) && sql_token_is(&t, "trigger")) {
        *rc = stmt_prepare(c, sql, len, false, &p, &tail);
        if (*rc == SQLITE_OK && p->flags & PREP_SESSION)
            result = adopt_refuse(
                text, "a list of a schema has no temporary triggers: %s", sql);
        else if (*rc == SQLITE_OK)
            *rc = adopt_step_trigger(c, p, &why);
        if (*rc == SQLITE_DONE) *rc = SQLITE_OK;
        if (why)
            result = adopt_refuse(text, "%s", why);
        else if (*rc != SQLITE_OK)
            result = adopt_refuse(text, "%s", sqlite3_errmsg(c->sqlite));
        if (p) stmt_done(c, p);
    } else {
        result = adopt_refuse(
            text, "what is inserted into sqlite_schema is no trigger: %s", sql);
    }
    free(sql);
    schema_changed(c->schema);
    return result;
}

static bool adopt_is_behind(const char *table, const char *virtual)
{
    size_t len = strlen(virtual);

    return sqlite3_strnicmp(table, virtual, (int)len) == 0 && table[len] == '_' &&
           !strchr(table + len + 1, '_');
}

static const char *adopt_dumped_values(const char *table, const char *sql,
                                       const char *end);
static const char *adopt_behind(const char *sql, const char *end);
static enum adopt_result adopt_prove_passed(struct db_conn *c, struct adopted *t,
                                            char text[ADOPT_TEXT], int *rc);

static enum adopt_result adopt_mend_digits(struct adopt *a, struct db_conn *c,
                                           struct adopted *t, char text[ADOPT_TEXT],
                                           int *rc);

static void adopt_note_row(struct adopted *t, const char *sql, const char *end)
{
    if (!t->rows) t->rows = sql;
    t->rows_end = end;
}

/* Dumps of Python and rqlite have the rows of a virtual table twice, and those behind it say
 * all.  A row that comes later is another one, and the table is not there yet. */
static enum adopt_result adopt_pass_row(struct adopt *a, const struct db_token *into,
                                        const char *sql, const char *end,
                                        char text[ADOPT_TEXT], int *rc)
{
    char *name = sql_token_text(into);
    struct adopted *t = a->first;

    if (!name) {
        *rc = weight_lacks(SQLITE_NOMEM);
        return ADOPT_REFUSED;
    }
    for (; t && sqlite3_stricmp(name, t->name) != 0; t = t->next) {
        adopt_count_noted(a, t->name);
        t->behind |= adopt_is_behind(name, t->name);
    }
    free(name);
    if (!t) return ADOPT_NOTHING;
    if (!adopt_is_whole_row(sql, end)) return adopt_refuse(text, NOT_YET, t->name);
    t->passed = true;
    end = adopt_behind(sql, end);
    if (!adopt_dumped_values(t->name, sql, end))
        return adopt_refuse(text, NOT_YET, t->name);
    adopt_note_row(t, sql, end);
    return t->behind ? adopt_refuse(text, NOT_YET, t->name) : ADOPT_DONE;
}

static enum adopt_result adopt_note_virtual(struct adopt *a, struct db_conn *c,
                                            const char *sql, const char *end,
                                            char text[ADOPT_TEXT], int *rc)
{
    struct db_token v[5];
    struct db_virtual_text made;
    struct adopted *t;
    bool row = adopt_schema_row(&sql, end, v) && sql_token_is(&v[3], "0");

    if (row && adopt_token_equals(&v[0], "trigger"))
        return adopt_make_trigger(c, &v[4], text, rc);
    if (!row || !adopt_token_equals(&v[0], "table"))
        return adopt_refuse(text, "%s", ONLY_VIRTUAL);
    t = calloc(1, sizeof *t);
    if (t) t->sql = sql_token_text(&v[4]);
    if (!t || !t->sql) {
        free(t);
        *rc = weight_lacks(SQLITE_NOMEM);
        return ADOPT_REFUSED;
    }
    bool ok = sql_virtual(t->sql, strlen(t->sql), &made);
    if (ok) {
        t->sql[made.len] = '\0'; /* what follows its first statement is no part of it */
        t->name = made.name;
        free(made.module);
        ok = adopt_token_equals(&v[1], t->name) && adopt_token_equals(&v[2], t->name) &&
             sqlite3_strnicmp(t->name, "sqlite_", 7) != 0;
    }
    *a->end = t;
    a->end = &t->next;
    return ok ? ADOPT_DONE
              : adopt_refuse(
                    text, "what is inserted into sqlite_schema is no virtual table: %s",
                    t->sql);
}

/* Does SQLite read the schema as it is now, and find its tables there? */
static bool adopt_readable(struct db_conn *c, char text[ADOPT_TEXT])
{
    bool was = c->internal;
    int rc;

    dbconn_exec(c, "PRAGMA writable_schema=RESET");
    schema_pay(c, 1);
    c->internal = true;
    char *taken = own_taken(c->sqlite, &rc);
    c->internal = was;
    bool fits = !schema_too_large(c->sqlite);
    if (!taken && rc == SQLITE_OK && fits) return true;
    if (!taken && rc == SQLITE_OK)
        sqlite3_snprintf(ADOPT_TEXT, text, "%s", DB_SCHEMA_TOO_LARGE);
    else if (taken)
        sqlite3_snprintf(ADOPT_TEXT, text, DB_OWN_TAKEN, taken);
    else
        sqlite3_snprintf(ADOPT_TEXT, text, "%s", sqlite3_errmsg(c->sqlite));
    sqlite3_free(taken);
    return false;
}

static enum adopt_result adopt_make_virtual(struct db_conn *c, const struct adopted *t,
                                            char text[ADOPT_TEXT], int *rc)
{
    char *sql = sqlite3_mprintf("SELECT count(*) FROM sqlite_schema WHERE type IN "
                                "('table','view') AND name=%Q COLLATE NOCASE",
                                t->name);
    int64_t there = sql ? schema_ask(c, sql) : -1;

    sqlite3_free(sql);
    if (there > 0) return adopt_refuse(text, "table %s already exists", t->name);
    sql = sqlite3_mprintf("INSERT INTO sqlite_schema(type,name,tbl_name,rootpage,sql)"
                          "VALUES('table',%Q,%Q,0,%Q)",
                          t->name, t->name, t->sql);
    *rc = adopt_exec_on_schema(c, sql, text);
    sqlite3_free(sql);
    return *rc == SQLITE_OK ? ADOPT_DONE : ADOPT_REFUSED;
}

/* SQLITE_ROW or SQLITE_DONE: it has rows, or none.  Else SQLite's words are in text.
 * *opened (may be NULL): its module could begin. */
static int adopt_ask_row(struct db_conn *c, const char *name, bool *opened,
                         char text[ADOPT_TEXT])
{
    char *ask = sqlite3_mprintf("SELECT 1 FROM main.\"%w\"", name);
    bool was = c->internal;
    sqlite3_stmt *s = NULL;

    c->internal = true;
    weight_begin_plan(c->weight);
    int rc = ask ? sqlite3_prepare_v2(c->sqlite, ask, -1, &s, NULL) : SQLITE_NOMEM;
    if (opened) *opened = rc == SQLITE_OK;
    if (rc == SQLITE_OK) rc = sqlite3_step(s);
    sqlite3_snprintf(ADOPT_TEXT, text, "%s", sqlite3_errmsg(c->sqlite));
    sqlite3_finalize(s);
    weight_end();
    c->internal = was;
    sqlite3_free(ask);
    return rc;
}

/*
 * The module of a virtual table cannot use what the dump has for it, as text says, and nobody
 * could use the table, or even drop it.  So was the one that was dumped, and the rest of that
 * database is not to be lost for it.  Nor is what the tables behind it hold, which are
 * ordinary ones now.
 */
static enum adopt_result adopt_leave_out(struct adopt *a, struct db_conn *c,
                                         const char *name, char text[ADOPT_TEXT], int *rc)
{
    static const char begin[] =
        "virtual tables that lack something were left out, and what they kept is in "
        "ordinary tables now: ";
    size_t len = strlen(a->left_out);
    const char *advice = message_find(text, MESSAGE_RUN_REBUILD); /* which nobody can */
    char *sql = sqlite3_mprintf("DELETE FROM main.sqlite_schema WHERE type='table' AND"
                                " rootpage=0 AND name=%Q COLLATE NOCASE",
                                name);

    if (advice) text[advice - text] = '\0';
    sqlite3_snprintf((int)(sizeof a->left_out - len), a->left_out + len, "%s%s (%s)",
                     len ? ", " : begin, name, text);
    schema_pay_for_look(c);
    *rc = adopt_exec_on_schema(c, sql, text);
    sqlite3_free(sql);
    return *rc == SQLITE_OK ? ADOPT_DONE : ADOPT_REFUSED;
}

void adopt_undone(struct adopt *a)
{
    *a->left_out = *a->warning = '\0';
}

const char *adopt_left_out(const struct adopt *a)
{
    return *a->left_out ? a->left_out : NULL;
}

const char *adopt_warning(const struct adopt *a)
{
    return *a->warning ? a->warning : NULL;
}

/* So that every connection reads the schema again, in which tables were left out. */
static enum adopt_result adopt_read_without(struct db_conn *c, char text[ADOPT_TEXT],
                                            int *rc)
{
    char set[64];

    sqlite3_snprintf(sizeof set, set, "PRAGMA schema_version=%lld",
                     (long long)dbconn_int(c, "PRAGMA schema_version") + 1);
    *rc = adopt_exec_on_schema(c, set, text);
    schema_reload(c);
    schema_pay(c, 1);
    schema_changed(c->schema);
    return *rc == SQLITE_OK ? ADOPT_DONE : ADOPT_REFUSED;
}

/* Has the dump brought all that the virtual table needs?  A module or a tokenizer that only
 * its program has may be missing.  ADOPT_NOTHING: no, as text says, and it can be left out. */
static enum adopt_result adopt_look_if_whole(struct db_conn *c, const struct adopted *t,
                                             char text[ADOPT_TEXT], int *rc)
{
    enum adopt_result result = ADOPT_DONE;
    struct db_virtual_text made;
    /* With the rows that it was to take itself it cannot. */
    bool spare = t->behind || !t->passed;
    bool was = c->internal;
    sqlite3_stmt *s = NULL;

    if (!sql_virtual(t->sql, strlen(t->sql), &made)) {
        *rc = weight_lacks(SQLITE_NOMEM); /* that it is one was seen before */
        return ADOPT_REFUSED;
    }
    c->internal = true;
    char *ask = sqlite3_mprintf("SELECT 1 FROM main.\"%w\"", made.name);
    char *missing = own_missing(c->sqlite, made.name, made.module, t->sql, rc);
    if (!ask) *rc = weight_lacks(SQLITE_NOMEM);
    if (missing) {
        result = adopt_refuse(
            text,
            spare ? "%s is missing"
                  : "%s is missing, which a virtual table needs: is the dump whole?",
            missing);
        if (spare) result = ADOPT_NOTHING;
    } else if (*rc == SQLITE_OK && sqlite3_stricmp(made.module, "fts5") == 0) {
        weight_begin_plan(c->weight);
        int got = sqlite3_prepare_v2(c->sqlite, ask, -1, &s, NULL);
        const char *said = sqlite3_errmsg(c->sqlite);
        if (got == SQLITE_ERROR && message_is(said, MESSAGE_FILE_FORMAT)) {
            result = adopt_refuse(text, "%s", said);
            if (spare) result = ADOPT_NOTHING;
        } else if (got == SQLITE_NOMEM) {
            *rc = got;
        }
        sqlite3_finalize(s);
        weight_end();
    } else if (*rc == SQLITE_OK && t->passed && !t->behind &&
               adopt_ask_row(c, t->name, NULL, text) == SQLITE_DONE) {
        result = adopt_refuse(text, NOT_YET, t->name); /* they were no second ones */
    }
    c->internal = was;
    sqlite3_free(missing);
    sqlite3_free(ask);
    free(made.name);
    free(made.module);
    return *rc == SQLITE_OK ? result : ADOPT_REFUSED;
}

static enum adopt_result adopt_make_owed(struct adopt *a, struct db_conn *c,
                                         char text[ADOPT_TEXT], int *rc)
{
    enum adopt_result result = ADOPT_DONE;
    bool any = false;
    int64_t version;
    char set[64];

    if (!a->first) return result;
    *rc = dbconn_exec(c, "SAVEPOINT adopt");
    if (*rc != SQLITE_OK) return ADOPT_REFUSED;
    version = dbconn_int(c, "PRAGMA schema_version");
    for (struct adopted *t = a->first; t && result == ADOPT_DONE; t = t->next) {
        result = adopt_turn_to(a, t, rc);
        if (result == ADOPT_DONE) result = adopt_make_virtual(c, t, text, rc);
        version++;
    }
    /* So that every connection reads the schema again.  Only now: each reading takes as long
     * as there are tables. */
    sqlite3_snprintf(sizeof set, set, "PRAGMA schema_version=%lld", (long long)version);
    if (result == ADOPT_DONE && (*rc = adopt_exec_on_schema(c, set, text)) != SQLITE_OK)
        result = ADOPT_REFUSED;
    if (result == ADOPT_DONE && !adopt_readable(c, text)) result = ADOPT_REFUSED;
    for (struct adopted *t = a->first; t && result == ADOPT_DONE; t = t->next) {
        result = adopt_turn_to(a, t, rc);
        if (result == ADOPT_DONE) result = adopt_look_if_whole(c, t, text, rc);
        if (result == ADOPT_DONE && !t->rebuilt)
            result = adopt_mend_digits(a, c, t, text, rc);
        if (result == ADOPT_DONE && t->rows) result = adopt_prove_passed(c, t, text, rc);
        if (result != ADOPT_NOTHING) continue;
        result = adopt_leave_out(a, c, t->name, text, rc);
        any = true;
    }
    if (result == ADOPT_DONE && any) result = adopt_read_without(c, text, rc);
    if (result == ADOPT_REFUSED)
        dbconn_exec(c, "ROLLBACK TO adopt; PRAGMA writable_schema=RESET");
    int released = dbconn_exec(c, "RELEASE adopt");
    if (*rc == SQLITE_OK && released != SQLITE_OK) {
        *rc = released;
        result = ADOPT_REFUSED;
    }
    adopt_drop(a);
    schema_changed(c->schema);
    return result;
}

/* --- statements ------------------------------------------------------------------- */

static const char *adopt_behind(const char *sql, const char *end)
{
    const char *closing;

    sql += sql_statement(sql, (size_t)(end - sql), &closing);
    return sql < end ? sql + 1 : end;
}

/* The name behind INSERT ... INTO or CREATE TABLE ..., as *t; *sql is behind it. */
static bool adopt_named(const char **sql, const char *end, const char *const *words,
                        struct db_token *t)
{
    while (sql_token(sql, end, t)) {
        size_t i = 0;
        while (words[i] && !sql_token_is(t, words[i])) i++;
        if (!words[i]) return true;
    }
    return false;
}

static const char *const insert_words[] = {"insert", "or",   "ignore", "replace",
                                           "abort",  "into", NULL};
static const char *const create_words[] = {"create", "table",  "if",
                                           "not",    "exists", NULL};

static bool adopt_is_there(struct db_conn *c, const char *table)
{
    /* Only when it reads a table does SQLite see that a ROLLBACK has changed the schema. */
    (void)dbconn_int(c, "SELECT 1 FROM main.sqlite_schema LIMIT 1");
    return sqlite3_table_column_metadata(c->sqlite, "main", table, NULL, NULL, NULL, NULL,
                                         NULL, NULL) == SQLITE_OK;
}

static enum adopt_result adopt_make_own_table(struct db_conn *c,
                                              const struct db_token *name,
                                              char text[ADOPT_TEXT], int *rc)
{
    for (size_t i = 0; i < sizeof own_tables / sizeof *own_tables; i++) {
        if (!adopt_token_equals(name, own_tables[i].name)) continue;
        /* Its dump may name it for each table, and the schema is as large. */
        if (adopt_is_there(c, own_tables[i].name)) return ADOPT_DONE;
        *rc = adopt_exec_on_schema(c, own_tables[i].make, text);
        schema_changed(c->schema);
        return *rc == SQLITE_OK ? ADOPT_DONE : ADOPT_REFUSED;
    }
    return ADOPT_NOTHING;
}

int adopt_missing(struct db_conn *c)
{
    static const char missing[] = "no such table: ";
    const char *said = sqlite3_errmsg(c->sqlite);
    char text[ADOPT_TEXT];

    if (strncmp(said, missing, sizeof missing - 1) != 0) return SQLITE_NOTFOUND;
    for (size_t i = 0; i < sizeof own_tables / sizeof *own_tables; i++)
        if (sqlite3_stricmp(said + sizeof missing - 1, own_tables[i].name) == 0)
            return adopt_exec_on_schema(c, own_tables[i].make, text);
    return SQLITE_NOTFOUND;
}

/* The virtual table of that name, if this text has made it. */
static struct adopted *adopt_find_made(const struct adopt *a, const char *name,
                                       size_t len)
{
    struct adopted *t = a->made;

    while (t && (strlen(t->name) != len || sqlite3_strnicmp(t->name, name, (int)len))) {
        adopt_count_noted(a, t->name);
        t = t->next;
    }
    return t;
}

/* Does SQLite refuse to drop what is behind such a table?  It is as new as that. */
static bool adopt_passes_drop(struct adopt *a, const char *said)
{
    const char *name = message_after(said, MESSAGE_ABOUT_TABLE),
               *last = strrchr(said, '_');

    if (!name || !last || last <= name || !message_is(last, MESSAGE_NOT_DROPPABLE))
        return false;
    struct adopted *t = adopt_find_made(a, name, (size_t)(last - name));

    if (t) t->dropped = true;
    return t != NULL;
}

static struct adopted *adopt_add(struct adopted **to, const char *name, size_t len)
{
    struct adopted *t = calloc(1, sizeof *t);

    if (t) t->name = strndup(name, len);
    if (!t || !t->name) {
        free(t);
        return NULL;
    }
    t->next = *to;
    return *to = t;
}

static bool adopt_has_column(struct db_conn *c, const char *table,
                             const struct db_token *column)
{
    char *name = sql_token_text(column), *sql = NULL;

    if (name)
        sql = sqlite3_mprintf("SELECT count(*) FROM temp.pragma_table_info(%Q, 'main')"
                              " WHERE name=%Q COLLATE NOCASE",
                              table, name);
    int64_t n = sql ? dbconn_int(c, sql) : -1;
    sqlite3_free(sql);
    free(name);
    return n > 0;
}

/* What is behind the name in a CREATE TABLE: are those the columns of the table that is
 * there?  Versions of a module may have added some. */
static bool adopt_has_columns(struct db_conn *c, const char *table, const char *sql,
                              const char *end)
{
    static const char *const constraints[] = {"constraint", "primary", "unique",
                                              "check",      "foreign", NULL};
    struct db_token t;
    int depth = 1;
    bool begins = true;

    if (!sql_token(&sql, end, &t) || !sql_token_is(&t, "(")) return false;
    while (depth > 0 && sql_token(&sql, end, &t)) {
        if (begins) {
            size_t i = 0;
            while (constraints[i] && !sql_token_is(&t, constraints[i])) i++;
            if (!constraints[i] && !adopt_has_column(c, table, &t)) return false;
        }
        begins = depth == 1 && sql_token_is(&t, ",");
        depth += sql_token_is(&t, "(") - sql_token_is(&t, ")");
    }
    return depth == 0; /* else the text was cut off there */
}

/* Empty those tables behind t that the text lists. */
static int adopt_empty_listed(struct adopt *a, struct db_conn *c, struct adopted *t)
{
    struct adopted **at = &a->listed, *one;
    char text[ADOPT_TEXT];
    int rc = SQLITE_OK;

    while (rc == SQLITE_OK && (one = *at)) {
        adopt_count_noted(a, t->name);
        if (!adopt_is_behind(one->name, t->name)) {
            at = &one->next;
            continue;
        }
        char *sql = sqlite3_mprintf("DELETE FROM main.\"%w\"", one->name);

        /* The savepoint has the virtual table write what it still has in memory. */
        rc = sql ? adopt_exec_unprotected(c, "SAVEPOINT adopt;RELEASE adopt", false, text)
                 : weight_lacks(SQLITE_NOMEM);
        if (rc == SQLITE_OK) rc = proof_sum_behind(c, one->name, &one->held);
        if (rc == SQLITE_OK) rc = adopt_exec_unprotected(c, sql, false, text);
        sqlite3_free(sql);
        *at = one->next;
        one->next = t->emptied;
        t->emptied = one;
    }
    return rc;
}

/* A CREATE TABLE whose name is kept for a module: does it list what that has made, or mean
 * a table of its own?  Without IF NOT EXISTS the virtual table has to be as new. */
static bool adopt_lists_made(struct adopt *a, struct db_conn *c,
                             const struct db_token *name, const char *columns,
                             const char *end, bool if_missing)
{
    char *table = sql_token_text(name), *last = table ? strrchr(table, '_') : NULL;
    struct adopted *t = last ? adopt_find_made(a, table, (size_t)(last - table)) : NULL;
    bool lists = (t || if_missing) && table && adopt_has_columns(c, table, columns, end);

    if (lists && t) lists = adopt_add(&a->listed, table, strlen(table));
    if (lists && t) {
        t->n_listed++;
        t->unasked |= if_missing && !t->dropped;
    }
    if (lists && t && t->filled) lists = adopt_empty_listed(a, c, t) == SQLITE_OK;
    free(table);
    return lists;
}

/* So that SQLite says again what it said. */
static void adopt_fail_again(struct db_conn *c, const char *sql, size_t len)
{
    sqlite3_stmt *s = NULL;

    sqlite3_prepare_v2(c->sqlite, sql, (int)len, &s, NULL);
    sqlite3_finalize(s);
}

/* What SQLite makes by itself is in lists of a schema, too, as in that of .schema.  Some
 * tools drop it before. */
bool adopt_is_needless(struct adopt *a, struct db_conn *c, const char *sql, size_t len)
{
    const char *said = sqlite3_errmsg(c->sqlite), *end = sql + len, *begin = sql;
    struct db_token name;

    if (message_is(said, MESSAGE_SEQUENCE_NOT_DROPPABLE)) {
        /* Navicat and Adminer drop and recreate it, but some of their dumps then only
         * update it. So its rows stay until the dump inserts others. */
        a->brings = a->tells = a->drops = true;
        return true;
    }
    if (adopt_passes_drop(a, said)) return true;
    if (!message_is(said, MESSAGE_RESERVED_NAME) || !sql_token(&sql, end, &name) ||
        !sql_token_is(&name, "create") || !adopt_named(&sql, end, create_words, &name) ||
        !adopt_is_whole_table(begin, end))
        return false;
    for (size_t i = 0; i < sizeof own_tables / sizeof *own_tables; i++)
        if (adopt_token_equals(&name, own_tables[i].name)) return true;
    if (sqlite3_strnicmp(message_after(said, MESSAGE_RESERVED_NAME), "sqlite_", 7) == 0)
        return false;
    /* Any other name is of a table behind a virtual one.  */
    if (adopt_lists_made(a, c, &name, sql, end,
                         sql_contains(begin, (size_t)(name.at - begin), "exists")))
        return true;
    adopt_fail_again(c, begin, len);
    return false;
}

/* --- rows of tables behind virtual ones ----------------------------------------------- */

/* With which the sqlite3 shell writes the line breaks of a text. */
static bool adopt_is_escape(const struct db_token *t)
{
    return sql_token_is(t, "replace") || sql_token_is(t, "char") ||
           sql_token_is(t, "unistr");
}

/* Nothing but values, as in a dump: whatever else there is has no business there.  The names
 * of their columns may come before. */
static bool adopt_only_values(const char *sql, const char *end)
{
    struct db_token t;
    bool more = sql_token(&sql, end, &t);

    if (more && sql_token_is(&t, "(")) {
        while (more && !sql_token_is(&t, ")")) more = sql_token(&sql, end, &t);
        more = sql_token(&sql, end, &t);
    }
    if (!more || !sql_token_is(&t, "values")) return false;
    while (sql_token(&sql, end, &t))
        if (!(t.quoted ? *t.at == '\'' : strchr("(),.+-0123456789", *t.at) != NULL) &&
            !sql_token_is(&t, "x") && !sql_token_is(&t, "null") && !adopt_is_escape(&t))
            return false;
    return true;
}

/* Where VALUES stands, if the statement is a row for that virtual table as a dump has it: no
 * command to its module, and without a number.  Else NULL. */
static const char *adopt_dumped_values(const char *table, const char *sql,
                                       const char *end)
{
    const char *const hidden[] = {table, "rowid", "_rowid_", "oid", "docid"};
    struct db_token t;

    (void)sql_first(&sql, (size_t)(end - sql));
    const char *at = sql;
    if (!adopt_named(&at, end, insert_words, &t) || !adopt_token_equals(&t, table))
        return NULL;
    end = sql + sql_first(&sql, (size_t)(end - sql));
    if (!adopt_is_whole_row(sql, end) || !adopt_only_values(at, end)) return NULL;
    const char *values = at;
    (void)adopt_take_list(&values, end);
    while (sql_token(&at, values, &t))
        for (size_t i = 0; i < sizeof hidden / sizeof *hidden; i++)
            if (adopt_token_equals(&t, hidden[i])) return NULL;
    return values;
}

/* --- that nothing is lost ------------------------------------------------------------- */

#define TRIGGERS_LAST                                                                    \
    "triggers have written to the virtual table %s, and the text brings what is behind " \
    "it, too: put CREATE TRIGGER behind the rows, as .dump does"

#define NO_NUMBER                                                                        \
    "the virtual table %s takes no row without its docid, and the text has none for "    \
    "the "                                                                               \
    "tables behind it: is the dump whole?"

/* Is it an answer about the table, and not the end of the entry's budget, or of the node? */
static bool adopt_is_answer(int rc)
{
    return rc == SQLITE_OK || rc == SQLITE_ERROR || rc == SQLITE_CORRUPT_VTAB;
}

static enum adopt_result adopt_refuse_unproven(struct db_conn *c, struct adopted *t,
                                               const char *why, char text[ADOPT_TEXT],
                                               int *rc)
{
    t->half = sqlite3_get_autocommit(c->sqlite);
    if (adopt_is_answer(*rc)) {
        *rc = SQLITE_OK;
        return adopt_refuse(text, why, t->name);
    }
    sqlite3_snprintf(ADOPT_TEXT, text, "the virtual table %s cannot be checked: %s",
                     t->name, sqlite3_errstr(*rc));
    return ADOPT_REFUSED;
}

/* Has t those rows that the text has for it as a dump would?  More may have come since, to the
 * table whose texts it shows. */
static bool adopt_has_rows(struct db_conn *c, const struct adopted *t, int *rc)
{
    uint64_t given = 0;
    bool are = false;

    *rc = SQLITE_OK;
    for (const char *at = t->rows; at < t->rows_end && *rc == SQLITE_OK;) {
        const char *next = adopt_behind(at, t->rows_end);
        const char *values = adopt_dumped_values(t->name, at, next);

        c->steps->used += 1 + (uint64_t)(next - at) / 8;
        if (c->steps->used > c->steps->limit)
            *rc = SQLITE_INTERRUPT;
        else if (values)
            *rc = proof_add_values(c, values, next, &given);
        at = next;
    }
    if (*rc == SQLITE_OK) *rc = proof_find_rows(c, t->name, given, &are);
    return are;
}

static enum adopt_result adopt_prove_sound(struct db_conn *c, struct adopted *t,
                                           char text[ADOPT_TEXT], int *rc)
{
    enum proof_kind kind;

    t->unchecked = false;
    *rc = proof_find_kind(c, t->name, &kind);
    if (*rc == SQLITE_OK) *rc = proof_check(c, t->name, kind, t->triggered);
    if (*rc == SQLITE_OK) return ADOPT_DONE;
    return adopt_refuse_unproven(
        c, t,
        t->triggered
            ? TRIGGERS_LAST
            : "the virtual table %s is not sound with what the text has put behind "
              "it: is the dump whole? Leave out the tables behind it, or have a "
              "full-text index made anew by 'rebuild' before the COMMIT",
        text, rc);
}

/* The tables behind t are complete, and may come from an older SQLite. */
static enum adopt_result adopt_mend_digits(struct adopt *a, struct db_conn *c,
                                           struct adopted *t, char text[ADOPT_TEXT],
                                           int *rc)
{
    enum digits_found found;

    *rc = proof_mend_digits(c, t->name, &found);
    if (*rc != SQLITE_OK)
        return adopt_refuse_unproven(
            c, t,
            "the search index %s has real numbers of another version of SQLite, and "
            "cannot be made anew: leave out the tables behind it",
            text, rc);
    digits_report(found, t->name, a->host.logger, a->warning, sizeof a->warning);
    return ADOPT_DONE;
}

static bool adopt_are_one_name(const struct db_token *a, const struct db_token *b)
{
    size_t in_a = a->quoted, in_b = b->quoted, len = a->len - 2 * in_a;

    return a->len >= 2 * in_a && b->len == len + 2 * in_b &&
           sqlite3_strnicmp(a->at + in_a, b->at + in_b, (int)len) == 0;
}

/* INSERT INTO f(f) VALUES('rebuild'): *name is f. */
static bool adopt_is_rebuild(const char *sql, const char *end, struct db_token *name)
{
    struct db_token column, value;

    return sql_take(&sql, end, "insert") && sql_take(&sql, end, "into") &&
           sql_token(&sql, end, name) && sql_take(&sql, end, "(") &&
           sql_token(&sql, end, &column) && adopt_are_one_name(name, &column) &&
           sql_take(&sql, end, ")") && sql_take(&sql, end, "values") &&
           sql_take(&sql, end, "(") && sql_token(&sql, end, &value) &&
           adopt_token_equals(&value, "rebuild") && sql_take(&sql, end, ")") &&
           adopt_ends(sql, end);
}

/* May a name mean another table behind that statement, or the transaction be over? */
static bool adopt_ends_foresight(const char *sql, const char *end)
{
    return sql_take(&sql, end, "release") || sql_take(&sql, end, "alter") ||
           (sql_take(&sql, end, "drop") && sql_take(&sql, end, "table")) ||
           (sql_take(&sql, end, "create") &&
            sql_contains(sql, (size_t)(end - sql), "temp"));
}

/* What is owed need not be sound yet, if the text has it made anew before its COMMIT, and no
 * ROLLBACK comes between these. */
static void adopt_foresee_rebuilds(struct adopt *a, struct db_conn *c, const char *sql,
                                   const char *end)
{
    bool sees = true;

    if (!a->first || sqlite3_get_autocommit(c->sqlite)) return;
    while (sql < end && c->steps->used <= c->steps->limit) {
        const char *next = adopt_behind(sql, end);
        struct db_token name;

        c->steps->used += 1 + (uint64_t)(next - sql) / 8;
        if (sql_take(&sql, next, "commit") || sql_take(&sql, next, "end")) return;
        bool undoes = sql_take(&sql, next, "rollback");
        bool rebuilds = sees && adopt_is_rebuild(sql, next, &name);

        for (struct adopted *t = undoes || rebuilds ? a->first : NULL; t; t = t->next) {
            c->steps->used++;
            adopt_count_noted(a, t->name);
            t->rebuilt = !undoes && (t->rebuilt || adopt_token_equals(&name, t->name));
        }
        if (adopt_ends_foresight(sql, next)) sees = false;
        sql = next;
    }
}

/* Rows for t were passed over, and now it is there. */
static enum adopt_result adopt_prove_passed(struct db_conn *c, struct adopted *t,
                                            char text[ADOPT_TEXT], int *rc)
{
    enum proof_kind kind;
    bool opened = false;

    if (adopt_has_rows(c, t, rc))
        return t->rebuilt ? ADOPT_DONE : adopt_prove_sound(c, t, text, rc);
    if (adopt_is_answer(*rc)) *rc = proof_find_kind(c, t->name, &kind);
    if (*rc == SQLITE_OK) *rc = adopt_ask_row(c, t->name, &opened, text);
    if (*rc == SQLITE_ROW || *rc == SQLITE_DONE) *rc = SQLITE_OK;
    /* A list of words takes no rows.  Nor does one whose module or tokenizer is missing, of
     * which the tables behind it are all that can be kept. */
    if (!adopt_is_answer(*rc) || !(opened ? kind == PROOF_OTHER : t->behind))
        return adopt_refuse_unproven(c, t, NOT_YET, text, rc);
    *rc = SQLITE_OK;
    return ADOPT_DONE;
}

/* What t holds: its rows, or its words where it keeps no texts. */
static int adopt_sum_held(struct db_conn *c, const struct adopted *t, uint64_t *sum)
{
    enum proof_kind kind;
    int rc = proof_find_kind(c, t->name, &kind);

    *sum = 0;
    if (rc != SQLITE_OK || kind == PROOF_OTHER) return rc;
    return kind == PROOF_TREE || kind == PROOF_TEXTS
               ? proof_sum_rows(c, t->name, t->numbers, sum)
               : proof_sum_words(c, t->name, kind, sum);
}

/* Before the rows of a dump come: what t has got until then. */
static int adopt_note_held(struct db_conn *c, struct adopted *t)
{
    t->unsummed = false;
    t->numbers = t->told; /* a trigger may give others than it gave */
    int rc = adopt_sum_held(c, t, &t->sum);

    t->mixed |= rc != SQLITE_OK;
    return adopt_is_answer(rc) ? SQLITE_OK : rc;
}

/* Its index was emptied: is all there again that the text had given t? */
static bool adopt_has_all(struct db_conn *c, const struct adopted *t, int *rc)
{
    uint64_t sum = 0;

    if (t->mixed || (t->rows && !adopt_has_rows(c, t, rc))) return false;
    if (t->sum) *rc = adopt_sum_held(c, t, &sum);
    return *rc == SQLITE_OK && sum == t->sum;
}

/* Before the first of some rows for the tables behind t. */
static int adopt_note_filling(struct db_conn *c, struct adopted *t, const char *table)
{
    enum proof_kind kind;
    /* The savepoint has the virtual table write what it still has in memory. */
    int rc = dbconn_exec(c, "SAVEPOINT adopt;RELEASE adopt");

    t->checked = false;
    t->unchecked |= t->rows || t->told || t->triggered;
    if (rc != SQLITE_OK || !t->unsummed) return rc;
    if (!t->rows && !t->used) return adopt_note_held(c, t);
    t->mixed = true;
    rc = proof_find_kind(c, t->name, &kind);
    /* It was written when it had half of its index, and has no texts to be checked by. */
    t->half |= t->used && (kind == PROOF_FTS4_INDEX || kind == PROOF_FTS5_INDEX) &&
               sqlite3_stricmp(strrchr(table, '_'), "_config") != 0;
    return rc;
}

int adopt_made(struct adopt *a, const struct db_conn *c)
{
    /* What was listed for an earlier one of that name has gone with it. */
    for (struct adopted **at = &a->listed, *one; (one = *at);) {
        adopt_count_noted(a, c->new_table);
        if (!adopt_is_behind(one->name, c->new_table)) {
            at = &one->next;
            continue;
        }
        *at = one->next;
        one->next = NULL;
        adopt_free_all(one);
    }
    return adopt_add(&a->made, c->new_table, strlen(c->new_table))
               ? SQLITE_OK
               : weight_lacks(SQLITE_NOMEM);
}

/* The virtual table behind which one of that name would be.  What another text has brought
 * may be in no dump at all, and stays.  NULL: there is none. */
static struct adopted *adopt_owner(struct adopt *a, const char *table)
{
    const char *last = strrchr(table, '_');
    size_t len = last ? (size_t)(last - table) : 0;

    if (len == 0 || sqlite3_strnicmp(table, "sqlite_", 7) == 0) return NULL;
    return adopt_find_made(a, table, len);
}

/* Begin to fill the tables behind a virtual one, unless that has begun.  False: table is
 * none of them, or *rc says what went wrong. */
static bool adopt_begin_filling(struct adopt *a, struct db_conn *c, const char *table,
                                int *rc)
{
    struct adopted *t = adopt_owner(a, table);
    char text[ADOPT_TEXT];

    if (!t) return false;
    a->stale = true;
    if (t->filled) return true;
    if ((*rc = adopt_note_filling(c, t, table)) != SQLITE_OK) return false;
    t->had = adopt_ask_row(c, t->name, NULL, text) == SQLITE_ROW;
    *rc = adopt_empty_listed(a, c, t);
    t->filled = t->written = a->filled = true;
    return *rc == SQLITE_OK;
}

static char *adopt_dropping(struct db_conn *c, const char *name, const char *table,
                            size_t *n_kept, int *rc);

/* Has what was emptied behind t come again?  It is asked once.  IF NOT EXISTS means a new table
 * only in a dump, which lists all. */
static bool adopt_is_refilled(struct db_conn *c, struct adopted *t, int *rc)
{
    bool same = true, had = t->had, index = false;
    size_t n_kept = 0;
    uint64_t sum;

    if (!t->emptied) return true;
    for (const struct adopted *one = t->emptied; one; one = one->next) {
        had |= one->held != 0;
        index |= one->held && proof_is_index(one->name);
    }
    if (had && adopt_is_there(c, t->name)) {
        if (t->unasked) sqlite3_free(adopt_dropping(c, t->name, NULL, &n_kept, rc));
        same = *rc == SQLITE_OK && t->n_listed >= n_kept &&
               (!index || adopt_has_all(c, t, rc));
        /* That has seen to the rows, which triggers may have given it once more. */
        for (const struct adopted *one = t->emptied; one && same; one = one->next)
            same = !one->held ||
                   (index && sqlite3_stricmp(strrchr(one->name, '_'), "_content") == 0) ||
                   ((*rc = proof_sum_behind(c, one->name, &sum)) == SQLITE_OK &&
                    one->held == sum);
    }
    adopt_free_all(t->emptied);
    t->emptied = NULL;
    return same;
}

/* The modules know what was behind their tables before, and would write it back. */
static void adopt_connect_anew(struct adopt *a, struct db_conn *c)
{
    schema_reload(c);
    if (!a->stale) return;
    a->stale = false;
    schema_pay(c, 1);
    schema_changed(c->schema);
}

/* What is behind t was filled by the text: is that all, or did it list more? */
static enum adopt_result adopt_end_filling(struct adopt *a, struct db_conn *c,
                                           struct adopted *t, char text[ADOPT_TEXT],
                                           int *rc)
{
    char said[ADOPT_TEXT];
    int got = adopt_ask_row(c, t->name, NULL, said);

    t->filled = false;
    if (got == SQLITE_ERROR && message_is(said, MESSAGE_FILE_FORMAT)) {
        sqlite3_snprintf(ADOPT_TEXT, text, "%s: %s", t->name, said);
        return ADOPT_REFUSED;
    }
    bool passed = t->passed;

    t->passed = false;
    if (!t->half && adopt_mend_digits(a, c, t, text, rc) != ADOPT_DONE)
        return ADOPT_REFUSED;
    if (!t->half && !(got == SQLITE_DONE && t->had) && adopt_is_refilled(c, t, rc) &&
        (!passed || adopt_has_rows(c, t, rc)))
        return ADOPT_DONE;
    return adopt_refuse_unproven(
        c, t,
        t->triggered ? TRIGGERS_LAST
                     : "the virtual table %s has lost its rows to tables that the text "
                       "lists and does not fill with them: is the dump whole? If it is "
                       "none, leave out CREATE TABLE for what the module makes",
        text, rc);
}

/* At a COMMIT, or at the end (last).  A text may have any number of the first, so there only
 * those tables are checked that were filled in it. */
static enum adopt_result adopt_look_at_filled(struct adopt *a, struct db_conn *c,
                                              bool last, char text[ADOPT_TEXT], int *rc)
{
    enum adopt_result result = ADOPT_DONE;
    bool any = false;

    for (struct adopted *t = a->made; t && result == ADOPT_DONE; t = t->next) {
        bool checks = t->unchecked && (last || !t->checked);

        if (adopt_turn_to(a, t, rc) != ADOPT_DONE) return ADOPT_REFUSED;
        if (t->passed && !t->written) return adopt_refuse(text, NO_NUMBER, t->name);
        if (!t->filled && !checks) continue;
        if (!any) adopt_connect_anew(a, c);
        any = true;
        if (t->filled) result = adopt_end_filling(a, c, t, text, rc);
        t->checked |= checks;
        if (checks && result == ADOPT_DONE) result = adopt_prove_sound(c, t, text, rc);
    }
    return result;
}

/* DELETE FROM name, and no more. */
static bool adopt_is_emptying(const char *sql, const char *end, struct db_token *name)
{
    return sql_take(&sql, end, "delete") && sql_take(&sql, end, "from") &&
           sql_token(&sql, end, name) && adopt_ends(sql, end);
}

/* False: it is no shadow table of a virtual table of this text, or *rc says what failed. */
static bool adopt_empty_shadow(struct adopt *a, struct db_conn *c,
                               const struct db_token *name, int *rc)
{
    char *table = sql_token_text(name);
    struct adopted *t = table ? adopt_owner(a, table) : NULL;
    int got = SQLITE_OK;

    if (!table || (t && !adopt_add(&a->listed, table, strlen(table)))) {
        got = weight_lacks(SQLITE_NOMEM);
    } else if (t) {
        t->n_listed++;
        if (adopt_begin_filling(a, c, table, &got)) got = adopt_empty_listed(a, c, t);
        t->unchecked = true;
    }
    free(table);
    if (got != SQLITE_OK) *rc = got;
    return t && got == SQLITE_OK;
}

bool adopt_row(struct adopt *a, struct db_conn *c, const char *sql, size_t len, int *rc)
{
    const char *at = sql, *end = sql + len;
    char text[ADOPT_TEXT], *table, *row;
    struct db_token t;
    int got = SQLITE_OK;
    bool begun;

    if (adopt_is_emptying(sql, end, &t)) return adopt_empty_shadow(a, c, &t, rc);
    if (!sql_token(&at, end, &t) || !sql_token_is(&t, "insert") ||
        !adopt_named(&at, end, insert_words, &t) || !adopt_only_values(at, end))
        return false;
    table = sql_token_text(&t);
    begun = table && adopt_begin_filling(a, c, table, &got);
    if (!table) got = weight_lacks(SQLITE_NOMEM);
    free(table);
    if (begun) {
        row = sqlite3_mprintf("%.*s", (int)len, sql);
        weight_begin(c->weight, c->steps);
        got = row ? adopt_exec_unprotected(c, row, false, text)
                  : weight_lacks(SQLITE_NOMEM);
        weight_end();
        sqlite3_free(row);
    }
    if (got != SQLITE_OK) *rc = got;
    return begun && got == SQLITE_OK;
}

/* --- what a text leaves half done ----------------------------------------------------- */

/* The table that a statement of a dump is about, for free(); NULL: none, or no memory. */
static char *adopt_table_of(const char *sql, const char *end)
{
    const char *at = sql;
    struct db_token t;
    bool creates = sql_token(&at, end, &t) && sql_token_is(&t, "create");

    return adopt_named(&sql, end, creates ? create_words : insert_words, &t)
               ? sql_token_text(&t)
               : NULL;
}

/* The statements that take a virtual table away with those that it keeps for itself, though
 * its module may not even open it.  NULL: there is none of that name, it does not keep that
 * table (its name may be cut off; NULL: whatever it keeps), or *rc says what went wrong.
 * *n_kept (may be NULL) grows by the number of those tables. */
static char *adopt_dropping(struct db_conn *c, const char *name, const char *table,
                            size_t *n_kept, int *rc)
{
    static const char find[] =
        "SELECT behind.name, made.sql FROM main.sqlite_schema AS made"
        " CROSS JOIN main.sqlite_schema AS behind WHERE made.type='table'"
        " AND made.rootpage=0 AND made.name=?1 COLLATE NOCASE AND behind.type='table'"
        " AND substr(behind.name, 1, length(?1)+1)=?1||'_' COLLATE NOCASE"
        " AND lower(substr(behind.name, length(?1)+1)) IN (" DB_OWN_SUFFIXES ")";
    sqlite3_stmt *s = NULL;
    bool was = c->internal, keeps = !table;
    char *sql = NULL;

    schema_pay_for_look(c);
    c->internal = true;
    *rc = sqlite3_prepare_v2(c->sqlite, find, -1, &s, NULL);
    if (*rc == SQLITE_OK) *rc = sqlite3_bind_text(s, 1, name, -1, SQLITE_STATIC);
    while (*rc == SQLITE_OK && (*rc = sqlite3_step(s)) == SQLITE_ROW) {
        const char *behind = (const char *)sqlite3_column_text(s, 0);
        const char *made = (const char *)sqlite3_column_text(s, 1);
        struct db_virtual_text v;

        bool read = behind && made && sql_virtual(made, strlen(made), &v);
        *rc = read || (behind && made && v.len == 0) ? SQLITE_OK
                                                     : weight_lacks(SQLITE_NOMEM);
        if (!read) continue; /* nobody can say what it keeps */
        if (own_keeps(v.module, made, behind + strlen(name)) == OWN_YES) {
            if (n_kept) ++*n_kept;
            keeps |= table && sqlite3_strnicmp(behind, table, (int)strlen(table)) == 0;
            sql = sqlite3_mprintf("%z;DROP TABLE main.\"%w\"", sql, behind);
            if (!sql) *rc = weight_lacks(SQLITE_NOMEM);
        }
        free(v.name);
        free(v.module);
    }
    sqlite3_finalize(s);
    c->internal = was;
    if (*rc == SQLITE_DONE) *rc = SQLITE_OK;
    if (sql && *rc == SQLITE_OK) {
        sql = sqlite3_mprintf("SAVEPOINT adopt;DELETE FROM main.sqlite_schema WHERE"
                              " type='table' AND name=%Q COLLATE NOCASE%z;RELEASE adopt",
                              name, sql);
        if (!sql) *rc = weight_lacks(SQLITE_NOMEM);
    }
    if (*rc == SQLITE_OK && keeps) return sql;
    sqlite3_free(sql);
    return NULL;
}

static int adopt_take_away(struct db_conn *c, const char *name, const char *table,
                           char names[ADOPT_TEXT])
{
    char text[ADOPT_TEXT];
    size_t used = strlen(names);
    int rc;
    char *sql = adopt_dropping(c, name, table, NULL, &rc);

    if (!sql) return rc;
    rc = adopt_exec_on_schema(c, sql, text);
    sqlite3_free(sql);
    if (rc == SQLITE_OK)
        sqlite3_snprintf((int)(ADOPT_TEXT - used), names + used, "%s%s", used ? ", " : "",
                         name);
    else
        dbconn_exec(c, "ROLLBACK TO adopt; RELEASE adopt");
    dbconn_exec(c, "PRAGMA writable_schema=RESET");
    return rc;
}

/* Can its module not open it, or not find what it has noted?  The table whose rows it shows
 * may still come. */
static bool adopt_is_damaged(struct db_conn *c, const char *name, int *rc)
{
    char text[ADOPT_TEXT];
    bool opened;

    *rc = adopt_ask_row(c, name, &opened, text);
    return (*rc & 0xff) == SQLITE_CORRUPT || (*rc == SQLITE_ERROR && !opened);
}

int adopt_clear(struct adopt *a, struct db_conn *c, const char *piece, const char *end,
                char names[ADOPT_TEXT])
{
    enum { MOST = 100 }; /* for each the schema is read again */
    int rc = SQLITE_OK, n = 0;

    *names = '\0';
    if (!a->filled) return SQLITE_OK;
    schema_reload(c); /* they know what was there before */
    char *table = piece ? adopt_table_of(piece, end) : NULL;
    for (struct adopted *t = a->made; t && rc == SQLITE_OK && n < MOST; t = t->next) {
        if (!t->written || !adopt_is_there(c, t->name)) continue;
        (void)steps_given_up(c->steps); /* others see that it goes on */
        bool damaged = t->half || adopt_is_damaged(c, t->name, &rc);
        if (a->host.whose_fault(c->db, rc)) break;
        rc = SQLITE_OK;
        if (!damaged && !(table && adopt_is_behind(table, t->name))) continue;
        rc = adopt_take_away(c, t->name, damaged ? NULL : table, names);
        n++;
    }
    free(table);
    return rc;
}

/* --- virtual tables that take no rows ------------------------------------------------- */

/* FTS4 with content=. */
static bool adopt_has_content(const char *sql, const char *end)
{
    struct db_token t;
    bool content = false;

    while (sql_token(&sql, end, &t)) {
        if (content && sql_token_is(&t, "=")) return true;
        content = sql_token_is(&t, "content");
    }
    return false;
}

/* Are its columns those of a table that is not there yet?  Then it cannot be made. */
static bool adopt_lacks_columns(struct db_conn *c, const char *sql, const char *end)
{
    struct db_token t, before = {0};
    int columns = 1;
    bool lacks = false;

    while (sql_token(&sql, end, &t)) {
        bool is = sql_token_is(&t, "=");

        columns += sql_token_is(&t, ",") - is;
        if (is && before.at && sql_token_is(&before, "content") &&
            sql_token(&sql, end, &t)) {
            char *table = sql_token_text(&t);

            if (!table) (void)weight_lacks(SQLITE_NOMEM);
            lacks = table && *table && !adopt_is_there(c, table);
            free(table);
        }
        before = t;
    }
    return lacks && columns <= 0;
}

/* Does a dump make a virtual table here whose rows it has only by mistake?  *out is freed by
 * the caller. */
static bool adopt_is_shown(struct db_conn *c, const char *sql, const char *end,
                           struct db_virtual_text *out)
{
    const char *rest = adopt_behind(sql, end);
    bool shown = false;
    struct db_token t;
    char *made;

    if (!sql_virtual(sql, (size_t)(rest - sql), out)) return false;
    if (sqlite3_stricmp(out->module, "fts5vocab") == 0 ||
        sqlite3_stricmp(out->module, "fts4aux") == 0) {
        shown = adopt_named(&rest, end, insert_words, &t) &&
                adopt_token_equals(&t, out->name);
    } else if (sqlite3_stricmp(out->module, "fts4") == 0 &&
               adopt_has_content(sql, rest)) {
        /* Only where SQLite would fail: such a table takes no row without a number. */
        shown = adopt_dumped_values(out->name, rest, end) ||
                adopt_lacks_columns(c, sql, rest);
        made = sqlite3_mprintf("CREATE TABLE '%q_segdir'(", out->name);
        shown = shown && made && memmem(rest, (size_t)(end - rest), made, strlen(made));
        sqlite3_free(made);
    }
    if (shown) return true;
    free(out->name);
    free(out->module);
    return false;
}

static enum adopt_result adopt_note_shown(struct adopt *a, const char *sql,
                                          const char *end, struct db_virtual_text *made,
                                          int *rc)
{
    size_t len = sql_first(&sql, (size_t)(end - sql));
    struct adopted *t = calloc(1, sizeof *t);

    free(made->module);
    if (t) *t = (struct adopted){.name = made->name, .sql = strndup(sql, len)};
    if (!t || !t->sql) {
        free(made->name);
        free(t);
        *rc = weight_lacks(SQLITE_NOMEM);
        return ADOPT_REFUSED;
    }
    *a->end = t;
    a->end = &t->next;
    a->open = true;
    return ADOPT_DONE;
}

/* Is a virtual table all that has that name? */
static bool adopt_names_virtual_alone(struct db_conn *c, const struct db_token *name)
{
    char *table = sql_token_text(name), *ask = NULL;

    if (table)
        ask = sqlite3_mprintf(
            "SELECT min(type='table' AND rootpage=0) FROM main.sqlite_schema"
            " WHERE name=%Q",
            table);
    if (!ask) (void)weight_lacks(SQLITE_NOMEM);
    bool alone = ask && schema_ask(c, ask) == 1;
    sqlite3_free(ask);
    free(table);
    return alone;
}

/* DELETE FROM sqlite_schema WHERE name='f' AND type='table': so the shell of APSW has a virtual
 * table dropped that is to come anew, and people one whose module is missing, who may leave out
 * the type.  *name is 'f'. */
static bool adopt_is_row_deleted(struct db_conn *c, const char *sql, const char *end,
                                 struct db_token *name)
{
    struct db_token t;

    if (!sql_take(&sql, end, "delete") || !sql_take(&sql, end, "from") ||
        !sql_token(&sql, end, &t) || !adopt_is_schema(&t) ||
        !sql_take(&sql, end, "where") || !sql_take(&sql, end, "name") ||
        !sql_take(&sql, end, "=") || !sql_token(&sql, end, name) || !name->quoted ||
        *name->at != '\'')
        return false;
    if (adopt_ends(sql, end)) return adopt_names_virtual_alone(c, name);
    return sql_take(&sql, end, "and") && sql_take(&sql, end, "type") &&
           sql_take(&sql, end, "=") && sql_token(&sql, end, &t) &&
           adopt_token_equals(&t, "table") && adopt_ends(sql, end);
}

/* It may be large, and takes its steps as any DROP TABLE.  *opened: its module could begin. */
static int adopt_run_counted(struct db_conn *c, const char *sql, bool *opened)
{
    struct alone alone = adopt_begin_alone(c);
    bool was = c->internal;
    sqlite3_stmt *s = NULL;

    c->internal = true;
    int rc = sqlite3_prepare_v2(c->sqlite, sql, -1, &s, NULL);
    *opened = rc == SQLITE_OK;
    if (rc == SQLITE_OK) {
        weight_begin(c->weight, c->steps);
        steps_run(c->steps, s, UINT64_MAX);
        rc = sqlite3_step(s);
        steps_ran(c->steps);
        weight_end();
    }
    sqlite3_finalize(s);
    c->internal = was;
    adopt_end_alone(c, alone);
    return rc == SQLITE_DONE ? SQLITE_OK : rc;
}

/* Without its module.  If that is none of SQLite's, nobody can say which tables it kept: they
 * stay, as ordinary ones. */
static enum adopt_result adopt_drop_unopened(struct db_conn *c, const char *name,
                                             char text[ADOPT_TEXT], int *rc)
{
    char *sql = adopt_dropping(c, name, NULL, NULL, rc);

    if (!sql && *rc == SQLITE_OK)
        sql = sqlite3_mprintf("DELETE FROM main.sqlite_schema WHERE type='table' AND"
                              " rootpage=0 AND name=%Q COLLATE NOCASE",
                              name);
    if (*rc == SQLITE_OK)
        *rc = sql ? dbconn_exec(c, "SAVEPOINT unopened") : weight_lacks(SQLITE_NOMEM);
    if (*rc != SQLITE_OK) {
        sqlite3_free(sql);
        return adopt_refuse(text, "%s", sqlite3_errstr(*rc));
    }
    *rc = adopt_exec_on_schema(c, sql, text);
    sqlite3_free(sql);
    if (*rc == SQLITE_OK) (void)adopt_read_without(c, text, rc);
    if (*rc != SQLITE_OK)
        dbconn_exec(c, "ROLLBACK TO unopened; PRAGMA writable_schema=RESET");
    int released = dbconn_exec(c, "RELEASE unopened");
    if (*rc != SQLITE_OK) return ADOPT_REFUSED;
    *rc = released;
    return *rc == SQLITE_OK ? ADOPT_DONE : adopt_refuse(text, "%s", sqlite3_errstr(*rc));
}

static enum adopt_result adopt_drop_anyhow(struct db_conn *c, const char *name,
                                           const char *sql, char text[ADOPT_TEXT],
                                           int *rc)
{
    bool opened;

    *rc = adopt_run_counted(c, sql, &opened);
    if (*rc == SQLITE_OK) return ADOPT_DONE;
    if (!opened && (*rc == SQLITE_ERROR || *rc == SQLITE_CORRUPT_VTAB))
        return adopt_drop_unopened(c, name, text, rc);
    return adopt_refuse(text, "%s", sqlite3_errmsg(c->sqlite));
}

/* Any other table is not dropped so: then SQLite refuses the statement. */
static enum adopt_result adopt_drop_virtual(struct db_conn *c,
                                            const struct db_token *name,
                                            char text[ADOPT_TEXT], int *rc)
{
    enum adopt_result result = ADOPT_DONE;
    char *table = sql_token_text(name);
    char *ask =
        sqlite3_mprintf("SELECT rootpage FROM sqlite_schema WHERE type='table' AND"
                        " name=%Q COLLATE NOCASE",
                        table);
    char *sql = sqlite3_mprintf("DROP TABLE main.\"%w\"", table);

    if (!table || !ask || !sql) {
        *rc = weight_lacks(SQLITE_NOMEM);
        result = ADOPT_REFUSED;
    } else if (adopt_is_there(c, table)) {
        result = schema_ask(c, ask) != 0 ? ADOPT_NOTHING
                                         : adopt_drop_anyhow(c, table, sql, text, rc);
        schema_changed(c->schema);
    }
    sqlite3_free(sql);
    sqlite3_free(ask);
    free(table);
    return result;
}

/* --- transactions ----------------------------------------------------------------------- */

static bool adopt_add_mark(struct adopt *a, const struct db_conn *c,
                           const struct db_token *name)
{
    struct adopt_mark *m = calloc(1, sizeof *m);

    if (m && name) m->name = sql_token_text(name);
    if (!m || (name && !m->name)) {
        free(m);
        return false;
    }
    m->outermost = sqlite3_get_autocommit(c->sqlite);
    m->last = a->first ? LIST_ITEM(a->end, struct adopted, next) : NULL;
    m->before = a->marks;
    a->marks = m;
    return true;
}

/* The savepoint of that name, or without one the beginning of the transaction.  NULL: that was
 * before anything was owed. */
static struct adopt_mark *adopt_find_mark(const struct adopt *a,
                                          const struct db_token *name)
{
    struct adopt_mark *m = a->marks;
    char *wanted = name ? sql_token_text(name) : NULL;

    while (m && !(name ? m->name && wanted && sqlite3_stricmp(wanted, m->name) == 0
                       : m->outermost)) {
        adopt_count_noted(a, m->name);
        m = m->before;
    }
    free(wanted);
    return m;
}

/* Keep owed what a statement that begins or ends something leaves of it.  It is still to run. */
static enum adopt_result adopt_follow(struct adopt *a, const struct db_conn *c,
                                      const char *sql, const char *end,
                                      char text[ADOPT_TEXT], int *rc)
{
    size_t len = sql_first(&sql, (size_t)(end - sql));
    struct db_token first, name, t;
    bool to = false;

    end = sql + len;
    if (!sql_token(&sql, end, &first)) return ADOPT_NOTHING;
    bool begins = sql_token_is(&first, "begin"),
         releases = sql_token_is(&first, "release");
    bool saves = sql_token_is(&first, "savepoint");

    if (sql_token_is(&first, "commit") || sql_token_is(&first, "end"))
        adopt_forget_marks(a, NULL);
    if (!begins && !saves && !releases && !sql_token_is(&first, "rollback"))
        return ADOPT_NOTHING;
    for (name = first; sql_token(&sql, end, &t); name = t) to |= sql_token_is(&t, "to");
    if (begins || saves) {
        if (adopt_add_mark(a, c, saves ? &name : NULL)) return ADOPT_NOTHING;
        *rc = weight_lacks(SQLITE_NOMEM);
        return ADOPT_REFUSED;
    }
    struct adopt_mark *m = adopt_find_mark(a, releases || to ? &name : NULL);

    if (!releases && m && m->spent)
        return adopt_refuse(text,
                            "this ROLLBACK would take away virtual tables that were told "
                            "before: put PRAGMA writable_schema=OFF before the %s",
                            m->name ? "SAVEPOINT" : "BEGIN");
    if (!releases) {
        a->end = m && m->last ? &m->last->next : &a->first;
        adopt_free_all(*a->end);
        *a->end = NULL;
    }
    adopt_forget_marks(a, !m || to ? m : m->before);
    return ADOPT_NOTHING;
}

/* --- the dump ------------------------------------------------------------------------- */

/* PRAGMA name = value. */
static bool adopt_is_pragma(const char *sql, const char *end, const char *name,
                            struct db_token *value)
{
    if (!sql_take(&sql, end, "pragma")) return false;
    if (strcmp(name, "encoding") == 0 && sql_take(&sql, end, "main") &&
        !sql_take(&sql, end, "."))
        return false;
    if (!sql_take(&sql, end, name)) return false;
    bool call = sql_take(&sql, end, "(");

    if (!(call || sql_take(&sql, end, "=")) || !sql_token(&sql, end, value)) return false;
    return (value->quoted || isalnum((unsigned char)*value->at)) &&
           (!call || sql_take(&sql, end, ")")) && adopt_ends(sql, end);
}

static bool adopt_says_on(const struct db_token *t)
{
    static const char *const yes[] = {"on", "1", "true", "yes"};
    bool on = false;

    for (size_t i = 0; i < sizeof yes / sizeof *yes; i++)
        on |= adopt_token_equals(t, yes[i]);
    return on;
}

/* Would that encoding change nothing, or take temporary tables with it? */
static bool adopt_keeps_encoding(struct db_conn *c, const char *name)
{
    char sql[100];

    /* What is attached may have a view of that name; temp has nothing when it is asked. */
    sqlite3_snprintf(
        sizeof sql, sql,
        "SELECT instr(replace(encoding, '-', ''), '%s') FROM temp.pragma_encoding", name);
    return dbconn_int(c, "SELECT count(*) FROM temp.sqlite_schema") != 0 ||
           dbconn_int(c, sql) != 0;
}

/* While there is nothing yet, a dump may say how texts are kept. */
static enum adopt_result adopt_set_encoding(const struct adopt *a, struct db_conn *c,
                                            const struct db_token *value,
                                            char text[ADOPT_TEXT], int *rc)
{
    struct why why = {0};
    static const char *const names[] = {"UTF-8",    "UTF8",    "UTF-16le", "UTF16le",
                                        "UTF-16be", "UTF16be", "UTF-16",   "UTF16"};
    size_t i = 0, n = sizeof names / sizeof *names;

    while (i < n && !adopt_token_equals(value, names[i])) i++;
    if (i == n || !sqlite3_get_autocommit(c->sqlite) ||
        schema_ask(c, "SELECT count(*) FROM sqlite_schema") != 0)
        return ADOPT_NOTHING; /* it has no effect */
    if (adopt_keeps_encoding(c, names[i | 1])) return ADOPT_NOTHING;
    if (a->host.encode(c->db, names[i], &why) == ERR_OK) return ADOPT_DONE;
    *rc = SQLITE_IOERR;
    return adopt_refuse(text, "%s", why.text);
}

/* Does PRAGMA encoding stand there, behind nothing but BEGIN and other settings? */
static bool adopt_announces_encoding(const char *sql, const char *end,
                                     struct db_token *value)
{
    struct db_token t;

    for (;; sql = adopt_behind(sql, end)) {
        const char *at = sql;

        if (adopt_is_pragma(sql, end, "encoding", value)) return true;
        if (!sql_token(&at, end, &t) ||
            !(sql_token_is(&t, "begin") || sql_token_is(&t, "pragma") ||
              sql_token_is(&t, "savepoint")))
            return false;
    }
}

/* The sqlite3 shell begins what it has recovered with a command to itself. */
static bool adopt_is_command(const char *sql, const char *end)
{
    static const char command[] = ".dbconfig defensive off";

    if ((size_t)(end - sql) < sizeof command - 1 ||
        memcmp(sql, command, sizeof command - 1) != 0)
        return false;
    const char *line = memchr(sql, '\n', (size_t)(end - sql));
    return sql_blank(sql + sizeof command - 1, line ? line : end);
}

/* Is t sqlite_sequence, or main.sqlite_sequence with what follows at sql? */
static bool adopt_names_counters(const char *sql, const char *end, struct db_token *t)
{
    const char *next = sql;
    struct db_token dot;

    if (adopt_token_equals(t, "main") && sql_token(&next, end, &dot) &&
        sql_token_is(&dot, ".") && !sql_token(&next, end, t))
        return false;
    return adopt_token_equals(t, "sqlite_sequence");
}

/* A database that had AUTOINCREMENT tables still has their counters, and its dump empties
 * them, without having made them. */
static bool adopt_is_sequence(const char *sql, const char *end, struct db_token *name)
{
    return sql_token(&sql, end, name) && sql_token_is(name, "delete") &&
           sql_token(&sql, end, name) && sql_token_is(name, "from") &&
           sql_token(&sql, end, name) && adopt_names_counters(sql, end, name);
}

static bool adopt_take_true(const char **sql, const char *end)
{
    return sql_take(sql, end, "1") || sql_take(sql, end, "true");
}

/* Does a DELETE that goes on so mean all rows?  Some programs say WHERE 1. */
static bool adopt_means_all(const char *sql, const char *end)
{
    if (!sql_take(&sql, end, "where")) return adopt_ends(sql, end);
    return adopt_take_true(&sql, end) &&
           (!sql_take(&sql, end, "=") || adopt_take_true(&sql, end)) &&
           adopt_ends(sql, end);
}

/* Does the text go on to tell counters? */
static bool adopt_tells_counters(const char *next, const char *end)
{
    struct db_token t;

    (void)sql_first(&next, (size_t)(end - next)); /* some write two semicolons */
    return adopt_named(&next, end, insert_words, &t) &&
           adopt_names_counters(next, end, &t);
}

/* A file that an earlier release has loaded may have a view in their place. */
static bool adopt_has_counters(struct db_conn *c)
{
    bool was = c->internal;

    schema_pay_for_look(c);
    c->internal = true;
    bool has = adopt_is_there(c, "sqlite_sequence") &&
               own_is_ordinary(c->sqlite, "sqlite_sequence");
    c->internal = was;
    return has;
}

static int adopt_give_counters(struct adopt *a, struct db_conn *c)
{
    char text[ADOPT_TEXT];
    /* With the transaction that made their table they are gone. */
    bool any = a->counters && adopt_is_there(c, "sqlite_sequence");
    sqlite3_str *sql = sqlite3_str_new(NULL);

    if (any) sqlite3_str_appendall(sql, a->counters);
    for (struct adopted *t = any ? a->touched : NULL; t; t = t->next)
        sqlite3_str_appendf(
            sql, "%s%Q%s", t == a->touched ? " AND column1 COLLATE NOCASE NOT IN (" : ",",
            t->name, t->next ? "" : ")");
    char *give = sqlite3_str_finish(sql);
    int rc = !any                ? SQLITE_OK
             : give && !a->lacks ? adopt_exec_unprotected(c, give, false, text)
                                 : weight_lacks(SQLITE_NOMEM);

    sqlite3_free(give);
    sqlite3_free(a->counters);
    a->counters = NULL;
    return rc;
}

/*
 * A dump empties all counters and then tells its own.  The database may have tables that the
 * dump knows nothing of, and their next numbers must not be ones that were used before.  So
 * the counters go, and those that nobody has told or begun anew come back when the text
 * ends, unless it has touched their table.
 */
static enum adopt_result adopt_take_counters(struct adopt *a, struct db_conn *c,
                                             char text[ADOPT_TEXT], int *rc)
{
    static const char read[] =
        "SELECT 'INSERT INTO sqlite_sequence SELECT * FROM (VALUES'||"
        " group_concat('('||quote(name)||','||quote(seq)||')')||') WHERE column1 NOT IN"
        " (SELECT name FROM sqlite_sequence WHERE name NOT NULL) AND column1 IN"
        " (SELECT name FROM sqlite_schema WHERE type=''table'')' FROM sqlite_sequence";
    sqlite3_stmt *s = NULL;
    bool was = c->internal;

    a->drops = false;
    if (!adopt_has_counters(c))
        return adopt_refuse(text, DB_OWN_TAKEN, "sqlite_sequence");
    *rc = adopt_give_counters(a, c); /* a text may be several dumps */
    c->internal = true;
    if (*rc == SQLITE_OK) *rc = sqlite3_prepare_v2(c->sqlite, read, -1, &s, NULL);
    if (*rc == SQLITE_OK && (*rc = sqlite3_step(s)) == SQLITE_ROW) {
        const char *sql = (const char *)sqlite3_column_text(s, 0);
        if (sql) a->counters = sqlite3_mprintf("%s", sql);
        *rc = !sql || a->counters ? SQLITE_OK : weight_lacks(SQLITE_NOMEM);
    }
    sqlite3_finalize(s);
    if (*rc == SQLITE_OK) /* the text's own statement, so it counts */
        *rc = sqlite3_exec(c->sqlite, "DELETE FROM sqlite_sequence", NULL, NULL, NULL);
    c->internal = was;
    if (*rc != SQLITE_OK) return adopt_refuse(text, "%s", sqlite3_errmsg(c->sqlite));
    *a->host.rows_affected = sqlite3_changes64(c->sqlite);
    return ADOPT_DONE;
}

/* Does it write rows, after what it may begin with?  Then *sql is at the name of their table. */
static bool adopt_is_write(const char **sql, const char *end, bool *deletes)
{
    struct db_token t;

    while (sql_token(sql, end, &t) && !sql_token_is(&t, "select")) {
        *deletes = sql_token_is(&t, "delete");
        if (*deletes) return sql_take(sql, end, "from");
        if (sql_token_is(&t, "into")) return true;
        if (sql_token_is(&t, "update"))
            return !sql_take(sql, end, "or") || sql_token(sql, end, &t);
        while (adopt_take_list(sql, end)) continue;
    }
    return false;
}

/* The virtual table of this text that the statement writes to, or renames. */
static struct adopted *adopt_find_written(const struct adopt *a, const char *sql,
                                          const char *end, bool *alters)
{
    struct db_token name;
    bool deletes;

    (void)sql_first(&sql, (size_t)(end - sql));
    *alters = sql_take(&sql, end, "alter");
    if (!(*alters ? sql_take(&sql, end, "table") : adopt_is_write(&sql, end, &deletes)) ||
        !sql_token(&sql, end, &name) ||
        (sql_take(&sql, end, ".") && !sql_token(&sql, end, &name)))
        return NULL;
    char *table = sql_token_text(&name);
    struct adopted *t = table ? adopt_find_made(a, table, strlen(table)) : NULL;

    if (!table) (void)weight_lacks(SQLITE_NOMEM);
    free(table);
    return t;
}

/* t is written, and not by a row of a dump. */
static void adopt_note_use(struct adopted *t)
{
    t->unsummed = true;
    t->used = t->written;
    t->unchecked |= t->written;
}

/*
 * A statement that changes or renames a virtual table ends the filling of those behind it.
 * SQLite has told if its triggers write to some virtual table; that may be any.
 */
bool adopt_puts_off(struct adopt *a, struct db_conn *c, const char *sql, const char *end,
                    unsigned flags)
{
    bool alters = false;

    if (!a->made) return false;
    struct adopted *t =
        flags & (PREP_DML | PREP_ALTER) ? adopt_find_written(a, sql, end, &alters) : NULL;
    bool dumped = t && !t->written && adopt_dumped_values(t->name, sql, end);
    bool triggers = !t && c->seen.vtab_write && !c->seen.virtual;

    a->due = a->stale && !dumped && (flags & (PREP_VTAB | PREP_FILLS_TABLE));
    if (t) {
        if (alters && (t->filled || t->unchecked || (t->passed && !t->written)))
            t->due = DUE_RENAME;
        else if (t->filled)
            t->due = DUE_USE;
        else if (dumped && t->n_listed && (!t->rows || t->kind == PROOF_FTS4_INDEX))
            t->due = DUE_ROW;
        a->due |= t->due != DUE_NOT;
    }
    for (struct adopted *one = triggers ? a->made : NULL; one; one = one->next) {
        c->steps->used++;
        if (!one->filled) continue;
        one->due = DUE_USE;
        a->due = one->triggered = true;
    }
    if (a->due) return true;
    if (dumped) {
        adopt_note_row(t, sql, end);
    } else if (t && !alters) {
        t->told = true;
        adopt_note_use(t);
    }
    for (t = triggers ? a->made : NULL; t; t = t->next) {
        t->triggered = true;
        adopt_note_use(t);
    }
    return false;
}

/* A row as in dumps, of a text that lists what is behind t.  FTS4 with content= would refuse
 * it, so there it is passed over. */
static enum adopt_result adopt_meet_row(struct adopt *a, struct db_conn *c,
                                        struct adopted *t, const char **sql,
                                        const char *end, char text[ADOPT_TEXT], int *rc)
{
    const char *next = adopt_behind(*sql, end);

    if (!t->rows) *rc = proof_find_kind(c, t->name, &t->kind);
    if (!t->rows && t->unsummed && *rc == SQLITE_OK) *rc = adopt_note_held(c, t);
    if (*rc != SQLITE_OK) return adopt_refuse(text, "%s", sqlite3_errstr(*rc));
    adopt_note_row(t, *sql, next);
    if (t->kind != PROOF_FTS4_INDEX) return ADOPT_NOTHING;
    t->passed = a->filled = true; /* so that a COMMIT is looked at */
    *sql = next;
    return ADOPT_DONE;
}

/* What the statement at *sql was put off for. */
static enum adopt_result adopt_do_due(struct adopt *a, struct db_conn *c,
                                      const char **sql, const char *end,
                                      char text[ADOPT_TEXT], int *rc)
{
    enum adopt_result result = ADOPT_DONE;

    a->due = false;
    if (a->stale) adopt_connect_anew(a, c);
    for (struct adopted *t = a->made; t && result == ADOPT_DONE; t = t->next) {
        int due = t->due;

        if (adopt_turn_to(a, t, rc) != ADOPT_DONE) return ADOPT_REFUSED;
        t->due = DUE_NOT;
        if (due == DUE_NOT) continue;
        if (due == DUE_ROW) return adopt_meet_row(a, c, t, sql, end, text, rc);
        if (t->passed && !t->written) return adopt_refuse(text, NO_NUMBER, t->name);
        if (t->filled) result = adopt_end_filling(a, c, t, text, rc);
        if (result == ADOPT_DONE && due == DUE_RENAME && t->unchecked)
            result = adopt_prove_sound(c, t, text, rc);
    }
    return result == ADOPT_DONE ? ADOPT_NOTHING : result; /* now it may run */
}

/* Has the table AUTOINCREMENT?  A column may have taken a name of its rows' number. */
static bool adopt_is_counted(struct db_conn *c, const char *table)
{
    static const char *const rowids[] = {"rowid", "_rowid_", "oid"};
    int counted = 0;

    for (size_t i = 0; i < sizeof rowids / sizeof *rowids && !counted; i++)
        (void)sqlite3_table_column_metadata(c->sqlite, "main", table, rowids[i], NULL,
                                            NULL, NULL, NULL, &counted);
    return counted;
}

/* The table that is named there gets no counter back.  rows: only these were touched, so it can
 * be asked if it has one. */
static void adopt_note_touched(struct adopt *a, struct db_conn *c, const char **sql,
                               const char *end, bool rows)
{
    struct db_token name;
    struct adopted *t = a->touched;

    if (!sql_token(sql, end, &name)) return;
    if (sql_take(sql, end, ".") &&
        !(adopt_token_equals(&name, "main") && sql_token(sql, end, &name)))
        return;
    char *table = sql_token_text(&name);
    bool notes = table && (!rows || adopt_is_counted(c, table));

    for (; notes && t && sqlite3_stricmp(t->name, table) != 0; t = t->next) {
        c->steps->used++;
        adopt_count_noted(a, t->name);
    }
    if (!table || (notes && !t && !adopt_add(&a->touched, table, strlen(table))))
        a->lacks = true;
    free(table);
}

/* Behind CREATE, ALTER or DROP TABLE.  Until the counters are taken, each goes with its table. */
static void adopt_note_table(struct adopt *a, struct db_conn *c, const char *sql,
                             const char *end, bool alters)
{
    if (!alters && !a->counters &&
        !sql_contains(sql, (size_t)(end - sql), "autoincrement"))
        return;
    if (sql_take(&sql, end, "if")) {
        (void)sql_take(&sql, end, "not");
        (void)sql_take(&sql, end, "exists");
    }
    adopt_note_touched(a, c, &sql, end, false);
    if (sql_take(&sql, end, "rename") && sql_take(&sql, end, "to"))
        adopt_note_touched(a, c, &sql, end, false);
}

/* The name of a virtual table of the text may come to mean an older table, whose shadow tables stay
 * protected: after a rollback to before that schema version, or after a rename to that name. */
static void adopt_disown(struct adopt *a, int64_t version, const struct db_token *name)
{
    for (struct adopted **at = &a->made, *t; (t = *at);) {
        adopt_count_noted(a, t->name);
        if (t->version <= version && !(name && adopt_token_equals(name, t->name))) {
            at = &t->next;
            continue;
        }
        *at = t->next;
        t->next = NULL;
        adopt_free_all(t);
    }
}

/* After a statement that has succeeded. */
static void adopt_follow_names(struct adopt *a, struct db_conn *c, const char *sql,
                               const char *end)
{
    static const char ask[] = "PRAGMA main.schema_version";
    struct db_token name;

    (void)sql_first(&sql, (size_t)(end - sql));
    if (!a->made->version) {
        a->made->version = dbconn_int(c, ask);
    } else if (sql_take(&sql, end, "rollback")) {
        adopt_disown(a, dbconn_int(c, ask), NULL);
    } else if (sql_take(&sql, end, "alter") && sql_take(&sql, end, "table") &&
               sql_token(&sql, end, &name) &&
               (!sql_take(&sql, end, ".") || sql_token(&sql, end, &name)) &&
               sql_take(&sql, end, "rename") && sql_take(&sql, end, "to") &&
               sql_token(&sql, end, &name)) {
        adopt_disown(a, INT64_MAX, &name);
    }
}

void adopt_ran(struct adopt *a, struct db_conn *c, const char *sql, const char *end,
               bool ok)
{
    enum db_word word = sql_first_word(sql, (size_t)(end - sql));
    struct db_token first;
    bool deletes, table;

    a->creates |= word == WORD_CREATE;
    a->deletes |= word == WORD_DELETE;
    if (!ok) return;
    if (a->made) adopt_follow_names(a, c, sql, end);
    switch (word) {
    case WORD_INSERT:
    case WORD_REPLACE:
    case WORD_UPDATE:
    case WORD_DELETE:
    case WORD_WITH:
        if (!adopt_is_write(&sql, end, &deletes)) return;
        a->deletes |= deletes;
        if (a->resets && !deletes) { /* it may still tell some */
            const char *at = sql;
            a->resets =
                !(sql_token(&at, end, &first) && adopt_names_counters(at, end, &first));
        }
        adopt_note_touched(a, c, &sql, end, true);
        return;
    default:
        (void)sql_first(&sql, (size_t)(end - sql));
        if (!sql_token(&sql, end, &first)) return;
        table = sql_take(&sql, end, "table");
        a->brings |= word == WORD_CREATE && (table || sql_take(&sql, end, "virtual"));
        if (table) adopt_note_table(a, c, sql, end, sql_token_is(&first, "alter"));
    }
}

int adopt_close(struct adopt *a, struct db_conn *c)
{
    /* One that brings no table means all counters.  So does one that tells none, if it deletes
     * rows, or says it otherwise than dumps do. */
    return a->brings && (a->tells || !(a->deletes || a->resets))
               ? adopt_give_counters(a, c)
               : SQLITE_OK;
}

static bool adopt_is_virtual(const char *sql, const char *end)
{
    struct db_token t;

    return sql_token(&sql, end, &t) && sql_token_is(&t, "create") &&
           sql_token(&sql, end, &t) && sql_token_is(&t, "virtual");
}

/* It may say the encoding when a transaction is open, where we cannot change it. */
void adopt_begin(struct adopt *a, const char *sql, const char *end)
{
    a->announces = adopt_announces_encoding(sql, end, &a->encoding);
}

bool adopt_wants(const struct adopt *a, const char *sql, const char *end)
{
    struct db_token value;

    return a->open || a->filled || a->marks || a->due || a->announces ||
           (a->drops && adopt_tells_counters(sql, end)) ||
           adopt_is_command(sql_behind_space(sql, end), end) ||
           adopt_is_pragma(sql, end, "writable_schema", &value) ||
           adopt_is_pragma(sql, end, "encoding", &value) ||
           adopt_is_sequence(sql, end, &value) || adopt_is_virtual(sql, end);
}

enum adopt_result adopt_next(struct adopt *a, struct db_conn *c, const char **sql,
                             const char *end, char text[ADOPT_TEXT], int *rc)
{
    const char *at = sql_behind_space(*sql, end), *p = at;
    enum adopt_result result = ADOPT_NOTHING;
    struct db_virtual_text made;
    struct db_token first, name;

    *rc = SQLITE_OK;
    *text = '\0';
    if (!a->end) a->end = &a->first;
    if (a->announces) {
        a->announces = false;
        result = adopt_set_encoding(a, c, &a->encoding, text, rc);
        return result == ADOPT_REFUSED ? result
                                       : ADOPT_DONE; /* *sql is still to be run */
    }
    if (a->due) /* all else was seen to before it was put off */
        return adopt_do_due(a, c, sql, end, text, rc);
    if ((a->first || a->marks) && adopt_follow(a, c, at, end, text, rc) == ADOPT_REFUSED)
        return ADOPT_REFUSED;
    if (a->drops && adopt_tells_counters(at, end)) {
        result = adopt_take_counters(a, c, text, rc);
        return result == ADOPT_DONE ? ADOPT_NOTHING : result; /* now it may run */
    }
    if (adopt_is_command(at, end)) {
        const char *line = memchr(at, '\n', (size_t)(end - at));
        *sql = line ? line + 1 : end;
        /* It says the encoding when a transaction is open, where we cannot change it. */
        if (adopt_announces_encoding(*sql, end, &name))
            result = adopt_set_encoding(a, c, &name, text, rc);
        return result == ADOPT_REFUSED ? result : ADOPT_DONE;
    }
    if (adopt_is_pragma(at, end, "writable_schema", &name)) {
        a->open = adopt_says_on(&name);
        if (!a->open) adopt_foresee_rebuilds(a, c, at, end);
        result = a->open ? ADOPT_DONE : adopt_make_owed(a, c, text, rc);
    } else if (adopt_is_pragma(at, end, "encoding", &name)) {
        result = adopt_set_encoding(a, c, &name, text, rc);
    } else if (adopt_is_sequence(at, end, &name)) {
        result = adopt_make_own_table(c, &name, text, rc);
        const char *next = adopt_behind(at, end);
        bool all = adopt_means_all(name.at + name.len, end);
        if (result == ADOPT_DONE && !all) return ADOPT_NOTHING; /* now it may run */
        a->tells |= adopt_tells_counters(next, end);
        a->resets |= !a->open && sqlite3_get_autocommit(c->sqlite);
        if (result == ADOPT_DONE) result = adopt_take_counters(a, c, text, rc);
    } else if (adopt_is_shown(c, at, end, &made)) {
        result = adopt_note_shown(a, at, end, &made, rc);
    } else if ((a->open || a->filled) && sql_token(&p, end, &first)) {
        p = at;
        if (sql_token_is(&first, "commit") || sql_token_is(&first, "end")) {
            result = adopt_make_owed(a, c, text, rc);
            if (result == ADOPT_DONE)
                result = adopt_look_at_filled(a, c, false, text, rc);
            if (result == ADOPT_DONE) return ADOPT_NOTHING; /* now it may run */
        } else if (!a->open) {
            return ADOPT_NOTHING;
        } else if (adopt_is_row_deleted(c, at, end, &name)) {
            result = adopt_drop_virtual(c, &name, text, rc);
        } else if (sql_token_is(&first, "create") &&
                   adopt_named(&p, end, create_words, &name)) {
            if (adopt_is_whole_table(at, end))
                result = adopt_make_own_table(c, &name, text, rc);
        } else if (sql_token_is(&first, "insert") &&
                   adopt_named(&p, end, insert_words, &name)) {
            if (!adopt_is_schema(&name))
                result = adopt_pass_row(a, &name, at, end, text, rc);
            else if (adopt_is_whole_row(at, end))
                result = adopt_note_virtual(a, c, p, adopt_behind(p, end), text, rc);
            else
                result = adopt_refuse(text, "%s", ONLY_VIRTUAL);
        }
    }
    if (result == ADOPT_DONE) *sql = adopt_behind(at, end);
    return result;
}

enum adopt_result adopt_end(struct adopt *a, struct db_conn *c, char text[ADOPT_TEXT],
                            int *rc)
{
    enum adopt_result result;

    *rc = SQLITE_OK;
    *text = '\0';
    result = adopt_make_owed(a, c, text, rc);
    return result == ADOPT_DONE ? adopt_look_at_filled(a, c, true, text, rc) : result;
}
