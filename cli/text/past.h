/* SPDX-License-Identifier: MIT */
/*
 * past: what a script did in requests that are over, as far as a later statement could ask
 * for it.  Pure.
 *
 * For the sqlite3 shell a script is one session: what is TEMP or attached lasts until its end,
 * and changes() knows of the statement before.  A node ends all that with the request.  A
 * statement that counts on it would mean something else there, so it must not be run.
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
    bool knows_tables;     /* those that were there before the script, too */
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

/* Does it just detach what t has attached?  That can't be done within t, so it counts as gone. */
bool past_detaches(struct past *p, const struct transaction *t, const char *sql);

/* What it makes may ask later, or be no answer to who asks. */
void past_learn(struct past *p, const char *sql);

/* Forget what it has learned: others may change that. */
void past_unlearn(struct past *p);

/* Take over what another has learned. */
void past_share(struct past *p, const struct past *from);

/* Of the next statement in t, or behind it: does it ask for what was done before t, also by what it
 * uses?  COUNTS, NUMBERS or FREE. */
enum transaction_ties past_asks(const struct past *p, const struct transaction *t,
                                const char *sql);

/* Of the next statement in t, or behind it: what does it need that is over?  TEMPORARY, COUNTS,
 * NUMBERS or FREE. */
enum transaction_ties past_ties(const struct past *p, const struct transaction *t,
                                const char *sql);

#endif
