/* SPDX-License-Identifier: MIT */
#include "gateway/rqlite/errors.h"

#include <stdio.h>
#include <string.h>

#include "core/base/metrics.h"
#include "core/fsm/request/outcome.h"
#include "gateway/rqlite/api.h"

static void errors_respond_line(struct http_exchange *x, const struct http_response *r,
                                const char *text)
{
    struct buf body;

    buf_init(&body, 0);
    buf_append_str(&body, text);
    buf_append_u8(&body, '\n');
    http_respond(x, r, &body);
    buf_fini(&body);
}

/* The header tells a busy write lease from an overloaded or unavailable node. */
static const struct http_response errors_locked = {
    .status = 503,
    .content_type = API_TEXT,
    .headers = {{"X-Content-Type-Options", "nosniff"},
                {"Retry-After", "1"},
                {"Rqlite-Error", "LOCKED"}},
    .n_headers = 3};

void errors_respond_served(struct http_exchange *x, int status, const char *text,
                           const char *served_by)
{
    struct http_response r = {.status = status, .content_type = API_TEXT};

    r.headers[r.n_headers++] = (struct http_header){"X-Content-Type-Options", "nosniff"};
    if (*served_by)
        r.headers[r.n_headers++] = (struct http_header){"X-Rqlite-Served-By", served_by};
    errors_respond_line(x, &r, text);
}

static void errors_respond_json(struct http_exchange *x, const struct params *p,
                                int status, const char *text)
{
    const struct http_response r = {.status = status, .content_type = API_JSON};
    struct buf body = {};
    struct json j;

    json_init(&j, &body, params_has(p, PARAM_pretty));
    json_open(&j, '{');
    json_key(&j, "error");
    json_put_cstring(&body, text);
    json_close(&j, '}');
    http_respond(x, &r, &body);
    buf_fini(&body);
}

/* 301 to the same path and query on the leader. */
static void errors_redirect(struct http_exchange *x, const struct api_endpoint *endpoint,
                            const struct request *c)
{
    struct http_response r = {.status = 301, .content_type = endpoint->type};
    const struct http_request *q = &x->request;
    const char *target = q->target, *location;
    size_t path_len;

    if (*target != '/') target = q->path; /* the absolute form */
    path_len = strcspn(target, "?");
    location = arena_printf(&x->arena, "%s%.*s%s%s", c->leader_url, (int)path_len, target,
                            q->has_query ? "?" : "", q->query);
    if (!location) {
        http_respond_no_memory(x);
        return;
    }
    r.headers[r.n_headers++] = (struct http_header){"Location", location};
    http_respond(x, &r, NULL);
}

/* The status of a failure.  A top-level error that is not 503 has 200 all the same. */
static int errors_status_of(enum err code, enum api_family family)
{
    if (family == API_USERS && !outcome_is_unknown(code) && code != ERR_UNAUTHORIZED)
        return code == ERR_INVALID     ? 400
               : code == ERR_NOT_FOUND ? 404
               : code == ERR_CONFLICT  ? 409
                                       : 503;
    switch (code) {
    /* Nothing was carried out, and the request is not to blame: client libraries try
     * another node after a 503, but take a 200 for an answer. */
    case ERR_NO_LEADER:
    case ERR_NOT_OPEN:
    case ERR_NOT_READY:
    case ERR_TRANSFER:
    case ERR_UNREACHABLE: return 503;
    case ERR_UNAUTHORIZED: return 401;
    case ERR_CONFLICT: return 422;
    case ERR_UNSUPPORTED: return 501;
    case ERR_NOMEM: return 500;
    case ERR_TOO_BIG: return family == API_FILE || family == API_BOOT ? 413 : 500;
    case ERR_INVALID: return family == API_FILE || family == API_BOOT ? 400 : 500;
    default: break;
    }
    switch (family) {
    case API_BOOT:
    case API_NODES: return 503;
    default: return 500;
    }
}

/* Of a request with ?tx, where it says what has become of the transaction; else 0. */
static int errors_status_in_transaction(enum err code)
{
    switch (code) {
    case ERR_ABORTED: return 409;
    case ERR_TOO_BIG: return 413;
    case ERR_INVALID: return 400;
    case ERR_UNSUPPORTED: return 501;
    default: return 0;
    }
}

/* What is told of a request with statements where its results would be, as a top-level
 * error: all but what the HTTP status says better. */
static bool errors_is_top_level(enum err code, enum api_family family)
{
    return (family == API_DATA || family == API_SCRIPT) && code != ERR_NO_LEADER &&
           code != ERR_NOT_READY && code != ERR_UNAUTHORIZED && code != ERR_CONFLICT;
}

struct failure errors_classify(enum err code, bool unknown, const struct json_sink *sink)
{
    if (unknown) return (struct failure){"OUTCOME_UNKNOWN", 503};
    switch (code) {
    case ERR_OK:
        return (struct failure){!sink->request_failed ? NULL
                                : sink->undone        ? "ROLLED_BACK"
                                                      : "EXECUTED",
                                200};
    case ERR_ABORTED: return (struct failure){"CONFLICT", 409};
    case ERR_LOCKED: return (struct failure){"LOCKED", 503};
    case ERR_TOO_BIG: return (struct failure){"REJECTED", 413};
    case ERR_UNAUTHORIZED: return (struct failure){"REJECTED", 401};
    case ERR_CONFLICT:
    case ERR_INVALID:
    case ERR_SQL:
    case ERR_UNSUPPORTED: return (struct failure){"REJECTED", 400};
    default: return (struct failure){"NOT_EXECUTED", 503};
    }
}

void errors_respond_failed(struct http_exchange *x, const struct params *p,
                           const struct api_endpoint *endpoint, const struct request *c)
{
    enum err code = c->why.code;
    const char *cause = c->why.text[0] ? c->why.text : err_name(code);
    int status = errors_status_of(code, endpoint->family);
    char text[sizeof c->why.text + 64];

    /* Without an ID, that code means that no voter can take over. */
    if (code == ERR_NOT_FOUND &&
        (c->kind == REQUEST_ASSIGN_ROLE ||
         (c->kind == REQUEST_STEP_DOWN && ((const struct request_step_down *)c)->id))) {
        status = 404;
        cause = "node not found in cluster";
    }
    if (c->kind == REQUEST_SNAPSHOT && code == ERR_NO_SPACE) status = 507;
    if (c->redirect && code == ERR_NOT_LEADER && c->leader_url[0]) {
        errors_redirect(x, endpoint, c);
        return;
    }
    if (c->kind == REQUEST_TRANSACT && errors_status_in_transaction(code)) {
        http_respond_text(x, errors_status_in_transaction(code), cause);
        return;
    }
    if (code == ERR_NOMEM && x->arena.failed) { /* while decoding, before execution */
        http_respond_no_memory(x);
        return;
    }
    if (code == ERR_LOCKED) {
        errors_respond_line(x, &errors_locked, cause);
        return;
    }
    if (code == ERR_BUSY &&
        (endpoint->family == API_DATA || endpoint->family == API_SCRIPT ||
         endpoint->family == API_FILE)) {
        http_respond_busy(x, cause); /* it was not begun */
        return;
    }
    if (errors_is_top_level(code, endpoint->family)) {
        bool unknown = c->kind != REQUEST_QUERY && outcome_is_unknown(code);

        if (status != 503) status = endpoint->family == API_SCRIPT ? 400 : 200;
        api_respond_top_level(x, p, status, endpoint->type, cause,
                              errors_classify(code, unknown, NULL).name);
        return;
    }
    if (code == ERR_NO_LEADER) {
        metrics_add(api_metrics(x), METRIC_http_leader_not_found, 1);
        if (strncmp(cause, "leader not found: ", 18) == 0) /* and it is known why */
            snprintf(text, sizeof text, "%s", cause);
        else
            snprintf(text, sizeof text, "leader not found");
    } else if (code == ERR_UNAUTHORIZED && endpoint->family != API_JOIN) {
        snprintf(text, sizeof text, "remote %s not authorized", endpoint->remote);
    } else if (endpoint->family == API_NODES) {
        snprintf(text, sizeof text, "store nodes: %s", cause);
    } else {
        snprintf(text, sizeof text, "%s", cause);
    }
    if (endpoint->family == API_MEMBERS || endpoint->family == API_USERS)
        errors_respond_json(x, p, status, text);
    else
        http_respond_text(x, status, text);
}
