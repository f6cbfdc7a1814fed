/* SPDX-License-Identifier: MIT */
/*
 * Pruner: deletes the expired objects of an incremental backup, a batch at a time. It has its own
 * thread and connection, so that a slow or failing deletion delays no upload.
 *
 * Thread: the uploader's, which decides what has expired.
 */
#ifndef CORE_BACKUP_JOBS_PRUNER_H
#define CORE_BACKUP_JOBS_PRUNER_H

#include "core/backup/incremental/catalog.h"
#include "core/backup/store/config.h"
#include "core/node/runtime/chore.h"

struct pruner {
    struct chore chore;
    struct store_options options;
    struct store *store; /* owned */
    const char *name;
    struct catalog batch; /* in the order of deletion; the thread's while it runs, */
    struct why result;    /* as is this */
    struct why retried;   /* of a deletion that has not ended; under the chore's lock */
    struct why failure;   /* of the latest batch */
    uint64_t failing_ns;  /* since when batches fail */
    uint64_t retry_ns;    /* when the next may start */
};

/* config is borrowed, and p must not move. Call pruner_fini() also after an error. */
MUST_USE enum err pruner_init(struct pruner *p, const struct archive_config *config,
                              struct logger *logger, struct why *why);
void pruner_fini(struct pruner *p);

/* False until the latest batch is collected, and during the pause after a failure. */
bool pruner_is_ready(const struct pruner *p);
/* A callback for catalog_expire(): add l to the next batch. False if that is full. */
bool pruner_add(void *pruner, const struct link *l);
/* Start deleting the batch. False if it is empty. */
bool pruner_start(struct pruner *p);
/* If the batch has ended, drop the deleted objects from c, which invalidates its chains.
 * With cancel, end the batch first. */
void pruner_collect(struct pruner *p, struct catalog *c, bool cancel);
/* Why deletions fail; its code is ERR_OK if they do not. */
struct why pruner_fault(struct pruner *p);

#endif
