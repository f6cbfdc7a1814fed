/* SPDX-License-Identifier: MIT */
/*
 * complete: which words belong where in a line.  What a command takes is read from its syntax
 * in the table of commands.
 */
#ifndef CLI_SHELL_COMPLETE_H
#define CLI_SHELL_COMPLETE_H

#include "cli/terminal/choice.h"

/* Offer what the last word of line may become; names is a struct names. */
void complete_line(struct choice *c, const char *line, void *names);

#endif
