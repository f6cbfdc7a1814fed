/* SPDX-License-Identifier: MIT */
/*
 * encode: writes protobuf fields (numbers below 16) straight into a buffer, so that rows
 * need no message tree. Errors are remembered by the buffer. Pure.
 */
#ifndef GATEWAY_GRPC_ENCODE_H
#define GATEWAY_GRPC_ENCODE_H

#include "core/base/buf.h"
#include "core/db/sql/stmt.h"

/* Field numbers, both of rqlite.v1.Value and of the lists in PackedRows. */
enum grpc_kind {
    GRPC_NULL,
    GRPC_INTEGER,
    GRPC_REAL,
    GRPC_TEXT,
    GRPC_BLOB,
    GRPC_RAW_TEXT
};

enum grpc_kind grpc_kind_of(const struct db_value *v);

void grpc_put_varint(struct buf *out, uint64_t value);                 /* without a tag */
void grpc_put_double(struct buf *out, double value);                   /* without a tag */
void grpc_put_number(struct buf *out, unsigned field, uint64_t value); /* omits 0 */
void grpc_put_bytes(struct buf *out, unsigned field, const void *data, size_t len);
/* Invalid UTF-8, for which clients would reject the message, becomes '?'. */
void grpc_put_text(struct buf *out, unsigned field, const char *text, size_t len);
void grpc_put_string(struct buf *out, unsigned field,
                     const char *text); /* omits NULL and "" */
void grpc_put_value(struct buf *out, unsigned field, const struct db_value *v);

/* A nested message: what is appended between the two calls. */
size_t grpc_field_open(struct buf *out, unsigned field);
void grpc_field_close(struct buf *out, size_t start);

#endif
