/* SPDX-License-Identifier: MIT */
#include "clients/run/pages/pages.h"

#include <malloc.h>
#include <sqlite3.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>

#include "clients/run/common/child.h"
#include "clients/run/common/cluster_health.h"
#include "clients/run/common/config.h"
#include "clients/run/common/placeholder.h"
#include "clients/run/pages/report.h"
#include "clients/run/pages/commands/commands.h"
#include "clients/run/pages/program/exec.h"
#include "clients/run/pages/hook/hook.h"
#include "clients/run/pages/monitor/inspector.h"
#include "clients/run/pages/monitor/monitor.h"
#include "clients/run/pages/roles/owner.h"
#include "clients/run/pages/roles/preflight.h"
#include "clients/run/pages/program/program.h"
#include "clients/run/pages/program/workdir.h"
#include "clients/run/pages/roles/standby.h"
#include "clients/run/pages/commands/status.h"

static bool pages_ends_with(const char *path, const char *end)
{
    return strlen(path) >= strlen(end) && !strcmp(path + strlen(path) - strlen(end), end);
}

/* Hosts may keep a file in different places, so its name is the shortest unique ending. */
static enum err pages_name_files(struct store *store, const struct pages_options *options,
                                 struct why *why)
{
    for (size_t i = 0; i < options->n_paths; i++) {
        const char *path = options->paths[i], *end = strrchr(path, '/');

        for (size_t other = 0; other < options->n_paths; other++) {
            if (other == i) continue;
            while (end > path && pages_ends_with(options->paths[other], end))
                end = memrchr(path, '/', (size_t)(end - path));
            if (!strcmp(options->paths[other], path))
                return why_set(why, ERR_INVALID, "--db %s is given twice", path);
        }
        if (store_add_file(store, end + 1, why)) return why->code;
    }
    return options->directory.path ? store_add_file(store, STORE_DIRECTORY, why) : ERR_OK;
}

static enum err pages_find_application(struct store *store,
                                       const struct pages_options *options,
                                       struct why *why)
{
    if (strlen(options->app) >= sizeof store->name)
        return why_set(why, ERR_INVALID, "--app is too long");
    snprintf(store->name, sizeof store->name, "%s", options->app);
    return store_read(store, why);
}

static enum err pages_check_paths(const struct pages_options *options, struct why *why)
{
    struct stat info;

    for (size_t i = 0; i < options->n_paths; i++) {
        const char *path = options->paths[i];

        if (placeholder_inspect(path) == PLACEHOLDER_PRESENT)
            return why_set(
                why, ERR_EXISTS,
                "%s is the placeholder of statement forwarding; nothing was changed; "
                "omit "
                "--pages, or replace it with a backup of the cluster to change modes",
                path);
        if (!stat(path, &info) && !S_ISREG(info.st_mode))
            return why_set(why, ERR_INVALID, "--db %s is not a regular file%s", path,
                           S_ISDIR(info.st_mode) ? "; --dir replicates a directory" : "");
        if (*options->command && preflight_database(path, why)) return why->code;
    }
    return ERR_OK;
}

static enum err pages_run(struct application *app, struct fd_range range, int *status,
                          struct why *why)
{
    struct directory directory;
    enum err e = pages_check_paths(app->options, why);

    app->locals = calloc(app->n_files + 1, sizeof *app->locals);
    app->replicas = calloc(app->n_files + 1, sizeof *app->replicas);
    if (!e && (!app->locals || !app->replicas))
        e = why_set(why, ERR_NOMEM, "out of memory");
    for (size_t i = 0; !e && i < app->n_files; i++)
        e = local_open(&app->locals[i], app->options->paths[i], why);
    if (!e && app->options->directory.path)
        e = directory_open(app->directory = &directory, app->options, app->n_files, why);
    if (!e && *app->options->command) exec_listen(app->options);
    if (!e && *app->options->command) e = inspector_start(app->options, why);
    while (!e && !(e = standby_run(app, why)) &&
           (e = owner_run(app, range, status, why)) == ERR_CLOSED) {
        report("stopped the program, and standing by: %s", why->text);
        program_resume_signals();
        e = ERR_OK;
    }
    inspector_stop();
    /* A WAL that the program has left would be applied to any file that replaced this one. */
    for (size_t i = 0; !e && i < app->n_files; i++)
        if (local_has_log(app->locals[i].path))
            (void)local_recover(app->locals[i].path, why);
    for (size_t i = 0; app->replicas && i < app->n_files; i++)
        page_map_clear(&app->replicas[i].map);
    if (app->directory) directory_close(app->directory);
    app->directory = NULL;
    free(app->locals);
    free(app->replicas);
    if (!e) *status = child_exit_status(*status);
    return e == ERR_NOTHING ? ERR_OK : e;
}

static enum err pages_open_backup(struct batch_source *source, const char *path,
                                  struct why *why)
{
    /* A backup is in WAL mode, and its directory may be read-only. */
    char *uri = sqlite3_mprintf("file:%s?immutable=%d", path, !local_has_log(path));
    bool is_plain = uri && !strpbrk(path, "?#%");
    int failed = sqlite3_open_v2(is_plain ? uri : path, &source->backup,
                                 SQLITE_OPEN_READONLY | SQLITE_OPEN_URI, NULL);

    sqlite3_free(uri);
    if (!failed && !sqlite3_exec(source->backup,
                                 "PRAGMA writable_schema=ON; SELECT 1 FROM sqlite_master",
                                 NULL, NULL, NULL))
        return ERR_OK;
    return why_set(
        why, ERR_INVALID,
        "--from %s: %s; it must be an uncompressed SQLite backup of the cluster", path,
        sqlite3_errmsg(source->backup));
}

static enum err pages_start(struct application *app, int *status, struct why *why)
{
    const struct pages_options *options = app->options;
    struct store *store = &app->store;
    struct fd_range range = {.has_directory = options->directory.path,
                             .traps_mappings = options->directory.trusts_append};
    struct catalog catalog;

    if (options->action == PAGES_RUN && *options->command &&
        (fd_range_reserve(&range, why) || hook_probe(range, why)))
        return err_wrap(why, why->code, "the program was not started");
    if (pages_name_files(store, options, why) ||
        (options->backup_path &&
         pages_open_backup(&store->source, options->backup_path, why)))
        return why->code;
    if (catalog_probe(&store->source, &catalog, why)) return why->code;
    if (!options->app) return status_print(store, options, status, why);
    if (pages_find_application(store, options, why)) return why->code;
    return options->action == PAGES_RUN ? pages_run(app, range, status, why)
                                        : commands_run(store, options, status, why);
}

/* Without the voters' time, only standing by for a lease shows whether the owner is alive. */
static bool pages_may_have_owner(const struct store *store)
{
    struct cluster_health health;

    cluster_health_read(&store->source, &health);
    return store_is_leased(&store->app, health.time_unix_ms ? health.time_unix_ms / 1000
                                                            : store->app.renewed_at);
}

/* Is another host the owner, or expected to import? Then this one has time to get its command. */
static bool pages_would_stand_by(struct application *app)
{
    const struct pages_options *options = app->options;
    struct store store = {.source.tries_once = true};
    struct catalog catalog;
    struct why why;
    bool is_known = !pages_name_files(&store, options, &why) &&
                    !catalog_probe(&store.source, &catalog, &why) &&
                    !pages_find_application(&store, options, &why);
    bool awaits_import = !store.app.exists && options->import && options->n_paths;

    for (size_t i = 0; i < options->n_paths; i++)
        awaits_import &= !local_has_data(options->paths[i]);
    free(store.files);
    app->without_command = store.app;
    return is_known && (awaits_import || pages_may_have_owner(&store));
}

enum err pages_main(const struct pages_options *options, int *status, struct why *why)
{
    struct application app = {.options = options, .n_files = options->n_paths};

    if (options->action == PAGES_EXEC) return exec_call(options, status, why);
    /* A frozen node must be left in time to renew the lease at another. */
    if (config.patience_ms > options->lease_ms / 5)
        config.patience_ms = (int)(options->lease_ms / 5);
    /* Otherwise each thread that has committed keeps its own copy of the large buffers. */
    mallopt(M_ARENA_MAX, 1);
    program_init_signals();
    workdir_record();
    monitor_init(options->http || options->health);
    *status = preflight_command(options, why);
    if (*status) report("%s", why->text);
    if (*status && !pages_would_stand_by(&app)) return ERR_OK;
    monitor_name(options->app ? options->app : "");
    if (*options->command && options->http &&
        monitor_serve(options->http, options->lease_ms, options->directory.path, why))
        return why->code;
    enum err e = pages_start(&app, status, why);

    sqlite3_close(app.store.source.backup);
    free(app.store.files);
    return e;
}
