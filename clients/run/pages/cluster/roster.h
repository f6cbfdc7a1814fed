/* SPDX-License-Identifier: MIT */
/*
 * The standbys of an application, as each reports itself [pages#ownership]. Only operators
 * and health checks use this; ownership does not depend on it. Errors are those of batch.h.
 */
#ifndef CLIENTS_RUN_PAGES_ROSTER_H
#define CLIENTS_RUN_PAGES_ROSTER_H

#include "clients/run/pages/cluster/store.h"

struct roster_standby {
    char host[STORE_NAME_MAX];
    int64_t lag_ms;  /* since it last had everything; -1 during its first download */
    bool is_ready;   /* the lag is less than its lease */
    bool has_failed; /* its program has lately failed the health check */
};

struct roster {
    struct roster_standby *list; /* the caller frees it */
    size_t n, capacity;
};

/* The standbys that have reported within their lease. */
MUST_USE enum err roster_read(const struct batch_source *source, const char *application,
                              struct roster *out, struct why *why);

/* Reports this launcher, under a key that it keeps across restarts. A NULL standby removes
 * it. It gives up after a moment, so that it cannot delay a takeover. */
void roster_report(const char *application, const char *key,
                   const struct roster_standby *standby, int64_t lease_ms);

#endif
