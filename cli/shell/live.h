/* SPDX-License-Identifier: MIT */
/*
 * live: a transaction that a person has begun, and that the server holds open.  Each statement
 * runs at once.  Those of scripts are gathered instead (transaction.h), as are all where the
 * server can't do this.
 *
 *            BEGIN          no answer to COMMIT
 *     NONE --------> OPEN ----------------------> DOUBTFUL, which COMMIT asks about again
 *      ^  <--------   |
 *      |  COMMIT,     | lost, a conflict, an error that nobody saw in time
 *      |  ROLLBACK    v
 *      +----------- FAILED
 *         ROLLBACK
 *
 * A BEGIN that fails leads to FAILED at once, which a right one leaves, too.
 *
 * Whatever became of it, no statement that was meant for it runs outside it.
 */
#ifndef CLI_SHELL_LIVE_H
#define CLI_SHELL_LIVE_H

#include <stdbool.h>

#include "cli/client/tx.h"
#include "cli/text/transaction.h"

struct session;

enum live_state { LIVE_NONE, LIVE_OPEN, LIVE_FAILED, LIVE_DOUBTFUL };

struct live { /* begins with zeros */
    enum live_state state;
    bool unbegun; /* FAILED, as its BEGIN has */
    struct tx tx;
    struct transaction shape; /* its savepoints: which RELEASE commits? */
};

/* Something has failed, and what follows was written without knowing that. */
void live_doom(struct live *l);

/* What stands before the '>' of the prompt. */
const char *live_sign(const struct live *l);

/* Open one by this BEGIN or SAVEPOINT.  It stays LIVE_NONE where the server holds none, and
 * nothing was run then.  False: it has failed, which was reported. */
bool live_begin(struct session *s, const char *sql);

/* What was to begin one has failed: say so, and run nothing of what was meant for it. */
void live_fail_to_begin(struct session *s);

/* Another BEGIN has come: forget one that has failed. */
void live_forget_unbegun(struct session *s);

/* Run the session's gathered transaction one statement at a time, so that it commits only
 * after all its rows have been written out. False: it failed, which was reported. */
bool live_run_gathered(struct session *s);

/* The person leaves: roll back, and say so. */
void live_end(struct session *s);

#endif
