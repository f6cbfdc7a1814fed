/* SPDX-License-Identifier: MIT */
/*
 * pasted: the PRAGMAs that a paste, or one line, has set for everybody.
 *
 * Who pastes OFF, some statements, and ON means these statements.  If the paste ends between the
 * two, what it has set must not stay for all others.
 */
#ifndef CLI_SHELL_PASTED_H
#define CLI_SHELL_PASTED_H

#include <stddef.h>

#include "cli/text/pragma.h"

struct session;

/* Begins with zeros, for each paste. */
struct pasted {
    struct pasted_switch {
        struct pragma before; /* the paste */
        bool turned;          /* it may be otherwise now */
    } all[PRAGMA_SWITCHES];
    size_t n;
};

/* That statement is about to be run, or gathered for a transaction. */
void pasted_note(struct pasted *p, struct session *s, const char *sql);

/* That one is left out.  If it would have set something back, that is done, and said. */
void pasted_leave_out(struct pasted *p, struct session *s, const char *sql);

/* Its last line has been run.  What stays set is said once more, as a long one has hidden that. */
void pasted_end(const struct pasted *p);

/* The rest of the paste is dropped unseen: all is set back, and that is said. */
void pasted_cancel(struct pasted *p, struct session *s);

#endif
