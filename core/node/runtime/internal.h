/* SPDX-License-Identifier: MIT */
/*
 * The parts of a node. Only the files of core/node/runtime that wire them together include this.
 * The pointers are owned, and do not change once the node has started.
 */
#ifndef CORE_NODE_INTERNAL_H
#define CORE_NODE_INTERNAL_H

#include <stdatomic.h>

#include "core/base/arena.h"
#include "core/base/clock.h"
#include "core/base/keystream.h"
#include "core/base/list.h"
#include "core/base/logger.h"
#include "core/base/metrics.h"
#include "core/base/rand.h"
#include "core/fsm/apply/skip.h"
#include "core/net/rpc/frame.h"
#include "core/net/rpc/loop.h"
#include "core/node/duties/succession.h"
#include "core/node/repair/heal.h"
#include "core/node/repair/room.h"
#include "core/node/replica/auto_transfer.h"
#include "core/node/repair/watch.h"
#include "core/node/replica/holder.h"
#include "core/node/replica/readers.h"
#include "core/node/runtime/apply_lane.h"
#include "core/node/runtime/node.h"
#include "core/node/runtime/wal_lane.h"
#include "core/node/schedule/schedule.h"
#include "core/raft/wal/wal.h"

struct node {
    struct node_options o; /* its texts are in names */
    struct arena names;
    char scratch_dir[4096], db_path[4096];
    struct net_settings settings;

    struct node_state *state;
    struct schedule *schedule;
    struct versions *versions;
    struct placement *placement; /* the schedule owns it */
    struct standing *standing;
    struct serve *serve;
    struct verdicts *verdicts;
    struct maintenance *maintenance;
    struct past *past;
    struct succession *succession;

    /* Threads. */
    struct loop *loop;
    struct mailbox *questions; /* node_ask() */
    struct wal_lane *wal_lane;
    struct apply_lane *apply_lane;
    struct readers *readers;
    struct scrub *scrub; /* NULL if disabled */
    bool started;
    bool reads_on; /* the readers could not be stopped */

    /* The replica. */
    struct raft *raft;
    struct member *member;
    struct holder *holder;
    struct mail release; /* node_release_read_lease() */
    struct wal *wal;
    struct db *db;
    struct applier *applier;
    struct feed *feed;
    struct skips skips;
    struct verdict_table verdict_table;
    struct blame *blame; /* NULL if its file cannot be written */
    struct snapshot_store *store;
    struct snapshots *snapshots;
    struct rand rand;         /* node loop */
    struct keystream secrets; /* node loop: the seeds and keys of entries */

    /* Repair. */
    struct heal *heal;
    struct room room;
    struct auto_transfer transfer;
    struct watch watch;
    _Atomic uint64_t corruptions; /* detected in the database file */
    struct why no_snapshot;       /* why it needs the leader's; code 0: it does not */
    bool damaged_snapshot;
    uint64_t staged_index; /* as in struct restarted */
    uint64_t assignment;   /* of the role file, at startup */
    bool unchecked;        /* the database file that was found could not be verified */

    /* NULL without raft_bind. */
    struct net *net;
    struct net_server *server;
    struct peers *peers;
    struct keyring *keyring;
    struct sharing *sharing;
    struct salvage *salvage;

    void (*on_leader)(void *arg);
    void *on_leader_arg;
};

/* turn.c */
MUST_USE enum err node_new_loop(struct node *n, struct why *why);
MUST_USE enum err node_schedule_duties(struct node *n, struct why *why);
void node_after_turn(struct node *n);
void node_deliver_all(struct node *n, struct mail *m);

/* ports.c */
extern const struct member_ports node_member_ports;
extern const struct heal_ports node_heal_ports;

/* network.c */
MUST_USE enum err node_open_net(struct node *n, struct why *why);

/* figures.c: add "figures" to "store", for /metrics. Node loop. */
void figures_from_node(struct node *n, struct doc *store);

#endif
