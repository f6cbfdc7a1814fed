/* SPDX-License-Identifier: MIT */
#include "clients/run/pages/roles/standby.h"

#include <poll.h>
#include <stdio.h>
#include <unistd.h>

#include "clients/run/pages/copies/first_start.h"
#include "clients/run/pages/cluster/lease.h"
#include "clients/run/pages/monitor/monitor.h"
#include "clients/run/pages/program/program.h"
#include "clients/run/pages/roles/preflight.h"
#include "clients/run/pages/cluster/roster.h"
#include "clients/run/pages/cluster/space.h"

enum {
    POLL_MS = 100,
    REPORTS_PER_LEASE = 3,
    REPORT_MS_MAX = 5000,
    UNHEALTHY_MS = 3600000
};

struct standby {
    struct application *app;
    int64_t token; /* with which it claims */
    bool has_checked_history;
    /* The owner's last sign of life, and when it was first read. */
    int64_t seen_token, seen_beat, seen_lease_ms;
    uint64_t seen_at_ms, not_before_ms;
    int64_t announced_token;
    uint64_t next_report_ms; /* 0 until it is on the roster */
    bool has_seen_renewal;   /* so another host is the owner, and alive */
    bool lacks_command;
    bool announced_import, has_added_owners;
};

/* How many of the store's files are this launcher's. */
static size_t standby_n_files(const struct application *app)
{
    return app->n_files + (app->directory != NULL);
}

static bool standby_has_data(const struct application *app, size_t i)
{
    return i < app->n_files ? local_has_data(app->locals[i].path)
                            : directory_has_data(app->directory);
}

/* A standby could follow a restored cluster, but its program's users expect their commits. */
static enum err standby_check_history(struct standby *s, struct why *why)
{
    struct application *app = s->app;

    for (size_t i = 0; app->last_token && !s->has_checked_history && i < app->n_files;
         i++) {
        const struct position *last = &app->locals[i].latest;
        const struct store_file *file = &app->store.files[i];
        bool is_included =
            !last->version || page_content_equal(&last->content, &file->content);

        if (!is_included && app->store.app.exists &&
            store_includes(&app->store, last->token, last->serial, &is_included, why))
            return why->code;
        if (!is_included)
            return why_set(
                why, ERR_STALE,
                "the cluster was restored to an earlier state, and lacks commits of "
                "%s; the file is unchanged; %s",
                app->locals[i].path,
                file->version ? "start again to set it aside and use the cluster's copy, "
                                "or --reset and then --import it"
                              : "add --import to upload it");
    }
    if (app->last_token && !s->has_checked_history && app->directory &&
        directory_check_history(app->directory, &app->store, why))
        return why->code;
    s->has_checked_history = true;
    return ERR_OK;
}

static enum err standby_check_files(const struct application *app, struct why *why)
{
    if (app->store.app.exists &&
        (app->store.app.format == STORE_WITH_DIRECTORY) != (app->directory != NULL))
        return why_set(
            why, ERR_INVALID,
            "the application %s was imported %s --dir; nothing was changed; to "
            "convert it, stop all hosts, --reset it, and --import it again",
            app->store.name, app->directory ? "without" : "with");
    for (size_t i = standby_n_files(app); i < app->store.n_files; i++)
        if (app->store.files[i].version || app->store.files[i].importing)
            return why_set(
                why, ERR_INVALID,
                "the application %s also has the file %s; add it with --db, or "
                "choose another application with --app",
                app->store.name, app->store.files[i].name);
    return ERR_OK;
}

/* For a file that the cluster has never had. */
static enum err standby_check_import(struct application *app, size_t i, struct why *why)
{
    const struct local *local = &app->locals[i];

    if (local_has_data(local->standby_path) && !local_has_data(local->path))
        return why_set(
            why, ERR_EXISTS,
            "the cluster has no copy of %s, but this host was a standby for one; "
            "check --nodes and --app, or move %s away to start without it",
            local->path, local->standby_path);
    if (!local_has_data(local->path)) return ERR_OK;
    if (local->latest.version && !app->options->import)
        return why_set(
            why, ERR_EXISTS,
            "the cluster has no copy of %s, which was replicated before; check "
            "--nodes and --app, add --import to upload it, or move it away",
            local->path);
    /* SQLite would apply the old database's log to a file that has replaced it. */
    if (local->latest.version && local_has_log(local->path))
        return why_set(why, ERR_EXISTS,
                       "%s has a WAL or journal from when it was replicated; nothing was "
                       "imported; if you have replaced the file, delete that log; "
                       "otherwise open and close the database once",
                       local->path);
    return local_recover(local->path, why)
               ? err_wrap(why, why->code, "cannot import %s", local->path)
               : ERR_OK;
}

static enum err standby_update_file(struct application *app, size_t i, struct why *why)
{
    struct local *local = &app->locals[i];
    struct replica *replica = &app->replicas[i];
    const struct store_file *file = &app->store.files[i];

    if (replica->fd >= 0 && (replica->state == REPLICA_DIVERGED || !file->version) &&
        local_unfollow(local, replica,
                       file->version ? "it has commits that the cluster lacks" : NULL,
                       why))
        return why->code;
    if (!file->version) return standby_check_import(app, i, why);
    if (replica->fd < 0) {
        if (local_follow(local, replica, replica_position_of(&app->store, i), why))
            return why->code;
        local_stamp(local, replica);
    }
    if (replica->position.version != local->latest.version ||
        replica->position.token != local->latest.token)
        local_record(local, replica->position, false);
    local_prepare(local, replica, file);
    return ERR_OK;
}

static bool standby_would_import(struct application *app, size_t i)
{
    struct local *local = &app->locals[i];
    struct position current = replica_position_of(&app->store, i);

    if (!local_has_data(local->path)) return false;
    if (!local->latest.version) return local_check_known(local, current) != ERR_OK;
    return !*app->options->command && local_check_known(local, current) == ERR_CORRUPT;
}

/* An import must not end with its file set aside, or left as it is. */
static enum err standby_check_already_imported(struct application *app, struct why *why)
{
    for (size_t i = 0; app->options->import && i < app->n_files; i++)
        if (app->store.files[i].version && standby_would_import(app, i))
            return why_set(
                why, ERR_EXISTS,
                "the cluster already has %s; nothing was imported; to use the "
                "cluster's copy, move %s away; to replace it, use --reset first",
                app->store.files[i].name, app->locals[i].path);
    return ERR_OK;
}

struct standby_plan {
    bool imports;       /* this host has data that the cluster lacks */
    bool awaits_import; /* another host does, or may */
    bool is_new;        /* the cluster has no data at all */
};

static struct standby_plan standby_plan(const struct application *app)
{
    struct standby_plan plan = {.is_new = true};
    bool is_unseen = false; /* no owner has had one of the files yet */

    for (size_t i = 0; i < standby_n_files(app); i++) {
        const struct store_file *file = &app->store.files[i];

        plan.is_new &= !file->version;
        is_unseen |= !file->id;
        if (!file->version && standby_has_data(app, i))
            plan.imports = true;
        else if (!file->version)
            plan.awaits_import |= file->importing;
    }
    plan.awaits_import |=
        (plan.is_new || is_unseen) && !plan.imports && app->options->import;
    return plan;
}

static bool standby_has_failed(const struct application *app)
{
    return app->unhealthy_at_ms && lease_now_ms() - app->unhealthy_at_ms < UNHEALTHY_MS;
}

static bool standby_may_claim(struct standby *s, struct standby_plan plan)
{
    const struct application *app = s->app;
    const struct store_app *now = &app->store.app;
    /* A host that starts at the same time, and has the data, goes first. */
    bool defers = !now->exists && !plan.imports;
    int64_t wait_ms = defers ? app->options->lease_ms : now->lease_ms;

    /* After a restore, the row no longer shows an owner that may still be running. */
    if (now->beat < s->seen_beat)
        s->not_before_ms = lease_now_ms() + (uint64_t)s->seen_lease_ms;
    s->seen_lease_ms = now->lease_ms;
    s->has_seen_renewal |= s->seen_at_ms && now->lease_ms && now->beat > s->seen_beat;
    if (!s->seen_at_ms || now->token != s->seen_token || now->beat != s->seen_beat) {
        s->seen_token = now->token;
        s->seen_beat = now->beat;
        s->seen_at_ms = lease_now_ms();
    }
    /* After a failed health check, other hosts go first. */
    if (now->token && now->token == app->last_token)
        wait_ms = app->unhealthy_at_ms ? app->options->lease_ms : 0;
    else if (!wait_ms && standby_has_failed(app))
        wait_ms = app->options->lease_ms / 2;
    if (wait_ms && now->token != s->announced_token && now->token != s->token &&
        now->token != app->last_token)
        report("standing by for %s, whose owner is %s", app->store.name, now->host);
    s->announced_token = now->token;
    if ((plan.awaits_import || defers) && !s->announced_import)
        report(plan.awaits_import ? "waiting for another host to import %s"
                                  : "%s is new; it starts empty after one lease, unless "
                                    "another host imports it",
               app->store.name);
    s->announced_import |= plan.awaits_import || defers;
    return !plan.awaits_import && lease_now_ms() >= s->not_before_ms &&
           lease_now_ms() >= s->seen_at_ms + (uint64_t)wait_ms;
}

static enum err standby_claim(struct standby *s, struct why *why)
{
    struct application *app = s->app;

    for (size_t i = 0; i < standby_n_files(app); i++)
        app->store.files[i].importing =
            !app->store.files[i].version && standby_has_data(app, i);
    first_start_measure(app);
    if (space_check_import(app, why)) return why->code;
    enum err e = store_claim(&app->store, s->token, app->options->lease_ms, why);

    if (e == ERR_NO_SPACE) return why->code = ERR_UNREACHABLE;
    return e == ERR_CONFLICT ? ERR_OK : e; /* another host was first */
}

static bool standby_is_current(const struct application *app)
{
    for (size_t i = 0; i < app->n_files; i++)
        if (app->store.files[i].version && app->replicas[i].state != REPLICA_CURRENT)
            return false;
    return !app->directory || directory_is_current(app->directory, &app->store);
}

static enum err standby_fetch(struct application *app, struct why *why)
{
    for (size_t i = 0; i < app->n_files; i++)
        if (!local_is_intact(&app->locals[i], &app->replicas[i]) &&
            local_unfollow(&app->locals[i], &app->replicas[i],
                           "a process outside rqlite-run has changed it", why))
            return why->code;
    enum err e =
        replica_fetch(&app->store, app->replicas, app->n_files, app->directory, why);

    for (size_t i = 0; i < app->n_files; i++)
        if (app->replicas[i].was_written) local_stamp(&app->locals[i], &app->replicas[i]);
    return e;
}

/* Tells the cluster that this launcher stands by, or no longer does. */
static void standby_report(struct standby *s, bool stands_by)
{
    const struct application *app = s->app;
    uint64_t now_ms = lease_now_ms(), current_at_ms = monitor_read().current_at_ms;
    uint64_t pause_ms = (uint64_t)app->options->lease_ms / REPORTS_PER_LEASE;
    struct roster_standby standby = {
        .lag_ms = current_at_ms ? (int64_t)(now_ms - current_at_ms) : -1,
        .has_failed = standby_has_failed(app)};
    char key[STORE_NAME_MAX + PATH_MAX];

    if (stands_by ? now_ms < s->next_report_ms || !app->store.app.exists
                  : !s->next_report_ms)
        return;
    store_describe_host(standby.host);
    snprintf(key, sizeof key, "%.*s:%s", (int)strcspn(standby.host, ","), standby.host,
             app->directory ? app->directory->tree.path : app->locals[0].path);
    roster_report(app->store.name, key, stands_by ? &standby : NULL,
                  app->options->lease_ms);
    /* The first report that it is current comes soon. */
    s->next_report_ms = now_ms + (!current_at_ms && pause_ms > 1000 ? 1000
                                  : pause_ms < REPORT_MS_MAX        ? pause_ms
                                                                    : REPORT_MS_MAX);
}

/* A host whose command cannot run follows the cluster, but is no candidate for a takeover. */
static bool standby_lacks_command(struct standby *s)
{
    const struct pages_options *options = s->app->options;
    bool lacked = s->lacks_command;
    struct why why;

    s->lacks_command =
        s->app->store.app.token != s->token && preflight_command(options, &why);
    if (lacked && !s->lacks_command) report("%s can now run", *options->command);
    if (!s->lacks_command) return false;
    if (!lacked)
        report("warning: %s; this host cannot take over until the command can run",
               why.text);
    monitor_lacks_command();
    standby_report(s, false);
    s->next_report_ms = 0;
    return true;
}

static enum err standby_step(struct standby *s, bool *is_owner, struct why *why)
{
    struct application *app = s->app;

    if (standby_fetch(app, why) || standby_check_history(s, why) ||
        standby_check_files(app, why) || standby_check_already_imported(app, why))
        return why->code;
    for (size_t i = 0; i < app->n_files; i++)
        if (app->store.files[i].version && first_start_check(app, i, why))
            return why->code;
    if (app->directory && directory_check(app->directory, &app->store, why))
        return why->code;
    struct standby_plan plan = standby_plan(app);

    /* Whether it is already imported shows only once all its entries are here. */
    if (app->directory && directory_is_listing(app->directory, &app->store))
        return ERR_OK;
    if (!*app->options->command && !plan.imports)
        return plan.is_new
                   ? why_set(why, ERR_NOT_FOUND, "there is no database to import at %s",
                             app->directory ? app->directory->tree.path
                                            : app->locals[0].path)
                   : why_set(why, ERR_NOTHING, "already imported");
    for (size_t i = 0; i < app->n_files; i++)
        if (standby_update_file(app, i, why)) return why->code;
    if (app->directory && directory_follow(app->directory, &app->store,
                                           app->store.app.token == s->token, why))
        return why->code;
    bool may_claim = standby_may_claim(s, plan);

    bool is_current = standby_is_current(app);

    if (standby_lacks_command(s)) {
        program_report_ignored_signals();
        if (is_current) poll(NULL, 0, POLL_MS);
        return ERR_OK;
    }
    bool is_waiting =
        !may_claim && app->store.app.token != s->token && *app->options->command;
    /* Otherwise it may only be waiting out a lease, and is about to start the program. */
    bool stays = s->has_seen_renewal || plan.awaits_import;

    monitor_standby(&app->store.app, is_current,
                    is_waiting && (stays || !app->options->program_notifies));
    if (is_waiting) standby_report(s, true);
    if (!is_current) return ERR_OK;
    if (is_waiting && app->store.app.exists)
        tally_update(&app->tally, app->options, app->store.name, false);
    if (app->store.app.token == s->token) {
        *is_owner = app->store.has_owners || s->has_added_owners;
        if (!*is_owner) store_add_owners(&app->store);
        s->has_added_owners = true;
        return ERR_OK;
    }
    program_report_ignored_signals();
    if (may_claim) return standby_claim(s, why);
    poll(NULL, 0, POLL_MS);
    return ERR_OK;
}

enum err standby_run(struct application *app, struct why *why)
{
    struct standby s = {.app = app, .token = lease_new_token()};

    if (app->last_token) monitor_waiting(); /* it is no longer the owner */
    for (size_t i = 0; i < app->n_files; i++) {
        page_map_clear(&app->replicas[i].map);
        replica_start(&app->replicas[i], -1, (struct position){0});
    }
    if (app->directory && directory_restart(app->directory, why)) return why->code;
    for (bool is_owner = false; !is_owner;) {
        enum err e = standby_step(&s, &is_owner, why);

        if (e && e != ERR_UNREACHABLE) return e;
        if (!e) continue;
        monitor_waiting();
        report_warning("waiting for the cluster: %s", why->text);
        poll(NULL, 0, POLL_MS);
    }
    standby_report(&s, false);
    tally_update(&app->tally, app->options, app->store.name, true);
    app->last_token = s.token;
    return ERR_OK;
}
