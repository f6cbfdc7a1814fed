/* SPDX-License-Identifier: MIT */
/* Database.Load: chunks are spooled to the exchange's scratch file, then loaded. */
#include "core/base/gunzip.h"
#include "gateway/common/load_file.h"
#include "gateway/grpc/encode.h"
#include "gateway/grpc/methods.h"

enum { RESPONSE_WARNING = 1 };

struct upload {
    struct request_load load; /* first */
    struct row_sink sink;
    struct why failure; /* the first SQL error */
    int sqlite_code;
    bool undone;
    struct buf response;
};

static void grpc_load_on_request_failed(struct row_sink *sink, bool undone,
                                        const char *text, size_t len)
{
    struct upload *u = LIST_ITEM(sink, struct upload, sink);

    u->undone = undone;
    if (u->failure.code) return;
    why_set(&u->failure, ERR_SQL, "%.*s", (int)len, text);
    u->sqlite_code = grpc_sqlite_code(sink);
}

static void grpc_load_on_failed(struct row_sink *sink, bool read_side, const char *text,
                                size_t len)
{
    (void)read_side;
    grpc_load_on_request_failed(sink, false, text, len);
}

static void grpc_load_on_warned(struct row_sink *sink, const char *text, size_t len)
{
    grpc_put_text(&LIST_ITEM(sink, struct upload, sink)->response, RESPONSE_WARNING, text,
                  len);
}

static void grpc_load_done(struct grpc_call *c)
{
    struct upload *u = c->state;
    const struct why *why = &u->load.base.why;
    struct grpc_status status =
        grpc_status_of(why->code, why->text, why->code != ERR_TOO_BIG);

    if (!why->code && u->failure.code) {
        status = u->undone
                     ? GRPC_STATUS(FAILED_PRECONDITION, ROLLED_BACK, u->failure.text)
                     : GRPC_STATUS(FAILED_PRECONDITION, EXECUTED, u->failure.text);
        status.sqlite_code = u->sqlite_code;
    }
    grpc_frame_close(&u->response, 0);
    grpc_finish(c, status, status.code ? NULL : &u->response);
    buf_fini(&u->response);
}

void grpc_load_chunk(struct grpc_call *c, const void *message)
{
    const Rqlite__V1__Chunk *chunk = message;
    struct why why;

    c->if_empty |= chunk->if_empty;
    if (chunk->data.len > 0 &&
        http_body_append(c->x, chunk->data.data, chunk->data.len, &why))
        grpc_fail(c, &why);
}

void grpc_load(struct grpc_call *c)
{
    static const struct row_sink_ops ops = {.columns = null_columns,
                                            .row = null_row,
                                            .rows_end = null_rows_end,
                                            .written = null_written,
                                            .failed = grpc_load_on_failed,
                                            .request_failed = grpc_load_on_request_failed,
                                            .warned = grpc_load_on_warned};
    struct http_exchange *x = c->x;
    char head[LOAD_HEAD];
    ssize_t n =
        x->request.body_size > 0 ? gunzip_head(x->request.body_fd, head, sizeof head) : 0;

    if (n == 0) grpc_end(c, GRPC_STATUS(INVALID_ARGUMENT, REJECTED, "no data to load"));
    if (n < 0)
        grpc_end(c, GRPC_STATUS(INTERNAL, NOT_EXECUTED, "cannot read the scratch file"));
    if (n <= 0 || load_refuse_other(x, head, n)) return;
    if (c->if_empty && !load_is_sqlite(head, n)) {
        grpc_end(c, GRPC_STATUS(INVALID_ARGUMENT, REJECTED,
                                "if_empty needs a SQLite file; nothing was loaded"));
        return;
    }

    struct upload *u = grpc_request_new(c, REQUEST_LOAD, sizeof *u);
    if (!u) return;
    u->load.script = !load_is_sqlite(head, n);
    if (u->load.script && !load_afford_script(x)) return;
    u->load.if_empty = c->if_empty;
    u->load.fd = x->request.body_fd;
    u->load.size = x->request.body_size;
    u->load.base.sink = &u->sink;
    u->sink.ops = &ops;
    (void)grpc_frame_open(&u->response);
    grpc_submit(c, &u->load.base, grpc_load_done);
}
