/* SPDX-License-Identifier: MIT */
/* activity: how a front end prepares a REQUEST_ACTIVITY [http-api#activity]. Pure. */
#ifndef CORE_FSM_REQUEST_ACTIVITY_H
#define CORE_FSM_REQUEST_ACTIVITY_H

#include "core/base/grants.h"
#include "core/fsm/request/request.h"
#include "core/net/auth/auth.h"

enum { /* a client needs one of them */
       ACTIVITY_PERMISSIONS =
           AUTH_QUERY | AUTH_EXECUTE | AUTH_LOAD | AUTH_STATUS | AUTH_LEADER_OPS
};

static inline bool activity_is_cancel(const Rqlite__ActivityRequest *in)
{
    return *in->id || *in->tag;
}

enum { ACTIVITY_TIMEOUT_NS = 2000000000 }; /* the default wait for another member */

/* A timeout_ns that reports a silent member before the caller's deadline (0: none). */
static inline int64_t activity_timeout_within(uint64_t deadline_ns)
{
    return deadline_ns / 2 < ACTIVITY_TIMEOUT_NS ? (int64_t)(deadline_ns / 2) : 0;
}

/* A user who may read only some tables sees no statement of another user. */
static inline bool activity_is_limited(const char *grants)
{
    return !grants_permit(grants, "query", NULL);
}

/* For front ends. With an empty id and tag, the request lists. Texts are borrowed. */
static inline void activity_init(struct request_activity *c, struct arena *arena,
                                 const char *id, const char *tag, uint32_t granted,
                                 const char *grants)
{
    c->arena = arena;
    rqlite__activity_request__init(&c->in);
    c->in.id = (char *)id;
    c->in.tag = (char *)tag;
    c->hides_literals = !(granted & AUTH_QUERY) || activity_is_limited(grants);
    c->in.any_user =
        *id ? granted & AUTH_LEADER_OPS
            : !*tag && (granted & AUTH_STATUS) && !activity_is_limited(grants);
}

#endif
