/* SPDX-License-Identifier: MIT */
/* The fields of struct standing. Private to core/node/standing. */
#ifndef CORE_NODE_STANDING_INTERNAL_H
#define CORE_NODE_STANDING_INTERNAL_H

#include "core/base/logger.h"
#include "core/node/replica/member.h"
#include "core/node/schedule/schedule.h"
#include "core/node/standing/standing.h"
#include "core/node/startup/options.h"
#include "core/node/state/state.h"

struct removal_list { /* oldest first */
    size_t n;
    uint64_t ids[RAFT_REMOVALS_MAX]; /* FNV-1a of each node's ID */
    uint64_t unix_ms[RAFT_REMOVALS_MAX];
};

struct removals {
    struct removal_list list;
    uint64_t changes;    /* of the list, in this run */
    uint64_t next_index; /* of the first entry after the last change */
    uint64_t retry_ms;   /* of a save that failed; 0 = the file is current */
    uint64_t heard_term, heard_serial;     /* of the newest list from a leader */
    uint64_t refresh_ms[RAFT_MEMBERS_MAX]; /* by position in the configuration */
};

struct recovery {
    uint64_t before, after; /* RECOVERED_BEFORE, RECOVERED_AFTER; 0 = none */
    bool said_ahead, copied;
    struct net *net;          /* owned; of no cluster, so that any peer responds */
    struct net_channel *back; /* owned; verifies a caller at the member's address */
};

struct diagnosis {
    uint64_t leaderless_ms; /* since when; 0 = there is a leader, or no cluster */
    uint64_t
        quorum_ms; /* since when enough voters respond without one; 0 = they do not */
    char other_history[RAFT_ID_MAX + 1]; /* a leader with a diverged log; "" = none */
    char other_addr[RAFT_ADDR_MAX + 1];  /* standing_was_replaced(); "" = none */
    bool removed;
    atomic_bool returning;
    char text[STATE_DIAGNOSIS_MAX];
};

struct standing {
    struct standing_options o;
    struct standing_parts parts;
    struct node_identity *identity; /* the state's */

    bool founded;           /* bootstrapped alone, in this run or before: FOUNDED_ID */
    uint64_t founded_ms;    /* 0 = before this run */
    bool succeeds;          /* the directory replaces another, and needs its own ID */
    uint64_t has_more_than; /* the origin of a leader that lacks our writes; 0 = none */
    bool was_member, halted;
    unsigned terms_believed; /* higher terms accepted from read-only nodes */
    void (*foreign_observer)(void *arg, const struct net_hello *from);
    void *foreign_arg;

    struct removals removals;
    atomic_bool dismissed, leader_restores;

    struct recovery recovered;
    struct diagnosis diagnosis;
};

/* publish.c */
void publish_members(struct standing *s);
/* Set NODE_DISOWNED. reason continues "this node". */
void publish_disowned(struct standing *s, const char *reason);
/* Readers must drop what they know about the database. */
void publish_new_database(struct standing *s);
const char *publish_address_of(const struct standing *s, const char *id);

/* directory.c */
MUST_USE enum err directory_load(struct standing *s, bool fresh, struct why *why);
void directory_take_place(struct standing *s);
/* Store has_more_than. */
void directory_keep_has_more(struct standing *s, uint64_t origin);

/* recovered.c */
void recovered_load(struct standing *s);
void recovered_close(struct standing *s);
/* Whether the node has joined another cluster than its snapshot, with these members, names. */
bool recovered_has_gone_over(const struct standing *s, const struct raft_config *c);
void recovered_meet(struct standing *s, const struct net_hello *peer);
/* m is from a leader. False if its data must not replace this node's. */
bool recovered_may_take_over(struct standing *s, const struct raft_message *m);

/* removals.c */
void removals_load(struct standing *s);
uint64_t removals_get(const struct standing *s, uint64_t key); /* 0 = no record */
void removals_put(struct standing *s, uint64_t key, uint64_t unix_ms);
/* After a change of the configuration: drop the records of nodes that have rejoined. */
void removals_forget_members(struct standing *s);
void removals_seal(struct standing *s, struct raft_message *messages, size_t count);
/* Before Raft sees the message. */
void removals_receive(struct standing *s, const struct raft_message *m);

/* assignments.c: after the list of removals or the configuration may have changed. */
void assignments_accept(struct standing *s);

#endif
