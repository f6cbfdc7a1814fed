/* SPDX-License-Identifier: MIT */
/*
 * Puts the grants of a limited user into the message of a request, whichever protocol it came
 * by. From there they reach the leader and the log (core/base/grants.h).
 *
 * Thread: the one that has the request.
 */
#ifndef CORE_CLUSTER_ROUTER_LIMITED_H
#define CORE_CLUSTER_ROUTER_LIMITED_H

#include "core/fsm/request/request.h"

/* Would grants limit it? A heartbeat or a probe of the log index has no statement. */
bool limited_has_sql(const struct request *q);

/* For a request with grants. False: it must fail, and q->why says why. */
MUST_USE bool limited_begin(struct request *q);
/* Gives the caller its own message back, also after a failure. */
void limited_end(struct request *q);

#endif
