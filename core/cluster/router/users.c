/* SPDX-License-Identifier: MIT */
#include "core/cluster/router/users.h"

#include <string.h>
#include <time.h>

#include "core/cluster/router/forward.h"
#include "core/cluster/router/permit.h"
#include "core/fsm/apply/stored_users.h"
#include "core/net/auth/user_record.h"

struct users_work { /* in the request's arena */
    struct request_users *request;
    struct request_query marker;
    const char *record; /* that the marker proposes; NULL if it only waits for the log */
    struct request_ready sync;
    void (*done)(struct request *q); /* the caller's, during sync */
};

static struct users_work *users_work_new(struct request *q)
{
    struct request_users *c = LIST_ITEM(q, struct request_users, base);

    if (!c->work) c->work = arena_calloc(c->arena, 1, sizeof *c->work);
    if (c->work) c->work->request = c;
    return c->work;
}

/* --- on the leader ------------------------------------------------------------------ */

static void users_step(struct users_work *w);

static void users_on_marker(struct request *marker)
{
    struct users_work *w = LIST_ITEM(marker, struct users_work, marker.base);
    struct request_users *c = w->request;
    struct request *q = &c->base;

    blob_unref(w->marker.write.request);
    if (marker->why.code && w->record && marker->wait_index) {
        request_fail(
            q, ERR_LEADERSHIP_LOST,
            "the change may or may not take effect; list the users, and repeat it");
    } else if (marker->why.code == ERR_TIMEOUT) {
        request_fail(q, ERR_BUSY,
                     "nothing was changed, because the log is held up; if .activity or "
                     "/db/activity lists a long write, cancel it and retry");
    } else if (marker->why.code) {
        request_fail(q, marker->why.code, marker->why.text);
    } else {
        const char *now =
            stored_users_find(node_users(q->router->node), c->in.name, c->arena);

        q->raft_index = marker->raft_index;
        if (w->record && now && strcmp(now, w->record) == 0)
            q->settled(q);
        else
            users_step(w);
    }
}

/* Takes the payload, which is NULL for an entry without an effect. */
static void users_propose(struct users_work *w, struct blob *payload)
{
    w->marker =
        (struct request_query){.base.settled = users_on_marker, .write.request = payload};
    serve_propose_marker(node_serve(w->request->base.router->node), &w->marker.base);
}

static enum err users_list(struct request_users *c, struct stored_users *users)
{
    struct buf list;

    buf_init(&list, 0);
    (void)stored_users_list(users, &list);
    c->json = buf_error(&list) ? NULL : arena_strdup(c->arena, (const char *)list.data);
    buf_fini(&list);
    return c->json ? ERR_OK : why_set(&c->base.why, ERR_NOMEM, "out of memory");
}

static enum err users_edit(struct users_work *w, struct stored_users *users,
                           struct blob **payload)
{
    struct request_users *c = w->request;
    const char *name = c->in.name, *before = stored_users_find(users, name, c->arena);
    struct user_edit edit = {"", ""};
    struct why *why = &c->base.why;

    if (!before) return why_set(why, ERR_NOMEM, "out of memory");
    enum err e = !c->in.remove ? user_record_edit(&edit, c->arena, name, before,
                                                  c->in.body, time(NULL), why)
                 : *before     ? ERR_OK
                               : ERR_NOT_FOUND;

    if (e == ERR_NOT_FOUND) return why_set(why, e, "there is no user \"%.255s\"", name);
    if (!e && !c->in.remove)
        e = auth_check_record(c->base.router->o.auth, edit.record, why);
    if (e) return e;
    if (strlen(edit.record) > strlen(before) &&
        stored_users_bytes(users) + strlen(edit.record) > STORED_USERS_BYTES_MAX)
        return why_set(why, ERR_CONFLICT,
                       "the cluster's users would take more than %d MiB",
                       STORED_USERS_BYTES_MAX >> 20);
    w->record = edit.record;
    c->json = edit.response;
    *payload = stored_users_change(name, before, edit.record);
    return *payload ? ERR_OK : why_set(why, ERR_NOMEM, "out of memory");
}

static void users_step(struct users_work *w)
{
    struct request_users *c = w->request;
    struct stored_users *users = node_users(c->base.router->node);
    struct blob *payload = NULL;

    if (*c->in.name ? users_edit(w, users, &payload) : users_list(c, users))
        c->json = NULL;
    if (payload)
        users_propose(w, payload);
    else
        c->base.settled(&c->base);
}

void users_serve(struct serve *serve, struct request *q)
{
    struct node_state *state = node_state(q->router->node);
    struct users_work *w = users_work_new(q);

    (void)serve;
    if (!q->router->o.auth)
        request_fail(q, ERR_CONFLICT, "users need -auth, and this node runs without it");
    else if (!w)
        request_fail(q, ERR_NOMEM, "out of memory");
    else if (auth_check_name(q->router->o.auth, w->request->in.name, &q->why) ||
             state_admit(state, ACCESS_WRITE, &q->why))
        q->settled(q);
    else if (state_is_caught_up(state))
        users_step(w);
    else
        users_propose(w, NULL);
}

/* --- from another node -------------------------------------------------------------- */

struct users_call { /* in the call's arena */
    struct request_users request;
    struct net_call *call;
};

static void users_reply(struct request *q)
{
    struct users_call *u = LIST_ITEM(q, struct users_call, request.base);
    Rqlite__UsersReply reply = RQLITE__USERS_REPLY__INIT;

    reply.json = (char *)u->request.json;
    reply.raft_index = q->raft_index;
    if (q->why.code)
        net_call_end(u->call, q->why.code, q->why.text);
    else
        net_call_reply(u->call, &reply.base);
}

static void users_on_permit(struct net_call *c, const ProtobufCMessage *message,
                            uint32_t granted)
{
    struct users_call *u = arena_alloc(net_call_arena(c), sizeof *u);

    if (!permit_suffices(REQUEST_USERS, granted)) {
        permit_refuse(c);
    } else if (!u) {
        net_call_refuse(c, ERR_NOMEM, "out of memory");
    } else {
        *u = (struct users_call){
            {.base = {.kind = REQUEST_USERS, .from_node = true, .done = users_reply},
             .arena = net_call_arena(c),
             .in = *(const Rqlite__UsersRequest *)message},
            c};
        router_submit(net_call_service_arg(c), &u->request.base);
    }
}

void users_on_call(struct net_call *c, const ProtobufCMessage *message)
{
    (void)message;
    permit_then(net_call_service_arg(c), c, request_kinds[REQUEST_USERS].needs,
                users_on_permit);
}

/* --- to the leader ------------------------------------------------------------------ */

static void users_on_synced(struct request *sync)
{
    struct users_work *w = LIST_ITEM(sync, struct users_work, sync.base);

    w->done(&w->request->base);
}

/* A new user's first request may come to this node at once. A timeout changes nothing. */
static void users_await_entry(struct request *q)
{
    struct users_work *w = LIST_ITEM(q, struct request_users, base)->work;

    w->sync.base.settled = users_on_synced;
    serve_ready(node_serve(q->router->node), &w->sync.base);
}

static void users_on_response(struct net_request *r, const struct net_result *result)
{
    struct forward *f = net_request_user(r);
    struct request_users *c = LIST_ITEM(f->request, struct request_users, base);
    const Rqlite__UsersReply *reply = (const void *)result->reply;

    if (result->why.code) {
        forward_failed(f, &result->why, result->not_run);
        return;
    }
    c->json = arena_strdup(c->arena, reply->json);
    f->results.raft_index = reply->raft_index;
    if (reply->raft_index) {
        c->work->sync =
            (struct request_ready){.sync = true, .sync_index = reply->raft_index};
        c->work->done = c->base.done;
        c->base.done = users_await_entry;
    }
    forward_succeeded(f);
}

enum err users_forward(struct forward *f, struct net_request_options *o, struct why *why)
{
    static const struct net_request_events events = {.on_done = users_on_response};
    const struct users_work *w = users_work_new(f->request);

    if (!w) return why_set(why, ERR_NOMEM, "out of memory");
    if (auth_check_name(f->router->o.auth, w->request->in.name, why)) return why->code;
    o->events = &events;
    o->message = &w->request->in.base;
    return net_request_start(&f->exchange, f->channel, o, why);
}
