/* SPDX-License-Identifier: MIT */
/*
 * aside: work for a request that would keep the other connections of its thread waiting [A8].
 * One more thread does it, one request after the other.
 */
#ifndef GATEWAY_HTTP_ASIDE_H
#define GATEWAY_HTTP_ASIDE_H

#include "core/base/mailbox.h"
#include "gateway/http/http.h"

struct lane;

struct aside { /* in the exchange's arena */
    struct mail mail;
    struct http_exchange *x;
    void (*work)(struct aside *a); /* on that thread; x belongs to it meanwhile */
    void (*then)(struct aside *a); /* on x's again, also if its client has left */
};

/* Its thread runs.  Ended by lane_stop() and lane_free(), when no exchange is left. */
MUST_USE enum err aside_start(struct lane **out, struct why *why);
/* On the thread of a->x. */
void aside_submit(struct aside *a);

#endif
