/* SPDX-License-Identifier: MIT */
#include "core/db/import/digits.h"

#include <math.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "core/base/logger.h"
#include "core/base/sip.h"
#include "core/base/text.h"
#include "core/db/sql/own_tables.h"
#include "core/db/sql/text.h"
#include "core/db/sql/weight.h"

enum {
    THEN = 15, /* digits */
    WRITING =
        4 << 10 /* bytes, as weight_work() counts: as much work is it to write a number */
};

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
        (void)weight_work(WRITING);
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

    sqlite3_test_control(SQLITE_TESTCTRL_FP_DIGITS, host->sqlite, 0, &before);
    sqlite3_test_control(SQLITE_TESTCTRL_FP_DIGITS, host->sqlite, digits, NULL);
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

/* --- on trial ----------------------------------------------------------------------- */

#define FIGURES "0123456789"
#define WORDS   "main.\"words of an index, for a moment\""

/* With more runs of figures than that, too many others would be taken for one of them. */
enum { BITS = 1 << 27, RUNS_MOST = BITS / 32 };

struct words {
    uint64_t of_numbers; /* how many have nothing but runs */
    uint64_t others;     /* a sum of all else, and of where it stands */
};

static _Thread_local struct trial {
    uint8_t *runs; /* owned; a bit for each run of figures that a number has, or had */
    uint64_t n_runs, n_rows;
    struct words words;
} trial;

/* Beyond those that count, figures differ from one machine to the next. */
static size_t digits_bit_of(const char *run, size_t len)
{
    return (size_t)(sip_hash(0, run, len < THEN ? len : THEN) % BITS);
}

static bool digits_has_bit(size_t bit)
{
    return trial.runs[bit / 8] >> bit % 8 & 1;
}

static void digits_note_runs(const char *text)
{
    for (size_t len; *(text += strcspn(text, FIGURES)); text += len) {
        size_t bit = digits_bit_of(text, len = strspn(text, FIGURES));

        trial.n_runs += !digits_has_bit(bit);
        trial.runs[bit / 8] |= (uint8_t)(1 << bit % 8);
    }
}

/* As it is written now, and as it was: with a tie rounded either way, and by quote(). */
static void digits_note_number(const char *now)
{
    double x = strtod(now, NULL);
    char then[120];

    sqlite3_snprintf(sizeof then, then, "%!.15g %!.15g", nextafter(x, 0),
                     nextafter(x, INFINITY));
    digits_note_runs(now);
    digits_note_runs(then);
    snprintf(then, sizeof then, "%.20e", x);
    digits_note_runs(then);
}

/* The numbers of more than 15 digits in a text.  Some have a comma for their point. */
static void digits_note_text(const char *text)
{
    for (size_t whole; *(text += strcspn(text, FIGURES)); text += whole) {
        char now[48];

        whole = strspn(text, FIGURES);
        if (text[whole] != '.' && text[whole] != ',') continue;
        size_t part = strspn(text + whole + 1, FIGURES), len = whole + 1 + part;
        if (part == 0 || whole + part <= THEN) continue;
        if (text[len] == 'e' && (text[len + 1] == '+' || text[len + 1] == '-'))
            len += 2 + strspn(text + len + 2, FIGURES);
        if (len >= sizeof now) continue;
        if (!weight_work(4 * WRITING)) return; /* its statement is interrupted */
        memcpy(now, text, len);
        now[whole] = '.';
        now[len] = '\0';
        digits_note_number(now);
    }
}

static uint64_t digits_note_row(sqlite3_stmt *s)
{
    for (int i = 0; i < sqlite3_column_count(s); i++) {
        const char *text = (const char *)sqlite3_column_text(s, i);

        if (text) digits_note_text(text);
    }
    trial.n_rows++;
    return trial.n_runs > RUNS_MOST;
}

/* A word, how often it stands somewhere, and where.  Of the word that counts which is left
 * without the runs, and without the signs that follow them in numbers. */
static uint64_t digits_add_word(sqlite3_stmt *s)
{
    const char *word = (const char *)sqlite3_column_text(s, 0);
    uint64_t times = (uint64_t)sqlite3_column_int64(s, 1), hash = 0;
    bool rest = false;

    for (size_t len; word && *word; word += len) {
        len = strspn(word, FIGURES);
        if (len > 0 && digits_has_bit(digits_bit_of(word, len))) {
            len += strspn(word + len, ".,e+-");
            continue;
        }
        if (len == 0) len = strcspn(word, FIGURES);
        hash = sip_hash(hash, word, len);
        rest = true;
    }
    for (int i = 2; rest && i < sqlite3_column_count(s); i++) {
        const void *place = sqlite3_column_text(s, i);

        hash = sip_hash(hash, place ? place : "", (size_t)sqlite3_column_bytes(s, i));
    }
    if (rest)
        trial.words.others += times * hash;
    else
        trial.words.of_numbers += times;
    return 0;
}

static uint64_t digits_is_other_count(sqlite3_stmt *s)
{
    return (uint64_t)sqlite3_column_int64(s, 0) != trial.n_rows;
}

/* Only another virtual table tells them, which is made for so long. */
static int digits_sum_words(const struct digits_host *host, const char *table, bool fts5,
                            struct words *words)
{
    char *make =
        sqlite3_mprintf("CREATE VIRTUAL TABLE " WORDS " USING %s(\"%w\"%s)",
                        fts5 ? "fts5vocab" : "fts4aux", table, fts5 ? ",instance" : "");
    int rc = make ? host->exec(host->arg, "SAVEPOINT words") : SQLITE_NOMEM;
    bool begun = rc == SQLITE_OK, any;

    trial.words = (struct words){0};
    if (begun) rc = host->exec(host->arg, make);
    sqlite3_free(make);
    if (rc == SQLITE_OK)
        rc = host->run(host->arg,
                       sqlite3_mprintf("SELECT term, %s, col FROM " WORDS,
                                       fts5 ? "1, doc" : "occurrences"),
                       digits_add_word, &any);
    *words = trial.words;
    int undone = begun ? host->exec(host->arg, "ROLLBACK TO words; RELEASE words") : rc;
    return rc == SQLITE_OK ? undone : rc;
}

/* No word of a number may be added either: a column that has only those may have been left out.
 * There may be fewer, as an exponent was one. */
static int digits_try_rebuild(const struct digits_host *host, const char *table,
                              bool fts5, bool *stays)
{
    struct words before, after;
    int rc = digits_sum_words(host, table, fts5, &before);

    if (rc == SQLITE_OK) rc = host->exec(host->arg, "SAVEPOINT digits");
    if (rc != SQLITE_OK) return rc;
    rc = digits_command(host, table, "rebuild", false);
    if (rc == SQLITE_OK) rc = digits_sum_words(host, table, fts5, &after);
    *stays = rc == SQLITE_OK && after.others == before.others &&
             after.of_numbers <= before.of_numbers;
    int ended = host->exec(host->arg, *stays ? "RELEASE digits"
                                             : "ROLLBACK TO digits; RELEASE digits");
    return rc == SQLITE_OK || (digits_is_unreadable(rc) && ended != SQLITE_OK) ? ended
                                                                               : rc;
}

/* Not one that lacks rows, or does not tell how many it has: that might become far larger. */
static int digits_mend_on_trial(const struct digits_host *host, const char *table,
                                bool fts5, enum digits_found *found)
{
    bool hopeless = false, stays = false;

    trial = (struct trial){.runs = calloc(BITS / 8, 1)};
    if (!trial.runs) return weight_lacks(SQLITE_NOMEM);
    int rc = host->run(host->arg, sqlite3_mprintf("SELECT * FROM main.\"%w\"", table),
                       digits_note_row, &hopeless);
    if (rc == SQLITE_OK && !hopeless)
        rc = host->run(host->arg,
                       sqlite3_mprintf("SELECT count(*) FROM main.\"%w_docsize\"", table),
                       digits_is_other_count, &hopeless);
    if (rc == SQLITE_OK && !hopeless) rc = digits_try_rebuild(host, table, fts5, &stays);
    free(trial.runs);
    if (rc == SQLITE_OK && stays) *found = DIGITS_MENDED;
    return digits_is_unreadable(rc) ? SQLITE_OK : rc;
}

/* --- an index ----------------------------------------------------------------------- */

static uint64_t digits_any_row(sqlite3_stmt *s)
{
    (void)s;
    return 1;
}

/* No number was seen.  But JSON functions and quote() cannot be made to write as they did, and
 * what is made of their texts may hide it. */
static int digits_look_at_hidden(const struct digits_host *host, const char *table,
                                 bool fts5, enum digits_found *found)
{
    static const char hiding[] =
        "SELECT 1 FROM main.sqlite_schema WHERE type IN ('view', 'table')"
        " AND (instr(lower(sql), 'json') OR instr(lower(sql), 'quote'))"
        " AND lower(sql) GLOB '*[^a-z_]as[^a-z_]*'";
    struct digits_schema once = {0}, *schema = host->schema ? host->schema : &once;
    int rc = schema->is_known ? SQLITE_OK
                              : host->run(host->arg, sqlite3_mprintf(hiding),
                                          digits_any_row, &schema->may_hide_numbers);

    schema->is_known = rc == SQLITE_OK;
    if (rc == SQLITE_OK && schema->may_hide_numbers)
        rc = digits_command(host, table, "integrity-check", fts5);
    if (rc == SQLITE_CORRUPT_VTAB) *found = DIGITS_IN_DOUBT;
    return rc;
}

bool digits_keeps_texts(const char *module, const char *made)
{
    /* With content='' FTS5 may keep columns that are not indexed. */
    return own_keeps(module, made, "_content") == OWN_YES &&
           !(sqlite3_stricmp(module, "fts5") == 0 &&
             sql_contains(made, strlen(made), "contentless_unindexed"));
}

/* Of a full-text index that was made so. */
static int digits_mend_numbers(const struct digits_host *host, const char *table,
                               const char *made, bool fts5, bool keeps,
                               enum digits_found *found)
{
    bool any = false;
    int rc = digits_look(host, table, keeps, &any);

    if (rc == SQLITE_OK && !any && !keeps)
        rc = digits_look_at_hidden(host, table, fts5, found);
    if (rc != SQLITE_OK || !any) return digits_is_unreadable(rc) ? SQLITE_OK : rc;
    rc = digits_command(host, table, "integrity-check", fts5);
    if (rc == SQLITE_OK) return rc;
    *found = DIGITS_IN_DOUBT;
    if (rc == SQLITE_CORRUPT_VTAB)
        rc = keeps ? SQLITE_OK : digits_check_as_then(host, table, fts5);
    /* FTS4 tells the words of only one language. */
    if (rc == SQLITE_CORRUPT_VTAB && !sql_contains(made, strlen(made), "languageid"))
        return digits_mend_on_trial(host, table, fts5, found);
    if (rc != SQLITE_OK) return digits_is_unreadable(rc) ? SQLITE_OK : rc;
    rc = digits_command(host, table, "rebuild", false);
    if (rc == SQLITE_OK) *found = DIGITS_MENDED;
    return rc;
}

/* A dump without the numbers of rows gives them those from 1 on, so the first and the last tell. */
static int digits_look_for_stray(const struct digits_host *host, const char *table,
                                 enum digits_found *found)
{
    bool any;
    int rc = host->run(
        host->arg,
        sqlite3_mprintf(
            "SELECT 1 FROM (SELECT min(rowid) AS n FROM main.\"%w_docsize\""
            " UNION ALL SELECT max(rowid) FROM main.\"%w_docsize\") AS \"%w ends\""
            " WHERE n NOT NULL AND NOT EXISTS"
            " (SELECT 1 FROM main.\"%w\" WHERE rowid = \"%w ends\".n)",
            table, table, table, table, table),
        digits_any_row, &any);

    if (rc == SQLITE_OK && any) *found = DIGITS_STRAY;
    return digits_is_unreadable(rc) ? SQLITE_OK : rc;
}

int digits_mend(const struct digits_host *host, const char *table, const char *made,
                enum digits_found *found)
{
    struct db_virtual_text v;

    *found = DIGITS_FIT;
    if (!sql_virtual(made, strlen(made), &v))
        return v.len == 0 ? SQLITE_OK : SQLITE_NOMEM;
    bool fts5 = sqlite3_stricmp(v.module, "fts5") == 0;
    bool fts = fts5 || sqlite3_stricmp(v.module, "fts4") == 0 ||
               sqlite3_stricmp(v.module, "fts3") == 0;
    bool keeps = digits_keeps_texts(v.module, made);

    free(v.name);
    free(v.module);
    if (!fts) return SQLITE_OK;
    int rc = digits_mend_numbers(host, table, made, fts5, keeps, found);
    if (rc == SQLITE_OK && *found == DIGITS_FIT && !keeps)
        rc = digits_look_for_stray(host, table, found);
    return rc;
}

/* The name behind those words, which stand there only once for names that follow each other. */
static void digits_warn(char *warning, size_t size, const char *words, const char *table)
{
    char name[TEXT_BRIEF_MAX];

    if (!warning) return;
    size_t len = strlen(warning);
    const char *said = strstr(warning, words);
    bool more = said && !strstr(said, "; ");

    text_brief(name, table);
    sqlite3_snprintf((int)(size - len), warning + len, "%s%s%.100s",
                     more  ? ", "
                     : len ? "; "
                           : "",
                     more ? "" : words, name);
}

void digits_report(enum digits_found found, const char *table, struct logger *logger,
                   char *warning, size_t size)
{
    static const char doubt[] =
        "if an older SQLite has put real numbers into these search indexes, they are "
        "wrong here, and need to be filled anew or a 'rebuild': ";
    static const char stray[] =
        "these search indexes have rows that their tables lack (.dump numbers rows anew, "
        "unless with --preserve-rowids), and may find wrong ones until a 'rebuild': ";

    if (found == DIGITS_IN_DOUBT) digits_warn(warning, size, doubt, table);
    if (found == DIGITS_STRAY) {
        digits_warn(warning, size, stray, table);
        logger_warn(logger, "load", "%s%.100s", stray, table);
    }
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
