/* SPDX-License-Identifier: MIT */
#include "clients/run/pages/monitor/cluster_checks.h"

#include <stdatomic.h>

#include "clients/run/common/cluster_health.h"
#include "clients/run/pages/monitor/problem.h"

enum { FREQUENT_TAKEOVERS = 3, FREQUENT_WITHIN_S = 600 };

static atomic_uint known_voters;
static _Atomic double own_lifetime_left = 1;

static void cluster_note(enum problem problem, const char *meaning,
                         const struct cluster_finding *finding)
{
    if (finding->answer == CLUSTER_YES)
        problem_raise(problem, "%s%s", meaning, finding->detail);
    if (finding->answer == CLUSTER_NO) problem_clear(problem);
}

unsigned cluster_known_voters(void)
{
    return atomic_load(&known_voters);
}

double cluster_own_lifetime_left(void)
{
    return atomic_load(&own_lifetime_left);
}

int64_t cluster_check_health(const struct batch_source *source)
{
    struct cluster_health health;

    cluster_health_read(source, &health);
    if (health.voters) atomic_store(&known_voters, health.voters);
    atomic_store(&own_lifetime_left, health.own_lifetime_left);
    cluster_note(PROBLEM_CLUSTER_FULL, "the cluster refuses writes: ", &health.full);
    /* A single node is a choice, and each start of a program should not repeat that. */
    problem_mute(PROBLEM_NO_SPARE_VOTER, health.voters == 1);
    cluster_note(PROBLEM_NO_SPARE_VOTER,
                 "the cluster cannot lose a node: ", &health.no_spare);
    cluster_note(PROBLEM_CLUSTER_SPLIT, "the cluster is split: ", &health.split);
    cluster_note(PROBLEM_CERTIFICATE_EXPIRING, "", &health.expiring);
    cluster_note(PROBLEM_LAUNCHER_CERTIFICATE_EXPIRING, "", &health.own_expiring);
    cluster_note(PROBLEM_CLOCK_SKEW, "", &health.wrong_clock);
    cluster_note(PROBLEM_CREDENTIALS_REFUSED,
                 "the cluster refuses this launcher: ", &health.refused);
    return health.time_unix_ms / 1000;
}

void cluster_check_history(const struct succession_history *history, int64_t now)
{
    const char *reason = NULL;
    int64_t first_age_s = 0;
    unsigned n = 0;

    for (size_t i = 0; i < history->n; i++) {
        const struct succession_owner *owner = &history->list[i];
        const int64_t age_s = now ? now - owner->at : owner->age_s;

        if (owner->cause.is_planned || age_s > FREQUENT_WITHIN_S) continue;
        if (n++ == 0) first_age_s = age_s;
        reason = owner->cause.reason;
    }
    if (n < FREQUENT_TAKEOVERS) {
        problem_clear(PROBLEM_FREQUENT_TAKEOVERS);
        return;
    }
    problem_raise(PROBLEM_FREQUENT_TAKEOVERS,
                  "%s%u unplanned changes of owner within %d minutes; the latest: %s",
                  n == SUCCESSION_KEPT ? "at least " : "", n, FREQUENT_WITHIN_S / 60,
                  reason);
    problem_backdate(PROBLEM_FREQUENT_TAKEOVERS, first_age_s);
}
