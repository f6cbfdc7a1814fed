/* SPDX-License-Identifier: MIT */
/* Shared by the adoption*.c files. Thread: the main thread, except where noted. */
#ifndef CORE_SERVER_ADOPTION_INTERNAL_H
#define CORE_SERVER_ADOPTION_INTERNAL_H

#include <pthread.h>

#include "core/adoption/ballot.h"
#include "core/adoption/exchange.h"
#include "core/adoption/fence.h"
#include "core/adoption/convert.h"
#include "core/server/adoption.h"
#include "core/server/options.h"
#include "core/server/server.h"
#include "gateway/http/app.h"

struct adoption {
    bool is_recorded; /* the directory was adopted, or has inherited a storage mode */
    bool on_disk;     /* the recorded mode */
    struct exchange exchange; /* owns its keys */

    /* The gateway's threads read these. */
    atomic_bool is_running;
    struct verdict verdict; /* constant unless is_running */
    struct gateway_app_ops routes;
    char scratch[PATH_MAX];
    pthread_mutex_t lock; /* guards state and failures */
    char state[2048];
    char failures[1024]; /* why other nodes do not respond, while this one waits */
};

/* --- adoption.c --- */

const char *adoption_node_id(const struct options *opt);
bool adoption_may_join(const struct options *opt);
/* Converts the source into FENCE_STAGE, with its members and verdict. led: this node was rqlite's
 * last leader. ERR_CONFLICT if the operator must choose the source. */
MUST_USE enum err adoption_prepare(struct server *s, const struct adoption_source *source,
                                   bool led, struct why *why);
/* Makes a FENCE_STAGE without data. */
MUST_USE enum err adoption_prepare_empty(struct server *s, struct why *why);
/* Fences rqlite out, and moves FENCE_STAGE into place. */
MUST_USE enum err adoption_commit(struct server *s, const struct adoption_source *source,
                                  struct why *why);

/* --- adoption_cluster.c --- */

/* Takes part in the vote, until the directory is a member's. source is NULL if an earlier
 * start has voted. */
MUST_USE enum err adoption_vote(struct server *s, const struct adoption_source *source,
                                struct why *why);

/* --- adoption_http.c --- */

/* Opens the HTTP port ahead of the data directory. */
MUST_USE enum err adoption_listen_http(struct server *s, struct why *why);
/* Shows the state in /readyz and /status, and logs it if it is new. */
void adoption_report(struct server *s, const char *state);

#endif
