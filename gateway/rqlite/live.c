/* SPDX-License-Identifier: MIT */
/*
 * The life of a query:
 *
 *     due --> running --> resting --> current --+
 *      ^                     |                  |
 *      +---------------------+------------------+  one of its tables has changed
 *
 * What has changed is asked since the news from before its evaluation began, so a commit during
 * one causes another.
 *
 * Quick and slow queries have a lane each, with a few places [A8].  One that turns out to be slow
 * changes lanes; if there is no place it is stopped, and waits for one.  But once may be
 * the machine's fault: only after twice does it begin in the slow lane.  Users take turns at a
 * lane, however many queries each has [T3].
 */
#include "gateway/rqlite/live.h"

#include <search.h>
#include <stdlib.h>

#include "core/base/clock.h"
#include "core/base/doc.h"
#include "core/db/feed/feed.h"
#include "core/cluster/router/router.h"
#include "gateway/http/server.h"
#include "gateway/json/json_read.h"
#include "gateway/json/json_sink.h"

#define MS             UINT64_C(1000000)
#define QUICK_NS       (250 * MS)
#define LONGEST_NS     (30000 * MS) /* of an evaluation: others wait for its place */
#define REST_NS        (5 * MS)     /* at least */
#define UNLUCKY_NS     (1000 * MS)  /* until what has failed by chance is tried again */
#define PER_WATCHER_NS UINT64_C(50000) /* of rest, for sending to him */
#define PER_QUERY_NS   UINT64_C(500)   /* between two looks at those that are current */
#define TOO_LARGE      "the result is too large for a live query: it may have 16 MiB"
enum { RESULT_MAX = 16 << 20, REST_TIMES = 3, SLOW_TIMES = 2, PLACES = 2, QUEUES = 64 };
enum lane_kind { LANE_QUICK, LANE_SLOW, LANES };

struct live_result {
    uint8_t *text; /* owned */
    size_t len;
    struct share memory; /* of one who watches its query, or later of one who holds it */
    struct list holders;
    bool newest;
};

struct live_run { /* an evaluation; the router's until its mail is back */
    struct request_query call;
    Rqlite__QueryRequest message;
    struct arena arena;
    struct json_sink sink;
    struct row_basis basis;
    struct live_query *query;
    uint64_t news, begun_ns;
    bool poor; /* the budget did not suffice */
};

struct live_query {
    struct live_key key; /* first: the tree has its address */
    struct live *live;
    struct list link; /* in the list of its state */
    struct list watchers, waiting;
    size_t n_watchers;
    struct live_run *run;       /* owned; NULL: it is not running */
    struct live_result *result; /* NULL: there is none yet */
    struct row_basis basis;     /* of that */
    uint64_t news;              /* of the feed, at which that is known to be true */
    uint64_t rests_until_ns;
    unsigned slow;       /* so many evaluations in a row were, up to SLOW_TIMES */
    enum lane_kind lane; /* while it runs */
    char sql[];
};

struct live {
    struct router *router;
    struct gateway_thread *thread;
    void *tree; /* of tsearch(): the queries that have watchers */
    struct live_lane {
        struct list due[QUEUES]; /* by who pays; seldom two share one */
        struct list running;
        unsigned n_running, turn;
    } lanes[LANES];
    struct list resting; /* sorted by its end */
    struct list current;
    uint64_t news, look_ns; /* when these were looked at last; when they may be again */
    struct gateway_timer *timer;
    struct feed_waiter waiter;
    struct mail woken;
    bool listens; /* the feed has the waiter, or that mail is on its way */
    atomic_size_t n_queries, n_watchers, n_running;
    _Atomic uint64_t evaluations;
};

static void live_turn(void *live);

static uint64_t live_now_ns(void)
{
    return clock_mono_ns(clock_real());
}

static struct feed *live_feed(const struct live *l)
{
    return router_feed(l->router);
}

static uint64_t live_news(const struct live *l)
{
    struct feed_state now;

    feed_state(live_feed(l), &now);
    return now.news;
}

static struct live_query *live_first(const struct list *queries)
{
    return list_empty(queries) ? NULL : LIST_ITEM(queries->next, struct live_query, link);
}

/* --- results -------------------------------------------------------------------------- */

static struct budget *live_payer(const struct live_query *q)
{
    return LIST_ITEM(q->watchers.next, struct live_watcher, link)->budget;
}

/* One that is not the newest is kept for its holders alone, so one of them pays [T3]. */
static void live_settle(struct live_result *r)
{
    if (!r || r->newest) return;
    if (!list_empty(&r->holders)) {
        budget_share_move(
            &r->memory, LIST_ITEM(r->holders.next, struct live_watcher, holding)->budget);
        return;
    }
    budget_share_end(&r->memory);
    free(r->text);
    free(r);
}

static void live_replace(struct live_query *q, struct live_result *r)
{
    if (q->result) q->result->newest = false;
    live_settle(q->result);
    q->result = r;
}

static void live_let_go(struct live_watcher *w)
{
    if (!w->result) return;
    list_remove(&w->holding);
    live_settle(w->result);
    w->result = NULL;
}

static void live_deliver_answer(struct mail *m, void *taker)
{
    struct live_watcher *w = LIST_ITEM(m, struct live_watcher, asks);

    (void)taker;
    w->on_answer(w, w->text, w->len);
}

/* Who has more than his part already gets nothing that he might have to pay for later. */
static void live_answer(struct live_watcher *w, struct live_result *r)
{
    list_remove(&w->waiting);
    live_let_go(w);
    if (r && (r->memory.held == 0 || budget_take(w->budget, 0, true))) {
        w->result = r;
        list_push_back(&r->holders, &w->holding);
    }
    w->text = w->result ? r->text : NULL;
    w->len = w->result ? r->len : 0;
    w->asks.deliver = live_deliver_answer;
    gateway_post(w->thread, &w->asks);
}

static void live_offer(const struct live_query *q, struct live_watcher *w)
{
    if (q->result && q->result != w->result && q->news >= w->news)
        live_answer(w, q->result);
}

/* Is its result what an evaluation would give now? */
static bool live_confirm(struct live_query *q)
{
    uint64_t news = live_news(q->live);

    if (!q->result || feed_tables_since(live_feed(q->live), q->news) & q->basis.tables)
        return false;
    q->news = news;
    return true;
}

/* --- an evaluation -------------------------------------------------------------------- */

static size_t live_queue_of(const struct live_query *q)
{
    return (uintptr_t)live_payer(q) / sizeof(struct budget) % QUEUES;
}

static void live_make_due(struct live_query *q)
{
    enum lane_kind kind = q->slow < SLOW_TIMES ? LANE_QUICK : LANE_SLOW;

    list_remove(&q->link);
    list_push_back(&q->live->lanes[kind].due[live_queue_of(q)], &q->link);
}

static void live_rest(struct live_query *q, uint64_t took_ns)
{
    struct list *resting = &q->live->resting, *before = resting->prev;

    q->rests_until_ns = live_now_ns() + (q->basis.unlucky ? UNLUCKY_NS : REST_NS) +
                        REST_TIMES * took_ns + q->n_watchers * PER_WATCHER_NS;
    while (before != resting &&
           LIST_ITEM(before, struct live_query, link)->rests_until_ns > q->rests_until_ns)
        before = before->prev;
    list_insert(before, &q->link, before->next);
}

static void live_init_sink(struct live_run *run, const struct live_key *key)
{
    const struct params form = {.present = key->form};

    json_sink_init(&run->sink, &form);
}

/* What /db/query would say with a status of its own is an error of the whole here.  False: out of
 * memory. */
static bool live_finish_text(struct live_run *run)
{
    struct why why = run->call.base.why;
    struct json_envelope envelope = {0};

    if (why.code || run->poor) run->basis.unlucky = true;
    if (!why.code && !json_sink_finish(&run->sink, &envelope, &why)) return true;
    if (why.code == ERR_NOMEM) run->basis.unlucky = true;
    envelope.error = run->sink.over && !run->poor ? TOO_LARGE
                     : why.text[0]                ? why.text
                                                  : err_name(why.code);
    budget_share_end(&run->sink.memory);
    json_sink_fini(&run->sink);
    live_init_sink(run, &run->query->key);
    return !json_sink_finish(&run->sink, &envelope, NULL);
}

/* The text becomes the result, unless it is that already.  False: out of memory. */
static bool live_take_text(struct live_query *q, struct json_sink *s)
{
    struct live_result *r = q->result;

    if (r && r->len == s->body.len && memcmp(r->text, s->body.data, r->len) == 0)
        return true;
    if (!(r = malloc(sizeof *r))) return false;
    *r = (struct live_result){.memory = s->memory, .newest = true};
    list_init(&r->holders);
    r->text = buf_take(&s->body, &r->len);
    s->memory.held = 0;
    budget_share_move(&r->memory, live_payer(q)); /* the former may have left */
    live_replace(q, r);
    return true;
}

static void live_conclude(struct live_query *q, struct live_run *run, uint64_t took_ns)
{
    if (run->poor) /* the next time another one pays */
        list_push_back(&q->watchers, list_pop_front(&q->watchers));
    if (live_finish_text(run) && live_take_text(q, &run->sink)) {
        q->basis = run->basis;
        q->news = run->news;
        (void)live_confirm(q); /* for who has come meanwhile */
    } else {
        q->basis.unlucky = true;
    }
    for (struct list *at = q->waiting.next, *next; at != &q->waiting; at = next) {
        next = at->next;
        live_offer(q, LIST_ITEM(at, struct live_watcher, waiting));
    }
    live_rest(q, took_ns);
}

static void live_enter_lane(struct live_query *q, enum lane_kind kind)
{
    q->lane = kind;
    q->live->lanes[kind].n_running++;
    list_push_back(&q->live->lanes[kind].running, &q->link);
}

static void live_leave_lane(struct live_query *q)
{
    q->live->lanes[q->lane].n_running--;
    list_remove(&q->link);
}

static void live_deliver_done(struct mail *m, void *taker)
{
    struct live_run *run = LIST_ITEM(m, struct live_run, call.base.mail);
    struct live_query *q = run->query;
    struct live *l = q->live;
    uint64_t took_ns = live_now_ns() - run->begun_ns;

    live_leave_lane(q);
    q->run = NULL;
    q->slow = took_ns < QUICK_NS ? 0 : q->slow + (q->slow < SLOW_TIMES);
    if (q->n_watchers == 0) {
        free(q);
    } else if (atomic_load(&run->call.base.cancelled)) {
        live_make_due(q);
    } else {
        live_conclude(q, run, took_ns);
    }
    budget_share_end(&run->sink.memory);
    json_sink_fini(&run->sink);
    arena_fini(&run->arena);
    free(run);
    atomic_fetch_sub(&l->n_running, 1);
    live_turn(l);
    gateway_release(taker);
}

/* On any thread. */
static void live_on_done(struct request *c)
{
    c->mail.deliver = live_deliver_done;
    gateway_post(LIST_ITEM(c, struct live_run, call.base)->query->live->thread, &c->mail);
}

/* On the reader's thread. */
static bool live_may_hold(struct buf *body, size_t bytes)
{
    struct live_run *run = LIST_ITEM(body, struct live_run, sink.body);

    if (budget_share_cover(&run->sink.memory, bytes)) return true;
    run->poor = true;
    return false;
}

static void live_submit(struct live_run *run, struct live_query *q)
{
    struct request *c = &run->call.base;
    Rqlite__QueryRequest *m = &run->message;
    struct json_statements statements;
    int64_t wanted_ns = q->key.timeout_ns;

    arena_init(&run->arena, 0);
    live_init_sink(run, &q->key);
    run->sink.sink.basis = &run->basis;
    run->sink.cancelled = &c->cancelled;
    run->sink.memory.budget = live_payer(q);
    run->sink.body.limit = RESULT_MAX;
    run->sink.body.may_hold = live_may_hold;
    run->call.request = m;
    run->call.arena = &run->arena;
    c->kind = REQUEST_QUERY;
    request_set_grants(c, q->key.grants);
    c->job.who = (uintptr_t)q->live; /* all live queries take their turns as one user */
    c->sink = &run->sink.sink;
    c->done = live_on_done;
    c->why.code =
        json_statement_of_text(&statements, q->sql, q->key.sql.n, &run->arena, &c->why);
    if (c->why.code) {
        live_on_done(c);
        return;
    }
    *m = (Rqlite__QueryRequest)RQLITE__QUERY_REQUEST__INIT;
    m->statements = statements.list;
    m->n_statements = statements.n;
    m->level = RQLITE__LEVEL__NONE;
    m->qualify_columns = q->key.form >> PARAM_qualify_columns & 1;
    m->db_timeout_ns = wanted_ns > 0 && wanted_ns < (int64_t)LONGEST_NS
                           ? wanted_ns
                           : (int64_t)LONGEST_NS;
    router_submit(q->live->router, c);
}

static void live_evaluate(struct live_query *q, enum lane_kind kind)
{
    struct live *l = q->live;

    list_remove(&q->link);
    if (!(q->run = calloc(1, sizeof *q->run))) {
        q->basis.unlucky = true;
        live_rest(q, 0);
        return;
    }
    q->run->query = q;
    q->run->news = live_news(l);
    q->run->begun_ns = live_now_ns();
    live_enter_lane(q, kind);
    atomic_fetch_add(&l->n_running, 1);
    atomic_fetch_add(&l->evaluations, 1);
    gateway_hold(l->thread);
    live_submit(q->run, q);
}

/* --- turns ---------------------------------------------------------------------------- */

/* Each of the next three says when it wants another turn; UINT64_MAX: not for the time's sake. */
static uint64_t live_end_rests(struct live *l, uint64_t now_ns)
{
    struct live_query *q;

    while ((q = live_first(&l->resting)) && q->rests_until_ns <= now_ns) {
        if (q->basis.unlucky || !live_confirm(q)) {
            live_make_due(q);
        } else {
            list_remove(&q->link);
            list_push_back(&l->current, &q->link);
        }
    }
    return q ? q->rests_until_ns : UINT64_MAX;
}

static uint64_t live_look(struct live *l, uint64_t now_ns)
{
    uint64_t news, changed;

    if (l->listens || list_empty(&l->current)) return UINT64_MAX;
    if (now_ns < l->look_ns) return l->look_ns;
    news = live_news(l);
    changed = feed_tables_since(live_feed(l), l->news);
    l->news = news;
    l->look_ns = now_ns + atomic_load(&l->n_queries) * PER_QUERY_NS;
    for (struct list *at = l->current.next, *next; changed && at != &l->current;
         at = next) {
        struct live_query *q = LIST_ITEM(at, struct live_query, link);

        next = at->next;
        if ((q->basis.tables & changed) && !live_confirm(q)) live_make_due(q);
    }
    if (list_empty(&l->current)) return UINT64_MAX;
    if (!feed_wait(live_feed(l), &l->waiter, news)) return l->look_ns;
    l->listens = true;
    gateway_hold(l->thread);
    return UINT64_MAX;
}

static uint64_t live_sort_out_slow(struct live *l, uint64_t now_ns)
{
    struct list *running = &l->lanes[LANE_QUICK].running;

    for (struct list *at = running->next, *next; at != running; at = next) {
        struct live_query *q = LIST_ITEM(at, struct live_query, link);

        next = at->next;
        if (q->run->begun_ns + QUICK_NS > now_ns) return q->run->begun_ns + QUICK_NS;
        if (l->lanes[LANE_SLOW].n_running < PLACES) {
            live_leave_lane(q);
            live_enter_lane(q, LANE_SLOW);
        } else {
            atomic_store(&q->run->call.base.cancelled, true);
        }
    }
    return UINT64_MAX;
}

static void live_fill(struct live *l, enum lane_kind kind)
{
    struct live_lane *lane = &l->lanes[kind];

    for (unsigned empty = 0; lane->n_running < PLACES && empty < QUEUES;) {
        struct live_query *q = live_first(&lane->due[lane->turn++ % QUEUES]);

        empty = q ? 0 : empty + 1;
        if (q) live_evaluate(q, kind);
    }
}

/* Who has all slow places gives up the newer one, when another waits. */
static void live_share_slow(struct live *l)
{
    struct live_lane *lane = &l->lanes[LANE_SLOW];
    struct live_query *q = NULL;

    if (lane->n_running < PLACES) return;
    for (struct list *at = lane->running.next; at != &lane->running; at = at->next) {
        struct live_query *next = LIST_ITEM(at, struct live_query, link);

        if (atomic_load(&next->run->call.base.cancelled) ||
            (q && live_queue_of(q) != live_queue_of(next)))
            return;
        q = next;
    }
    for (size_t i = 0; q && i < QUEUES; i++) {
        if (i == live_queue_of(q) || list_empty(&lane->due[i])) continue;
        atomic_store(&q->run->call.base.cancelled, true);
        lane->turn = (unsigned)i;
        return;
    }
}

static uint64_t live_least(uint64_t a, uint64_t b)
{
    return a < b ? a : b;
}

/* After whatever has happened. */
static void live_turn(void *live)
{
    struct live *l = live;
    uint64_t now_ns = live_now_ns(), next_ns;

    (void)live_end_rests(l, now_ns);
    next_ns = live_look(l, now_ns);
    live_fill(l, LANE_SLOW);
    live_share_slow(l);
    (void)live_sort_out_slow(l, now_ns);
    live_fill(l, LANE_QUICK);
    /* What has begun just now counts, too. */
    next_ns = live_least(next_ns, live_sort_out_slow(l, now_ns));
    next_ns = live_least(next_ns, live_end_rests(l, now_ns));
    if (next_ns == UINT64_MAX)
        gateway_timer_cancel(l->timer);
    else
        gateway_timer_set(l->timer, next_ns - now_ns);
    if (l->listens && list_empty(&l->current) && feed_unwait(live_feed(l), &l->waiter)) {
        l->listens = false;
        gateway_release(l->thread);
    }
}

static void live_deliver_woken(struct mail *m, void *taker)
{
    struct live *l = LIST_ITEM(m, struct live, woken);

    l->listens = false;
    live_turn(l);
    gateway_release(taker);
}

/* On the apply thread. */
static void live_wake(struct feed_waiter *w)
{
    struct live *l = LIST_ITEM(w, struct live, waiter);

    gateway_post(l->thread, &l->woken);
}

/* --- watchers ------------------------------------------------------------------------- */

static int live_compare(const void *left, const void *right)
{
    const struct live_key *a = left, *b = right;

    if (a->grants != b->grants)
        return (uintptr_t)a->grants < (uintptr_t)b->grants ? -1 : 1;
    if (a->form != b->form) return a->form < b->form ? -1 : 1;
    if (a->timeout_ns != b->timeout_ns) return a->timeout_ns < b->timeout_ns ? -1 : 1;
    if (a->sql.n != b->sql.n) return a->sql.n < b->sql.n ? -1 : 1;
    return memcmp(a->sql.s, b->sql.s, a->sql.n);
}

size_t live_bytes(const struct live_key *key)
{
    /* No budget counts a small result, of which there are the newest and his. */
    return sizeof(struct live_query) + key->sql.n + 2 * BUDGET_SMALL;
}

/* The one that there is, or a new one.  NULL: out of memory. */
static struct live_query *live_query_of(struct live *l, const struct live_key *key)
{
    void **found = tfind(key, &l->tree, live_compare);
    struct live_query *q;

    if (found) return *found;
    if (!(q = calloc(1, sizeof *q + key->sql.n + 1))) return NULL;
    q->key = *key;
    q->key.sql.s = memcpy(q->sql, key->sql.s, key->sql.n);
    if (!tsearch(q, &l->tree, live_compare)) {
        free(q);
        return NULL;
    }
    q->live = l;
    list_init(&q->link);
    list_init(&q->watchers);
    list_init(&q->waiting);
    atomic_fetch_add(&l->n_queries, 1);
    return q;
}

static void live_drop(struct live_query *q)
{
    tdelete(q, &q->live->tree, live_compare);
    atomic_fetch_sub(&q->live->n_queries, 1);
    live_replace(q, NULL);
    if (q->run) { /* it is freed when that is back */
        atomic_store(&q->run->call.base.cancelled, true);
        return;
    }
    list_remove(&q->link);
    free(q);
}

static void live_join(struct live *l, struct live_watcher *w)
{
    gateway_hold(l->thread);
    atomic_fetch_add(&l->n_watchers, 1);
    w->joined = true;
    w->news = live_news(l);
    list_init(&w->waiting);
    if (!(w->query = live_query_of(l, &w->key))) return;
    list_push_back(&w->query->watchers, &w->link);
    if (w->query->n_watchers++ == 0) live_make_due(w->query);
    (void)live_confirm(w->query); /* if not, an evaluation is to come */
    live_turn(l);
}

static void live_deliver_ask(struct mail *m, void *taker)
{
    struct live_watcher *w = LIST_ITEM(m, struct live_watcher, asks);

    (void)taker;
    if (!w->joined) live_join(w->live, w);
    if (!w->query) {
        live_answer(w, NULL);
        return;
    }
    list_push_back(&w->query->waiting, &w->waiting);
    live_offer(w->query, w);
}

void live_ask(struct live_watcher *w)
{
    w->asks.deliver = live_deliver_ask;
    gateway_post(w->live->thread, &w->asks);
}

static void live_deliver_left(struct mail *m, void *taker)
{
    struct live_watcher *w = LIST_ITEM(m, struct live_watcher, leaves);

    (void)taker;
    w->on_left(w);
}

static void live_deliver_leave(struct mail *m, void *taker)
{
    struct live_watcher *w = LIST_ITEM(m, struct live_watcher, leaves);
    struct live *l = w->live;
    struct live_query *q = w->query;

    live_let_go(w);
    if (q) {
        list_remove(&w->waiting);
        list_remove(&w->link);
        if (--q->n_watchers == 0)
            live_drop(q);
        else if (q->result)
            budget_share_move(&q->result->memory, live_payer(q));
        live_turn(l);
    }
    atomic_fetch_sub(&l->n_watchers, 1);
    w->leaves.deliver = live_deliver_left;
    gateway_post(w->thread, &w->leaves);
    gateway_release(taker);
}

void live_leave(struct live_watcher *w)
{
    w->leaves.deliver = live_deliver_leave;
    gateway_post(w->live->thread, &w->leaves);
}

/* --- life ----------------------------------------------------------------------------- */

void live_status(struct live *l, struct doc *into)
{
    doc_add_uint(into, "evaluations", atomic_load(&l->evaluations));
    doc_add_uint(into, "queries", atomic_load(&l->n_queries));
    doc_add_uint(into, "running", atomic_load(&l->n_running));
    doc_add_uint(into, "watchers", atomic_load(&l->n_watchers));
}

enum err live_start(struct live **out, struct gateway *g, struct router *router,
                    struct why *why)
{
    struct live *l = *out = calloc(1, sizeof *l);
    enum err e;

    if (!l) return why_set(why, ERR_NOMEM, "out of memory");
    l->thread = &g->threads[0];
    l->router = router;
    l->waiter.wake = live_wake;
    l->woken.deliver = live_deliver_woken;
    list_init(&l->resting);
    list_init(&l->current);
    for (int i = 0; i < LANES; i++) {
        for (int k = 0; k < QUEUES; k++) list_init(&l->lanes[i].due[k]);
        list_init(&l->lanes[i].running);
    }
    e = gateway_timer_new(&l->timer, l->thread, live_turn, l);
    return e ? why_set(why, e, "make the timer of live queries") : ERR_OK;
}

void live_free(struct live *l)
{
    if (l) gateway_timer_free(l->timer);
    free(l);
}
