/* SPDX-License-Identifier: MIT */
/*
 * Checks of the cluster, which only read. Each raises or clears its problems (problem.h), and
 * leaves them as they are if the cluster does not respond. Any thread.
 */
#ifndef CLIENTS_RUN_PAGES_MONITOR_CLUSTER_CHECKS_H
#define CLIENTS_RUN_PAGES_MONITOR_CLUSTER_CHECKS_H

#include "clients/run/pages/cluster/succession.h"

/* Returns the voters' time in Unix seconds, or 0 if it is unknown. */
int64_t cluster_check_health(const struct batch_source *source);
/* `now` is that time. */
void cluster_check_history(const struct succession_history *history, int64_t now);

/* As of the last check that learned it; 0 before that. Any thread. */
unsigned cluster_known_voters(void);

/* Of this launcher's certificates at the last check; see cert_expiries_lifetime_left(). Any thread. */
double cluster_own_lifetime_left(void);

#endif
