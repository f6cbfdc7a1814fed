/* SPDX-License-Identifier: MIT */
/*
 * elder: how a cluster goes on while its members have different versions [E7].
 *
 * Entries say by which rules they are applied (DB_RULES): the newest that all members know.
 * Each says so in its hello.  Who has not been reached since the start counts as when all
 * last were, which is kept on disk: so neither a restart nor a member that is down takes
 * anything back.  Nor does a node without a vote, which anybody may run who may read: it
 * keeps the rules from rising, but if it knows less than was reached, it is too old.  The
 * leader tells what that is, since any voter may lead next.
 *
 * Members have the same pin (variant.h), but those of the release without one, and evaluation
 * builds, may have any SQLite.  What the oldest can carry out, all can.  So a leader that hears of a
 * voter with an older one than its own hands over to it, and no write is acknowledged that
 * some members do not understand.  When a cluster is upgraded node by node, the last old
 * one leads to the end.
 *
 * Owner: the node thread.
 */
#ifndef CORE_NODE_ELDER_H
#define CORE_NODE_ELDER_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct doc;
struct node;
struct raft_message;

/* A version as a number that grows with it: "3.53.3" is 3053003; 0 = none. */
uint32_t elder_number(const char *sqlite);
/* For the next entries. */
uint32_t elder_rules(const struct node *n);
/* Whether that member has reported a state machine version below this one. */
bool elder_is_older(const struct node *n, const char *id, uint32_t rules);
/* Whether every member can apply an entry with CONN_STATEFUL. */
bool elder_supports_connections(const struct node *n);
void elder_tell_rules(const struct node *n, struct raft_message *messages, size_t count);
void elder_hear_rules(struct node *n, const struct raft_message *m);
/* Add "rules" to "store". */
void elder_status(const struct node *n, struct doc *store);
/* Before there are others: what all members knew. */
void elder_recall_rules(struct node *n);
/* After each turn: do all know others now? */
void elder_keep_rules(struct node *n);
/* Likewise: should an older one lead? */
void elder_hand_over(struct node *n);

#endif
