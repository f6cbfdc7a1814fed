/* SPDX-License-Identifier: MIT */
/*
 * Succession: switches a cluster to the program with the next SQLite (succession.md).
 *
 * It gathers the facts for succession_plan.h, and does what each state requires. Without a
 * successor in node_options, it only follows its cluster: see the last two functions.
 *
 * Owner: the runtime. Thread: node loop, unless a function says otherwise.
 */
#ifndef CORE_NODE_DUTIES_SUCCESSION_H
#define CORE_NODE_DUTIES_SUCCESSION_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct doc;
struct net_hello;
struct raft_message;
struct succession; /* opaque */

struct succession_options { /* all borrowed */
    const struct node_options *node;
    struct net_settings *settings; /* its barrier is updated */
    struct node_state *state;
    struct schedule *schedule;
    struct raft *raft;
    struct member *member;
    struct applier *applier;
    struct heal *heal;
    struct room *room;
    struct snapshots *snapshots;
    struct versions *versions;
    struct serve *serve;
    struct loop *loop;
    struct readers *const *readers;
};

/* Release it with free(), after the readers have stopped. Returns NULL when out of memory. */
struct succession *succession_new(const struct succession_options *o);

/* The duty (schedule.h), for a node with a successor. */
uint64_t succession_run(void *succession, uint64_t now_ms);
void succession_seal(void *succession, struct raft_message *messages, size_t count);
void succession_receive(void *succession, const struct raft_message *m);

/* Adds to "rules" of /status. */
void succession_status(const struct succession *s, struct doc *rules);

/* A peer has proved that it is a voter of this cluster. It may name a barrier. */
void succession_on_voter(struct succession *s, const struct net_hello *voter);
/* A peer that this node dialled has another SQLite. */
void succession_on_misfit(struct succession *s, const struct net_hello *peer);
/* Another thread, which blocks, after a failed attempt to join. An empty node switches to the
 * SQLite of a member that has refused it. Returns whether it does. */
bool succession_follow_cluster(struct succession *s);

#endif
