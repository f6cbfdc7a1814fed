/* SPDX-License-Identifier: MIT */
/*
 * errors: how a failed call is told over HTTP [read-consistency]: one place for all
 * endpoints.
 */
#ifndef GATEWAY_API_ERRORS_H
#define GATEWAY_API_ERRORS_H

#include "core/fsm/request/request.h"
#include "gateway/http/http.h"
#include "gateway/json/params.h"

/* What kind of endpoint it is decides about statuses that are not the same everywhere. */
enum api_family {
    API_DATA,   /* failures on the way are top-level errors */
    API_SCRIPT, /* the same for a load of SQL text, but never with status 200 */
    API_FILE,   /* load and boot a file, backup: the client's file may be invalid */
    API_BOOT,
    API_NODES,
    API_MEMBERS, /* failures are {"error":"..."} */
    API_USERS,   /* likewise */
    API_JOIN,
    API_OTHER
};

struct api_endpoint {
    enum api_family family;
    const char *remote; /* "remote <this> not authorized" */
    const char *type;   /* Content-Type of its answers; NULL = none */
};

struct json_sink;

struct failure {
    const char *name; /* as in enum Failure of database.proto; NULL: none */
    int status;       /* on a connection */
};

/* The effect of a SQL request. unknown: it may have been applied. sink is read only for ERR_OK. */
struct failure errors_classify(enum err code, bool unknown, const struct json_sink *sink);

/* Answer x for a call that has failed: redirect, text error or top-level error. */
void errors_respond_failed(struct http_exchange *x, const struct params *p,
                           const struct api_endpoint *endpoint, const struct request *c);

/* Text error with the call's served_by. */
void errors_respond_served(struct http_exchange *x, int status, const char *text,
                           const char *served_by);

#endif
