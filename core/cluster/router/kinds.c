/* SPDX-License-Identifier: MIT */
#include "core/cluster/router/kinds.h"

#include "core/net/auth/auth.h"
#include "core/base/doc.h"
#include "core/cluster/membership/membership.h"
#include "core/cluster/router/activity.h"
#include "core/cluster/router/forward.h"
#include "core/cluster/router/users.h"

/* --- before there is a node ------------------------------------------------------- */

static void kinds_closed_nodes(struct request *q)
{
    bool leader = LIST_ITEM(q, struct request_nodes, base)->leader_only;

    (void)why_set(&q->why, ERR_NOT_OPEN,
                  leader ? "leader not found" : "store nodes: store not open");
}

static void kinds_closed_ready(struct request *q)
{
    LIST_ITEM(q, struct request_ready, base)->stage =
        q->no_leader ? READY_OK : READY_NO_LEADER;
}

static void kinds_closed_status(struct request *q)
{
    struct request_status *c = LIST_ITEM(q, struct request_status, base);

    doc_add_bool(doc_add_object(c->into, "store"), "open", false);
}

/* --- the table -------------------------------------------------------------------- */

static void kinds_join(struct serve *serve, struct request *q)
{
    (void)serve;

    membership_join(q->router->membership, LIST_ITEM(q, struct request_join, base));
}

static void kinds_assign_role(struct serve *serve, struct request *q)
{
    (void)serve;

    membership_assign_role(q->router->membership,
                           LIST_ITEM(q, struct request_assign_role, base));
}

#define DATABASE(name) .service = &net_service_database, .method = NET_DATABASE_##name
#define CLUSTER(name)  .service = &net_service_cluster, .method = NET_CLUSTER_##name

const struct request_row request_kinds[REQUEST_KINDS] = {
    [REQUEST_EXECUTE] = {.here = serve_write,
                         .there = forward_execute,
                         DATABASE(EXECUTE),
                         .class = NET_CALL,
                         .needs = AUTH_EXECUTE,
                         .writes = true,
                         .keeps_answer = true,
                         .sent = METRIC_proxy_remote_executions,
                         .failed = METRIC_proxy_remote_executions_failed,
                         .retries = METRIC_cluster_num_client_execute_retries},
    [REQUEST_QUERY] = {.here = serve_read,
                       .there = forward_query,
                       DATABASE(QUERY),
                       .class = NET_CALL,
                       .needs = AUTH_QUERY,
                       .reads = true,
                       .sent = METRIC_proxy_remote_queries,
                       .failed = METRIC_proxy_remote_queries_failed,
                       .retries = METRIC_cluster_num_client_query_retries},
    [REQUEST_MIXED] = {.here = serve_request,
                       .there = forward_query,
                       DATABASE(QUERY),
                       .class = NET_CALL,
                       .needs = AUTH_QUERY | AUTH_EXECUTE,
                       .reads = true,
                       .writes = true,
                       .keeps_answer = true,
                       .sent = METRIC_proxy_remote_requests,
                       .failed = METRIC_proxy_remote_requests_failed,
                       .retries = METRIC_cluster_num_client_request_retries},
    [REQUEST_TRANSACT] = {.here = serve_transaction,
                          .there = forward_query,
                          DATABASE(TRANSACT),
                          .class = NET_CALL,
                          .needs = AUTH_QUERY | AUTH_EXECUTE, /* at most */
                          .reads = true,
                          .writes = true,
                          .keeps_answer = true,
                          .sent = METRIC_proxy_remote_requests,
                          .failed = METRIC_proxy_remote_requests_failed,
                          .retries = METRIC_cluster_num_client_request_retries},
    [REQUEST_LOAD] = {.here = serve_load_database,
                      .there = forward_load,
                      DATABASE(LOAD),
                      .class = NET_BULK,
                      .needs = AUTH_LOAD,
                      .writes = true,
                      .sent = METRIC_proxy_remote_loads,
                      .failed = METRIC_COUNT,
                      .retries = METRIC_cluster_num_client_load_retries},
    [REQUEST_BACKUP] = {.here = serve_backup,
                        .there = forward_backup,
                        DATABASE(BACKUP),
                        .class = NET_BULK,
                        .needs = AUTH_BACKUP,
                        .sent = METRIC_proxy_remote_backups,
                        .failed = METRIC_COUNT,
                        .retries = METRIC_COUNT},
    [REQUEST_REMOVE] = {.here = serve_remove,
                        .there = forward_remove,
                        CLUSTER(REMOVE),
                        .class = NET_CALL,
                        .needs = AUTH_REMOVE,
                        .writes = true,
                        .sent = METRIC_proxy_remote_remove_node,
                        .failed = METRIC_COUNT,
                        .retries = METRIC_COUNT},
    [REQUEST_ASSIGN_ROLE] = {.here = kinds_assign_role,
                             .there = forward_assign_role,
                             CLUSTER(ASSIGN_ROLE),
                             .class = NET_CALL,
                             .writes = true,
                             .sent = METRIC_COUNT,
                             .failed = METRIC_COUNT,
                             .retries = METRIC_COUNT},
    [REQUEST_STEP_DOWN] = {.here = serve_transfer_leadership,
                           .there = forward_step_down,
                           CLUSTER(STEP_DOWN),
                           .class = NET_CALL,
                           .needs = AUTH_LEADER_OPS,
                           .writes = true,
                           .sent = METRIC_proxy_remote_stepdowns,
                           .failed = METRIC_COUNT,
                           .retries = METRIC_COUNT},
    [REQUEST_USERS] = {.here = users_serve,
                       .there = users_forward,
                       CLUSTER(USERS),
                       .class = NET_CALL,
                       .needs = AUTH_EVERYTHING,
                       .writes = true,
                       .sent = METRIC_COUNT,
                       .failed = METRIC_COUNT,
                       .retries = METRIC_COUNT},
    [REQUEST_ANALYZE] = {.here = serve_analyze},
    [REQUEST_BOOT] = {.here = serve_boot},
    [REQUEST_NODES] = {.here = infos_nodes, .closed = kinds_closed_nodes},
    [REQUEST_READY] = {.here = infos_ready, .closed = kinds_closed_ready},
    [REQUEST_SNAPSHOT] = {.here = serve_snapshot},
    [REQUEST_REAP] = {.here = serve_reap},
    [REQUEST_STATUS] = {.here = router_status, .closed = kinds_closed_status},
    [REQUEST_ACTIVITY] = {.here = activity_serve},
    [REQUEST_JOIN] = {.here = kinds_join},
};
