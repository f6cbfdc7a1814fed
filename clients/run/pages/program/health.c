/* SPDX-License-Identifier: MIT */
#include "clients/run/pages/program/health.h"

#include <fcntl.h>
#include <stdlib.h>
#include <sys/wait.h>
#include <unistd.h>

#include "clients/run/common/child.h"
#include "clients/run/pages/cluster/lease.h"
#include "clients/run/pages/monitor/host_checks.h"
#include "clients/run/pages/monitor/monitor.h"
#include "clients/run/pages/report.h"
#include "clients/run/pages/cluster/roster.h"

/* A program may need much longer to start than to respond. */
enum { PAUSE_MS = 1000, START_FACTOR = 10, ROSTER_MS = 500 };

void health_start(struct health *health, const struct pages_options *options,
                  const char *application)
{
    *health = (struct health){
        options, application,
        .fails_at_ms = lease_now_ms() + START_FACTOR * options->health_timeout_ms,
        .explain_at_ms = lease_now_ms() + options->health_timeout_ms};
}

static void health_note(struct health *health, bool has_passed)
{
    if (health->is_passing != has_passed && health->has_passed)
        report(has_passed ? "the health check passes again"
                          : "warning: the health check has failed");
    if (health->is_explaining && !has_passed)
        report("warning: the health check has not passed yet, so /owner reports 503: %s",
               health->options->health);
    health->is_passing = has_passed;
    health->has_passed |= has_passed;
    if (has_passed)
        health->fails_at_ms = lease_now_ms() + health->options->health_timeout_ms;
    monitor_health(has_passed);
}

static bool health_has_successor(const struct health *health)
{
    uint64_t deadline_ms = lease_now_ms() + ROSTER_MS;
    struct batch_source source = {.is_cancelled = lease_is_past, .context = &deadline_ms};
    struct roster roster = {0};
    struct why why;
    bool found = false;

    if (!roster_read(&source, health->application, &roster, &why))
        for (size_t i = 0; i < roster.n; i++)
            found |= roster.list[i].is_ready && !roster.list[i].has_failed;
    free(roster.list);
    return found;
}

void health_on_exit(struct health *health, pid_t child, int status)
{
    if (child != health->check) return;
    kill(-child, SIGKILL);
    health->check = 0;
    health->next_ms = lease_now_ms() + PAUSE_MS;
    /* The command only reads, so it cannot notice a full disk. Unless a standby has space, the
     * program is more useful running: it can still serve reads and deletions. */
    health_note(health,
                status == 0 && !(host_disk_is_full() && health_has_successor(health)));
}

static void health_run_check(struct health *health, const sigset_t *command_mask)
{
    char shell[] = "/bin/sh", flag[] = "-c";

    health->is_explaining =
        !health->has_passed && lease_now_ms() >= health->explain_at_ms;
    if (health->is_explaining) health->explain_at_ms = UINT64_MAX;
    pid_t child = child_fork();

    if (child == 0) {
        int null = open("/dev/null", O_RDWR);

        setpgid(0, 0);
        dup2(null, STDIN_FILENO);
        dup2(null, STDOUT_FILENO);
        /* A program that is still starting would fill the log. */
        if (!health->is_passing && !health->is_explaining) dup2(null, STDERR_FILENO);
        closefrom(STDERR_FILENO + 1);
        child_exec((char *[]){shell, flag, health->options->health, NULL}, command_mask);
    }
    if (child > 0) setpgid(health->check = child, 0);
    health->next_ms = lease_now_ms() + PAUSE_MS;
    health->check_until_ms = lease_now_ms() + health->options->health_timeout_ms;
}

bool health_step(struct health *health, const sigset_t *command_mask)
{
    uint64_t now_ms = lease_now_ms();

    if (!health->options->health) return false;
    if (health->check && now_ms >= health->check_until_ms) kill(-health->check, SIGKILL);
    /* Only a check that has failed counts, so a pause of the launcher stops nothing. */
    if (health->check || now_ms < health->next_ms) return false;
    if (!health->is_passing && now_ms >= health->fails_at_ms) {
        if (health->has_passed || health_has_successor(health)) return true;
        if (!health->has_warned)
            report("warning: the program has never passed its health check; it keeps "
                   "running, "
                   "because no standby is ready on which it has not failed");
        health->has_warned = true;
    }
    health_run_check(health, command_mask);
    return false;
}

void health_stop(struct health *health)
{
    if (!health->check) return;
    kill(-health->check, SIGKILL);
    waitpid(health->check, NULL, 0);
    health->check = 0;
}
