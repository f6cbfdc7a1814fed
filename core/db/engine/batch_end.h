/* SPDX-License-Identifier: MIT */
/*
 * A hint about the end of a batch of entries. It saves time and changes no result [E5], so
 * nodes may give it at different entries.
 *
 * Thread: apply thread only.
 */
#ifndef CORE_DB_ENGINE_BATCH_END_H
#define CORE_DB_ENGINE_BATCH_END_H

#include <stdbool.h>

struct db;

/* Whether the next entry is the last before db_commit(). */
void db_batch_expect_end(struct db *d, bool is_last);

#endif
