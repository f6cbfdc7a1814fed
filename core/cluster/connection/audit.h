/* SPDX-License-Identifier: MIT */
/*
 * Audit: logs slow requests, schema changes, large writes, loads and changes of users, and
 * counts requests for the samples [monitoring#logs].
 *
 * The node that receives a request from a client reports it here once, when it has ended.
 * Each budget has its own rate limit and its own events, so that neither slow queries nor refused
 * statements can hide a DROP TABLE.
 *
 * Thread: any.
 */
#ifndef CORE_CLUSTER_CONNECTION_AUDIT_H
#define CORE_CLUSTER_CONNECTION_AUDIT_H

#include "core/base/histogram.h"
#include "core/cluster/connection/connection.h"
#include "core/db/sql/summary.h"

enum audit_kind {
    AUDIT_SLOW,
    AUDIT_SCHEMA,
    AUDIT_LARGE,
    AUDIT_TRANSACTION, /* a COMMIT or ROLLBACK after one of the previous two */
    AUDIT_LOAD,
    AUDIT_USERS,
    AUDIT_KINDS,
    /* Each kind is a budget. Schema changes that matter less have further ones. */
    AUDIT_NOT_APPLIED = AUDIT_KINDS,
    AUDIT_DROP_IF_EXISTS,
    AUDIT_ROUTINE, /* CREATE IF NOT EXISTS, and the rest of a long request */
    AUDIT_BUDGETS
};

enum audit_outcome {
    AUDIT_UNSTATED,
    AUDIT_APPLIED,
    AUDIT_FAILED,
    AUDIT_ROLLED_BACK,
    AUDIT_PENDING, /* in an open transaction */
    AUDIT_QUEUED,
    AUDIT_UNKNOWN
};

enum { AUDIT_CLIENT_MAX = 64, AUDIT_SLOTS = 1024 };

struct audit {             /* all zero: nothing is logged */
    struct logger *logger; /* borrowed, like the next */
    struct timeline *timeline;
    uint64_t slow_ns; /* 0: no request is slow */
    bool verbatim;    /* slow requests keep their literals, and have no rate limit */

    _Atomic uint64_t requests[HISTOGRAM_BOUNDS + 1], errors,
        longest_ns; /* until the sampler takes them */
    _Atomic uint64_t paid_until_ms[AUDIT_BUDGETS], suppressed[AUDIT_KINDS];
    /* Hash tables, in which a later item may displace an earlier one. */
    _Atomic uint64_t transactions[AUDIT_SLOTS]; /* that a line has named */
    _Atomic uint64_t
        tx_rows[AUDIT_SLOTS]; /* the upper half of each, and its changed rows */
    _Atomic uint64_t indexes[AUDIT_SLOTS]; /* that were logged; a retry has the same */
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
    uint64_t rows; /* returned or changed */
    struct summary summary;
    const struct connection *run; /* if not NULL, it knows which statements have run */
    enum audit_outcome outcome;   /* of all statements, if stated */
    uint64_t tx_before, tx_after; /* audit_transaction() */
    bool may_have_written, failed;
    bool atomic; /* for a REQUEST_EXECUTE, set only after a failure */
};

/* What the log calls the connection's transaction; 0 if it has none. */
uint64_t audit_transaction(const Rqlite__ConnectionState *state);

/* These fill in the user and the outcome. Set rows and summary first. */
void audit_describe(struct audit_call *c, const struct request *q);
void audit_describe_connection(struct audit_call *c, const struct connection_call *call);

void audit_sql(struct audit *a, const struct audit_call *c);
/* q is a REQUEST_LOAD or a REQUEST_BOOT. */
void audit_load(struct audit *a, const struct audit_call *c, const struct request *q);
/* One line, with the start of the SQL. */
void audit_log_request(struct audit *a, enum audit_kind kind, const struct audit_call *c);
/* text is logged as it is. */
void audit_log(struct audit *a, enum audit_kind kind, const struct audit_call *c,
               const char *text);

#endif
