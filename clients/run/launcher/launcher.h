/* SPDX-License-Identifier: MIT */
/* The steps of rqlite-run. Single-threaded. */
#ifndef CLIENTS_RUN_LAUNCHER_LAUNCHER_H
#define CLIENTS_RUN_LAUNCHER_LAUNCHER_H

#include "clients/run/common/config.h"
#include "clients/run/common/placeholder.h"

/* As env(1) and timeout(1). */
enum { EXIT_LAUNCHER = 125, EXIT_CANNOT_RUN = 126, EXIT_NOT_FOUND = 127 };

struct options {
    bool import;
    char **command; /* may be empty with import */
};

/* Export the flags to the environment and load the config. Exits after --help. */
MUST_USE enum err options_parse(struct options *out, int argc, char **argv,
                                struct why *why);
/* Check the cluster and the path, import the file if requested, and add the placeholder. */
MUST_USE enum err database_prepare(const char *path, bool import, struct why *why);
/* Run the command and return its exit status, or die of the signal that killed it. */
int supervisor_run(char **command, const char *path);

#endif
