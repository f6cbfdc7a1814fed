/* SPDX-License-Identifier: MIT */
/*
 * diff: the rows in which two databases differ, kept current while a replay changes one of them.
 *
 * After one pass over both, it compares only the rows that a commit has touched. Differing keys
 * are kept in a scratch file. A table that is missing on one side, or has other columns there,
 * counts only as its row of the schema.
 *
 * After a failure, every function does nothing, and diff_error() reports it. Thread: one.
 */
#ifndef CORE_DB_TAIL_DIFF_H
#define CORE_DB_TAIL_DIFF_H

#include "core/db/tail/grade.h"
#include "core/db/tail/tail.h"

struct buf;
struct sqlite3;

enum diff_side { DIFF_REPLAY, DIFF_FILE, DIFF_SIDES };

struct diff_counts {
    int64_t rows[GRADES]; /* equal rows are not counted */
    /* Of the last update. */
    bool has_write;
    bool has_witness; /* a row of the file has left GRADE_OTHER for the first time */
};

/* NULL when out of memory. o provides the extensions. diff_free() deletes the scratch file. */
struct diff *diff_new(const struct tail_options *o, const char *scratch);
void diff_free(struct diff *d); /* NULL is allowed */
/* ERR_CORRUPT if a database cannot be compared. Other errors are this machine's. */
MUST_USE enum err diff_error(const struct diff *d, struct why *why);

/* Replaces one side; NULL only closes it. Then call diff_begin(), which compares all rows unless
 * the recorded differences still hold. */
void diff_attach(struct diff *d, enum diff_side side, const char *path, bool is_rqlites);
void diff_begin(struct diff *d, bool is_current);

/* From the authorizer and the pre-update hook of the connection that writes. */
void diff_note_action(struct diff *d, int action, const char *a, const char *b);
void diff_note_row(struct diff *d, struct sqlite3 *db, int op, const char *table,
                   int64_t old_rowid, int64_t new_rowid);
/* Compares what was noted, once it is committed or rolled back. */
void diff_update(struct diff *d, bool read_clock, bool drew_random);
struct diff_counts diff_counts(const struct diff *d);

/* A mark says that a table may hold random values, and lasts until all rows are equal. NULL stands
 * for any table. */
void diff_mark_random(struct diff *d, const char *table);
bool diff_is_marked(const struct diff *d, const char *table);
/* False only if the column cannot get its value from a default that calls a function. */
bool diff_may_be_computed(const struct diff *d, const char *table, const char *column);

/* Is there a value that differs in both? */
bool diff_overlaps(struct diff *d, struct diff *other);

/* Appends tables, row counts and columns, of the volatile differences or of the others. Returns
 * whether one of those values belongs to a foreign key. */
bool diff_describe(struct diff *d, bool is_volatile, struct buf *out);

#endif
