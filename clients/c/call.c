/* SPDX-License-Identifier: MIT */
#include <event2/buffer.h>
#include <stdckdint.h>
#include <stdlib.h>

#include "clients/c/internal.h"

enum {
    PAUSE_MIN_MS = 10, /* before the second attempt and those after it, twice as long
                          each time */
    PAUSE_MAX_MS = 320,
    /* So many leaders in a row do not fall under one COMMIT: nobody remembers it. */
    UNHEARD_MAX = 8,
    /* Of a call id's second half (core/cluster/router/answers.h). */
    ID_SERIAL_SHIFT = 24,
    ID_REPEAT_SHIFT = 23,
    ID_BACK_MAX = (1 << 23) - 1
};

/* --- the end ---------------------------------------------------------------------- */

static void call_forget_id(struct rqlite_call *c)
{
    c->serial = 0;
    list_remove(&c->writes);
}

void call_wake(struct rqlite_call *c)
{
    if (!c->hungry || c->on_ready == NULL) return;
    c->hungry = false;
    list_push_back(&c->db->ready, &c->ready);
}

/* Take it away from the network; the answer's message dies with the request. */
static void call_detach(struct rqlite_call *c)
{
    if (c->request) net_request_cancel(c->request);
    c->request = NULL;
    c->answer.message = NULL;
    event_del(&c->timer);
    list_remove(&c->waiting);
    list_remove(&c->pipelined.held);
    counters_release(c->db);
    call_forget_id(c);
    blob_unref(c->packed);
    c->packed = NULL;
}

void call_end(struct rqlite_call *c, enum rqlite_code code, bool unknown,
              const char *text)
{
    struct rqlite_error error;

    if (c->over) return;
    client_set_error(&error, code, "%s", text); /* text may be of c, or of its request */
    error.unknown = unknown;
    c->over = true;
    c->error = error;
    if (c->tx) transaction_on_end(c->tx, c);
    c->tx = NULL;
    if (c->conn) conn_on_end(c);
    call_detach(c);
    call_wake(c);
}

/* --- when an attempt fails -------------------------------------------------------- */

/* May another attempt, here or elsewhere, have more success? */
bool call_transient(enum err e)
{
    switch (e) {
    case ERR_BUSY:
    case ERR_CLOSED:
    case ERR_NOT_LEADER:
    case ERR_NO_LEADER:
    case ERR_TRANSFER:
    case ERR_NOT_READY:
    case ERR_NOT_OPEN:
    case ERR_UNREACHABLE: return true;
    default: return false;
    }
}

/* Does an error of this kind, which did not come with "not run", leave it open whether a
 * write was applied? */
static bool call_leaves_open(enum err e)
{
    switch (e) {
    case ERR_INVALID:
    case ERR_UNAUTHORIZED:
    case ERR_UNSUPPORTED:
    case ERR_SQL: return false;
    default: return true;
    }
}

static void call_arm(struct rqlite_call *c, uint64_t ns)
{
    struct timeval tv = {.tv_sec = (time_t)(ns / 1000000000),
                         .tv_usec = (suseconds_t)(ns % 1000000000 / 1000)};

    if (event_add(&c->timer, &tv) != 0)
        call_end(c, RQLITE_NOMEM, c->doubt, "out of memory");
}

void call_place_later(struct rqlite_call *c)
{
    uint64_t now = client_now_ns(), ns = (uint64_t)c->pause_ms * 1000000;

    counters_keep_place(c);
    c->pause_ms = c->pause_ms ? c->pause_ms * 2 : PAUSE_MIN_MS;
    if (c->pause_ms > PAUSE_MAX_MS) c->pause_ms = PAUSE_MAX_MS;
    if (c->deadline_ns <= now)
        ns = 0;
    else if (c->deadline_ns - now < ns)
        ns = c->deadline_ns - now;
    call_arm(c, ns);
}

static void call_give_up(struct rqlite_call *c)
{
    const struct find *f = &c->db->find;

    if (c->doubt)
        call_end(c, RQLITE_TIMEOUT, true, c->last.text);
    else if (f->refusal && f->going)
        call_end(c, RQLITE_UNREACHABLE, false, f->refusal);
    else if (c->last.code)
        call_end(c, c->last.code, false, c->last.text);
    else if (f->no_leader)
        call_end(c, RQLITE_NO_LEADER, false, "no leader was found in time");
    else if (f->text[0])
        call_end(c, RQLITE_UNREACHABLE, false, f->text);
    else
        call_end(c, RQLITE_TIMEOUT, false, "no node responded in time");
}

static void call_on_timer(evutil_socket_t fd, short what, void *arg)
{
    struct rqlite_call *c = arg;

    (void)fd;
    (void)what;
    /* The deadline of a held call may move. */
    if (client_now_ns() >= c->deadline_ns && list_empty(&c->pipelined.held))
        call_give_up(c);
    else
        call_place(c);
}

/* A write that may have had an effect: only the node that had it can tell. */
static void call_in_doubt(struct rqlite_call *c, bool dial_failed)
{
    char text[sizeof c->last.text];

    if (dial_failed) { /* the node is gone, and with it what it knew */
        snprintf(text, sizeof text, "%.440s: the outcome is unknown", c->last.text);
        call_end(c, RQLITE_UNKNOWN, true, text);
        return;
    }
    c->doubt = true;
    if (c->begun) answer_again(&c->answer);
    call_place_later(c);
}

static void call_attempt_failed(struct rqlite_call *c, const struct net_result *r)
{
    bool lost = !net_channel_up(c->node->channel);
    bool may_have_run = c->writes_data && !r->not_run && call_leaves_open(r->why.code);

    /* A node looks for the answer to a repeat before it looks whether it leads. */
    if (r->not_run && (r->why.code == ERR_NOT_LEADER || r->why.code == ERR_NO_LEADER))
        c->doubt = false;
    client_set_error(&c->last, code_of(r->why.code), "%s", r->why.text);
    if (lost && c->last.code == RQLITE_FAILED) c->last.code = RQLITE_UNREACHABLE;
    if (!lost && !call_transient(r->why.code)) { /* the server's own answer */
        call_end(c, c->last.code, c->doubt || may_have_run, c->last.text);
        return;
    }
    if (r->why.code == ERR_TIMEOUT && !r->not_run) {
        call_end(c, RQLITE_TIMEOUT, c->doubt || may_have_run, c->last.text);
        return;
    }
    if (c->doubt || may_have_run) {
        if (lost) nodes_failed(c->node);
        call_in_doubt(c, c->doubt && lost && r->not_run);
        return;
    }
    if (c->begun) { /* of a read: what was given out cannot be taken back */
        call_end(c, RQLITE_UNREACHABLE, false, c->last.text);
        return;
    }
    if (c->serial && c->session == c->node->session) nodes_begin_session(c->node);
    call_forget_id(c);
    if (r->why.code != ERR_BUSY) nodes_failed(c->node);
    call_place_later(c);
}

/* Of a transaction: the same again does no harm, on whichever node. */
static void call_tx_attempt_failed(struct rqlite_call *c, const struct net_result *r)
{
    enum err e = r->why.code;
    bool lost = !net_channel_up(c->node->channel);
    bool again = lost || call_transient(e) ||
                 (e == ERR_LEADERSHIP_LOST && ++c->unheard < UNHEARD_MAX);

    client_set_error(&c->last, code_of(e), "%s", r->why.text);
    if (lost && c->last.code == RQLITE_FAILED) c->last.code = RQLITE_UNREACHABLE;
    if (e == ERR_ABORTED || (e == ERR_TOO_BIG && !r->not_run && !lost)) {
        call_end(c, c->last.code, false, c->last.text); /* the verdict */
        return;
    }
    if (c->commits && !r->not_run && call_leaves_open(e)) c->doubt = true;
    if (!again) {
        call_end(c, c->last.code, c->doubt, c->last.text);
        return;
    }
    if (e != ERR_BUSY) nodes_failed(c->node);
    if (c->begun && !c->may_resume) { /* what was given out cannot be taken back */
        call_end(c, c->commits ? RQLITE_UNKNOWN : RQLITE_ABORTED, c->commits,
                 c->commits ? "the response to COMMIT was cut off: the outcome is unknown"
                            : "transaction lost: a response was cut off");
        return;
    }
    answer_again(&c->answer);
    call_place_later(c);
}

enum { CLOCK_SLACK_NS = 20000000 }; /* the event loop's clock is coarser than ours */

static void call_on_done(struct net_request *r, const struct net_result *result)
{
    struct rqlite_call *c = net_request_user(r);
    struct net_result expired;

    if (result->why.code == ERR_TIMEOUT &&
        client_now_ns() + CLOCK_SLACK_NS >= c->deadline_ns) {
        expired = *result;
        (void)why_set(&expired.why, ERR_TIMEOUT,
                      "%.400s; timeout_ms limits the whole call, including its transfer",
                      result->why.text);
        result = &expired;
    }
    c->request = NULL;
    c->answer.message = NULL;
    if (c->conn && conn_handle_failure(c, result)) return;
    if (result->why.code != ERR_OK && c->kind == CALL_TRANSACT)
        call_tx_attempt_failed(c, result);
    else if (result->why.code != ERR_OK)
        call_attempt_failed(c, result);
    else if (!c->answer.done || c->answer.open)
        call_end(c, RQLITE_PROTOCOL, c->writes_data, "response without an end");
    else
        call_end(c, RQLITE_OK, false, "");
}

static void call_on_message(struct net_request *r, const ProtobufCMessage *message)
{
    struct rqlite_call *c = net_request_user(r);
    const Rqlite__Results *m = (const Rqlite__Results *)(const void *)message;

    if (c->conn && !conn_on_message(c, m)) return;
    if (m->status && m->status->code != 0) {
        enum err e =
            net_err_of(m->status->code, m->status->reason, strlen(m->status->reason));
        bool open = c->writes_data && (call_leaves_open(e) || (c->commits && c->doubt));

        call_end(c, code_of(e), open && e != ERR_ABORTED, m->status->text);
        return;
    }
    if (m->conn_settings)
        c->db->conn_settings = m->conn_settings & ~(uint64_t)CONN_COUNTERS;
    if (c->sets_counters) counters_on_message(c, m);
    answer_feed(&c->answer, m);
    if (c->answer.done || c->db->awaited || !c->begun) counters_release(c->db);
    if (m->n_events == 0) { /* the end, or a sign of life */
        c->answer.message = NULL;
        return;
    }
    c->begun = true;
    net_request_pause(r); /* keeps the message, and those behind it where they are */
    call_wake(c);
}

/* --- an attempt ------------------------------------------------------------------- */

/* Any leader recognizes a retry of the other kinds. */
bool call_needs_id(const struct rqlite_call *c)
{
    return c->kind == CALL_EXECUTE || c->kind == CALL_SCRIPT;
}

static void call_put_id(struct rqlite_call *c, struct node *n, uint64_t out[2])
{
    uint64_t back = ID_BACK_MAX;

    if (c->serial == 0) {
        c->session = n->session;
        c->serial = ++n->serial;
        list_push_back(&n->writes, &c->writes);
    }
    if (c->session == n->session)
        back = c->serial - LIST_ITEM(n->writes.next, struct rqlite_call, writes)->serial;
    out[0] = c->session;
    out[1] = c->serial << ID_SERIAL_SHIFT | (uint64_t)c->doubt << ID_REPEAT_SHIFT |
             (back < ID_BACK_MAX ? back : ID_BACK_MAX);
}

static enum err call_start(struct rqlite_call *c, struct node *n, uint64_t left_ns,
                           struct why *why)
{
    static const unsigned methods[] = {
        [CALL_EXECUTE] = NET_DATABASE_EXECUTE, [CALL_QUERY] = NET_DATABASE_QUERY,
        [CALL_SCRIPT] = NET_DATABASE_SCRIPT,   [CALL_TRANSACT] = NET_DATABASE_TRANSACT,
        [CALL_CHANGES] = NET_DATABASE_CHANGES, [CALL_RUN] = NET_DATABASE_RUN};
    static const struct net_request_events events = {.on_message = call_on_message,
                                                     .on_done = call_on_done};
    struct net_request_options o = {
        .service = &net_service_database,
        .method = methods[c->kind],
        .meta = {.user = c->db->user, .password = c->db->password, .timeout_ns = left_ns},
        .events = &events,
        .user = c};
    enum err e = nodes_channel(n, why);

    if (e) return e;
    o.packed = evbuffer_new();
    if (o.packed == NULL || !net_add_blob(o.packed, c->packed, 0) ||
        !counters_attempt(c, o.packed) || (c->conn && !conn_attempt(c, o.packed)) ||
        (c->follow && !follow_attempt(c->follow, &o))) {
        e = why_set(why, ERR_NOMEM, "out of memory");
    } else {
        c->node = n;
        if (call_needs_id(c)) call_put_id(c, n, o.meta.call_id);
        e = net_request_start(&c->request, n->channel, &o, why);
        if (!e) conn_check_interrupt(c);
    }
    if (o.packed) evbuffer_free(o.packed);
    return e;
}

static struct node *call_next_node(struct rqlite_call *c)
{
    if (c->doubt && call_needs_id(c)) return c->node;
    if (c->follow && c->node && nodes_is_current(nodes_after(c->node)))
        return nodes_after(c->node);
    return nodes_pick(c->db, c->any_node);
}

void call_place(struct rqlite_call *c)
{
    uint64_t now = client_now_ns(), left = 0;
    bool admitted = counters_admit(c);
    struct node *n = admitted ? call_next_node(c) : NULL;
    struct why why = {0};
    enum err e;

    if (n && !counters_is_in_turn(c, n)) {
        admitted = false;
        n = NULL;
    }
    event_del(&c->timer);
    list_remove(&c->waiting);
    if (c->deadline_ns != UINT64_MAX) {
        if (c->deadline_ns <= now) {
            call_give_up(c);
            return;
        }
        left = c->deadline_ns - now;
    }
    if (n == NULL) {
        counters_keep_place(c);
        if (admitted) list_push_back(&c->db->waiting, &c->waiting);
        if (left) call_arm(c, left);
        return;
    }
    if (!nodes_takes(n, c->packed->len + conn_state_size(c->conn))) {
        if (c->follow) c->node = n; /* it may be gone */
        call_place_later(c);
        return;
    }
    counters_on_sent(c);
    e = call_start(c, n, left, &why);
    if (e) call_end(c, code_of(e), c->doubt, why.text);
}

/* --- taking ----------------------------------------------------------------------- */

static void call_fail_answer(struct rqlite_call *c, enum rqlite_code code)
{
    struct rqlite_error error = c->error;
    bool stays = code != RQLITE_FAILED || !c->answer.undone; /* as far as we know */

    c->error = (struct rqlite_error){0};
    call_end(c, code, stays && c->writes_data, error.text);
}

enum rqlite_code call_take(struct rqlite_call *c, void *event)
{
    struct rqlite_event *out = event;

    if (c->follow) return RQLITE_INVALID;
    for (;;) {
        if (c->answer.message) {
            enum rqlite_code code = answer_next(&c->answer, out, &c->error);

            if (code == RQLITE_OK && out->kind == RQLITE_ERROR && c->tx)
                transaction_on_error(c->tx, out->text);
            if (code == RQLITE_OK && out->kind == RQLITE_ERROR)
                counters_on_error(c, out->text);
            if (code == RQLITE_OK && out->kind == RQLITE_WRITTEN)
                counters_complete(c, out);
            if (code == RQLITE_OK) return code;
            if (code != RQLITE_AGAIN)
                call_fail_answer(c, code);
            else if (c->request)
                net_request_resume(c->request); /* may bring the next, or the end */
            continue;
        }
        if (c->over) return c->error.code ? c->error.code : RQLITE_DONE;
        return RQLITE_AGAIN;
    }
}

/* --- making and freeing ----------------------------------------------------------- */

uint64_t call_deadline(const struct rqlite *db, int64_t timeout_ms)
{
    int64_t ms = timeout_ms ? timeout_ms : db->timeout_ms;
    uint64_t ns;

    if (ms < 0 || ckd_mul(&ns, (uint64_t)ms, 1000000) ||
        ckd_add(&ns, ns, client_now_ns()))
        return UINT64_MAX;
    return ns;
}

struct rqlite_call *call_new(struct rqlite *db, enum call_kind kind, struct blob *packed,
                             const struct rqlite_request *r)
{
    struct rqlite_call *c = calloc(1, sizeof *c);

    if (c == NULL) return NULL;
    c->db = db;
    list_push_back(&db->calls, &c->all);
    list_init(&c->waiting);
    list_init(&c->pipelined.held);
    list_init(&c->ready);
    list_init(&c->writes);
    event_assign(&c->timer, db->base, -1, 0, call_on_timer, c);
    answer_init(&c->answer);
    c->kind = kind;
    c->packed = packed;
    c->sets_counters = kind == CALL_EXECUTE || kind == CALL_SCRIPT;
    c->writes_data = kind != CALL_QUERY && kind != CALL_CHANGES;
    c->deadline_ns = call_deadline(db, r ? r->timeout_ms : 0);
    c->hungry = true;
    if (r) {
        c->any_node =
            kind == CALL_CHANGES ||
            (kind == CALL_QUERY && (r->level == RQLITE_NONE || r->level == RQLITE_AUTO));
        c->on_ready = r->on_ready;
        c->arg = r->arg;
    }
    return c;
}

void call_free(struct rqlite_call *c)
{
    if (c->tx || c->conn)
        call_end(c, RQLITE_CANCELLED, c->doubt || c->request,
                 "a call of it was freed before RQLITE_DONE");
    call_detach(c);
    list_remove(&c->ready);
    list_remove(&c->all);
    answer_fini(&c->answer);
    follow_free(c->follow);
    free(c);
}
