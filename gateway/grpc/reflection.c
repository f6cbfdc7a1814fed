/* SPDX-License-Identifier: MIT */
/* Server reflection, from descriptors embedded at build time. The contract is public, so
 * it needs no credentials. No file imports another, so a response holds just one. */
#include "gateway/grpc/encode.h"
#include "gateway/grpc/methods.h"
#include "proto/grpc/reflection.pb-c.h"

/* Field numbers of ServerReflectionResponse and the messages in it. */
enum {
    RESPONSE_REQUEST = 2,
    RESPONSE_FILES = 4,
    RESPONSE_EXTENSIONS,
    RESPONSE_SERVICES,
    RESPONSE_ERROR
};
enum { LIST_ITEMS = 1, ITEM_NAME = 1, ERROR_CODE = 1, ERROR_MESSAGE };

static const uint8_t descriptors[] = {
#include "proto/grpc/descriptors.h"
};

struct reflection {
    Reflection__FileSet *set;
    uint64_t idle_s;
    Reflection__File *files[]; /* those of the set, decoded */
};

/* If name is scope or lies in it, the part after the scope; otherwise NULL. */
static const char *grpc_in_scope(const char *name, const char *scope)
{
    size_t len = strlen(scope);

    if (strncmp(name, scope, len) != 0) return NULL;
    if (name[len] == '.') return name + len + 1;
    return name[len] ? NULL : "";
}

static bool grpc_in_any(const char *name, Reflection__Symbol **symbols, size_t n)
{
    for (size_t i = 0; i < n; i++)
        if (grpc_in_scope(name, symbols[i]->name)) return true;
    return false;
}

static bool grpc_defines(const Reflection__File *f, const char *symbol)
{
    const char *name = grpc_in_scope(symbol, f->package);

    return name && (grpc_in_any(name, f->messages, f->n_messages) ||
                    grpc_in_any(name, f->enums, f->n_enums) ||
                    grpc_in_any(name, f->services, f->n_services));
}

static const ProtobufCBinaryData *grpc_find_file(const struct reflection *r,
                                                 const Reflection__Request *in)
{
    for (size_t i = 0; i < r->set->n_files; i++) {
        bool found = false;

        if (in->kind_case == REFLECTION__REQUEST__KIND_FILE)
            found = strcmp(r->files[i]->name, in->file) == 0;
        else if (in->kind_case == REFLECTION__REQUEST__KIND_SYMBOL)
            found = grpc_defines(r->files[i], in->symbol);
        else if (in->kind_case == REFLECTION__REQUEST__KIND_EXTENSIONS_OF)
            found = grpc_defines(r->files[i], in->extensions_of);
        if (found) return &r->set->files[i];
    }
    return NULL;
}

static void grpc_put_services(struct buf *out, const Reflection__File *f)
{
    for (size_t i = 0; i < f->n_services; i++) {
        size_t item = grpc_field_open(out, LIST_ITEMS);
        size_t name = grpc_field_open(out, ITEM_NAME);

        buf_printf(out, "%s.%s", f->package, f->services[i]->name);
        grpc_field_close(out, name);
        grpc_field_close(out, item);
    }
}

static void grpc_put_reflection(struct buf *out, const struct reflection *r,
                                const Reflection__Request *in)
{
    const ProtobufCBinaryData *file = grpc_find_file(r, in);
    size_t field = grpc_field_open(out, RESPONSE_REQUEST);
    uint8_t *echo = buf_reserve(out, reflection__request__get_packed_size(in));

    if (echo) buf_advance(out, reflection__request__pack(in, echo));
    grpc_field_close(out, field);
    if (in->kind_case == REFLECTION__REQUEST__KIND_LIST_SERVICES) {
        field = grpc_field_open(out, RESPONSE_SERVICES);
        for (size_t i = 0; i < r->set->n_files; i++) grpc_put_services(out, r->files[i]);
    } else if (!file) {
        field = grpc_field_open(out, RESPONSE_ERROR);
        grpc_put_number(out, ERROR_CODE, GRPC_NOT_FOUND);
        grpc_put_string(out, ERROR_MESSAGE, "not found");
    } else if (in->kind_case == REFLECTION__REQUEST__KIND_EXTENSIONS_OF) {
        field = grpc_field_open(out, RESPONSE_EXTENSIONS);
        grpc_put_string(out, ITEM_NAME, in->extensions_of);
    } else {
        field = grpc_field_open(out, RESPONSE_FILES);
        grpc_put_bytes(out, LIST_ITEMS, file->data, file->len);
    }
    grpc_field_close(out, field);
}

void grpc_reflect_request(struct grpc_call *c, const void *message)
{
    struct reflection *r = c->state;
    struct buf out = {0};

    if (c->stream && !http_stream_room(c->stream, NULL, NULL)) {
        grpc_end(c,
                 GRPC_STATUS(RESOURCE_EXHAUSTED, REJECTED, "too many unread responses"));
        return;
    }
    r->idle_s = 0;
    size_t frame = grpc_frame_open(&out);
    grpc_put_reflection(&out, r, message);
    grpc_frame_close(&out, frame);
    if (!grpc_send(c, &out)) http_respond_no_memory(c->x);
}

static void grpc_reflect_tick(struct grpc_call *c)
{
    struct reflection *r = c->state;

    if (++r->idle_s * 1000 > c->x->thread->gateway->options.limits.idle_ms)
        grpc_end(c, GRPC_STATUS(UNAVAILABLE, NOT_EXECUTED,
                                "the stream was idle for too long"));
}

void grpc_reflect(struct grpc_call *c)
{
    struct arena *arena = &c->x->arena;
    Reflection__FileSet *set;
    enum err e = pb_unpack(&set, &reflection__file_set__descriptor, arena, descriptors,
                           sizeof descriptors, NULL);
    struct reflection *r =
        e ? NULL : grpc_alloc(c, sizeof *r + set->n_files * sizeof(Reflection__File *));

    for (size_t i = 0; r && !e && i < set->n_files; i++)
        e = pb_unpack(&r->files[i], &reflection__file__descriptor, arena,
                      set->files[i].data, set->files[i].len, NULL);
    if (e || !r) {
        http_respond_no_memory(c->x);
        return;
    }
    r->set = set;
    c->state = r;
    grpc_tick(c, grpc_reflect_tick);
}
