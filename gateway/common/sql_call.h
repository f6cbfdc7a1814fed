/* SPDX-License-Identifier: MIT */
/*
 * Drives a call of the connection layer on behalf of an HTTP client.
 *
 * Thread: the exchange's.
 */
#ifndef GATEWAY_COMMON_SQL_CALL_H
#define GATEWAY_COMMON_SQL_CALL_H

#include "core/cluster/connection/connection.h"
#include "gateway/common/backend.h"

struct sql_call {
    struct connection_call call;
    struct http_exchange *x;
    void (*on_done)(struct sql_call *s);
    uint64_t started_ns;
};

/* The call that q is part of, or NULL. */
const struct sql_call *sql_call_of(const struct request *q);

/* Set the call's inputs, except its sink and its state, from the client's identity. */
void sql_call_init(struct sql_call *s, struct http_exchange *x,
                   const Rqlite__QueryRequest *in);

/* Take the state from in->connection, then connection_start(). Errors are also in call.why. */
MUST_USE enum err sql_call_start(struct sql_call *s);

/* Run a started call. The caller holds x until on_done(), which may run before this returns. */
void sql_call_run(struct sql_call *s, void (*on_done)(struct sql_call *s));

#endif
