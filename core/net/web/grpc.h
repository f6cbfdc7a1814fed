/* SPDX-License-Identifier: MIT */
/*
 * grpc: a unary call of somebody else's gRPC service, which is one POST by HTTP/2.
 *
 * Each call has a connection of its own, and waits for its answer.  Threads: as web.h.
 */
#ifndef CORE_WEB_GRPC_H
#define CORE_WEB_GRPC_H

#include "core/net/web/web.h"

enum { GRPC_ANSWER_MAX = 64 << 10, GRPC_METADATA_MAX = 32 };

struct grpc_request {          /* all is borrowed for the call */
    const char *address;       /* "host:port"; no host = localhost */
    const char *method;        /* "package.Service/Method" */
    const struct web_tls *tls; /* NULL = clear text */
    /* As web_request's headers; the rest is NULL. */
    const char *metadata[GRPC_METADATA_MAX];
    const void *message;
    uint32_t message_bytes;
    uint32_t total_ms;       /* not 0; the server is told, too */
    const atomic_bool *stop; /* as web_request's */
};

/*
 * ERR_OK: the server's status is OK, and its message was appended to answer.  Else the errors of
 * web_call(), or ERR_IO for another status and for what is no answer of gRPC.  What why quotes of
 * the server is one short line.
 */
MUST_USE enum err grpc_call(struct buf *answer, const struct grpc_request *q,
                            struct why *why);

#endif
