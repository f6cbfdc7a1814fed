/* SPDX-License-Identifier: MIT */
/*
 * Step list: the packed steps of an interactive transaction.
 *
 * The entry's statements are templates: SQL and parameter names, without values. A step is
 *
 *     mask     one byte: which fields differ from the previous step's, or at first from 0
 *     fields   the difference of each, in the order of enum step_field
 *     digest   8 bytes
 *     key      with HOW_NEW_KEY, 16 bytes: the random key of this step and the following ones
 *     rowids   the difference of each from the previous rowid
 *     values   for each parameter of the template, an enum db_type in one byte; then an
 *              integer, the 8 bytes of a real, or a length and so many bytes
 *
 * Numbers are zigzag varints. Steps are decoded one at a time, so applying an entry takes
 * little more memory than its bytes. Pure; any thread.
 */
#ifndef CORE_DB_ENGINE_STEP_LIST_H
#define CORE_DB_ENGINE_STEP_LIST_H

#include "core/base/buf.h"
#include "core/db/sql/stmt.h"
#include "core/db/sql/told.h"

enum step_field {
    STEP_TEMPLATE,
    STEP_HOW,
    STEP_TIME,
    STEP_SEED_STRIDE, /* from the previous seed */
    STEP_USED,
    STEP_TABLES,
    STEP_GUARDED,
    STEP_ROWIDS, /* their count */
    STEP_FIELDS
};

struct step_previous {
    uint64_t fields[STEP_FIELDS], seed, rowid;
    struct keystream_key random_key;
};

struct step_list { /* all zeros: empty */
    struct buf bytes;
    size_t n;
    struct step_previous previous;
};

/* Append a step with the values of in. Errors are left in list->bytes. */
void step_list_add(struct step_list *list, size_t template_index,
                   const struct db_stmt *in, const struct db_step *step);

/* Reads the steps of an entry. Set the first two members, and zero the rest. */
struct step_cursor {
    const struct db_told *told;
    const struct db_stmt *stmts;

    struct db_stmt stmt; /* valid until the next call, as is step */
    struct db_step step;
    size_t n_read;
    enum err error; /* ERR_CORRUPT or ERR_NOMEM */

    size_t offset;
    struct step_previous previous;
    struct buf scratch;
};

/* False at the end, or after an error. */
bool step_list_next(struct step_cursor *c);
void step_list_close(struct step_cursor *c);

/* How many steps reuse the statement of an earlier one. told may be NULL. */
static inline size_t step_list_repeats(const struct db_told *told)
{
    return told ? told->n_repeats : 0;
}

#endif
