/* SPDX-License-Identifier: MIT */
/*
 * The standbys of an application, as each reports itself [pages#ownership]. It helps to
 * choose the next owner, but safety does not depend on it. Errors are those of batch.h.
 */
#ifndef CLIENTS_RUN_PAGES_ROSTER_H
#define CLIENTS_RUN_PAGES_ROSTER_H

#include "clients/run/pages/cluster/store.h"

struct roster_standby {
    char host[STORE_NAME_MAX];
    int64_t
        lag_ms; /* since it last had everything; -1 during its first download, or if full */
    bool is_ready;   /* the lag is less than its lease */
    bool has_failed; /* its program has lately failed the health check */
    int64_t priority;
    bool is_full;       /* its disk */
    int64_t expires_at; /* its report; in Unix seconds, by the voters' time */
};

struct roster {
    struct roster_standby *list; /* the caller frees it */
    size_t n, capacity;
};

/* The standbys that had reported within their lease at the owner's last renewal. It reads no
 * clock, so without a live owner it includes those that have died since. */
MUST_USE enum err roster_read(const struct batch_source *source, const char *application,
                              struct roster *out, struct why *why);
/* Drops those whose report has expired at this time. */
void roster_expire(struct roster *roster, int64_t now);

/*
 * How many distinct priorities above this one had a ready standby when the owner was last
 * alive. It includes standbys that an outage has silenced since.
 */
MUST_USE enum err roster_count_ranks_above(const struct batch_source *source,
                                           const char *application, const char *key,
                                           int64_t priority, int64_t *out,
                                           struct why *why);

/* Reports this launcher, under a key that it keeps across restarts. A NULL standby removes
 * it. It gives up after a moment, so that it cannot delay a takeover. */
void roster_report(const char *application, const char *key,
                   const struct roster_standby *standby, int64_t lease_ms);

#endif
