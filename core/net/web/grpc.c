/* SPDX-License-Identifier: MIT */
#include "core/net/web/grpc.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "core/base/bytes.h"
#include "core/base/text.h"

/* Before each message: a byte that says whether it is compressed, and its length, high byte first. */
enum { PREFIX_BYTES = 5 };
enum { OWN_HEADERS = 3 };

static const char *grpc_status_name(const char *status)
{
    static const char *const names[] = {"OK",
                                        "Canceled",
                                        "Unknown",
                                        "InvalidArgument",
                                        "DeadlineExceeded",
                                        "NotFound",
                                        "AlreadyExists",
                                        "PermissionDenied",
                                        "ResourceExhausted",
                                        "FailedPrecondition",
                                        "Aborted",
                                        "OutOfRange",
                                        "Unimplemented",
                                        "Internal",
                                        "Unavailable",
                                        "DataLoss",
                                        "Unauthenticated"};
    char *end;
    unsigned long n = strtoul(status, &end, 10);

    return n > 0 && !*end && n < sizeof names / sizeof *names ? names[n] : "Unknown";
}

static enum err grpc_refused(const struct web_answer *a, const char *status,
                             struct why *why)
{
    const char *message = web_header(a, "grpc-message");
    char *plain = strdup(message ? message : ""), brief[TEXT_BRIEF_MAX];

    if (!plain) return why_set(why, ERR_NOMEM, "out of memory");
    web_unescape(plain);
    text_brief(brief, plain);
    free(plain);
    return why_set(why, ERR_IO, "rpc error: code = %s desc = %s",
                   grpc_status_name(status), brief);
}

static enum err grpc_take_answer(struct buf *out, const struct web_answer *a,
                                 struct why *why)
{
    /* A trailer; a header if nothing else comes.  libcurl 7.88 may lose trailers when the server hangs up right behind them. */
    const char *status = web_header(a, "grpc-status");
    const struct buf *b = &a->body;

    if (status && strcmp(status, "0") != 0) return grpc_refused(a, status, why);
    if (!status || a->status != 200)
        return why_set(why, ERR_IO, "its response has no status of gRPC: HTTP %d",
                       a->status);
    if (b->len < PREFIX_BYTES || b->data[0] != 0 ||
        get_be32(b->data + 1) != b->len - PREFIX_BYTES)
        return why_set(why, ERR_IO, "its response is not one uncompressed message");
    buf_append(out, b->data + PREFIX_BYTES, b->len - PREFIX_BYTES);
    return out->error ? why_set(why, out->error, "cannot store the response") : ERR_OK;
}

static enum err grpc_post(struct buf *answer, const struct grpc_request *q,
                          const char *url, const struct buf *body, struct why *why)
{
    char timeout[40];
    const char *headers[OWN_HEADERS + GRPC_METADATA_MAX + 1] = {
        "Content-Type: application/grpc", "TE: trailers", timeout};
    struct web_request w = {.url = url,
                            .http2 = true,
                            .headers = headers,
                            .body = body->data,
                            .body_bytes = body->len,
                            .answer_max = GRPC_ANSWER_MAX,
                            .total_ms = q->total_ms,
                            .stop = q->stop};
    struct web_answer a;
    enum err e;

    snprintf(timeout, sizeof timeout, "grpc-timeout: %" PRIu32 "m", q->total_ms);
    memcpy(headers + OWN_HEADERS, q->metadata, sizeof q->metadata);
    if (q->tls) w.tls = *q->tls;
    e = web_call(NULL, &w, &a, why);
    if (!e) e = grpc_take_answer(answer, &a, why);
    web_answer_fini(&a);
    return e;
}

enum err grpc_call(struct buf *answer, const struct grpc_request *q, struct why *why)
{
    struct buf url, body;
    enum err e;

    buf_init(&url, 0);
    buf_printf(&url, "%s://%s%s/%s", q->tls ? "https" : "http",
               *q->address == ':' ? "localhost" : "", q->address, q->method);
    buf_append_u8(&url, 0);
    buf_init(&body, 0);
    buf_append_u8(&body, 0);
    for (int shift = 24; shift >= 0; shift -= 8)
        buf_append_u8(&body, (uint8_t)(q->message_bytes >> shift));
    buf_append(&body, q->message, q->message_bytes);
    e = url.error || body.error
            ? why_set(why, ERR_NOMEM, "out of memory")
            : grpc_post(answer, q, (const char *)url.data, &body, why);
    buf_fini(&url);
    buf_fini(&body);
    return e;
}
