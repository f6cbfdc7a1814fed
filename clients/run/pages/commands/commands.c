/* SPDX-License-Identifier: MIT */
#include "clients/run/pages/commands/commands.h"

#include <fcntl.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "clients/run/pages/commands/export_directory.h"
#include "clients/run/pages/commands/move.h"
#include "clients/run/pages/copies/local.h"
#include "clients/run/pages/program/program.h"
#include "clients/run/pages/cluster/reset.h"
#include "clients/run/pages/commands/status.h"
#include "clients/run/pages/cluster/upload.h"
#include "core/base/io.h"

enum { POLL_MS = 100, PATH_BYTES = PATH_MAX + STORE_NAME_MAX + 64 };

struct commands_export {
    struct store *store;
    size_t n; /* of the store's first files */
    struct replica *replicas;
    char (*paths)[PATH_BYTES];
    struct export_directory *directory; /* the store's next file, or NULL */
};

static const char *commands_partial(char out[PATH_BYTES + 32], const char *path)
{
    snprintf(out, PATH_BYTES + 32, "%s.partial-%d", path, getpid());
    return out;
}

static enum err commands_download(struct commands_export *x, struct why *why)
{
    struct directory *directory = x->directory ? &x->directory->directory : NULL;

    for (size_t current = 0; current < x->n + (directory != NULL);) {
        if (program_is_told_to_stop()) return why_set(why, ERR_CANCELLED, "interrupted");
        if (replica_fetch(x->store, x->replicas, x->n, directory, why) ||
            (directory && export_directory_step(x->directory, x->store, why)))
            return why->code;
        current = directory && directory_is_current(directory, x->store);
        for (size_t i = 0; i < x->n; i++) {
            if (x->replicas[i].state == REPLICA_DIVERGED || !x->store->app.exists)
                return why_set(why, ERR_STALE,
                               "the cluster was restored or reset meanwhile");
            current += x->replicas[i].state == REPLICA_CURRENT;
        }
    }
    return ERR_OK;
}

/* The files appear complete and of one moment, or not at all. */
static enum err commands_write(struct commands_export *x, struct why *why)
{
    char partial[PATH_BYTES + 32];
    enum err e = x->directory
                     ? export_directory_begin(x->directory, x->paths[x->n], x->n, why)
                     : ERR_OK;
    size_t opened = 0;

    for (; !e && opened < x->n; opened++) {
        const char *path = x->paths[opened];
        int fd = open(commands_partial(partial, path),
                      O_RDWR | O_CREAT | O_EXCL | O_CLOEXEC, 0600);

        replica_start(&x->replicas[opened], fd, (struct position){0});
        if (fd < 0)
            e = why_errno(why, "cannot create %s", path);
        else if (local_has_data(path) || local_has_log(path))
            e = why_set(why, ERR_EXISTS,
                        "%s or its WAL or journal exists; nothing was exported; "
                        "move it away, or export to another name",
                        path);
    }
    if (!e) e = commands_download(x, why);
    if (x->directory) e = export_directory_end(x->directory, x->store, e, why);
    for (size_t i = 0; i < opened; i++) {
        const struct store_file *file = &x->store->files[i];
        int fd = x->replicas[i].fd;

        commands_partial(partial, x->paths[i]);
        if (!e && file->version) {
            if (fchmod(fd, (mode_t)file->mode) || fsync(fd) ||
                rename(partial, x->paths[i]))
                e = why_errno(why, "cannot write %s", x->paths[i]);
            else if (!(e = io_sync_parent(io_real(), x->paths[i], why)))
                report("exported %s to %s", file->name, x->paths[i]);
        }
        if (fd >= 0) close(fd);
        unlink(partial);
        page_map_clear(&x->replicas[i].map);
    }
    return e;
}

/* A file's name in the cluster may include directories. */
static void commands_path_in(char out[PATH_BYTES], const char *directory,
                             const char *name)
{
    size_t start = (size_t)snprintf(out, PATH_BYTES, "%s/", directory);

    snprintf(out + start, PATH_BYTES - start, "%s", name);
    for (char *slash = out + start; (slash = strchr(slash, '/'));) *slash = '_';
}

/* Flat names can coincide. A file without directories keeps its own, or else the first. */
static void commands_distinct_path(char out[PATH_BYTES], const char *directory,
                                   const struct store *store, size_t n, size_t file)
{
    char flat[PATH_BYTES], other[PATH_BYTES];
    size_t rank = 1;

    commands_path_in(flat, directory, store->files[file].name);
    for (size_t i = 0; strchr(store->files[file].name, '/') && i < n; i++) {
        commands_path_in(other, directory, store->files[i].name);
        rank += !strcmp(flat, other) && (i < file || !strchr(store->files[i].name, '/'));
    }
    memcpy(out, flat, sizeof flat);
    for (size_t number = 2; rank > 1; number++) {
        bool is_taken = false;

        snprintf(out + strlen(flat), PATH_BYTES - strlen(flat), ".%zu", number);
        for (size_t i = 0; !is_taken && i < n; i++) {
            commands_path_in(other, directory, store->files[i].name);
            is_taken = !strcmp(out, other);
        }
        rank -= !is_taken;
    }
}

static void commands_name_directory(char out[PATH_BYTES], const struct store *store,
                                    const struct directory_options *options,
                                    const char *destination)
{
    char base[PATH_BYTES];

    if (options->has_state_option)
        snprintf(base, sizeof base, "%s/%s", options->state,
                 options->path ? basename(options->path) : "directory");
    else if (options->path)
        snprintf(base, sizeof base, "%s", options->path);
    else
        commands_path_in(base, ".", store->name);
    if (destination)
        snprintf(out, PATH_BYTES, "%s", destination);
    else
        local_free_name(base, "reset", out);
    for (size_t len = strlen(out); len > 1 && out[len - 1] == '/';) out[--len] = 0;
}

/* To the destination, or else to free names beside the files of --db. */
static enum err commands_export(struct store *store, const struct pages_options *options,
                                size_t n, const char *destination, struct why *why)
{
    bool has_directory = store_is_directory(&store->files[n - 1]);
    struct export_directory directory;
    struct commands_export x = {store, n - has_directory, calloc(n, sizeof *x.replicas),
                                calloc(n, sizeof *x.paths),
                                has_directory && store->files[n - 1].version ? &directory
                                                                             : NULL};
    bool has_memory = x.replicas && x.paths;
    char root[PATH_BYTES] = "";
    struct stat info;

    if (has_memory && has_directory) {
        commands_name_directory(root, store, &options->directory, destination);
        memcpy(x.paths[x.n], root, sizeof root);
    }
    if (destination && n > 1 && !has_directory) mkdir(destination, 0777);
    for (size_t i = 0; has_memory && i < x.n; i++) {
        char here[PATH_BYTES];

        commands_distinct_path(here, destination ? destination : ".", store, n, i);
        if (!destination)
            local_free_name(i < options->n_paths ? options->paths[i] : here, "reset",
                            x.paths[i]);
        else if (has_directory)
            snprintf(x.paths[i], PATH_BYTES, "%.*s-%.*s", PATH_MAX, root, STORE_NAME_MAX,
                     basename(here));
        else if (n > 1 || (!stat(destination, &info) && S_ISDIR(info.st_mode)))
            memcpy(x.paths[i], here, sizeof here);
        else
            snprintf(x.paths[i], PATH_BYTES, "%s", destination);
    }
    program_hold_signals();
    enum err e =
        has_memory ? commands_write(&x, why) : why_set(why, ERR_NOMEM, "out of memory");

    program_resume_signals();
    free(x.replicas);
    free(x.paths);
    return e;
}

/* ERR_NO_SPACE: the application is idle, but the cluster is too full for a claim. */
static enum err commands_claim_idle(struct store *store, int64_t lease_ms,
                                    struct why *why)
{
    struct store_app seen = store->app;
    uint64_t since_ms = lease_now_ms();
    int64_t token = lease_new_token();

    for (;;) {
        bool has_expired = lease_now_ms() >= since_ms + (uint64_t)seen.lease_ms;
        enum err e = has_expired ? store_claim(store, token, lease_ms, why) : ERR_OK;

        if ((e && e != ERR_CONFLICT && e != ERR_NO_SPACE) || store_read(store, why))
            return why->code;
        if (store->app.token == token) return ERR_OK;
        if (store->app.token != seen.token || store->app.beat != seen.beat)
            return why_set(why, ERR_BUSY,
                           "%s is running on %s; nothing was reset; stop its standbys "
                           "and its owner first",
                           store->name, store->app.host);
        if (e == ERR_NO_SPACE) return e;
        poll(NULL, 0, POLL_MS);
    }
}

/* Commits empty files, so that their pages can be deleted in steps. */
static enum err commands_delete_pages(struct lease *lease, struct why *why)
{
    struct upload upload;
    struct commit_sink sink = upload_sink(&upload);
    enum err e = upload_init(&upload, lease, why);

    if (!e) {
        sink.begin(sink.context);
        for (size_t i = 0; i < lease->store->n_files; i++)
            sink.add_file(sink.context, i, &(struct content){0}, 0600);
        e = sink.end(sink.context, why);
    }
    while (!e) e = upload_sweep(&upload, why);
    upload_fini(&upload);
    return e == ERR_NOTHING ? ERR_OK : e;
}

static enum err commands_keep_copy(struct store *store,
                                   const struct pages_options *options, struct why *why)
{
    enum err e = commands_export(store, options, store->n_files, NULL, why);

    if (e != ERR_CORRUPT) return e;
    report("warning: no copy was kept, because the cluster's is corrupt");
    return ERR_OK;
}

static enum err commands_reset(struct store *store, const struct pages_options *options,
                               struct why *why)
{
    enum err e = commands_claim_idle(store, options->lease_ms, why);
    struct store_app seen = store->app;
    struct lease lease;

    if (e == ERR_NO_SPACE) {
        e = commands_keep_copy(store, options, why);
        if (!e) e = reset_unclaimed(store, &seen, why);
    } else if (!e) {
        lease_start(&lease, store);
        e = commands_keep_copy(store, options, why);
        if (!e) e = commands_delete_pages(&lease, why);
        if (!e) e = store_delete_rows(store, &store->app, why);
        lease_stop(&lease, e ? &(struct term_cause){"--reset failed", true} : NULL,
                   false);
        /* The sweep does not reach the pages of an upload that was never committed. */
        if (!e) e = reset_delete_orphans(store, why);
        if (e == ERR_NOTHING) e = ERR_OK;
    }
    if (e) return e;
    store_drop_unused(store);
    report("removed %s from the cluster", store->name);
    return ERR_OK;
}

static enum err commands_explain_missing(const struct store *store, const char *source,
                                         struct why *why)
{
    struct catalog_names apps = {0};

    if (!catalog_list_apps(&store->source, store->name, &apps, why) && apps.n > 0)
        why_set(why, ERR_NOT_FOUND, "%s is a file of the application %s; add --app %s",
                store->name, apps.list[0], apps.list[0]);
    else
        why_set(why, ERR_NOT_FOUND,
                "%s has no application %s; --status without --app lists them", source,
                store->name);
    free(apps.list);
    return ERR_NOT_FOUND;
}

/* Puts the directory last. With --dir, the store has its name even if the application has none. */
static void commands_order_files(struct store *store)
{
    for (size_t i = 0; i < store->n_files; i++) {
        struct store_file file = store->files[i];

        if (!store_is_directory(&file)) continue;
        memmove(&store->files[i], &store->files[i + 1],
                (--store->n_files - i) * sizeof file);
        if (file.id) store->files[store->n_files++] = file;
        return;
    }
}

enum err commands_run(struct store *store, const struct pages_options *options,
                      int *status, struct why *why)
{
    const char *source = store->source.backup ? "the backup" : "the cluster";
    bool has_data = false;

    if (!store->app.exists && options->action == PAGES_RESET &&
        !reset_delete_orphans(store, why)) {
        report("deleted the pages that an interrupted --reset had left");
        return ERR_OK;
    }
    if (!store->app.exists) return commands_explain_missing(store, source, why);
    commands_order_files(store);
    size_t n = options->n_paths && store->app.format == STORE_FILES ? options->n_paths
                                                                    : store->n_files;

    for (size_t i = 0; i < n; i++) {
        if (!store->files[i].id)
            return why_set(why, ERR_NOT_FOUND, "the application %s has no file %s",
                           store->name, store->files[i].name);
        has_data |= store->files[i].version > 0;
    }
    if (options->action == PAGES_RESET) return commands_reset(store, options, why);
    if (options->action == PAGES_MOVE) return move_run(store, options->move_to, why);
    if (options->action == PAGES_STATUS) return status_print(store, options, status, why);
    return has_data ? commands_export(store, options, n, options->export_path, why)
                    : why_set(why, ERR_NOT_FOUND, "%s has no data of %s yet", source,
                              store->name);
}
