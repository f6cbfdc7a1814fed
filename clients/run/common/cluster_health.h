/* SPDX-License-Identifier: MIT */
/*
 * The cluster's health, as this launcher sees it. Reading it writes nothing to the cluster.
 * Any thread.
 */
#ifndef CLIENTS_RUN_COMMON_CLUSTER_HEALTH_H
#define CLIENTS_RUN_COMMON_CLUSTER_HEALTH_H

#include "clients/run/common/batch.h"

/* Unknown: no node responds, or the cluster has no leader. */
enum cluster_answer { CLUSTER_UNKNOWN, CLUSTER_NO, CLUSTER_YES };

enum { CLUSTER_DETAIL_BYTES = 200 };

/* The detail is a phrase for the operator, such as "voter 3 is full". It is set only with
 * CLUSTER_YES, and contains text from the servers. */
struct cluster_finding {
    enum cluster_answer answer;
    char detail[CLUSTER_DETAIL_BYTES];
};

struct cluster_health {
    /* The loss of one more voter would stop writes. A voter that restarts quickly does not count. */
    struct cluster_finding no_spare;
    int spare_voters; /* by the same rule; valid unless no_spare is unknown */
    unsigned voters;  /* 0 if unknown */
    struct cluster_finding split;
    /* A certificate or authority expires within three weeks or has expired: one of a server, and
     * one of this launcher. */
    struct cluster_finding expiring, own_expiring;
    double own_lifetime_left; /* see cert_expiries_lifetime_left() */
    struct cluster_finding wrong_clock;
    struct cluster_finding refused; /* this launcher's credentials */
    int64_t time_unix_ms; /* according to the majority of the voters; 0 if unknown */
    struct cluster_finding full; /* so many voters are full that writes are refused */
};

/* Makes one attempt, which only the source's cancellation cuts short. */
void cluster_health_read(const struct batch_source *source, struct cluster_health *out);

#endif
