/* SPDX-License-Identifier: MIT */
/* GET /nodes, GET and POST /leader [http-api#nodes]. */
#include <string.h>

#include "core/base/text.h"
#include "gateway/rqlite/api.h"

static const struct api_endpoint nodes_endpoint = {API_NODES, "nodes", API_JSON};
static const struct api_endpoint leader_endpoint = {API_MEMBERS, "stepdown", API_JSON};

static void nodes_write_text(struct json *j, const char *key, const char *text)
{
    json_key(j, key);
    json_put_cstring(j->out, text ? text : "");
}

static void nodes_write_bool(struct json *j, const char *key, bool v)
{
    json_key(j, key);
    json_put_bool(j->out, v);
}

static void nodes_write_node(struct json *j, const struct node_view *n)
{
    char duration[TEXT_DURATION_MAX];
    size_t len;

    json_open(j, '{');
    nodes_write_text(j, "id", n->id);
    if (n->api_addr && *n->api_addr) nodes_write_text(j, "api_addr", n->api_addr);
    nodes_write_text(j, "addr", n->addr);
    nodes_write_text(j, "version", n->version);
    nodes_write_bool(j, "voter", n->voter);
    nodes_write_bool(j, "reachable", n->reachable);
    nodes_write_bool(j, "leader", n->leader);
    if (n->reachable) {
        if (n->time_ns > 0) {
            json_key(j, "time");
            json_put_seconds(j->out, n->time_ns);
        }
        json_key(j, "time_s");
        len = text_duration(duration, (int64_t)n->time_ns);
        json_put_string(j->out, duration, len);
    }
    if (n->error && *n->error) nodes_write_text(j, "error", n->error);
    json_close(j, '}');
}

static void nodes_answer(struct api_call *a)
{
    const struct request_nodes *c = &a->c.nodes;
    bool list = strcmp(params_text(a->params, PARAM_ver).s, "2") == 0;
    struct buf body;
    struct json j;

    if (c->base.why.code) {
        errors_respond_failed(a->x, a->params, a->endpoint, &c->base);
        return;
    }
    buf_init(&body, 0);
    json_init(&j, &body, params_has(a->params, PARAM_pretty));
    json_open(&j, '{');
    if (list) {
        json_key(&j, "nodes");
        json_open(&j, '[');
    }
    for (size_t i = 0; i < c->n; i++) {
        if (list)
            json_item(&j);
        else
            json_keyn(&j, c->nodes[i].id, strlen(c->nodes[i].id));
        nodes_write_node(&j, &c->nodes[i]);
    }
    if (list) json_close(&j, ']');
    json_close(&j, '}');
    api_respond_json(a->x, API_JSON, &body);
    buf_fini(&body);
}

void api_nodes(struct http_exchange *x, const struct params *p)
{
    struct api_call *a = api_call_new(x, p, &nodes_endpoint, nodes_answer);

    if (!a) return;
    a->c.nodes.arena = &x->arena;
    a->c.nodes.nonvoters = params_has(p, PARAM_nonvoters);
    api_submit(a, REQUEST_NODES);
}

/* --- /leader --- */

static void nodes_answer_leader(struct api_call *a)
{
    struct request_nodes *c = &a->c.nodes;
    struct buf body;
    struct json j;

    if (!c->base.why.code && c->n == 0)
        why_set(&c->base.why, ERR_NO_LEADER, "leader not found");
    if (c->base.why.code) {
        errors_respond_failed(a->x, a->params, a->endpoint, &c->base);
        return;
    }
    buf_init(&body, 0);
    json_init(&j, &body, params_has(a->params, PARAM_pretty));
    nodes_write_node(&j, &c->nodes[0]);
    api_respond_json(a->x, API_JSON, &body);
    buf_fini(&body);
}

static void nodes_answer_step_down(struct api_call *a)
{
    struct http_response r = {.status = 200, .content_type = API_JSON};
    const struct request *c = &a->c.base;

    if (c->why.code) {
        errors_respond_failed(a->x, a->params, a->endpoint, c);
        return;
    }
    if (c->served_by[0])
        r.headers[r.n_headers++] =
            (struct http_header){"X-Rqlite-Served-By", c->served_by};
    http_respond(a->x, &r, NULL);
}

/* A list names no node. */
static bool nodes_may_ignore_body(const struct http_request *r)
{
    size_t first = 0;

    while (first + 1 < r->body.len && r->body.data[first] <= ' ') first++;
    return r->body.data[first] == '[';
}

/* The node named in the body, NULL for any.  False: x is answered. */
static bool nodes_read_id(struct http_exchange *x, const char **id)
{
    const struct http_request *r = &x->request;
    struct json_field field = {.name = "id"};
    size_t members;
    struct why why;
    enum err e;

    *id = NULL;
    if (r->body.len == 0) return true;
    e = json_read_object(&field, 1, &members, r->body.data, r->body.len, &x->arena, &why);
    if (!e && (field.kind == JSON_KIND_TRUE || field.kind == JSON_KIND_FALSE ||
               field.kind == JSON_KIND_OTHER))
        e = why_set(&why, ERR_INVALID, "id must be a text");
    if (e == ERR_INVALID && nodes_may_ignore_body(r)) return true;
    if (e) {
        err_wrap(&why, e, "invalid JSON");
        http_respond_text(x, 400, why.text);
        return false;
    }
    *id = field.text;
    return true;
}

void api_leader(struct http_exchange *x, const struct params *p)
{
    struct api_call *a;
    const char *id;

    if (x->request.method == HTTP_GET) {
        a = api_call_new(x, p, &leader_endpoint, nodes_answer_leader);
        if (!a) return;
        a->c.nodes.arena = &x->arena;
        a->c.nodes.nonvoters = a->c.nodes.leader_only = true;
        api_submit(a, REQUEST_NODES);
        return;
    }
    if (!nodes_read_id(x, &id)) return;
    a = api_call_new(x, p, &leader_endpoint, nodes_answer_step_down);
    if (!a) return;
    a->c.step_down.id = id;
    a->c.step_down.wait = params_has(p, PARAM_wait);
    api_submit(a, REQUEST_STEP_DOWN);
}
