/* SPDX-License-Identifier: MIT */
/*
 * aside: work for a request that would keep the other connections of its thread waiting [A8].
 * One more thread does it, one request after the other, and clients take turns.
 */
#ifndef GATEWAY_HTTP_ASIDE_H
#define GATEWAY_HTTP_ASIDE_H

#include "core/base/list.h"
#include "core/base/mailbox.h"
#include "gateway/http/http.h"

struct asides; /* that thread, and who waits for it */

struct aside { /* in the exchange's arena */
    struct mail mail;
    struct list link;
    struct http_exchange *x;
    void (*work)(struct aside *a); /* on that thread; x belongs to it meanwhile */
    void (*then)(
        struct aside *a); /* on x's again; if x is gone, perhaps without work() */
};

/* Its thread runs.  *out is to be ended, also after an error. */
MUST_USE enum err aside_start(struct asides **out, const char *name, struct why *why);
/* When no exchange is left; NULL is allowed. */
void aside_end(struct asides *s);
/* On the thread of a->x. */
void aside_submit(struct asides *s, struct aside *a);

#endif
