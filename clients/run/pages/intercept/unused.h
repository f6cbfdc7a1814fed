/* SPDX-License-Identifier: MIT */
/*
 * Warns of what the program uses but the launcher does not replicate: another database, if
 * --db or --dir seems to be wrong, and under --db alone the files beside the database.
 *
 * Any thread. Call unused_init() first.
 */
#ifndef CLIENTS_RUN_PAGES_UNUSED_H
#define CLIENTS_RUN_PAGES_UNUSED_H

#include <stdatomic.h>

#include "clients/run/pages/hook/place.h"
#include "clients/run/pages/options.h"

struct unused {
    const struct pages_options *options;
    atomic_bool has_used_any; /* replicated database; the caller sets it */
    atomic_bool has_warned;
    char other[PATH_MAX]; /* once it has warned */
    int64_t started_ns;
    uint64_t next_listing_ms;
    bool has_mentioned_dir;
};

void unused_init(struct unused *unused, const struct pages_options *options);
/* The program opens a file that is not replicated, with these flags. */
void unused_on_open(struct unused *unused, const struct place *place, int flags);
/* It opens the journal or WAL of such a file. */
void unused_on_other_database(struct unused *unused, const struct place *place);
/* Looks for new files beside the databases, and ends the problem once the program uses its --db.
 * One thread at a time, now and then. */
void unused_check_neighbours(struct unused *unused);
/* Repeats the warning if it still holds. Call after the hook has stopped. */
void unused_on_exit(struct unused *unused);

#endif
