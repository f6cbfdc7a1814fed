/* SPDX-License-Identifier: MIT */
/*
 * Verdicts: the leader decides whether a held statement commits [cancellation#protocol].
 *
 * It proposes GO once it has finished the statement itself, or STOP after a cancel or
 * a db_timeout.
 *
 * Owner: the runtime. Thread: node loop, unless a function says otherwise.
 */
#ifndef CORE_NODE_DUTIES_VERDICTS_H
#define CORE_NODE_DUTIES_VERDICTS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct raft_message;
struct request;
struct verdicts; /* opaque */

struct verdicts_options { /* all borrowed */
    struct verdict_table *table;
    struct schedule *schedule;
    struct raft *raft;
    struct member *member;
    struct applier *applier;
    struct loop *loop;
    struct logger *logger;
};

struct long_write {
    uint64_t index, elapsed_ms;
    const void *request; /* the outermost one, for comparison only; may be NULL */
    char user[256];      /* empty if unknown */
    char sql[1024];      /* the start of its latest held statement */
};

/* Before any entry is applied. Release it with free(). Returns NULL when out of memory. */
struct verdicts *verdicts_new(const struct verdicts_options *o);

/* The duty (schedule.h). It may propose entries. Followers report in their Raft responses where
 * they wait, and what was cancelled on them. */
uint64_t verdicts_run(void *verdicts, uint64_t now_ms);
void verdicts_seal(void *verdicts, struct raft_message *messages, size_t count);
void verdicts_receive(void *verdicts, const struct raft_message *m);

/* Any thread: the entry that this node is applying, if it has reached the gate. */
bool verdicts_running(struct verdicts *vs, struct long_write *out);
/* Any thread: stop that entry at its next undecided statement. False if it is not running. */
bool verdicts_cancel(struct verdicts *vs, uint64_t index);
/* Any thread, for a cancelled request in the activity list. If it is a retry of the running
 * write, cancel that write too. */
void verdicts_cancel_first_attempt(struct verdicts *vs, const struct request *q);

#endif
