/* SPDX-License-Identifier: MIT */
/*
 * script: lines become whole statements, which are run.
 *
 * A statement ends with ';', and what ends so is never cut at a line break.  Only text in which
 * no ';' comes before the input, the paste or a command ends it is taken line by line, and only
 * if every line is a statement; otherwise it is one.  Reads are answered as soon as no more input
 * waits.  A write that is typed may look complete and go on all the same: see unterminated.h.
 *
 * A command, too, ends such a statement, but only if no more of it comes behind: to the sqlite3
 * shell "DELETE FROM t / .headers on / WHERE id = 1;" is one statement, which is wrong.  Who says
 * "quit" to a pipe need not write more, unless half of the statement could do harm.
 *
 * Statements within a transaction are gathered (transaction.h), unless a person has begun it
 * (live.h).  When one fails, what follows it on the same line is not run, and nothing of a
 * transaction is done that has lost statements so.
 */
#ifndef CLI_SHELL_SCRIPT_H
#define CLI_SHELL_SCRIPT_H

#include <stdbool.h>
#include <stddef.h>
#include <stdio.h>

#include "cli/shell/pasted.h"
#include "cli/text/past.h"
#include "cli/text/sqltext.h"
#include "cli/text/transaction.h"
#include "core/base/buf.h"

struct session;

struct script {
    struct session *session; /* borrowed */
    bool typed;              /* by a person, on a terminal, who sees each answer */
    bool by_hand;            /* the same, where the answers may go elsewhere: | tee */
    bool prompts;            /* print one in front of what a line does */
    struct buf pending;      /* the lines that are not run yet */
    struct sqltext state;
    struct buf held; /* lines behind them that may end the statement, or belong to it */
    unsigned held_from; /* the number of the first */
    bool incomplete;    /* the server said so: more must come */
    bool waits;         /* what is pending was typed, and waits for its ';' */
    unsigned from;      /* the number of its first line */
    bool told;          /* that a write which was typed waits for its ';' */
    bool lacks_rows;    /* it is a dump that says so, and that was told */
    bool behind_error;  /* in the line of the statement at hand */
    char *last_query;   /* owned; typed without ';', so the next line may extend it */
    bool sent_at_enter; /* the previous line was a write without ';' */
    bool semicolons;    /* the user types optional ones, so Enter ends no write */
    struct pasted pasted;

    /* What was written on Windows has CR LF for every line break, also for those in
     * values, and means LF, as the sqlite3 shell reads it. */
    enum { SCRIPT_UNKNOWN, SCRIPT_WINDOWS, SCRIPT_UNIX } breaks; /* of its lines so far */

    bool together; /* all statements go in one request */
    bool ends;     /* the transaction that is implied in it or in one that it reads */
    bool looked;   /* ahead: it is known what its statements need */
    bool looks;    /* runs nothing, and finds out about together */
    bool emptied;  /* the counters, outside a transaction, by what it looked at */
    struct transaction looked_at; /* or, of one that is typed, what was left out */
    struct past behind;           /* what it looked at before that */
    unsigned lines;               /* taken so far */
    bool over;                    /* it said .quit */
};

void script_init(struct script *sc, struct session *s);
void script_fini(struct script *sc);

/* Take the next line, with or without its newline: a command, or SQL, of which is run what
 * it completes. */
void script_line(struct script *sc, const char *line, size_t len);

/* Take all lines of a file, unless the script ends before. */
void script_read(struct script *sc, FILE *f);

/* Is a statement under way? */
bool script_is_pending(const struct script *sc);

/* Nobody is typing on: run what is there if it is complete. */
void script_pause(struct script *sc);

/* No more lines: run what is there, but no write that was typed without its ';'. */
void script_end(struct script *sc);

/* The script is over: run what is there, and all that was gathered for one request.  If it
 * ends within a transaction of its own, it was cut off, and nothing is done. */
void script_finish(struct script *sc);

void script_drop(struct script *sc);

/* Read ahead, if the file can go back: must its statements stay together? */
void script_look(struct script *sc, FILE *f);

#endif
