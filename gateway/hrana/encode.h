/* SPDX-License-Identifier: MIT */
/*
 * Encodes results as JSON, in the form that the current request's type calls for. Each step
 * is reported once and in order: skipped, or [columns row*] followed by success or failure.
 * Pure; one thread at a time. Allocation failures are remembered by out.
 */
#ifndef GATEWAY_HRANA_ENCODE_H
#define GATEWAY_HRANA_ENCODE_H

#include "gateway/hrana/decode.h"

struct hrana_position {
    size_t step, out, errors;
};

struct hrana_outcome {
    int64_t affected, rowid;
    uint64_t written; /* including rows that triggers changed */
    uint64_t elapsed_ns;
    bool has_rowid;
    bool read_only; /* of a description */
};

struct hrana_encoder {
    struct buf out;
    struct buf errors; /* a batch's step_errors, or the only error of another request */
    struct hrana_request *request;
    size_t request_start;     /* in out */
    struct hrana_position at; /* the start of the current step */
    bool has_columns;
    uint64_t rows; /* of the current step */
};

void encode_request_begin(struct hrana_encoder *e, struct hrana_request *r);
/* A replication_index other than 0 is added to the result of a statement or a batch. */
void encode_request_end(struct hrana_encoder *e, bool autocommit,
                        uint64_t replication_index);

void encode_columns(struct hrana_encoder *e, const struct row_column *cols, size_t n);
void encode_row(struct hrana_encoder *e, const struct db_value *values, size_t n);
/* These three advance to the next step. */
void encode_success(struct hrana_encoder *e, struct hrana_outcome outcome);
void encode_failure(struct hrana_encoder *e, struct hrana_error error);
void encode_skipped(struct hrana_encoder *e);

/* Discard everything since an earlier value of e->at in the same request. */
void encode_rewind(struct hrana_encoder *e, struct hrana_position to);

/* The members of an error object, without braces. */
void encode_error_members(struct buf *out, struct hrana_error error);

#endif
