/* SPDX-License-Identifier: MIT */
#include "core/adoption/decode.h"
#include "core/base/buf.h"
#include "core/base/gunzip.h"
#include "core/base/pb.h"
#include "proto/adoption.pb-c.h"

enum {
    TYPE_QUERY = 1,
    TYPE_EXECUTE = 2,
    TYPE_NOOP = 3,
    TYPE_LOAD = 4,
    TYPE_UNIFIED = 6,
    TYPE_CHUNKED_LOAD = 7
};

static enum err decode_check_fields(const ProtobufCMessage *m, struct why *why)
{
    if (m->n_unknown_fields == 0) return ERR_OK;
    return why_set(why, ERR_UNSUPPORTED, "it has the unknown field %u",
                   (unsigned)m->unknown_fields[0].tag);
}

static enum err decode_append(void *buf, const void *data, size_t len, struct why *why)
{
    buf_append(buf, data, len);
    return buf_error(buf) ? why_set(why, buf_error(buf), "it is too large to unpack")
                          : ERR_OK;
}

static enum err decode_body(void *out, const ProtobufCMessageDescriptor *type,
                            struct arena *arena, ProtobufCBinaryData body, bool gzipped,
                            struct why *why)
{
    if (!gzipped) return pb_unpack(out, type, arena, body.data, body.len, why);
    struct buf plain;
    struct gunzip g = {
        .sink = decode_append, .arg = &plain, .corrupt = ERR_CORRUPT, .prefix = "gzip"};

    buf_init(&plain, INT32_MAX); /* the limit of Protocol Buffers */
    enum err e = gunzip_feed(&g, body.data, body.len, why);

    if (!e && !g.complete) e = why_set(why, ERR_CORRUPT, "gzip: truncated");
    if (!e) e = pb_unpack(out, type, arena, plain.data, plain.len, why);
    inflateEnd(&g.z);
    buf_fini(&plain);
    return e;
}

static struct tail_parameter decode_parameter(const Adoption__Argument *a)
{
    struct tail_parameter p = {.name = a->name};

    switch (a->value_case) {
    case ADOPTION__ARGUMENT__VALUE_INTEGER:
        p.type = TAIL_INTEGER, p.integer = a->integer;
        break;
    case ADOPTION__ARGUMENT__VALUE_TRUTH:
        p.type = TAIL_INTEGER, p.integer = a->truth != 0;
        break;
    case ADOPTION__ARGUMENT__VALUE_REAL: p.type = TAIL_REAL, p.real = a->real; break;
    case ADOPTION__ARGUMENT__VALUE_BLOB:
        p.type = TAIL_BLOB, p.data = a->blob.data, p.len = a->blob.len;
        break;
    case ADOPTION__ARGUMENT__VALUE_TEXT:
        p.type = TAIL_TEXT, p.data = a->text.data, p.len = a->text.len;
        break;
    default: break;
    }
    return p;
}

static enum err decode_statement(struct tail_statement *out, struct arena *arena,
                                 const Adoption__Sql *sql, bool uses_time,
                                 struct why *why)
{
    struct tail_parameter *p = arena_calloc(arena, sql->n_arguments, sizeof *p);
    enum err e = decode_check_fields(&sql->base, why);

    if (!p) return why_set(why, ERR_NOMEM, "out of memory");
    for (size_t i = 0; !e && i < sql->n_arguments; i++) {
        p[i] = decode_parameter(sql->arguments[i]);
        e = decode_check_fields(&sql->arguments[i]->base, why);
    }
    if (!e && sql->time) e = decode_check_fields(&sql->time->base, why);
    *out = (struct tail_statement){sql->text, p, sql->n_arguments, sql->as_query,
                                   uses_time && sql->time ? sql->time->unix_ns : 0};
    return e;
}

static enum err decode_write(struct tail_request *out, struct arena *arena,
                             const Adoption__Command *c, struct why *why)
{
    Adoption__Write *write;
    enum err e = decode_body(&write, &adoption__write__descriptor, arena, c->body,
                             c->gzipped, why);

    if (!e) e = decode_check_fields(&write->base, why);
    if (e) return e;
    const Adoption__Batch *b = write->batch;

    if (!b) return why_set(why, ERR_CORRUPT, "it has no request");
    struct tail_statement *s = arena_calloc(arena, b->n_statements, sizeof *s);

    if (!s) return why_set(why, ERR_NOMEM, "out of memory");
    e = decode_check_fields(&b->base, why);
    for (size_t i = 0; !e && i < b->n_statements; i++)
        e = decode_statement(&s[i], arena, b->statements[i], b->uses_times, why);
    const bool has_seed = b->uses_seed && b->seed.len > 0;

    if (!e && has_seed && b->seed.len != KEYSTREAM_WHOLE_KEY_BYTES)
        e = why_set(why, ERR_CORRUPT, "its random seed has %zu bytes", b->seed.len);
    *out = (struct tail_request){.statements = s,
                                 .n_statements = b->n_statements,
                                 .unified = c->type == TYPE_UNIFIED,
                                 .atomic = b->atomic,
                                 .roll_back = b->roll_back,
                                 .is_recent = b->n_statements && b->statements[0]->time,
                                 .seed = has_seed ? b->seed.data : NULL,
                                 .timeout_ns = b->timeout_ns};
    return e;
}

enum err decode_command(struct decoded_command *out, struct arena *arena,
                        struct bolt_bytes in, struct why *why)
{
    Adoption__Command *c;
    Adoption__Load *load;
    enum err e =
        pb_unpack(&c, &adoption__command__descriptor, arena, in.data, in.len, why);

    *out = (struct decoded_command){.kind = DECODED_SKIP};
    if (!e) e = decode_check_fields(&c->base, why);
    if (e || c->skipped) return e;
    switch (c->type) {
    case TYPE_QUERY:
    case TYPE_NOOP: return ERR_OK;
    case TYPE_EXECUTE:
    case TYPE_UNIFIED:
        out->kind = DECODED_WRITE;
        return decode_write(&out->request, arena, c, why);
    case TYPE_LOAD:
        out->kind = DECODED_LOAD;
        e = decode_body(&load, &adoption__load__descriptor, arena, c->body, true, why);
        if (e) return e;
        out->file = (struct bolt_bytes){load->file.data, load->file.len};
        return decode_check_fields(&load->base, why);
    case TYPE_CHUNKED_LOAD: return why_set(why, ERR_UNSUPPORTED, "it is a chunked load");
    default:
        return why_set(why, ERR_UNSUPPORTED, "it has the unknown command %u",
                       (unsigned)c->type);
    }
}
