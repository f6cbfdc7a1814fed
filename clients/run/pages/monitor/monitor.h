/* SPDX-License-Identifier: MIT */
/* What this launcher is doing, for its service manager and for --http. Any thread. */
#ifndef CLIENTS_RUN_PAGES_MONITOR_H
#define CLIENTS_RUN_PAGES_MONITOR_H

#include "clients/run/pages/cluster/store.h"

enum monitor_counter {
    MONITOR_COMMITS,
    MONITOR_REFUSALS,
    MONITOR_TERMS,
    MONITOR_AUDIT_DIFFERENCES,
    MONITOR_COUNTERS
};

struct monitor_state {
    char application[STORE_NAME_MAX];
    char owner[STORE_NAME_MAX]; /* as a standby last saw it; empty if there is none */
    bool is_running;            /* the program, under a lease */
    bool is_healthy;            /* always, without --health */
    uint64_t lease_until_ms;
    uint64_t current_at_ms; /* when a standby last had everything; 0 if it never did */
    uint64_t counters[MONITOR_COUNTERS];
};

struct monitor_state monitor_read(void);
void monitor_name(const char *application);
void monitor_count(enum monitor_counter counter);

/* With is_ready, either role also reports to systemd that the service is ready. */
void monitor_standby(const struct store_app *app, bool is_current, bool is_ready);
void monitor_waiting(void); /* for the cluster */
void monitor_lacks_command(void);
void monitor_program_started(bool is_healthy, bool is_ready);
void monitor_program_ended(void);
void monitor_health(bool is_healthy);
void monitor_lease(uint64_t until_ms);

/* Serves /owner, /live and /metrics from a thread, until the process exits. */
MUST_USE enum err monitor_serve(const char *address, int64_t lease_ms, bool has_directory,
                                struct why *why);

#endif
