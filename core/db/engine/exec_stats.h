/* SPDX-License-Identifier: MIT */
/*
 * Statement statistics on the write path and in interactive transactions.
 *
 * Only the node that holds the client's request counts an entry. These functions never
 * change the state that execution depends on.
 *
 * Thread: the one that runs the database's write connection.
 */
#ifndef CORE_DB_ENGINE_EXEC_STATS_H
#define CORE_DB_ENGINE_EXEC_STATS_H

#include "core/db/stats/collector.h"

struct db_prep;
struct run;

struct exec_stats {
    struct collector collector;
    const char *written;   /* borrowed from the running step's db_stmt */
    const struct run *run; /* the one being counted, not the reruns of earlier entries */
    unsigned counted;      /* its pieces so far, which a rerun does not count again */
    bool commits;          /* it is the COMMIT of an interactive transaction */
    uint64_t commit_wait_ns, commit_ns;
    struct shape *unvalidated; /* owned; replayed last, and not known to match */
};

/* Around a log entry or a step of a transaction. received_ns is as in struct row_sink. */
void exec_stats_begin(struct run *r, uint64_t received_ns);
void exec_stats_end(struct run *r, bool discard);

/* The piece at sql has run, or could not be prepared. */
void exec_stats_ran(struct run *r, struct db_prep *p, const char *sql, const char *tail,
                    bool ok);
void exec_stats_invalid(struct run *r, const char *sql);
/* A replayed statement has returned its original result. */
void exec_stats_validated(struct run *r);

#endif
