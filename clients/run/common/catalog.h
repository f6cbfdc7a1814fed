/* SPDX-License-Identifier: MIT */
/*
 * What kind of data a cluster holds. Each mode of rqlite-run refuses the other's.
 * Errors are those of batch.h.
 */
#ifndef CLIENTS_RUN_COMMON_CATALOG_H
#define CLIENTS_RUN_COMMON_CATALOG_H

#include "clients/run/common/batch.h"

enum { CATALOG_NAME_MAX = 256 };

struct catalog {
    bool has_pages, has_tables; /* tables of --pages; any others */
};

MUST_USE enum err catalog_read(const struct batch_source *source, struct catalog *out,
                               struct why *why);
/* The same, as a launcher's first request: an error says what to check, and a terminal
 * shows why it waits. */
MUST_USE enum err catalog_probe(const struct batch_source *source, struct catalog *out,
                                struct why *why);

struct catalog_names {
    char (*list)[CATALOG_NAME_MAX]; /* the caller frees it */
    size_t n, capacity;
};

/* The applications that have a file of this name, or all if it is NULL. The catalog must
 * have pages. */
MUST_USE enum err catalog_list_apps(const struct batch_source *source, const char *file,
                                    struct catalog_names *out, struct why *why);
/* Has any application data in a file whose name is an ending of this path? Needs `has_pages`. */
MUST_USE enum err catalog_has_file(const struct batch_source *source, const char *path,
                                   bool *out, struct why *why);

#endif
