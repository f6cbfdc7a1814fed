/* SPDX-License-Identifier: MIT */
/*
 * restoring: a node whose empty database is about to be filled from a backup
 * [restore#automatic-restore].
 *
 * Until then it is not ready, and as the leader it takes no write, which the backup would
 * undo, and shows no data.  A backup never replaces what somebody has written.
 */
#ifndef CORE_NODE_RESTORING_H
#define CORE_NODE_RESTORING_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct node;
struct raft_message;
struct request;

/* Before node_start(): has anything been written, as its snapshot and its log tell?  A load
 * is nothing until it has been applied to its end. */
bool node_holds_data(struct node *n);

/* Set before node_start(); cleared from any thread, but not during node_restore(). */
void node_set_restoring(struct node *n, bool restoring);

/* Did the leader have it set, when it last said something?  Any thread. */
bool node_leader_restores(const struct node *n);
void restoring_tell(struct node *n, struct raft_message *messages, size_t count);
void restoring_hear(struct node *n, const struct raft_message *m);

/* As node_load(), while it is set.  ERR_EXISTS: the database is not empty any more. */
void node_restore(struct node *n, struct request *q);

/* Any thread: the newest entry that may have changed the database; 0 = none ever has.  Readers
 * see it once it is the applied_index of node_progress(). */
uint64_t node_changed_index(const struct node *n);

#endif
