/* SPDX-License-Identifier: MIT */
/*
 * -auto-restore of an incremental backup that an earlier SQLite wrote. Only that SQLite may replay
 * it, so `rqlited restore` runs as a child, and chooses the frozen program.
 *
 * Thread: the restorer's chore.
 */
#ifndef CORE_BACKUP_JOBS_EARLIER_CHAIN_H
#define CORE_BACKUP_JOBS_EARLIER_CHAIN_H

#include "core/backup/jobs/restorer.h"

/* Restores the chain f->history to f->path. */
MUST_USE enum err earlier_chain_fetch(const struct restorer_fetch *f, struct why *why);

#endif
