/* SPDX-License-Identifier: MIT */
#include "gateway/rqlite/sse.h"

#include <inttypes.h>
#include <stdio.h>

#include "gateway/rqlite/api.h"

static void sse_open(struct events *e, struct buf *out)
{
    (void)e;
    buf_append_str(out, ": open\n\n");
}

static void sse_respond(struct events *e)
{
    char index[24];
    const struct http_response r = {.status = 200,
                                    .content_type = EVENTS_TYPE,
                                    .headers = {{"Cache-Control", "no-store"},
                                                {"X-Accel-Buffering", "no"},
                                                {API_INDEX, index}},
                                    .n_headers = 3};

    snprintf(index, sizeof index, "%" PRIu64, e->index);
    http_respond_stream(e->x, &r, e->stream);
}

static void sse_heartbeat(struct events *e, struct buf *out)
{
    buf_append_str(out, ": heartbeat\n");
    if (e->ops->beat) e->ops->beat(e, out);
    buf_append_u8(out, '\n');
}

static void sse_error(struct events *e, enum err code, const char *text, struct buf *out)
{
    (void)e, (void)code;
    buf_append_str(out, "event: error\ndata: {\"error\":");
    json_put_cstring(out, text);
    buf_append_str(out, "}\n\n");
}

static bool sse_is_partial(const struct buf *sent)
{
    return sent->len < 2 || memcmp(sent->data + sent->len - 2, "\n\n", 2) != 0;
}

const struct events_format sse_format = {sse_open, sse_respond, sse_heartbeat, sse_error,
                                         sse_is_partial};
