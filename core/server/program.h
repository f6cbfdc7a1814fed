/* SPDX-License-Identifier: MIT */
/*
 * Program: the server for one SQLite, from its command line to its exit status.
 *
 * The file rqlited holds several: this tree's, and a frozen one for each earlier SQLite. main()
 * calls them from the newest to the oldest, until one accepts the data [sqlite]. A frozen program
 * was compiled with its own copy of this header, so the values below never change, and struct
 * program_caller only grows at its end.
 *
 * Thread: the main thread.
 */
#ifndef CORE_SERVER_PROGRAM_H
#define CORE_SERVER_PROGRAM_H

#include <stdbool.h>
#include <stddef.h>

struct program_caller {
    const char *version, *commit;        /* of the release */
    const char *predecessor, *successor; /* the adjacent programs' SQLites; NULL = none */
    /* A schema_opener (core/node/startup/options.h), if there is a successor. */
    bool (*successor_opens)(const void *schema, size_t len, char *report, size_t size);
};

enum {
    PROGRAM_DECLINED = -1, /* call the predecessor; no thread was started */
    PROGRAM_SWITCHED =
        -2 /* the directory names another program: execute this file again */
};

/* The caller's texts must outlive the process. Returns the exit status, or one of the above. */
int program_main(int argc, char **argv, const struct program_caller *caller);

#endif
