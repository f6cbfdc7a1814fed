/* SPDX-License-Identifier: MIT */
/*
 * digits: a full-text index has the words of a real number as text.  That had 15 digits in
 * older versions of SQLite, and has 17 now.  So an index that comes from one does not fit its
 * texts here: a write does not find the words that it is to remove.
 *
 * Such an index is made anew, where nothing else changes by that.  One that keeps its texts has
 * them all.  One that has them elsewhere may be meant to cover only some.  So it has to fit them
 * exactly when numbers are written as they were.  SQLite cannot write all so any more: then it is
 * made anew on trial, and that stays if no word has changed but those of the numbers.
 *
 * Owner: whoever has the connection.  An int is SQLite's code.
 */
#ifndef CORE_SCRIPT_DIGITS_H
#define CORE_SCRIPT_DIGITS_H

#include <sqlite3.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct logger;

/* STRAY: it has a row that the table with its texts has not. */
enum digits_found { DIGITS_FIT, DIGITS_MENDED, DIGITS_IN_DOUBT, DIGITS_STRAY };

struct digits_schema {
    bool is_known, may_hide_numbers;
};

struct digits_host {
    sqlite3 *sqlite;
    void *arg;
    /* Run sql, which is freed and may be NULL, within the host's limits, until a row is
     * wanted: then *any. */
    int (*run)(void *arg, char *sql, uint64_t (*wanted)(sqlite3_stmt *s), bool *any);
    int (*exec)(void *arg, const char *sql); /* savepoints, and what changes the schema */
    /* Where digits_mend() remembers its look at the schema. NULL if the schema may change. */
    struct digits_schema *schema;
};

/* Does the virtual table that was made so, by that module, keep all of its texts? */
bool digits_keeps_texts(const char *module, const char *made);

/* Of the virtual table that was made so.  One that is no full-text index, or cannot be read
 * here, stays as it is. */
int digits_mend(const struct digits_host *host, const char *table, const char *made,
                enum digits_found *found);
/* What stays in doubt is also added to warning (may be NULL), a text of size bytes. */
void digits_report(enum digits_found found, const char *table, struct logger *logger,
                   char *warning, size_t size);

#endif
