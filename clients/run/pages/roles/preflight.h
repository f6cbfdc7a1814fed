/* SPDX-License-Identifier: MIT */
/* Finds at startup what would otherwise fail only at a takeover. Thread: the main one. */
#ifndef CLIENTS_RUN_PAGES_PREFLIGHT_H
#define CLIENTS_RUN_PAGES_PREFLIGHT_H

#include "core/base/err.h"

/* Returns 0, or else reports why the command cannot run and returns the exit status.
 * Warns of a program that runs differently under the launcher. */
int preflight_command(const char *command);
/* Fails if the launcher could not move the database at this path. */
MUST_USE enum err preflight_database(const char *path, struct why *why);

#endif
