/* SPDX-License-Identifier: MIT */
/*
 * What the files of core/node/runtime share: the node's parts and who owns them.
 */
#ifndef CORE_NODE_INTERNAL_H
#define CORE_NODE_INTERNAL_H

#include <pthread.h>
#include <stdatomic.h>

#include "core/base/arena.h"
#include "core/base/clock.h"
#include "core/base/lane.h"
#include "core/base/list.h"
#include "core/base/logger.h"
#include "core/base/mailbox.h"
#include "core/base/metrics.h"
#include "core/base/rand.h"
#include "core/net/rpc/frame.h"
#include "core/net/rpc/loop.h"
#include "core/fsm/apply/applier.h"
#include "core/node/replica/member.h"
#include "core/node/runtime/compare.h"
#include "core/node/runtime/node.h"
#include "core/node/runtime/turns.h"
#include "core/node/runtime/verdicts.h"
#include "core/node/replica/readers.h"
#include "core/fsm/apply/skip.h"
#include "core/fsm/transaction/lease.h"
#include "core/node/repair/room.h"
#include "core/node/repair/watch.h"
#include "core/raft/consensus/raft.h"
#include "core/raft/wal/wal.h"
#include "core/db/sql/heap_counters.h"

struct blame;
struct net;
struct keyring;
struct maintenance;
struct heal;
struct net_server;
struct peers;
struct salvage;
struct scrub;
struct sharing;
struct snapshot_store;
struct snapshots;
struct transactions;

enum { DISMISSED_MAX = 32 };

struct node {
    struct node_options o; /* texts copied into names */
    struct arena names;
    char scratch_dir[4096], db_path[4096];

    struct raft *raft;     /* owned; node thread */
    struct member *member; /* owned; node thread */
    struct wal *wal; /* owned; wal thread, or the node thread while that one is idle */
    struct db *db;   /* owned; apply thread */
    struct applier *applier; /* owned; apply thread */
    struct feed *feed;       /* owned; any thread reads it */
    struct skips skips;      /* entries that are not applied here */
    struct blame *blame;     /* owned; NULL: its file cannot be written */
    struct readers *readers; /* owned; any thread submits */
    bool reads_on;           /* they could not be stopped */
    struct turns backups, loads;

    struct lane *wal_lane, *apply_lane; /* owned */
    struct mail *wal_waiting;           /* jobs, for room on the disk; the wal lane's */
    uint64_t newest_ns;                 /* time of an entry applied; the apply lane's */
    struct heap_counters apply_heap;    /* the apply lane's */
    struct loop *loop;                  /* owned; runs the node thread's turns */
    struct mailbox *questions; /* owned; the node thread's, or while that hangs the wal
                                  thread's: see node_ask() */
    struct mailbox *fetched;   /* owned; past.c's; NULL until that reads the log */
    bool started;
    struct net *net; /* owned, as the next two; node thread; NULL without raft_bind */
    struct net_server *server;
    struct peers *peers;
    void (*on_leader)(void *arg); /* node_on_leader() */
    void *on_leader_arg;
    struct net_settings settings;
    struct keyring
        *keyring; /* owned, as the next two; node thread; NULL without raft_bind */
    struct sharing *sharing;
    struct salvage *salvage;
    struct snapshot_store *store; /* owned; any thread */
    struct snapshots *snapshots;  /* owned; node thread */
    struct heal *heal;            /* owned; node thread */
    struct why
        no_snapshot; /* why the database is empty at the start; code 0: it is not */
    bool damaged_snapshot;
    bool unchecked; /* nothing vouches for the database file that was there */
    struct maintenance *maintenance; /* owned; node thread */
    _Atomic uint64_t
        cluster_id; /* 0 = not part of a cluster yet; set by the node thread */
    _Atomic uint64_t directory; /* the number of the data directory; the same */
    uint64_t timer_ms;          /* when the timer will fire; UINT64_MAX = not set */
    struct rand rand;           /* seeds of entries; node thread */
    uint64_t secret;            /* which they are hashed with */
    struct room room; /* for writes; who leads where there is none; node thread */
    _Atomic uint64_t first_commit; /* the leader's, when one was first heard */
    bool was_member;         /* of some configuration; node thread, as the next two */
    bool halted;             /* removed from the cluster, and told to stop then */
    struct request *changes; /* of membership, waiting for their turn, oldest first */
    bool trying_changes;
    struct request *readies;  /* of /readyz, held for a moment: calls_readies() */
    uint64_t leader_found_ms; /* since when one has been known */
    struct {                  /* node_has_dismissed(); node thread */
        uint64_t id;          /* FNV-1a of it; 0: free */
        uint64_t ms;
    } gone[DISMISSED_MAX];
    size_t n_gone;                /* ever: the oldest make room */
    struct request *handing_over; /* wait for a transfer of leadership to end */
    size_t at_wal; /* jobs the wal thread has; while there are none the wal may be used
                      here */
    unsigned slow_syncs;         /* in a row */
    uint64_t slow_disk_until_ms; /* the wal thread syncs everything until then */
    struct mail *own_jobs, **own_jobs_end; /* jobs this thread carries out itself */

    atomic_bool syncs_itself; /* who is at the log's disk is the node thread */

    struct { /* "look at the applier"; at most one is on its way */
        struct mail mail;
        atomic_bool posted, wanted;
    } applied;
    _Atomic uint64_t
        applying_ns;         /* the apply thread is at work since then; 0 = it waits */
    struct watch watch;      /* of the entry it is at; node thread */
    _Atomic uint64_t lag_ns; /* of the newest entry applied: since the leader took it */

    struct { /* an entry could not be applied */
        struct mail mail;
        struct why why;     /* the apply thread's until it is posted, then ours */
        atomic_bool posted; /* at most one is on its way */
    } not_applied;

    struct { /* a file of the database is not what was written to it */
        struct mail mail;
        char what[100];     /* whoever's posts it, then ours */
        char applying[100]; /* the apply thread's: it has found that; "" = no */
        atomic_bool posted; /* at most one is on its way */
        _Atomic uint64_t times;
    } damaged;
    struct scrub *scrub; /* owned; NULL = nobody looks for that */

    struct {                      /* transact.c */
        struct transactions *all; /* owned; any thread */
        uint64_t look_ms;         /* when the node thread publishes the next five again */
        atomic_uint rules;        /* as in transactions_now */
        atomic_bool known, tells_ids; /* to all members; as in transactions_now */
        atomic_bool stateful;         /* elder_supports_connections() */
        _Atomic uint64_t
            clock_ns; /* the cluster's time less the clock that never jumps */
        _Atomic uint64_t replays_until_ms; /* see calls_yield_to_replays() */
        struct reader_job sweep;
        atomic_bool sweeps;  /* that job is under way */
        struct lease *lease; /* owned */
        uint64_t lease_ms;   /* when lease_tick() is due; node thread, as the next */
        bool proposed;       /* the lease has passed a write to the member */
        struct mail wake;
        atomic_bool wakes; /* that mail is in flight */
    } tx;

    uint64_t withheld_to; /* entries up to here had other settings or another SQLite */
    uint64_t elder_ms;    /* when elder.c looks again */
    struct {
        _Atomic uint32_t known; /* to all members, when they were last reached */
        uint32_t told;          /* by the leader; 0 = not */
        bool unsaved;
        uint64_t look_ms;
        uint64_t seen, logged, quiet_ms; /* who is behind, as a number; 0 = nobody */
    } rules;
    struct compare compare;
    struct verdicts verdicts;
    unsigned terms_believed;             /* of read-only nodes (admit.c) */
    char other_history[RAFT_ID_MAX + 1]; /* node_met_other_history() */
    uint64_t has_more_than;     /* the leader, whose data have this origin; 0 = no */
    struct {                    /* recovered.c */
        uint64_t before, after; /* RECOVERED_BEFORE, RECOVERED_AFTER; 0 = none */
        bool said_ahead, copied;
        struct net *net; /* owned, as the next; of no cluster, so that any answers */
        struct net_channel *back; /* to the member in whose name somebody has called */
    } recovered;
    uint64_t leaderless_ms; /* since when; 0 = there is a leader, or no cluster */
    struct {
        void (*told)(void *arg, const struct net_hello *from);
        void *arg;
    } foreign; /* node_on_foreign() */

    /* Published by the node thread, read by any. */
    atomic_bool open, is_leader, has_leader, caught_up;
    _Atomic uint64_t term, strong_read_term, commit, last_contact_ms, last_index;
    _Atomic uint64_t committed_config, commit_term;
    _Atomic uint64_t in_touch_ms, lease_end_ms; /* as raft has them */
    /* So new are the data: all that the leader had committed at data_ms is here, and at
     * said.ms, once said.commit has been applied.  0 = never. */
    _Atomic uint64_t data_ms;
    struct {
        _Atomic uint64_t commit, ms;
    } said;
    _Atomic uint64_t leader_lost_ms; /* there was one until then; 0 = there never was */
    /* The database was empty at the start, and the log ended there; 0 = it was not, or all
     * that is applied now (calls_refuse_unfilled()). */
    _Atomic uint64_t unfilled_to;
    atomic_bool lost_entries; /* its log had at the start: node_lacks_entries() */
    atomic_bool votes;        /* as the configuration says, whatever the flag does */
    atomic_bool failed;
    atomic_bool joining;   /* not ready yet, whatever else is so */
    atomic_bool restoring; /* the same: restoring.h */
    atomic_bool leader_restores;
    atomic_bool unsound;  /* the database is not what was agreed: nobody may read it */
    atomic_bool disowned; /* node_disown(); unsound, too */
    atomic_bool replaced, turned_away; /* raft_is_replaced(), raft_is_turned_away() */
    bool founded;        /* node_bootstrap() has, in this run or before: FOUNDED_ID */
    uint64_t founded_ms; /* when; 0: before this run */

    pthread_mutex_t
        lock; /* guards what follows: short texts that any thread may ask for */
    char leader_id[RAFT_ID_MAX + 1], leader_addr[RAFT_ADDR_MAX + 1];
    char unsound_why[720];       /* a sentence */
    pthread_cond_t lock_changed; /* broadcast when the leader changes or catches up */
    struct {                     /* for /nodes, from any thread */
        struct raft_member *members;
        size_t n;
        uint64_t index;
    } view;
    atomic_bool removed;                /* node_was_removed() */
    atomic_bool returning;              /* node_set_returning() */
    atomic_bool dismissed;              /* node_is_dismissed() */
    char other_addr[RAFT_ADDR_MAX + 1]; /* node_was_replaced(); "" = no */
    bool
        succeeds; /* its directory stands for another, and has yet to take a number of its own */
    char no_majority[700]; /* why nobody can lead, as it is; "" = somebody may */
    char waits_for[500];   /* node_waits_for() */

    uint64_t start_wall_ns;
};

/* What a node says whose data directory is not that of the member. */
#define NODE_TURNED_AWAY                                                                 \
    "It gets nothing new, and has no vote, until the leader has let it in again"

/* Any thread: what had been committed then is in the database; 0 = never. */
uint64_t node_data_ms(const struct node *n);

/* Have a reader's thread do something for it. */
void calls_submit(struct node *n, struct request *c, enum reader_kind kind,
                  void (*run)(struct reader_job *j, struct db_reader *r));
/* On that thread: when it has to leave c for others; and c as the database takes it.  False: c has
 * been refused. */
struct db_stop calls_stop_of(const struct request *c);
bool calls_view_query(struct db_request *out, struct request_query *c,
                      struct db_reader *r);
/* True: c has failed, because a new leader gives replayed transactions a head start. */
bool calls_yield_to_replays(struct node *n, struct request_query *c);
/* Fail the request of a job that has waited too long; why: for what. */
void calls_refuse_late(struct reader_job *j, const char *why);
/* Fail a request, because another node leads, or nobody. */
void calls_not_leader(struct node *n, struct request *c);
/* True: it has failed, since the database here is not what was agreed (heal.h). */
bool calls_refuse_unsound(struct node *n, struct request *c);
/* The same while a node that was just started has none of the data in its log: an empty
 * database must not be taken for what there is. */
bool calls_refuse_unfilled(struct node *n, struct request *c);
/* What the leader had committed when this node first heard it, or this node when it began to
 * lead, is applied.  Any thread. */
bool node_is_filled(struct node *n);
/* Its log had lost entries at the start, and no leader has made up for that yet.  Any thread. */
bool node_lacks_entries(struct node *n);
bool calls_refuse_disowned(struct node *n, struct request *c); /* by node_disown() */

/* The same while the database waits for a backup (restoring.h). */
#define NODE_RESTORING "the database is about to be restored from a backup"
bool restoring_refuse(struct node *n, struct request *c);
/* Just before the first part of a load goes into the log. */
MUST_USE enum err restoring_may_load(struct node *n, struct why *why);

/* Changes of membership that wait, one at a time: try the next, drop what has waited too
 * long.  After each turn, and at the deadline.  Node thread, as the next. */
void calls_changes(struct node *n);
uint64_t calls_changes_deadline_ms(const struct node *n);
void calls_changes_fail(struct node *n);

/* Who has just heard of a leader is ready a moment later, and whoever has seen that leader in
 * /status asks right then: so /readyz waits for that moment.  Look again, after each turn and at
 * the deadline.  closing: answer them all.  Node thread. */
void calls_readies(struct node *n, bool closing);
uint64_t calls_readies_deadline_ms(const struct node *n);

/* Whom somebody has removed is known to the leader, which tells the others, since each may
 * lead next.  Whoever is a member again is forgotten. */
void dismissed_note(struct node *n, uint64_t id, uint64_t ms_ago);
void dismissed_tell(struct node *n, struct raft_message *messages, size_t count);
void dismissed_hear(struct node *n, const struct raft_message *m);
void dismissed_forget(struct node *n);

/* A transfer of leadership has ended: answer who waits for it.  Node thread. */
void calls_handed_over(struct node *n, enum err code, const char *text);

/* Transactions of several requests: once the database is open; the job of a REQUEST_TRANSACT. */
MUST_USE enum err transact_open(struct node *n, struct why *why);
void transact_on_reader(struct reader_job *j, struct db_reader *r);
/* Node thread: in each turn; and before a COMMIT goes into the log (true: it has failed). */
void transact_tick(struct node *n, uint64_t now_ms);
bool transact_refuse(struct node *n, struct request *c);
/* Node thread, in each turn: expire and grant the write lease. May propose entries. */
void transact_tick_lease(struct node *n);

/* Post a proposal that the node makes itself (chunks of a load). */
void node_propose(struct node *n, struct request_execute *c, uint8_t type);

/* This node belongs to that cluster from now on, also after a restart.  Node thread. */
MUST_USE enum err node_set_cluster_id(struct node *n, uint64_t id, struct why *why);

/* Add what the node thread knows to "store"; called there. */
void status_from_node(struct node *n, struct doc *store);
/* The rest, on a reader's thread. */
void status_from_reader(struct node *n, struct doc *store, struct db_reader *r);

/* Add "figures" to "store": numbers for /metrics that /status does not show.  Node
 * thread. */
void figures_from_node(struct node *n, struct doc *store);

#endif
