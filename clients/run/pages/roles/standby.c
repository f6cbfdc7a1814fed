/* SPDX-License-Identifier: MIT */
#include "clients/run/pages/roles/standby.h"

#include <poll.h>
#include <stdio.h>
#include <unistd.h>

#include "clients/run/common/config.h"
#include "clients/run/pages/copies/first_start.h"
#include "clients/run/pages/cluster/lease.h"
#include "clients/run/pages/monitor/host_checks.h"
#include "clients/run/pages/monitor/monitor.h"
#include "clients/run/pages/program/program.h"
#include "clients/run/pages/roles/candidacy.h"
#include "clients/run/pages/roles/job.h"
#include "clients/run/pages/roles/preflight.h"
#include "clients/run/pages/cluster/space.h"

enum { POLL_MS = 100, SUCCESSOR_POLL_MS = 10 };

struct standby {
    struct application *app;
    struct candidacy candidacy;
    struct batch_refusals refusals;
    bool has_checked_history, lacks_command, lacks_cluster;
    bool announced_import, has_added_owners;
};

static bool standby_has_claimed(const struct standby *s)
{
    return s->app->store.app.token == s->candidacy.token;
}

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
                                "or --reset and then --import it" REPORT_RESET_KEEPS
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
            "convert it, stop all hosts, --reset it, and --import it "
            "again" REPORT_RESET_KEEPS,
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
        return why_set(
            why, ERR_EXISTS,
            "%s has a WAL or journal from when it was replicated; nothing was "
            "imported; if you have replaced the file, delete that log; otherwise open "
            "and close the database once; before you delete the log, keep a copy, "
            "because it may hold the old file's last commits",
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
            return why_set(why, ERR_EXISTS,
                           "the cluster already has %s; nothing was imported; to use the "
                           "cluster's copy, move %s away; to replace it, use --reset "
                           "first" REPORT_RESET_KEEPS,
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

static enum err standby_may_claim(struct standby *s, struct standby_plan plan, bool *out,
                                  struct why *why)
{
    const struct store *store = &s->app->store;
    /* A host that starts at the same time, and has the data, goes first. */
    bool defers = !store->app.exists && !plan.imports;

    if (candidacy_is_due(&s->candidacy, defers, out, why)) return why->code;
    if ((plan.awaits_import || defers) && !s->announced_import)
        report(plan.awaits_import ? "waiting for another host to import %s"
                                  : "%s is new; it starts empty after one lease, unless "
                                    "another host imports it",
               store->name);
    s->announced_import |= plan.awaits_import || defers;
    *out &= !plan.awaits_import;
    return ERR_OK;
}

static enum err standby_claim(struct standby *s, struct why *why)
{
    struct application *app = s->app;

    for (size_t i = 0; i < standby_n_files(app); i++)
        app->store.files[i].importing =
            !app->store.files[i].version && standby_has_data(app, i);
    first_start_measure(app);
    if (space_check_import(app, why)) return why->code;
    enum err e = candidacy_claim(&s->candidacy, why);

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

/* A host whose command cannot run follows the cluster, but is no candidate for a takeover. */
static bool standby_lacks_command(struct standby *s)
{
    const struct pages_options *options = s->app->options;
    bool lacked = s->lacks_command;
    struct why why;

    s->lacks_command = !standby_has_claimed(s) && preflight_command(options, &why);
    if (lacked && !s->lacks_command) report("%s can now run", *options->command);
    if (!s->lacks_command) return false;
    if (!lacked)
        report("warning: %s; this host cannot take over until the command can run",
               why.text);
    monitor_lacks_command();
    candidacy_report(&s->candidacy, false);
    return true;
}

/* A launcher that started without its command stays only if the owner has shown a sign of life. */
static enum err standby_await_command(const struct application *app, bool may_claim,
                                      struct why *why)
{
    const struct store_app *first = &app->without_command, *now = &app->store.app;

    if (may_claim && first->exists && now->token == first->token &&
        now->beat == first->beat) {
        report("exiting: the owner's lease has expired, and the command cannot run");
        return why_set(why, ERR_NOTHING, "no owner to stand by for");
    }
    program_report_ignored_signals();
    if (standby_is_current(app)) poll(NULL, 0, POLL_MS);
    return ERR_OK;
}

static enum err standby_step(struct standby *s, bool *is_owner, struct why *why)
{
    struct application *app = s->app;

    if (standby_fetch(app, why) || standby_check_history(s, why) ||
        job_check_interruption(app, why) || standby_check_files(app, why) ||
        standby_check_already_imported(app, why))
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
    if (app->directory &&
        directory_follow(app->directory, &app->store, standby_has_claimed(s), why))
        return why->code;
    bool may_claim, is_current = standby_is_current(app);

    if (standby_may_claim(s, plan, &may_claim, why)) return why->code;
    if (standby_lacks_command(s)) return standby_await_command(app, may_claim, why);
    bool is_waiting = !may_claim && !standby_has_claimed(s) && *app->options->command;
    /* Otherwise it may only be waiting out a lease, and is about to start the program. */
    bool stays = s->candidacy.has_seen_renewal || plan.awaits_import;

    monitor_standby(&app->store.app, is_current,
                    is_waiting && (stays || !app->options->program_notifies));
    if (is_waiting) candidacy_report(&s->candidacy, true);
    if (!is_current) return ERR_OK;
    host_check_standby(app);
    if (standby_has_claimed(s)) {
        *is_owner = app->store.has_owners || s->has_added_owners;
        if (!*is_owner) store_add_owners(&app->store);
        s->has_added_owners = true;
        return ERR_OK;
    }
    program_report_ignored_signals();
    if (may_claim) return standby_claim(s, why);
    if (candidacy_accept_move(&s->candidacy, why)) return why->code;
    poll(NULL, 0, candidacy_is_successor(&s->candidacy) ? SUCCESSOR_POLL_MS : POLL_MS);
    return ERR_OK;
}

static enum err standby_restart(struct application *app, struct why *why)
{
    for (size_t i = 0; i < app->n_files; i++) {
        page_map_clear(&app->replicas[i].map);
        replica_start(&app->replicas[i], -1, (struct position){0});
    }
    return app->directory ? directory_restart(app->directory, why) : ERR_OK;
}

/* After a failed write. While another host is the owner, it stays on the roster so that the
 * operator sees why it is not ready. Then it examines its copies as after a crash. */
static enum err standby_await_space(struct standby *s, struct why *why)
{
    struct application *app = s->app;

    host_check_disks(app->options);
    if (!*app->options->command || !app->store.app.lease_ms || standby_has_claimed(s) ||
        !host_disk_is_full())
        return why->code;
    report("waiting for free disk space: %s", why->text);
    monitor_standby(&app->store.app, false, true);
    while (host_disk_is_full()) {
        candidacy_report(&s->candidacy, true);
        program_report_ignored_signals();
        poll(NULL, 0, POLL_MS);
    }
    for (size_t i = 0; i < app->n_files; i++)
        if (app->replicas[i].fd >= 0) close(app->replicas[i].fd);
    return standby_restart(app, why);
}

/* The password or the authority may be a copy that only a restart renews, so refusals are not
 * waited out for ever. A node that is down does not interrupt the refusals of the others. */
static enum err standby_try_step(struct standby *s, bool *is_owner, struct why *why)
{
    s->refusals.limit_ms = config.refusal_timeout_ms;
    s->refusals.has_occurred = false;
    s->app->store.source.refusals = &s->refusals;
    enum err e = standby_step(s, is_owner, why);

    s->app->store.source.refusals = NULL;
    if (!e || !s->refusals.has_occurred) s->refusals.since_ms = 0;
    return e;
}

enum err standby_run(struct application *app, struct why *why)
{
    struct standby s = {app, .candidacy = {app, .token = lease_new_token()}};

    if (app->last_token) monitor_waiting(); /* it is no longer the owner */
    if (standby_restart(app, why)) return why->code;
    for (bool is_owner = false; !is_owner;) {
        enum err e = standby_try_step(&s, &is_owner, why);

        if (e == ERR_NO_SPACE) e = standby_await_space(&s, why);
        if (e && e != ERR_UNREACHABLE) return e;
        if (!e && s.lacks_cluster) report("the cluster is available again");
        if (!(s.lacks_cluster = e)) continue;
        monitor_waiting();
        if (s.refusals.since_ms)
            report_warning("waiting for the cluster: %s; this launcher exits once it has "
                           "been refused for %g s",
                           why->text, (double)s.refusals.limit_ms / 1000);
        else
            report_warning("waiting for the cluster: %s", why->text);
        poll(NULL, 0, POLL_MS);
    }
    if (*s.candidacy.takeover) report("%s", s.candidacy.takeover);
    candidacy_report(&s.candidacy, false);
    /* One that has only waited for a job to finish is probably the next job. */
    app->has_peers |= s.candidacy.has_seen_renewal && !s.candidacy.follows_job;
    app->may_repeat_job |= app->interruption.code != ERR_OK;
    app->interruption.code = ERR_OK;
    app->last_token = s.candidacy.token;
    return ERR_OK;
}
