/* SPDX-License-Identifier: MIT */
/*
 * Scan: keeps a catalog equal to the store without listing everything at once.
 *
 * A scan lists one page at a time while its owner keeps adding to the catalog. It adds the objects
 * that it finds, and at its end drops those that it has not found. Each call makes one request,
 * and invalidates the catalog's chains.
 *
 * Blocks, as the store does, on the catalog's thread.
 */
#ifndef CORE_BACKUP_INCREMENTAL_SCAN_H
#define CORE_BACKUP_INCREMENTAL_SCAN_H

#include "core/backup/incremental/catalog.h"

struct scan { /* all zero: not running */
    bool running;
    size_t listed; /* objects on the latest page */
    struct store_cursor cursor;
};

/* List the next page of the backup called name, or the first of a new scan. An error ends the
 * scan, and drops nothing. */
MUST_USE enum err scan_page(struct scan *scan, struct catalog *c, struct store *s,
                            const char *name, struct why *why);

/* Add l to the catalog if the store has it. */
MUST_USE enum err scan_look_up(struct catalog *c, struct store *s, const char *name,
                               const struct link *l, struct why *why);

#endif
