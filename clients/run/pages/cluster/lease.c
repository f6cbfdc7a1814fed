/* SPDX-License-Identifier: MIT */
#include "clients/run/pages/cluster/lease.h"

#include <signal.h>
#include <stdio.h>
#include <unistd.h>

#include "clients/run/common/child.h"
#include "clients/run/common/socket.h"
#include "clients/run/pages/monitor/monitor.h"
#include "clients/run/pages/report.h"
#include "core/base/clock.h"
#include "core/base/rand.h"

/* The last tenth of the period allows for clock drift, and for stopping the program. */
enum { TENTHS_HELD = 9, RENEWALS_PER_PERIOD = 10 };
/* A period must hold two renewals, each of which may need a new connection. */
enum { ROUND_TRIPS_PER_PERIOD = 6 };

uint64_t lease_now_ms(void)
{
    struct timespec now;

    clock_gettime(CLOCK_BOOTTIME, &now);
    return (uint64_t)now.tv_sec * 1000 + (uint64_t)now.tv_nsec / 1000000;
}

bool lease_is_past(void *deadline_ms)
{
    return lease_now_ms() > *(uint64_t *)deadline_ms;
}

int64_t lease_new_token(void)
{
    return (int64_t)(rand_entropy() >> 1) | 1;
}

void lease_give_up(struct lease *lease, const char *format, ...)
{
    va_list arguments;

    pthread_mutex_lock(&lease->mutex);
    if (!lease->is_lost) {
        va_start(arguments, format);
        vsnprintf(lease->loss.text, sizeof lease->loss.text, format, arguments);
        va_end(arguments);
        lease->is_lost = true;
        pthread_cond_broadcast(&lease->changed);
        kill(getpid(), SIGCHLD);
    }
    pthread_mutex_unlock(&lease->mutex);
}

bool lease_is_lost(struct lease *lease)
{
    if (lease->is_lost || lease_now_ms() <= lease->deadline_ms) return lease->is_lost;
    pthread_mutex_lock(&lease->mutex);
    struct why failure = lease->failure;

    pthread_mutex_unlock(&lease->mutex);
    char advice[80] = "";

    if (socket_round_trip_ms() > lease->period_ms / ROUND_TRIPS_PER_PERIOD)
        snprintf(advice, sizeof advice, "; a round trip takes %d ms, so raise --lease",
                 socket_round_trip_ms());
    lease_give_up(lease, "the lease could not be renewed in time%s%s%s",
                  *failure.text ? ": " : "", failure.text, advice);
    return true;
}

void lease_check_write(struct lease *lease, enum err e)
{
    struct catalog catalog = {.has_pages = true};
    struct why why;

    if (e == ERR_SQL && catalog_read(&lease->store->source, &catalog, &why)) return;
    if (e == ERR_CONFLICT || !catalog.has_pages)
        lease_give_up(lease, "the cluster has another owner, or was restored");
}

static bool lease_cancels(void *lease)
{
    return lease_is_lost(lease);
}

bool lease_pause(struct lease *lease, uint64_t ms, const bool *stop)
{
    uint64_t until_ms = clock_real_ms() + ms;
    struct timespec until = {(time_t)(until_ms / 1000),
                             (long)(until_ms % 1000) * 1000000};

    pthread_mutex_lock(&lease->mutex);
    while (!*stop && !lease->is_lost &&
           !pthread_cond_timedwait(&lease->changed, &lease->mutex, &until));
    bool goes_on = !*stop && !lease->is_lost;

    pthread_mutex_unlock(&lease->mutex);
    return goes_on;
}

void lease_wake(struct lease *lease, bool *stop)
{
    pthread_mutex_lock(&lease->mutex);
    *stop = true;
    pthread_cond_broadcast(&lease->changed);
    pthread_mutex_unlock(&lease->mutex);
}

static uint64_t lease_held_until(const struct lease *lease, uint64_t sent_ms)
{
    return sent_ms + (uint64_t)lease->period_ms * TENTHS_HELD / 10;
}

struct lease_renewal {
    struct lease *lease;
    struct batch batch;
    uint64_t sent_ms;
};

static void lease_on_attempt(void *context)
{
    struct lease_renewal *renewal = context;

    pthread_mutex_lock(&renewal->lease->mutex);
    renewal->lease->failure = renewal->batch.failure;
    pthread_mutex_unlock(&renewal->lease->mutex);
    renewal->sent_ms = lease_now_ms();
}

static bool lease_renew(struct lease *lease)
{
    struct lease_renewal renewal = {
        lease, .batch = {&lease->store->source, lease_on_attempt, .context = &renewal}};
    struct batch *batch = &renewal.batch;
    struct why why;

    store_add_renewal(lease->store, batch, lease->token, lease->serial);
    enum err e = batch_execute(batch, &why);

    if (e && e != ERR_CLOSED) report_warning("cannot renew the lease: %s", why.text);
    lease_check_write(lease, !e && batch->rows_affected == 0 ? ERR_CONFLICT : e);
    if (!e) lease->deadline_ms = lease_held_until(lease, renewal.sent_ms);
    monitor_lease(lease->deadline_ms);
    batch_fini(batch);
    return !e;
}

static void *lease_run(void *context)
{
    struct lease *lease = context;

    while (lease_pause(lease, (uint64_t)lease->period_ms / RENEWALS_PER_PERIOD,
                       &lease->stopping))
        lease_renew(lease);
    return NULL;
}

void lease_start(struct lease *lease, struct store *store)
{
    *lease = (struct lease){.store = store,
                            .token = store->app.token,
                            .period_ms = store->app.lease_ms,
                            .serial = store->app.serial,
                            .mutex = PTHREAD_MUTEX_INITIALIZER};
    clock_cond_init(&lease->changed);
    store->source.is_cancelled = lease_cancels;
    store->source.context = lease;
    /* The claim may have been made long before it was read. */
    lease->deadline_ms = lease_held_until(lease, lease_now_ms());
    if (!lease_renew(lease)) lease_give_up(lease, "the lease could not be confirmed");
    lease->has_thread = child_start_thread(&lease->thread, lease_run, lease);
    if (!lease->has_thread) lease_give_up(lease, "cannot start a thread");
}

static bool lease_has_expired(void *context)
{
    return lease_now_ms() > ((struct lease *)context)->deadline_ms;
}

void lease_stop(struct lease *lease, const struct term_cause *cause, bool hands_over)
{
    struct batch_source *source = &lease->store->source;
    struct why why;

    lease_wake(lease, &lease->stopping);
    if (lease->has_thread) pthread_join(lease->thread, NULL);
    source->is_cancelled = lease_has_expired;
    enum err e =
        cause ? succession_release(lease->store, lease->token, cause, hands_over, &why)
              : ERR_OK;

    if (e && !lease->is_lost)
        report("cannot release the lease, so it must expire: %s", why.text);
    source->is_cancelled = NULL;
    pthread_cond_destroy(&lease->changed);
}
