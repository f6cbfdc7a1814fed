/* SPDX-License-Identifier: MIT */
/* methods: the gRPC front end and its table of methods. */
#ifndef GATEWAY_GRPC_METHODS_H
#define GATEWAY_GRPC_METHODS_H

#include "core/base/metrics.h"
#include "gateway/grpc/call.h"
#include "gateway/http/app.h"

extern const struct gateway_app_ops grpc_app;

/* Takes one message of a client stream, borrowed for the call. May finish the call. */
typedef void grpc_consumer(struct grpc_call *c, const void *message);

struct grpc_method {
    const char *path;
    const ProtobufCMessageDescriptor *type; /* of its requests */
    /* Runs when the client has closed its stream, or first if the method is duplex. */
    grpc_callback *handler;
    enum metric counter;   /* METRIC_COUNT = none */
    uint32_t needs, wants; /* permissions: required, and used if granted */
    bool needs_any;        /* one of wants is required */
    bool large;            /* messages up to -http-max-body-bytes; otherwise 64 KiB */
    bool counted;          /* against -http-max-requests */
    bool duplex;
    bool reports_quorum;       /* with LINEAGE_KEPT_TRAILER */
    grpc_consumer *on_message; /* set if the client streams */
};

/* methods.c: for a client that lacks these permissions (denial.h). */
struct grpc_status grpc_denied(const struct grpc_call *c, const char *missing);

/* receive.c: decode the single request message, then run the handler. */
void grpc_receive_one(struct grpc_call *c);
/* receive.c: the http_body_rule of an authorized call. */
struct http_body_rule grpc_receive_rule(const struct grpc_call *c);
/* receive.c: the client has closed its stream. False: the call is finished. */
bool grpc_receive_end(struct grpc_call *c);

/* backup.c: the names as a NULL-terminated list, or NULL if n is 0.
 * False: the call is finished. */
bool grpc_table_list(struct grpc_call *c, const char *const **out, char **names,
                     size_t n);
/* backup.c: whether the backup in c->state succeeded and may be kept. If so the caller
 * owns its file; otherwise the call is finished, or cancelled. */
bool grpc_backup_is_ready(struct grpc_call *c);

grpc_callback grpc_run, grpc_execute, grpc_query, grpc_changes, grpc_backup, grpc_load,
    grpc_nodes, grpc_node_status, grpc_statement_stats, grpc_reset_statement_stats,
    grpc_remove, grpc_step_down, grpc_health_check, grpc_health_watch, grpc_reflect;
grpc_callback grpc_activity, grpc_cancel_activity, grpc_identify;
grpc_consumer grpc_load_chunk, grpc_reflect_request;

#endif
