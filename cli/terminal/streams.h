/* SPDX-License-Identifier: MIT */
/*
 * streams: standard input and output, where they are no terminal.
 *
 * Whoever shares a pipe may set O_NONBLOCK on it, at any time: an event loop does, and so does
 * ssh.  To stdio a pipe that is full or empty for the moment has failed then, and what it was
 * about to write is lost.  These wait.
 */
#ifndef CLI_TERMINAL_STREAMS_H
#define CLI_TERMINAL_STREAMS_H

#include <stdbool.h>

#include "core/base/err.h"

/* Make stdin, or the file that is to be it unless its name is "", and stdout wait.  Before
 * anything else is opened, which could take the number of one that was closed. */
MUST_USE enum err streams_open(const char *file, struct why *why);

/* Is there more to read on standard input, or its end, or does that come in this time? */
bool streams_has_more(int wait_ms);

#endif
