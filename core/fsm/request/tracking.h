/* SPDX-License-Identifier: MIT */
/* tracking: a request's entry in the activity list (core/cluster/router/registry.h). */
#ifndef CORE_FSM_REQUEST_TRACKING_H
#define CORE_FSM_REQUEST_TRACKING_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

#include "core/base/list.h"

enum request_stage {
    STAGE_STARTING, /* includes a read's wait for the log */
    STAGE_FORWARDED,
    STAGE_AWAITS_READER,
    STAGE_ON_READER,
    STAGE_AWAITS_LEASE,
    STAGE_AWAITS_LOCK,
    STAGE_WRITING, /* waits for a quorum, or for other entries */
    STAGE_APPLYING
};

/* Shared by all requests of one client call. All fields may be zero. */
struct request_identity {
    uint64_t id;       /* assigned on submission if 0 */
    const char *tag;   /* chosen by the client; borrowed */
    uint64_t serial;   /* part of the tag */
    uint64_t tag_hash; /* replaces both in a forwarded request */
    bool owned; /* all of its SQL is from request.user, who may see and cancel it */
};

struct request_tracking {
    struct list link;
    struct registry_shard *shard; /* NULL: not listed */
    uint64_t since_ms;
    const uint8_t *packed; /* a REQUEST_EXECUTE before the leader appends to it */
    uint32_t packed_len;
    _Atomic uint8_t stage;        /* enum request_stage */
    _Atomic uint64_t transaction; /* activity ID of its transaction, or 0 */
};

#endif
