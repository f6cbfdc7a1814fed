/* SPDX-License-Identifier: MIT */
/*
 * renew: indexes of a database that a node with another version of SQLite, or with other
 * extensions, has had are made anew if they are wrong.
 *
 * A node that is upgraded has the database of its own snapshot, or gets one of a node that
 * is not.  There only what an expression gave can be wrong.  It is made anew on the write
 * connection, beside the log: no row changes, so the effect hash stays what it is, and
 * nodes can be upgraded in any order.  But what an entry may do is counted in pages, too,
 * and an index that is made anew has others.  So one that is still right stays as it is.
 *
 * Extensions change with all nodes stopped, and no write behind their snapshots
 * (settings.c).  What they may order otherwise is made anew in the same way, before the
 * first write that they are there for.
 *
 * DB_RULES_EXACT_FUNCTIONS changes the values of some functions. An older entry must find the
 * indexes that it found then, so all nodes rebuild them at the entry where the version changes.
 */
#include <stdio.h>
#include <string.h>

#include "core/base/logger.h"
#include "core/db/engine/indexes.h"
#include "core/db/engine/internal.h"
#include "core/db/sql/corrections.h"
#include "core/db/sql/message.h"

/* Also true of other words that contain these names, which only costs a check. */
static bool renew_names_corrected(const char *sql, size_t len)
{
    static const char *const names[] = {"instr", "trim", "unhex", "json_patch",
                                        "jsonb_patch"};

    for (size_t i = 0; i < sizeof names / sizeof *names; i++)
        if (sql_contains(sql, len, names[i])) return true;
    return false;
}

/* The same for a table and its indexes, or for all if table is NULL. True after an error. */
static bool renew_table_names_corrected(struct db *d, const char *table)
{
    static const char texts[] =
        "SELECT sql FROM main.sqlite_schema WHERE rootpage AND sql NOT NULL"
        " AND (?1 IS NULL OR tbl_name = ?1 COLLATE NOCASE)";
    sqlite3_stmt *s = NULL;
    bool was = d->w->internal;

    d->w->internal = true;
    int rc = sqlite3_prepare_v2(d->w->sqlite, texts, -1, &s, NULL);
    if (rc == SQLITE_OK) rc = sqlite3_bind_text(s, 1, table, -1, SQLITE_STATIC);
    while (rc == SQLITE_OK && (rc = sqlite3_step(s)) == SQLITE_ROW) {
        const char *sql = (const char *)sqlite3_column_text(s, 0);

        if (sql && !renew_names_corrected(sql, strlen(sql))) rc = SQLITE_OK;
    }
    sqlite3_finalize(s);
    d->w->internal = was;
    return rc != SQLITE_DONE;
}

/* Of a database that is in use: there is nobody who could be told no. */
static int renew(struct db *d, struct index *i)
{
    int rc = indexes_make_anew(d->w->sqlite, i);

    if (!indexes_fail_by_values(rc)) return rc;
    if ((rc & 0xff) == SQLITE_CONSTRAINT) {
        logger_error(d->logger, "db",
                     "index %.200s is wrong, and queries may miss rows, until rows that "
                     "are equal in it are changed: %.200s",
                     i->name, sqlite3_errmsg(d->w->sqlite));
        pthread_mutex_lock(&d->wrong.lock);
        size_t at = strlen(d->wrong.names);
        snprintf(d->wrong.names + at, sizeof d->wrong.names - at, "%s%.100s",
                 at ? ", " : "", i->name);
        pthread_mutex_unlock(&d->wrong.lock);
    }
    i->state = STAYS;
    return SQLITE_OK;
}

static void renew_set_wrong(struct db *d, const char *names)
{
    pthread_mutex_lock(&d->wrong.lock);
    snprintf(d->wrong.names, sizeof d->wrong.names, "%s", names);
    pthread_mutex_unlock(&d->wrong.lock);
}

static bool renew_has_other_extensions(const struct db *d)
{
    return d->indexes_with != d->extensions_id && d->indexes_with != DB_EXTENSIONS_UNTOLD;
}

/* Is it named there?  Names that had no room may be any. */
static bool renew_is_among(const char *names, const struct index *i)
{
    char name[101];

    snprintf(name, sizeof name, "%s", i->name);
    return strlen(names) + 1 == DB_WRONG_MAX || strstr(names, name);
}

/* "row 3 missing from index i", or that the rows themselves are in another order. */
static bool renew_is_about(const char *said, const struct index *i)
{
    size_t len = strlen(said), name = strlen(i->name);

    if (i->finds && message_is(said, MESSAGE_KEY_ORDER)) return true;
    return len > name && said[len - name - 1] == ' ' &&
           strcmp(said + len - name, i->name) == 0;
}

/* Which indexes of a table does SQLite not find all rows in?  If it cannot tell, or has too
 * much to say, all may be wrong. */
static void renew_check_fit(sqlite3 *sqlite, struct index *of, size_t n)
{
    enum { SAID_MOST = 100 };
    char *sql = sqlite3_mprintf("PRAGMA main.integrity_check(\"%w\")", of->table);
    sqlite3_stmt *s = NULL;
    int said = 0, rc = sql ? sqlite3_prepare_v2(sqlite, sql, -1, &s, NULL) : SQLITE_NOMEM;

    for (size_t i = 0; i < n; i++) of[i].state = FITS;
    while (rc == SQLITE_OK && (rc = sqlite3_step(s)) == SQLITE_ROW) {
        const char *text = (const char *)sqlite3_column_text(s, 0);

        for (size_t i = 0; i < n && text; i++)
            if (renew_is_about(text, &of[i])) of[i].state = MAY_NOT_FIT;
        said++;
        rc = SQLITE_OK;
    }
    sqlite3_finalize(s);
    sqlite3_free(sql);
    for (size_t i = 0; i < n && (rc != SQLITE_DONE || said >= SAID_MOST); i++)
        of[i].state = MAY_NOT_FIT;
}

/* Those that an expression decides, or other extensions may have, if they are wrong; or, of
 * them, what was wrong before; NULL: all. for_version: with the other version of the corrected
 * functions, and only in tables that name one. */
static int renew_list(struct db *d, struct indexes *in, const char *wrong,
                      bool for_version)
{
    bool was = d->w->internal, ordered = wrong || renew_has_other_extensions(d);
    bool exact = for_version ? !d->indexes_exact : d->indexes_exact;
    uint32_t version = corrections_version(d->w->sqlite);

    db_conn_set_version(d->w, DB_RULES_EXACT_FUNCTIONS - (exact ? 0 : 1));
    db_growth_lift(d);
    d->w->internal = true;
    int rc = indexes_read(d->w->sqlite, in);
    for (size_t i = 0, n; i < in->n && rc == SQLITE_OK; i += n) {
        struct index *of = &in->all[i];
        bool any = false;

        for (n = 0; i + n < in->n && strcmp(of[n].table, of->table) == 0; n++)
            any |= of[n].computed || (of[n].ordered && ordered);
        if (any && for_version) any = renew_table_names_corrected(d, of->table);
        if (any && !wrong) renew_check_fit(d->w->sqlite, of, n);
        for (size_t k = 0; k < n && rc == SQLITE_OK; k++) {
            bool may = any && (of[k].computed || (of[k].ordered && ordered));

            /* SQLite's check does not see a partial index's extra rows. In a rollback they
             * must stay, because an older release that joins would keep them. */
            if (for_version && may && of[k].partial && of[k].state == FITS) {
                if (exact)
                    of[k].state = MAY_NOT_FIT;
                else
                    logger_warn(d->logger, "db",
                                "partial index %.200s may keep deleted rows under the "
                                "older state machine version; run REINDEX on it",
                                of[k].name);
            }
            may = may &&
                  (wrong ? renew_is_among(wrong, &of[k]) : of[k].state == MAY_NOT_FIT);
            of[k].state = may ? MAY_NOT_FIT : FITS;
            if (may) rc = renew(d, &of[k]);
        }
    }
    d->w->internal = was;
    db_conn_set_version(d->w, version);
    return rc;
}

/* If none is wrong, the next start need not look. */
static void renew_note_renewed(struct db *d)
{
    if (d->wrong.names[0] != '\0') return;
    d->indexes_by = (uint32_t)sqlite3_libversion_number();
    if (renew_has_other_extensions(d)) d->indexes_with = d->extensions_id;
}

enum err db_renew_wrong(struct db *d, struct why *why)
{
    char wrong[DB_WRONG_MAX];
    struct indexes in = {0};
    enum err e;

    if (d->wrong.names[0] == '\0') return ERR_OK; /* only this thread writes there */
    e = db_commit(d, why); /* a failure may take back all that is open */
    if (e) return e;
    memcpy(wrong, d->wrong.names, sizeof wrong);
    renew_set_wrong(d, "");
    if (renew_list(d, &in, wrong, false) != SQLITE_OK) renew_set_wrong(d, wrong);
    renew_note_renewed(d);
    indexes_fini(&in);
    return ERR_OK;
}

void db_renew_indexes(struct db *d)
{
    sqlite3 *sqlite = d->w->sqlite;
    struct indexes in = {0};

    renew_set_wrong(d, "");
    db_note_whole(d);
    d->names_corrected = renew_table_names_corrected(d, NULL);
    if (d->indexes_by == (uint32_t)sqlite3_libversion_number() &&
        !renew_has_other_extensions(d))
        return;
    int rc = renew_list(d, &in, NULL, false);
    if (rc == SQLITE_OK) {
        renew_note_renewed(d);
        indexes_report(&in, MAY_NOT_FIT, "depend on SQLite's version, or on extensions",
                       d->logger);
    } else {
        logger_warn(d->logger, "db",
                    "indexes of another version of SQLite, or of other extensions, may "
                    "be wrong until the next start: %s",
                    sqlite3_errmsg(sqlite));
    }
    indexes_fini(&in);
    db_note_whole(d);
}

enum err db_renew_untold(struct db *d, struct why *why)
{
    if (d->indexes_with != DB_EXTENSIONS_UNTOLD) return ERR_OK;
    enum err e = db_commit(d, why); /* a failure may take back all that is open */
    if (e) return e;
    d->indexes_with = 0;
    db_renew_indexes(d);
    return ERR_OK;
}

void db_renew_note_ddl(struct db *d, const char *sql, size_t len)
{
    if (!d->names_corrected) d->names_corrected = renew_names_corrected(sql, len);
}

bool db_renew_is_pending(const struct db *d)
{
    return d->names_corrected && !d->indexes_exact;
}

enum err db_renew_for_version(struct db *d, uint32_t rules, struct why *why)
{
    bool exact = rules >= DB_RULES_EXACT_FUNCTIONS;

    if (exact == d->indexes_exact) return ERR_OK;
    if (!d->names_corrected) {
        d->indexes_exact = exact;
        return ERR_OK;
    }
    struct indexes in = {0};
    enum err e = db_commit(d, why);

    if (e) return e;
    db_scan_begin(d);
    int rc = renew_list(d, &in, NULL, true);
    db_scan_end(d);
    d->indexes_exact = exact; /* only now, because readers follow it */
    if (rc == SQLITE_OK)
        indexes_report(&in, MAY_NOT_FIT, "depend on the state machine version",
                       d->logger);
    indexes_fini(&in);
    e = db_whose_fault(d, rc);
    if (e) return why_set(why, e, "rebuild indexes: %s", sqlite3_errstr(rc));
    if (rc != SQLITE_OK)
        logger_error(
            d->logger, "db",
            "cannot check the indexes that use instr() or trim(), so queries may "
            "miss rows; run REINDEX: %s",
            sqlite3_errstr(rc));
    /* The next start then checks and reports them again. */
    if (rc != SQLITE_OK || d->wrong.names[0] != '\0') d->indexes_by = 0;
    return db_commit(d, why);
}
