/* SPDX-License-Identifier: MIT */
/*
 * exports: rows that go to a file or a program are there before the next write is sent.  Pure.
 *
 * Rows come when their request is over.  That they can't be written, or not as they are, would
 * be known when a DELETE behind them is done, too.  So what the shell has gathered by itself is
 * cut into parts between the two, at a place where a file would commit; or nothing of it is run.
 * What stands between one BEGIN and its COMMIT stays together.
 */
#ifndef CLI_TEXT_EXPORTS_H
#define CLI_TEXT_EXPORTS_H

#include <stdbool.h>
#include <stddef.h>

#include "cli/text/past.h"
#include "cli/text/transaction.h"

/* Where rows go. */
enum exports_to {
    EXPORTS_NOWHERE, /* to a person, or to /dev/null */
    EXPORTS_STREAM, /* to standard output: only those of tables count, not SELECT 'done' */
    EXPORTS_FILE
};

struct exports {
    struct transaction whole; /* taken over if there are parts */
    unsigned char *roles;     /* owned; of each statement */
    size_t next;              /* where the next part begins */
    const char **set;         /* owned, not the names: the PRAGMAs that are on there */
    size_t n_set;
};

/* With the name of the PRAGMA, twice. */
#define EXPORTS_LEFT_SET                                                                 \
    "a script that sets what its statements mean can't show rows of them, and PRAGMA "   \
    "%s would hold for everybody: put PRAGMA %s=OFF; at the end"

/* Find the parts of t, whose first rows go to one place and all others to another; known has
 * learned of the tables.  If there are several, t is left empty.  ERR_INVALID: a write can't be
 * kept apart.  shares_settings: PRAGMAs apply to the cluster.  The caller ends *x in any case. */
MUST_USE enum err exports_plan(struct exports *x, struct transaction *t,
                               const struct past *known, enum exports_to first,
                               enum exports_to others, bool shares_settings,
                               struct why *why);

/* The statement that begins the next part; NULL: there is none. */
const char *exports_next(const struct exports *x);

/* Put that part, if any, into t, which is empty; over has the parts before it. */
MUST_USE enum err exports_take(struct exports *x, struct transaction *t,
                               struct past *over, struct why *why);

void exports_fini(struct exports *x);

/* May it change what is in the database? */
bool exports_is_write(const char *sql);

#endif
