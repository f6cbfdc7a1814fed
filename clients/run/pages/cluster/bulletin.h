/* SPDX-License-Identifier: MIT */
/*
 * The problems that launchers have published, for --status and the console [pages#problems].
 * Ownership does not depend on them. Any thread. Errors are those of batch.h.
 */
#ifndef CLIENTS_RUN_PAGES_CLUSTER_BULLETIN_H
#define CLIENTS_RUN_PAGES_CLUSTER_BULLETIN_H

#include "clients/run/pages/cluster/store.h"
#include "clients/run/pages/monitor/problem.h"

/* It has all its texts, because a later release may have published it. */
struct bulletin_problem {
    char host[STORE_NAME_MAX]; /* of the launcher */
    char name[64], level[16], detail[PROBLEM_DETAIL_MAX], advice[256];
    int64_t since;  /* in Unix seconds; 0 if that is unknown */
    bool is_shared; /* it does not concern that host in particular */
};

struct bulletin {
    struct bulletin_problem *list; /* the caller frees it */
    size_t n, capacity;
};

/* Includes those of launchers that have died, which the caller must skip. */
MUST_USE enum err bulletin_read(const struct batch_source *source,
                                const char *application, struct bulletin *out,
                                struct why *why);

/* What a launcher has published. Zero at startup. */
struct bulletin_writer {
    int64_t id;               /* of its entry; 0 if it has none */
    uint64_t starts, details; /* hashes of the entry's parts */
    uint64_t written_ms, alter_at_ms;
};

/* Brings this launcher's entry up to date. It writes only if the entry differs. With `verifies`, it
 * reads the entry back, which a restore or another launcher may have removed. */
void bulletin_update(struct bulletin_writer *writer, const struct batch_source *source,
                     bool verifies);

#endif
