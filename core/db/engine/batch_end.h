/* SPDX-License-Identifier: MIT */
/*
 * Hints about the end of a batch of entries. They save time and change no result [E5], so
 * nodes may give them at different entries.
 *
 * Thread: apply thread only.
 */
#ifndef CORE_DB_ENGINE_BATCH_END_H
#define CORE_DB_ENGINE_BATCH_END_H

#include <stdbool.h>

struct db;

/* The next entry is the last before db_commit(). */
void db_batch_expect_end(struct db *d);
/* Clients have their responses. After a success, runs the checkpoint that db_commit() postponed. */
void db_batch_answered(struct db *d, bool succeeded);

#endif
