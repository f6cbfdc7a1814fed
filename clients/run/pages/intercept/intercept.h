/* SPDX-License-Identifier: MIT */
/*
 * Connects the hook with the commit logic: finds the file that a trapped call concerns,
 * and turns the verdict into its response. Calls on other files continue without a lock.
 * Thread: those of the hook.
 */
#ifndef CLIENTS_RUN_PAGES_INTERCEPT_H
#define CLIENTS_RUN_PAGES_INTERCEPT_H

#include "clients/run/pages/commit/commit.h"
#include "clients/run/pages/intercept/flight.h"
#include "clients/run/pages/hook/hook.h"
#include "clients/run/pages/cluster/lease.h"
#include "clients/run/pages/tree/barrier.h"
#include "clients/run/pages/intercept/unused.h"

struct intercept {
    struct hook hook;
    struct fd_range range;
    struct lease *lease;
    pthread_mutex_t mutex; /* take it with intercept_acquire() */
    struct commit_group group;
    struct barrier *barrier; /* of the directory, or NULL */
    struct unused unused;
    struct flight flight; /* the last rename or synchronous write in the directory */
    /* With range.traps_users: a process is about to become this user. Locked. */
    void (*on_user)(void *context, uid_t user);
    void (*on_group)(void *context, gid_t group); /* or to join this group */
    void *context;
    atomic_bool has_synced_stderr; /* some process's has had O_SYNC or O_DSYNC */
    atomic_bool has_warned_of_signals, has_warned_of_landlock;
};

/* The hook's handler. Once the lease is lost, calls on the databases get no response:
 * SQLite ignores some errors, and the program is about to be killed. */
void intercept_handle(void *intercept, struct trap *trap);

/* The lock for the group and the barrier, except their paths. It also waits for the end of
 * the flight, so its holder never sees a part of it. */
void intercept_acquire(struct intercept *in);
void intercept_release(struct intercept *in);

/* Reports a refusal, or gives up the lease if the file is displaced. Without a path, it
 * concerns the directory. */
void intercept_report(struct intercept *in, const char *path, enum verdict verdict,
                      const struct why *why);

#endif
