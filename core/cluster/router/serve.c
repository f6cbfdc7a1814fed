/* SPDX-License-Identifier: MIT */
/*
 * serve: the service Database, as the leader carries it out for other nodes.
 *
 *     net_call -> work (a request, with a sink that packs) -> answer -> net_call
 *
 * What others send here is bounded and counted as on the HTTP port [T3];
 * a large message is read by the spool's thread, since heartbeats leave from this one.
 *
 * Rows of a read are sent while the statement runs: its reader's thread packs them into
 * pieces, of which AHEAD_BYTES may wait for the wire; then it waits itself.  What writes
 * is packed by the apply thread, which waits for nobody, and must not be
 * shown before its transaction is committed; so that is kept until the call is done.
 */
#include "core/cluster/router/serve.h"

#include <event2/buffer.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <time.h>
#include <unistd.h>

#include "core/base/clock.h"
#include "core/base/fnv.h"
#include "core/base/grants.h"
#include "core/base/io.h"
#include "core/base/pb.h"
#include "core/base/reclaim.h"
#include "core/cluster/router/activity.h"
#include "core/cluster/router/kinds.h"
#include "core/cluster/router/permit.h"
#include "core/cluster/router/presence.h"
#include "core/fsm/apply/command.h"
#include "core/fsm/apply/once.h"

enum {
    AHEAD_BYTES = 4 * RESULTS_BATCH_BYTES,
    REPEAT_MS = 10000, /* a caller that lost the connection comes back by then */
    LOGGED_BYTES_MAX = 128 << 20, /* of results of what writes */
    LARGE_PIECE_BYTES = 4 << 20,  /* for so many of one piece there is time once more */
    NS_PER_MS = 1000000,
    NS_PER_S = 1000 * NS_PER_MS
};

#define OUT_OF_TURN "an earlier write of this client was refused; nothing was applied"

/* --- the answer ------------------------------------------------------------------- */

static void serve_answer_free(struct answer *a)
{
    list_remove(&a->link);
    list_remove(&a->untaken);
    for (size_t i = 0; i < a->n; i++) blob_unref(a->pieces[i]);
    free(a->pieces);
    budget_share_end(&a->memory);
    free(a->text);
    free(a);
}

/* Nobody waits for it, and it need not be kept. */
static void serve_answer_check(struct answer *a)
{
    if (a->work == NULL && a->call == NULL && a->entry.session == NULL)
        serve_answer_free(a);
}

void serve_dropped(struct answers_entry *e)
{
    serve_answer_check(LIST_ITEM(e, struct answer, entry));
}

/* What certainly had no effect: the caller may go elsewhere. */
static bool serve_had_no_effect(enum err code)
{
    return code == ERR_NOT_LEADER || code == ERR_NO_LEADER || code == ERR_TRANSFER ||
           code == ERR_NOT_READY || code == ERR_NOT_OPEN;
}

static void serve_end_call(struct answer *a)
{
    struct net_call *c = a->call;

    a->call = NULL;
    if (a->code == ERR_OK)
        net_call_end(c, ERR_OK, NULL);
    else if (a->not_run)
        net_call_refuse(c, a->code, a->text);
    else
        net_call_end(c, a->code, a->text);
}

/* The next piece to send, still in its place; NULL: there is none (yet). */
static struct blob *serve_next_piece(struct answer *a)
{
    struct work *w = a->work;
    struct blob *b = NULL;

    if (w == NULL) return a->sent < a->n ? a->pieces[a->sent] : NULL;
    pthread_mutex_lock(&w->lock);
    if (w->streams && w->n > 0) b = w->pieces[0];
    pthread_mutex_unlock(&w->lock);
    return b;
}

static void serve_piece_sent(struct answer *a)
{
    struct work *w = a->work;

    if (w == NULL) {
        a->sent++;
        return;
    }
    pthread_mutex_lock(&w->lock);
    w->unsent -= w->pieces[0]->len;
    blob_unref(w->pieces[0]);
    memmove(w->pieces, w->pieces + 1, --w->n * sizeof w->pieces[0]);
    pthread_cond_signal(&w->room);
    pthread_mutex_unlock(&w->lock);
}

static enum err serve_send_piece(struct answer *a, struct blob *b)
{
    struct evbuffer *out = a->router->packed;
    enum err e = ERR_NOMEM;

    if (net_add_blob(out, b, 0)) e = net_call_send_bytes(a->call, out);
    evbuffer_drain(out, evbuffer_get_length(out));
    return e;
}

/* Nobody wants to know any more: a read is given up, and a file that is still checked; a
 * write goes on, unless it waits in a backlog. */
static void serve_stop_reading(struct work *w)
{
    pthread_mutex_lock(&w->lock);
    w->unwanted = true;
    pthread_cond_signal(&w->room);
    pthread_mutex_unlock(&w->lock);
    atomic_store(&w->u.base.cancelled, true);
    if (w->run_started) serve_run_cancel(w->run);
}

/* Its connection is lost. No later write may overtake this one, on whichever connection. */
static void serve_doubt_caller(const struct answer *a)
{
    if (a->work && a->work->caller.state == CALLER_WAITS)
        a->work->caller.state = CALLER_UNKNOWN;
}

/* Nobody waits for the answer; but it may be asked for again, for a while. */
static void serve_detach(struct answer *a, bool for_good)
{
    a->call = NULL;
    list_remove(&a->untaken);
    a->left_ms = router_now_ms(a->router);
    serve_doubt_caller(a);
    if (a->work && !for_good && a->left_ms < a->work->received_ms + CALLER_NOTICE_MS)
        a->work->caller.detached = true;
    if (a->work && (a->entry.session == NULL || for_good))
        serve_stop_reading(a->work);
    else if (a->work)
        router_tick(a->router);
    serve_answer_check(a);
}

/* There is more than the caller takes: he keeps memory, or a reader and its transaction. */
static void serve_expect(struct answer *a)
{
    struct router *router = a->router;

    if (list_linked(&a->untaken)) return;
    a->until_ms = router_now_ms(router) + router_patience_ms(router, a->call) *
                                              (1 + a->last_bytes / LARGE_PIECE_BYTES);
    list_push_back(&router->untaken, &a->untaken);
    router_tick(router);
}

/* Send as much as the caller takes. */
static void serve_answer_pump(struct answer *a)
{
    struct blob *b;

    while (a->call && (b = serve_next_piece(a)) != NULL) {
        enum err e = net_call_writable(a->call) ? serve_send_piece(a, b) : ERR_BUSY;

        if (e == ERR_BUSY) serve_expect(a);
        if (e == ERR_BUSY || e == ERR_CANCELLED) return; /* an event follows */
        if (e) {
            struct net_call *c = a->call;

            serve_detach(a, false);
            net_call_end(c, e, "the response cannot be sent");
            return;
        }
        list_remove(&a->untaken);
        a->last_bytes = b->len;
        serve_piece_sent(a);
    }
    list_remove(&a->untaken);
    if (a->call && a->work == NULL) {
        serve_end_call(a);
        serve_answer_check(a);
    }
}

static void serve_on_writable(struct net_call *c)
{
    serve_answer_pump(net_call_user(c));
}

static void serve_on_gone(struct net_call *c)
{
    serve_detach(net_call_user(c), net_call_cancelled(c));
    net_call_end(c, ERR_CANCELLED, NULL);
}

static const struct net_call_events answer_events = {.on_writable = serve_on_writable,
                                                     .on_gone = serve_on_gone};

/* Let c have the answer, from its beginning; who had it before has lost its connection.
 */
static void serve_attach(struct answer *a, struct net_call *c)
{
    struct net_call *before = a->call;

    a->call = c;
    a->sent = 0;
    net_call_listen(c, &answer_events, a);
    if (before) {
        serve_doubt_caller(a);
        net_call_listen(before, NULL, NULL);
        net_call_end(before, ERR_CANCELLED, "the request was repeated");
    }
    serve_answer_pump(a);
}

/* --- the work: packing, on whatever thread runs the statements -------------------- */

static struct work *serve_work_of(struct results_writer *w)
{
    return LIST_ITEM(w, struct work, writer);
}

static void serve_deliver_work(struct mail *m, void *node);

/* Under the lock: the node thread has something to look at. */
static void serve_wake_node(struct work *w)
{
    if (w->posted) return;
    w->posted = true;
    router_post(w->router, &w->mail, serve_deliver_work);
}

static bool serve_add_piece(struct work *w, struct blob *b)
{
    if (w->n == w->cap) {
        size_t cap = w->cap ? w->cap * 2 : 8;
        struct blob **p = realloc(w->pieces, cap * sizeof *p);

        if (p == NULL) return false;
        w->pieces = p;
        w->cap = cap;
    }
    w->pieces[w->n++] = b;
    w->bytes += b->len;
    w->unsent += b->len;
    return true;
}

/* It writes: then the apply thread is here. */
static bool serve_writes(const struct work *w)
{
    if (w->is_run) return w->writer.sink.pace != SINK_WAITS;
    return !request_kinds[w->u.base.kind].reads || w->u.query.writes;
}

/* Under the lock.  Wait for the wire to take a piece, but not for too long: then the
 * answer ends here. */
static void serve_wait_for_room(struct work *w)
{
    while (w->unsent >= AHEAD_BYTES && !w->unwanted && !w->writer.error) {
        uint64_t until = clock_mono_ns(clock_real()) + SINK_LOOK_MS * NS_PER_MS;
        struct timespec t = {(time_t)(until / NS_PER_S), (long)(until % NS_PER_S)};

        if (sink_blocks_too_long(&w->writer.sink))
            w->writer.error = ERR_BUSY;
        else
            (void)pthread_cond_timedwait(&w->room, &w->lock, &t);
    }
}

/* The row being packed wants so much memory.  Besides it there may be a copy, and the one
 * before it that is being sent; or all before it, if they are kept. */
static bool serve_may_hold(struct buf *out, size_t bytes)
{
    struct work *w = LIST_ITEM(out, struct work, writer.out);
    uint64_t kept = w->streams ? 0 : w->bytes;

    return budget_share_cover(&w->memory, kept + 3 * (uint64_t)bytes);
}

static bool serve_hand_over(struct work *w, bool last)
{
    struct buf *out = &w->writer.out;
    struct blob *b = blob_copy(out->data, out->len);
    bool wanted, fits = true;

    buf_clear(out);
    if (b == NULL) {
        w->writer.error = ERR_NOMEM;
        return false;
    }
    pthread_mutex_lock(&w->lock);
    if (!serve_writes(w) && !last) {
        w->streams = true;
        serve_wait_for_room(w);
    } else {
        if (!last) w->streams = false; /* in Run, a write may follow a streamed read */
        fits = w->unsent + b->len <= LOGGED_BYTES_MAX && serve_may_hold(out, b->len);
    }
    wanted = (!w->unwanted || !w->streams) && w->writer.error == ERR_OK;
    if (wanted && fits && serve_add_piece(w, b))
        b = NULL;
    else if (wanted)
        w->writer.error = fits ? ERR_NOMEM : ERR_TOO_BIG;
    if (b == NULL && w->streams) serve_wake_node(w);
    pthread_mutex_unlock(&w->lock);
    if (b == NULL) return true;
    blob_unref(b);
    return false;
}

static bool serve_on_full(struct results_writer *writer)
{
    return serve_hand_over(serve_work_of(writer), false);
}

void serve_audit(struct work *w, const struct connection_call *call)
{
    const struct request *q = &w->u.base;
    struct audit_call c = {.client = w->client, .summary = w->writer.summary};

    if (!w->received_ns || w->refused) return;
    c.duration_ns = clock_mono_ns(w->router->o.clock) - w->received_ns;
    if (call)
        audit_describe_connection(&c, call);
    else
        audit_describe(&c, q);
    if (q->kind == REQUEST_LOAD) {
        audit_load(w->router->o.audit, &c, q);
        return;
    }
    if (q->kind == REQUEST_EXECUTE) {
        c.packed = w->packed;
    } else {
        c.statements = w->u.query.request->statements;
        c.n_statements = w->u.query.request->n_statements;
    }
    audit_sql(w->router->o.audit, &c);
}

static void serve_work_done(struct request *c)
{
    struct work *w = LIST_ITEM(c, struct work, u.base);

    if (!w->is_run) serve_audit(w, NULL);
    if (c->why.code == ERR_OK && !w->writer.error) {
        if (c->kind == REQUEST_TRANSACT && w->u.query.tx[0])
            results_writer_name(&w->writer, w->u.query.tx);
        results_writer_end(&w->writer, c->raft_index);
        if (!w->writer.error) (void)serve_hand_over(w, true);
    }
    pthread_mutex_lock(&w->lock);
    w->finished = true;
    serve_wake_node(w);
    pthread_mutex_unlock(&w->lock);
}

/* --- the work: on the node thread ------------------------------------------------- */

static void serve_work_free(struct work *w)
{
    list_remove(&w->link);
    for (size_t i = 0; i < w->n; i++) blob_unref(w->pieces[i]);
    free(w->pieces);
    results_writer_fini(&w->writer);
    budget_share_end(&w->memory);
    arena_fini(&w->arena);
    pthread_cond_destroy(&w->room);
    pthread_mutex_destroy(&w->lock);
    if (w->u.base.kind == REQUEST_LOAD && w->u.load.fd >= 0) reclaim_close(w->u.load.fd);
    blob_unref(w->packed);
    budget_share_end(&w->asked);
    budget_share_end(&w->disk);
    holds_give(&w->hold);
    free(w);
}

void serve_discard_results(struct work *w)
{
    while (w->n > 0) blob_unref(w->pieces[--w->n]);
    w->bytes = w->unsent = 0;
    results_writer_fini(&w->writer);
    results_writer_init(&w->writer, serve_on_full);
}

/* Why results that there were have not all been sent. */
const char *serve_words_of(enum err e)
{
    switch (e) {
    case ERR_TOO_BIG:
        return "the statements were run, but their results are too large for another "
               "node, or too many";
    case ERR_BUSY: return "the results were not taken in time";
    default: return "the statements were run, but there is no memory for their results";
    }
}

static void serve_set_outcome(struct answer *a, const struct work *w)
{
    const struct why *why = &w->u.base.why;

    a->code = why->code;
    if (why->code) {
        a->text = strdup(why->text);
    } else if (w->writer.error) { /* it was carried out: say so */
        a->code = w->writer.error;
        a->text = strdup(serve_words_of(a->code));
        /* Of a transaction, too big would mean that nothing was done. */
        if (w->u.base.kind == REQUEST_TRANSACT) a->code = ERR_NOMEM;
    }
}

void serve_update_presence(struct work *w, const struct request *q)
{
    struct presence_link link = {.base = w->router->base};

    if (q->kind != REQUEST_TRANSACT || w->refused || !w->answer->call) return;
    link.traffic = net_call_traffic(w->answer->call, &link.request);
    presence_update(w->router, link, (const struct request_query *)q);
}

/* The answer lives on with what is still to be sent; the work is over. */
static void serve_finish(struct work *w)
{
    struct answer *a = w->answer;
    struct answers *table = &w->router->answers;
    bool wanted;

    serve_update_presence(w, &w->u.base);
    serve_set_outcome(a, w);
    if (a->code == ERR_OK || w->streams) {
        a->pieces = w->pieces;
        a->n = w->n;
        a->memory = w->memory;
        w->pieces = NULL;
        w->n = 0;
        w->memory = (struct share){0};
    }
    a->not_run = w->refused || serve_had_no_effect(a->code);
    if (a->not_run) answers_refused(&a->entry);
    if (a->not_run || !serve_writes(w)) /* it may be run again */
        answers_remove(table, &a->entry);
    a->work = NULL;
    a->sent = 0;
    /* The stop has cancelled this read. Its sender retries after a closed connection, but would
     * return "interrupted" to the client. */
    const bool aborted =
        w->unwanted && !serve_writes(w) && atomic_load(&w->router->stopping);

    wanted = a->call != NULL && !aborted;
    if (a->entry.session)
        answers_done(table, &a->entry, sizeof *a + w->bytes); /* may be the end of a */
    else
        serve_answer_check(a);
    serve_work_free(w);
    if (wanted) serve_answer_pump(a);
}

static void serve_deliver_work(struct mail *m, void *node)
{
    struct work *w = LIST_ITEM(m, struct work, mail);
    struct answer *a = w->answer;
    bool finished, streams;

    (void)node;
    pthread_mutex_lock(&w->lock);
    w->posted = false;
    finished = w->finished;
    streams = w->streams;
    pthread_mutex_unlock(&w->lock);
    if (streams) answers_remove(&w->router->answers, &a->entry); /* so it is a read */
    if (finished)
        serve_finish(w);
    else if (a->call)
        serve_answer_pump(a);
    else if (streams)
        serve_stop_reading(w);
}

/* The clients' memory, for the request and not for its call: whoever has left must not
 * make room for more.  [T3] */
static bool serve_afford(struct work *w, uint64_t bytes, struct why *why)
{
    if (budget_share_cover(&w->asked, bytes)) return true;
    if (budget_reaches(w->asked.budget, bytes))
        (void)why_set(why, ERR_BUSY, "clients take too much memory");
    else
        (void)why_set(
            why, ERR_TOO_BIG,
            "this request alone takes more memory than requests may: send it in "
            "parts");
    return false;
}

static bool serve_afford_arena(struct arena *a, size_t more)
{
    struct work *w = LIST_ITEM(a, struct work, arena);

    return serve_afford(w, (w->packed ? w->packed->len : 0) + a->used + (uint64_t)more,
                        &w->reading.why);
}

/* For what c asks. */
static struct work *serve_work_new(struct router *router, enum request_kind kind,
                                   const struct net_call *c)
{
    struct work *w = calloc(1, sizeof *w);
    struct answer *a = calloc(1, sizeof *a);

    if (w == NULL || a == NULL) {
        free(w);
        free(a);
        return NULL;
    }
    a->router = w->router = router;
    a->work = w;
    list_init(&a->untaken);
    list_init(&a->entry.in_session);
    list_init(&a->entry.in_order);
    list_push_back(&router->served, &a->link);
    list_init(&w->decoding);
    w->peer = net_call_peer(c);
    w->answer = a;
    w->received_ms = router_now_ms(router);
    if (router->o.audit && !net_call_meta(c)->forwarded) {
        w->received_ns = clock_mono_ns(router->o.clock);
        memcpy(w->client, w->peer->remote, sizeof w->client);
    }
    w->u.base.kind = kind;
    w->u.base.from_node = true;
    w->u.base.timeout_ns = (int64_t)net_call_meta(c)->timeout_ns;
    w->u.base.done = serve_work_done;
    w->u.base.sink = &w->writer.sink;
    if (net_call_meta(c)->user)
        w->u.base.job.who = fnv_text(FNV_BEGIN, net_call_meta(c)->user);
    w->u.base.identity.owned = !net_call_meta(c)->node_authority;
    if (!router->o.auth || net_call_peer(c)->standing != NET_STRANGER)
        registry_import(&w->u.base, &net_call_meta(c)->activity);
    callers_describe(w, c);
    list_init(&w->link);
    arena_init(&w->arena, 0);
    w->arena.afford = serve_afford_arena;
    /* Members, who heed limits of their own, give up what still waits here. */
    w->asked.budget = net_call_budget(c) ? net_call_budget(c) : &router->asked;
    results_writer_init(&w->writer, serve_on_full);
    w->writer.out.may_hold = serve_may_hold;
    w->memory.budget = &router->results;
    pthread_mutex_init(&w->lock, NULL);
    clock_cond_init(&w->room);
    return w;
}

/* It was never begun. */
static void serve_work_abandon(struct work *w)
{
    struct answer *a = w->answer;

    a->work = NULL;
    serve_work_free(w);
    serve_answer_check(a);
}

/* --- calls ------------------------------------------------------------------------ */

/* By what is proved [T1]: a node, a user, or else 0 for all the rest. */
static uint64_t serve_owner_of(const struct router *router, const struct net_call *c)
{
    const struct net_peer *peer = net_call_peer(c);
    const char *user = net_call_meta(c)->user;

    if (peer->standing != NET_STRANGER)
        return fnv_text(fnv_text(FNV_BEGIN, "node"), peer->hello.node_id);
    return router->o.auth && user ? fnv_text(fnv_text(FNV_BEGIN, "user"), user) : 0;
}

/* False: c has been dealt with, by what is known of its call already. */
static bool serve_is_new(struct router *router, struct net_call *c, struct answers_id *id,
                         bool *has_id)
{
    struct answers_entry *entry;
    enum answers_found found;

    /* Run recognizes a retry by its connection ID instead. */
    *has_id = !net_call_is(c, &net_service_database, NET_DATABASE_RUN) &&
              answers_id_get(id, net_call_meta(c)->call_id);
    if (!*has_id) return true;
    id->owner = serve_owner_of(router, c);
    if (answers_find(&router->answers, id, &found, &entry) != ERR_OK) {
        net_call_refuse(c, ERR_NOMEM, "out of memory");
        return false;
    }
    switch (found) {
    case ANSWERS_NEW: return true;
    case ANSWERS_KNOWN:
        serve_attach(LIST_ITEM(entry, struct answer, entry), c);
        return false;
    case ANSWERS_OUT_OF_TURN: /* only ERR_NOT_LEADER also clears a first attempt */
        net_call_refuse(c, id->repeat ? ERR_NOT_LEADER : ERR_BUSY, OUT_OF_TURN);
        return false;
    case ANSWERS_FORGOTTEN: break;
    }
    net_call_end(c, ERR_LEADERSHIP_LOST,
                 "the leader has no record of whether it executed this request: the "
                 "outcome is unknown");
    return false;
}

static bool serve_open_here(struct router *router, struct net_call *c)
{
    if (!atomic_load(&router->stopping)) return true;
    net_call_refuse(c, ERR_CLOSED, "the node is shutting down");
    return false;
}

/* From here the answer goes to c. */
static void serve_give_to(struct work *w, struct net_call *c, const struct answers_id *id)
{
    if (id) answers_add(&w->router->answers, id, &w->answer->entry);
    serve_attach(w->answer, c);
}

/* --- reading what is asked ---------------------------------------------------------- */

/* Members have seen to it themselves; anybody else might name another user's, who then
 * would get an answer to what was never written. */
static enum err serve_refuse_key(const struct work *w, const ProtobufCBinaryData *key,
                                 struct why *why)
{
    if (key->len == 0 || w->any_key || once_key_is_of(w->own_keys, key)) return ERR_OK;
    return why_set(why, ERR_INVALID,
                   "an idempotency key has to begin with its user and a zero byte");
}

static enum err serve_unauthorized(struct why *why)
{
    return why_set(why, ERR_UNAUTHORIZED, "unauthorized");
}

/* A forwarding node may have another users file. The grants of both apply. */
static enum err serve_narrow_grants(struct work *w, const char *field, struct why *why)
{
    if (!*field) return ERR_OK;
    if (strlen(field) > GRANTS_MAX)
        return why_set(why, ERR_INVALID, "the field \"grants\" is too long");
    w->u.base.grants = grants_intersect(&w->arena, field, w->u.base.grants);
    if (w->u.base.kind == REQUEST_EXECUTE)
        w->u.execute.has_grants = w->u.base.grants == field;
    return ERR_OK;
}

/* The log takes the bytes as they are: so what every node will have to decode is looked
 * at here. */
static enum err serve_read_execute(struct work *w, struct why *why)
{
    const Rqlite__ExecuteRequest *m;
    enum err e = command_head(&m, &w->arena, w->packed, why);

    if (!e) e = serve_narrow_grants(w, m->grants, why);
    if (!e && m->rows && !(w->granted & AUTH_QUERY)) e = serve_unauthorized(why);
    return e ? e : serve_refuse_key(w, &m->once_key, why);
}

/* Whose permissions it needs. */
static enum request_kind serve_kind_like(const struct work *w,
                                         const Rqlite__QueryRequest *m)
{
    if (w->u.base.kind != REQUEST_TRANSACT)
        return m->rows ? REQUEST_MIXED : REQUEST_QUERY;
    return !m->tx_writes ? REQUEST_QUERY : m->rows ? REQUEST_MIXED : REQUEST_EXECUTE;
}

static enum err serve_read_query(struct work *w, struct why *why)
{
    Rqlite__QueryRequest *m = NULL;
    enum err e = pb_unpack(&m, &rqlite__query_request__descriptor, &w->arena,
                           w->packed->data, w->packed->len, why);

    w->u.query.request = m;
    if (!e) e = serve_narrow_grants(w, m->grants, why);
    if (!e && w->is_run) return serve_run_prepare(w, why);
    if (!e && !permit_suffices(serve_kind_like(w, m), w->granted))
        e = serve_unauthorized(why);
    return e ? e : serve_refuse_key(w, &m->once_key, why);
}

/* Any thread: of a large message it takes long. */
static void serve_read_message(struct spool_job *j)
{
    struct work *w = LIST_ITEM(j, struct work, reading);
    struct why why = {0};
    enum err e = statements_refuse(w->packed, &why);

    j->why = (struct why){0};
    if (!e)
        e = w->u.base.kind == REQUEST_EXECUTE ? serve_read_execute(w, &why)
                                              : serve_read_query(w, &why);
    if (e == ERR_CORRUPT) why.code = ERR_INVALID; /* theirs, not our disk's */
    if (e != ERR_NOMEM || j->why.code == ERR_OK) j->why = why; /* else it is in there */
}

/* It was not begun. */
static void serve_refuse(struct work *w, const struct why *why)
{
    answers_refused(&w->answer->entry); /* now, since the next call may be waiting */
    w->refused = true;
    w->u.base.why = *why;
    serve_work_done(&w->u.base);
}

/* The message has been read. */
static void serve_start(struct spool_job *j)
{
    struct work *w = LIST_ITEM(j, struct work, reading);
    struct router *router = w->router;

    list_remove(&w->decoding);
    if (!j->why.code && atomic_load(&router->stopping))
        (void)why_set(&j->why, ERR_CLOSED, "the node is shutting down");
    if (!j->why.code && answers_is_out_of_turn(&w->answer->entry))
        (void)why_set(&j->why, ERR_BUSY, OUT_OF_TURN);
    if (j->why.code) {
        serve_refuse(w, &j->why);
        return;
    }
    if (w->is_run) {
        serve_run_start(w);
        return;
    }
    w->u.base.user = w->own_keys;
    if (w->u.base.kind == REQUEST_EXECUTE) {
        w->u.execute.request = w->packed;
        w->u.execute.looked_at = true;
    } else {
        bool rows = w->u.query.request->rows;

        blob_unref(w->packed);
        w->packed = NULL;
        w->u.query.arena = &w->arena;
        if (rows && w->u.base.kind == REQUEST_QUERY) w->u.base.kind = REQUEST_MIXED;
        metrics_add(router->o.metrics,
                    rows ? METRIC_cluster_num_request_req : METRIC_cluster_num_query_req,
                    1);
    }
    router_submit(router, &w->u.base);
}

/* The request outlives its call here, should the caller go: so the message is copied. */
static bool serve_take_message(struct work *w, struct net_call *c, struct why *why)
{
    const char *user = net_call_meta(c)->user;
    size_t len;
    const uint8_t *bytes = net_call_bytes(c, &len);

    if (!serve_afford(w, len, why)) return false;
    w->packed = blob_new(len + REQUEST_SPARE);
    w->own_keys = arena_strdup(&w->arena, user ? user : "");
    w->any_key = net_call_peer(c)->standing == NET_MEMBER;
    if (w->packed == NULL || w->own_keys == NULL) {
        (void)why_set(why, ERR_NOMEM, "out of memory");
        return false;
    }
    if (len > 0) memcpy(w->packed->data, bytes, len);
    w->packed->len = (uint32_t)len;
    return true;
}

/* A client's pipelined requests start in order, so a small one queues behind a large one.
 * Those that a node forwards are independent. */
static void serve_decode(struct work *w, bool is_forwarded)
{
    struct list *decoding = &w->router->decoding, *earlier = decoding->next;
    struct why why = {0};

    while (earlier != decoding &&
           LIST_ITEM(earlier, struct work, decoding)->peer != w->peer)
        earlier = earlier->next;
    w->reading.work = serve_read_message;
    w->reading.done = serve_start;
    if (w->packed->len <= READ_HERE_BYTES && earlier == decoding) {
        serve_read_message(&w->reading);
        serve_start(&w->reading);
    } else if (spool_submit(w->router, &w->reading, &why)) {
        serve_refuse(w, &why);
    } else if (!is_forwarded) {
        if (earlier != decoding) list_remove(earlier);
        list_push_back(decoding, &w->decoding);
    }
}

/* A large message is read aside, since heartbeats go out from here.  But its call has its
 * place among the answers at once: they go by the order in which calls come. */
static void serve(struct net_call *c, enum request_kind kind, uint32_t granted)
{
    struct router *router = net_call_service_arg(c);
    struct answers_id id;
    struct why why = {0};
    struct work *w;
    bool has_id;

    if (!serve_open_here(router, c) || !serve_is_new(router, c, &id, &has_id)) return;
    w = serve_work_new(router, kind, c);
    if (w == NULL) {
        net_call_refuse(c, ERR_NOMEM, "out of memory");
        return;
    }
    w->granted = granted;
    request_set_grants(&w->u.base, net_call_meta(c)->grants);
    w->is_run = net_call_is(c, &net_service_database, NET_DATABASE_RUN);
    if (!serve_take_message(w, c, &why)) {
        serve_work_abandon(w);
        net_call_refuse(c, why.code, why.text);
        return;
    }
    serve_give_to(w, c, has_id ? &id : NULL);
    serve_decode(w, net_call_meta(c)->forwarded);
}

/* --- the service ------------------------------------------------------------------ */

static void serve_execute(struct net_call *c, const ProtobufCMessage *message,
                          uint32_t granted)
{
    (void)message;
    if (permit_suffices(REQUEST_EXECUTE, granted))
        serve(c, REQUEST_EXECUTE, granted);
    else
        permit_refuse(c);
}

static void serve_on_execute(struct net_call *c, const ProtobufCMessage *message)
{
    struct router *router = net_call_service_arg(c);

    (void)message;
    metrics_add(router->o.metrics, METRIC_cluster_num_execute_req, 1);
    permit_then(router, c, AUTH_EXECUTE | AUTH_QUERY, serve_execute);
}

static void serve_query(struct net_call *c, const ProtobufCMessage *message,
                        uint32_t granted)
{
    (void)message;
    serve(c, REQUEST_QUERY, granted);
}

/* What is wanted depends on the message, which is decoded once the caller is known. */
static void serve_on_query(struct net_call *c, const ProtobufCMessage *message)
{
    (void)message;
    permit_then(net_call_service_arg(c), c, request_kinds[REQUEST_MIXED].needs,
                serve_query);
}

static void serve_transact(struct net_call *c, const ProtobufCMessage *message,
                           uint32_t granted)
{
    (void)message;
    serve(c, REQUEST_TRANSACT, granted);
}

static void serve_on_transact(struct net_call *c, const ProtobufCMessage *message)
{
    (void)message;
    permit_then(net_call_service_arg(c), c, request_kinds[REQUEST_TRANSACT].needs,
                serve_transact);
}

static void serve_start_load(struct router *router, struct net_call *c,
                             const struct request_load *load, const struct share *disk,
                             struct hold hold, const struct answers_id *id)
{
    const uint64_t size = load->size;
    struct work *w = serve_work_new(router, REQUEST_LOAD, c);
    struct why why = {0};

    if (w == NULL) {
        struct share over = *disk;

        budget_share_end(&over);
        holds_give(&hold);
        close(load->fd);
        net_call_refuse(c, ERR_NOMEM, "out of memory");
        return;
    }
    w->disk = *disk;
    w->hold = hold;
    w->u.load.fd = load->fd;
    /* Without a share of the disk, the file itself is in memory. */
    if (load->script &&
        !serve_afford(w, disk->budget ? request_script_memory(size) : 3 * size, &why)) {
        serve_work_abandon(w);
        net_call_refuse(c, why.code, why.text);
        return;
    }
    if (net_call_meta(c)->user)
        w->u.base.user = arena_strdup(&w->arena, net_call_meta(c)->user);
    if (arena_failed(&w->arena)) w->u.base.identity.owned = false;
    w->u.load.size = size;
    w->u.load.script = load->script;
    w->u.load.if_empty = load->if_empty;
    w->u.load.options = load->options;
    w->life_ms = router_now_ms(router);
    list_push_back(&router->loads, &w->link);
    router_tick(router);
    serve_give_to(w, c, id);
    router_submit(router, &w->u.base);
}

void serve_load(struct router *router, struct net_call *c,
                const struct request_load *load, const struct share *disk,
                struct hold hold)
{
    serve_start_load(router, c, load, disk, hold, NULL);
}

static void serve_script(struct net_call *c, const ProtobufCMessage *message,
                         uint32_t granted)
{
    const Rqlite__ScriptRequest *q = (const void *)message;
    struct router *router = net_call_service_arg(c);
    struct answers_id id;
    struct why why = {0};
    struct hold hold;
    bool has_id;
    int fd;

    (void)granted;
    if (!serve_open_here(router, c) || !serve_is_new(router, c, &id, &has_id)) return;
    if (!permit_hold(router, c, HOLD_LOAD, &hold)) return;
    fd = memfd_create("script", MFD_CLOEXEC);
    if (fd < 0 || !io_write_all(fd, 0, q->sql.data, q->sql.len)) {
        (void)why_errno(&why, "write the script to a file");
        if (fd >= 0) close(fd);
        holds_give(&hold);
        net_call_refuse(c, why.code, why.text);
        return;
    }
    struct script_options options = {.max_steps = q->max_steps,
                                     .conn_settings = q->conn_settings,
                                     .has_counters = q->counters != NULL,
                                     .counters = RQLITE__COUNTERS__INIT};

    if (q->counters) {
        options.counters.rowid = q->counters->rowid;
        options.counters.changes = q->counters->changes;
        options.counters.total = q->counters->total;
    }
    struct request_load load = {
        .script = true, .fd = fd, .size = q->sql.len, .options = options};

    serve_start_load(router, c, &load, &(struct share){0}, hold, has_id ? &id : NULL);
}

static void serve_on_script(struct net_call *c, const ProtobufCMessage *message)
{
    struct router *router = net_call_service_arg(c);

    (void)message;
    metrics_add(router->o.metrics, METRIC_cluster_num_load_req, 1);
    permit_then(router, c, request_kinds[REQUEST_LOAD].needs, serve_script);
}

const struct net_method serve_methods[NET_DATABASE_METHODS] = {
    [NET_DATABASE_EXECUTE] = {.on_call = serve_on_execute, .raw = true},
    [NET_DATABASE_QUERY] = {.on_call = serve_on_query, .raw = true},
    [NET_DATABASE_SCRIPT] = {.on_call = serve_on_script, .late = true},
    [NET_DATABASE_LOAD] = {.on_call = transfer_on_load},
    [NET_DATABASE_BACKUP] = {.on_call = transfer_on_backup, .late = true},
    [NET_DATABASE_TRANSACT] = {.on_call = serve_on_transact, .raw = true},
    [NET_DATABASE_CHANGES] = {.on_call = changes_on_call, .late = true},
    [NET_DATABASE_ACTIVITY] = {.on_call = activity_on_call, .late = true},
    [NET_DATABASE_CALLERS] = {.on_call = callers_on_call, .late = true},
    [NET_DATABASE_RUN] = {.on_call = serve_on_query, .raw = true},
};

/* --- while it lasts, and the end -------------------------------------------------- */

/* Reads whose callers have lost the connection and not come back.  Are there more? */
static bool serve_stop_forgotten(struct router *router)
{
    uint64_t now = router_now_ms(router);
    bool more = false;

    for (struct list *l = router->served.next; l != &router->served; l = l->next) {
        struct answer *a = LIST_ITEM(l, struct answer, link);

        if (a->call || !a->work || atomic_load(&a->work->u.base.cancelled)) continue;
        if (now - a->left_ms < REPEAT_MS)
            more = true;
        else
            serve_stop_reading(a->work);
    }
    return more;
}

/* A load is silent for as long as it takes: tell its caller that it goes on. */
static void serve_tell_of_loads(struct router *router)
{
    static const Rqlite__Results nothing = RQLITE__RESULTS__INIT;
    uint64_t now = router_now_ms(router);

    for (struct list *l = router->loads.next; l != &router->loads; l = l->next) {
        struct work *w = LIST_ITEM(l, struct work, link);
        struct net_call *c = w->answer->call;

        if (c == NULL || now - w->life_ms < ROUTER_LIFE_MS) continue;
        w->life_ms = now;
        if (net_call_writable(c)) (void)!net_call_send(c, &nothing.base);
    }
}

static void serve_end_untaken(struct router *router)
{
    uint64_t now = router_now_ms(router);

    for (struct list *l = router->untaken.next, *next; l != &router->untaken; l = next) {
        struct answer *a = LIST_ITEM(l, struct answer, untaken);
        struct net_call *c = a->call;

        next = l->next;
        if (now < a->until_ms) continue;
        serve_detach(a, true);
        net_call_end(c, ERR_TIMEOUT, "the results were not taken in time");
    }
}

bool serve_tick(struct router *router)
{
    serve_tell_of_loads(router);
    serve_end_untaken(router);
    return serve_stop_forgotten(router) || !list_empty(&router->loads) ||
           !list_empty(&router->untaken);
}

void serve_stop(struct router *router)
{
    for (struct list *l = router->served.next; l != &router->served; l = l->next) {
        struct answer *a = LIST_ITEM(l, struct answer, link);

        if (!a->work) continue;
        if (!atomic_load(&a->work->u.base.cancelled)) a->work->caller.detached = true;
        serve_stop_reading(a->work);
    }
}

/* The node has stopped, so every work is done. */
void serve_free(struct router *router)
{
    for (struct list *l = router->served.next, *next; l != &router->served; l = next) {
        struct answer *a = LIST_ITEM(l, struct answer, link);
        struct net_call *c = a->call;

        next = l->next;
        CHECK(a->work == NULL);
        if (c == NULL) continue;
        a->call = NULL;
        list_remove(&a->untaken);
        net_call_end(c, ERR_CLOSED, "the node is shutting down");
        serve_answer_check(a);
    }
    answers_fini(&router->answers);
}
