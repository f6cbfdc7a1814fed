/* SPDX-License-Identifier: MIT */
#include "core/node/replica/readers.h"

#include <inttypes.h>
#include <limits.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <time.h>
#include <unistd.h>

#include "core/base/clock.h"
#include "core/base/logger.h"
#include "core/base/process.h"
#include "core/base/runner.h"
#include "core/base/thread_state.h"
#include "core/node/replica/read_classes.h"

enum {
    STARVED_MS = 5, /* a job that waited this long wants another thread */
    TAKE_MAX = 4,   /* jobs a thread takes at once when many wait */
    SPARE = 8,      /* threads above the maximum, for what comes first */
    LOST_LOOK_MS = 1000,
    CANCELS_MS = 50,    /* between two searches for cancelled jobs */
    JAMMED_MS = 250,    /* the first job has waited so long: users take turns */
    TURN_MS = 10,       /* between two searches for one who has no thread */
    USERS = 251,        /* that are told apart in a round; others share their turn */
    BACKLOG_MS = 100,   /* a job that has waited this long is in a backlog */
    CLASSING_MS = 3000, /* reads are classed for this long after the last need */
    WARN_DELAY_MS = 1000,
    WARN_EVERY_MS = 60000,
    TRIM_BYTES = 32 << 20,
    TRIM_MOVES = 8,
    LOWEST = 19,   /* priority; see nice(2) */
    MOST = 1 << 20 /* threads; stands for no limit */
};

struct queue {
    struct reader_job *first, **end;
    size_t n;
};

struct reader { /* a thread; on its stack */
    struct reader *next;
    _Atomic(struct reader_job *) rest; /* taken, not begun: whoever exchanges it has it */
    bool reads;                        /* it counts in reading; under the lock */
    uint64_t who;                      /* then: whose job it has taken */
    bool served;                       /* it has had a job */
    /* Of the job at hand.  Its number is even, or odd if it is in the way; so what is
     * meant for one job can never hit the next. */
    atomic_uint number;
    _Atomic uint64_t begun_ms; /* 0: it cannot be in the way */
    atomic_bool asks;          /* a client's, which asks often whether it has to end */
    atomic_bool works;         /* between taking jobs and needing the lock again */
    atomic_uint pulse;         /* allowance_pulse() */
    struct db_reader *conn;
    uint64_t refreshes; /* the pool's, when conn was last closed */
    pthread_cond_t wake;
    enum { ACTIVE, ASLEEP, WOKEN, LENT } state; /* under the lock */
    bool recalled;    /* its own thread woke up while it was lent */
    pthread_t thread; /* that runs its jobs: its own, or the borrower's */
    pid_t tid;
    struct { /* the watcher's */
        unsigned pulse, number;
        uint64_t cpu_ms; /* that the thread had used when these were new */
        uint64_t at_ms;  /* when they were */
    } seen;
    struct { /* under the lock */
        bool busy;
        bool blocked; /* at the latest sample, unless the thread has slept since */
        uint8_t cost_class;
        uint32_t shape;
        unsigned number;               /* of the job that began at begun_us */
        uint64_t begun_us, sampled_us; /* of the thread's CPU time */
    } load;
    bool lost; /* it goes on without asking; under the lock */
};

struct readers {
    struct db *db; /* borrowed */
    struct logger *logger;
    struct readers_options o;
    pthread_t watcher;
    bool has_watcher;
    pthread_mutex_t lock; /* guards all below */
    pthread_cond_t ended, starve;
    struct queue own, jobs; /* READER_FIRST, and the others */
    unsigned threads, idle;
    unsigned opening;   /* threads that have begun and open their connection */
    uint64_t spare_ms;  /* some thread has always been idle since, if one is now */
    unsigned reading;   /* threads that have jobs of the second queue; at most max */
    unsigned lost;      /* threads that do not count any more, above all limits */
    struct reader *all; /* threads */
    unsigned serving;   /* of them, those that have not yet decided to end */
    uint64_t waits, waited_ns;
    struct read_classes classes; /* its queued counts are valid only while classing */
    uint64_t classing_until_ms;  /* 0: not classing */
    bool reclass;                /* a prediction has changed */
    uint64_t cpu_bound_ms;       /* when jobs last waited only for the CPU; 0 = never */
    uint64_t abandoned, warn_ms;
    uint64_t turn_ms;     /* of the latest search that readers_let_pass() made in vain */
    uint64_t cancels_ms;  /* of the latest search for cancelled jobs */
    bool had_turn[USERS]; /* in this round, by who */
    uint64_t freed;       /* by reads since the latest readers_trim() */
    uint64_t moves;       /* of connections to another thread, since the last trim */
    bool used;            /* a job began since the last call of readers_trim() */
    uint64_t refreshes;   /* connections opened before the newest are closed */
    bool stopping, stopped; /* stopped: nothing is left to be done */
    bool watching;          /* the watcher is awake anyway */
    atomic_bool awaited;    /* jobs wait, and there may be no more threads for them */
};

/* --- queues: with the lock held --------------------------------------------------- */

static void readers_push(struct queue *q, struct reader_job *j)
{
    j->next = NULL;
    *q->end = j;
    q->end = &j->next;
    q->n++;
}

/* The first n, of which there are as many. */
static struct reader_job *readers_pop(struct queue *q, size_t n)
{
    struct reader_job *first = q->first, *last = first;

    for (size_t i = 1; i < n; i++) last = last->next;
    q->first = last->next;
    if (q->first == NULL) q->end = &q->first;
    last->next = NULL;
    q->n -= n;
    return first;
}

static struct reader_job *readers_unlink(struct queue *q, struct reader_job **at)
{
    struct reader_job *j = *at;

    *at = j->next;
    if (*at == NULL) q->end = at;
    j->next = NULL;
    q->n--;
    return j;
}

static void readers_put_back(struct queue *q, struct reader_job *jobs)
{
    struct reader_job *last = jobs;

    for (q->n++; last->next; last = last->next) q->n++;
    last->next = q->first;
    if (q->first == NULL) q->end = &last->next;
    q->first = jobs;
}

/* Lost threads, in the place of which others may read: no more than may read anyway, or
 * whoever sends such reads could have any number of them. */
static unsigned readers_replaced(const struct readers *r)
{
    return r->lost < r->o.max || r->stopping ? r->lost : r->o.max;
}

static bool readers_is_full(const struct readers *r)
{
    return r->reading >= r->o.max + readers_replaced(r);
}

/* Has the job at that place in the queue waited so long? */
static bool readers_waits(const struct queue *q, size_t place, uint64_t ms)
{
    const struct reader_job *j = q->first;

    while (j && place-- > 0) j = j->next;
    return j && clock_mono_ns(clock_real()) - j->since_ns > ms * 1000000;
}

static struct timespec readers_in_ms(uint64_t ms)
{
    uint64_t ns = clock_mono_ns(clock_real()) + ms * 1000000;

    return (struct timespec){(time_t)(ns / 1000000000), (long)(ns % 1000000000)};
}

static uint64_t readers_waited_ms(const struct reader_job *j)
{
    return j ? (clock_mono_ns(clock_real()) - j->since_ns) / 1000000 : 0;
}

/* --- classes: with the lock held -------------------------------------------------- */

static bool readers_has_client(const struct readers *r, const struct reader_job *j)
{
    return r->o.clients && j->kind == READER_READ && j->refuse;
}

static void readers_class(struct readers *r, struct reader_job *j)
{
    if (!j->shape && readers_has_client(r, j)) j->shape = r->o.clients->shape(j);
    j->cost_class = j->kind == READER_FILE ? READ_UNLIMITED
                                           : read_classes_predict(&r->classes, j->shape);
    r->classes.of[j->cost_class].queued++;
}

static void readers_class_all(struct readers *r)
{
    r->reclass = false;
    for (size_t i = 0; i < READ_CLASSES; i++) r->classes.of[i].queued = 0;
    for (struct reader_job *j = r->jobs.first; j; j = j->next) readers_class(r, j);
}

static void readers_keep_classing(struct readers *r)
{
    if (!r->classing_until_ms) readers_class_all(r);
    r->classing_until_ms = clock_coarse_ms() + CLASSING_MS;
}

static struct reader_job *readers_remove(struct readers *r, struct reader_job **at)
{
    if (r->classing_until_ms) r->classes.of[(*at)->cost_class].queued--;
    return readers_unlink(&r->jobs, at);
}

/* The classes that an idle thread may serve. */
static unsigned readers_open(const struct readers *r)
{
    if (!r->classing_until_ms || r->stopping) return UINT_MAX;
    return read_classes_open(&r->classes, false, clock_coarse_ms());
}

static void readers_set_load(struct readers *r, struct reader *t, bool busy, bool blocked,
                             uint8_t cost_class)
{
    r->classes.of[t->load.cost_class].computing -= t->load.busy && !t->load.blocked;
    r->classes.of[cost_class].computing += busy && !blocked;
    t->load.busy = busy;
    t->load.blocked = blocked;
    t->load.cost_class = cost_class;
}

static uint64_t readers_cpu_us(const struct reader *t)
{
    struct timespec used = {0};
    clockid_t clock;

    if (pthread_getcpuclockid(t->thread, &clock) == 0) clock_gettime(clock, &used);
    return (uint64_t)used.tv_sec * 1000000 + (uint64_t)used.tv_nsec / 1000;
}

static void readers_learn(struct readers *r, const struct reader *t, uint8_t cost_class)
{
    r->reclass |= read_classes_learn(&r->classes, t->load.shape, cost_class);
}

/* --- a thread --------------------------------------------------------------------- */

static bool readers_is_statement(const struct reader_job *j)
{
    return j->refuse && j->kind != READER_FILE;
}

static pid_t readers_tid(void)
{
    static _Thread_local pid_t tid;

    if (tid == 0) tid = gettid();
    return tid;
}

static void readers_run_all(struct reader *t, struct db_reader *conn)
{
    struct reader_job *j;

    while ((j = atomic_exchange(&t->rest, NULL)) != NULL) {
        if (j->next) atomic_store(&t->rest, j->next);
        j->reader = t;
        j->in_the_way = &t->number;
        atomic_store(&t->asks, readers_is_statement(j));
        atomic_store(&t->begun_ms,
                     j->kind == READER_READ || t->asks ? clock_coarse_ms() : 0);
        atomic_store(&t->number, (atomic_load(&t->number) | 1) + 1);
        j->run(j, conn);
    }
    atomic_store(&t->begun_ms, 0);
    atomic_store(&t->asks, false);
}

static void readers_count_waits(struct readers *r, struct reader_job *jobs)
{
    uint64_t now_ns = 0;

    for (struct reader_job *j = jobs; j; j = j->next) {
        if (!j->waited) continue;
        if (now_ns == 0) now_ns = clock_mono_ns(clock_real());
        j->waited = false; /* it may be taken back, and taken again */
        r->waits++;
        r->waited_ns += now_ns - j->since_ns;
    }
}

/* With the lock held, as the next ones. */
static bool readers_has_jobs(const struct readers *r)
{
    return r->own.first || r->jobs.first;
}

/* For one more thread. */
static bool readers_has_work(const struct readers *r)
{
    return r->own.first || (r->jobs.first && !readers_is_full(r) && readers_open(r));
}

/* Is there an idle thread that takes what waits? */
static bool readers_is_taken(const struct readers *r)
{
    return r->idle > 0 && readers_has_work(r);
}

static bool readers_serve(const struct readers *r, uint64_t who)
{
    for (const struct reader *t = r->all; t; t = t->next)
        if (t->reads && t->who == who) return true;
    return false;
}

/* Where the first job is of a user who has no thread, nor had one in this round; or the end. */
static struct reader_job **readers_find_due(struct readers *r, unsigned open)
{
    struct reader_job **at = &r->jobs.first;
    const struct reader_job *passed = NULL;

    for (; *at; at = &(*at)->next) {
        uint64_t who = (*at)->who;

        if (!(open >> (*at)->cost_class & 1) || (passed && passed->who == who)) continue;
        passed = *at;
        if (!r->had_turn[who % USERS] && !readers_serve(r, who)) break;
    }
    return at;
}

/* In a jam, users who have no thread go before those who have, each once in a round: there
 * may be more of them than threads [A8].  Returns where such a job is, or NULL. */
static struct reader_job **readers_let_pass(struct readers *r, unsigned open)
{
    struct queue *q = &r->jobs;
    struct reader_job **at;

    if (q->n < 2 || clock_coarse_ms() - r->turn_ms < TURN_MS ||
        !readers_waits(q, 0, JAMMED_MS))
        return NULL;
    at = readers_find_due(r, open);
    if (*at == NULL) {
        r->turn_ms = clock_coarse_ms();
        memset(r->had_turn, 0, sizeof r->had_turn);
        at = readers_find_due(r, open);
    }
    return *at ? at : NULL;
}

/* The newest job of the same class: the same user's, unless that has waited too long as well. */
static struct reader_job **readers_find_newest(const struct readers *r,
                                               struct reader_job **oldest)
{
    const struct reader_job *like = *oldest;
    struct reader_job **own = oldest, **any = oldest;

    for (struct reader_job **at = oldest; *at; at = &(*at)->next) {
        if ((*at)->cost_class != like->cost_class || !(*at)->shape) continue;
        any = at;
        if ((*at)->who == like->who) own = at;
    }
    return readers_waited_ms(*own) <
                   r->classes.of[like->cost_class].departures.patience_ms / 2
               ? own
               : any;
}

static struct reader_job *readers_take_classed(struct readers *r)
{
    const unsigned open = readers_open(r);
    struct reader_job **at = readers_let_pass(r, open);

    if (!at)
        for (at = &r->jobs.first; (*at)->next && !(open >> (*at)->cost_class & 1);)
            at = &(*at)->next;
    r->had_turn[(*at)->who % USERS] = true;
    if ((*at)->shape &&
        read_classes_prefer_newest(&r->classes, (*at)->cost_class, readers_waited_ms(*at),
                                   clock_coarse_ms()))
        at = readers_find_newest(r, at);
    return readers_remove(r, at);
}

/* Several at once when many wait: fewer trips through the lock; but leave some for the
 * others. */
static void readers_take(struct readers *r, struct reader *t)
{
    struct queue *q = r->own.first ? &r->own : &r->jobs;
    size_t share = q->n / (r->threads ? r->threads : 1);
    size_t n = share < 1 ? 1 : share > TAKE_MAX ? TAKE_MAX : share;
    const bool classed = q == &r->jobs && r->classing_until_ms;
    struct reader_job *jobs = classed ? readers_take_classed(r) : readers_pop(q, n);

    readers_set_load(r, t, true, t->load.blocked,
                     classed ? jobs->cost_class : READ_QUICK);
    t->load.shape = classed ? jobs->shape : 0;
    t->load.number = UINT_MAX;
    if (t->load.shape) t->load.begun_us = readers_cpu_us(t);
    t->who = jobs->who;
    t->reads = q == &r->jobs;
    if (t->reads) r->reading++;
    if (t->reads) r->had_turn[t->who % USERS] = true;
    readers_count_waits(r, jobs);
    atomic_store(&t->rest, jobs);
}

/* Prefers the reader that the calling thread borrowed last: its pages are in the CPU's cache. */
static struct reader *readers_find_asleep(const struct readers *r)
{
    struct reader *found = NULL;

    for (struct reader *t = r->all; t; t = t->next) {
        if (t->state != ASLEEP) continue;
        if (t->tid == readers_tid()) return t;
        found = t;
    }
    return found;
}

static void readers_wake(struct reader *t)
{
    if (!t || t->state != ASLEEP) return;
    t->state = WOKEN;
    pthread_cond_signal(&t->wake);
}

static void readers_wake_one(struct readers *r)
{
    readers_wake(readers_find_asleep(r));
}

static void readers_wake_all(struct readers *r)
{
    for (struct reader *t = r->all; t; t = t->next) readers_wake(t);
}

/* Somebody has to look if all get on. */
static void readers_watch(struct readers *r)
{
    if (r->watching) return;
    r->watching = true;
    pthread_cond_signal(&r->starve);
}

static void readers_begin(struct readers *r, struct reader *t)
{
    r->opening--;
    t->next = r->all;
    r->all = t;
}

static void readers_end(struct readers *r, struct reader *t)
{
    struct reader **at = &r->all;

    while (*at != t) at = &(*at)->next;
    *at = t->next;
    r->serving--;
    if (t->lost) r->lost--;
    if (readers_is_taken(r)) /* this one may have been woken for it */
        readers_wake_one(r);
    else if (readers_has_jobs(r))
        readers_watch(r);
}

/* If one has always been idle, one fewer would do. */
static bool readers_is_spare(const struct readers *r)
{
    return r->idle > 0 && clock_coarse_ms() - r->spare_ms >= r->o.idle_ms;
}

/* False: nobody woke it for long. */
static bool readers_sleep_until_woken(struct readers *r, struct reader *t, bool extra)
{
    struct timespec until;
    int rc;

    if (r->idle++ == 0) r->spare_ms = clock_coarse_ms();
    t->state = ASLEEP;
    t->load.blocked = false;
    if (extra) {
        until = readers_in_ms(r->o.idle_ms);
        rc = pthread_cond_timedwait(&t->wake, &r->lock, &until);
    } else {
        rc = pthread_cond_wait(&t->wake, &r->lock);
    }
    while (t->state == LENT) {
        t->recalled = true;
        pthread_cond_wait(&t->wake, &r->lock);
    }
    t->recalled = false;
    t->state = ACTIVE;
    r->idle--;
    return rc == 0;
}

/* False: this thread ends.  Meanwhile nobody holds on to a database that is no more. */
static bool readers_wait_for_work(struct readers *r, struct reader *t)
{
    for (bool woken = true;;) {
        bool extra = r->serving > r->o.threads + r->lost;

        if (t->lost) return false; /* its priority cannot be raised again */
        /* If all of them read a new schema at once, nobody would get on. */
        if (extra && t->served &&
            (t->refreshes != r->refreshes || db_reader_is_old(t->conn)))
            return false;
        if (readers_has_work(r)) return true;
        if (r->stopping || (extra && (!woken || readers_is_spare(r)))) return false;
        if (t->refreshes != r->refreshes) {
            struct db_reader *old = t->conn;

            t->refreshes = r->refreshes;
            t->conn = NULL;
            pthread_mutex_unlock(&r->lock);
            db_reader_close(old);
            pthread_mutex_lock(&r->lock);
            continue;
        }
        woken = readers_sleep_until_woken(r, t, extra);
    }
}

/* Take jobs and run them on the calling thread. Releases the lock meanwhile. */
static void readers_run_next(struct readers *r, struct reader *t)
{
    r->used = true;
    if (t->tid != readers_tid()) r->moves++;
    t->thread = pthread_self();
    t->tid = readers_tid();
    t->seen.number = UINT_MAX; /* seen.cpu_ms may be from another thread */
    readers_take(r, t);
    /* What was taken together, or comes now, may have to wait for this; who submitted
     * the next may have seen idle threads, woken but not yet awake. */
    if (atomic_load(&t->rest)->next || (readers_has_jobs(r) && !readers_is_taken(r)))
        readers_watch(r);
    pthread_mutex_unlock(&r->lock);
    atomic_store_explicit(&t->works, true, memory_order_relaxed);
    allowance_pulse(&t->pulse);
    if (t->conn == NULL) /* what was missing then may be there now */
        (void)!db_reader_open(r->db, &t->conn, NULL);
    else if (t->reads && db_reader_is_old(t->conn)) /* not in the time of a read */
        db_reader_renew(t->conn);
    readers_run_all(t, t->conn);
    allowance_pulse(NULL);
    t->served = true;
    atomic_store_explicit(&t->works, false, memory_order_relaxed);
    pthread_mutex_lock(&r->lock);
    if (t->load.shape)
        readers_learn(r, t, read_classes_of_cost(readers_cpu_us(t) - t->load.begun_us));
    readers_set_load(r, t, false, t->load.blocked && t->state != LENT, READ_QUICK);
    if (t->reads) r->reading--;
    t->reads = false;
}

static void *readers_reader_main(void *arg)
{
    struct readers *r = arg;
    struct reader self = {0};
    struct why why = {0};

    clock_cond_init(&self.wake);
    if (db_reader_open(r->db, &self.conn, &why) != ERR_OK)
        logger_error(r->logger, "store", "failed to open read connection: %s", why.text);
    pthread_mutex_lock(&r->lock);
    readers_begin(r, &self);
    self.refreshes = r->refreshes;
    while (readers_wait_for_work(r, &self)) readers_run_next(r, &self);
    readers_end(r, &self);
    pthread_mutex_unlock(&r->lock);
    pthread_cond_destroy(&self.wake);
    db_reader_close(self.conn); /* before readers_stop() may go on */
    pthread_mutex_lock(&r->lock);
    r->threads--;
    pthread_cond_broadcast(&r->ended);
    pthread_mutex_unlock(&r->lock);
    return NULL;
}

/* With the lock held. */
static bool readers_spawn(struct readers *r)
{
    pthread_attr_t attr;
    pthread_t t;
    int rc;

    if (r->threads >= r->o.max + SPARE + readers_replaced(r)) return false;
    pthread_attr_init(&attr);
    pthread_attr_setdetachstate(&attr, PTHREAD_CREATE_DETACHED);
    pthread_attr_setstacksize(&attr, DB_STACK_BYTES);
    rc = pthread_create(&t, &attr, readers_reader_main, r);
    pthread_attr_destroy(&attr);
    if (rc != 0) return false;
    r->threads++;
    r->serving++;
    r->opening++;
    return true;
}

/* --- the watcher: with the lock held ---------------------------------------------- */

/* What waits behind a job that takes its time goes back to its queue. */
static void readers_take_back(struct readers *r)
{
    for (struct reader *t = r->all; t; t = t->next) {
        struct reader_job *jobs = atomic_exchange(&t->rest, NULL);

        if (!jobs) continue;
        readers_put_back(jobs->kind == READER_FIRST ? &r->own : &r->jobs, jobs);
        r->reclass |= jobs->kind != READER_FIRST;
    }
}

/* The more wait for each thread, the less time each read has: so nobody waits much longer
 * than enough_ms, however many there are. */
static uint64_t readers_enough_ms(const struct readers *r)
{
    uint64_t threads = r->reading > r->lost ? r->reading - r->lost : 1;

    return r->o.enough_ms * threads / (threads + r->jobs.n);
}

/* A read that others wait for, of those that have run long enough the one that has run
 * longest; NULL: there is none.  *told have been told already. */
static struct reader *readers_in_the_way(const struct readers *r, size_t *told,
                                         unsigned *number)
{
    uint64_t now = clock_coarse_ms(), longest = readers_enough_ms(r);
    struct reader *found = NULL;

    *told = 0;
    for (struct reader *t = r->all; t; t = t->next) {
        unsigned n =
            atomic_load(&t->number); /* before the time, which is set before it */
        uint64_t begun = atomic_load(&t->begun_ms);

        if (begun == 0) continue;
        if (n & 1) {
            ++*told;
        } else if (now - begun >= longest) {
            longest = now - begun;
            found = t;
            *number = n;
        }
    }
    return found;
}

static void readers_make_room(struct readers *r)
{
    unsigned number;
    size_t told;

    if (!readers_waits(&r->jobs, 0, r->o.patience_ms)) return;
    for (struct reader *t; (t = readers_in_the_way(r, &told, &number)) != NULL;) {
        if (!readers_waits(&r->jobs, told, r->o.patience_ms)) return;
        (void)atomic_compare_exchange_strong(&t->number, &number, number + 1);
    }
}

static const char *readers_why_late(const struct readers *r)
{
    if (readers_is_full(r)) return "as many reads run as -db-max-ro-conns allows";
    if (r->opening > 0)
        return "all reader threads are busy, and another one still reads the schema";
    return "all reader threads are busy, and there is no memory or no file for another "
           "one";
}

static void readers_refuse_late(struct readers *r)
{
    while (readers_waits(&r->jobs, 0, r->o.wait_max_ms) && r->jobs.first->refuse) {
        struct reader_job *j = readers_remove(r, &r->jobs.first);
        const char *why = readers_why_late(r);

        pthread_mutex_unlock(&r->lock);
        j->refuse(j, why);
        pthread_mutex_lock(&r->lock);
    }
}

/* False: there will not be another thread.  They begin one after the other: each reads the
 * whole schema first, and if many did so at once, all would wait for it. */
static bool readers_grow(struct readers *r, bool first)
{
    return r->opening > 0 || ((first || db_reader_fits(r->db)) && readers_spawn(r));
}

static void readers_note_departure(struct readers *r, const struct reader_job *j,
                                   unsigned cost_class)
{
    const uint64_t waited_ms = readers_waited_ms(j);

    r->abandoned++;
    readers_keep_classing(r);
    read_classes_note_departure(&r->classes, cost_class, waited_ms, clock_coarse_ms());
}

static bool readers_is_abandoned(const struct readers *r, struct reader_job *j)
{
    return readers_has_client(r, j) && r->o.clients->has_left(j);
}

/* A client that seems to have left may have closed only its sending side. So its read is dropped
 * only while another client has waited in the queue for some time. */
static bool readers_has_backlog(const struct readers *r)
{
    struct reader_job *j = r->jobs.first;

    while (j && readers_is_abandoned(r, j)) j = j->next;
    return readers_waited_ms(j) >= BACKLOG_MS;
}

/* A cancelled job only has to report that, for which it may use a spare thread. An abandoned one
 * needs none. Releases the lock meanwhile. */
static void readers_weed(struct readers *r)
{
    struct queue left = {.end = &left.first};

    if (clock_coarse_ms() - r->cancels_ms < CANCELS_MS) return;
    r->cancels_ms = clock_coarse_ms();
    const bool backlog = readers_has_backlog(r);

    for (struct reader_job **at = &r->jobs.first, *j; (j = *at);) {
        if (j->interrupted && atomic_load(j->interrupted)) {
            j->kind = READER_FIRST;
            readers_push(&r->own, readers_remove(r, at));
            readers_wake_one(r);
        } else if (backlog && readers_is_abandoned(r, j) &&
                   readers_waited_ms(j) >= BACKLOG_MS) {
            readers_note_departure(r, j, j->cost_class);
            readers_push(&left, readers_remove(r, at));
        } else {
            at = &j->next;
        }
    }
    if (!left.first) return;
    pthread_mutex_unlock(&r->lock);
    while (left.first) r->o.clients->drop(readers_pop(&left, 1));
    pthread_mutex_lock(&r->lock);
}

/* Finds out whether a busy thread is blocked, and whether its job has outgrown its class. */
static void readers_sample(struct readers *r, struct reader *t)
{
    const unsigned number = atomic_load(&t->number) / 2;
    const uint64_t cpu_us = readers_cpu_us(t);
    uint8_t cost_class = t->load.cost_class;
    bool blocked = t->load.blocked;

    if (!t->load.shape && number != t->load.number) t->load.begun_us = cpu_us;
    /* A thread that has finished its job may be waiting for the lock that the watcher holds. */
    if (!atomic_load(&t->works))
        blocked = false;
    else if (!blocked || cpu_us != t->load.sampled_us)
        blocked = read_classes_is_limited(&r->classes, cost_class, clock_coarse_ms()) &&
                  !thread_state_is_runnable(t->tid);
    t->load.number = number;
    t->load.sampled_us = cpu_us;
    if (read_classes_of_cost(cpu_us - t->load.begun_us) > cost_class) {
        cost_class = read_classes_of_cost(cpu_us - t->load.begun_us);
        if (cost_class > read_classes_predict(&r->classes, t->load.shape))
            readers_learn(r, t, cost_class);
    }
    if (cost_class != READ_QUICK) readers_keep_classing(r);
    readers_set_load(r, t, true, blocked, cost_class);
}

static void readers_assess(struct readers *r)
{
    if (readers_waits(&r->own, 0, STARVED_MS) || readers_waits(&r->jobs, 0, STARVED_MS))
        for (struct reader *t = r->all; t; t = t->next)
            if (t->load.busy && t->load.cost_class < READ_UNLIMITED) readers_sample(r, t);
    if (readers_waits(&r->jobs, 0, BACKLOG_MS)) readers_keep_classing(r);
    if (r->classing_until_ms && r->reclass) readers_class_all(r);
}

/* Otherwise a thread is about to come free, as soon as it gets the CPU. */
static bool readers_lacks_quick_threads(const struct readers *r)
{
    return r->classes.of[READ_QUICK].computing < r->o.threads;
}

static bool readers_wants_thread(const struct readers *r)
{
    if (!r->classing_until_ms) return readers_lacks_quick_threads(r);
    return read_classes_open(&r->classes, true, clock_coarse_ms()) != 0;
}

/* Waiting for the CPU is no reason to end or refuse a read. */
static bool readers_lacked_threads_for(const struct readers *r, uint64_t ms)
{
    return readers_waits(&r->jobs, 0, ms) &&
           (!r->cpu_bound_ms || clock_coarse_ms() - r->cpu_bound_ms >= ms);
}

static void readers_look(struct readers *r)
{
    readers_take_back(r);
    readers_assess(r);
    readers_weed(r);
    if (readers_is_taken(r)) readers_wake_one(r);
    if (r->idle == 0 && readers_waits(&r->own, 0, STARVED_MS) &&
        readers_lacks_quick_threads(r))
        (void)readers_grow(r, true);

    const bool full = readers_is_full(r),
               starved = readers_waits(&r->jobs, 0, STARVED_MS);
    const bool cpu_bound = starved && !full && !readers_wants_thread(r);

    if (cpu_bound) r->cpu_bound_ms = clock_coarse_ms();
    if (starved && !cpu_bound && (full || r->idle == 0)) {
        /* Beside long reads it may take long until another thread has read the schema. */
        const bool stuck = full || !readers_grow(r, false) ||
                           readers_lacked_threads_for(r, r->o.patience_ms);

        atomic_store(&r->awaited, stuck);
        if (stuck) readers_make_room(r);
        if (readers_lacked_threads_for(r, r->o.wait_max_ms)) readers_refuse_late(r);
    } else {
        atomic_store(&r->awaited, false);
    }
}

static void readers_warn_of_backlog(struct readers *r)
{
    const uint64_t delay_ms = readers_waited_ms(r->jobs.first);

    if (delay_ms < WARN_DELAY_MS || clock_coarse_ms() < r->warn_ms) return;
    r->warn_ms = clock_coarse_ms() + WARN_EVERY_MS;
    logger_warn(r->logger, "store",
                "reads are overloaded: %zu are queued, the oldest for %" PRIu64
                " ms, and clients have "
                "abandoned %" PRIu64
                " since startup; see docs/guides/runbooks/overload.md",
                r->jobs.n, delay_ms, r->abandoned);
}

static bool readers_is_lost(const struct readers *r, struct reader *t)
{
    unsigned pulse = atomic_load(&t->pulse), number = atomic_load(&t->number) / 2;

    if (t->lost || !atomic_load(&t->asks)) return false;
    if (pulse == t->seen.pulse && number == t->seen.number)
        /* When all have to end, one that waits for something counts, too. */
        return (r->stopping ? clock_coarse_ms() - t->seen.at_ms
                            : readers_cpu_us(t) / 1000 - t->seen.cpu_ms) >= r->o.lost_ms;
    t->seen.pulse = pulse;
    t->seen.number = number;
    t->seen.cpu_ms = readers_cpu_us(t) / 1000;
    t->seen.at_ms = clock_coarse_ms();
    return false;
}

static void readers_look_for_lost(struct readers *r)
{
    for (struct reader *t = r->all; t; t = t->next) {
        if (!readers_is_lost(r, t)) continue;
        t->lost = true;
        r->lost++;
        pthread_cond_broadcast(&r->ended);
        (void)setpriority(PRIO_PROCESS, (id_t)t->tid, LOWEST);
        logger_warn(r->logger, "store",
                    "a read is busy inside SQLite and cannot be ended: it has the lowest "
                    "priority now");
    }
}

static bool readers_all_get_on(const struct readers *r)
{
    if (readers_has_jobs(r)) return false;
    for (struct reader *t = r->all; t; t = t->next)
        if (atomic_load(&t->rest)) return false;
    return true;
}

/* After large reads the allocator would keep several times what all may use together.
 * While some run it would be for nothing, and in their way. */
static void readers_trim(struct readers *r)
{
    /* A page cache leaves free memory in the malloc arena of each thread that filled it. */
    const bool idle_after_moves = !r->used && r->moves >= TRIM_MOVES;

    r->used = false;
    r->freed += db_reads_freed(r->db);
    if ((r->freed < TRIM_BYTES && !idle_after_moves) || !readers_all_get_on(r)) return;
    r->freed = r->moves = 0;
    pthread_mutex_unlock(&r->lock);
    process_trim_memory();
    pthread_mutex_lock(&r->lock);
}

/* Looks every few milliseconds while jobs wait, else every second. */
static void *readers_watcher_main(void *arg)
{
    struct readers *r = arg;

    uint64_t looked_ms = 0;

    pthread_mutex_lock(&r->lock);
    while (!r->stopped) {
        struct timespec until;

        if (clock_coarse_ms() - looked_ms >= LOST_LOOK_MS) {
            looked_ms = clock_coarse_ms();
            readers_look_for_lost(r);
            readers_warn_of_backlog(r);
            if (looked_ms >= r->classing_until_ms) r->classing_until_ms = 0;
            readers_trim(r);
            if (r->stopped) break;
        }
        if (readers_all_get_on(r)) {
            r->watching = false;
            atomic_store(&r->awaited, false);
            until = readers_in_ms(LOST_LOOK_MS);
            pthread_cond_timedwait(&r->starve, &r->lock, &until);
            r->watching = true;
            continue;
        }
        until = readers_in_ms(STARVED_MS);
        while (!r->stopped && pthread_cond_timedwait(&r->starve, &r->lock, &until) == 0)
            continue;
        readers_look(r);
        if (r->stopping) pthread_cond_broadcast(&r->ended);
    }
    pthread_mutex_unlock(&r->lock);
    return NULL;
}

/* --- for all ---------------------------------------------------------------------- */

enum err readers_start(struct readers **out, struct db *d,
                       const struct readers_options *o, struct logger *logger,
                       struct why *why)
{
    struct readers *r = calloc(1, sizeof *r);

    if (r == NULL) return why_set(why, ERR_NOMEM, "out of memory");
    r->db = d;
    r->logger = logger;
    r->o = *o;
    if (r->o.max < o->threads) r->o.max = o->threads;
    if (r->o.max > MOST) r->o.max = MOST;
    if (r->o.patience_ms == 0) r->o.patience_ms = 2000;
    if (r->o.enough_ms == 0) r->o.enough_ms = 10000;
    if (r->o.wait_max_ms == 0) r->o.wait_max_ms = 30000;
    if (r->o.idle_ms == 0) r->o.idle_ms = 3000;
    if (r->o.lost_ms == 0) r->o.lost_ms = 3000;
    r->classes.cores = o->threads;
    r->own.end = &r->own.first;
    r->jobs.end = &r->jobs.first;
    pthread_mutex_init(&r->lock, NULL);
    clock_cond_init(&r->ended);
    clock_cond_init(&r->starve);
    pthread_mutex_lock(&r->lock);
    for (unsigned i = 0; i < o->threads; i++) {
        if (!readers_spawn(r)) {
            pthread_mutex_unlock(&r->lock);
            readers_stop(r);
            readers_free(r);
            return why_set(why, ERR_NOMEM, "cannot start a reader thread");
        }
    }
    pthread_mutex_unlock(&r->lock);
    r->has_watcher = pthread_create(&r->watcher, NULL, readers_watcher_main, r) == 0;
    if (!r->has_watcher) {
        readers_stop(r);
        readers_free(r);
        return why_set(why, ERR_NOMEM, "cannot start the readers' watcher");
    }
    *out = r;
    return ERR_OK;
}

/* With the lock held. Run the only queued job on the calling thread, which stands in for the
 * sleeping reader t: limits and the watcher treat it as that reader. */
static void readers_borrow(struct readers *r, struct reader *t)
{
    t->state = LENT;
    r->idle--;
    readers_run_next(r, t);
    if (r->idle++ == 0) r->spare_ms = clock_coarse_ms();
    t->state = ASLEEP;
    if (t->recalled || t->lost || r->stopping || t->refreshes != r->refreshes ||
        readers_has_work(r))
        readers_wake(t);
}

static void readers_dispatch(void *job, bool run_inline)
{
    struct reader_job *j = job;
    struct readers *r = j->pool;
    bool wake, starve;

    j->awaited = &r->awaited;
    j->shape = 0;
    j->cost_class = READ_QUICK;
    j->since_ns = clock_mono_ns(clock_real());
    pthread_mutex_lock(&r->lock);
    if (r->stopping && r->serving <= r->lost) { /* nobody else would */
        pthread_mutex_unlock(&r->lock);
        j->next = NULL;
        j->run(j, NULL);
        return;
    }
    readers_push(j->kind == READER_FIRST ? &r->own : &r->jobs, j);
    if (r->classing_until_ms && j->kind != READER_FIRST) readers_class(r, j);
    wake = readers_is_taken(r);
    j->waited = !wake;
    struct reader *asleep = wake ? readers_find_asleep(r) : NULL;
    if (asleep && run_inline && r->own.n + r->jobs.n == 1) {
        readers_borrow(r, asleep);
        pthread_mutex_unlock(&r->lock);
        return;
    }
    starve = !wake && !r->watching;
    if (starve) r->watching = true;
    readers_wake(asleep);
    pthread_mutex_unlock(&r->lock);
    if (starve) pthread_cond_signal(&r->starve);
}

void readers_submit(struct readers *r, struct reader_job *j)
{
    j->pool = r;
    if (readers_is_statement(j))
        runner_defer(readers_dispatch, j, RUNNER_SHARED);
    else
        readers_dispatch(j, false);
}

bool readers_may_read(struct readers *r, struct reader_job *j)
{
    struct reader *t = j->reader;
    bool may;

    atomic_store_explicit(&t->works, false, memory_order_relaxed);
    pthread_mutex_lock(&r->lock);
    atomic_store_explicit(&t->works, true, memory_order_relaxed);
    may = r->jobs.first == NULL && !readers_is_full(r) && !r->classing_until_ms;
    if (may && !t->reads) r->reading++;
    if (may) t->reads = true;
    if (may) t->who = j->who;
    pthread_mutex_unlock(&r->lock);
    if (may) atomic_store(&t->begun_ms, clock_coarse_ms());
    return may;
}

void readers_note_abandoned(struct readers *r, const struct reader_job *j)
{
    pthread_mutex_lock(&r->lock);
    j->reader->load.shape = 0; /* it may have stopped early, so its cost says nothing */
    if ((r->jobs.first || r->reading > r->o.threads) &&
        readers_waited_ms(j) >= BACKLOG_MS)
        readers_note_departure(r, j, j->reader->load.cost_class);
    pthread_mutex_unlock(&r->lock);
}

void readers_refresh(struct readers *r)
{
    if (r == NULL) return;
    pthread_mutex_lock(&r->lock);
    r->refreshes++;
    readers_wake_all(r);
    pthread_mutex_unlock(&r->lock);
}

void readers_stats(struct readers *r, struct readers_stats *out)
{
    pthread_mutex_lock(&r->lock);
    *out = (struct readers_stats){.max = r->o.max == MOST ? UINT32_MAX : r->o.max,
                                  .threads = r->threads,
                                  .busy = r->threads - r->idle,
                                  .queued = r->own.n + r->jobs.n,
                                  .waits = r->waits,
                                  .waited_ns = r->waited_ns,
                                  .delay_ms = readers_waited_ms(r->jobs.first),
                                  .abandoned = r->abandoned};
    pthread_mutex_unlock(&r->lock);
}

bool readers_stop(struct readers *r)
{
    bool all;

    if (r == NULL) return true;
    pthread_mutex_lock(&r->lock);
    r->stopping = true;
    pthread_cond_broadcast(&r->starve);
    readers_wake_all(r);
    while (r->threads > r->lost || !readers_all_get_on(r))
        pthread_cond_wait(&r->ended, &r->lock);
    r->stopped = true;
    pthread_cond_broadcast(&r->starve);
    pthread_mutex_unlock(&r->lock);
    if (r->has_watcher) pthread_join(r->watcher, NULL);
    r->has_watcher = false;
    pthread_mutex_lock(&r->lock);
    all = r->threads == 0;
    pthread_mutex_unlock(&r->lock);
    return all;
}

void readers_free(struct readers *r)
{
    if (r == NULL) return;
    pthread_cond_destroy(&r->ended);
    pthread_cond_destroy(&r->starve);
    pthread_mutex_destroy(&r->lock);
    free(r);
}
