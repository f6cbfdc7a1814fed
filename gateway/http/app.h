/* SPDX-License-Identifier: MIT */
/* app: a front end, which serves one protocol on the HTTP port. */
#ifndef GATEWAY_HTTP_APP_H
#define GATEWAY_HTTP_APP_H

#include "gateway/http/gateway.h"
#include "gateway/http/http.h"

enum queue_closer { QUEUE_CLOSER_STOP = 1, QUEUE_CLOSER_PAUSE = 2 };

struct gateway_app_ops {
    /* Whether a request belongs to this front end, by its headers. NULL: all do. */
    bool (*claims)(const struct http_request *r);
    /* Called before the body is read. True: *rule says where it goes. False: the client
     * is being authenticated; http_admitted() follows, unless x is gone by then. */
    bool (*admit)(struct http_exchange *x, struct http_body_rule *rule);
    /* Serve a complete request: respond exactly once, now or later, on x->thread. To keep
     * x after this returns, http_hold() it. */
    void (*dispatch)(struct http_exchange *x);
    /* Replaces the plain text errors of http_respond_text() and its like. May be NULL. */
    void (*refuse)(struct http_exchange *x, int status, const char *text);

    /* The threads exist but do not run yet, so timers and mail may be set up for any. */
    enum err (*start)(struct gateway_app *app, struct gateway *g, struct why *why);
    /* Any thread: while any closer has closed it, acknowledge a request only after it is
     * applied. Returns whether all earlier ones are applied. May be NULL. */
    bool (*close_queue)(struct gateway_app *app, enum queue_closer by, bool close);
    /* On thread 0, while all threads run: start all deferred work. Must not block. */
    void (*stop)(struct gateway_app *app);
    /* After stop(), on the stopping thread: blocks while acknowledged work remains and the
     * cluster has a leader. May be NULL. */
    void (*drain)(struct gateway_app *app);
    /* No thread runs any more. Called if start() has set the state, even if it failed. */
    void (*free)(struct gateway_app *app);
};

#endif
