/* SPDX-License-Identifier: MIT */
/*
 * The owner's lease, which a thread of its own renews.
 *
 * It decides only when the program runs. Every write also checks the owner's token, so
 * no clock can make a deposed owner commit.
 *
 * Any thread, between lease_start() and lease_stop().
 */
#ifndef CLIENTS_RUN_PAGES_LEASE_H
#define CLIENTS_RUN_PAGES_LEASE_H

#include <pthread.h>

#include "clients/run/pages/cluster/succession.h"

struct lease {
    struct store *store;
    int64_t token, period_ms;
    _Atomic int64_t serial; /* the latest that the cluster has acknowledged */
    _Atomic uint64_t deadline_ms;
    _Atomic bool is_lost;
    struct why loss; /* once it is lost */

    pthread_t thread;
    pthread_mutex_t mutex;
    pthread_cond_t changed;
    struct why failure; /* of the current renewal's last attempt */
    bool stopping, has_thread;
};

/* Milliseconds that also pass while the machine is suspended. */
uint64_t lease_now_ms(void);
/* An is_cancelled() for a batch_source, whose context is a uint64_t of lease_now_ms(). */
bool lease_is_past(void *deadline_ms);
int64_t lease_new_token(void);

/* The store shows this launcher's claim. Until lease_stop(), its requests are cancelled
 * when the lease is lost. A lease that cannot start is lost from the beginning. */
void lease_start(struct lease *lease, struct store *store);
/* With a cause, it releases the lease: a standby may take over at once. After a move,
 * only the successor may. */
void lease_stop(struct lease *lease, const struct term_cause *cause, bool hands_over);

bool lease_is_lost(struct lease *lease);
/* Ends the lease for a reason, and sends SIGCHLD to wake the supervising thread. */
void lease_give_up(struct lease *lease, const char *format, ...) PRINTF_LIKE(2, 3);
/* Gives it up if this result of a write shows that the cluster has another owner. */
void lease_check_write(struct lease *lease, enum err e);
/* Sleeps. Returns false as soon as the lease is lost or `*stop` is set by lease_wake(). */
bool lease_pause(struct lease *lease, uint64_t ms, const bool *stop);
void lease_wake(struct lease *lease, bool *stop);

#endif
