/* SPDX-License-Identifier: MIT */
/*
 * keys: what a script says of foreign keys.
 *
 * On a connection the PRAGMA is sent, and waits in wish only while earlier writes are buffered.
 * Only a run of the shell that consists of nothing but settings can turn them on for the cluster.
 *
 * rqlite has one setting for all clients. It receives each PRAGMA, and ON after a script that
 * turned enforced keys off for its own statements.
 */
#ifndef CLI_SHELL_KEYS_H
#define CLI_SHELL_KEYS_H

#include <stdbool.h>

struct session;

enum keys_wish { KEYS_AS_THEY_ARE, KEYS_OFF, KEYS_ON };

/* Of the running script and those that read it; all zero before. */
struct keys {
    enum keys_wish wish;
    unsigned said; /* how often */
    bool said_off, wrote;
    bool went_on;  /* anything came behind the last PRAGMA */
    bool did_work; /* there was a command, or a statement other than a setting */
    bool did_more; /* there was another statement */
};

/* The script says so, outside its own transactions.  True: the server is to hear it now. */
bool keys_take(struct session *s, bool on);

/* Send a PRAGMA that was waiting. Returns false after reporting a failure. */
bool keys_flush(struct session *s);

/* Any other statement of a script is about to be run or gathered.  False: it can't have the keys
 * as the script wants them, which was reported and has stopped that. */
bool keys_grant(struct session *s, const char *sql);

/* The outermost script is over, in whatever way. */
void keys_end(struct session *s);

#endif
