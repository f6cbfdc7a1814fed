/* SPDX-License-Identifier: MIT */
/*
 * events: an answer without an end, in the format of its front end.
 *
 * Its handler is given turns, in each of which it sends a little, and says when it wants the next.
 * All that a thread has take turns with each other and with its requests [A8].  Here are the
 * heartbeats, too, and the end: when the client leaves, the node stops, or has lost its cluster.
 *
 * Owner: the exchange's gateway thread.
 */
#ifndef GATEWAY_COMMON_EVENTS_H
#define GATEWAY_COMMON_EVENTS_H

#include "core/base/list.h"
#include "core/base/mailbox.h"
#include "gateway/http/aside.h"

struct backend;
struct events;
struct gateway;

/* How a protocol frames the stream. */
struct events_format {
    void (*open)(struct events *e, struct buf *out); /* must write something */
    void (*respond)(struct events *e);               /* by http_respond_stream() */
    void (*heartbeat)(struct events *e, struct buf *out);
    void (*error)(struct events *e, enum err code, const char *text, struct buf *out);
    /* Whether these bytes end inside an event. NULL: never. */
    bool (*is_partial)(const struct buf *sent);
};

struct events_ops {
    const struct events_format *format;
    /* The client has room for more. */
    void (*turn)(struct events *e);
    /* Whole lines for a heartbeat, besides its comment.  May be NULL. */
    void (*beat)(struct events *e, struct buf *out);
    /* The last call, and never from within another. */
    void (*end)(struct events *e);
    uint32_t needs; /* the stream ends when its user loses one of these permissions */
};

struct events { /* in the exchange's arena; events.c's but for x */
    struct http_exchange *x;
    const struct events_ops *ops;
    struct http_stream *stream;
    struct list link,
        queued; /* in all of its thread; in those that wait for a turn, or for news */
    struct mail last;
    uint64_t index;
    uint64_t users; /* for auth_still_may() */
    bool quiet;     /* nothing was sent since the last heartbeat */
    bool within;    /* an event has been sent in part */
    bool ends, whole;
};

/* Is there room for one more?  False: x is answered. */
bool events_admit(struct http_exchange *x);

/* Answer x, with that index in a header, and give e its first turn.  In any case ops->end() follows. */
void events_begin(struct events *e, struct http_exchange *x, const struct events_ops *ops,
                  uint64_t index);

/* The bytes move out of text; they may end within an event.  If it has an error, e ends. */
void events_send(struct events *e, struct buf *text);

/* Another turn: soon; or when the feed has more than that news. */
void events_again(struct events *e);
void events_await(struct events *e, uint64_t news);

/* What may wait for the disk, or takes long, on a thread that all streams share. */
void events_aside(struct aside *a);

/* End it, with an error that says why.  Within another event the connection is broken instead. */
void events_fail(struct events *e, enum err code, const char *why);

/* As start(), stop() and free() of app.h.  Every front end may call them. */
MUST_USE enum err events_start(struct backend *b, struct gateway *g, struct why *why);
void events_stop(struct backend *b);
void events_free(struct backend *b);

#endif
