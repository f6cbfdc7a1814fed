/* SPDX-License-Identifier: MIT */
/*
 * live: the queries that are watched, each evaluated once for all who watch it
 * [live-queries].
 *
 *     a watcher's thread  -- live_ask() -->  gateway thread 0  -- a read -->  a reader
 *                         <-- on_answer --
 *
 * A watcher asks when he has sent all that he had, and is answered when there is a result that he
 * has not had.  So nothing queues up for him, and he holds one result at most.
 *
 * Owner: gateway thread 0.  A watcher's calls and callbacks are on his own thread; nothing locks.
 */
#ifndef GATEWAY_API_LIVE_H
#define GATEWAY_API_LIVE_H

#include "core/base/budget.h"
#include "core/base/list.h"
#include "core/base/mailbox.h"
#include "gateway/json/params.h"

struct doc;
struct gateway;
struct router;

struct live_key { /* what makes a query distinct */
    struct param_text sql;
    uint64_t form;      /* as struct params has them present */
    int64_t timeout_ns; /* 0 = none was given */
    const char *grants; /* of the watcher; equal ones have the same address (auth.h) */
};

struct live_watcher {
    /* The caller's to fill in; all else begins as zero. */
    struct gateway_thread *thread;
    struct live *live;
    struct live_key key;
    struct budget *budget; /* of his user or address; it outlives him */
    /* One line of JSON, which stays until the next call.  NULL: there is no memory for him. */
    void (*on_answer)(struct live_watcher *w, const uint8_t *text, size_t len);
    void (*on_left)(struct live_watcher *w);

    /* live.c's */
    struct mail asks, leaves; /* each there and back */
    const uint8_t *text;      /* goes back with the first, as the next */
    size_t len;
    struct live_query *query;
    struct live_result *result;
    struct list link, waiting, holding;
    uint64_t news; /* of the feed when he came: he gets nothing older */
    bool joined;
};

/* What may be kept for a watcher besides results: the caller has it covered. */
size_t live_bytes(const struct live_key *key);

/* on_answer() follows once, unless he leaves before.  Not again until then. */
void live_ask(struct live_watcher *w);
/* Once, if he has ever asked.  The caller keeps w, and holds its thread, until on_left().  An answer
 * may come before that, whose text is gone. */
void live_leave(struct live_watcher *w);

/* Figures for /status.  Any thread. */
void live_status(struct live *l, struct doc *into);

/* As start() and free() of app.h.  It stops when its watchers leave. */
MUST_USE enum err live_start(struct live **out, struct gateway *g, struct router *router,
                             struct why *why);
void live_free(struct live *l);

#endif
