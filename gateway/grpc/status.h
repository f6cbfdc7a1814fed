/* SPDX-License-Identifier: MIT */
/* status: maps errors to a gRPC status code and a rqlite.v1.Failure. Pure. */
#ifndef GATEWAY_GRPC_STATUS_H
#define GATEWAY_GRPC_STATUS_H

#include "core/base/err.h"
#include "core/db/engine/sink.h"
#include "proto/grpc/database.pb-c.h"

enum grpc_code {
    GRPC_OK,
    GRPC_CANCELLED,
    GRPC_UNKNOWN,
    GRPC_INVALID_ARGUMENT,
    GRPC_DEADLINE_EXCEEDED,
    GRPC_NOT_FOUND,
    GRPC_ALREADY_EXISTS,
    GRPC_PERMISSION_DENIED,
    GRPC_RESOURCE_EXHAUSTED,
    GRPC_FAILED_PRECONDITION,
    GRPC_ABORTED,
    GRPC_OUT_OF_RANGE,
    GRPC_UNIMPLEMENTED,
    GRPC_INTERNAL,
    GRPC_UNAVAILABLE,
    GRPC_DATA_LOSS,
    GRPC_UNAUTHENTICATED
};

struct grpc_status { /* all zero: OK */
    enum grpc_code code;
    Rqlite__V1__Failure failure;
    const char *text; /* borrowed */
    int sqlite_code;  /* 0 = none */
};

#define GRPC_STATUS(code, failure, text)                                                 \
    ((struct grpc_status){GRPC_##code, RQLITE__V1__FAILURE__##failure, (text), 0})
#define GRPC_SUCCESS ((struct grpc_status){0})

/* If the request may write, only errors that rule out any effect are reported as such. */
struct grpc_status grpc_status_of(enum err code, const char *text, bool may_write);
/* For a request that the HTTP server or shared code refused before executing it. */
struct grpc_status grpc_status_of_http(int status, const char *text);
/* The closest HTTP status, for metrics and the access log. */
int grpc_status_to_http(enum grpc_code code);

/* Errors without a code of their own are SQLITE_ERROR. */
static inline int grpc_sqlite_code(const struct row_sink *sink)
{
    return sink->sqlite_code ? sink->sqlite_code : 1;
}

#endif
