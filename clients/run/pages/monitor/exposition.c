/* SPDX-License-Identifier: MIT */
#include "clients/run/pages/monitor/exposition.h"

#include <string.h>

#include "clients/run/pages/cluster/lease.h"
#include "clients/run/pages/monitor/cluster_checks.h"
#include "clients/run/pages/monitor/monitor.h"
#include "clients/run/pages/monitor/problem.h"

static void exposition_describe(struct evbuffer *out, const char *name, const char *help)
{
    evbuffer_add_printf(out, "# HELP %s %s\n# TYPE %s %s\n", name, help, name,
                        strstr(name, "_total") ? "counter" : "gauge");
}

/* Leaves the list of labels open. */
static void exposition_begin_sample(struct evbuffer *out, const char *name,
                                    const char *application)
{
    evbuffer_add_printf(out, "%s{application=\"", name);
    for (const char *at = application; *at; at++)
        evbuffer_add_printf(out, strchr("\\\"\n", *at) ? "\\%c" : "%c",
                            *at == '\n' ? 'n' : *at);
    evbuffer_add(out, "\"", 1);
}

static void exposition_add_problems(struct evbuffer *out, const char *application)
{
    const char *name = "rqlite_run_problem";

    exposition_describe(out, name, "1 while this launcher has or sees the problem.");
    for (enum problem p = 0; p < PROBLEMS; p++) {
        exposition_begin_sample(out, name, application);
        evbuffer_add_printf(out, ",problem=\"%s\",level=\"%s\"} %d\n",
                            problem_types[p].name, problem_types[p].level,
                            problem_is_active(p));
    }
}

void exposition_write(struct evbuffer *out, uint64_t lease_ms, bool has_directory)
{
    const struct monitor_state state = monitor_read();
    const uint64_t lag_ms =
        state.current_at_ms ? lease_now_ms() - state.current_at_ms : 0;
    const unsigned voters = cluster_known_voters();
    const bool is_owner = monitor_is_owner(&state);
    const struct {
        const char *name, *help;
        double value;
        bool is_omitted;
    } metrics[] = {
        {"rqlite_run_owner", "1 if this launcher runs the program.", .value = is_owner},
        {"rqlite_run_healthy", "1 if it does, and the last health check passed.",
         .value = is_owner && state.is_healthy},
        {"rqlite_run_standby",
         "1 if it is a standby that had everything within the last lease.",
         .value = state.current_at_ms && lag_ms <= lease_ms &&
                  !problem_is_active(PROBLEM_STANDBY_DISK_FULL)},
        {"rqlite_run_standby_lag_seconds", "Time since this standby last had everything.",
         .value = (double)lag_ms / 1000},
        {"rqlite_run_commits_total",
         "Commits and barriers that changed the cluster's copy.",
         .value = (double)state.counters[MONITOR_COMMITS]},
        {"rqlite_run_refused_writes_total", "Changes that could not be replicated.",
         .value = (double)state.counters[MONITOR_REFUSALS]},
        {"rqlite_run_program_starts_total", "Times that this launcher became the owner.",
         .value = (double)state.counters[MONITOR_TERMS]},
        {"rqlite_run_audit_differences_total",
         "Changes in the directory that only the audit noticed.",
         (double)state.counters[MONITOR_AUDIT_DIFFERENCES], !has_directory},
        {"rqlite_run_directory_bytes",
         "Size of the replicated files other than databases.", (double)state.file_bytes,
         !state.max_bytes},
        {"rqlite_run_directory_max_bytes", "The limit on that size.",
         (double)state.max_bytes, !state.max_bytes},
        {"rqlite_run_cluster_voters", "Voters of the cluster.", voters, !voters},
        {"rqlite_run_certificate_lifetime_left_ratio",
         "Share of its lifetime that an expiring certificate of this launcher has left.",
         cluster_own_lifetime_left(),
         !problem_is_active(PROBLEM_LAUNCHER_CERTIFICATE_EXPIRING)},
        {"rqlite_run_owner_changes_total",
         "Changes of the application's owner, on all hosts.", (double)state.n_owners - 1,
         !state.n_owners},
        {"rqlite_run_owner_change_timestamp_seconds", "Time of the latest one.",
         (double)state.owner_at, !state.owner_at}};

    for (size_t i = 0; i < sizeof metrics / sizeof *metrics; i++) {
        if (metrics[i].is_omitted) continue;
        exposition_describe(out, metrics[i].name, metrics[i].help);
        exposition_begin_sample(out, metrics[i].name, state.application);
        evbuffer_add_printf(out, "} %.15g\n", metrics[i].value);
    }
    exposition_add_problems(out, state.application);
}
