/* SPDX-License-Identifier: MIT */
#include "core/script/digits.h"

#include <stdlib.h>
#include <string.h>

#include "core/base/logger.h"
#include "core/base/sip.h"
#include "core/sql/own_tables.h"
#include "core/sql/text.h"

enum { THEN = 15 }; /* digits */

static _Thread_local uint64_t digits_read; /* a hash of what digits_differ() has seen */

/* A view or a computed column may have put a number into a text.  Then it has more than 15
 * digits. */
static bool digits_are_many(const unsigned char *text)
{
    int n = 0;
    bool point = false;

    for (; text && *text; text++) {
        if (*text >= '0' && *text <= '9') {
            if (++n > THEN && point) return true;
        } else if (*text == '.' || *text == ',') {
            point = true;
        } else {
            n = 0;
            point = false;
        }
    }
    return false;
}

/* 1: the row has a number that was written otherwise, or may have. */
static uint64_t digits_differ(sqlite3_stmt *s)
{
    for (int i = 0; i < sqlite3_column_count(s); i++) {
        char then[40];

        if (sqlite3_column_type(s, i) != SQLITE_FLOAT) {
            const unsigned char *text = sqlite3_column_text(s, i);

            if (digits_are_many(text)) return 1;
            if (text)
                digits_read =
                    sip_hash(digits_read, text, (size_t)sqlite3_column_bytes(s, i));
            continue;
        }
        sqlite3_snprintf(sizeof then, then, "%!.15g", sqlite3_column_double(s, i));
        const char *now = (const char *)sqlite3_column_text(s, i);
        if (now && strcmp(now, then) != 0) return 1;
    }
    return 0;
}

/* rank: FTS5 is to look at texts that it does not keep, too. */
static int digits_command(const struct digits_host *host, const char *table,
                          const char *command, bool rank)
{
    bool any;

    return host->run(host->arg,
                     sqlite3_mprintf("INSERT INTO main.\"%w\"(\"%w\"%s) VALUES(%Q%s)",
                                     table, table, rank ? ",rank" : "", command,
                                     rank ? ",1" : ""),
                     digits_differ, &any);
}

/* Have numbers written with so many digits.  Returns how many they had. */
static int digits_set(const struct digits_host *host, int digits)
{
    int before = digits;

#ifdef SQLITE_DBCONFIG_FP_DIGITS
    sqlite3_db_config(host->sqlite, SQLITE_DBCONFIG_FP_DIGITS, 0, &before);
    sqlite3_db_config(host->sqlite, SQLITE_DBCONFIG_FP_DIGITS, digits, NULL);
#else
    (void)host;
#endif
    return before;
}

static int digits_check_as_then(const struct digits_host *host, const char *table,
                                bool fts5)
{
    int now = digits_set(host, THEN);
    int rc = digits_command(host, table, "integrity-check", fts5);

    digits_set(host, now);
    return rc;
}

/* *any: the texts may have been others.  What is not kept by the index may be computed in any
 * way, so it is read as it was, too. */
static int digits_look(const struct digits_host *host, const char *table, bool keeps,
                       bool *any)
{
    static const char all[] = "SELECT * FROM main.\"%w\"";
    uint64_t as_now;
    int now, rc;

    digits_read = 0;
    rc = host->run(host->arg, sqlite3_mprintf(all, table), digits_differ, any);
    if (rc != SQLITE_OK || *any || keeps) return rc;
    as_now = digits_read;
    digits_read = 0;
    now = digits_set(host, THEN);
    rc = host->run(host->arg, sqlite3_mprintf(all, table), digits_differ, any);
    digits_set(host, now);
    *any |= digits_read != as_now;
    return rc;
}

/* Its tokenizer, its texts or what they need are not here, or it is damaged otherwise. */
static bool digits_is_unreadable(int rc)
{
    return (rc & 0xff) == SQLITE_ERROR || rc == SQLITE_CORRUPT_VTAB ||
           rc == SQLITE_AUTH || rc == SQLITE_TOOBIG;
}

int digits_mend(const struct digits_host *host, uint32_t rules, const char *table,
                const char *made, enum digits_found *found)
{
    struct db_virtual_text v;
    bool any = false;

    *found = DIGITS_FIT;
    if (!sql_virtual(rules, made, strlen(made), &v))
        return v.len == 0 ? SQLITE_OK : SQLITE_NOMEM;
    bool fts5 = sqlite3_stricmp(v.module, "fts5") == 0;
    bool fts = fts5 || sqlite3_stricmp(v.module, "fts4") == 0 ||
               sqlite3_stricmp(v.module, "fts3") == 0;
    bool keeps = own_keeps(rules, v.module, made, "_content") == OWN_YES &&
                 !sql_contains(made, strlen(made), "contentless_unindexed");

    free(v.name);
    free(v.module);
    if (!fts) return SQLITE_OK;
    int rc = digits_look(host, table, keeps, &any);
    if (rc != SQLITE_OK || !any) return digits_is_unreadable(rc) ? SQLITE_OK : rc;
    rc = digits_command(host, table, "integrity-check", fts5);
    if (rc == SQLITE_OK) return rc;
    *found = DIGITS_IN_DOUBT;
    if (rc == SQLITE_CORRUPT_VTAB)
        rc = keeps ? SQLITE_OK : digits_check_as_then(host, table, fts5);
    if (rc != SQLITE_OK) return digits_is_unreadable(rc) ? SQLITE_OK : rc;
    rc = digits_command(host, table, "rebuild", false);
    if (rc == SQLITE_OK) *found = DIGITS_MENDED;
    return rc;
}

void digits_report(enum digits_found found, const char *table, struct logger *logger)
{
    if (found == DIGITS_MENDED)
        logger_info(logger, "load",
                    "made the search index %.100s anew: it has real numbers, whose "
                    "digits depend on SQLite's version",
                    table);
    if (found == DIGITS_IN_DOUBT)
        logger_warn(logger, "load",
                    "the search index %.100s stays as it is, since it may not be meant "
                    "to have all of its texts. If an older SQLite has put real numbers "
                    "into it, it is wrong here: fill it anew, or 'rebuild' it",
                    table);
}
