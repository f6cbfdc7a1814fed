/* SPDX-License-Identifier: MIT */
/*
 * One HTTP request of the Hrana protocol. run.c turns its steps into database requests,
 * one at a time; results.c receives their results; response.c sends them.
 *
 * Threads: the exchange's, except that the sink owns the encoder and the stream while a
 * database request is in flight.
 */
#ifndef GATEWAY_HRANA_CALL_H
#define GATEWAY_HRANA_CALL_H

#include "gateway/common/backend.h"
#include "gateway/hrana/encode.h"
#include "gateway/http/aside.h"

/* What a database request is for. */
enum hrana_action {
    HRANA_DO_READ,         /* one step, outside a transaction */
    HRANA_DO_WRITE,        /* likewise, but it may write */
    HRANA_DO_ATOMIC,       /* all steps of a whole transaction */
    HRANA_DO_FIND_CASCADE, /* see run_find_cascade() */
    HRANA_DO_OPEN,         /* the first step of an interactive transaction */
    HRANA_DO_CONTINUE,     /* a later one */
    HRANA_DO_PLAN,         /* the query of alter_column.h */
    HRANA_DO_PLAN_DROP,    /* the first query of cascade_query() */
    HRANA_DO_CHECK_DROP,   /* the second */
    HRANA_DO_COMMIT,
    HRANA_DO_DISCARD /* a rollback whose result is not reported */
};

struct hrana_results {
    struct row_sink sink; /* first */
    struct hrana_position start;
    size_t end_step;   /* results from this step on are only counted */
    size_t statements; /* that have ended */
    uint64_t rows;
    bool awaits_rowid; /* see hrana_needs_rowid_query() */
    int64_t rowid;
    bool failed;        /* a step did */
    int sqlite_code;    /* of failure */
    struct why failure; /* of the request as a whole, such as its commit */
};

/* An idempotency key for one write at a time. Keys are reused with a rising serial, so that
 * they do not evict those of applications. */
struct hrana_sender {
    char key[40];
    uint64_t serial;
};

struct hrana_call {
    struct http_exchange *x;
    const char *user; /* may be NULL */
    bool cursor;
    struct aside aside;
    struct hrana_pipeline pipeline;
    size_t n_done; /* requests */
    bool opened;   /* it opened a transaction, whose token the client does not have */
    bool halted;   /* a PRAGMA was not delivered, and later steps may depend on it */

    enum hrana_action action;
    struct request_query query;
    Rqlite__QueryRequest message;
    struct hrana_results results;
    struct buf script; /* the result of HRANA_DO_PLAN or HRANA_DO_PLAN_DROP */
    Rqlite__Statement drop_check;
    struct hrana_sender sender;
    struct buf *idle_senders; /* of this thread */

    struct hrana_encoder encoder;
    struct share out_memory, errors_memory;
    size_t streams_from; /* a cursor's baton cannot change from this step on */
    struct http_stream *body;
};

/* Execute the decoded pipeline and respond. */
void hrana_run(struct hrana_call *c);

/* Prepare to receive the results of the next n steps. */
void hrana_results_init(struct hrana_call *c, size_t n);

/* The engine reports either rows or counters, so INSERT ... RETURNING is followed by a
 * query for its rowid. */
static inline bool hrana_needs_rowid_query(const struct hrana_call *c,
                                           const struct hrana_statement *s)
{
    return s->verb == HRANA_INSERT && s->returning_at &&
           c->encoder.request->type != HRANA_DESCRIBE;
}

void hrana_response_begin(struct hrana_call *c);
/* From the sink: send a cursor's rows so far, if possible. False: stop producing rows. */
bool hrana_response_flush(struct hrana_call *c);
/* Send the rest and free the buffers. */
void hrana_response_end(struct hrana_call *c);
void hrana_respond_error(struct http_exchange *x, int status, const char *code,
                         const char *message);

#endif
