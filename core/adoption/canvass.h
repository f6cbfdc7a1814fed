/* SPDX-License-Identifier: MIT */
/*
 * canvass: exchanges ballots with rqlite's former members, on the Raft port, before the node starts.
 *
 * Ballots are only fetched, from the addresses in rqlite's log and under the node TLS settings.
 * Nothing that a caller sends has an effect, so reaching this port gives no vote. The members
 * that a waiting peer lists are polled too, since its log may be newer.
 *
 * Threads: one of its own, which keeps responding during a conversion. The functions are for the
 * main thread.
 */
#ifndef CORE_ADOPTION_CANVASS_H
#define CORE_ADOPTION_CANVASS_H

#include "core/adoption/vote.h"

struct canvass; /* opaque */
struct exchange;
struct logger;
struct tls;

/* Takes over *fd, a bound socket, and then sets it to -1. tls may be NULL. The caller stops *out,
 * also after a failure. */
MUST_USE enum err canvass_start(struct canvass **out, const struct ballot *own, int *fd,
                                const struct exchange *exchange, struct tls *tls,
                                struct logger *logger, struct why *why);
void canvass_stop(struct canvass *c); /* NULL is allowed */

/* Publishes own's vote, which must be durable, its rank and its state. The view is valid,
 * and the exchange pauses, until canvass_release(). */
struct vote_view canvass_acquire(struct canvass *c, const struct ballot *own);
void canvass_release(struct canvass *c);

/* Between those two: appends the peers with which authentication fails, if any, and the remedy. */
void canvass_explain(const struct canvass *c, struct buf *out);
/* Likewise: appends a sentence for each peer whose last request failed. */
void canvass_list_failures(const struct canvass *c, struct buf *out);

#endif
