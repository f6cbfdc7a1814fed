/* SPDX-License-Identifier: MIT */
/*
 * script: splits lines of input into statements and commands, and runs them.
 *
 * A statement ends with ';'. Text without one runs line by line only if every line is a
 * statement, and otherwise as one. A typed write may look complete and still continue: see
 * unterminated.h.
 *
 * A command also ends a statement that lacks its ';', but only if the statement does not continue
 * after it. To sqlite3, "DELETE FROM t / .headers on / WHERE id = 1;" is one invalid statement.
 *
 * After an error, the rest of its line is skipped. No statement of a transaction runs if its
 * BEGIN was skipped.
 */
#ifndef CLI_SHELL_SCRIPT_H
#define CLI_SHELL_SCRIPT_H

#include "cli/shell/session.h"

struct script {
    struct session *session; /* borrowed */
    bool typed;              /* at a terminal that also shows the results */
    bool by_hand;            /* at a terminal, wherever the results go */
    bool prompts;            /* print a prompt before the output of each line */
    bool is_pipe;            /* its writer may be waiting for output */
    unsigned lines;          /* read so far */
    bool over;               /* after .quit */
    bool warned_of_rows;     /* that a dump has left out */

    /* As in sqlite3, CR LF means LF in a script from Windows, also inside values. */
    enum { SCRIPT_UNKNOWN, SCRIPT_WINDOWS, SCRIPT_UNIX } breaks;

    struct buf pending; /* lines of a statement that has not ended */
    struct sqltext state;
    unsigned from;   /* the number of its first line */
    bool incomplete; /* the server needs more of it */
    bool waits;      /* it was typed, and waits for its ';' */

    struct buf held; /* later lines that either end it or belong to it, each with a NUL */
    unsigned held_from;

    /* Typed input. */
    char *last_query;    /* owned; it had no ';', so the next line may extend it */
    bool sent_at_enter;  /* the previous line was a write without ';' */
    bool semicolons;     /* the user types optional ones, so Enter ends no write */
    bool explained_wait; /* the user has been told that a write waits for its ';' */
    struct transaction
        skipped; /* what the skipped statements of a paste would leave open */
};

void script_init(struct script *sc, struct session *s);
void script_fini(struct script *sc);

/* Take the next line, with or without its newline, and run what it completes. */
void script_line(struct script *sc, const char *line, size_t len);

/* Take all lines of a file, unless the script ends before. */
void script_read(struct script *sc, FILE *f);

/* Has a statement begun and not ended? */
bool script_is_pending(const struct script *sc);

/* The input has paused: run the pending statement if it is complete. */
void script_pause(struct script *sc);

/* Run the pending statement, unless it is a typed write without its ';'. */
void script_end(struct script *sc);

/* Discard the pending statement. */
void script_drop(struct script *sc);

/* script_end(), and send the batch unless an outer script continues it. If the script has been
 * stopped, discard both. */
void script_finish(struct script *sc);

/* Run a file as a script inside the current one. This is session->run_script. */
void script_run_file(struct session *s, FILE *f);

#endif
