/* SPDX-License-Identifier: MIT */
/*
 * Audit: logs slow requests, schema changes, large writes, loads and changes of users, and
 * counts requests for the samples [monitoring#logs].
 *
 * The node that receives a request from a client reports it here once, when it has ended.
 * Each kind of line has its own rate limit, so that slow queries cannot hide a DROP TABLE.
 *
 * Thread: any.
 */
#ifndef CORE_CLUSTER_CONNECTION_AUDIT_H
#define CORE_CLUSTER_CONNECTION_AUDIT_H

#include "core/base/histogram.h"
#include "core/cluster/connection/connection.h"

enum audit_kind {
    AUDIT_SLOW,
    AUDIT_SCHEMA,
    AUDIT_LARGE,
    AUDIT_COMMIT, /* of a transaction that one of the previous two has named */
    AUDIT_LOAD,
    AUDIT_USERS,
    AUDIT_KINDS
};

enum { AUDIT_CLIENT_MAX = 64, AUDIT_TRANSACTIONS = 256 };

struct audit {             /* all zero: nothing is logged */
    struct logger *logger; /* borrowed, like the next */
    struct timeline *timeline;
    uint64_t slow_ns; /* 0: no request is slow */
    bool verbatim;    /* slow requests keep their literals, and have no rate limit */

    _Atomic uint64_t requests[HISTOGRAM_BOUNDS + 1],
        errors; /* until the sampler takes them */
    _Atomic uint64_t paid_until_ms[AUDIT_KINDS], suppressed[AUDIT_KINDS];
    _Atomic uint64_t
        transactions[AUDIT_TRANSACTIONS]; /* by hash; a later one may displace it */
};

struct audit_call { /* all is borrowed, and may be zero */
    const char *user, *request_id, *consistency, *error;
    const char *client; /* if NULL, find_client() is asked when a line needs it */
    const char *(*find_client)(const void *arg, char out[AUDIT_CLIENT_MAX]);
    const void *arg;
    Rqlite__Statement *const *statements;
    size_t n_statements;
    const struct blob *packed; /* instead: an ExecuteRequest */
    uint64_t duration_ns, raft_index;
    uint64_t rows;                /* returned or changed */
    uint64_t changed;             /* at most so many were changed */
    uint64_t tx_before, tx_after; /* audit_transaction() */
    bool may_have_written, failed;
};

/* What the log calls the transaction with this token; 0 for "". */
uint64_t audit_transaction(const char *token);

/* These fill in the user and the outcome. Set rows first. */
void audit_describe(struct audit_call *c, const struct request *q);
void audit_describe_connection(struct audit_call *c, const struct connection_call *call);

void audit_sql(struct audit *a, const struct audit_call *c);
/* q is a REQUEST_LOAD or a REQUEST_BOOT. */
void audit_load(struct audit *a, const struct audit_call *c, const struct request *q);
/* text is logged as it is. */
void audit_log(struct audit *a, enum audit_kind kind, const struct audit_call *c,
               const char *text);

#endif
