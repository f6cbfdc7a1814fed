/* SPDX-License-Identifier: MIT */
#include "clients/run/pages/roles/candidacy.h"

#include <stdio.h>

#include "clients/run/pages/cluster/lease.h"
#include "clients/run/pages/cluster/roster.h"
#include "clients/run/pages/monitor/host_checks.h"
#include "clients/run/pages/monitor/monitor.h"
#include "clients/run/pages/roles/job.h"

enum {
    REPORTS_PER_TWO_LEASES = 5,
    REPORT_MS_MAX = 5000,
    UNHEALTHY_MS = 3600000,
    KEY_BYTES = STORE_NAME_MAX + PATH_MAX
};

static bool candidacy_has_failed(const struct application *app)
{
    return app->unhealthy_at_ms && lease_now_ms() - app->unhealthy_at_ms < UNHEALTHY_MS;
}

/* Identifies this launcher on the roster, across its restarts. */
static const char *candidacy_key(const struct application *app, char out[KEY_BYTES])
{
    char host[STORE_NAME_MAX];

    store_describe_host(host);
    snprintf(out, KEY_BYTES, "%.*s:%s", (int)strcspn(host, ","), host,
             app->directory ? app->directory->tree.path : app->locals[0].path);
    return out;
}

void candidacy_report(struct candidacy *c, bool stands_by)
{
    const struct application *app = c->app;
    uint64_t now_ms = lease_now_ms(), current_at_ms = monitor_read().current_at_ms;
    uint64_t pause_ms = (uint64_t)app->options->lease_ms * 2 / REPORTS_PER_TWO_LEASES;
    struct roster_standby standby = {
        .lag_ms = current_at_ms ? (int64_t)(now_ms - current_at_ms) : -1,
        .has_failed = candidacy_has_failed(app),
        .is_full = host_disk_is_full(),
        .priority = app->options->priority};
    char key[KEY_BYTES];

    if (stands_by ? now_ms < c->next_report_ms || !app->store.app.exists
                  : !c->next_report_ms)
        return;
    store_describe_host(standby.host);
    roster_report(app->store.name, candidacy_key(app, key), stands_by ? &standby : NULL,
                  app->options->lease_ms);
    if (pause_ms > REPORT_MS_MAX) pause_ms = REPORT_MS_MAX;
    /* The first report that it is current comes soon. */
    if (!current_at_ms && pause_ms > 1000) pause_ms = 1000;
    c->next_report_ms = stands_by ? now_ms + pause_ms : 0;
}

static void candidacy_observe(struct candidacy *c)
{
    const struct store_app *now = &c->app->store.app;
    uint64_t now_ms = lease_now_ms();

    /* After a restore, the row no longer shows an owner that may still be running. */
    if (now->beat < c->seen_beat) c->not_before_ms = now_ms + (uint64_t)c->seen_lease_ms;
    c->seen_lease_ms = now->lease_ms;
    c->has_seen_renewal |= c->seen_at_ms && now->lease_ms && now->beat > c->seen_beat;
    if (!c->seen_at_ms || now->token != c->seen_token || now->beat != c->seen_beat) {
        c->seen_token = now->token;
        c->seen_beat = now->beat;
        c->alive_at_ms = c->read_at_ms ? c->read_at_ms : now_ms;
        c->seen_at_ms = now_ms;
        c->turn_at_ms = 0;
        c->has_seen_outage = false;
    } else if (now_ms - c->read_at_ms > (uint64_t)now->lease_ms * 3 / 4) {
        c->has_seen_outage = true;
    }
    c->read_at_ms = now_ms;
}

bool candidacy_is_successor(const struct candidacy *c)
{
    const struct store_app *now = &c->app->store.app;

    return now->token == c->accepted_token && now->term_state >= TERM_MOVE_ACCEPTED &&
           now->term_state <= TERM_HANDED_OVER;
}

static bool candidacy_is_handed_over(const struct candidacy *c)
{
    return candidacy_is_successor(c) && c->app->store.app.term_state == TERM_HANDED_OVER;
}

/* Was this launcher the last owner, and did not mean to leave? */
static bool candidacy_resumes(const struct candidacy *c)
{
    const struct application *app = c->app;

    return app->last_token && app->store.app.token == app->last_token &&
           !app->unhealthy_at_ms && !app->has_moved && !app->interruption.code;
}

/* Was this launcher the last owner, with an interrupted program that may be a job? */
static bool candidacy_yields(const struct candidacy *c)
{
    return c->app->interruption.code && c->app->store.app.token == c->app->last_token;
}

/* How long after the owner's last sign of life. */
static int64_t candidacy_wait_ms(const struct candidacy *c, bool defers)
{
    const struct application *app = c->app;
    const struct store_app *now = &app->store.app;

    if (candidacy_resumes(c) || candidacy_is_handed_over(c)) return 0;
    if (defers || (now->token && now->token == app->last_token))
        return app->options->lease_ms;
    /* After a failed health check, other hosts go first. */
    return !now->lease_ms && candidacy_has_failed(app) ? app->options->lease_ms / 2
                                                       : now->lease_ms;
}

/* After an outage of the cluster, the owner is probably alive, and about to resume. */
static enum err candidacy_count_ranks(const struct candidacy *c, int64_t *out,
                                      struct why *why)
{
    const struct application *app = c->app;
    const struct store *store = &app->store;
    /* These let every ready host go first. */
    const int64_t priority =
        host_disk_is_full() || candidacy_yields(c) ? INT64_MIN : app->options->priority;
    char key[KEY_BYTES];
    struct term term;

    if (roster_count_ranks_above(&store->source, store->name, candidacy_key(app, key),
                                 priority, out, why))
        return why->code;
    /* They may count this host twice: on the roster, and as the owner. */
    if (candidacy_yields(c) && *out) *out += 2;
    if (!c->has_seen_outage || store->app.term_state >= TERM_HANDED_OVER ||
        !store->app.lease_ms)
        return ERR_OK;
    if (succession_read(&store->source, store->app.token, &term, why)) return why->code;
    *out += term.priority > priority;
    return ERR_OK;
}

/* Each higher priority gets half a lease, in case its hosts have failed with the owner. */
static enum err candidacy_find_turn(struct candidacy *c, struct why *why)
{
    const struct application *app = c->app;
    int64_t ranks = 0;

    if (app->store.app.exists && *app->options->command && !candidacy_resumes(c) &&
        !candidacy_is_successor(c) && candidacy_count_ranks(c, &ranks, why))
        return why->code;
    c->turn_at_ms = lease_now_ms() + (uint64_t)(ranks * app->options->lease_ms / 2);
    return ERR_OK;
}

enum err candidacy_is_due(struct candidacy *c, bool defers, bool *out, struct why *why)
{
    const struct application *app = c->app;
    const struct store_app *now = &app->store.app;

    *out = false;
    if (now->token == c->token) return ERR_OK;
    candidacy_observe(c);
    bool has_expired =
        lease_now_ms() >= c->not_before_ms &&
        lease_now_ms() >= c->seen_at_ms + (uint64_t)candidacy_wait_ms(c, defers);

    if (has_expired && !c->turn_at_ms && candidacy_find_turn(c, why)) return why->code;
    *out = has_expired && lease_now_ms() >= c->turn_at_ms;
    if (*out || now->token == c->announced_token || now->token == app->last_token)
        return ERR_OK;
    report("standing by for %s, whose owner is %s", app->store.name, now->host);
    c->announced_token = now->token;
    return ERR_OK;
}

enum err candidacy_accept_move(struct candidacy *c, struct why *why)
{
    const struct store *store = &c->app->store;
    char host[STORE_NAME_MAX];
    struct term term;

    /* A request can be withdrawn and replaced between two reads. */
    if (store->app.term_state < TERM_MOVE_REQUESTED ||
        store->app.term_state > TERM_MOVING)
        return ERR_OK;
    if (succession_read(&store->source, store->app.token, &term, why)) return why->code;
    store_describe_host(host);
    c->accepted_token = strcmp(term.successor, host) ? 0 : store->app.token;
    if (!c->accepted_token || term.state != TERM_MOVE_REQUESTED) return ERR_OK;
    enum err e = succession_advance(&store->source, store->app.token, &term,
                                    TERM_MOVE_ACCEPTED, NULL, why);

    return e == ERR_NO_SPACE ? ERR_OK : e;
}

static enum err candidacy_find_cause(const struct candidacy *c, struct term_cause *out,
                                     struct why *why)
{
    const struct store *store = &c->app->store;
    struct term term = {TERM_UNRECORDED};

    if (store->app.term_state == TERM_RELEASED &&
        succession_read(&store->source, store->app.token, &term, why))
        return why->code;
    if (!store->app.exists)
        *out = (struct term_cause){"the application was created", true};
    else if (candidacy_is_handed_over(c))
        *out = (struct term_cause){"it was moved with --move-to", true};
    else if (store->app.term_state == TERM_HANDED_OVER)
        *out = (struct term_cause){"the target of a move did not take over", false};
    else if (term.state == TERM_RELEASED)
        *out = term.ending;
    else if (store->app.lease_ms)
        *out = (struct term_cause){"the owner's lease expired", false};
    else
        *out = (struct term_cause){"the owner released its lease", true};
    return ERR_OK;
}

enum err candidacy_claim(struct candidacy *c, struct why *why)
{
    const struct application *app = c->app;
    struct succession_claim claim = {
        c->token, app->options->lease_ms,
        app->store.app.exists ? (int64_t)(lease_now_ms() - c->alive_at_ms) : 0,
        .is_move = candidacy_is_handed_over(c), .priority = app->options->priority};

    if (candidacy_find_cause(c, &claim.cause, why)) return why->code;
    c->follows_job = !strcmp(claim.cause.reason, JOB_FINISHED);
    /* A launcher that starts as the owner does not change its role. */
    if (app->store.app.exists && (c->announced_token || app->last_token))
        snprintf(c->takeover, sizeof c->takeover,
                 "took over %s from %s, after %s%.1f s without an owner: %s",
                 app->store.name, app->store.app.host,
                 c->has_seen_renewal || candidacy_is_successor(c) ? "" : "at least ",
                 (double)claim.down_ms / 1000, claim.cause.reason);
    return succession_claim(&app->store, &claim, why);
}
