/* SPDX-License-Identifier: MIT */
#include "clients/run/forward/session/background.h"

#include <pthread.h>
#include <signal.h>

bool background_start(void *(*run)(void *))
{
    sigset_t all, original;
    pthread_t thread;

    sigfillset(&all);
    pthread_sigmask(SIG_SETMASK, &all, &original);
    bool started = !pthread_create(&thread, NULL, run, NULL);

    pthread_sigmask(SIG_SETMASK, &original, NULL);
    if (started) pthread_detach(thread);
    return started;
}
