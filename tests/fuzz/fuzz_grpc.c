/* SPDX-License-Identifier: MIT */
/* A gRPC request body: framing, gzip, decoding and conversion; and the header codecs. */
#include <stdlib.h>

#include "gateway/common/pack.h"
#include "gateway/grpc/frame.h"
#include "gateway/grpc/statements.h"
#include "proto/grpc/reflection.pb-c.h"

enum { MESSAGE_MAX = 1 << 16 };

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

/* Whatever is accepted must be readable by the leader. */
static void convert(Rqlite__V1__Request *in, struct arena *arena)
{
    Rqlite__QueryRequest out, *again;

    if (grpc_statements_convert(&out, in, arena, NULL)) return;
    size_t size = pack_statements_size(out.statements, out.n_statements);
    uint8_t *packed = arena_alloc(arena, size);

    if (!packed) return;
    CHECK(pack_statements(packed, out.statements, out.n_statements) == packed + size);
    enum err e =
        pb_unpack(&again, &rqlite__query_request__descriptor, arena, packed, size, NULL);
    CHECK(e == ERR_NOMEM || (!e && again->n_statements == in->n_statements));
}

static void decode(const struct grpc_frame *f, size_t memory_limit)
{
    static const ProtobufCMessageDescriptor *const types[] = {
        &rqlite__v1__request__descriptor, &rqlite__v1__changes_request__descriptor,
        &rqlite__v1__run_request__descriptor, &reflection__request__descriptor};

    for (size_t i = 0; i < sizeof types / sizeof types[0]; i++) {
        struct arena arena;
        void *message;

        arena_init(&arena, memory_limit);
        if (!grpc_frame_decode(&message, f, types[i], MESSAGE_MAX, &arena, NULL) &&
            i == 0)
            convert(message, &arena);
        arena_fini(&arena);
    }
}

static void headers(const uint8_t *data, size_t size)
{
    struct arena arena;
    uint64_t timeout_ns = 0;

    arena_init(&arena, 0);
    const char *text = arena_strndup(&arena, (const char *)data, size);
    CHECK(!grpc_timeout_parse(&timeout_ns, text) || timeout_ns < INT64_MAX / 2);
    for (const char *p = grpc_message_escape(&arena, text); *p; p++)
        CHECK(*p >= ' ' && *p <= '~');
    arena_fini(&arena);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    const struct buf body = {.data = (uint8_t *)data, .len = size};
    struct grpc_frame f;

    for (size_t at = 0; !grpc_frame_next(&f, &body, &at, MESSAGE_MAX, NULL);) {
        CHECK(at <= size && f.data + f.len == data + at);
        decode(&f, 0);
        decode(&f, 8 * size); /* runs out of memory midway */
    }
    headers(data, size);
    return 0;
}
