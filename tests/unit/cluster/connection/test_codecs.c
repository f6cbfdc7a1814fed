/* SPDX-License-Identifier: MIT */
/* The fast paths for requests, entries and states, with protobuf-c as the reference. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>

#include <cmocka.h>

#include "core/base/pb.h"
#include "core/base/sip.h"
#include "core/base/wire.h"
#include "core/cluster/connection/state.h"
#include "core/fsm/apply/statements.h"
#include "proto/grpc/database.pb-c.h"

enum { MESSAGES = 20000, CAPACITY = 1 << 16 };

static uint64_t draw(void)
{
    static uint64_t draws;

    return sip_hash(++draws, "", 0);
}

/* Some varints are longer than necessary, or overflow. */
static uint8_t *put_varint(uint8_t *to, uint64_t value)
{
    to = wire_put_varint(to, value);
    for (uint64_t extra = draw() % 100 ? 0 : draw() % 11; extra > 0; extra--) {
        to[-1] |= 0x80;
        *to++ = extra == 1 ? draw() & 2 : 0;
    }
    return to;
}

static uint8_t *put_message(uint8_t *to, const ProtobufCMessageDescriptor *type);

static uint8_t *put_field(uint8_t *to, const ProtobufCFieldDescriptor *f)
{
    uint8_t content[CAPACITY];
    size_t len = draw() % 9;
    uint64_t number = draw();

    put_le64(content, number);
    switch (f->type) {
    case PROTOBUF_C_TYPE_MESSAGE:
        len = (size_t)(put_message(content, f->descriptor) - content);
        break;
    case PROTOBUF_C_TYPE_STRING:
    case PROTOBUF_C_TYPE_BYTES: break;
    case PROTOBUF_C_TYPE_DOUBLE:
    case PROTOBUF_C_TYPE_FIXED64:
        return mempcpy(put_varint(to, f->id << 3 | WIRE_FIXED64), content, 8);
    case PROTOBUF_C_TYPE_FIXED32:
        return mempcpy(put_varint(to, f->id << 3 | WIRE_FIXED32), content, 4);
    default:
        return put_varint(put_varint(to, f->id << 3), len ? number >> (64 - 8 * len) : 0);
    }
    return mempcpy(put_varint(put_varint(to, f->id << 3 | WIRE_BYTES), len), content,
                   len);
}

static uint8_t *put_message(uint8_t *to, const ProtobufCMessageDescriptor *type)
{
    const uint64_t first = draw() % 2 ? 0 : draw() % type->n_fields;

    for (unsigned i = 0; i < type->n_fields; i++) {
        const ProtobufCFieldDescriptor *f =
            &type->fields[(draw() % 30 ? first + i : draw()) % type->n_fields];
        bool repeated = f->label == PROTOBUF_C_LABEL_REPEATED && f->id < 3;

        for (uint64_t n = repeated ? draw() % 3 : draw() % 7 == 0; n > 0; n--)
            to = put_field(to, f);
    }
    return to;
}

static void assert_packs_to(const ProtobufCMessage *m, const uint8_t *bytes, size_t len)
{
    uint8_t packed[CAPACITY];

    assert_int_equal(protobuf_c_message_pack(m, packed), len);
    assert_memory_equal(packed, bytes, len);
}

static void test_requests_decode_as_in_the_library(void **state)
{
    const ProtobufCMessageDescriptor *types[] = {
        &rqlite__v1__run_request__descriptor, &rqlite__v1__request__descriptor,
        &rqlite__connection_state__descriptor, &rqlite__execute_request__descriptor,
        &rqlite__transaction_entry__descriptor};
    uint8_t bytes[CAPACITY];
    unsigned valid = 0;

    (void)state;
    for (unsigned i = 0; i < MESSAGES; i++) {
        size_t len = (size_t)(put_message(bytes, types[i % 5]) - bytes);
        struct arena arena = {0}, small = {.limit = 1 + draw() % 1000};
        ProtobufCMessage *expected, *got, *squeezed;

        if (len == 0) continue;
        if (i % 4 == 0) bytes[draw() % len] ^= (uint8_t)(1U << i / 4 % 8);
        if (i % 11 == 0) len -= draw() % len;
        uint8_t *exact = malloc(len); /* a sanitizer sees any read beyond it */

        memcpy(exact, bytes, len);
        enum err e = pb_unpack(&expected, types[i % 5], &arena, exact, len, NULL);
        enum err tight =
            pb_unpack_request(&squeezed, types[i % 5], &small, exact, len, NULL);

        assert_int_equal(pb_unpack_request(&got, types[i % 5], &arena, exact, len, NULL),
                         e);
        assert_true(tight == e || tight == ERR_NOMEM);
        free(exact);
        if (!e) {
            len = protobuf_c_message_pack(expected, bytes);
            assert_packs_to(got, bytes, len);
            if (!tight) assert_packs_to(squeezed, bytes, len);
            valid++;
        }
        arena_fini(&arena);
        arena_fini(&small);
    }
    assert_in_range(valid, MESSAGES / 2, MESSAGES * 9 / 10);
}

/* The library reads this pointer before it sets it, and merges or frees by what it finds. */
static void test_a_new_message_has_all_of_its_oneof_cleared(void **state)
{
    Rqlite__Value value;

    (void)state;
    memset(&value, 0xff, sizeof value);
    rqlite__value__init(&value);
    assert_null(value.text.data);
}

/* A retry is recognised by these bytes, also at a node of another release. */
static void test_statements_pack_as_in_the_library(void **state)
{
    const ProtobufCMessageDescriptor *type = &rqlite__execute_request__descriptor;
    uint8_t bytes[CAPACITY];
    unsigned values = 0;

    (void)state;
    for (unsigned i = 0; i < MESSAGES; i++) {
        size_t len = (size_t)(put_message(bytes, type) - bytes);
        struct arena arena = {0};
        Rqlite__ExecuteRequest *m;

        if (len > 0 && i % 4 == 0) bytes[draw() % len] ^= 0x40; /* for unknown fields */
        if (!pb_unpack(&m, type, &arena, bytes, len, NULL)) {
            Rqlite__ExecuteRequest rest = *m;

            for (size_t k = 0; i % 3 && k < m->n_statements; k++) {
                Rqlite__Statement *s = m->statements[k];

                s->sql = (char *)"SELECT ?";
                for (size_t p = 0; p < s->n_parameters; p++)
                    values += s->parameters[p]->value != NULL;
            }
            rest.n_statements = 0;
            struct blob *b =
                statements_pack(NULL, m->statements, m->n_statements, &rest.base);

            assert_packs_to(&m->base, b->data, b->len);
            blob_unref(b);
        }
        arena_fini(&arena);
    }
    assert_true(values > 1000);
}

static void test_states_encode_as_in_the_library(void **state)
{
    const ProtobufCMessageDescriptor *type = &rqlite__connection_state__descriptor;
    uint8_t bytes[CAPACITY];

    (void)state;
    for (unsigned i = 0; i < MESSAGES; i++) {
        size_t len = (size_t)(put_message(bytes, type) - bytes);
        struct arena arena = {0};
        Rqlite__ConnectionState *s;

        if (!pb_unpack(&s, type, &arena, bytes, len, NULL)) {
            s->phase &= PHASE_ABORTED;
            ProtobufCBinaryData encoded = state_encode(s, "user", &arena);

            assert_packs_to(&s->base, encoded.data + 1,
                            encoded.len - 1 - sizeof(uint64_t));
        }
        arena_fini(&arena);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_requests_decode_as_in_the_library),
        cmocka_unit_test(test_a_new_message_has_all_of_its_oneof_cleared),
        cmocka_unit_test(test_statements_pack_as_in_the_library),
        cmocka_unit_test(test_states_encode_as_in_the_library),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
