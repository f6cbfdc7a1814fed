/* SPDX-License-Identifier: MIT */
/*
 * The databases that the program has opened but the launcher does not replicate, and whether it
 * has written any. SQLite opens a file for writing even to read it, so only a change counts.
 *
 * It keeps a few files. When it is full, it forgets an unchanged one: preferably not a known
 * database, and the one that was opened longest ago. Any thread.
 */
#ifndef CLIENTS_RUN_COMMON_OUTSIDE_DATABASES_H
#define CLIENTS_RUN_COMMON_OUTSIDE_DATABASES_H

#include <limits.h>
#include <stdint.h>

#include "core/base/err.h"

/* How long a new application may write another database before it creates its own. */
enum { OUTSIDE_DATABASES_GRACE_MS = 10000 };

/* Ignores what this absolute pattern matches, and all below it. Call before threads start. */
MUST_USE enum err outside_databases_exclude(const char *pattern, struct why *why);
bool outside_databases_is_excluded(const char *path);

/* The program is about to open this absolute path. Unless `is_sqlite`, only a file with
 * SQLite's header counts, which an encrypted database lacks. */
void outside_databases_note(const char *path, bool is_sqlite);
/* The same for a database that it may have written already, at or after that file time. */
void outside_databases_note_late(const char *path, int64_t since_ns);
/* Finds one that has changed since it was noted, and still exists. `age_ms` is the time since a
 * call first found it. */
bool outside_databases_find_written(char path[PATH_MAX], uint64_t *age_ms);
void outside_databases_clear(void);

/* The error for a program that has written `written`, where `flag` names `replicated`. */
enum err outside_databases_refuse(const char *written, const char *flag,
                                  const char *replicated, struct why *why);

#endif
