/* SPDX-License-Identifier: MIT */
#include "clients/run/pages/monitor/problem.h"

#include <inttypes.h>
#include <pthread.h>
#include <stdio.h>
#include <string.h>

#include "clients/run/pages/report.h"
#include "core/base/clock.h"

/* A test compares this with clients/run/README.md. Released names never change. */
const struct problem_type problem_types[PROBLEMS] = {
    [PROBLEM_OWNER_DISK_FULL] =
        {"owner_disk_full", PROBLEM_FAILURE, SCOPE_HOST,
         "free disk space on that host, or move the application with --move-to"},
    [PROBLEM_NOT_REPLICATING] = {"not_replicating", PROBLEM_FAILURE, SCOPE_OWNER,
                                 "remove the cause before any restart or takeover, which "
                                 "could lose the newest files",
                                 .expiry_s = 10},
    [PROBLEM_CLUSTER_FULL] = {"cluster_full", PROBLEM_FAILURE, SCOPE_SHARED,
                              "give the nodes more disk space or memory"},
    [PROBLEM_NO_SPARE_VOTER] =
        {"no_spare_voter", PROBLEM_WARNING, SCOPE_SHARED,
         "stop no node until three voters work and have free space", .is_reminder = true},
    [PROBLEM_CLUSTER_SPLIT] =
        {"cluster_split", PROBLEM_WARNING, SCOPE_SHARED,
         "back up both sides first, since each may have writes that the other lacks; "
         "then follow docs/guides/runbooks/corruption.md#split-cluster"},
    [PROBLEM_CERTIFICATE_EXPIRING] = {"certificate_expiring", PROBLEM_WARNING,
                                      SCOPE_SHARED, "replace its file on that node",
                                      .is_reminder = true},
    [PROBLEM_LAUNCHER_CERTIFICATE_EXPIRING] = {"launcher_certificate_expiring",
                                               PROBLEM_WARNING, SCOPE_HOST,
                                               "replace that file on that host",
                                               .is_reminder = true},
    [PROBLEM_CLOCK_SKEW] = {"clock_skew", PROBLEM_WARNING, SCOPE_SHARED,
                            "synchronize that host's clock", .is_reminder = true},
    [PROBLEM_CREDENTIALS_REFUSED] =
        {"credentials_refused", PROBLEM_WARNING, SCOPE_HOST,
         "put a password that the nodes accept into the file of --user-file"},
    [PROBLEM_STANDBY_DISK_FULL] = {"standby_disk_full", PROBLEM_WARNING, SCOPE_HOST,
                                   "free disk space on that host"},
    [PROBLEM_NEAR_SIZE_LIMIT] =
        {"near_size_limit", PROBLEM_WARNING, SCOPE_OWNER,
         "shrink the directory or raise the limit, before commits fail"},
    [PROBLEM_FREQUENT_TAKEOVERS] =
        {"frequent_takeovers", PROBLEM_WARNING, SCOPE_SHARED,
         "read the reasons in the history, and the program's log on those hosts",
         .is_reminder = true},
    [PROBLEM_FILES_SET_ASIDE] = {"files_set_aside", PROBLEM_WARNING, SCOPE_HOST,
                                 "recover what you need from them, and then delete them",
                                 .is_reminder = true},
    [PROBLEM_UNREPLICATED_DATABASE] = {"unreplicated_database", PROBLEM_FAILURE,
                                       SCOPE_OWNER,
                                       "correct --dir or --db, or name that file in "
                                       "--exclude if a takeover may lose it"},
    [PROBLEM_DATABASE_OUTSIDE_DIRECTORY] =
        {"database_outside_directory", PROBLEM_WARNING, SCOPE_OWNER,
         "add it with --db, or name it in --exclude if a takeover may lose it"},
    [PROBLEM_WRITTEN_ON_STANDBY] = {"written_on_standby", PROBLEM_WARNING, SCOPE_STANDBY,
                                    "repeat the command on the owner with --exec, check "
                                    "its result, and then delete the standby's file",
                                    .delay_s = 2},
};

struct problem_record {
    struct problem_state state;
    bool holds, is_muted, is_logged;
    uint64_t began_ms, raised_ms;
};

static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;
static struct problem_record records[PROBLEMS];
static bool mutes_all, logs_reminders;

void problem_raise(enum problem problem, const char *format, ...)
{
    const struct problem_type *type = &problem_types[problem];
    struct problem_record *r = &records[problem];
    char detail[PROBLEM_DETAIL_MAX];
    va_list arguments;

    va_start(arguments, format);
    vsnprintf(detail, sizeof detail, format, arguments);
    va_end(arguments);
    pthread_mutex_lock(&mutex);
    r->raised_ms = clock_real_ms();
    if (!r->holds) r->began_ms = r->raised_ms;
    r->holds = true;
    memcpy(r->state.detail, detail, strlen(detail) + 1);
    const bool starts =
        !r->state.is_active && r->raised_ms - r->began_ms >= type->delay_s * 1000ULL;

    if (starts) {
        r->state.is_active = true;
        r->state.n_starts++;
    }
    const bool logs = r->state.is_active && !r->is_logged && !r->is_muted && !mutes_all &&
                      (logs_reminders || !type->is_reminder);

    r->is_logged |= logs;
    pthread_mutex_unlock(&mutex);
    if (logs) report("%s: %s [%s: %s]", type->level, detail, type->name, type->advice);
}

void problem_backdate(enum problem problem, int64_t age_s)
{
    struct problem_record *r = &records[problem];

    pthread_mutex_lock(&mutex);
    if (r->state.is_active && !r->state.is_backdated && age_s >= 0) {
        r->began_ms = clock_real_ms() - (uint64_t)age_s * 1000;
        r->state.is_backdated = true;
    }
    pthread_mutex_unlock(&mutex);
}

/* Ends it unless it was raised within `quiet_ms`. */
static void problem_end(enum problem problem, uint64_t quiet_ms)
{
    struct problem_record *r = &records[problem];

    pthread_mutex_lock(&mutex);
    const uint64_t now_ms = clock_real_ms(), age_s = (now_ms - r->began_ms) / 1000;
    const bool ends = now_ms - r->raised_ms >= quiet_ms, logs = ends && r->is_logged;

    if (ends)
        r->holds = r->is_logged = r->state.is_active = r->state.is_backdated = false;
    pthread_mutex_unlock(&mutex);
    if (logs)
        report("%s has ended after %" PRIu64 " s", problem_types[problem].name, age_s);
}

void problem_clear(enum problem problem)
{
    problem_end(problem, 0);
}

void problem_clear_scope(enum problem_scope scope)
{
    for (enum problem p = 0; p < PROBLEMS; p++)
        if (problem_types[p].scope == scope) problem_clear(p);
}

void problem_expire(void)
{
    for (enum problem p = 0; p < PROBLEMS; p++)
        if (problem_types[p].expiry_s)
            problem_end(p, problem_types[p].expiry_s * 1000ULL);
}

void problem_mute(enum problem problem, bool is_muted)
{
    pthread_mutex_lock(&mutex);
    records[problem].is_muted = is_muted;
    pthread_mutex_unlock(&mutex);
}

void problem_mute_all(void)
{
    pthread_mutex_lock(&mutex);
    mutes_all = true;
    pthread_mutex_unlock(&mutex);
}

void problem_log_reminders(void)
{
    pthread_mutex_lock(&mutex);
    logs_reminders = true;
    pthread_mutex_unlock(&mutex);
}

struct problem_state problem_read(enum problem problem)
{
    pthread_mutex_lock(&mutex);
    struct problem_state state = records[problem].state;

    state.age_ms = clock_real_ms() - records[problem].began_ms;
    pthread_mutex_unlock(&mutex);
    return state;
}

bool problem_is_active(enum problem problem)
{
    return problem_read(problem).is_active;
}
