/* SPDX-License-Identifier: MIT */
/* The options of rqlite-run, and the steps of statement forwarding. Single-threaded. */
#ifndef CLIENTS_RUN_LAUNCHER_LAUNCHER_H
#define CLIENTS_RUN_LAUNCHER_LAUNCHER_H

#include "clients/run/common/child.h"
#include "clients/run/common/config.h"
#include "clients/run/common/placeholder.h"
#include "clients/run/pages/pages.h"

struct options {
    bool uses_pages;
    struct pages_options pages; /* forwarding also uses its import and command */
};

/* Load the config. For forwarding, the flags stay in the environment. Exits after --help. */
MUST_USE enum err options_parse(struct options *out, int argc, char **argv,
                                struct why *why);
/* Replace the variable of --user-file with that of --user. */
MUST_USE enum err user_file_export(const char *path, struct why *why);
/* Check the cluster and the path, import the file if requested, and add the placeholder. */
MUST_USE enum err database_prepare(const char *path, bool import, struct why *why);
/* Is this the readable file of a lease holder in the cluster? Waits up to --timeout. */
MUST_USE enum err replica_check(const char *path, struct why *why);
MUST_USE enum err read_report_open(const char *path, struct why *why);
/* Returns false if there is no report, or it cannot be written. */
bool read_report_update(void);
/* Run the command and return its exit status, or die of the signal that killed it. */
int supervisor_run(char **command, const char *path);

#endif
