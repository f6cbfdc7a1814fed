/* SPDX-License-Identifier: MIT */
/*
 * The owner's writes to the store: it is the sink of the commit logic [pages#storage].
 *
 * Every request first checks the owner's token and the serial, and raises the serial. So
 * a request applies at most once, and never after a later one or a change of owner.
 *
 * The steps of a large commit are the exception. They only stage rows, each its own, so they may
 * apply in any order and more than once. They leave the serial as it is, and run on threads while
 * the next rows are read. The commit waits for them, and its serial then fences any delayed copy.
 * The serial cannot show that a restore has undone a step. So each step requires a row of the one
 * whose place it takes, and the commit requires a row of each of the last ones.
 *
 * One thread at a time. ERR_CLOSED means that the lease is lost and the outcome unknown.
 * After any other error, the cluster's files are unchanged.
 */
#ifndef CLIENTS_RUN_PAGES_UPLOAD_H
#define CLIENTS_RUN_PAGES_UPLOAD_H

#include <stdatomic.h>

#include "clients/run/pages/commit/commit.h"
#include "clients/run/pages/cluster/lease.h"
#include "clients/run/pages/report.h"
#include "clients/run/pages/cluster/staged.h"
#include "clients/run/pages/tree/barrier.h"

struct upload_file {
    struct store_file next; /* once the current request is applied */
    bool is_changed;
    /* What the last request of the current commit makes visible. */
    bool commits;
    struct content content;
    mode_t mode;
    bool may_have_excess; /* rows of pages beyond its end */
    int64_t last_row;     /* the version of the last row of the current publication */
};

/* Each step in flight has its own connection, so several fill a long link sooner. A renewal waits
 * behind those that are in the cluster's log, so the others hold back the end of their request. */
enum { UPLOAD_STEPS = 6, UPLOAD_EXECUTING_STEPS = 3 };

struct upload_step {
    struct batch batch;
    struct staged_row last_row; /* owns its data; ID 0 if no step was sent */
    pthread_t thread;
    bool is_sent, has_thread;
    struct upload *upload;
    uint64_t turn_ms; /* when it was allowed to execute; 0: not yet */
    uint64_t took_ms; /* including its transfer */
    enum err error;
    struct why why;
};

struct upload {
    struct lease *lease;
    struct store *store;
    /* Called after each commit of a file. */
    void (*on_commit)(void *context, size_t file);
    void *context;
    char *const *paths; /* optional, by file: their owners are stored too */
    size_t n_paths;

    struct upload_file *files;
    struct batch batch;
    struct upload_step steps[UPLOAD_STEPS];
    size_t n_steps; /* sent so far */
    atomic_int n_executing;
    atomic_bool is_log_slow; /* the latest step executed for long, so only one may */
    bool is_slow;            /* the latest step took long, so fewer are sent at once */
    struct staged_reader staged;
    uint64_t
        last_retry_ms; /* set once the cluster has become full during this publication */
    bool has_opened;   /* any publication: only the first resumes an import */
    bool is_open;      /* rows of earlier, failed commits are deleted */
    bool is_in_doubt;  /* a request that failed may still be applied */
    struct progress progress;
};

MUST_USE enum err upload_init(struct upload *upload, struct lease *lease,
                              struct why *why);
void upload_fini(struct upload *upload);
struct commit_sink upload_sink(struct upload *upload);

/* Deletes the pages of a commit that has failed. It also works on a full cluster, and
 * without the lease. */
void upload_abandon(struct upload *upload);
/* Deletes some rows that no reader needs, or stores a change of owners.
 * ERR_NOTHING once there are none. */
MUST_USE enum err upload_sweep(struct upload *upload, struct why *why);
/* Deletes a directory's rows in these ranges of the column `page`. */
MUST_USE enum err upload_delete(struct upload *upload, size_t file,
                                const struct barrier_excess *ranges, size_t n,
                                struct why *why);

#endif
