/* SPDX-License-Identifier: MIT */
/*
 * kinds: what there is to know of each kind of request on its way, which is the same for
 * all else.  Only who packs or unpacks one asks which it is.  Internal to core/cluster/router.
 */
#ifndef CORE_REQUEST_KINDS_H
#define CORE_REQUEST_KINDS_H

#include <stdbool.h>
#include <stdint.h>

#include "core/fsm/request/request.h"
#include "core/base/metrics.h"
#include "core/net/rpc/client.h"

struct forward;
struct serve;

struct request_row {
    /* Does it on this node, or refuses it, and ends in settled(): ERR_NOT_LEADER if only the
     * leader can. */
    void (*here)(struct serve *serve, struct request *q);
    /* Until there is a node: what is said instead of "store not open"; may be NULL. */
    void (*closed)(struct request *q);

    /* For what the leader does for other nodes; NULL: each does it itself. */
    enum err (*there)(struct forward *f, struct net_request_options *o, struct why *why);
    const struct net_service *service; /* its method there */
    unsigned method;
    enum net_class class; /* NET_BULK: a file, piece by piece */
    uint32_t needs;       /* of enum auth_permission: all that its caller needs there */

    bool reads;        /* perhaps a read: then it is given up when its caller has left */
    bool writes;       /* one that was lost from sight may have had an effect */
    bool keeps_answer; /* so the leader recognises a repeat (answers.h) */
    enum metric sent, failed, retries; /* METRIC_COUNT: not counted */
};

extern const struct request_row request_kinds[REQUEST_KINDS];

#endif
