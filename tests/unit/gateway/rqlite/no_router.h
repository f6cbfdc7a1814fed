/* SPDX-License-Identifier: MIT */
/*
 * no_router: for tests that are linked with the handlers and call none that needs a router.
 */
#ifndef TESTS_UNIT_API_NO_ROUTER_H
#define TESTS_UNIT_API_NO_ROUTER_H

#include "core/cluster/router/router.h"

void router_submit(struct router *router, struct request *q)
{
    (void)router, (void)q;
}

bool router_has_leader(struct router *router, struct why *why)
{
    (void)router, (void)why;
    return false;
}

bool router_expects_leader(struct router *router, struct why *why)
{
    return router_has_leader(router, why);
}

uint64_t router_commit_index(struct router *router)
{
    (void)router;
    return 0;
}

struct lineage router_lineage(struct router *router)
{
    (void)router;
    return (struct lineage){0};
}

enum err router_check_position(struct router *router, uint64_t cluster_id,
                               struct why *why)
{
    (void)router, (void)cluster_id, (void)why;
    return ERR_OK;
}

struct feed *router_feed(struct router *router)
{
    (void)router;
    return NULL;
}

#endif
