/* SPDX-License-Identifier: MIT */
/*
 * Runs queries on the file of --replica, in place of the leader. See [local-reads].
 *
 * A snapshot that starts on the file stays there until a statement needs the cluster. Its reads
 * are journaled like any others, so moving it is a replay (snapshot.h, transaction.h).
 *
 * Rows are spooled, as the leader's are. An unfinished SELECT therefore survives the loss of
 * its snapshot, as when the node restarts or its WAL must be truncated.
 */
#ifndef CLIENTS_RUN_FORWARD_SESSION_REPLICA_H
#define CLIENTS_RUN_FORWARD_SESSION_REPLICA_H

#include "clients/run/forward/session/node_file.h"
#include "clients/run/forward/session/remote.h"

struct statement;

/* The PRAGMAs that change the results of queries. */
enum replica_setting { SETTING_NONE, SETTING_LIKE, SETTING_ORDER, SETTINGS };

struct replica {
    struct node_file file;
    struct node_statement own_query;
    char *settings[SETTINGS]; /* their latest SQL; owned */
    bool is_outdated;         /* settings, limits or extensions have changed */
    bool lacks_setting;       /* there was no memory for one */
    unsigned forks;
    struct buf computed_roots; /* in the mirror, as ",2,5"; see computed_index.h */
    unsigned computed_at;      /* the session's generation then, plus 1 */
    /* An unfinished read. Most end before another statement starts, and need no entry. */
    struct statement *unjournaled;
};

/* May the connection's next read be local, as far as its own state decides? */
enum read_route replica_route(struct session *s);

/* These return false if the cluster must run it. Otherwise the outcome is in the session. */
bool replica_run(struct statement *t);
/* For the library's own reads of the main database. */
bool replica_run_query(struct session *s, struct query *q);

/* The digest of a query on the local snapshot. False if that is lost. */
bool replica_digest(struct session *s, const char *sql, uint64_t *out);
/* Complete the snapshot's journal. */
void replica_flush(struct session *s);
/* Call after a PRAGMA has run. */
void replica_follow_setting(struct statement *t);
void replica_close(struct session *s);

#endif
