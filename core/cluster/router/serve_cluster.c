/* SPDX-License-Identifier: MIT */
/*
 * serve_cluster: the service Cluster: what other nodes ask about who belongs to it.
 */
#include <string.h>

#include "core/cluster/router/internal.h"
#include "core/cluster/router/kinds.h"
#include "core/cluster/router/permit.h"
#include "core/cluster/router/users.h"

static struct membership *serve_membership_of(const struct net_call *c)
{
    return ((struct router *)net_call_service_arg(c))->membership;
}

/* After an assignment, the user of -join-as may have only the permission for the former role. A
 * member that requests its listed role gains nothing by that. */
static bool serve_may_keep_role(const struct net_call *c, const Rqlite__JoinRequest *q)
{
    const struct router *router = net_call_service_arg(c);
    const struct net_peer *from = net_call_peer(c);
    struct raft_config members;

    if (from->standing == NET_STRANGER || strcmp(from->hello.node_id, q->id) != 0 ||
        state_members(node_state(router->node), &members))
        return false;
    const struct raft_member *m = raft_config_find(&members, q->id);
    const bool may =
        m && m->voter == (bool)q->voter && (from->standing == NET_MEMBER || !m->voter);

    raft_config_fini(&members);
    return may;
}

static void serve_join(struct net_call *c, const ProtobufCMessage *message,
                       uint32_t granted)
{
    const Rqlite__JoinRequest *q = (const void *)message;

    if (net_call_meta(c)->node_authority) /* that is for itself, and removes nobody */
        granted = q->again && strcmp(net_call_peer(c)->hello.node_id, q->id) == 0
                      ? granted & ~(uint32_t)AUTH_REMOVE
                      : 0;
    if (granted & (q->voter ? AUTH_JOIN : AUTH_JOIN_READ_ONLY) ||
        (granted & (AUTH_JOIN | AUTH_JOIN_READ_ONLY) && serve_may_keep_role(c, q)))
        membership_on_join(serve_membership_of(c), c, q, granted & AUTH_REMOVE);
    else
        permit_refuse(c);
}

static void serve_on_join(struct net_call *c, const ProtobufCMessage *message)
{
    struct router *router = net_call_service_arg(c);

    (void)message;
    metrics_add(router->o.metrics, METRIC_cluster_num_join_req, 1);
    permit_then(router, c, AUTH_JOIN | AUTH_JOIN_READ_ONLY | AUTH_REMOVE, serve_join);
}

static void serve_notify(struct net_call *c, const ProtobufCMessage *message,
                         uint32_t granted)
{
    (void)granted;
    membership_on_notify(serve_membership_of(c), c, (const void *)message);
}

static void serve_on_notify(struct net_call *c, const ProtobufCMessage *message)
{
    struct router *router = net_call_service_arg(c);

    (void)message;
    metrics_add(router->o.metrics, METRIC_cluster_num_notify_req, 1);
    permit_then(router, c, AUTH_JOIN, serve_notify);
}

/* --- what goes through the router ------------------------------------------------- */

struct served { /* in the call's arena */
    struct net_call *call;
    union {
        struct request base;
        struct request_remove remove;
        struct request_assign_role role;
        struct request_step_down step_down;
        struct request_change change;
    } u;
};

static void served_done(struct request *q)
{
    struct net_call *c = LIST_ITEM(q, struct served, u.base)->call;
    const Rqlite__Empty reply = RQLITE__EMPTY__INIT;

    if (q->why.code)
        net_call_end(c, q->why.code, q->why.text);
    else
        net_call_reply(c, &reply.base);
}

/* NULL: c is answered. */
static struct served *served_new(struct net_call *c, enum request_kind kind)
{
    struct served *s = arena_calloc(net_call_arena(c), 1, sizeof *s);

    if (s == NULL) {
        net_call_end(c, ERR_NOMEM, "out of memory");
        return NULL;
    }
    s->call = c;
    s->u.base.kind = kind;
    s->u.base.from_node = true;
    s->u.base.done = served_done;
    return s;
}

static void serve_remove_node(struct net_call *c, const ProtobufCMessage *message,
                              uint32_t granted)
{
    struct served *s = served_new(c, REQUEST_REMOVE);

    (void)granted;
    if (s == NULL) return;
    s->u.remove.id = ((const Rqlite__RemoveRequest *)message)->id;
    s->u.remove.leaves = ((const Rqlite__RemoveRequest *)message)->leaves;
    router_submit(net_call_service_arg(c), &s->u.base);
}

static void serve_on_remove(struct net_call *c, const ProtobufCMessage *message)
{
    struct router *router = net_call_service_arg(c);

    (void)message;
    metrics_add(router->o.metrics, METRIC_cluster_num_remove_node_req, 1);
    permit_then(router, c, request_kinds[REQUEST_REMOVE].needs, serve_remove_node);
}

/* Either permission suffices. */
enum { MAY_PROMOTE = AUTH_JOIN | AUTH_PROMOTE, MAY_DEMOTE = AUTH_REMOVE | AUTH_DEMOTE };

static void serve_assign_role(struct net_call *c, const ProtobufCMessage *message,
                              uint32_t granted)
{
    const Rqlite__AssignRoleRequest *m = (const void *)message;

    if (!(granted & (m->voter ? MAY_PROMOTE : MAY_DEMOTE))) {
        permit_refuse(c);
        return;
    }
    struct served *s = served_new(c, REQUEST_ASSIGN_ROLE);

    if (s == NULL) return;
    s->u.role.id = m->id;
    s->u.role.voter = m->voter;
    router_submit(net_call_service_arg(c), &s->u.base);
}

static void serve_on_assign_role(struct net_call *c, const ProtobufCMessage *message)
{
    (void)message;
    permit_then(net_call_service_arg(c), c, MAY_PROMOTE | MAY_DEMOTE, serve_assign_role);
}

static void serve_step_down(struct net_call *c, const ProtobufCMessage *message,
                            uint32_t granted)
{
    const Rqlite__StepDownRequest *m = (const void *)message;
    struct served *s = served_new(c, REQUEST_STEP_DOWN);

    (void)granted;
    if (s == NULL) return;
    s->u.step_down.id = m->id[0] ? m->id : NULL;
    s->u.step_down.wait = m->wait;
    router_submit(net_call_service_arg(c), &s->u.base);
}

static void serve_on_step_down(struct net_call *c, const ProtobufCMessage *message)
{
    struct router *router = net_call_service_arg(c);

    (void)message;
    metrics_add(router->o.metrics, METRIC_cluster_num_stepdown_req, 1);
    permit_then(router, c, request_kinds[REQUEST_STEP_DOWN].needs, serve_step_down);
}

/* A holder can delay every write, and a read replica may be run by a user who can only read. */
static void serve_read_lease(struct net_call *c, const ProtobufCMessage *message,
                             uint32_t granted)
{
    const struct router *router = net_call_service_arg(c);
    const Rqlite__ReadLeaseRequest *m = (const void *)message;
    const struct net_peer *from = net_call_peer(c);

    if (net_call_meta(c)->grants) granted &= ~(uint32_t)AUTH_EXECUTE;
    if (m->period_ms && from->standing != NET_MEMBER && !granted) {
        net_call_refuse(c, ERR_UNAUTHORIZED,
                        "a read replica needs -join-as with a user that has the join or "
                        "execute permission");
        return;
    }
    if (m->period_ms && (m->period_ms < RAFT_READ_LEASE_MIN_MS ||
                         m->period_ms > RAFT_READ_LEASE_MAX_MS)) {
        net_call_refuse(c, ERR_INVALID, "the period is out of range");
        return;
    }
    struct served *s = served_new(c, REQUEST_JOIN);

    if (s == NULL) return;
    s->u.change = (struct request_change){.base.settled = served_done,
                                          .id = from->hello.node_id,
                                          .directory = m->directory,
                                          .sets_read_lease = true,
                                          .read_lease_ms = m->period_ms};
    serve_change(node_serve(router->node), &s->u.change);
}

static void serve_on_read_lease(struct net_call *c, const ProtobufCMessage *message)
{
    struct router *router = net_call_service_arg(c);

    (void)message;
    switch (net_call_peer(c)->standing) {
    case NET_STRANGER: permit_refuse(c); break;
    case NET_READER:
        permit_optional(router, c, AUTH_JOIN | AUTH_EXECUTE, serve_read_lease);
        break;
    case NET_MEMBER: permit_anybody(router, c, serve_read_lease); break;
    }
}

static void serve_on_info(struct net_call *c, const ProtobufCMessage *message)
{
    (void)message;
    permit_anybody(net_call_service_arg(c), c, infos_answer);
}

const struct net_method serve_cluster_methods[NET_CLUSTER_METHODS] = {
    [NET_CLUSTER_JOIN] = {.on_call = serve_on_join, .late = true},
    [NET_CLUSTER_NOTIFY] = {.on_call = serve_on_notify, .late = true},
    [NET_CLUSTER_REMOVE] = {.on_call = serve_on_remove, .late = true},
    [NET_CLUSTER_STEP_DOWN] = {.on_call = serve_on_step_down, .late = true},
    [NET_CLUSTER_INFO] = {.on_call = serve_on_info, .late = true},
    [NET_CLUSTER_READ_LEASE] = {.on_call = serve_on_read_lease, .late = true},
    [NET_CLUSTER_ASSIGN_ROLE] = {.on_call = serve_on_assign_role, .late = true},
    [NET_CLUSTER_USERS] = {.on_call = users_on_call, .late = true},
};
