/* SPDX-License-Identifier: MIT */
#include "clients/run/pages/monitor/inspector.h"

#include <semaphore.h>
#include <stdatomic.h>

#include "clients/run/common/child.h"
#include "clients/run/pages/cluster/bulletin.h"
#include "clients/run/pages/cluster/lease.h"
#include "clients/run/pages/monitor/cluster_checks.h"
#include "clients/run/pages/monitor/host_checks.h"
#include "clients/run/pages/monitor/monitor.h"

enum {
    TICK_S = 1,
    CLUSTER_MS = 3000,
    COUNT_MS = 5000,
    COUNT_IDLE_FACTOR = 100, /* counting many files takes at most 1 % of the time */
    PATIENCE_MS = 5000
};

static struct inspector {
    const struct pages_options *options;
    pthread_t thread;
    sem_t wake;
    atomic_bool stops;
    uint64_t deadline_ms, cluster_at_ms, count_at_ms;
    struct bulletin_writer writer;
} inspector;

static bool inspector_cancels(void *context)
{
    const struct inspector *in = context;

    return in->stops || lease_now_ms() > in->deadline_ms;
}

static void inspector_set_deadline(struct inspector *in)
{
    in->deadline_ms = lease_now_ms() + PATIENCE_MS;
}

static void inspector_check_cluster(const struct batch_source *source)
{
    const int64_t now = cluster_check_health(source);
    const struct monitor_state state = monitor_read();
    struct succession_history history = {0};
    struct why why;

    if (succession_read_history(source, state.application, &history, &why)) return;
    cluster_check_history(&history, now);
    monitor_history(history.n_owners, history.n ? history.list[history.n - 1].at : 0);
}

static void inspector_tick(struct inspector *in)
{
    const struct batch_source source = {.is_cancelled = inspector_cancels, .context = in};
    const uint64_t now_ms = lease_now_ms();
    const bool checks_cluster = now_ms >= in->cluster_at_ms;

    if (!monitor_is_one_shot()) problem_log_reminders();
    problem_expire();
    host_check_disks(in->options);
    if (now_ms >= in->count_at_ms) {
        host_check_set_aside(in->options);
        in->count_at_ms =
            now_ms + COUNT_MS + COUNT_IDLE_FACTOR * (lease_now_ms() - now_ms);
    }
    if (checks_cluster) {
        in->cluster_at_ms = now_ms + CLUSTER_MS;
        inspector_set_deadline(in);
        inspector_check_cluster(&source);
    }
    inspector_set_deadline(in);
    if (!problem_is_active(PROBLEM_CLUSTER_FULL))
        bulletin_update(&in->writer, &source, checks_cluster);
}

static void *inspector_run(void *context)
{
    struct inspector *in = context;

    for (;;) {
        struct timespec until;

        clock_gettime(CLOCK_MONOTONIC, &until);
        until.tv_sec += TICK_S;
        sem_clockwait(&in->wake, CLOCK_MONOTONIC, &until);
        if (in->stops) return NULL;
        inspector_tick(in);
    }
}

enum err inspector_start(const struct pages_options *options, struct why *why)
{
    inspector.options = options;
    sem_init(&inspector.wake, 0, 0);
    if (child_start_thread(&inspector.thread, inspector_run, &inspector)) return ERR_OK;
    inspector.options = NULL;
    return why_set(why, ERR_NOMEM, "cannot start a thread");
}

void inspector_stop(void)
{
    if (!inspector.options) return;
    inspector.stops = true;
    sem_post(&inspector.wake);
    pthread_join(inspector.thread, NULL);
}
