/* SPDX-License-Identifier: MIT */
#include "core/server/program.h"

#include <string.h>
#include <unistd.h>

#include "core/base/logger.h"
#include "core/base/zone.h"
#include "core/db/engine/db.h"
#include "core/db/sql/local_time.h"
#include "core/net/tls/tls.h"
#include "core/server/adoption.h"
#include "core/server/options.h"
#include "core/server/restore.h"
#include "core/server/server.h"
#include "core/server/signals.h"
#include "core/server/about.h"

static void program_put(int fd, const void *text, size_t len)
{
    ssize_t n = len > 0 ? write(fd, text, len) : 0;

    (void)n; /* nobody could be told */
}

static void program_log_fatal(const char *text, const char *format)
{
    struct logger *logger;

    if (logger_new(&logger, STDERR_FILENO, LOGGER_INFO)) return;
    if (strcmp(format, "json") == 0) logger_set_format(logger, LOGGER_JSON);
    logger_error(logger, "rqlited", "%s", text);
    logger_free(logger);
}

/* The command line asked for a text or was refused: say so.  Returns the exit status. */
static int program_say_instead(struct options_end *end)
{
    int status = end->status;

    program_put(STDOUT_FILENO, end->out.data, end->out.len);
    program_put(STDERR_FILENO, end->err.data, end->err.len);
    if (end->version) program_put(STDERR_FILENO, about_line(), strlen(about_line()));
    if (*end->log_fatal.text) program_log_fatal(end->log_fatal.text, "text");
    options_end_fini(end);
    return status;
}

/* Before any thread starts. */
static enum err program_sample_zone(struct options *opt, struct zone *zone,
                                    struct why *why)
{
    if (strcmp(opt->time_zone, "UTC") == 0) return ERR_OK;
    enum err e = *opt->time_zone ? zone_sample(zone, opt->time_zone, why)
                                 : zone_sample_host(zone, why);

    if (!e && zone->len > 0) opt->zone = zone;
    return e;
}

/* An adoption that an earlier release has begun is completed first, since it runs no more SQL. */
static bool program_declines(const struct options *opt,
                             const struct program_caller *caller)
{
    return caller->predecessor && !adoption_is_unfinished(opt->data_dir) &&
           datadir_needs_predecessor(opt->data_dir,
                                     opt->keep_sqlite && !caller->successor,
                                     opt->skip_entry != 0);
}

int program_main(int argc, char **argv, const struct program_caller *caller)
{
    const char *const *args = (const char *const *)argv;
    struct options opt;
    struct options_end end;
    struct server server;
    struct zone zone;
    struct why why = {0};
    bool ended;
    enum err e;

    about_set_release(caller->version, caller->commit);
    tls_skip_exit_cleanup();
    if (argc > 1 && strcmp(args[1], "restore") == 0)
        return restore_command(argc - 1, args + 1, caller->predecessor != NULL);
    if (argc == 3 && strcmp(args[1], "revert") == 0 && *args[2] != '-')
        return adoption_revert(args[2]);
    options_end_init(&end);
    if (options_parse(&opt, argc, args, &end)) {
        /* The successor has accepted it. Ignoring a flag could drop a protection. */
        if (caller->successor)
            buf_printf(
                &end.err,
                "This node runs SQLite %s until its cluster has switched. Add flags "
                "that are new in this release after the switch "
                "(docs/guides/upgrades.md).\n",
                db_sqlite_version());
        return program_say_instead(&end);
    }
    if (program_declines(&opt, caller)) return PROGRAM_DECLINED;

    if (opt.skip_entry) {
        e = server_skip_entry(&opt, &why);
        if (e) program_log_fatal(why.text, opt.log_format);
        return e ? 1 : 0;
    }
    if (program_sample_zone(&opt, &zone, &why)) {
        program_log_fatal(why.text, opt.log_format);
        return 1;
    }
    e = server_begin(&server, &opt, args, caller, &why);
    if (!e) e = server_load_certificates(&server, &why);
    if (!e) e = server_plan_backups(&server, &why);
    if (!e) e = server_plan_capture(&server, &why);
    if (!e) e = server_plan_telemetry(&server, &why);
    if (!e) e = server_open_discovery(&server, &why);
    if (!e) e = adoption_run(&server, &opt, &why);
    if (!e && program_declines(&opt, caller)) {
        server.switches = true;
        e = ERR_CANCELLED;
    }
    if (!e) e = server_take_data_dir(&server, &why);
    if (!e) e = server_listen_peers(&server, &why);
    if (!e) e = server_open_auth(&server, &why);
    if (!e) e = server_listen_http(&server, &why); /* up early: /readyz says "not yet" */
    if (!e) e = server_open_node(&server, &why);
    if (!e) e = server_fetch_backup(&server, &why);
    if (!e) e = server_form_cluster(&server, &why);
    if (!e) e = server_start_chores(&server, &why);
    if (!e) e = server_start_telemetry(&server, &why);
    if (!e) e = server_run(&server, &why); /* until SIGTERM */
    if (!e && !server.switches) e = server_leave(&server, &why);
    const bool switches =
        server.switches && !server.failed && server_prepare_switch(&server);

    /* The former is a signal during the start. */
    if (e == ERR_CANCELLED || (server.switches && !server.failed)) e = ERR_OK;
    signals_set_failure(server.signals, e ? why.text : NULL);
    ended = server_close(&server); /* the reverse order; safe on a half-open server */
    if (e)
        program_log_fatal(why.text,
                          opt.log_format); /* the last line is what people look at */
    if (switches) {
        server_pass_port(&server);
        return PROGRAM_SWITCHED;
    }
    if (!ended) _exit(e ? 1 : 0);
    return e ? 1 : 0;
}
