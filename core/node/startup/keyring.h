/* SPDX-License-Identifier: MIT */
/*
 * keyring: by what the members of a cluster know one another.
 *
 * A cluster has a secret of 32 random bytes.  Who votes knows it.  A read-only node has a
 * key that is made of the secret, its ID and the number of its data directory, so it can
 * prove who it is and pass for nobody else, nor for a later one by its name.  Both are given
 * with the answer to a join (core/cluster/membership); a read-only node that is to vote is told the
 * secret before it does (sharing.h).  They lie in <data dir>/cluster-secret; never in the log,
 * a snapshot, a backup or a log line.
 *
 * Some members have nothing yet: those that have just founded a cluster together, those
 * whose data is of an older version, and those recovered by hand (peers.json).  Two
 * members of which one has nothing believe each other only as far as both find the other
 * where the configuration says it is: each dials the other there, is told a public key,
 * and from the two pairs comes a key that nobody elsewhere can know (NET_PROOF_MET).  So
 * they elect a leader, which draws the secret and gives it to the rest (sharing.h).  Who
 * has it remembers who has not ("owed"), and believes nobody else without a proof.  As long
 * as no other voter has shown it, that is every voter, also one that joins later: another
 * leader may have drawn another secret.
 *
 * If there are two, the leader's counts.  Who gives up the other one for it does not forget
 * it ("former"): members that were shown that one believe no less, and without this node
 * there may be no leader to tell them another.  So any secret that both know is a proof.
 *
 * Until its directory is listed, as after an adoption, a reader has only a key that is made
 * of the secret and its ID.  That one counts only where the configuration says the reader
 * is, and is good for getting the other (sharing.h).
 *
 * Owner: the node thread; before it starts, whoever opens the node.
 */
#ifndef CORE_START_KEYRING_H
#define CORE_START_KEYRING_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "core/base/err.h"
#include "core/net/rpc/net.h"

struct io;
struct keyring; /* opaque */
struct logger;
struct raft_config;
struct seal_pair;

enum keyring_level {
    KEYRING_NOTHING,
    KEYRING_READER, /* the key of a read-only node */
    KEYRING_SECRET
};

struct keyring_options { /* borrowed, all of it */
    struct io *io;
    struct logger *logger; /* may be NULL */
    const char *data_dir;
    const char *id, *address; /* this node's */
    const struct net_settings *settings;
    const _Atomic uint64_t *directory; /* number of data_dir */
    /* The configuration in force. */
    const struct raft_config *(*members)(void *arg);
    /* A voter has proved itself, perhaps across a barrier. May be NULL, as the next. */
    void (*on_voter)(void *arg, const struct net_hello *voter);
    /* The settings of a node that this one has dialled do not fit. */
    void (*on_misfit)(void *arg, const struct net_hello *peer);
    void *arg;
};

/* Read the file, if there is one; a damaged one is put aside.  On ERR_OK the caller owns
 * *out. */
MUST_USE enum err keyring_open(struct keyring **out, const struct keyring_options *o,
                               struct why *why);
void keyring_free(struct keyring *k); /* NULL is allowed */

/* For the endpoint; valid as long as k. */
const struct net_keys *keyring_keys(const struct keyring *k);

enum keyring_level keyring_level(const struct keyring *k);
/* Which secret it is: 0 for none.  It does not give the secret away. */
uint64_t keyring_secret_id(const struct keyring *k);
/* May another one be the cluster's?  Not all members have shown yet that they know this one,
 * or another was given up for it. */
bool keyring_may_change(const struct keyring *k);

/* A digest that only this member and the voters can compute; 0 without a key. */
uint64_t keyring_digest(const struct keyring *k, const char *id, const void *data,
                        size_t len);

/* Has this node a reader's key that is made of this directory's number? */
bool keyring_is_bound(const struct keyring *k, uint64_t directory);

/* Is this the public key of who was found where the configuration has this member? */
bool keyring_found(const struct keyring *k, const char *id, const void *key, size_t len);

/* To seal for this node.  Any thread. */
const uint8_t *keyring_public(const struct keyring *k);

/* Make a new secret, which is owed to all other members.  Durable when it returns, as is
 * what keyring_take() takes. */
MUST_USE enum err keyring_draw(struct keyring *k, struct why *why);

/* What a member gets, sealed for the owner of the public key to: the secret if it votes
 * or will, else a reader's keys; bound: also the one that is made of its directory's
 * number.  ERR_NOT_READY: there is none here.  Malloc'd. */
MUST_USE enum err keyring_give(const struct keyring *k, const char *id, bool votes,
                               bool bound, const uint8_t *to, size_t to_len,
                               uint8_t **out, size_t *len);

/* Take what was given, unless as much of the same secret is known already.
 * ERR_INVALID: nothing of the kind, or not for us. */
MUST_USE enum err keyring_take(struct keyring *k, const uint8_t *sealed, size_t len,
                               struct why *why);

/* Before a node is opened: stores a new secret that is owed to no member, so that the node trusts
 * no peer by its address. */
MUST_USE enum err keyring_create(struct io *io, const char *data_dir, struct why *why);
/* Before a node is opened: stores what keyring_give() has sealed for this pair. */
MUST_USE enum err keyring_install(struct io *io, const char *data_dir, const char *id,
                                  const struct seal_pair *pair, const uint8_t *sealed,
                                  size_t len, struct why *why);

/* Before a node is opened: what it knows belongs to a cluster of the past. */
MUST_USE enum err keyring_forget(struct io *io, const char *data_dir, struct why *why);

#endif
