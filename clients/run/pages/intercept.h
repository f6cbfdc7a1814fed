/* SPDX-License-Identifier: MIT */
/*
 * Connects the hook with the commit logic: finds the file that a trapped call concerns,
 * and turns the verdict into its response. Calls on other files continue without a lock.
 * Thread: those of the hook.
 */
#ifndef CLIENTS_RUN_PAGES_INTERCEPT_H
#define CLIENTS_RUN_PAGES_INTERCEPT_H

#include "clients/run/pages/commit/commit.h"
#include "clients/run/pages/hook/hook.h"
#include "clients/run/pages/lease.h"
#include "clients/run/pages/unused.h"

struct intercept {
    struct hook hook;
    struct fd_range range;
    struct lease *lease;
    pthread_mutex_t mutex; /* for the group, except its paths */
    struct commit_group group;
    struct unused unused;
};

/* The hook's handler. Once the lease is lost, calls on the databases get no response:
 * SQLite ignores some errors, and the program is about to be killed. */
void intercept_handle(void *intercept, struct trap *trap);

/* Reports a refusal, or gives up the lease if the file is displaced. */
void intercept_report(struct intercept *in, size_t file, enum verdict verdict,
                      const struct why *why);

#endif
