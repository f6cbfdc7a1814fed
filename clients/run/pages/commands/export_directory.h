/* SPDX-License-Identifier: MIT */
/* The directory's part of --export and --reset. Thread: the main one. */
#ifndef CLIENTS_RUN_PAGES_EXPORT_DIRECTORY_H
#define CLIENTS_RUN_PAGES_EXPORT_DIRECTORY_H

#include "clients/run/pages/copies/directory.h"

struct export_directory {
    struct directory directory;
    struct pages_options options;
    const char *path;
    char partial[PATH_MAX + 32];
};

/* Starts a directory beside the path, for replica_fetch(). End it even if this fails. */
MUST_USE enum err export_directory_begin(struct export_directory *x, const char *path,
                                         size_t row, struct why *why);
/* Call after each fetch. */
MUST_USE enum err export_directory_step(struct export_directory *x,
                                        const struct store *store, struct why *why);
/* Gives it its name if `e` is ERR_OK, and otherwise removes it. Returns the result. */
MUST_USE enum err export_directory_end(struct export_directory *x,
                                       const struct store *store, enum err e,
                                       struct why *why);

#endif
