/* SPDX-License-Identifier: MIT */
/* A Hrana request body: JSON, SQL analysis, conditions and batons. */
#include "core/base/base64.h"
#include "core/base/doc.h"
#include "core/base/sip.h"
#include "gateway/hrana/batch.h"
#include "gateway/hrana/encode.h"
#include "gateway/json/json_read.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

/* Whatever the request, its response is valid JSON. */
static void respond(struct hrana_request *r, struct arena *arena)
{
    struct hrana_encoder e = {0};
    struct doc doc;

    encode_request_begin(&e, r);
    for (size_t i = 0; i < r->n_steps; i++) {
        struct hrana_statement *s = &r->steps[i].statement;

        CHECK(i + hrana_whole_transaction(r, i, true) <= r->n_steps);
        if (!hrana_condition_holds(r->steps[i].condition, r->steps, true)) {
            encode_skipped(&e);
        } else if (s->error.code) {
            encode_failure(&e, s->error);
        } else {
            CHECK(r->type == HRANA_DESCRIBE ||
                  s->message.n_parameters == s->parameters.n);
            if (s->alter_column) CHECK(alter_column_query(s->alter_column, arena));
            encode_columns(&e, &(struct row_column){.name = s->message.sql}, 1);
            encode_success(&e, (struct hrana_outcome){0});
        }
    }
    encode_request_end(&e, true, 0);
    CHECK(r->type == HRANA_CURSOR ||
          !json_read_doc(&doc, (char *)e.out.data, e.out.len, arena, NULL));
    buf_fini(&e.out);
    buf_fini(&e.errors);
}

static bool accepts(struct buf *baton, const char *user, struct arena *arena)
{
    struct hrana_stream stream;

    hrana_stream_init(&stream);
    buf_append_u8(baton, 0);
    return baton_decode(&stream, (char *)baton->data, user, arena);
}

static void decode(const uint8_t *data, size_t size, bool cursor, size_t memory_limit)
{
    struct buf body = {0}, baton = {0};
    struct hrana_pipeline p;
    struct arena arena;
    struct why why;

    buf_append(&body, data, size);
    arena_init(&arena, memory_limit);
    if (!hrana_decode(&p, &body, cursor, NULL, &arena, &why)) {
        arena.limit = 0;
        for (size_t i = 0; i < p.n_requests; i++) respond(&p.requests[i], &arena);
        baton_encode(&baton, &p.stream, "owner");
        CHECK(accepts(&baton, "owner", &arena) && !accepts(&baton, "other", &arena));
    }
    arena_fini(&arena);
    buf_fini(&body);
    buf_fini(&baton);
}

/* Arbitrary contents with a correct checksum. */
static void decode_baton(const uint8_t *data, size_t size)
{
    struct buf raw = {0}, baton = {0};
    struct arena arena;
    uint8_t checksum[8];

    arena_init(&arena, 0);
    put_le64(checksum, sip_hash(sip_hash(1, "", 0), data, size));
    buf_append(&raw, data, size);
    buf_append(&raw, checksum, sizeof checksum);
    base64_encode(&baton, raw.data, raw.len, BASE64_URL);
    (void)accepts(&baton, NULL, &arena);
    arena_fini(&arena);
    buf_fini(&raw);
    buf_fini(&baton);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    decode(data, size, false, 1 << 20);
    decode(data, size, true, 1 << 20);
    decode(data, size, false, 8 * size); /* runs out of memory midway */
    decode_baton(data, size);
    return 0;
}
