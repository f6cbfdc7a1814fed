/* SPDX-License-Identifier: MIT */
/*
 * Connects requests to the kept views (kept_views.h), as keep_snapshot and snapshot_index
 * of RunRequest describe.
 *
 * Threads: any.
 */
#ifndef CORE_FSM_TRANSACTION_SNAPSHOTS_H
#define CORE_FSM_TRANSACTION_SNAPSHOTS_H

#include "core/db/engine/kept_views.h"
#include "core/fsm/transaction/transactions.h"

struct transaction;
struct visit;

/* db_reader_query() for a read outside a transaction. */
MUST_USE enum err snapshots_query(struct transactions *ts, struct request_query *c,
                                  struct db_reader *r, const struct db_request *req,
                                  const struct db_stop *stop);
/* Settle a heartbeat that belongs to no transaction. False: c is another request. */
bool snapshots_serve_heartbeat(struct transactions *ts, struct request_query *c);

/* Open the snapshot on which a new transaction starts. NULL: it starts on the newest. */
struct view *snapshots_open(const struct visit *v, struct view *out);
/* Before the statements of a request, and after them. */
void snapshots_keep(const struct visit *v);
void snapshots_report(const struct visit *v);

/* Before a COMMIT is proposed. ERR_ABORTED: it requires the write lease, which was lost. */
MUST_USE enum err snapshots_prepare_commit(const struct visit *v);
/* After its entry was applied, and before the lease is released. */
void snapshots_finish_commit(struct request_query *c);

#endif
