/* SPDX-License-Identifier: MIT */
/* GET and DELETE /db/activity [http-api#activity]. */
#include "core/fsm/request/activity.h"

#include <string.h>

#include "gateway/rqlite/api.h"

enum { NS_PER_MS = 1000000 };

static const struct api_endpoint endpoint = {API_OTHER, "activity", API_JSON};

static void activity_put_text(struct json *j, const char *key, const char *text)
{
    json_key(j, key);
    json_put_cstring(j->out, text);
}

static void activity_put_flag(struct json *j, const char *key, bool set)
{
    if (!set) return;
    json_key(j, key);
    json_put_bool(j->out, true);
}

static void activity_put_item(struct json *j, const Rqlite__ActivityItem *item)
{
    json_item(j);
    json_open(j, '{');
    activity_put_text(j, "id", item->id);
    activity_put_text(j, "kind", item->kind);
    activity_put_text(j, "user", item->user);
    activity_put_text(j, "sql", item->sql);
    json_key(j, "elapsed");
    json_put_seconds(j->out, item->elapsed_ms * NS_PER_MS);
    activity_put_text(j, "node", item->node);
    activity_put_text(j, "state", item->state);
    if (*item->waiting_for) activity_put_text(j, "waiting_for", item->waiting_for);
    if (*item->transaction) activity_put_text(j, "transaction", item->transaction);
    if (*item->blocked_by) activity_put_text(j, "blocked_by", item->blocked_by);
    activity_put_flag(j, "lease", item->lease);
    activity_put_flag(j, "cancelled", item->cancelled);
    json_close(j, '}');
}

void api_put_warnings(struct json *j, const Rqlite__ActivityReply *reply)
{
    if (reply->n_warnings == 0) return;
    json_key(j, "warnings");
    json_open(j, '[');
    for (size_t i = 0; i < reply->n_warnings; i++) {
        json_item(j);
        json_put_cstring(j->out, reply->warnings[i]);
    }
    json_close(j, ']');
}

static void activity_respond_list(struct api_call *a)
{
    const Rqlite__ActivityReply *list = &a->c.activity.out;
    struct buf body;
    struct json j;

    buf_init(&body, 0);
    json_init(&j, &body, params_has(a->params, PARAM_pretty));
    json_open(&j, '{');
    json_key(&j, "activity");
    json_open(&j, '[');
    for (size_t i = 0; i < list->n_items; i++) activity_put_item(&j, list->items[i]);
    json_close(&j, ']');
    api_put_warnings(&j, list);
    json_close(&j, '}');
    api_respond_json(a->x, API_JSON, &body);
    buf_fini(&body);
}

static void activity_respond(struct api_call *a)
{
    const struct why *why = &a->c.base.why;

    if (why->code == ERR_NOT_FOUND)
        http_respond_text(a->x, 404, why->text);
    else if (why->code)
        errors_respond_failed(a->x, a->params, &endpoint, &a->c.base);
    else if (activity_is_cancel(&a->c.activity.in))
        http_respond_empty(a->x, 202, NULL);
    else
        activity_respond_list(a);
}

void api_ask_reports(struct http_exchange *x, const struct params *p,
                     const struct api_endpoint *of, Rqlite__Topic topic,
                     void (*answer)(struct api_call *a))
{
    struct api_call *a = api_call_new(x, p, of, answer);

    if (!a) return;
    activity_init(&a->c.activity, &x->arena, "", "", x->granted, x->grants);
    a->c.activity.in.topic = topic;
    a->c.activity.in.local = !params_has(p, PARAM_cluster);
    api_submit(a, REQUEST_ACTIVITY);
}

void api_activity(struct http_exchange *x, const struct params *p)
{
    const char *rest = x->request.path + strlen("/db/activity"),
               *id = rest + (*rest == '/');
    bool cancels = x->request.method == HTTP_DELETE;
    const char *tag = cancels ? params_text(p, PARAM_tag).s : "";

    if (*rest && *rest != '/') {
        http_respond_empty(x, 404, NULL);
    } else if (!cancels && *id) {
        http_respond_empty(x, 405, API_JSON);
    } else if (cancels && !*id == !*tag) {
        http_respond_text(
            x, 400, "use either DELETE /db/activity/ID or DELETE /db/activity?tag=TAG");
    } else {
        struct api_call *a = api_call_new(x, p, &endpoint, activity_respond);

        if (!a) return;
        activity_init(&a->c.activity, &x->arena, id, tag, x->granted, x->grants);
        api_submit(a, REQUEST_ACTIVITY);
    }
}
