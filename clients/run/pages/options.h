/* SPDX-License-Identifier: MIT */
/* What the command line asks of page replication. Read-only once it is parsed. */
#ifndef CLIENTS_RUN_PAGES_OPTIONS_H
#define CLIENTS_RUN_PAGES_OPTIONS_H

#include <stdint.h>

#include "core/base/err.h"

/* Paths are absolute, and without links. */
struct directory_options {
    const char *path; /* NULL without --dir */
    const char *state;
    bool has_state_option;
    char **excludes; /* a pattern for a path starts with a slash */
    size_t n_excludes;
    size_t n_given_excludes; /* the others are this host's files of --pages */
    bool has_exclude_option; /* so the variable is not used */
    bool has_relative_exclude;
    char **databases; /* those of --db that are inside it */
    size_t n_databases;
    uint64_t max_bytes;
    bool trusts_append;
};

struct pages_options {
    enum {
        PAGES_RUN,
        PAGES_STATUS,
        PAGES_EXPORT,
        PAGES_RESET,
        PAGES_EXEC,
        PAGES_MOVE
    } action;
    char **paths; /* absolute, without links */
    size_t n_paths;
    struct directory_options directory;
    const char *app; /* NULL only for PAGES_EXEC, or the status of all */
    int64_t lease_ms, priority;
    bool import;
    char **command; /* empty to import only */
    const char *export_path, *backup_path;
    const char *move_to;      /* for PAGES_MOVE */
    bool json, check, strict; /* for PAGES_STATUS */
    const char *http;         /* an address, or NULL */
    char *health;             /* a shell command, or NULL */
    uint64_t health_timeout_ms;
    bool program_notifies;
};

/* Of absolute paths. A directory is inside itself. */
bool pages_is_inside(const char *path, const char *directory);

#endif
