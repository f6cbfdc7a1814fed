/* SPDX-License-Identifier: MIT */
/*
 * past: what a script did in requests that are over, as far as a later statement could ask
 * for it.  Pure.
 *
 * The shell reads a file ahead with this: if a statement depends on the counters or TEMP objects
 * of an earlier transaction, the whole file becomes one transaction [shell-scripts#transactions].
 */
#ifndef CLI_TEXT_PAST_H
#define CLI_TEXT_PAST_H

#include <stdbool.h>
#include <stddef.h>

#include "cli/text/temporary.h"
#include "cli/text/transaction.h"
#include "core/base/buf.h"

struct past {
    bool wrote, inserted;
    struct temporaries gone;
    struct buf askers; /* what asks for changes() and the like when it is used: past.c */
    struct buf users; /* the texts of views, triggers and tables that may set those off */
    struct buf numberless; /* where an INSERT may leave last_insert_rowid() as it was */
};

void past_init(struct past *p);
void past_fini(struct past *p);

/* These statements were carried out, and their request is over. */
void past_add(struct past *p, char *const *statements, size_t n);

/* Was anything temporary, and is gone? */
bool past_has_temporary(const struct past *p);

/* Do they make anything temporary, and leave it? */
bool past_outlives(char *const *statements, size_t n);

/* Does the statement just drop or detach what is gone?  Then that is forgotten. */
bool past_drops(struct past *p, const char *sql);

/* What it makes may ask later, or be no answer to who asks. */
void past_learn(struct past *p, const char *sql);

/* Of the next statement in t, or behind it: does it ask for what was done before t, also by what it
 * uses?  COUNTS, NUMBERS or FREE. */
enum transaction_ties past_asks(const struct past *p, const struct transaction *t,
                                const char *sql);

/* Of the next statement in t, or behind it: what does it need that is over?  TEMPORARY, COUNTS,
 * NUMBERS or FREE. */
enum transaction_ties past_ties(const struct past *p, const struct transaction *t,
                                const char *sql);

#endif
