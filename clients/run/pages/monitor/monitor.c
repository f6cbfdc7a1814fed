/* SPDX-License-Identifier: MIT */
#include "clients/run/pages/monitor/monitor.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "clients/run/pages/cluster/lease.h"
#include "clients/run/pages/monitor/problem.h"
#include "core/base/notify.h"

enum { ONE_SHOT_MS = 15000 };

static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;
static struct monitor_state state;

struct monitor_state monitor_read(void)
{
    pthread_mutex_lock(&mutex);
    struct monitor_state copy = state;

    pthread_mutex_unlock(&mutex);
    return copy;
}

void monitor_init(bool is_monitored)
{
    pthread_mutex_lock(&mutex);
    state.is_service = is_monitored || getenv("NOTIFY_SOCKET");
    state.started_ms = lease_now_ms();
    pthread_mutex_unlock(&mutex);
}

bool monitor_is_one_shot(void)
{
    const struct monitor_state now = monitor_read();

    return !now.is_service && !now.has_waited &&
           lease_now_ms() - now.started_ms < ONE_SHOT_MS;
}

bool monitor_is_owner(const struct monitor_state *launcher)
{
    return launcher->is_running && lease_now_ms() <= launcher->lease_until_ms;
}

void monitor_name(const char *application)
{
    pthread_mutex_lock(&mutex);
    snprintf(state.application, sizeof state.application, "%s", application);
    pthread_mutex_unlock(&mutex);
}

void monitor_count(enum monitor_counter counter)
{
    pthread_mutex_lock(&mutex);
    state.counters[counter]++;
    pthread_mutex_unlock(&mutex);
}

/* Thread: the main one. */
static void monitor_notify(const char *message)
{
    static const char *last;

    if (message != last) notify_send(last = message);
}

static void monitor_end_term(void)
{
    monitor_directory(0, 0);
    problem_clear_scope(SCOPE_OWNER);
}

void monitor_standby(const struct store_app *app, bool is_current, bool is_ready)
{
    monitor_end_term();
    pthread_mutex_lock(&mutex);
    snprintf(state.owner, sizeof state.owner, "%s", app->lease_ms ? app->host : "");
    state.has_waited |= is_ready;
    if (is_current) state.current_at_ms = lease_now_ms();
    pthread_mutex_unlock(&mutex);
    if (is_ready) monitor_notify("READY=1\nSTATUS=standby");
}

void monitor_waiting(void)
{
    monitor_end_term();
    monitor_notify("STATUS=waiting for the cluster");
}

void monitor_lacks_command(void)
{
    pthread_mutex_lock(&mutex);
    state.current_at_ms = 0;
    pthread_mutex_unlock(&mutex);
    monitor_notify("STATUS=waiting for the command to be installed");
}

void monitor_program_started(bool is_healthy, bool is_ready)
{
    pthread_mutex_lock(&mutex);
    state.is_running = true;
    state.is_healthy = is_healthy;
    state.current_at_ms = 0;
    *state.owner = 0;
    state.counters[MONITOR_TERMS]++;
    pthread_mutex_unlock(&mutex);
    problem_clear_scope(SCOPE_STANDBY);
    monitor_notify(is_ready ? "READY=1\nSTATUS=owner" : "STATUS=owner");
}

void monitor_program_ended(void)
{
    pthread_mutex_lock(&mutex);
    state.is_running = false;
    pthread_mutex_unlock(&mutex);
}

void monitor_health(bool is_healthy)
{
    pthread_mutex_lock(&mutex);
    state.is_healthy = is_healthy;
    pthread_mutex_unlock(&mutex);
}

void monitor_lease(uint64_t until_ms)
{
    pthread_mutex_lock(&mutex);
    state.lease_until_ms = until_ms;
    pthread_mutex_unlock(&mutex);
}

void monitor_directory(uint64_t file_bytes, uint64_t max_bytes)
{
    pthread_mutex_lock(&mutex);
    state.file_bytes = file_bytes;
    state.max_bytes = max_bytes;
    pthread_mutex_unlock(&mutex);
}

void monitor_history(int64_t n_owners, int64_t owner_at)
{
    pthread_mutex_lock(&mutex);
    state.n_owners = n_owners;
    state.owner_at = owner_at;
    pthread_mutex_unlock(&mutex);
}
