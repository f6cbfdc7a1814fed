/* SPDX-License-Identifier: MIT */
/*
 * confirm: asks the node at an address whether it is who somebody says it is.
 *
 * Owner: the node thread.
 */
#ifndef CORE_MEMBERSHIP_CONFIRM_H
#define CORE_MEMBERSHIP_CONFIRM_H

#include <stdint.h>

#include "core/base/err.h"

struct confirm; /* opaque */
struct net;

struct confirm_options {
    struct net *net;     /* borrowed */
    const char *id;      /* which must answer, */
    const char *addr;    /* here; copied, both */
    uint64_t directory;  /* and have this data directory; 0 = any */
    const uint8_t *key;  /* and this public key; copied; NULL = any */
    uint32_t timeout_ms; /* for a silent node; a distant one gets longer */
    /* The answer; why->code is ERR_OK if it is that node.  Once, from the event loop; c
     * must not be freed in it. */
    void (*done)(void *arg, const struct why *why);
    void *arg;
};

/* On ERR_OK the caller owns *out. */
MUST_USE enum err confirm_start(struct confirm **out, const struct confirm_options *o,
                                struct why *why);
/* done() comes no more.  NULL is allowed. */
void confirm_free(struct confirm *c);

#endif
