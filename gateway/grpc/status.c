/* SPDX-License-Identifier: MIT */
#include "gateway/grpc/status.h"

#include "core/fsm/request/outcome.h"

struct grpc_status grpc_status_of(enum err code, const char *text, bool may_write)
{
    if (code == ERR_OK) return GRPC_SUCCESS;
    if (!*text) text = err_name(code);
    if (may_write && outcome_is_unknown(code))
        return GRPC_STATUS(UNKNOWN, OUTCOME_UNKNOWN, text);
    switch (code) {
    case ERR_ABORTED: return GRPC_STATUS(ABORTED, CONFLICT, text);
    case ERR_LOCKED: return GRPC_STATUS(RESOURCE_EXHAUSTED, LOCKED, text);
    case ERR_NO_SPACE: return GRPC_STATUS(RESOURCE_EXHAUSTED, NOT_EXECUTED, text);
    case ERR_INVALID: return GRPC_STATUS(INVALID_ARGUMENT, REJECTED, text);
    case ERR_NOT_FOUND: return GRPC_STATUS(NOT_FOUND, REJECTED, text);
    case ERR_UNAUTHORIZED: return GRPC_STATUS(PERMISSION_DENIED, REJECTED, text);
    case ERR_CONFLICT:
    case ERR_NO_MAJORITY:
    case ERR_UNSUPPORTED: return GRPC_STATUS(FAILED_PRECONDITION, REJECTED, text);
    case ERR_TOO_BIG: return GRPC_STATUS(RESOURCE_EXHAUSTED, REJECTED, text);
    case ERR_NOMEM: return GRPC_STATUS(RESOURCE_EXHAUSTED, NOT_EXECUTED, text);
    case ERR_CORRUPT:
    case ERR_SQL: return GRPC_STATUS(INTERNAL, REJECTED, text);
    default: return GRPC_STATUS(UNAVAILABLE, NOT_EXECUTED, text);
    }
}

struct grpc_status grpc_status_of_http(int status, const char *text)
{
    switch (status) {
    case 400: return GRPC_STATUS(INVALID_ARGUMENT, REJECTED, text);
    case 413: return GRPC_STATUS(RESOURCE_EXHAUSTED, REJECTED, text);
    case 429:
    case 507: return GRPC_STATUS(RESOURCE_EXHAUSTED, NOT_EXECUTED, text);
    case 503: return GRPC_STATUS(UNAVAILABLE, NOT_EXECUTED, text);
    default: return GRPC_STATUS(INTERNAL, NOT_EXECUTED, text);
    }
}

int grpc_status_to_http(enum grpc_code code)
{
    switch (code) {
    case GRPC_OK:
    case GRPC_CANCELLED: return 200;
    case GRPC_INVALID_ARGUMENT:
    case GRPC_FAILED_PRECONDITION:
    case GRPC_OUT_OF_RANGE: return 400;
    case GRPC_UNAUTHENTICATED: return 401;
    case GRPC_PERMISSION_DENIED: return 403;
    case GRPC_NOT_FOUND:
    case GRPC_UNIMPLEMENTED: return 404;
    case GRPC_DEADLINE_EXCEEDED: return 408;
    case GRPC_ABORTED: return 409;
    case GRPC_RESOURCE_EXHAUSTED: return 429;
    case GRPC_UNAVAILABLE: return 503;
    default: return 500;
    }
}
