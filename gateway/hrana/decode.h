/* SPDX-License-Identifier: MIT */
/*
 * Decodes the body of a pipeline or cursor. Every request becomes a list of conditional
 * steps. The whole body is validated before anything runs. Pure; any thread.
 */
#ifndef GATEWAY_HRANA_DECODE_H
#define GATEWAY_HRANA_DECODE_H

#include "gateway/hrana/baton.h"
#include "gateway/hrana/statement.h"

enum hrana_test {
    HRANA_IF_OK,
    HRANA_IF_ERROR,
    HRANA_IF_NOT,
    HRANA_IF_AND,
    HRANA_IF_OR,
    HRANA_IF_AUTOCOMMIT
};

struct hrana_condition {
    enum hrana_test test;
    size_t step; /* an earlier one */
    struct hrana_condition *operands;
    size_t n_operands;
};

struct hrana_step {
    struct hrana_statement statement;
    struct hrana_condition *condition; /* NULL: always */
    bool want_rows;
    bool ok; /* result: it ran and succeeded */
};

enum hrana_type {
    HRANA_EXECUTE,
    HRANA_CLOSE,
    HRANA_BATCH,
    HRANA_SEQUENCE,
    HRANA_DESCRIBE,
    HRANA_STORE_SQL,
    HRANA_CLOSE_SQL,
    HRANA_GET_AUTOCOMMIT,
    HRANA_CURSOR
};
extern const char *const hrana_type_names[]; /* NULL for HRANA_CURSOR */

struct hrana_request {
    enum hrana_type type;
    struct hrana_step *steps;
    size_t n_steps;
    bool alters_column;
};

struct hrana_pipeline {
    struct hrana_stream stream; /* with store_sql and close_sql already applied */
    struct hrana_request *requests;
    size_t n_requests;
    size_t n_steps; /* of all requests; 0 for a cursor */
    bool opens;     /* it has no baton */
    bool closes;
    uint64_t replication_index; /* see pooled.h; 0 if there is none */
};

/* The result points into the arena and into body, which is overwritten. Fails with
 * ERR_INVALID, ERR_UNAUTHORIZED (a bad baton) or ERR_NOMEM, also stored in why. */
enum err hrana_decode(struct hrana_pipeline *out, struct buf *body, bool cursor,
                      const char *user, struct arena *arena, struct why *why);

#endif
