/* SPDX-License-Identifier: MIT */
/*
 * convert: builds the database of a stopped rqlite node. It replays the log, gathers the facts that
 * choice.h needs, and reports the result [adoption#the-choice-of-the-source].
 *
 * It only reads rqlite's files, and holds at most two copies of the database. Thread: the main thread.
 */
#ifndef CORE_ADOPTION_CONVERT_H
#define CORE_ADOPTION_CONVERT_H

#include "core/adoption/source.h"
#include "core/adoption/verdict.h"

struct convert_options {
    struct tail_options tail; /* path, foreign_keys, zone, extensions and logger */
    const char *file;         /* rqlite's database file */
    const char *from;         /* -adopt-from */
    bool on_disk;             /* the flags would make v7 use the file */
    bool led;                 /* this node led the term of its last entry */
};

/* Writes the new file o->tail.path, and uses longer names beside it. ERR_CONFLICT if the operator
 * must choose the source. Logs the remedies for a refusal. */
MUST_USE enum err convert_run(const struct adoption_source *source,
                              const struct convert_options *o, struct verdict *verdict,
                              struct why *why);

#endif
