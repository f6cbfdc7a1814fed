/* SPDX-License-Identifier: MIT */
/*
 * row_batch: a row sink that writes framed rqlite.v1.Response messages.
 *
 * A message is closed before it would exceed GRPC_BATCH_BYTES. Messages are sent early if
 * the sink's pace allows it, and otherwise accumulate within the memory budget.
 *
 * Thread: one at a time, whichever runs the statements.
 */
#ifndef GATEWAY_GRPC_ROW_BATCH_H
#define GATEWAY_GRPC_ROW_BATCH_H

#include "core/base/budget.h"
#include "core/base/buf.h"
#include "core/db/engine/sink.h"
#include "core/db/sql/summary.h"
#include "gateway/grpc/status.h"

enum { GRPC_BATCH_BYTES = 64 << 10 };

struct grpc_call;

struct row_batch {
    struct row_sink sink; /* first */
    struct grpc_call *call;
    struct buf out;
    struct share memory; /* covers out */
    size_t frame, result,
        rows_field; /* offsets of what is open in out; the last two may be 0 */
    struct buf kinds, integers, reals; /* of the open PackedRows */
    struct buf misses; /* fields of the last message; the engine bounds them */
    uint32_t statement;
    uint64_t first_row_ms; /* of the open message; 0 = none yet */
    bool packed;
    bool stateless; /* for Response.stateless; the owner sets it */

    uint64_t rows;      /* returned or changed */
    uint64_t settings;  /* of the connection; the owner sets the initial value */
    struct why failure; /* of the request as a whole, with the next two */
    int sqlite_code;
    bool undone;
    struct summary summary;
};

void row_batch_init(struct row_batch *b, struct grpc_call *call, bool packed);
/* Finish the call. put_last() appends the fields of the last message to b->out. If status is
 * a failure, results that have not been sent are dropped. */
void row_batch_finish(struct row_batch *b, struct grpc_status status,
                      void (*put_last)(struct row_batch *b));
void row_batch_fini(struct row_batch *b);

#endif
