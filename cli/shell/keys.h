/* SPDX-License-Identifier: MIT */
/*
 * keys: what a script says of foreign keys.
 *
 * On a connection the PRAGMA is sent, and waits in wish only while earlier writes are buffered.
 * With connection settings (settings.h) each request carries the script's wish. Only a run of the
 * shell that consists of nothing but settings changes the cluster's.  Without them:
 *
 * To a file PRAGMA foreign_keys is the script's own, but a cluster has one setting for all.  OFF
 * can be said with each request; ON can only be said for everybody.  So the script's wish is
 * noted, and fulfilled before the next statement that it makes a difference to.
 *
 * A script that says only ON means everybody, as does one whose only word on keys is an OFF at
 * its end, and one that says nothing else.  Any other leaves them as it found them.
 *
 * A server that can't let keys be for one request hears each PRAGMA, and ON behind a dump.
 */
#ifndef CLI_SHELL_KEYS_H
#define CLI_SHELL_KEYS_H

#include <stdbool.h>

struct session;

enum keys_wish { KEYS_AS_THEY_ARE, KEYS_OFF, KEYS_ON };

/* Of the running script and those that read it; all zero before. */
struct keys {
    enum keys_wish wish;
    enum keys_wish granted; /* so go the requests, and what is gathered for one */
    unsigned said;          /* how often */
    bool said_off, wrote;
    bool switched; /* they were off for everybody, and are on for the script's sake */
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

/* Another database was put in the place, which brings its own setting. */
void keys_doubt(struct session *s);

/* The outermost script is over, in whatever way. */
void keys_end(struct session *s);

#endif
