/* SPDX-License-Identifier: MIT */
/*
 * scrub: does the disk still give back what was written long ago?
 *
 * Old snapshots and log files, and with -on-disk most of a database, are read by nobody
 * for months.  What has rotted meanwhile would be found when it is needed, and when other
 * members may not have it any more.  So a thread reads everything now and then, slowly,
 * when neither disk nor processor have anything else to do.
 *
 * What it finds is logged and shown in /status, and mended: another snapshot takes the
 * place of a damaged one and of damaged entries; a damaged database is made anew
 * (heal.h).
 */
#ifndef CORE_HEAL_SCRUB_H
#define CORE_HEAL_SCRUB_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

#include "core/base/err.h"

struct clock;
struct db;
struct doc;
struct io;
struct logger;
struct mail;
struct scrub; /* opaque */
struct snapshot_store;

struct scrub_ports {
    /* Have deliver(m, host) called on the node thread.  False: closing, m is dropped. */
    bool (*back)(void *host, struct mail *m, void (*deliver)(struct mail *m, void *host));
    /* A snapshot is damaged, or the log is: another snapshot is to take its place.  Node
     * thread. */
    void (*replace)(void *host, bool snapshot);
    /* Has the log lost entries that no snapshot of this node can hold?  Any thread. */
    bool (*lacks_entries)(void *host);
};

struct scrub_options {
    uint64_t period_ns;   /* from the beginning of a round to that of the next */
    const char *data_dir; /* borrowed, as all of these */
    struct snapshot_store *store;
    struct db *db;                  /* NULL: it is in memory */
    const _Atomic uint64_t *faults; /* that db has told of (db_options.damaged) */
    struct io *io;
    const struct clock *clock;
    struct logger *logger;
    const struct scrub_ports *ports;
    void *host;
};

/* The first round begins at once, where the last process left off.  period_ns 0: there is none, and *out is NULL. */
MUST_USE enum err scrub_start(struct scrub **out, const struct scrub_options *o,
                              struct why *why);
/* Before anything that it reads is closed.  NULL is allowed, as for the next two. */
void scrub_stop(struct scrub *s);
void scrub_free(struct scrub *s); /* once nothing that went back() is left */

/* Adds "disk_check".  Node thread. */
void scrub_status(struct scrub *s, struct doc *store);

#endif
