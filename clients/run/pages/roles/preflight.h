/* SPDX-License-Identifier: MIT */
/* Finds at startup what would otherwise fail only at a takeover. Thread: the main one. */
#ifndef CLIENTS_RUN_PAGES_PREFLIGHT_H
#define CLIENTS_RUN_PAGES_PREFLIGHT_H

#include "clients/run/pages/options.h"

/* Returns 0, or else the exit status for a command that cannot run, and the reason in `why`.
 * Warns once of a program that runs differently under the launcher. */
int preflight_command(const struct pages_options *options, struct why *why);
/* Fails if the launcher could not move the database at this path. */
MUST_USE enum err preflight_database(const char *path, struct why *why);

#endif
