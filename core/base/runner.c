/* SPDX-License-Identifier: MIT */
#include "core/base/runner.h"

#include <pthread.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/timerfd.h>
#include <unistd.h>

#include "core/base/clock.h"
#include "core/base/lane.h"
#include "core/base/process.h"

enum {
    TASKS_MAX = 64,
    STALL_NS = RUNNER_STALL_MS * 1000000,
    SLICE_NS = 500000, /* of inline work per turn, when other clients share the loop */
    SHORT_NS = 200000, /* a longer task gains little, and delays those clients */
    /* A token bucket keeps such delays below 1/PENALTY of the time. */
    PENALTY = 10,
    BURST_NS = 200000000
};

struct task {
    runner_task *run;
    void *arg;
    enum runner_level needs;
};

struct runner {
    struct runner_options o;
    int timer; /* the standby blocks on it */

    pthread_mutex_t lock; /* guards the rest */
    pthread_cond_t thread_ended;
    unsigned threads;
    bool has_standby, stopped;
    uint64_t takeovers;
    bool in_task; /* the loop is unattended, so the standby may take it */
    uint64_t timer_ns, penalty_until_ns;
    uint64_t slice_end_ns; /* of the inline work after this turn */
    struct task tasks[TASKS_MAX];
    size_t n_tasks;
};

static _Thread_local struct {
    struct runner *runner;
    uint64_t takeovers; /* the runner's count when this thread got the loop */
} current;

/* The static functions run with the lock held, except for the threads' entry points. */

static bool runner_is_driver(const struct runner *r)
{
    return current.takeovers == r->takeovers;
}

static uint64_t runner_now_ns(void)
{
    return clock_mono_ns(clock_real());
}

static void runner_arm(struct runner *r, uint64_t now_ns, long after_ns)
{
    const struct itimerspec timeout = {.it_value.tv_nsec = after_ns};

    r->timer_ns = now_ns + (uint64_t)after_ns;
    CHECK(timerfd_settime(r->timer, 0, &timeout, NULL) == 0);
}

static void runner_penalize(struct runner *r, uint64_t now_ns, uint64_t delay_ns)
{
    if (r->penalty_until_ns < now_ns) r->penalty_until_ns = now_ns;
    r->penalty_until_ns += PENALTY * (delay_ns < STALL_NS ? delay_ns : STALL_NS);
}

static enum err runner_spawn(struct runner *r, void *(*entry)(void *), struct why *why)
{
    static const int faults[] = {SIGSEGV, SIGBUS, SIGFPE, SIGILL, SIGABRT};
    sigset_t blocked, before;
    pthread_t thread;

    sigfillset(&blocked);
    for (size_t i = 0; i < sizeof faults / sizeof *faults; i++)
        sigdelset(&blocked, faults[i]); /* tasks rely on their handlers */
    pthread_sigmask(SIG_SETMASK, &blocked, &before);
    enum err e = lane_thread(&thread, r->o.name, r->o.stack_bytes, entry, r, why);
    pthread_sigmask(SIG_SETMASK, &before, NULL);
    if (e) return e;
    pthread_detach(thread);
    r->threads++;
    return ERR_OK;
}

static void runner_call(struct runner *r, size_t index, bool run_inline)
{
    const struct task task = r->tasks[index];

    memmove(r->tasks + index, r->tasks + index + 1, (--r->n_tasks - index) * sizeof task);
    pthread_mutex_unlock(&r->lock);
    task.run(task.arg, run_inline);
    pthread_mutex_lock(&r->lock);
}

/* Leave the tasks that need more than level to their own threads. */
static void runner_hand_off(struct runner *r, enum runner_level level)
{
    for (size_t i = 0; i < r->n_tasks;)
        if (r->tasks[i].needs > level)
            runner_call(r, i, false);
        else
            i++;
}

static void *runner_standby_main(void *arg);

/* Prepare for a stall. False if no task may run inline now. */
static bool runner_guard(struct runner *r, uint64_t now_ns)
{
    if (r->penalty_until_ns > now_ns + BURST_NS) return false;
    /* Many short tasks share one system call, and the standby stays asleep. */
    if (r->has_standby && r->timer_ns >= now_ns + STALL_NS / 2) return true;
    /* Under ulimit -v, extra stacks and malloc arenas would take the database's space. */
    if (process_address_space() != UINT64_MAX ||
        (!r->has_standby && runner_spawn(r, runner_standby_main, NULL))) {
        runner_penalize(r, now_ns, STALL_NS);
        return false;
    }
    r->has_standby = true;
    runner_arm(r, now_ns, STALL_NS);
    return true;
}

static void runner_run_tasks(struct runner *r, enum runner_level level)
{
    runner_hand_off(r, level);
    if (r->n_tasks == 0) return;

    uint64_t now_ns = runner_now_ns();
    const bool guarded = runner_guard(r, now_ns);

    r->slice_end_ns = now_ns + (level == RUNNER_ALONE ? STALL_NS : SLICE_NS);
    while (guarded && r->n_tasks > 0 && now_ns < r->slice_end_ns &&
           now_ns < r->timer_ns) {
        const uint64_t begun_ns = now_ns;

        r->in_task = true;
        runner_call(r, 0, r->tasks[0].needs <= level);
        if (!runner_is_driver(r)) return;
        r->in_task = false;
        now_ns = runner_now_ns();
        if (level != RUNNER_ALONE && now_ns - begun_ns > SHORT_NS)
            runner_penalize(r, now_ns, now_ns - begun_ns);
    }
    runner_hand_off(r, RUNNER_NONE);
}

/* Returns when the loop has ended or another thread has taken it over. */
static void runner_drive(struct runner *r)
{
    current.runner = r;
    current.takeovers = r->takeovers;
    runner_hand_off(r, RUNNER_NONE);
    while (runner_is_driver(r) && !r->stopped) {
        pthread_mutex_unlock(&r->lock);
        const enum runner_level level = r->o.turn(r->o.owner);
        pthread_mutex_lock(&r->lock);
        runner_run_tasks(r, level);
        if (level != RUNNER_STOP) continue;
        r->stopped = true;
        runner_arm(r, 0, 1); /* ends the standby */
    }
}

static void *runner_exit(struct runner *r)
{
    r->threads--;
    pthread_cond_broadcast(&r->thread_ended);
    pthread_mutex_unlock(&r->lock);
    return NULL;
}

static void *runner_main(void *arg)
{
    struct runner *r = arg;

    pthread_mutex_lock(&r->lock);
    runner_drive(r);
    return runner_exit(r);
}

static void *runner_standby_main(void *arg)
{
    struct runner *r = arg;

    for (;;) {
        uint64_t expirations;

        (void)!read(r->timer, &expirations, sizeof expirations);
        pthread_mutex_lock(&r->lock);
        if (r->stopped) return runner_exit(r);
        const uint64_t now_ns = runner_now_ns();

        if (r->in_task && now_ns >= r->timer_ns) {
            if (now_ns >= r->slice_end_ns) break;
            /* An earlier turn has set the timer, so this is no stall yet. */
            runner_arm(r, now_ns, (long)(r->slice_end_ns - now_ns));
        }
        pthread_mutex_unlock(&r->lock);
    }
    r->takeovers++;
    r->in_task = r->has_standby = false;
    runner_penalize(r, runner_now_ns(), STALL_NS);
    runner_drive(r);
    return runner_exit(r);
}

enum err runner_start(struct runner **out, const struct runner_options *o,
                      struct why *why)
{
    struct runner *r = calloc(1, sizeof *r);

    *out = r;
    if (!r) return why_set(why, ERR_NOMEM, "out of memory");
    r->o = *o;
    pthread_mutex_init(&r->lock, NULL);
    pthread_cond_init(&r->thread_ended, NULL);
    pthread_mutex_lock(&r->lock);
    r->timer = timerfd_create(CLOCK_MONOTONIC, TFD_CLOEXEC);
    enum err e = r->timer < 0
                     ? why_errno(why, "create a timer for the %s thread", o->name)
                     : runner_spawn(r, runner_main, why);
    pthread_mutex_unlock(&r->lock);
    if (!e) return ERR_OK;
    runner_free(r);
    *out = NULL;
    return e;
}

void runner_wait(struct runner *r)
{
    pthread_mutex_lock(&r->lock);
    while (!r->stopped) pthread_cond_wait(&r->thread_ended, &r->lock);
    pthread_mutex_unlock(&r->lock);
}

void runner_free(struct runner *r)
{
    if (!r) return;
    pthread_mutex_lock(&r->lock);
    while (r->threads > 0) pthread_cond_wait(&r->thread_ended, &r->lock);
    pthread_mutex_unlock(&r->lock);
    if (r->timer >= 0) close(r->timer);
    pthread_cond_destroy(&r->thread_ended);
    pthread_mutex_destroy(&r->lock);
    free(r);
}

static bool runner_enqueue(struct runner *r, struct task task)
{
    for (size_t i = 0; i < r->n_tasks; i++)
        if (r->tasks[i].arg == task.arg && r->tasks[i].run == task.run) return true;
    if (r->n_tasks == TASKS_MAX) return false;
    r->tasks[r->n_tasks++] = task;
    return true;
}

void runner_defer(runner_task *task, void *arg, enum runner_level needs)
{
    struct runner *r = current.runner;
    bool deferred = false;

    if (r) {
        pthread_mutex_lock(&r->lock);
        deferred =
            runner_is_driver(r) && runner_enqueue(r, (struct task){task, arg, needs});
        pthread_mutex_unlock(&r->lock);
    }
    if (!deferred) task(arg, false);
}

void runner_flush(void)
{
    struct runner *r = current.runner;

    if (!r) return;
    pthread_mutex_lock(&r->lock);
    if (!r->in_task && runner_is_driver(r)) runner_hand_off(r, RUNNER_NONE);
    pthread_mutex_unlock(&r->lock);
}

size_t runner_pending(void)
{
    struct runner *r = current.runner;

    pthread_mutex_lock(&r->lock);
    const size_t pending = runner_is_driver(r) ? r->n_tasks : 0;
    pthread_mutex_unlock(&r->lock);
    return pending;
}

bool runner_resumes(const void *owner)
{
    struct runner *r = current.runner;

    if (!r || r->o.owner != owner) return false;
    pthread_mutex_lock(&r->lock);
    const bool resumes = runner_is_driver(r) && r->in_task;
    pthread_mutex_unlock(&r->lock);
    return resumes;
}
