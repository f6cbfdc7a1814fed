/* SPDX-License-Identifier: MIT */
/* The shell's main loop: reads a terminal, a pipe or the arguments, and runs them as a script. */
#ifndef CLI_SHELL_LOOP_H
#define CLI_SHELL_LOOP_H

#include "cli/shell/session.h"

enum session_end {
    SESSION_ENDED,
    SESSION_FAILED, /* something in a script did */
    SESSION_INTERRUPTED
};

/* Read and carry out commands until the end of input or of patience. */
MUST_USE enum err session_run(struct session *s, enum session_end *how, struct why *why);

/* Carry out each of the texts, as if it were a script. */
enum session_end session_run_words(struct session *s, char *const *texts, size_t n);

#endif
