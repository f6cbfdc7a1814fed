/* SPDX-License-Identifier: MIT */
/*
 * Statements that run as one atomic request, on the cluster or on a backup of it.
 * One owner. A zeroed batch with a source is empty.
 */
#ifndef CLIENTS_RUN_COMMON_BATCH_H
#define CLIENTS_RUN_COMMON_BATCH_H

#include "clients/run/common/channel.h"
#include "core/base/arena.h"

/* Limits the wait for a new password or certificate, across requests. */
struct batch_refusals {
    uint64_t limit_ms; /* after this long, a refusal is final */
    uint64_t since_ms; /* set by a refusal if it is 0 */
    bool has_occurred; /* set by each refusal */
};

/* Any thread, unless it has a backup or refusals. */
struct batch_source {
    struct sqlite3 *backup; /* NULL for the cluster */
    /* Optional. True ends a request and its retries. */
    bool (*is_cancelled)(void *context);
    void *context;
    struct batch_refusals *refusals; /* optional */
    bool tries_once;                 /* at each node, instead of retrying for --timeout */
};

struct batch_row {
    size_t statement, n_values;
    Pb__Value *const *values;
};

struct batch {
    const struct batch_source *source;
    /* Optional. A retry calls on_attempt() again, and repeats the rows. */
    void (*on_attempt)(void *context);
    enum err (*on_row)(void *context, const struct batch_row *row, struct why *why);
    void *context;
    bool (*may_finish)(void *context); /* optional; as in struct call */
    bool stops_when_full; /* a cluster without free space is retried only briefly */
    bool is_not_atomic;   /* for VACUUM */
    bool reports_wait;    /* prints the cause once, after two seconds */

    size_t n_statements, bytes;
    /* Of the last request. */
    int64_t rows_affected; /* by its last statement */
    struct why failure;    /* of its latest attempt that failed */
    bool may_be_applied;   /* an attempt got no response */

    Pb__Statement **statements;
    size_t capacity;
    struct arena arena;
};

/*
 * The SQL must outlive the batch. `types` has a letter per parameter: i for int64_t,
 * t for a string, and b for a pointer and a size_t. Values are copied.
 */
void batch_add(struct batch *batch, const char *sql, const char *types, ...);
void batch_clear(struct batch *batch);
void batch_fini(struct batch *batch);

/*
 * Both retry for --timeout, and then clear the batch. Writes must be safe to repeat.
 * ERR_CONFLICT: a constraint failed. ERR_SQL: another error of a statement.
 * ERR_UNREACHABLE: the cluster is unavailable. ERR_UNAUTHORIZED, ERR_INVALID: it rejected
 * the credentials, or the request. ERR_NO_SPACE: only with `stops_when_full`.
 */
MUST_USE enum err batch_query(struct batch *batch, struct why *why);
MUST_USE enum err batch_execute(struct batch *batch, struct why *why);
/* The same, followed by batch_fini(). */
MUST_USE enum err batch_query_once(struct batch *batch, struct why *why);
MUST_USE enum err batch_execute_once(struct batch *batch, struct why *why);

/* A missing value, or one of another type, is 0 or empty. */
int64_t batch_integer(const struct batch_row *row, size_t column);
ProtobufCBinaryData batch_bytes(const struct batch_row *row, size_t column);
void batch_text(const struct batch_row *row, size_t column, char *out, size_t size);

#endif
