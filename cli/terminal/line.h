/* SPDX-License-Identifier: MIT */
/*
 * line: what is typed on a terminal, one line at a time.  The only file that knows libedit.
 */
#ifndef CLI_TERMINAL_LINE_H
#define CLI_TERMINAL_LINE_H

#include <stdbool.h>
#include <stddef.h>

#include "cli/terminal/choice.h"
#include "core/base/err.h"

struct line; /* opaque */

enum line_event {
    LINE_READ,      /* a line */
    LINE_CANCELLED, /* Ctrl-C: what was typed is dropped */
    LINE_END
};

/* What Tab completes. */
struct line_words {
    void (*offer)(struct choice *c, const char *before_cursor, void *arg);
    void *arg;
};

MUST_USE enum err line_open(struct line **out, const struct line_words *words,
                            struct why *why);

/* Write the history and put the terminal back.  NULL is allowed. */
void line_close(struct line *l);

/* Is a person typing?  Only then there are lines to open. */
bool line_is_terminal(void);

/* Has somebody pasted more than the line read last? */
bool line_has_more(const struct line *l);

/* Was the line read last pasted behind the one before, or typed before that was done? */
bool line_is_pasted(const struct line *l);

/* Did a paste end within the line read last, so that a person has entered it? */
bool line_was_entered(const struct line *l);

/* Forget what is left of a paste, as the terminal does at Ctrl-C. */
void line_drop_paste(struct line *l);

/* Print the prompt and read.  On LINE_READ *out is the line without its newline, valid
 * until the next call. */
enum line_event line_next(struct line *l, const char *prompt, const char **out);

/* Ask on the terminal; whatever does not begin with a y is no. */
bool line_confirm(const char *question);

/* Ask for a password on the terminal, without echo.  False if there is none or Ctrl-C was
 * pressed. */
bool line_password(const char *prompt, char *out, size_t size);

#endif
