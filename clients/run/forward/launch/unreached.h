/* SPDX-License-Identifier: MIT */
/*
 * Finds the databases of a program that the loader cannot reach, such as a static one, and notes
 * them in outside_databases.h. Such a program reports nothing, so the launcher has to look.
 *
 * Single-threaded.
 */
#ifndef CLIENTS_RUN_FORWARD_LAUNCH_UNREACHED_H
#define CLIENTS_RUN_FORWARD_LAUNCH_UNREACHED_H

#include <stdint.h>

struct unreached {
    char **command;
    const char *path; /* of --db */
    int64_t started_ns;
    uint64_t started_ms, next_ms, written_bytes;
    int entries_left; /* of the search */
};

/* Call just before the command starts. */
void unreached_start(struct unreached *u, char **command, const char *path);
/* Looks at the files that the command's processes have open. It limits its own rate. */
void unreached_poll(struct unreached *u);
/* The command has ended, perhaps between two polls. Looks for a database that has changed during
 * the run: among the paths in its arguments and environment, and below the likely directories. */
void unreached_search(struct unreached *u);

#endif
