/* SPDX-License-Identifier: MIT */
/* Database.Activity and Database.Cancel. */
#include "core/fsm/request/activity.h"

#include "gateway/grpc/encode.h"
#include "gateway/grpc/methods.h"

/* Field numbers in database.proto. */
enum { RESPONSE_ACTIVITY = 1, RESPONSE_WARNINGS };
enum {
    ID = 1,
    KIND,
    USER,
    SQL,
    ELAPSED_MS,
    NODE,
    STATE,
    WAITING_FOR,
    TRANSACTION,
    LEASE,
    CANCELLED,
    BLOCKED_BY
};

static void grpc_put_activity(struct buf *out, const Rqlite__ActivityReply *list)
{
    for (size_t i = 0; i < list->n_items; i++) {
        const Rqlite__ActivityItem *item = list->items[i];
        size_t field = grpc_field_open(out, RESPONSE_ACTIVITY);

        grpc_put_string(out, ID, item->id);
        grpc_put_string(out, KIND, item->kind);
        grpc_put_string(out, USER, item->user);
        grpc_put_string(out, SQL, item->sql);
        grpc_put_number(out, ELAPSED_MS, item->elapsed_ms);
        grpc_put_string(out, NODE, item->node);
        grpc_put_string(out, STATE, item->state);
        grpc_put_string(out, WAITING_FOR, item->waiting_for);
        grpc_put_string(out, TRANSACTION, item->transaction);
        grpc_put_number(out, LEASE, item->lease != 0);
        grpc_put_number(out, CANCELLED, item->cancelled != 0);
        grpc_put_string(out, BLOCKED_BY, item->blocked_by);
        grpc_field_close(out, field);
    }
    for (size_t i = 0; i < list->n_warnings; i++)
        grpc_put_string(out, RESPONSE_WARNINGS, list->warnings[i]);
}

static void grpc_activity_done(struct grpc_call *c)
{
    const struct request_activity *q = c->state;
    struct buf out = {0};

    if (q->base.why.code) {
        grpc_fail(c, &q->base.why);
        return;
    }
    size_t frame = grpc_frame_open(&out);
    if (!activity_is_cancel(&q->in)) grpc_put_activity(&out, &q->out);
    grpc_frame_close(&out, frame);
    grpc_finish(c, GRPC_SUCCESS, &out);
}

static void grpc_activity_submit(struct grpc_call *c, const char *id, const char *tag,
                                 uint64_t serial)
{
    struct request_activity *q = grpc_request_new(c, REQUEST_ACTIVITY, sizeof *q);

    if (!q) return;
    activity_init(q, &c->x->arena, id, tag, c->x->granted, c->x->grants);
    q->in.serial = serial;
    q->base.timeout_ns = activity_timeout_within((uint64_t)q->base.timeout_ns);
    grpc_submit(c, &q->base, grpc_activity_done);
}

void grpc_activity(struct grpc_call *c)
{
    grpc_activity_submit(c, "", "", 0);
}

void grpc_cancel_activity(struct grpc_call *c)
{
    const Rqlite__V1__CancelRequest *in = c->message;

    if (*in->id || *in->tag)
        grpc_activity_submit(c, in->id, in->tag, in->serial);
    else
        grpc_end(c, GRPC_STATUS(INVALID_ARGUMENT, REJECTED, "id or tag is required"));
}
