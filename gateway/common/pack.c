/* SPDX-License-Identifier: MIT */
/*
 * By the field numbers of command.proto:
 *
 *     ExecuteRequest  1 Statement...
 *     Statement       1 sql   2 Parameter...   3 first, if so
 *     Parameter       1 Value   2 name, unless empty
 *     Value           1 integer, zigzag | 2 real, fixed64 | 3 text | 4 blob | none: NULL
 */
#include "gateway/common/pack.h"

#include <string.h>

#include "core/base/bytes.h"
#include "core/base/wire.h"

/* A field of n bytes, its tag and length included. */
static size_t pack_bytes_size(size_t n)
{
    return 1 + wire_varint_size(n) + n;
}

static uint8_t *pack_put_bytes(uint8_t *to, uint8_t tag, const void *data, size_t n)
{
    *to++ = tag;
    to = wire_put_varint(to, n);
    if (n > 0) memcpy(to, data, n);
    return to + n;
}

static size_t pack_value_size(const Rqlite__Value *v)
{
    switch (v->kind_case) {
    case RQLITE__VALUE__KIND_INTEGER:
        return 1 + wire_varint_size(wire_zigzag(v->integer));
    case RQLITE__VALUE__KIND_REAL: return 1 + 8;
    case RQLITE__VALUE__KIND_TEXT: return pack_bytes_size(v->text.len);
    case RQLITE__VALUE__KIND_BLOB: return pack_bytes_size(v->blob.len);
    default: return 0;
    }
}

static uint8_t *pack_put_value(uint8_t *to, const Rqlite__Value *v)
{
    uint64_t bits;

    switch (v->kind_case) {
    case RQLITE__VALUE__KIND_INTEGER:
        *to++ = WIRE_TAG(1, WIRE_VARINT);
        return wire_put_varint(to, wire_zigzag(v->integer));
    case RQLITE__VALUE__KIND_REAL:
        *to++ = WIRE_TAG(2, WIRE_FIXED64);
        memcpy(&bits, &v->real, sizeof bits);
        put_le64(to, bits);
        return to + 8;
    case RQLITE__VALUE__KIND_TEXT:
        return pack_put_bytes(to, WIRE_TAG(3, WIRE_BYTES), v->text.data, v->text.len);
    case RQLITE__VALUE__KIND_BLOB:
        return pack_put_bytes(to, WIRE_TAG(4, WIRE_BYTES), v->blob.data, v->blob.len);
    default: return to;
    }
}

static size_t pack_parameter_size(const Rqlite__Parameter *p)
{
    size_t n = strlen(p->name);

    return pack_bytes_size(pack_value_size(p->value)) + (n > 0 ? pack_bytes_size(n) : 0);
}

static uint8_t *pack_put_parameter(uint8_t *to, const Rqlite__Parameter *p)
{
    size_t n = strlen(p->name);

    *to++ = WIRE_TAG(1, WIRE_BYTES);
    to = wire_put_varint(to, pack_value_size(p->value));
    to = pack_put_value(to, p->value);
    return n > 0 ? pack_put_bytes(to, WIRE_TAG(2, WIRE_BYTES), p->name, n) : to;
}

static size_t pack_statement_size(const Rqlite__Statement *s)
{
    size_t n = strlen(s->sql),
           size = (n > 0 ? pack_bytes_size(n) : 0) + (s->first ? 2 : 0);

    for (size_t i = 0; i < s->n_parameters; i++)
        size += pack_bytes_size(pack_parameter_size(s->parameters[i]));
    return size;
}

size_t pack_statements_size(Rqlite__Statement *const *list, size_t n)
{
    size_t size = 0;

    for (size_t i = 0; i < n; i++) size += pack_bytes_size(pack_statement_size(list[i]));
    return size;
}

uint8_t *pack_statements(uint8_t *to, Rqlite__Statement *const *list, size_t n)
{
    for (size_t i = 0; i < n; i++) {
        const Rqlite__Statement *s = list[i];
        size_t sql_len = strlen(s->sql);

        *to++ = WIRE_TAG(1, WIRE_BYTES);
        to = wire_put_varint(to, pack_statement_size(s));
        if (sql_len > 0)
            to = pack_put_bytes(to, WIRE_TAG(1, WIRE_BYTES), s->sql, sql_len);
        for (size_t j = 0; j < s->n_parameters; j++) {
            *to++ = WIRE_TAG(2, WIRE_BYTES);
            to = wire_put_varint(to, pack_parameter_size(s->parameters[j]));
            to = pack_put_parameter(to, s->parameters[j]);
        }
        if (s->first) {
            *to++ = WIRE_TAG(3, WIRE_VARINT);
            *to++ = 1;
        }
    }
    return to;
}

struct blob *pack_execute(const Rqlite__ExecuteRequest *m, size_t spare)
{
    Rqlite__ExecuteRequest rest = *m; /* all but the statements, which come first */
    size_t size = pack_statements_size(m->statements, m->n_statements), cap;
    struct blob *b;

    rest.n_statements = 0;
    rest.statements = NULL;
    size += protobuf_c_message_get_packed_size(&rest.base);
    if (__builtin_add_overflow(size, spare, &cap)) return NULL;
    b = blob_new(cap);
    if (!b) return NULL;
    protobuf_c_message_pack(&rest.base,
                            pack_statements(b->data, m->statements, m->n_statements));
    b->len = (uint32_t)size;
    return b;
}
