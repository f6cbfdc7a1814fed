/* SPDX-License-Identifier: MIT */
/* A SQLite value that borrows its bytes, and its conversions. */
#ifndef CLIENTS_RUN_FORWARD_SESSION_VALUE_H
#define CLIENTS_RUN_FORWARD_SESSION_VALUE_H

#include "clients/run/forward/session/real.h"
#include "core/base/buf.h"
#include "proto/run/database.pb-c.h"

struct value {
    int type; /* SQLITE_INTEGER and so on */
    union {
        int64_t integer;
        double real;
        uint64_t len; /* of TEXT in UTF-8, or a BLOB */
    };
    const char *data;
};

#define VALUE_NULL       ((struct value){.type = SQLITE_NULL})
#define VALUE_INTEGER(i) ((struct value){.type = SQLITE_INTEGER, .integer = (i)})
#define VALUE_REAL(r)    ((struct value){.type = SQLITE_FLOAT, .real = (r)})
#define VALUE_BYTES(t, p, n)                                                             \
    ((struct value){.type = (t), .len = (n), .data = (const char *)(p)})

static inline bool value_has_bytes(struct value v)
{
    return v.type == SQLITE_TEXT || v.type == SQLITE_BLOB;
}

struct value value_from_sqlite(sqlite3_value *v);
struct value value_from_proto(const Pb__Value *v);
void value_to_proto(Pb__Value *out, struct value v);
int value_bind(sqlite3_stmt *statement, int index, struct value v);
/* Extends the digest of a result. */
uint64_t value_digest(uint64_t digest, struct value v);

/* A private format. Decoded bytes are followed by NUL. Decoding advances *at. */
static inline void value_encode(struct buf *out, struct value v)
{
    buf_append_u8(out, (uint8_t)v.type);
    buf_append(out, &v.integer, sizeof v.integer);
    if (!value_has_bytes(v)) return;
    buf_append(out, v.data, v.len);
    buf_append_u8(out, 0);
}

static inline struct value value_decode(const struct buf *in, size_t *at)
{
    struct value v = {.type = in->data[*at]};

    memcpy(&v.integer, in->data + *at + 1, sizeof v.integer);
    *at += 1 + sizeof v.integer;
    if (value_has_bytes(v)) {
        v.data = (const char *)in->data + *at;
        *at += v.len + 1;
    }
    return v;
}

#endif
