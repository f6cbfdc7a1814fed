/* SPDX-License-Identifier: MIT */
/*
 * The table of problems, and which of them this process has now [pages#problems].
 *
 * The log, --status, the metric and the console all take names, levels and advice from here.
 * A check reports its condition as often as it likes. Only the start and the end are logged.
 *
 * Any thread.
 */
#ifndef CLIENTS_RUN_PAGES_MONITOR_PROBLEM_H
#define CLIENTS_RUN_PAGES_MONITOR_PROBLEM_H

#include <stdint.h>

#include "core/base/err.h"

enum problem {
    PROBLEM_OWNER_DISK_FULL,
    PROBLEM_NOT_REPLICATING,
    PROBLEM_CLUSTER_FULL,
    PROBLEM_NO_SPARE_VOTER,
    PROBLEM_CLUSTER_SPLIT,
    PROBLEM_CERTIFICATE_EXPIRING,
    PROBLEM_LAUNCHER_CERTIFICATE_EXPIRING,
    PROBLEM_CLOCK_SKEW,
    PROBLEM_CREDENTIALS_REFUSED,
    PROBLEM_STANDBY_DISK_FULL,
    PROBLEM_NEAR_SIZE_LIMIT,
    PROBLEM_FREQUENT_TAKEOVERS,
    PROBLEM_FILES_SET_ASIDE,
    PROBLEM_UNREPLICATED_DATABASE,
    PROBLEM_DATABASE_OUTSIDE_DIRECTORY,
    PROBLEM_WRITTEN_ON_STANDBY,
    PROBLEMS
};

enum problem_scope {
    SCOPE_OWNER,   /* it ends when the launcher stands by */
    SCOPE_STANDBY, /* it ends when the launcher starts the program */
    SCOPE_HOST,
    SCOPE_SHARED /* every launcher sees the same */
};

#define PROBLEM_FAILURE "failure"
#define PROBLEM_WARNING "warning"

struct problem_type {
    const char *name, *level;
    enum problem_scope scope;
    const char *advice;
    unsigned delay_s;  /* the condition must hold this long before it is a problem */
    unsigned expiry_s; /* unless 0, it ends this long after it was last raised */
    bool is_reminder;  /* it does not affect this run, and is raised repeatedly */
};

extern const struct problem_type problem_types[PROBLEMS];

enum { PROBLEM_DETAIL_MAX = 768 };

struct problem_state {
    bool is_active;
    bool is_backdated;
    uint64_t age_ms; /* since the condition began */
    uint64_t n_starts;
    char detail[PROBLEM_DETAIL_MAX];
};

/* The condition holds. A later call replaces the detail. */
void problem_raise(enum problem problem, const char *format, ...) PRINTF_LIKE(2, 3);
/* The condition of an active problem is known to have begun this long ago. */
void problem_backdate(enum problem problem, int64_t age_s);
void problem_clear(enum problem problem);
void problem_clear_scope(enum problem_scope scope);
/* Ends those whose `expiry_s` has passed. */
void problem_expire(void);
/* While it is muted, its start is not logged. Its end is logged only if its start was. */
void problem_mute(enum problem problem, bool is_muted);
void problem_mute_all(void); /* for good */
/* Reminders are muted until this call. */
void problem_log_reminders(void);

bool problem_is_active(enum problem problem);
struct problem_state problem_read(enum problem problem);

#endif
