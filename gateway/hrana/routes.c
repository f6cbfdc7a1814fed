/* SPDX-License-Identifier: MIT */
#include "gateway/hrana/routes.h"

#include <stdlib.h>
#include <strings.h>

#include "core/base/metrics.h"
#include "gateway/hrana/call.h"
#include "gateway/http/origin.h"

enum route {
    V2_PIPELINE,
    V3_PIPELINE,
    V3_RETRYABLE,
    V3_CURSOR,
    V2,
    V3,
    HEALTH,
    VERSION,
    N_ROUTES
};
static const char *const paths[N_ROUTES] = {
    "/v2/pipeline", "/v3/pipeline", "/v3/retryable", "/v3/cursor",
    "/v2",          "/v3",          "/health",       "/version"};

enum { PERMISSIONS = AUTH_QUERY | AUTH_EXECUTE };

struct hrana_state {
    uint8_t endpoints[N_ROUTES];
    unsigned n_threads;
    struct buf idle_senders[]; /* for each thread */
};

static enum route hrana_route_of(const struct http_request *r)
{
    for (enum route i = V2_PIPELINE; i < N_ROUTES && r->path; i++)
        if (strcmp(r->path, paths[i]) == 0 && r->path_len == strlen(paths[i])) return i;
    return N_ROUTES;
}

static bool hrana_claims(const struct http_request *r)
{
    return hrana_route_of(r) != N_ROUTES;
}

/* Only called before anything was executed. */
static void hrana_refuse(struct http_exchange *x, int status, const char *text)
{
    const char *code = status < 500 ? "PROTOCOL_ERROR" : "INTERNAL_ERROR";

    if (status == 401 || status == 403) code = "UNAUTHORIZED";
    if (status == 413) code = "SQLITE_TOOBIG";
    if (status == 429 || status == 503) code = "SQLITE_BUSY";
    hrana_respond_error(x, status, code, text);
}

/* --- admission ------------------------------------------------------------------------ */

/* Drivers can only send a bearer token. Ours holds the credentials of Basic. */
static void hrana_authenticate(struct http_exchange *x,
                               void (*then)(struct http_exchange *x, void *arg),
                               void *arg)
{
    static const char bearer[] = "Bearer ";

    for (size_t i = 0; i < x->request.n_headers && !x->known; i++) {
        struct http_header *h = &x->request.headers[i];

        if (strcasecmp(h->name, "Authorization") != 0 ||
            strncasecmp(h->value, bearer, strlen(bearer)) != 0)
            continue;
        const char *token = h->value + strlen(bearer);
        const char *basic = arena_printf(&x->arena, "Basic %s%.*s", token,
                                         (int)(-strlen(token) % 4), "===");
        if (basic) h->value = basic;
    }
    auth_then(x, PERMISSIONS, then, arg);
}

static bool hrana_is_foreign(const struct http_exchange *x, struct why *why)
{
    const struct gateway_options *o = &x->thread->gateway->options;
    const struct origin_rules rules = {o->allow_origin, o->adv_addr, true};

    return origin_matters(&x->request) &&
           origin_check(&x->request, &rules, auth_everybody(o->auth) & AUTH_QUERY, why);
}

static bool hrana_is_authorized(struct http_exchange *x)
{
    return (x->granted & AUTH_QUERY) && !auth_is_doubtful(x);
}

enum { HEAD_BYTES = 8 << 10 };

/* Clients put the baton first. If it is there, backend_expect() its transaction. */
static void hrana_expect_upload(struct http_exchange *x)
{
    static const char key[] = "\"baton\"";
    const char *end = (const char *)x->request.body.data + HEAD_BYTES, *user, *password;
    const char *at = memmem(x->request.body.data, HEAD_BYTES, key, sizeof key - 1);
    const char *open =
        at ? memchr(at + sizeof key - 1, '"', (size_t)(end - at) - (sizeof key - 1))
           : NULL;
    const char *close = open ? memchr(open + 1, '"', (size_t)(end - open) - 1) : NULL;
    const char *baton =
        close ? arena_strndup(&x->arena, open + 1, (size_t)(close - open) - 1) : NULL;
    struct hrana_stream stream;

    hrana_stream_init(&stream);
    auth_credentials(x, &user, &password);
    if (baton && baton_decode(&stream, baton, user, &x->arena))
        backend_expect(x, stream.state.token);
}

static enum err hrana_consume(struct http_exchange *x, const void *data, size_t len,
                              struct why *why)
{
    const bool had_head = x->request.body.len >= HEAD_BYTES;
    const enum err e = http_body_append(x, data, len, why);

    if (!e && !had_head && x->request.body.len >= HEAD_BYTES) hrana_expect_upload(x);
    return e;
}

static void hrana_admit_authenticated(struct http_exchange *x, void *arg)
{
    struct http_body_rule *rule = arg;

    if (hrana_is_authorized(x)) {
        http_accept(x, x->granted);
        rule->kind = HTTP_BODY_MEMORY;
        rule->max = x->thread->gateway->options.limits.body_bytes;
        if (http_may_upload_slowly(x)) rule->consume = hrana_consume;
    }
    if (x->app_state) http_admitted(x);
}

static bool hrana_admit(struct http_exchange *x, struct http_body_rule *rule)
{
    *rule = (struct http_body_rule){.kind = HTTP_BODY_NONE, .max = UINT64_MAX};
    if (x->request.method != HTTP_POST || hrana_route_of(&x->request) > V3_CURSOR ||
        hrana_is_foreign(x, NULL))
        return true;
    x->own_page = true;
    hrana_authenticate(x, hrana_admit_authenticated, rule);
    x->app_state = rule; /* marks a later callback as asynchronous */
    return x->known;
}

/* --- dispatch ------------------------------------------------------------------------- */

static void hrana_parse(struct aside *a)
{
    struct hrana_call *c = LIST_ITEM(a, struct hrana_call, aside);

    hrana_decode(&c->pipeline, &a->x->request.body, c->cursor, c->user, &a->x->arena,
                 &c->sql.call.why);
}

static void hrana_on_parsed(struct aside *a)
{
    struct hrana_call *c = LIST_ITEM(a, struct hrana_call, aside);
    const struct why *why = &c->sql.call.why;

    if (a->x->gone) return;
    if (why->code == ERR_NOMEM)
        http_respond_no_memory(a->x);
    else if (why->code)
        hrana_respond_error(a->x, 400,
                            why->code == ERR_INVALID ? "PROTOCOL_ERROR" : "BATON_INVALID",
                            why->text);
    else if (retry_admit(c))
        hrana_run(c);
}

static void hrana_serve(struct http_exchange *x, struct hrana_state *state)
{
    enum { INLINE_BYTES = 32 << 10 }; /* small, because sql_id multiplies the work */
    struct hrana_call *c = arena_calloc(&x->arena, 1, sizeof *c);
    const char *password;

    if (!c) {
        http_respond_no_memory(x);
        return;
    }
    c->x = x;
    c->cursor = hrana_route_of(&x->request) == V3_CURSOR;
    c->retry.required = hrana_route_of(&x->request) == V3_RETRYABLE;
    c->idle_senders = &state->idle_senders[x->thread->index];
    c->aside = (struct aside){.x = x, .work = hrana_parse, .then = hrana_on_parsed};
    auth_credentials(x, &c->user, &password);
    if (x->request.body.len > INLINE_BYTES) {
        aside_submit(x->thread->gateway->aside, &c->aside);
    } else {
        hrana_parse(&c->aside);
        hrana_on_parsed(&c->aside);
    }
}

static void hrana_dispatch_authenticated(struct http_exchange *x, void *state)
{
    struct metrics *metrics = x->thread->gateway->metrics;
    bool authorized = hrana_is_authorized(x);

    metrics_add(metrics, METRIC_http_requests, 1);
    if (auth_refuse_unseen(x)) return;
    metrics_add(metrics, authorized ? METRIC_http_auth_ok : METRIC_http_auth_fail, 1);
    if (!authorized && x->proved) {
        hrana_refuse(x, 403,
                     x->granted & AUTH_EXECUTE
                         ? "the user lacks the permission \"query\""
                         : "the user lacks the permission \"query\", and for a write "
                           "also \"execute\"");
    } else if (!authorized) {
        hrana_refuse(x, 401,
                     "missing or wrong credentials; the auth token is the Base64 of "
                     "user:password");
    } else if (http_count(x)) {
        http_accept(x, x->granted);
        hrana_serve(x, state);
    }
}

static void hrana_probe(struct http_exchange *x, enum route route)
{
    static const struct http_response r = {.status = 200, .content_type = "text/plain"};
    const char *version = x->thread->gateway->options.version;
    struct buf body = {0};

    if (route == VERSION) buf_printf(&body, "rqlited %s\n", version ? version : "");
    http_respond(x, &r, &body);
    buf_fini(&body);
}

/* Drivers send a token even to a node without users, whose common headers do not allow it.
 * Never allow X-Requested-With, X-Forwarded-* or "*": the origin check trusts those. */
static void hrana_preflight(struct http_exchange *x)
{
    const struct http_response r = {
        .status = 200,
        .headers = {{"Access-Control-Allow-Headers", "Content-Type, Authorization"}},
        .n_headers = !x->thread->gateway->options.auth};

    http_respond(x, &r, NULL);
}

static void hrana_dispatch(struct http_exchange *x)
{
    struct hrana_state *state = x->app->state;
    enum route route = hrana_route_of(&x->request);
    struct why why;

    CHECK(route < N_ROUTES);
    observe_begin(x, state->endpoints[route]);
    if (x->request.method == HTTP_OPTIONS)
        hrana_preflight(x);
    else if (route > V3_CURSOR && !http_may_change(&x->request))
        hrana_probe(x, route);
    else if (route > V3_CURSOR || x->request.method != HTTP_POST)
        hrana_refuse(x, 405, "method not allowed");
    else if (!x->own_page && hrana_is_foreign(x, &why))
        hrana_refuse(x, 403, why.text);
    else
        hrana_authenticate(x, hrana_dispatch_authenticated, state);
}

/* --- life cycle ----------------------------------------------------------------------- */

static enum err hrana_start(struct gateway_app *app, struct gateway *g, struct why *why)
{
    struct hrana_state *s = app->state =
        calloc(1, sizeof *s + g->n_threads * sizeof *s->idle_senders);

    if (!s) return why_set(why, ERR_NOMEM, "out of memory");
    s->n_threads = g->n_threads;
    for (size_t i = 0; i < N_ROUTES; i++) s->endpoints[i] = observe_register(g, paths[i]);
    return ERR_OK;
}

static void hrana_stop(struct gateway_app *app)
{
    (void)app; /* no work is deferred */
}

static void hrana_free(struct gateway_app *app)
{
    struct hrana_state *s = app->state;

    for (unsigned i = 0; i < s->n_threads; i++) buf_fini(&s->idle_senders[i]);
    free(s);
}

const struct gateway_app_ops hrana_app = {.claims = hrana_claims,
                                          .admit = hrana_admit,
                                          .dispatch = hrana_dispatch,
                                          .refuse = hrana_refuse,
                                          .start = hrana_start,
                                          .stop = hrana_stop,
                                          .free = hrana_free};
