/* SPDX-License-Identifier: MIT */
/* The options of rqlite-run. Single-threaded. */
#ifndef CLIENTS_RUN_LAUNCHER_LAUNCHER_H
#define CLIENTS_RUN_LAUNCHER_LAUNCHER_H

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

#endif
