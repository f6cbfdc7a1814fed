/* SPDX-License-Identifier: MIT */
/*
 * The launcher's working directory, which the program inherits. A standby's updates, or another
 * process, can move it, so it is found again by its original path. Thread: the main one.
 */
#ifndef CLIENTS_RUN_PAGES_PROGRAM_WORKDIR_H
#define CLIENTS_RUN_PAGES_PROGRAM_WORKDIR_H

#include "clients/run/pages/options.h"

/* Call at startup. */
void workdir_record(void);
/* Changes to the directory that now has the recorded path. False if there is none. */
bool workdir_refresh(void);
/* The same, before the program starts. Fails if it would use files that are not replicated. */
MUST_USE enum err workdir_enter(const struct pages_options *options, struct why *why);

#endif
