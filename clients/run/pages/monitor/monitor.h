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
    bool is_service;            /* it has --http, --health or NOTIFY_SOCKET */
    bool has_waited;            /* before it could start the program */
    uint64_t started_ms;
    uint64_t lease_until_ms;
    uint64_t current_at_ms; /* when a standby last had everything; 0 if it never did */
    uint64_t file_bytes, max_bytes; /* of the owner's directory; otherwise 0 */
    int64_t n_owners, owner_at;     /* of the application's history; 0 if unknown */
    uint64_t counters[MONITOR_COUNTERS];
};

void monitor_init(bool is_monitored); /* by --http or --health */
/* Could this be a short command? cron mails whatever such a command logs. */
bool monitor_is_one_shot(void);
struct monitor_state monitor_read(void);
bool monitor_is_owner(const struct monitor_state *launcher); /* and its lease is valid */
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
void monitor_directory(uint64_t file_bytes, uint64_t max_bytes);
void monitor_history(int64_t n_owners, int64_t owner_at);

/* Serves /owner, /live and /metrics from a thread, until the process exits. */
MUST_USE enum err monitor_serve(const char *address, int64_t lease_ms, bool has_directory,
                                struct why *why);

#endif
