/* SPDX-License-Identifier: MIT */
/*
 * salvage: voters whose logs are damaged in different places piece them together [A3].
 *
 * A voter that has lost entries gets them back from a leader.  If too many have lost some there is
 * none, though each entry may be whole somewhere (Alagappan et al., FAST 2018).  So one that has
 * waited for a few elections gathers what can be read in its own files, and asks the other voters
 * for the gaps.  When all is there, up to where its log once ended, the process starts anew and
 * takes that up.  Raft knows nothing of it: it finds a log as it was before the damage.
 *
 * core/raft/wal/piece.h says which entries are believed, core/raft/wal/pile.h how they become durable.
 * While one is missing the log stays as it is, and the others are asked again now and then.
 *
 * Owner: the node thread.  Files are read and written on readers' threads.
 */
#ifndef CORE_HEAL_SALVAGE_H
#define CORE_HEAL_SALVAGE_H

#include <stdatomic.h>
#include <stdint.h>

#include "core/base/err.h"
#include "core/net/rpc/server.h"

struct io;
struct logger;
struct loop;
struct node_state;
struct peers;
struct raft;
struct readers;
struct salvage; /* opaque */
struct wal;

struct salvage_options { /* all borrowed */
    const char *data_dir;
    struct raft *raft;
    const struct wal *wal; /* looked at by salvage_new() alone */
    struct net *net;
    struct peers *peers;
    struct io *io;
    struct logger *logger;
    struct loop *loop;
    struct readers *const *readers; /* there by the first turn */
    uint64_t patience_ms;           /* without a leader, before it asks, and asks again */
    void (*start_anew)(void *arg);  /* the process, at once.  NULL: it only answers */
    void *arg;
    struct node_state *state; /* a closed node must not restart */
};

MUST_USE enum err salvage_new(struct salvage **out, const struct salvage_options *o,
                              struct why *why);
/* Once no job runs and the loop is closed.  NULL is allowed, as for the next four. */
void salvage_free(struct salvage *s);

/* Whether the log had a gap at startup. If so, call the next after each turn, and at the deadline. */
bool salvage_is_needed(const struct salvage *s);
void salvage_tick(struct salvage *s, uint64_t now_ms);
uint64_t salvage_deadline_ms(const struct salvage *s);

/* The entry that no voter could give when they were last asked; 0 = none. */
uint64_t salvage_missing(const struct salvage *s);

/* The handler of Raft.Pieces. */
void salvage_on_pieces(struct salvage *s, struct net_call *c,
                       const ProtobufCMessage *message);

#endif
