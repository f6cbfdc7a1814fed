/* SPDX-License-Identifier: MIT */
/* A connection of Database.Run: one statement per request, repeated safely on failure. */
#ifndef CLIENTS_RUN_FORWARD_SESSION_REMOTE_H
#define CLIENTS_RUN_FORWARD_SESSION_REMOTE_H

#include <sys/types.h>

#include "clients/run/forward/session/heartbeat.h"
#include "clients/run/forward/session/spool.h"
#include "core/base/arena.h"
#include "core/base/keystream.h"

struct session;

struct counters {
    _Atomic int64_t last_insert_rowid, changes, total_changes;
};

struct query {
    const char *sql; /* NULL reports a failed allocation */
    const struct value *parameters;
    int n_parameters;
    bool writes;      /* or takes the write lease */
    bool spares_main; /* it writes only TEMP objects, without the lease */
    bool may_commit, is_control, is_begin, checks_schema;
    bool has_limits;          /* the application's, because it is its statement */
    bool opens;               /* BEGIN IMMEDIATE precedes it in the same request */
    bool needs_lease;         /* although it only reads */
    bool ignores_snapshot;    /* outside a transaction, it runs on the newest state */
    bool may_be_local;        /* the file of --replica can answer it */
    bool may_differ;          /* it ran there, and the cluster may give another result */
    bool is_unrepeatable;     /* it ran there, and the cluster cannot run it */
    uint64_t time_ns, seed;   /* chosen at the first run */
    uint64_t changed_since;   /* if not 0: do not run it, but check its tables */
    struct call_table *calls; /* optional */
    struct spool *rows;       /* optional */
    uint64_t *digests;        /* optional: receives one for each statement of a batch */
    size_t n_digests;

    /* The outcome. */
    bool executed;   /* the statement ran, with or without an error */
    bool conflict;   /* the server lost the transaction; nothing was applied */
    bool locked;     /* the write lease was not granted */
    uint64_t digest; /* of everything that the application can observe */
    uint64_t names_digest;
    Pb__Description__Tables tables;   /* with changed_since */
    uint64_t read_index, write_index; /* in the log; 0 if there is none */
    struct {
        int64_t changes, total_changes;
        bool sets_rowid;
    } effect;
};

struct remote {
    pid_t pid;
    char id[33];
    uint64_t serial;
    struct keystream_key random_key;
    struct buf state;
    struct counters counters;
    struct buf state_before; /* the transaction */
    struct counters counters_before;
    bool in_transaction, has_temp;
    bool missed_response; /* so the server's transaction cannot continue */
    int busy_timeout_ms;
    uint64_t own_from, own_to; /* the latest consecutive log entries that are ours */
    struct heartbeat heartbeat;
};

void remote_init(struct remote *r);
/* Take a new identity if the process has forked. Returns true if so. */
bool remote_detect_fork(struct remote *r);
/* Remember the state before a transaction, and return to it without a request. */
void remote_save(struct remote *r);
void remote_restore(struct remote *r);
/* End the server's transaction, if any. If no node responds, it expires. Keeps the error. */
void remote_abandon(struct session *s);
/* Fill in the parts that a replay repeats. They point into the query and the arena. */
int remote_build(struct session *s, struct query *query, struct arena *arena,
                 Pb__RunRequest *out);
int remote_send(struct session *s, struct query *query, Pb__RunRequest request);
/* Keep the open transaction and the snapshot alive until the next request. */
void remote_start_heartbeat(struct session *s);
/* Cancel the request in progress. False: no node has accepted that. */
bool remote_cancel(struct remote *r);
int remote_command(struct session *s, struct query *query, bool replay);
/* Correct the server's counters if a deferred key has failed the commit. Keeps the error. */
void remote_discard_changes(struct session *s, int64_t changes);
void remote_close(struct session *s);

#endif
