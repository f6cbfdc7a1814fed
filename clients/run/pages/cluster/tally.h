/* SPDX-License-Identifier: MIT */
/*
 * What each host has set aside, for --status [pages#local-files]. Nothing else depends on it.
 * Errors are those of batch.h. One thread at a time.
 */
#ifndef CLIENTS_RUN_PAGES_CLUSTER_TALLY_H
#define CLIENTS_RUN_PAGES_CLUSTER_TALLY_H

#include "clients/run/pages/cluster/store.h"
#include "clients/run/pages/options.h"

struct tally_host {
    char host[STORE_NAME_MAX], path[PATH_MAX]; /* of --dir, or of the first --db */
    int64_t files, bytes;
};

struct tally {
    struct tally_host *list; /* the caller frees it */
    size_t n, capacity;
};

/* The hosts that have something, and have reported within a day. */
MUST_USE enum err tally_read(const struct batch_source *source, const char *application,
                             struct tally *out, struct why *why);

/* Zero at startup. */
struct tally_reporter {
    int64_t files, bytes;
    uint64_t count_at_ms, report_at_ms;
};

/* Counts this host's files every few seconds, or with `at_once`, and reports a change. It gives up
 * after a moment. */
void tally_update(struct tally_reporter *reporter, const struct pages_options *options,
                  const char *application, bool at_once);

#endif
