/* SPDX-License-Identifier: MIT */
/*
 * The threads of a host: lanes, the node's loop and its readers, with turns that are events.
 *
 * Linked in the place of core/base/lane.c, core/net/rpc/loop.c and core/node/replica/readers.c.  What
 * one of them has begun when the host ends is lost, or was done just in time.
 */
#include <stdlib.h>
#include <string.h>

#include "core/base/lane.h"
#include "core/node/replica/readers.h"
#include "core/node/replica/walworker.h"
#include "core/net/rpc/loop.h"
#include "tests/sim/backlog.h"
#include "tests/sim/coroutine.h"
#include "tests/sim/sim.h"
#include "tests/sim/timers.h"

/* --- lanes --------------------------------------------------------------------- */

struct queue {
    struct mail *first, **end;
};

static void queue_clear(struct queue *q)
{
    q->first = NULL;
    q->end = &q->first;
}

static void queue_put(struct queue *q, struct mail *m)
{
    m->next = NULL;
    *q->end = m;
    q->end = &m->next;
}

static struct mail *queue_take(struct queue *q)
{
    struct mail *m = q->first;

    queue_clear(q);
    return m;
}

struct lane {
    struct lane_options o;
    struct host *h;
    struct queue queue;
    struct mail *batch; /* what it is at, if that is not done yet */
    bool is_wal, started, stops, busy, done;
    int wait_ms;
    struct coroutine *suspended; /* a turn that continues in a later event */
    uint64_t number;             /* of its last turn */
    uint64_t says_at;            /* what it has posted since is heard then, or later */
};

static struct lane *here; /* whose turn it is; NULL: not a lane's */

enum err lane_new(struct lane **out, const struct lane_options *o, struct why *why)
{
    struct lane *l = calloc(1, sizeof *l);

    (void)why;
    CHECK(l != NULL);
    l->o = *o;
    /* The router creates its spool lane for the first large call. */
    l->h = host_opening() ? host_opening() : host_world()->receiving;
    CHECK(l->h != NULL);
    l->is_wal = strcmp(o->name, "wal") == 0;
    queue_clear(&l->queue);
    if (l->is_wal) l->h->wal_lane = l;
    *out = l;
    return ERR_OK;
}

static void lane_run(void *lane)
{
    struct lane *l = lane;
    struct mail *batch = l->batch;

    l->batch = NULL;
    l->number++;
    l->wait_ms = l->o.turn(l->o.owner, batch);
}

static void lane_turn(struct lane *l)
{
    struct lane *before = here;

    here = l;
    if (l->is_wal || !cancels_run(l->h->w))
        lane_run(l);
    else
        l->suspended =
            coroutine_resume(l->suspended ? l->suspended : coroutine_new(lane_run, l));
    l->done = !l->suspended;
    here = before;
}

static void lane_goes_on(struct lane *l);

static void lane_is_bored(struct sim *w, struct event *e)
{
    struct lane *l = e->arg;

    (void)w;
    if (l->busy || l->number != e->number) return;
    lane_turn(l);
    lane_goes_on(l);
}

static void lane_ends(struct sim *w, struct event *e)
{
    struct lane *l = e->arg;

    if (!l->done) lane_turn(l);
    if (l->suspended) {
        host_post(l->h, 10 + sim_below(w, 6 * MS), lane_ends, NULL, l);
        return;
    }
    l->busy = false;
    lane_goes_on(l);
}

/* A disk with a speed of its own varies by a tenth, and only writes wait for it. */
static uint64_t wal_turn_us(const struct lane *l)
{
    struct host *h = l->h;

    if (h->sync_us == 0) return 20 + sim_below(h->w, h->w->c.sync_us);
    for (struct mail *m = l->queue.first; m; m = m->next)
        if (LIST_ITEM(m, struct wal_job, mail)->has_work)
            return h->sync_us - sim_below(h->w, h->sync_us / 10);
    return 20;
}

/* A turn is atomic here, so a slow applier takes one job at a time to show its progress. */
static uint64_t take_slowly(struct lane *l)
{
    l->batch = l->queue.first;
    l->queue.first = l->batch->next;
    l->batch->next = NULL;
    if (l->queue.first == NULL) queue_clear(&l->queue);
    uint64_t takes_us = LIST_ITEM(l->batch, struct apply_job, mail)->n * l->h->entry_us;

    l->h->slow_until = l->h->w->now + takes_us;
    return takes_us;
}

/* Whether the bytes reach the disk early or late in the time it takes, nobody knows. */
static void lane_goes_on(struct lane *l)
{
    struct sim *w = l->h->w;
    uint64_t takes_us;

    if (!l->started || l->busy || (l->is_wal && l->h->disk_held)) return;
    if (l->queue.first == NULL) {
        if (l->wait_ms != LANE_NO_MATTER)
            sim_post(w, (uint64_t)l->wait_ms * MS,
                     (struct event){.host = l->h,
                                    .life = l->h->life,
                                    .run = lane_is_bored,
                                    .arg = l,
                                    .number = l->number});
        return;
    }
    takes_us = l->is_wal ? wal_turn_us(l) : 10 + sim_below(w, w->c.apply_us);
    if (strcmp(l->o.name, "apply") == 0) takes_us += backlog_apply_us(l->queue.first);
    l->busy = true;
    l->done = false;
    if (l->h->entry_us && strcmp(l->o.name, "apply") == 0)
        takes_us += take_slowly(l);
    else
        l->batch = queue_take(&l->queue);
    l->says_at = w->now + takes_us;
    if (l->is_wal && sim_chance(w, 500)) lane_turn(l);
    host_post(l->h, takes_us, lane_ends, NULL, l);
}

enum err lane_start(struct lane *l, struct why *why)
{
    (void)why;
    l->started = true;
    l->wait_ms = l->o.begin ? l->o.begin(l->o.owner) : LANE_NO_MATTER;
    lane_goes_on(l);
    return ERR_OK;
}

bool lane_post(struct lane *l, struct mail *m)
{
    if (l->stops) return false;
    queue_put(&l->queue, m);
    lane_goes_on(l);
    return true;
}

void lane_stop(struct lane *l)
{
    if (l == NULL) return;
    l->stops = true;
    if (l->started && l->busy && !l->done) lane_turn(l);
    while (l->started && (l->suspended || l->queue.first)) {
        if (!l->suspended) l->batch = queue_take(&l->queue);
        lane_turn(l);
    }
    l->started = false;
}

bool lane_stops(struct lane *l)
{
    return l->stops;
}

void lane_free(struct lane *l)
{
    free(l);
}

bool lane_post_in_turn(struct lane *l, struct mail *m)
{
    return lane_post(l, m);
}

bool lane_is_here(const struct lane *l)
{
    return l != NULL && here == l;
}

uint64_t lane_cpu_ns(const struct lane *l)
{
    (void)l;
    return 0;
}

void host_hold_disk(struct host *h, bool hold)
{
    h->disk_held = hold;
    if (!hold && h->up) lane_goes_on(h->wal_lane);
}

/* --- the node's loop ----------------------------------------------------------- */

enum { POST_US = 100, TURN_US = 60, TICK_US = 20 };

struct posted {
    struct mail *mail;
    uint64_t at;
};

struct loop {
    uint64_t posted_at; /* of the latest mail from outside a lane */
    struct loop_options o;
    struct host *h;
    struct posted *box; /* owned; on its way, in the order of posting */
    size_t n, cap;
    struct timer *timers; /* of others; theirs */
    uint64_t n_timers;    /* ever set */
    bool started, closed, settles;
    uint64_t due_ms, timer; /* of the host's clock; 0 = no timer */
};

enum err loop_new(struct loop **out, const struct loop_options *o, struct why *why)
{
    struct loop *l = calloc(1, sizeof *l);

    (void)why;
    CHECK(l != NULL);
    l->o = *o;
    l->h = host_opening();
    *out = l;
    return ERR_OK;
}

struct event_base *loop_base(struct loop *l)
{
    return (struct event_base *)(void *)l;
}

static struct mail *link_due(struct loop *l, uint64_t until)
{
    struct queue due;
    size_t left = 0;

    queue_clear(&due);
    for (size_t i = 0; i < l->n; i++) {
        if (l->box[i].at <= until)
            queue_put(&due, l->box[i].mail);
        else
            l->box[left++] = l->box[i];
    }
    l->n = left;
    return due.first;
}

static void on_post(struct sim *w, struct event *e)
{
    struct loop *l = e->arg;
    struct mail *due = link_due(l, w->now);

    if (due == NULL) return; /* an earlier turn has had it */
    l->o.on_mail(l->o.owner, due);
    host_look(l->h);
}

/* What a lane says is heard in that order, and not before it has done what it is at. */
bool loop_post(struct loop *l, struct mail *m)
{
    struct sim *w = l->h->w;
    uint64_t at = (w->now + sim_below(w, POST_US)) / TICK_US * TICK_US + TICK_US;

    if (l->closed) return false;
    if (here && at < here->says_at) at = here->says_at;
    if (here) here->says_at = at;
    if (!here &&
        w->links) { /* requests that arrive in order stay so, as in a real mailbox */
        if (at < l->posted_at) at = l->posted_at;
        l->posted_at = at;
    }
    if (l->n == l->cap) {
        l->cap = l->cap ? 2 * l->cap : 16;
        l->box = realloc(l->box, l->cap * sizeof *l->box);
        CHECK(l->box != NULL);
    }
    l->box[l->n++] = (struct posted){m, at};
    if (l->started) host_post(l->h, at - w->now, on_post, NULL, l);
    return true;
}

bool loop_post_in_turn(struct loop *l, struct mail *m)
{
    return loop_post(l, m);
}

bool loop_call(struct loop *l, struct mail *m)
{
    if (l->closed) return false;
    m->next = NULL;
    l->o.on_mail(l->o.owner, m);
    host_look(l->h);
    return true;
}

static void on_timer(struct sim *w, struct event *e)
{
    struct loop *l = e->arg;

    if (e->number != l->timer) return; /* set anew since */
    if (w->candidate && w->candidate != l->h && raft_role(l->h->raft) != RAFT_LEADER) {
        sim_post(w, 10 * MS, *e);
        return;
    }
    l->due_ms = 0;
    l->o.on_time(l->o.owner);
    host_look(l->h);
}

static void set_timer(struct loop *l)
{
    struct sim *w = l->h->w;
    uint64_t at = host_when(l->h, l->due_ms);

    if (!w->story) at += sim_below(w, 3 * MS);
    sim_post(w, at > w->now ? at - w->now : 0,
             (struct event){.host = l->h,
                            .life = l->h->life,
                            .run = on_timer,
                            .arg = l,
                            .number = ++l->timer});
}

void loop_wake_in(struct loop *l, uint64_t ms)
{
    l->due_ms = host_now_ms(l->h) + ms;
    if (l->started) set_timer(l);
}

void lanes_clock_changed(struct loop *l)
{
    if (l->due_ms) set_timer(l);
}

static void on_settled(struct sim *w, struct event *e)
{
    struct loop *l = e->arg;

    (void)w;
    l->settles = false;
    l->o.on_settled(l->o.owner);
    host_look(l->h);
}

void loop_settle(struct loop *l)
{
    if (l->settles || !l->started) return;
    l->settles = true;
    host_post(l->h, sim_below(l->h->w, TURN_US), on_settled, NULL, l);
}

static void on_shared(struct sim *w, struct event *e)
{
    struct loop *l = e->arg;
    struct mail *m = mailbox_take(l->o.shared);

    (void)w;
    if (m) l->o.on_mail(l->o.owner, m);
    host_look(l->h);
}

void lanes_look(struct loop *l)
{
    host_post(l->h, sim_below(l->h->w, POST_US), on_shared, NULL, l);
}

void lanes_turn_end(struct loop *l)
{
    l->o.on_settled(l->o.owner);
    host_look(l->h);
}

enum err loop_start(struct loop *l, struct why *why)
{
    uint64_t now = l->h->w->now;

    (void)why;
    l->started = true;
    for (size_t i = 0; i < l->n; i++)
        host_post(l->h, l->box[i].at > now ? l->box[i].at - now : 0, on_post, NULL, l);
    if (l->due_ms) set_timer(l);
    return ERR_OK;
}

bool loop_end(struct loop *l, struct mail *last)
{
    if (!l->started) return false;
    last->next = NULL;
    l->o.on_mail(l->o.owner, last);
    l->started = false;
    return true;
}

struct mail *loop_close(struct loop *l)
{
    l->closed = true;
    return link_due(l, UINT64_MAX);
}

void loop_free(struct loop *l)
{
    if (l == NULL) return;
    free(l->box);
    free(l);
}

/* --- timers of others on it (timers.h) --------------------------------------------- */

struct timer {
    struct timer *next;
    struct loop *loop;
    void (*run)(void *arg);
    void *arg;
    uint64_t number; /* 0: it is not set */
};

struct timer *timer_new(void *base, void (*run)(void *arg), void *arg)
{
    struct timer *t = calloc(1, sizeof *t);

    CHECK(t != NULL && base != NULL);
    t->loop = base;
    t->run = run;
    t->arg = arg;
    t->next = t->loop->timers;
    t->loop->timers = t;
    return t;
}

void timer_free(struct timer *t)
{
    struct timer **at = &t->loop->timers;

    while (*at != t) at = &(*at)->next;
    *at = t->next;
    free(t);
}

static void on_others_timer(struct sim *w, struct event *e)
{
    struct loop *l = e->arg;
    struct timer *t = l->timers;

    (void)w;
    while (t && t->number != e->number) t = t->next;
    if (t == NULL) return;
    t->number = 0;
    t->run(t->arg);
    host_look(l->h);
}

void timer_set(struct timer *t, uint64_t ms)
{
    struct loop *l = t->loop;
    struct sim *w = l->h->w;
    uint64_t at = host_when(l->h, host_now_ms(l->h) + ms);

    t->number = ++l->n_timers;
    sim_post(w, at > w->now ? at - w->now : 0,
             (struct event){.host = l->h,
                            .life = l->h->life,
                            .run = on_others_timer,
                            .arg = l,
                            .number = t->number});
}

void timer_stop(struct timer *t)
{
    t->number = 0;
}

/* --- readers ------------------------------------------------------------------- */

struct readers {
    struct host *h;
    struct db *db;
    struct db_reader *conn;
    struct reader_job *jobs; /* begun, and not done yet */
    bool stopped, refresh;
    atomic_bool awaited;
    atomic_uint in_the_way;
};

enum err readers_start(struct readers **out, struct db *d,
                       const struct readers_options *o, struct logger *logger,
                       struct why *why)
{
    struct readers *r = calloc(1, sizeof *r);

    (void)o;
    (void)logger;
    (void)why;
    CHECK(r != NULL);
    r->h = host_opening();
    r->db = d;
    *out = r;
    return ERR_OK;
}

static void take_out(struct readers *r, const struct reader_job *j)
{
    struct reader_job **at = &r->jobs;

    while (*at != j) at = &(*at)->next;
    *at = j->next;
}

static void run_job(struct readers *r, struct reader_job *j)
{
    take_out(r, j);
    if (r->refresh) {
        db_reader_close(r->conn);
        r->conn = NULL;
        r->refresh = false;
    }
    if (r->conn == NULL)
        (void)!db_reader_open(r->db, &r->conn, NULL);
    else if (j->kind == READER_READ && db_reader_is_old(r->conn))
        db_reader_renew(r->conn);
    if (j->kind == READER_READ && !r->stopped &&
        !state_obstacle(r->h->node->state, ACCESS_DATABASE))
        client_check_read(r->h, LIST_ITEM(j, struct request_query, base.job));
    j->run(j, r->conn);
}

static void on_job(struct sim *w, struct event *e)
{
    struct host *h = e->host;

    (void)w;
    if (h->readers_held)
        host_post(h, MS, on_job, NULL, e->arg);
    else
        run_job(h->node->readers, e->arg);
}

void readers_submit(struct readers *r, struct reader_job *j)
{
    struct sim *w = r->h->w;

    j->awaited = &r->awaited;
    j->in_the_way = &r->in_the_way;
    if (r->stopped) {
        j->run(j, NULL);
        return;
    }
    j->next = r->jobs;
    r->jobs = j;
    host_post(r->h,
              sim_below(w, j->kind == READER_READ ? 2 * w->c.apply_us : 4 * w->c.sync_us),
              on_job, NULL, j);
}

bool readers_may_read(struct readers *r, struct reader_job *j)
{
    (void)j;
    return sim_chance(r->h->w, 500);
}

void readers_note_abandoned(struct readers *r, const struct reader_job *j)
{
    (void)r;
    (void)j;
}

void readers_refresh(struct readers *r)
{
    if (r) r->refresh = true;
}

void readers_stats(struct readers *r, struct readers_stats *out)
{
    (void)r;
    *out = (struct readers_stats){0};
}

bool readers_stop(struct readers *r)
{
    if (r == NULL) return true;
    r->stopped = true;
    while (r->jobs) run_job(r, r->jobs);
    db_reader_close(r->conn);
    r->conn = NULL;
    return true;
}

void readers_free(struct readers *r)
{
    free(r);
}
