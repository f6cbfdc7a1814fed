/* SPDX-License-Identifier: MIT */
#include "clients/run/pages/monitor/monitor.h"

#include <stdio.h>
#include <string.h>

#include "clients/run/pages/cluster/lease.h"
#include "core/base/notify.h"

static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;
static struct monitor_state state;

struct monitor_state monitor_read(void)
{
    pthread_mutex_lock(&mutex);
    struct monitor_state copy = state;

    pthread_mutex_unlock(&mutex);
    return copy;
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

void monitor_standby(const struct store_app *app, bool is_current, bool is_ready)
{
    pthread_mutex_lock(&mutex);
    snprintf(state.owner, sizeof state.owner, "%s", app->lease_ms ? app->host : "");
    if (is_current) state.current_at_ms = lease_now_ms();
    pthread_mutex_unlock(&mutex);
    if (is_ready) monitor_notify("READY=1\nSTATUS=standby");
}

void monitor_waiting(void)
{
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
