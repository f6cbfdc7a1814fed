/* SPDX-License-Identifier: MIT */
/*
 * proof: what a virtual table holds, and whether it is sound, as its module tells.  A script
 * may replace what is behind one, or have rows for it passed over (adopt.c); by these it is
 * seen that nothing was lost.
 *
 * A sum is the same for the same rows in any order, and 0 for none.  All functions give
 * SQLite's code, and take their steps from the entry.
 *
 * Owner: whoever runs the text, on the write connection c.
 */
#ifndef CORE_SCRIPT_PROOF_H
#define CORE_SCRIPT_PROOF_H

#include "core/db/conn/conn.h"
#include "core/db/import/digits.h"

enum proof_kind {
    PROOF_OTHER, /* also: there is no such virtual table */
    PROOF_TREE,
    PROOF_TEXTS,      /* full-text search that keeps its texts */
    PROOF_FTS4_INDEX, /* and that has them elsewhere, or nowhere */
    PROOF_FTS5_INDEX
};
int proof_find_kind(struct db_conn *c, const char *table, enum proof_kind *kind);

/* Add the rows of VALUES(...), ... to *sum. */
int proof_add_values(struct db_conn *c, const char *sql, const char *end, uint64_t *sum);
/* numbers: those of the rows count, too. */
int proof_sum_rows(struct db_conn *c, const char *table, bool numbers, uint64_t *sum);
/* *are: the first rows of the table, or all, have that sum. */
int proof_find_rows(struct db_conn *c, const char *table, uint64_t sum, bool *are);
/* Of a table behind a virtual one: is it that of an index? */
bool proof_is_index(const char *table);
/* What such a table holds, as far as it is the same whether the module has written it or a
 * dump: all values where the rows are kept, and of an index that it has any.  0 also where
 * nothing can be said. */
int proof_sum_behind(struct db_conn *c, const char *table, uint64_t *sum);
/* The words of a full-text index, and where they stand. */
int proof_sum_words(struct db_conn *c, const char *table, enum proof_kind kind,
                    uint64_t *sum);
/* SQLITE_CORRUPT_VTAB: it is not sound.  current: an index has to agree with the texts of
 * another table, which is otherwise its user's business. */
int proof_check(struct db_conn *c, const char *table, enum proof_kind kind, bool current);
/* digits_mend() */
int proof_mend_digits(struct db_conn *c, const char *table, enum digits_found *found);

#endif
