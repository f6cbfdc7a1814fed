/* SPDX-License-Identifier: MIT */
#include "clients/run/pages/roles/job.h"

#include <stdlib.h>
#include <string.h>

#include "clients/run/pages/cluster/lease.h"
#include "clients/run/pages/cluster/roster.h"
#include "clients/run/pages/cluster/succession.h"
#include "clients/run/pages/monitor/monitor.h"

enum { PATIENCE_MS = 500 };

static bool job_is_service(const struct application *app)
{
    return app->has_peers || monitor_read().is_service;
}

/* The result is kept, because the roster may lack a standby soon after an outage. */
static enum err job_find_standbys(struct application *app,
                                  const struct batch_source *source, struct why *why)
{
    struct roster roster = {0};
    enum err e =
        job_is_service(app) ? ERR_OK : roster_read(source, app->store.name, &roster, why);

    app->has_peers |= roster.n > 0;
    free(roster.list);
    return e;
}

bool job_is_likely(struct application *app)
{
    uint64_t deadline_ms = lease_now_ms() + PATIENCE_MS;
    const struct batch_source source = {.is_cancelled = lease_is_past,
                                        .context = &deadline_ms};
    struct why why;

    return job_find_standbys(app, &source, &why) || !job_is_service(app);
}

/* Has another launcher's program finished since this one's was interrupted? */
static enum err job_find_finish(const struct application *app, bool *out, struct why *why)
{
    const struct store *store = &app->store;
    struct term term = {TERM_UNRECORDED};

    if (store->app.token != app->last_token && store->app.term_state == TERM_RELEASED &&
        succession_read(&store->source, store->app.token, &term, why))
        return why->code;
    *out = term.state == TERM_RELEASED && !strcmp(term.ending.reason, JOB_FINISHED);
    return ERR_OK;
}

enum err job_check_interruption(struct application *app, struct why *why)
{
    struct store now = {.source = app->store.source};
    bool has_finished = false;

    if (app->interruption.code && monitor_read().is_service)
        app->interruption.code = ERR_OK;
    if (!app->interruption.code) return ERR_OK;
    /* A standby leaves the roster after its claim, so the order of the reads matters. */
    enum err e = job_find_standbys(app, &now.source, why);

    memcpy(now.name, app->store.name, sizeof now.name);
    if (!e && !app->has_peers && !(e = store_read(&now, why)))
        app->has_peers = now.app.exists && now.app.token != app->last_token;
    free(now.files);
    if (e || job_find_finish(app, &has_finished, why)) return why->code;
    if (app->has_peers && !has_finished) return ERR_OK;
    return why_set(why, ERR_IO,
                   "the program was stopped and is not run again, because that could "
                   "repeat its work; its commits so far are kept; for a service, add %s; "
                   "the cause: %s",
                   has_finished ? "--http or --health" : "--http, --health or a standby",
                   app->interruption.text);
}

enum err job_check_finish(const struct application *app, struct why *why)
{
    if (!app->may_repeat_job) return ERR_OK;
    return why_set(
        why, ERR_IO,
        "the program has finished, but part of its work may have been done twice: "
        "it was started again after it lost the lease, as another launcher had "
        "been waiting; check its commits; for a service, add --http or --health");
}
