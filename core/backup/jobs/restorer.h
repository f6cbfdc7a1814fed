/* SPDX-License-Identifier: MIT */
/*
 * restorer: -auto-restore.  A node without data fetches a backup before it starts, and keeps it
 * until its cluster has data: whoever leads before that loads it through the log
 * [restore#automatic-restore].  How the backup becomes a SQLite file depends on the mode.
 *
 * Owner: the main thread; the work is done on a chore.
 */
#ifndef CORE_CHORES_RESTORER_H
#define CORE_CHORES_RESTORER_H

#include "core/backup/incremental/catalog.h"
#include "core/backup/store/config.h"
#include "core/node/runtime/chore.h"

/* In the data directory: what `rqlited restore` has made, for the first start to load. */
#define RESTORE_FILE "restored.sqlite"

struct doc;
struct restorer; /* opaque */

/* Reads the file, whose path is borrowed.  Also after an error the caller owns *out. */
MUST_USE enum err restorer_open(struct restorer **out, const char *path,
                                struct logger *logger, struct metrics *metrics,
                                struct why *why);

/* Instead: the backup is the SQLite file at path, which is removed once it has been loaded. */
MUST_USE enum err restorer_open_file(struct restorer **out, const char *path,
                                     struct logger *logger, struct metrics *metrics,
                                     struct why *why);

/* Between node_open() and node_start(); blocks.  ERR_CANCELLED once cancel_fd is readable.
 * After another error the node must not start.  in_group: it founds a cluster with others, or
 * finds one; then a download that fails matters only if it comes to lead an empty one. */
MUST_USE enum err restorer_download(struct restorer *r, struct node *n,
                                    const char *data_dir, bool in_group, int cancel_fd,
                                    struct why *why);

/* Once the node is started.  on_fatal is called on the chore if it must not go on. */
MUST_USE enum err restorer_start(struct restorer *r,
                                 void (*on_fatal)(void *arg, const struct why *why),
                                 void *arg, struct why *why);

/* Any thread: the sum of the full backup that this node has loaded; 0 = none.  NULL is allowed. */
uint64_t restorer_loaded_sum(struct restorer *r);

/* Any thread: the chain that this node has loaded, ORIGIN_FILE, or 0. NULL is allowed. */
uint64_t restorer_loaded_history(struct restorer *r);

/* As uploader_stop(), uploader_free() and uploader_status(); "auto_restore". */
bool restorer_stop(struct restorer *r, uint64_t ms);
void restorer_free(struct restorer *r);
void restorer_status(struct restorer *r, struct doc *root, struct doc *figures);

/* For store_options.on_retry: a warning to that logger. */
void restorer_log_retry(void *logger, const struct why *failure);

/* --- for the modes ---------------------------------------------------------------- */

struct restorer_fetch {
    struct chore *chore; /* its node is open, but not started */
    struct store *store; /* with the time-out set */
    const struct archive_config *config;
    const char *config_path;
    struct catalog listed; /* by kinds_check() */
    const char *path; /* of an empty file in the scratch directory, for the database */
    int fd;           /* the same, open; the file may be replaced, too */

    bool mistaken;    /* the error is the file's, and "continue_on_failure" no excuse */
    uint64_t bytes;   /* downloaded */
    uint64_t sum;     /* of a full backup, as in db/uploads.h; 0 = none */
    uint64_t history; /* of an incremental backup, or ORIGIN_FILE; 0 = none */
    char where[STORE_WHERE_MAX]; /* for the log; the mode may know better */
};

MUST_USE enum err full_fetch(struct restorer_fetch *f, struct why *why);
MUST_USE enum err incremental_fetch(struct restorer_fetch *f, struct why *why);

#endif
