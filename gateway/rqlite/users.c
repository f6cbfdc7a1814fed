/* SPDX-License-Identifier: MIT */
/* GET /users, and PUT and DELETE /users/NAME [users-api]. */
#include <stdio.h>
#include <string.h>

#include "core/fsm/request/outcome.h"
#include "core/net/auth/user_record.h"
#include "gateway/common/slow.h"
#include "gateway/rqlite/api.h"

static const struct api_endpoint endpoint = {API_USERS, "user management", API_JSON};

static void users_respond(struct api_call *a)
{
    const struct request_users *c = &a->c.users;
    struct http_response r = {.status = 200, .content_type = API_JSON};
    struct buf body;

    if (*c->in.name && (!c->base.why.code || outcome_is_unknown(c->base.why.code))) {
        char change[1024];

        if (c->in.remove)
            snprintf(change, sizeof change, "remove %s", c->in.name);
        else
            snprintf(change, sizeof change, "put %s %s", c->in.name,
                     user_record_describe(c->arena, c->in.body));
        slow_log_users(a->x, &c->base, change);
    }
    if (c->base.why.code) {
        errors_respond_failed(a->x, a->params, &endpoint, &c->base);
        return;
    }
    r.headers[r.n_headers++] = (struct http_header){"Cache-Control", "no-store"};
    buf_init(&body, 0);
    if (c->json) buf_printf(&body, "%s\n", *c->json ? c->json : "{}");
    if (c->json && !buf_error(&body))
        http_respond(a->x, &r, &body);
    else
        http_respond_no_memory(a->x);
    buf_fini(&body);
}

void api_users(struct http_exchange *x, const struct params *p)
{
    const struct http_request *q = &x->request;
    const char *rest = q->path + strlen("/users"), *name = rest + (*rest == '/');
    const char *body =
        arena_strndup(&x->arena, q->body.len ? (char *)q->body.data : "", q->body.len);

    if (*rest && !*name) {
        http_respond_empty(x, 404, NULL);
    } else if (!body) {
        http_respond_no_memory(x);
    } else if (strlen(q->path) != q->path_len || strlen(body) != q->body.len) {
        http_respond_text(x, 400, "the name or the body contains a NUL");
    } else {
        struct api_call *a = api_call_new(x, p, &endpoint, users_respond);

        if (!a) return;
        a->c.users.arena = &x->arena;
        rqlite__users_request__init(&a->c.users.in);
        a->c.users.in.name = (char *)name;
        a->c.users.in.body = (char *)body;
        a->c.users.in.remove = q->method == HTTP_DELETE;
        api_submit(a, REQUEST_USERS);
    }
}
