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

#include <stdckdint.h>
#include <string.h>

#include "core/base/wire.h"
#include "gateway/json/pack_parameters.h"

/* Unknown fields are blocks of encoded parameters (core/fsm/apply/statements.h). */
static size_t pack_statement_size(const Rqlite__Statement *s)
{
    size_t n = strlen(s->sql),
           size = (n > 0 ? wire_bytes_size(n) : 0) + (s->first ? 2 : 0);

    for (size_t i = 0; i < s->base.n_unknown_fields; i++)
        size += 1 + s->base.unknown_fields[i].len;
    return size + pack_parameters_size(s->parameters, s->n_parameters);
}

size_t pack_statements_size(Rqlite__Statement *const *list, size_t n)
{
    size_t size = 0;

    for (size_t i = 0; i < n; i++) size += wire_bytes_size(pack_statement_size(list[i]));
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
        to = pack_parameters(to, s->parameters, s->n_parameters);
        for (size_t j = 0; j < s->base.n_unknown_fields; j++) {
            *to++ = WIRE_TAG(2, WIRE_BYTES);
            to = mempcpy(to, s->base.unknown_fields[j].data,
                         s->base.unknown_fields[j].len);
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
    const size_t rest_size = protobuf_c_message_get_packed_size(&rest.base);

    size += rest_size;
    if (ckd_add(&cap, size, spare)) return NULL;
    b = blob_new(cap);
    if (!b) return NULL;
    uint8_t *end = pack_statements(b->data, m->statements, m->n_statements);

    if (rest_size > 0) protobuf_c_message_pack(&rest.base, end);
    b->len = (uint32_t)size;
    return b;
}
