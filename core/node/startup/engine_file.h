/* SPDX-License-Identifier: MIT */
/*
 * The file "engine": which SQLite applies the directory's log, and since which barrier.
 *
 *     3.55.0
 *     upgraded-from 0
 *     barrier INDEX TERM
 *
 * Earlier releases require the second line. The barrier is in this file because they rewrite it
 * in a rollback, which must erase the barrier too.
 *
 * Thread: any.
 */
#ifndef CORE_NODE_STARTUP_ENGINE_FILE_H
#define CORE_NODE_STARTUP_ENGINE_FILE_H

#include <stdbool.h>

#include "core/base/barrier.h"
#include "core/base/err.h"
#include "core/db/engine/variant.h"

struct io;

struct engine_file {
    char sqlite[VARIANT_NAME_MAX]; /* "" if the file is missing or corrupt */
    struct barrier barrier;
    bool is_recorded; /* a node wrote it, and not an operator */
};

/* A missing or corrupt file is no error. */
MUST_USE enum err engine_file_load(struct engine_file *out, struct io *io,
                                   const char *dir, struct why *why);
/* Atomic, and durable when it returns. */
MUST_USE enum err engine_file_save(const struct engine_file *f, struct io *io,
                                   const char *dir, struct why *why);

#endif
