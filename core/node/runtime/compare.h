/* SPDX-License-Identifier: MIT */
/*
 * Compares the replicas' contents once if the data comes from directory format 1, by
 * proposing a content check (core/db/engine/content_check.h). A file in the data directory
 * records that this node has applied one.
 *
 * Thread: node thread only.
 */
#ifndef CORE_NODE_RUNTIME_COMPARE_H
#define CORE_NODE_RUNTIME_COMPARE_H

#include <stdatomic.h>

#include "core/fsm/request/request.h"

struct node;

struct compare {
    bool due;
    atomic_bool proposing; /* request is in use */
    uint64_t term;         /* of the latest proposal */
    struct request_query request;
};

void compare_init(struct node *n);
/* After each turn. */
void compare_consider(struct node *n);

#endif
