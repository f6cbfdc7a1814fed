/* SPDX-License-Identifier: MIT */
/*
 * node: one member of a cluster: raft + wal + db, and the threads they run on
 * [architecture#threads].
 *
 * node_open() recovers what is on disk; node_start() starts the threads; requests may come
 * from any thread from then until node_stop().  Many nodes fit in one process.
 */
#ifndef CORE_NODE_NODE_H
#define CORE_NODE_NODE_H

#include <stdbool.h>
#include <stdint.h>

#include "core/fsm/request/request.h"
#include "core/node/startup/options.h"

struct doc;
struct node; /* opaque */
struct raft_config;

/*
 * Recover log and identity from data_dir and open the database: it is the newest
 * snapshot, and the log is replayed into it once the threads run.  ERR_CORRUPT for a
 * damaged log, ERR_INVALID for a directory that is not ours.  On ERR_OK the caller owns
 * *out.
 */
MUST_USE enum err node_open(struct node **out, const struct node_options *o,
                            struct why *why);

/* Does the log or a snapshot hold a configuration, i.e. has this node been part of a
 * cluster? */
bool node_has_peers(const struct node *n);

/* --- for core/cluster/membership and core/cluster/router ------------------------------------------ */

struct event_base;
struct net;
struct net_server;

/* The node thread's event loop and endpoint; NULL without raft_bind.  Services are added
 * to the server before node_start(); everything on them happens on the node thread, see
 * core/net/rpc. */
struct event_base *node_base(struct node *n);
struct net *node_net(struct node *n);
struct net_server *node_server(struct node *n);

/* The cluster's secret (keyring.h), for a node that joins.  It asks with this public
 * key, from any thread; NULL without raft_bind. */
enum { NODE_KEY_BYTES = 32 };
const uint8_t *node_public_key(const struct node *n);
/* Node thread: what the member gets, sealed for it; malloc'd.  bound: as keyring_give().
 * ERR_NOT_READY: not known yet, ERR_INVALID: no such key. */
MUST_USE enum err node_give_secret(struct node *n, const char *id, bool votes, bool bound,
                                   const void *key, size_t key_len, uint8_t **out,
                                   size_t *len);
/* Node thread: take it, for good when this returns. */
MUST_USE enum err node_take_secret(struct node *n, const void *sealed, size_t len,
                                   struct why *why);
/* Node thread, as the leader: would this member be believed as a voter?  If not, it is being
 * told the secret: ask again. */
bool node_may_vote(struct node *n, const char *id);
/* As node_take_secret() from another thread, which waits. */
MUST_USE enum err node_learn_secret(struct node *n, const void *sealed, size_t len,
                                    struct why *why);

/* Any thread: milliseconds that only go on, as the node counts them. */
uint64_t node_now_ms(const struct node *n);

/* A directory for files that need not outlive the process; it exists. */
const char *node_scratch_dir(const struct node *n);

/* Any thread: have deliver(m, n) run on the node thread.  False when the node is closing:
 * the mail stays the caller's. */
bool node_post(struct node *n, struct mail *m,
               void (*deliver)(struct mail *m, void *node));

/* The same for a request that must be answered while the disk hangs, too.  The node thread may
 * be the one that waits for it: then meanwhile(c, n) is run instead, on any thread. */
bool node_ask(struct node *n, struct request *c,
              void (*deliver)(struct mail *m, void *node),
              void (*meanwhile)(struct request *c, void *node));

/* Any thread: false for a read replica (-raft-non-voter). */
bool node_wants_to_vote(const struct node *n);

/* Before node_start(): this node is listed at another address than it has, and nobody is
 * there.  Its data directory gets a number of its own (identity_moved_directory()), so that the
 * other one, should there be one, has no vote once the leader knows of this. */
MUST_USE enum err node_move(struct node *n, struct why *why);

/* Node thread: the leader lists this node no more.  It is believed until a leader is
 * heard. */
#define NODE_REMOVED                                                                     \
    "this node was removed from the cluster. To bring it back, restart it with -join"
void node_was_removed(struct node *n);
/* Before it starts: it had itself removed when it ended last. */
void node_has_left(struct node *n);
/* Any thread: it asks by itself to be let in again, so that nobody has to restart it; what
 * node_waits_for() was told says how that goes. */
void node_set_returning(struct node *n, bool returning);
/* Any thread: somebody has removed this node for good through itself, when it led. */
bool node_is_dismissed(const struct node *n);
/* Node thread: has somebody decided, within the last ms, that this member goes
 * (node_remove())?  The leader tells the others.  It is forgotten when the member is put
 * back, and by a node that ends. */
bool node_has_dismissed(const struct node *n, const char *id, uint64_t ms);
/* The same for its data directory: the member has another one now, at addr. */
void node_was_replaced(struct node *n, const char *addr);

/* Any thread: why no leader can be elected, as far as this node knows; "" = it can. */
void node_why_no_leader(struct node *n, char *out, size_t size);

/* Any thread: have an ERR_NO_LEADER say why, or what this node waits for, if that is known:
 * "leader not found: ...", by the beginning of which clients know it. */
void node_explain_no_leader(struct node *n, struct why *why);

/* Any thread: the leader's id and Raft address, "" if unknown.  True if it is known. */
bool node_leader(struct node *n, char *id, size_t id_size, char *addr, size_t addr_size);

/* Any thread: has the leader been heard within half the time after which another one is
 * elected?  It speaks more than twice in that. */
bool node_hears_leader(const struct node *n);

/* Before node_start(): have on_leader(arg) run on the node thread whenever another node
 * leads, or none.  It must not call back into the node's Raft. */
void node_on_leader(struct node *n, void (*on_leader)(void *arg), void *arg);

/* Any thread: a copy of the configuration in force here (n 0: none), committed or not.
 * The caller ends it with raft_config_fini(). */
MUST_USE enum err node_members(struct node *n, struct raft_config *out);

/* Any thread. Owned by the node. */
struct transactions *node_transactions(struct node *n);

/* Any thread: progress as this node knows it. */
struct node_progress {
    uint64_t term, commit_index, applied_index, last_index, cluster_id, effect_hash;
    uint64_t directory;    /* the number of the data directory */
    uint64_t config_index; /* of the configuration at commit_index */
    uint64_t commit_term;  /* of the entry there */
    bool leader, caught_up;
    bool disowned; /* its cluster is not the one that it belongs to (node_disown()) */
    bool filled;   /* it has what was committed when it first heard a leader */
    bool member, voter; /* with this directory */
    bool moved;         /* it is listed with another address than it has, or had */
    bool replaced;      /* one of this name is, but with another directory */
};
void node_progress(struct node *n, struct node_progress *out);

/* A change of membership on the leader; waits until others are done, and is ended when
 * it is committed and applied here.  Errors: ERR_NOT_LEADER, ERR_NOT_FOUND, ERR_EXISTS,
 * ERR_INVALID (no voter would be left), ERR_TOO_BIG, ERR_TIMEOUT.  Any thread. */
void node_change(struct node *n, struct request_change *c);

/* Found a cluster of these members, this node among them (bootstrap-expect).  cluster_id
 * must be the same on every one that does so; 0 draws one.  Blocks until it is in the
 * log; not on the node thread.  ERR_EXISTS: there is a log, or the node belongs to
 * another cluster already. */
MUST_USE enum err node_bootstrap_as(struct node *n, const struct raft_config *c,
                                    uint64_t cluster_id, struct why *why);

/* What a leader knows of another member. */
struct node_peer {
    const char *id, *addr;
    bool voter;
    uint64_t match;     /* its log agrees up to here, on its disk */
    uint64_t silent_ms; /* since it was heard; UINT64_MAX = never in this term */
};
/* On the leader: is it certain that its history does not have this entry, which somebody knows
 * to be committed?  Node thread. */
bool node_lacks_entry(const struct node *n, uint64_t index, uint64_t term);

/* On the leader, every other member; elsewhere none.  Node thread. */
void node_each_peer(struct node *n, void (*each)(void *arg, const struct node_peer *p),
                    void *arg);

/* Has it founded its cluster by itself, and been alone in it ever since?  If so, and it was
 * a member of another before, that one goes on calling it: told hears of every hello of
 * another cluster.  Node thread; before it starts, whoever opens it. */
struct net_hello;
bool node_has_founded(const struct node *n);
/* And was that within the last minutes, or has hardly anything been written to it since? */
bool node_has_just_founded(const struct node *n);
void node_on_foreign(struct node *n,
                     void (*told)(void *arg, const struct net_hello *from), void *arg);
/* From now on it takes no requests, but for backups; why is a sentence about "this node".
 * It remembers that over restarts, in a file (DISOWNED) whose removal is an operator's
 * decision.  Node thread. */
void node_disown(struct node *n, const char *why);

/* Any thread: this node is about to join a cluster; until that is over /readyz says that
 * it is not ready. */
void node_set_joining(struct node *n, bool joining);
/* ... and, while no leader is known, this about it; until it has joined. */
void node_waits_for(struct node *n, const char *text);

/* --- starting --------------------------------------------------------------------- */

/* Start the threads.  A node that is its cluster's only voter elects itself at once. */
MUST_USE enum err node_start(struct node *n, struct why *why);

/* Make a new single-node cluster of this node.  Blocks until the configuration is in the
 * log.  ERR_EXISTS if there is one; ERR_CORRUPT if there was one, which is lost. */
MUST_USE enum err node_bootstrap(struct node *n, struct why *why);

/* Block until a leader is known and, on the leader, everything committed before is
 * applied; or timeout_ms has passed (false).  For start-up messages and tests. */
bool node_wait_ready(struct node *n, unsigned timeout_ms);

/* Refuse new requests, end those under way, make the log durable, join the threads, take a
 * last snapshot if that is quick.  Blocks.  False: some read goes on inside SQLite, so
 * nothing may be freed that it could use, and the process should end at once.
 * Safe to call twice. */
bool node_stop(struct node *n);
void node_free(struct node *n); /* NULL is allowed; stops first */

/* --- requests: any thread; see request.h ------------------------------------------ */
void node_execute(struct node *n, struct request *q);
void node_query(struct node *n, struct request *q);
void node_request(struct node *n, struct request *q);
void node_transact(struct node *n, struct request *q);
void node_analyze(struct node *n, struct request *q);
void node_load(struct node *n, struct request *q);
/* Fill a cluster of one with a SQLite file: through the log, then a snapshot.  ERR_STALE
 * "not leader", ERR_EXISTS "not single-node". */
void node_boot(struct node *n, struct request *q);
void node_backup(struct node *n, struct request *q);
/* The members as this node knows them; why it does not is in c. */
MUST_USE enum err node_nodes(struct node *n, struct request_nodes *c);
void node_ready(struct node *n, struct request *q);
void node_remove(struct node *n, struct request *q);
void node_step_down(struct node *n, struct request *q);
void node_snapshot(struct node *n, struct request *q);
void node_reap(struct node *n, struct request *q);
void node_status(struct node *n, struct request *q); /* adds "store" */
bool node_has_leader(const struct node *n);
/* There was one a moment ago, so the next one is to be expected.  Any thread. */
bool node_had_leader(const struct node *n);
bool node_is_leader(const struct node *n);
uint64_t node_term(const struct node *n);

/* For versions below DB_RULES_CONN_SETTINGS, which ignore a connection's settings and apply its
 * PRAGMAs to the cluster: would that matter? Any thread. */
bool node_differs_from_settings(struct node *n, uint64_t conn_settings);
bool node_sets_conn_settings(const Rqlite__QueryRequest *q);
/* The state machine version that all members supported when last heard. Any thread. */
uint32_t node_known_rules(const struct node *n);
uint64_t node_commit_index(const struct node *n); /* as far as this node knows */

#endif
