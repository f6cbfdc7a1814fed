/* SPDX-License-Identifier: MIT */
/*
 * Program: the server for one SQLite, from its command line to its exit status.
 *
 * The file rqlited holds several: this tree's, and a frozen one for each earlier SQLite. main()
 * chooses among them [sqlite]. A frozen program was compiled with its own copy of this
 * header, so struct program_caller may only grow at its end.
 *
 * Thread: the main thread, once in a process.
 */
#ifndef CORE_SERVER_PROGRAM_H
#define CORE_SERVER_PROGRAM_H

struct program_caller {
    const char *version, *commit; /* of the release */
};

/* The caller's texts must outlive the process. Returns the exit status. */
int program_main(int argc, char **argv, const struct program_caller *caller);

#endif
