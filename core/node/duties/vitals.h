/* SPDX-License-Identifier: MIT */
/*
 * Vitals: whether the cluster can survive its next failure [monitoring#cluster-health].
 *
 * Once a second, each member adds to a Raft message when its first certificate expires, and
 * whether it has met a node from the other side of a recovery. The leader combines that with
 * what it knows of the members' responses, disks and clocks, and sends the result back in the
 * same way. Users files and the cluster's users are compared too. Nothing is written to the log, and Raft ignores all of it.
 *
 * Owner: the schedule, which frees it with free(). Thread: node loop.
 */
#ifndef CORE_NODE_DUTIES_VITALS_H
#define CORE_NODE_DUTIES_VITALS_H

#include <stddef.h>
#include <stdint.h>

struct doc;
struct raft_message;
struct vitals; /* opaque */

/* How long a node accepts the cluster's users after it last had the same ones as the leader. */
enum { VITALS_USERS_TRUST_MS = 60000 };

struct vitals_options { /* all borrowed */
    const struct node_options *node;
    struct node_state *state;
    const struct raft *raft;
    const struct member *member;
    struct room *room;
    struct net *const *net;         /* points to NULL without a Raft port */
    struct keyring *const *keyring; /* likewise */
    struct stored_users *users;
};

/* Any thread. 0 if they have never been the same. */
uint64_t vitals_users_trusted_until_ms(const struct stored_users *users);

/* NULL when out of memory. */
struct vitals *vitals_new(const struct vitals_options *o);

/* The duty (schedule.h). */
uint64_t vitals_run(void *vitals, uint64_t now_ms);
void vitals_seal(void *vitals, struct raft_message *messages, size_t count);
void vitals_receive(void *vitals, const struct raft_message *m);

/* Adds "health" to the "store" object of /status. */
void vitals_status(struct node_state *state, const struct raft *raft, struct doc *store);

#endif
