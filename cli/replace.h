/* SPDX-License-Identifier: MIT */
/*
 * replace: a file that appears whole or not at all: written under another name in the
 * same directory, then renamed.  What is no regular file (a terminal, a pipe) is written
 * directly, as is standard output while it is empty.  Any other file that is open for writing is refused.
 */
#ifndef CLI_REPLACE_H
#define CLI_REPLACE_H

#include <stdbool.h>
#include <stdio.h>

#include "core/base/err.h"

struct replace {
    FILE *file;    /* owned; write here */
    char *target;  /* owned; symbolic links followed */
    char *scratch; /* owned; NULL = file is the target */
    bool is_stdout;
};

/* Is it the name of a file, and not what other programs take for standard output, an option
 * or a command?  ERR_INVALID: it is not. */
MUST_USE enum err replace_check(const char *path, struct why *why);

/* Is it the file that standard output goes to? */
bool replace_is_stdout(const char *path);
/* Has another program a lock on that file, as SQLite has on a database in use? */
bool replace_is_locked(const char *path);

/* On ERR_OK end it with replace_commit() or replace_abort(). */
MUST_USE enum err replace_open(struct replace *r, const char *path, struct why *why);

/* Make it durable and give it its name.  On failure the old file is as it was. */
MUST_USE enum err replace_commit(struct replace *r, struct why *why);
void replace_abort(struct replace *r);

#endif
