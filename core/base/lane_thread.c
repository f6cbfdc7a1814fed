/* SPDX-License-Identifier: MIT */
/* Separate from lane.c, which the simulator replaces. */
#include "core/base/lane.h"

#include <errno.h>
#include <pthread.h>

enum err lane_thread(pthread_t *out, const char *name, size_t stack_bytes,
                     void *(*main)(void *arg), void *arg, struct why *why)
{
    pthread_attr_t attr;
    int rc;

    pthread_attr_init(&attr);
    if (stack_bytes) pthread_attr_setstacksize(&attr, stack_bytes);
    rc = pthread_create(out, &attr, main, arg);
    pthread_attr_destroy(&attr);
    if (rc != 0) {
        errno = rc;
        return why_errno(why, "start the %s thread", name);
    }
    (void)pthread_setname_np(*out, name);
    return ERR_OK;
}
