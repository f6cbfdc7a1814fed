/* SPDX-License-Identifier: MIT */
#include "core/server/restore.h"

#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "core/backup/store/config.h"
#include "core/base/io.h"
#include "core/base/logger.h"
#include "core/backup/incremental/kinds.h"
#include "core/backup/incremental/replay.h"
#include "core/backup/jobs/restorer.h"
#include "core/server/extensions.h"
#include "core/server/flags.h"
#include "core/server/program.h"
#include "core/node/startup/options.h"
#include "core/node/startup/settings.h"

#define RESTORE_WORK RESTORE_FILE REPLAY_WORK_SUFFIX

struct restore {
    const char *from, *until, *history, *extensions_path;
    bool list;

    bool has_predecessor, is_earlier;
    const char *dir;
    struct archive_config config;
    struct store *store; /* owned */
    struct buf said;
};

#define FLAG(name, type, field, help)                                                    \
    {name, type, offsetof(struct restore, field), "", FLAG_WORKS, help}
static const struct flag rows[] = {
    FLAG("from", FLAG_STRING, from,
         "The file of -auto-backup or -auto-restore that names the backup"),
    FLAG("until", FLAG_STRING, until,
         "A time, such as 2026-12-17T14:32:00Z, or a Raft index. If not set, as the file "
         "says, else the newest"),
    FLAG("history", FLAG_STRING, history, "Backup chain to use, if several match"),
    FLAG("extensions-path", FLAG_STRING, extensions_path,
         "The SQLite extensions that the cluster had"),
    FLAG("list", FLAG_BOOL, list, "List the restorable time ranges"),
};
static const struct flag_table table = {rows, sizeof rows / sizeof *rows};

static const char usage[] = "Usage: rqlited restore -from FILE [-until TIME] DIR\n"
                            "       rqlited restore -from FILE -list\n"
                            "Makes a new data directory from an incremental backup.\n";

static atomic_bool stop;
static atomic_int stop_signal;

static void restore_on_signal(int number)
{
    atomic_store(&stop_signal, number);
    atomic_store(&stop, true);
}

/* The first signal stops the restore, which removes its partial, decrypted database. A second
 * one ends the process. Signals that are ignored, as under nohup, stay so. */
static void restore_catch_signals(void)
{
    static const int numbers[] = {SIGINT, SIGTERM, SIGHUP};
    const struct sigaction action = {.sa_handler = restore_on_signal,
                                     .sa_flags = SA_RESETHAND | SA_RESTART};
    struct sigaction before;

    for (size_t i = 0; i < sizeof numbers / sizeof *numbers; i++)
        if (sigaction(numbers[i], NULL, &before) == 0 && before.sa_handler != SIG_IGN)
            sigaction(numbers[i], &action, NULL);
    signal(SIGXFSZ, SIG_IGN);
}

static enum err restore_open_store(struct restore *r, struct why *why)
{
    struct archive_config *c = &r->config;
    enum err e = archive_config_read(c, r->from, ARCHIVE_RESTORE, why);

    if (!e && c->mode != ARCHIVE_INCREMENTAL)
        return why_set(
            why, ERR_INVALID,
            "%s does not say \"mode\": \"incremental\". A full backup is a SQLite "
            "file in gzip: give it to -auto-restore, or unpack it with gunzip for "
            "/db/load%s",
            r->from, c->store.keys ? ", after decrypting it with age -d" : "");
    return e ? e : store_open(&r->store, &c->store, &stop, why);
}

static enum err restore_list(struct restore *r, struct why *why)
{
    struct catalog catalog = {0};
    enum err e = catalog_list(&catalog, r->store, r->config.name, why);

    if (!e && catalog.n == 0)
        e = why_set(why, ERR_NOT_FOUND, "there is no incremental backup");
    catalog_describe(&catalog, &r->said);
    catalog_fini(&catalog);
    return e;
}

/* But for what an attempt leaves, and what a new file system has. */
static void restore_note_file(const char *name, void *used)
{
    if (strcmp(name, "lost+found") != 0 && strcmp(name, "extensions") != 0 &&
        strcmp(name, RESTORE_WORK) != 0)
        *(bool *)used = true;
}

enum err restore_check_finished(const char *dir, bool has_source, struct logger *logger,
                                struct why *why)
{
    struct io *io = io_real();
    char work[4096];
    bool used = false;

    snprintf(work, sizeof work, "%.4000s/" RESTORE_WORK, dir);
    if (access(work, F_OK) != 0) return ERR_OK;
    if (!has_source && io->ops->list(io, dir, restore_note_file, &used, why))
        return why->code;
    if (!has_source && !used)
        return why_set(why, ERR_INVALID,
                       "a restore into this directory has not finished, so the database "
                       "would be empty; "
                       "nothing was changed; repeat `rqlited restore`, or remove %.200s "
                       "to start empty",
                       work);
    logger_warn(logger, "rqlited",
                "%s is left from an interrupted restore, and may hold unencrypted data: "
                "remove it",
                work);
    return ERR_OK;
}

static enum err restore_take_directory(const char *dir, struct why *why)
{
    struct io *io = io_real();
    bool used = false;
    enum err e = io->ops->mkdir(io, dir, why);

    if (!e) e = io_sync_parent(io, dir, why);
    if (!e) e = io->ops->list(io, dir, restore_note_file, &used, why);
    if (e || !used) return e;
    return why_set(why, ERR_EXISTS, "%s is not empty: restore into a new directory", dir);
}

static enum err restore_into_directory(struct restore *r, struct logger *logger,
                                       struct why *why)
{
    const struct archive_config *c = &r->config;
    char path[4096], text[REPLAY_TEXT_MAX];
    struct catalog listed = {0};
    struct replay_options o = {.from = {r->store, c->name, 0},
                               .listed = &listed,
                               .until_is_kept = !*r->until,
                               .path = path,
                               .has_predecessor = r->has_predecessor,
                               .sync = true,
                               .stop = &stop,
                               .logger = logger};
    struct node_options node = {.io = io_real()};
    struct extensions extensions = {0};
    struct net_settings settings = {0};
    struct replay_result result = {0};
    enum err e = link_parse_until(&o.until, *r->until ? r->until : c->until,
                                  *r->history ? r->history : c->history, why);

    if (!e && snprintf(path, sizeof path, "%s/" RESTORE_FILE, r->dir) > 4000)
        e = why_set(why, ERR_INVALID, "the name of the directory is too long");
    if (!e && o.until.kind == UNTIL_NEWEST && !o.until.history)
        e = kinds_check(r->store, c, &listed, logger, why);
    if (!e) e = restore_take_directory(r->dir, why);
    if (!e) e = extensions_open(&extensions, r->dir, r->extensions_path, why);
    o.extensions = node.extensions = (const char *const *)extensions.paths;
    o.n_extensions = node.n_extensions = extensions.n;
    if (!e) e = settings_read(&settings, &node, why);
    o.extensions_id = settings.extensions;
    if (!e) e = replay_restore(&result, &o, why);
    catalog_fini(&listed);
    extensions_close(&extensions);
    r->is_earlier = result.is_earlier;
    if (e) return e;
    replay_describe(text, &result);
    buf_printf(
        &r->said,
        "Restored %s.\n%s is that database. A node that is started alone on %s begins a "
        "new cluster with it, which others can then join.\n",
        text, path, r->dir);
    return ERR_OK;
}

static int restore_run(struct restore *r)
{
    char where[STORE_WHERE_MAX];
    struct logger *logger = NULL;
    struct why why = {.text = "out of memory"};
    enum err e = logger_new(&logger, STDERR_FILENO, LOGGER_INFO);

    if (!e) e = restore_open_store(r, &why);
    if (!e) archive_config_warn(&r->config, r->from, logger);
    r->config.store.on_retry = restorer_log_retry;
    r->config.store.retry_arg = logger;
    restore_catch_signals(); /* process 1 of a container ignores them otherwise */
    if (!e) e = r->list ? restore_list(r, &why) : restore_into_directory(r, logger, &why);
    logger_free(logger);
    if (r->is_earlier) e = ERR_OK;
    if (e && r->store) {
        store_where(r->store, r->config.name, where);
        fprintf(stderr, "rqlited restore: %s: %s\n", where, why.text);
    } else if (e) {
        fprintf(stderr, "rqlited restore: %s\n", why.text);
    }
    store_close(r->store);
    archive_config_fini(&r->config);
    if (e && atomic_load(&stop))
        raise(atomic_load(&stop_signal)); /* so that a calling script stops too */
    return r->is_earlier ? PROGRAM_DECLINED : e != ERR_OK;
}

/* As the flags of a node: 0 for help that was asked for, 2 for a mistake. */
int restore_command(int argc, const char *const *argv, bool has_predecessor)
{
    const char **rest = calloc((size_t)argc, sizeof *rest);
    bool given[sizeof rows / sizeof *rows] = {0};
    struct restore r = {.has_predecessor = has_predecessor};
    enum flags_end end;
    size_t n_rest = 0;
    int status;

    if (rest == NULL) return 1;
    buf_init(&r.said, 0);
    flags_preset(table, &r);
    end = flags_parse(table, &r, given, argc, argv, rest, &n_rest, &r.said);
    r.dir = rest[0];
    for (size_t i = 0; end == FLAGS_OK && i < sizeof rows / sizeof *rows; i++) {
        const char *const *text = (const void *)((const char *)&r + rows[i].offset);

        if (given[i] && (text == &r.until || text == &r.history) && !**text)
            buf_printf(&r.said, "-%s is empty: leave it out to restore the newest\n",
                       rows[i].name);
    }
    if (end == FLAGS_OK && r.said.len == 0 && *r.from && n_rest == !r.list &&
        !(r.list && (*r.until || *r.history))) {
        status = restore_run(&r);
    } else {
        buf_printf(&r.said, "%s%s", r.said.len ? "\n" : "", usage);
        flags_usage(table, &r.said);
        status = end == FLAGS_HELP ? 0 : 2;
    }
    if (r.said.len > 0) fwrite(r.said.data, 1, r.said.len, status ? stderr : stdout);
    buf_fini(&r.said);
    free(rest);
    return status;
}
