/* SPDX-License-Identifier: MIT */
/*
 * ids: which numbers the new rows of open transactions get.  SQLite would give all of them the same,
 * and all but the first would conflict.  So each is told ids that no other has, and keeps them at
 * COMMIT.  A transaction that is alone gets what SQLite would give it.  So does one in a
 * table that it has created, or whose AUTOINCREMENT counter it has written.
 *
 * Unless row locks are in use, single writes and those that come with COMMIT know nothing of that,
 * and may take an id that was told.  After such a conflict, room is left for them in that table for a while.
 * A transaction with row locks also leaves room for single writes that began before it and may not keep their ids.
 *
 * Any thread; one at a time for each struct ids.
 */
#ifndef CORE_TRANSACTION_IDS_H
#define CORE_TRANSACTION_IDS_H

#include <pthread.h>

#include "core/base/buf.h"
#include "core/base/map.h"
#include "core/db/engine/private.h"
#include "core/db/sql/program.h"

enum { IDS_CROWDED = 64 };

struct ids_all {
    pthread_mutex_t lock;
    struct map tables; /* that open transactions have ids in */
    struct ids_crowded {
        uint64_t table, until_ms;
    } crowded[IDS_CROWDED],       /* by a table's number */
        unordered[IDS_CROWDED];   /* the same; their IDs do not follow commit order */
    _Atomic size_t n_unrehearsed; /* single writes in flight that have reserved nothing */
};

struct ids { /* of one transaction */
    struct program_ids chooser;
    struct buf told; /* int64_t; its user takes them away */
    struct buf *
        for_commit; /* borrowed; if not NULL, it gets them too, as db_request.commit_ids */
    bool is_unordered; /* set by the owner: its IDs need not follow commit order */
    bool has_locks;    /* likewise: it is a transaction with row locks */

    struct ids_all *all;
    struct buf tables; /* pointers to those of all that it has ids in */
    struct buf floors; /* of ids_start_above() */
    const struct db_private *db;
    uint64_t now_ms;
    uint64_t n_rows; /* that the transaction has inserted */
};

void ids_all_init(struct ids_all *all);
void ids_all_fini(struct ids_all *all);

void ids_init(struct ids *ids, struct ids_all *all);
/* Before a statement runs there: told is empty, and the chooser is returned. */
struct program_ids *ids_begin(struct ids *ids, const struct db_private *db,
                              uint64_t now_ms);
/* New rows of that table get higher IDs. False when out of memory. */
bool ids_start_above(struct ids *ids, const char *table, int64_t id);
/* They are in the database, or never will be.  taken: somebody else had one of them by then. */
void ids_fini(struct ids *ids, bool taken);

#endif
