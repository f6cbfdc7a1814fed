/* SPDX-License-Identifier: MIT */
/*
 * gathering: the nodes that have announced themselves for a new cluster
 * (-bootstrap-expect, [membership]).
 *
 * The node thread adds them; the thread that starts the node waits for enough of them.
 *
 * Threads: any; a mutex guards a short list.
 */
#ifndef CORE_MEMBERSHIP_GATHERING_H
#define CORE_MEMBERSHIP_GATHERING_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "core/base/err.h"

struct gathering; /* opaque */
struct raft_config;

/* On ERR_OK the caller owns *out. */
MUST_USE enum err gathering_new(struct gathering **out, unsigned expect, struct why *why);
void gathering_free(struct gathering *g); /* NULL is allowed */

/* Are more wanted?  Not once gathering_close() was called. */
bool gathering_open(struct gathering *g);
void gathering_close(struct gathering *g);

/* This node is there, with this data directory; it says that it belongs to this cluster,
 * 0 = to none.  What it says later counts.  False when out of memory. */
bool gathering_add(struct gathering *g, const char *id, const char *addr,
                   uint64_t directory, uint64_t cluster_id);

/* Has it said just that before? */
bool gathering_knows(struct gathering *g, const char *id, const char *addr,
                     uint64_t directory);
/* Has another node said that it has this ID?  Then addr (RAFT_ADDR_MAX + 1) and *other are
 * where it is, and its data directory. */
bool gathering_other(struct gathering *g, const char *id, uint64_t directory, char *addr,
                     uint64_t *other);

/* It was met elsewhere, and said so.  told: it knows now that we are there.  Counts for
 * nothing if it has not announced itself. */
void gathering_met(struct gathering *g, const char *id, uint64_t cluster_id, bool told);

/* Node id, which has announced itself, is about to found this cluster; 0 = none any more.
 * ERR_OK promises that no other gets this node's consent until id takes that back, or has been
 * silent for GATHERING_PROMISE_MS.  Else ERR_CONFLICT. */
enum { GATHERING_PROMISE_MS = 60000 };
MUST_USE enum err gathering_promise(struct gathering *g, const char *id, uint64_t founds,
                                    uint64_t now_ms, struct why *why);
/* The other way: node id has promised that to this one. */
void gathering_promised(struct gathering *g, const char *id, uint64_t founds);
/* Have all of c's done so for c, in this round? */
bool gathering_agreed(struct gathering *g, const struct raft_config *c);

/* Has somebody founded it?  Then they have all promised him, and need not be asked again. */
bool gathering_founded(struct gathering *g, const struct raft_config *c);

/* A new round begins: nobody has been told yet. */
void gathering_next_round(struct gathering *g);

/* How many there are, how many are expected, and who they are: "1 at host1:4002, ...". */
size_t gathering_count(struct gathering *g);
unsigned gathering_expect(const struct gathering *g);
void gathering_list(struct gathering *g, char *out, size_t size);
bool gathering_has(struct gathering *g, const char *id);

/* Readable once as many are there as are expected. */
int gathering_fd(const struct gathering *g);

/* The first cluster's configuration: the expect smallest IDs, all voters.  ERR_NOT_FOUND
 * if there are not that many.  ERR_NOT_READY if one of them was not told in this round,
 * unless somebody has founded just this: it may know another set by now, or be back without its data.  ERR_EXISTS if one of
 * those that are there belongs to another cluster than the one this would make: it has
 * data, or others got ahead with another set. */
MUST_USE enum err gathering_config(struct gathering *g, struct raft_config *out,
                                   struct why *why);

/* The id of a cluster founded with this configuration: the same on every node, another
 * for other members or data directories, never 0.  Pure. */
uint64_t gathering_cluster_id(const struct raft_config *c);

#endif
