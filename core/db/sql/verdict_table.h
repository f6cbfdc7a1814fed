/* SPDX-License-Identifier: MIT */
/*
 * Verdict table: the committed verdicts on long statements, and the statement that this node
 * currently holds [cancellation#protocol].
 *
 * The node thread records verdicts as it reads the log, ahead of the apply thread, which
 * waits here. Short writes never take the lock.
 *
 * Thread: any, unless a function says otherwise.
 */
#ifndef CORE_DB_SQL_VERDICT_TABLE_H
#define CORE_DB_SQL_VERDICT_TABLE_H

#include <pthread.h>
#include <semaphore.h>
#include <stdatomic.h>

#include "core/base/blob.h"
#include "core/base/buf.h"
#include "core/base/err.h"

#define VERDICT_WHOLE_ENTRY UINT32_MAX
/* Added to a stop whose cause is db_timeout. */
#define VERDICT_TIMEOUT (UINT32_C(1) << 31)

/* Decides a statement, and allows every undecided statement before it. */
struct verdict {
    uint64_t index;
    uint32_t statement; /* from 1, as gate.h counts them */
    uint32_t stop;      /* the statement to cancel: this one or the next; 0 is GO */
};

static inline bool verdict_covers(const struct verdict *v, const struct verdict *other)
{
    return other->index < v->index ||
           (other->index == v->index && other->statement <= v->statement);
}

enum verdict_state {
    VERDICT_PENDING,
    VERDICT_DECIDED,
    VERDICT_UNREACHABLE /* this node will not see it, and must abandon the entry */
};

struct held_statement {
    uint64_t index; /* 0: no long entry is running */
    uint32_t statement;
    bool finished;
    bool foreign;      /* the entry has another meter, and has not started */
    bool slow_undo;    /* undoing the statement would repeat much earlier work */
    uint64_t begun_ms; /* of the entry, by clock_coarse_ms() */
    uint64_t run;      /* changes whenever an entry starts, also for a second time */
    uint64_t
        overdrawn_steps; /* the entry's db_timeout in steps, once it has taken more */
    const void *request;
    char user[256], sql[1024];
};

struct verdict_table {
    uint32_t meter;             /* identifies how this node counts steps */
    uint64_t gate_steps;        /* between two held statements */
    void (*on_hold)(void *arg); /* on the apply thread: the held statement has changed */
    void *arg;

    struct verdict_origin { /* of the running entry; apply thread only */
        uint64_t index;
        const void *request; /* may be NULL, like the next */
        const char *user;
    } origin;

    atomic_bool holds;
    _Atomic uint64_t last_stopped; /* the newest entry in stops */
    _Atomic uint64_t stops_end; /* no committed STOP that was read is later in the log */

    sem_t changed;
    pthread_mutex_t lock; /* guards the rest */
    struct verdict decided;
    struct buf stops; /* of struct verdict, in log order */
    struct held_statement held;
    unsigned restores;
    bool suspended, waits;
};

/* The payload of a COMMAND_QUERY entry; NULL when out of memory. */
struct blob *verdict_encode(struct verdict v);
/* False: the payload, which may be NULL, is something else. */
bool verdict_decode(struct verdict *out, const struct blob *payload);

/* The log is read after the entry at base. */
void verdict_table_init(struct verdict_table *t, uint64_t base);
void verdict_table_fini(struct verdict_table *t);

/* Add the verdict committed at log_index. Call in log order: the first on a statement wins.
 * Returns ERR_NOMEM if it could not be stored. */
MUST_USE enum err verdict_table_record(struct verdict_table *t, uint64_t log_index,
                                       struct verdict v);
/* Entries up to this index will not run again. */
void verdict_table_prune(struct verdict_table *t, uint64_t applied);
/* No more verdicts arrive until the next restore. */
void verdict_table_suspend(struct verdict_table *t);
/* A restore of the snapshot at base was queued. Later verdicts say nothing about the entries
 * queued before it, which are unreachable until the apply thread calls the second function. */
void verdict_table_begin_restore(struct verdict_table *t, uint64_t base);
void verdict_table_end_restore(struct verdict_table *t);

/* The cancelled statement of an entry; 0 if none is known. */
uint32_t verdict_table_stop_of(struct verdict_table *t, uint64_t index);
/* The state of v's statement. If its entry was stopped, this sets v->stop. */
enum verdict_state verdict_table_poll(struct verdict_table *t, struct verdict *v);
/* True while a held statement lacks its verdict. */
bool verdict_table_is_pending(struct verdict_table *t);
/* Copy the latest held statement of the running entry. Returns test(out->request), which runs
 * while the request is still valid, or false if either is NULL. */
bool verdict_table_look(struct verdict_table *t, struct held_statement *out,
                        bool (*test)(const void *request));

/* Apply thread: hold a statement, block until it is no longer pending, and end the entry. */
void verdict_table_hold(struct verdict_table *t, struct held_statement *h);
enum verdict_state verdict_table_wait(struct verdict_table *t, struct verdict *v);
void verdict_table_release(struct verdict_table *t);

#endif
