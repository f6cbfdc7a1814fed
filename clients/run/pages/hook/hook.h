/* SPDX-License-Identifier: MIT */
/*
 * Threads that receive a filter's notifications and run a handler for each.
 *
 * A signal can interrupt a trapped call until it is received, and before Linux 5.19 until its
 * response. So one thread must always be free.
 * A handler that may wait says so, and another thread takes its place. If all 64
 * wait, further calls queue in the kernel.
 */
#ifndef CLIENTS_RUN_PAGES_HOOK_HOOK_H
#define CLIENTS_RUN_PAGES_HOOK_HOOK_H

#include <pthread.h>

#include "clients/run/pages/hook/trap.h"

enum { HOOK_THREADS_MAX = 64 };

struct hook {
    int listener;
    void (*handle)(void *context, struct trap *trap);
    void *context;

    pthread_mutex_t mutex;
    pthread_cond_t wanted;
    pthread_t threads[HOOK_THREADS_MAX];
    int n_threads, n_free, n_parked, n_wanted;
    bool stopping;
};

/* Tries everything that the hook needs of the kernel, on a child of its own. */
MUST_USE enum err hook_probe(struct fd_range range, struct why *why);

/* The first three members are set, and the rest is zero. Stop it even if this fails. */
MUST_USE enum err hook_start(struct hook *hook, struct why *why);
/* Waits for running handlers, and closes the listener. */
void hook_stop(struct hook *hook);

/* For handlers. */
void hook_begin_waiting(struct hook *hook);
void hook_end_waiting(struct hook *hook);

#endif
