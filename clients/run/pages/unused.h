/* SPDX-License-Identifier: MIT */
/*
 * Warns of a --db that is probably not the program's database: the program uses another
 * one, while it has opened no --db file, or one of them does not exist.
 *
 * Any thread. A zeroed struct has seen nothing.
 */
#ifndef CLIENTS_RUN_PAGES_UNUSED_H
#define CLIENTS_RUN_PAGES_UNUSED_H

#include <stdatomic.h>

#include "clients/run/pages/commit/commit.h"
#include "clients/run/pages/hook/place.h"

struct unused {
    atomic_bool has_used_any; /* of the --db files; the caller sets it */
    atomic_bool has_warned;
    char other[PATH_MAX]; /* once it has warned */
};

/* The program opens a file that is not replicated, with these flags. */
void unused_on_open(struct unused *unused, const struct commit_group *group,
                    const struct place *place, int flags);
/* It opens the journal or WAL of such a file. */
void unused_on_other_database(struct unused *unused, const struct commit_group *group,
                              const struct place *place);
/* Repeats the warning if it still holds. Call after the hook has stopped. */
void unused_on_exit(const struct unused *unused, const struct commit_group *group);

#endif
