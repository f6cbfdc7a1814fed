/* SPDX-License-Identifier: MIT */
/* rqlite-run --pages: the program keeps its SQLite and its files [pages]. */
#ifndef CLIENTS_RUN_PAGES_PAGES_H
#define CLIENTS_RUN_PAGES_PAGES_H

#include "clients/run/pages/options.h"

/* Sets the exit status, or dies of the signal that killed the command. */
MUST_USE enum err pages_main(const struct pages_options *options, int *status,
                             struct why *why);
/* Before that, for --dir: excludes the files that --pages has left in the directory, and warns
 * of a pattern that looks like a list and matches nothing. */
MUST_USE enum err pages_survey(struct directory_options *dir, struct why *why);

#endif
