/* SPDX-License-Identifier: MIT */
#include "core/db/import/proof.h"

#include <float.h>
#include <math.h>
#include <stdlib.h>
#include <string.h>

#include "core/base/sip.h"
#include "core/db/sql/own_tables.h"
#include "core/db/sql/text.h"

/* Old dumps have only 15 digits of a real number.  Those of an R*Tree are floats, which often
 * lie just between two such, so that it matters who has rounded them. */
static double proof_unround(double x)
{
    double near = fabs(x) <= FLT_MAX ? (double)(float)x : x;

    return fabs(near - x) <= fabs(x) * 1e-14 ? near : x;
}

static uint64_t proof_hash_row(sqlite3_stmt *s)
{
    uint64_t hash = 0;

    for (int i = 0; i < sqlite3_column_count(s); i++) {
        char number[40];

        if (sqlite3_column_type(s, i) == SQLITE_FLOAT) {
            sqlite3_snprintf(sizeof number, number, "%.15g",
                             proof_unround(sqlite3_column_double(s, i)));
            hash = sip_hash(hash, number, strlen(number));
            continue;
        }
        const void *value = sqlite3_column_text(s, i);
        hash = sip_hash(hash + !value, value ? value : "",
                        (size_t)sqlite3_column_bytes(s, i));
    }
    return hash;
}

/* weighs: the bytes of the rows take steps, too. */
static int proof_step(struct db_conn *c, sqlite3_stmt *s, bool weighs,
                      uint64_t (*of_row)(sqlite3_stmt *s), uint64_t *sum,
                      const uint64_t *enough)
{
    enum { BYTES_PER_STEP = 16 };
    int rc = SQLITE_OK;

    weight_begin(c->weight, c->steps);
    steps_run(c->steps, s, UINT64_MAX);
    while (!(enough && *sum == *enough) && (rc = sqlite3_step(s)) == SQLITE_ROW) {
        uint64_t bytes = 0;

        *sum += of_row(s);
        if (!weighs) continue;
        for (int i = 0; i < sqlite3_column_count(s); i++)
            bytes += (uint64_t)sqlite3_column_bytes(s, i) + BYTES_PER_STEP;
        if (steps_add(c->steps, bytes / BYTES_PER_STEP)) continue;
        rc = SQLITE_INTERRUPT;
        break;
    }
    steps_ran(c->steps);
    weight_end();
    return rc == SQLITE_DONE || rc == SQLITE_ROW ? SQLITE_OK : rc;
}

/* Run sql, which is freed, within the limits of any statement.  What of_row makes of its rows is
 * added to *sum, until that is *enough (may be NULL). */
static int proof_run_until(struct db_conn *c, char *sql,
                           uint64_t (*of_row)(sqlite3_stmt *s), uint64_t *sum,
                           const uint64_t *enough)
{
    sqlite3_stmt *s = NULL;

    if (!sql) return weight_lacks(SQLITE_NOMEM);
    struct db_counted were = counters_note(c);
    sqlite3_int64 rowid = sqlite3_last_insert_rowid(c->sqlite);

    weight_begin_plan(c->weight);
    int rc = sqlite3_prepare_v2(c->sqlite, sql, -1, &s, NULL);
    weight_end();
    c->steps->used += c->weight->plan_steps;
    if (rc == SQLITE_OK) rc = proof_step(c, s, true, of_row, sum, enough);
    sqlite3_finalize(s);
    sqlite3_free(sql);
    counters_back(c, were);
    sqlite3_set_last_insert_rowid(c->sqlite, rowid);
    return rc;
}

static int proof_run(struct db_conn *c, char *sql, uint64_t *sum)
{
    return proof_run_until(c, sql, proof_hash_row, sum, NULL);
}

static enum proof_kind proof_kind_of(const char *module, const char *made)
{
    if (own_keeps(module, made, "_node") == OWN_YES) return PROOF_TREE;
    if (digits_keeps_texts(module, made)) return PROOF_TEXTS;
    if (sqlite3_stricmp(module, "fts5") == 0) return PROOF_FTS5_INDEX;
    return sqlite3_stricmp(module, "fts4") == 0 ? PROOF_FTS4_INDEX : PROOF_OTHER;
}

/* SQLITE_ROW: *s has the text that has made that virtual table.  It is to be finalized. */
static int proof_find_made(struct db_conn *c, const char *table, sqlite3_stmt **s)
{
    static const char find[] = "SELECT sql FROM main.sqlite_schema WHERE type='table' AND"
                               " rootpage=0 AND name=?1 COLLATE NOCASE AND sql NOT NULL";

    schema_pay_for_look(c);
    int rc = sqlite3_prepare_v2(c->sqlite, find, -1, s, NULL);
    if (rc == SQLITE_OK) rc = sqlite3_bind_text(*s, 1, table, -1, SQLITE_STATIC);
    return rc == SQLITE_OK ? sqlite3_step(*s) : rc;
}

int proof_find_kind(struct db_conn *c, const char *table, enum proof_kind *kind)
{
    sqlite3_stmt *s = NULL;
    int rc = proof_find_made(c, table, &s);

    *kind = PROOF_OTHER;
    if (rc == SQLITE_ROW) {
        const char *made = (const char *)sqlite3_column_text(s, 0);
        struct db_virtual_text v;
        bool read = made && sql_virtual(made, strlen(made), &v);

        rc = read || (made && v.len == 0) ? SQLITE_OK : weight_lacks(SQLITE_NOMEM);
        if (read) {
            *kind = proof_kind_of(v.module, made);
            free(v.name);
            free(v.module);
        }
    }
    sqlite3_finalize(s);
    return rc == SQLITE_DONE ? SQLITE_OK : rc;
}

int proof_add_values(struct db_conn *c, const char *sql, const char *end, uint64_t *sum)
{
    return proof_run(c, sqlite3_mprintf("%.*s", (int)(end - sql), sql), sum);
}

int proof_sum_rows(struct db_conn *c, const char *table, bool numbers, uint64_t *sum)
{
    *sum = 0;
    return proof_run(
        c,
        sqlite3_mprintf("SELECT %s* FROM main.\"%w\"", numbers ? "_rowid_," : "", table),
        sum);
}

int proof_find_rows(struct db_conn *c, const char *table, uint64_t sum, bool *are)
{
    uint64_t there = 0;
    int rc = proof_run_until(c, sqlite3_mprintf("SELECT * FROM main.\"%w\"", table),
                             proof_hash_row, &there, &sum);

    *are = rc == SQLITE_OK && there == sum;
    return rc;
}

/* The values that a row of f_content or f_rowid has of its user, in columns that begin with that
 * letter; without any, its number.  Full-text search numbers the rows of a dump anew. */
static uint64_t proof_hash_own(sqlite3_stmt *s, char letter)
{
    uint64_t hash = 0;

    for (int i = 1; i < sqlite3_column_count(s); i++) {
        const char *name = sqlite3_column_name(s, i);

        if (!name || *name != letter) continue;
        const void *value = sqlite3_column_text(s, i);
        size_t len = (size_t)sqlite3_column_bytes(s, i);
        hash = sip_hash(hash, value ? value : "", len) | 1;
    }
    return hash ? hash : sip_hash((uint64_t)sqlite3_column_int64(s, 0), "", 0);
}

static uint64_t proof_hash_content(sqlite3_stmt *s)
{
    return proof_hash_own(s, 'c');
}

static uint64_t proof_hash_rowid(sqlite3_stmt *s)
{
    return proof_hash_own(s, 'a');
}

static uint64_t proof_hash_config(sqlite3_stmt *s)
{
    return proof_hash_own(s, 'v');
}

static uint64_t proof_count(sqlite3_stmt *s)
{
    (void)s;
    return 1;
}

bool proof_is_index(const char *table)
{
    const char *kind = strrchr(table, '_');

    return sqlite3_stricmp(kind, "_segdir") == 0 || sqlite3_stricmp(kind, "_data") == 0 ||
           sqlite3_stricmp(kind, "_node") == 0;
}

int proof_sum_behind(struct db_conn *c, const char *table, uint64_t *sum)
{
    const char *kind = strrchr(table, '_');
    uint64_t (*of_row)(sqlite3_stmt *s) =
        sqlite3_stricmp(kind, "_content") == 0 ? proof_hash_content
        : sqlite3_stricmp(kind, "_rowid") == 0 ? proof_hash_rowid
        : sqlite3_stricmp(kind, "_config") == 0
            ? proof_hash_config /* what its user has set */
            : proof_count;
    bool was = c->internal;
    sqlite3_stmt *s = NULL;

    *sum = 0;
    if (of_row == proof_count && !proof_is_index(table)) return SQLITE_OK;
    char *ask = sqlite3_mprintf("SELECT * FROM main.\"%w\"%s", table,
                                of_row == proof_hash_config ? " WHERE k<>'version'"
                                : of_row == proof_count     ? " LIMIT 1"
                                                            : "");
    int rc = ask ? SQLITE_OK : SQLITE_NOMEM;

    schema_pay_for_look(c);
    c->internal = true;
    if (ask && own_is_ordinary(c->sqlite, table))
        rc = sqlite3_prepare_v2(c->sqlite, ask, -1, &s, NULL);
    if (s)
        rc = proof_step(c, s, false, of_row, sum, NULL);
    else if (rc == SQLITE_NOMEM)
        (void)weight_lacks(rc);
    sqlite3_finalize(s);
    c->internal = was;
    sqlite3_free(ask);
    return rc;
}

/* Only another virtual table tells them, which is made for so long. */
int proof_sum_words(struct db_conn *c, const char *table, enum proof_kind kind,
                    uint64_t *sum)
{
#define WORDS "main.\"words of an index, for a moment\""
    bool fts5 = kind == PROOF_FTS5_INDEX;
    uint64_t sizes = 0;
    int rc = dbconn_exec(c, "SAVEPOINT proof");

    *sum = 0;
    if (rc != SQLITE_OK) return rc;
    char *make =
        sqlite3_mprintf("CREATE VIRTUAL TABLE " WORDS " USING %s(\"%w\"%s)",
                        fts5 ? "fts5vocab" : "fts4aux", table, fts5 ? ",instance" : "");
    rc = make ? dbconn_exec(c, make) : weight_lacks(SQLITE_NOMEM);
    sqlite3_free(make);
    if (rc == SQLITE_OK) rc = proof_run(c, sqlite3_mprintf("SELECT * FROM " WORDS), sum);
    int undone = dbconn_exec(c, "ROLLBACK TO proof; RELEASE proof");
    schema_pay(c, 1);
    schema_changed(c->schema);
    if (rc == SQLITE_OK) rc = undone;
    if (rc != SQLITE_OK || fts5 || !*sum) return rc;
    /* FTS4 tells the numbers of the rows only there, if it has that table. */
    rc = proof_run(c, sqlite3_mprintf("SELECT docid FROM main.\"%w_docsize\"", table),
                   &sizes);
    *sum += sizes;
    return rc == SQLITE_ERROR ? SQLITE_OK : rc;
}

static int proof_check_tree(struct db_conn *c, const char *table)
{
    bool was = c->internal;
    uint64_t said = 0;

    c->internal = true;
    int rc = proof_run(c, sqlite3_mprintf("PRAGMA main.integrity_check(\"%w\")", table),
                       &said);
    c->internal = was;
    return rc == SQLITE_OK && said != sip_hash(0, "ok", 2) ? SQLITE_CORRUPT_VTAB : rc;
}

int proof_check(struct db_conn *c, const char *table, enum proof_kind kind, bool current)
{
    bool with_texts = kind == PROOF_FTS5_INDEX && current;
    uint64_t unused = 0;
    int rc = SQLITE_OK;

    if (kind == PROOF_TREE) return proof_check_tree(c, table);
    if (kind == PROOF_OTHER) return rc;
    if (kind != PROOF_FTS4_INDEX || current)
        rc = proof_run(c,
                       sqlite3_mprintf("INSERT INTO main.\"%w\"(\"%w\"%s) "
                                       "VALUES('integrity-check'%s)",
                                       table, table, with_texts ? ",rank" : "",
                                       with_texts ? ",1" : ""),
                       &unused);
    /* FTS4 checks no index but by its texts.  At least it has to be readable. */
    if (kind == PROOF_FTS4_INDEX && (!current || rc == SQLITE_ERROR))
        rc = proof_sum_words(c, table, kind, &unused);
    /* Its tokenizer or its texts are not here, and the dump is not to be lost for that. */
    return rc == SQLITE_ERROR ? SQLITE_OK : rc;
}

static int proof_run_for_digits(void *c, char *sql, uint64_t (*wanted)(sqlite3_stmt *s),
                                bool *any)
{
    const uint64_t one = 1;
    uint64_t n = 0;
    int rc = proof_run_until(c, sql, wanted, &n, &one);

    *any = n > 0;
    return rc;
}

static int proof_exec_for_digits(void *arg, const char *sql)
{
    struct db_conn *c = arg;
    int rc = dbconn_exec(c, sql);

    schema_pay(c, 1);
    schema_changed(c->schema);
    return rc;
}

int proof_mend_digits(struct db_conn *c, const char *table, enum digits_found *found)
{
    const struct digits_host host = {c->sqlite, c, proof_run_for_digits,
                                     proof_exec_for_digits, NULL};
    sqlite3_stmt *s = NULL;
    int rc = proof_find_made(c, table, &s);
    char *made =
        rc == SQLITE_ROW ? sqlite3_mprintf("%s", sqlite3_column_text(s, 0)) : NULL;

    sqlite3_finalize(s);
    *found = DIGITS_FIT;
    if (rc != SQLITE_ROW) return rc == SQLITE_DONE ? SQLITE_OK : rc;
    rc = made ? digits_mend(&host, table, made, found) : SQLITE_NOMEM;
    if (!made) return weight_lacks(rc);
    sqlite3_free(made);
    /* The savepoint has the virtual table write what it still has in memory. */
    return *found == DIGITS_MENDED ? dbconn_exec(c, "SAVEPOINT proof;RELEASE proof") : rc;
}
