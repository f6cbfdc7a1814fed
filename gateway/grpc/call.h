/* SPDX-License-Identifier: MIT */
/*
 * call: one gRPC call, from its handler to its trailers. It lives in the exchange's arena.
 *
 * Cancellation and the deadline finish an idle call at once. While a call is busy, they
 * only cancel its request, and whatever made it busy finishes it.
 *
 * Thread: the exchange's. While a request is submitted, the arena and grpc_send() belong
 * to the thread that serves the request.
 */
#ifndef GATEWAY_GRPC_CALL_H
#define GATEWAY_GRPC_CALL_H

#include "core/base/lineage.h"
#include "gateway/common/backend.h"
#include "gateway/grpc/frame.h"
#include "gateway/grpc/status.h"
#include "gateway/http/stream.h"

struct grpc_call;
typedef void grpc_callback(struct grpc_call *c);

struct grpc_call {
    struct http_exchange *x;
    const struct grpc_method *method; /* NULL: unknown */
    struct http_body_rule *rule;      /* NULL: the request has no body */
    void *message;                    /* the request, if the method takes a single one */
    void *state;                      /* the handler's */
    size_t buffered_max;              /* peak of request.body while the client streams */
    bool gzip, admitting, authorized;
    bool busy, expired, finished;
    bool replaced; /* the client has used a cluster that was recovered from this one */
    bool reports_quorum; /* as its method does */
    bool if_empty;       /* a chunk of its Load has said so */

    struct request *request; /* submitted and not yet done, or NULL */
    grpc_callback *on_done;
    grpc_callback *on_cancel;    /* if set, stops whatever keeps the call busy */
    grpc_callback *on_tick;      /* see grpc_tick() */
    grpc_callback *on_expired;   /* if set, ends the call at its deadline */
    uint64_t deadline_ns;        /* monotonic; 0 = none */
    struct gateway_timer *timer; /* owned */

    struct http_stream *stream; /* from the first grpc_send() */
    struct mail last;
    struct http_header trailers[8];
    char lineage[LINEAGE_TEXT_BYTES];
    char code_text[4], sqlite_text[12], leader[REQUEST_ADDR_MAX];
    char short_message[128]; /* for grpc-message when the arena is exhausted */
};

/* Enforce the deadline and watch for cancellation. False: the call is finished. */
bool grpc_start(struct grpc_call *c);
/* Call on_tick every second while the call is idle, and end the call at shutdown. */
void grpc_tick(struct grpc_call *c, grpc_callback *on_tick);

/* Zeroed memory from the call's arena. NULL: the call is finished. */
void *grpc_alloc(struct grpc_call *c, size_t size);
/* The same for a request of this size that grpc_submit() can take; also sets c->state. */
void *grpc_request_new(struct grpc_call *c, enum request_kind kind, size_t size);
/* The call is busy until on_done(c), which always runs. */
void grpc_submit(struct grpc_call *c, struct request *q, grpc_callback *on_done);

static inline bool grpc_is_cancelled(const struct grpc_call *c)
{
    return c->expired || c->x->gone;
}

/* Send whole frames, whose bytes move. False: the client left or memory ran out. */
bool grpc_send(struct grpc_call *c, struct buf *frames);
/* Send the last frames (may be NULL) and the status. Only the first call counts. */
void grpc_finish(struct grpc_call *c, struct grpc_status status, struct buf *frames);
/* Finish without more frames. grpc_fail() is for errors that left nothing applied. */
void grpc_end(struct grpc_call *c, struct grpc_status status);
void grpc_fail(struct grpc_call *c, const struct why *why);

/* For a handler that writes to its own http_stream. */
void grpc_respond_stream(struct grpc_call *c, struct http_stream *stream);
void grpc_set_trailers(struct grpc_call *c, struct grpc_status status);

#endif
