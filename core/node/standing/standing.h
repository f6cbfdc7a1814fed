/* SPDX-License-Identifier: MIT */
/*
 * Standing: this node's place in its cluster. It owns the node's identity, decides which peers are
 * heard, tracks removals and manual recovery, and diagnoses the lack of a leader. It is the only
 * publisher of the node state (state.h).
 *
 * Owner: the runtime. Thread: node loop, or before it starts, unless a function says otherwise.
 */
#ifndef CORE_NODE_STANDING_STANDING_H
#define CORE_NODE_STANDING_STANDING_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "core/base/err.h"

struct net_hello;
struct net_peer;
struct raft_config;
struct raft_member;
struct raft_effects;
struct raft_message;
struct restarted;
struct standing; /* opaque */

struct standing_options { /* all borrowed */
    const struct node_options *node;
    struct node_state *state;
    struct schedule *schedule;
    struct raft *raft;
    struct snapshot_store *store;
    struct rand *rand;
};

/* Parts that can be built only once the identity is known. All are borrowed. */
struct standing_parts {
    struct member *member;
    struct db *db;
    struct heal *heal;
    struct room *room;
    struct loop *loop;
    struct blame *blame;            /* may be NULL */
    struct readers *const *readers; /* set before the first turn */
    /* NULL without a Raft port. */
    struct net *net;
    struct peers *peers;
    struct keyring *keyring;
    struct sharing *sharing;
    struct salvage *salvage;
};

/* Load the identity from the data directory. cluster_id is the stored one, or 0. Fails with an
 * I/O error or ERR_NOMEM. The caller frees *out, also after an error. */
MUST_USE enum err standing_open(struct standing **out, const struct standing_options *o,
                                const struct restarted *found, uint64_t cluster_id,
                                struct why *why);
/* Once, before any function below. */
void standing_attach(struct standing *s, const struct standing_parts *parts);
void standing_free(struct standing *s); /* before the loop; NULL is allowed */

/* --- publishing ------------------------------------------------------------------- */

/* After each turn. */
void standing_publish(struct standing *s);
/* After a Raft step that changed the role, leader, term or configuration. */
void standing_on_raft_change(struct standing *s, const struct raft_effects *fx);
/* After heal has changed its assessment of the database. */
void standing_on_soundness_change(struct standing *s);
/* Whether Raft has stopped because of -raft-remove-shutdown. */
bool standing_is_halted(const struct standing *s);

/* --- identity --------------------------------------------------------------------- */

/* Bootstrap a cluster of these members. All of them must pass the same cluster_id; 0 draws one.
 * Blocks until the configuration is in the log, so not on the node loop. ERR_EXISTS: there is a
 * log, or the node belongs to another cluster. ERR_CORRUPT: there was a log, which is lost. */
MUST_USE enum err standing_bootstrap_as(struct standing *s, const struct raft_config *c,
                                        uint64_t cluster_id, struct why *why);
/* The same with this node as the only member. */
MUST_USE enum err standing_bootstrap(struct standing *s, struct why *why);
/* Join that cluster, durably. */
MUST_USE enum err standing_set_cluster_id(struct standing *s, uint64_t id,
                                          struct why *why);
/* Before the start: the node is listed at another address, and nothing responds there. The data
 * directory gets a new ID, so that a surviving original loses its vote. */
MUST_USE enum err standing_move(struct standing *s, struct why *why);
/* The log lacks acknowledged entries: take a new directory ID, or fail the member. */
void standing_on_forgotten(struct standing *s);

/* Whether this node bootstrapped its cluster alone, and has been alone since. */
bool standing_has_founded(const struct standing *s);
/* Whether that was also recent, or hardly anything has been written since. */
bool standing_has_just_founded(const struct standing *s);
/* Set NODE_DISOWNED until an operator removes the file DISOWNED. why continues "this node". */
void standing_disown(struct standing *s, const char *why);

/* --- peers ------------------------------------------------------------------------ */

/* ERR_CONFLICT if the peer belongs to another cluster. An empty node may adopt the peer's. */
MUST_USE enum err standing_check_peer(struct standing *s, const struct net_peer *peer,
                                      const struct raft_message *m, struct why *why);
/* False if the message must be dropped. */
bool standing_admit_message(struct standing *s, const struct net_peer *from,
                            const struct raft_message *m);
/* A node of another cluster has connected. */
void standing_on_foreign_hello(struct standing *s, const struct net_hello *peer);
/* Have observer called for each of those; NULL stops that. */
void standing_observe_foreign(struct standing *s,
                              void (*observer)(void *arg, const struct net_hello *from),
                              void *arg);

/* What a leader knows of another member. */
struct node_peer {
    const char *id, *addr;
    bool voter;
    uint64_t match;     /* its durable log agrees up to here */
    uint64_t silent_ms; /* since its last message; UINT64_MAX = none in this term */
};
/* On the leader, visit every other member; elsewhere none. */
void standing_each_peer(struct standing *s,
                        void (*each)(void *arg, const struct node_peer *p), void *arg);
/* On the leader: whether its log certainly lacks an entry that a peer knows to be committed. */
bool standing_lacks_entry(const struct standing *s, uint64_t index, uint64_t term);

/* --- the cluster secret (keyring.h) ------------------------------------------------- */

enum { NODE_KEY_BYTES = 32 };

/* Any thread: the key with which a joining node requests it; NULL without a Raft port. */
const uint8_t *standing_public_key(const struct standing *s);
/* Seal it for a member; the caller frees *out. bound is as in keyring_give(). ERR_NOT_READY: not
 * known yet. ERR_INVALID: a malformed key. */
MUST_USE enum err standing_give_secret(struct standing *s, const char *id, bool votes,
                                       bool bound, const void *key, size_t key_len,
                                       uint8_t **out, size_t *len);
/* Store it durably. */
MUST_USE enum err standing_take_secret(struct standing *s, const void *sealed, size_t len,
                                       struct why *why);
/* The same from another thread, which blocks. */
MUST_USE enum err standing_learn_secret(struct standing *s, const void *sealed,
                                        size_t len, struct why *why);
/* On the leader: whether the member has the secret. If not, it is being sent; retry. */
bool standing_may_vote(struct standing *s, const char *id);

/* --- roles ------------------------------------------------------------------------ */

/* On the leader: records an operator's choice. It is durable once a later entry has committed. */
void standing_assign_role(struct standing *s, const struct raft_member *m, bool is_voter);
/* Whether an operator has demoted the member since the assignment that it last accepted. */
bool standing_has_demoted(const struct standing *s, const struct raft_member *m,
                          uint64_t accepted);

/* --- removal ---------------------------------------------------------------------- */

/* The leader no longer lists this node. Holds until a leader is heard. */
void standing_was_removed(struct standing *s);
/* The same, but it lists another data directory for this node, at addr. */
void standing_was_replaced(struct standing *s, const char *addr);
/* Before the start: the node removed itself at its last shutdown. */
void standing_has_left(struct standing *s);
/* Any thread: the node is rejoining by itself, so the diagnosis must not ask for a restart. */
void standing_set_returning(struct standing *s, bool returning);
/* On the leader, right before each attempt to append the entry that removes id. Once that entry
 * has committed, every later leader knows whether an operator caused it, until the node rejoins. */
void standing_record_removal(struct standing *s, const char *id, bool by_operator);
/* Whether an operator removed that node within the last within_ms. UINT64_MAX: at any time. */
bool standing_has_dismissed(const struct standing *s, const char *id, uint64_t within_ms);
/* An operator has removed this node while it was the leader. */
void standing_dismiss_self(struct standing *s);
/* Any thread: whether that has happened, and no leader has been heard since. */
bool standing_is_dismissed(const struct standing *s);

/* Update the diagnosis of why there is no leader (state_diagnosis()). */
void standing_diagnose(struct standing *s);

/* Any thread: whether the leader last reported NODE_RESTORING. */
bool standing_leader_restores(const struct standing *s);

/* --- duties (schedule.h) ---------------------------------------------------------- */

uint64_t standing_run_own_address(void *standing, uint64_t now_ms);
uint64_t standing_run_halt(void *standing, uint64_t now_ms);
uint64_t standing_run_diagnosis(void *standing, uint64_t now_ms);
/* The leader reports removed members and NODE_RESTORING to its followers. */
void standing_seal(void *standing, struct raft_message *messages, size_t count);
void standing_receive(void *standing, const struct raft_message *m);

#endif
