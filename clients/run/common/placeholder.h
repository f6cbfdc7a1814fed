/* SPDX-License-Identifier: MIT */
/*
 * The file at the database's path. Applications test whether it exists, and it is no
 * database, so that a driver that bypasses the library cannot store anything in it.
 */
#ifndef CLIENTS_RUN_COMMON_PLACEHOLDER_H
#define CLIENTS_RUN_COMMON_PLACEHOLDER_H

#include <limits.h>

#include "core/base/err.h"

/* Names a file that a process creates to make the launcher end the run. */
#define PLACEHOLDER_MARKER_VARIABLE "RQLITE_RUN_MARKER"
/* Names a file that a process opens to show the launcher that it uses the database. */
#define PLACEHOLDER_WITNESS_VARIABLE "RQLITE_RUN_WITNESS"
/* Beside a database: the launcher's record of a recovered cluster. */
#define CLUSTER_RECORD_SUFFIX "-rqlite-cluster"
#define PLACEHOLDER_REMEDY                                                               \
    "rebuild the SQLite driver against the system's shared libsqlite3, or use a client " \
    "library (see docs/rqlite-run/forwarding.md); with --pages, the program keeps its "  \
    "own SQLite"

enum placeholder_state {
    PLACEHOLDER_ABSENT,
    PLACEHOLDER_EMPTY,
    PLACEHOLDER_PRESENT,
    PLACEHOLDER_DATABASE,
    PLACEHOLDER_OTHER /* other content, or unreadable */
};

enum placeholder_state placeholder_inspect(const char *path);
/* Never overwrites data. Several processes may call it at once. */
MUST_USE enum err placeholder_create(const char *path, struct why *why);
/* As realpath(), but the last components need not exist. */
bool placeholder_resolve(const char *path, char out[PATH_MAX]);

#endif
