/* SPDX-License-Identifier: MIT */
/*
 * Verdicts: the leader decides whether a held statement commits [cancellation#protocol].
 *
 * It proposes GO once it has finished the statement itself, or STOP after a cancel or
 * a db_timeout.
 *
 * Thread: node thread, unless a function says otherwise.
 */
#ifndef CORE_NODE_RUNTIME_VERDICTS_H
#define CORE_NODE_RUNTIME_VERDICTS_H

#include "core/base/mailbox.h"
#include "core/db/sql/verdict_table.h"

struct node;
struct raft_message;

struct verdicts {
    struct verdict_table table;
    _Atomic uint64_t cancelled; /* the index of the entry to stop */
    uint64_t awaited;           /* an applied entry at which a follower waits; 0: none */
    struct verdict proposed;    /* the latest one, in this term: */
    uint64_t term;
    uint64_t run, run_since_ms; /* of the held statement, and when it was first seen */
    struct mail wake;
    atomic_bool wakes; /* that mail is in flight */
};

struct long_write {
    uint64_t index, elapsed_ms;
    const void *request; /* the outermost one, for comparison only; may be NULL */
    char user[256];      /* empty if unknown */
    char sql[1024];      /* the start of its latest held statement */
};

/* Before the member and the applier use the table. */
void verdicts_init(struct node *n);

/* After each turn, and at the deadline. May propose entries. */
void verdicts_tick(struct node *n);
uint64_t verdicts_deadline_ms(const struct node *n);

/* Followers report in their Raft responses where they wait, and what was cancelled on them. */
void verdicts_send(struct node *n, struct raft_message *messages, size_t count);
void verdicts_receive(struct node *n, const struct raft_message *m);

/* Any thread: the entry that this node is applying, if it has reached the gate. */
bool verdicts_running(struct node *n, struct long_write *out);
/* Any thread: stop that entry at its next undecided statement. False if it is not running. */
bool verdicts_cancel(struct node *n, uint64_t index);

#endif
