/* SPDX-License-Identifier: MIT */
/* GET /db/watch [live-queries]: the results that live.c has of a query, as events.  Each
 * leaves in pieces, and the next is asked for only when the last of them has been taken. */
#include "core/db/feed/feed.h"
#include "core/db/sql/encoding.h"
#include "core/db/sql/text.h"
#include "gateway/rqlite/api.h"
#include "gateway/rqlite/sse.h"
#include "gateway/rqlite/live.h"
#include "gateway/http/stream.h"

#define FORM                                                                             \
    (UINT64_C(1) << PARAM_associative | UINT64_C(1) << PARAM_blob_array |                \
     UINT64_C(1) << PARAM_exact | UINT64_C(1) << PARAM_qualify_columns)
enum { PIECE = 8 * 1024 }; /* small, since thousands have one each */

struct watch { /* in the exchange's arena */
    struct events events;
    struct live_watcher watcher;
    const uint8_t *text; /* of the result that is being sent */
    size_t len, sent;
    bool joined, asks;
};

static void watch_on_answer(struct live_watcher *watcher, const uint8_t *text, size_t len)
{
    struct watch *w = LIST_ITEM(watcher, struct watch, watcher);

    w->asks = false;
    w->text = text;
    w->len = len;
    w->sent = 0;
    if (text)
        events_again(&w->events);
    else
        events_fail(
            &w->events, ERR_BUSY,
            "there is no memory for the result now (-http-max-memory); go on later");
}

static void watch_send_piece(struct watch *w)
{
    size_t n = w->len - w->sent < PIECE ? w->len - w->sent : PIECE;
    struct buf piece;

    buf_init(&piece, 0);
    if (w->sent == 0) buf_append_str(&piece, "data: ");
    buf_append(&piece, w->text + w->sent, n);
    w->sent += n;
    if (w->sent == w->len) buf_append_str(&piece, "\n\n");
    events_send(&w->events, &piece);
    buf_fini(&piece);
}

static void watch_turn(struct events *events)
{
    struct watch *w = LIST_ITEM(events, struct watch, events);

    if (w->sent < w->len) {
        watch_send_piece(w);
        events_again(events);
    } else if (!w->asks) {
        if (!w->joined) http_stream_in_step(events->stream);
        w->asks = w->joined = true;
        live_ask(&w->watcher);
    }
}

static void watch_on_left(struct live_watcher *watcher)
{
    http_release(LIST_ITEM(watcher, struct watch, watcher)->events.x);
}

static void watch_end(struct events *events)
{
    struct watch *w = LIST_ITEM(events, struct watch, events);

    if (!w->joined) return;
    http_hold(events->x);
    live_leave(&w->watcher);
}

/* Why it cannot be watched; NULL: it can. */
static const char *watch_refusal(const struct http_exchange *x, const struct params *p)
{
    struct param_text q = params_text(p, PARAM_q);

    if (q.n == 0) return "q has to be the query that is to be watched";
    if (sql_disallowed(q.s, q.n)) return "disallowed pragma";
    if (api_in_transaction(x, p)) return "a live query cannot be part of a transaction";
    if ((params_has(p, PARAM_level) && p->level != RQLITE__LEVEL__NONE) ||
        params_has(p, PARAM_freshness))
        return "a live query shows what this node has applied: it has the level none, "
               "and "
               "no freshness";
    return NULL;
}

void api_watch(struct http_exchange *x, const struct params *p)
{
    static const struct events_ops ops = {&sse_format, watch_turn, NULL, watch_end,
                                          AUTH_QUERY};
    const struct live_key key = {params_text(p, PARAM_q), p->present & FORM,
                                 p->db_timeout_ns > 0 ? p->db_timeout_ns : 0, x->grants};
    const char *refusal = watch_refusal(x, p);
    struct feed_state now;
    struct watch *w;
    struct why why;

    if (refusal) {
        http_respond_text(x, 400, refusal);
        return;
    }
    if (encoding_check(key.sql.s, key.sql.n, &why)) {
        http_respond_text(x, 400, why.text);
        return;
    }
    if (!events_admit(x)) return;
    if (!router_has_leader(backend_of(x)->router, &why)) { /* it would look fresh */
        http_respond_busy(x, why.text);
        return;
    }
    w = http_afford(x, live_bytes(&key)) ? arena_calloc(&x->arena, 1, sizeof *w) : NULL;
    if (!w) {
        http_respond_no_memory(x);
        return;
    }
    w->watcher = (struct live_watcher){.thread = x->thread,
                                       .live = api_state(x)->live,
                                       .key = key,
                                       .budget = x->memory.budget,
                                       .on_answer = watch_on_answer,
                                       .on_left = watch_on_left};
    feed_state(router_feed(backend_of(x)->router), &now);
    events_begin(&w->events, x, &ops, now.index);
}
