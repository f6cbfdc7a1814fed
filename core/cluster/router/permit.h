/* SPDX-License-Identifier: MIT */
/*
 * permit: may the caller of a method do that here [authentication#users]?
 *
 * Who may call what on the Raft port:
 *
 *     Raft, all of it                      members that have proved it (core/node/runtime)
 *     Raft.Pieces                          of these, those that vote (core/node/repair/salvage.h)
 *     Cluster.Info                         anybody: who is here, who leads, and where
 *     Cluster.ReadLease                    members; a read replica needs join or execute
 *     everything else                      the user whose password is with the call, or,
 *                                          without, "*", if that has the permission
 *     what own_authority[] of permit.c has members that vote, without a user, too
 *
 * Owner: the node thread.
 */
#ifndef CORE_REQUEST_PERMIT_H
#define CORE_REQUEST_PERMIT_H

#include <stdbool.h>
#include <stdint.h>

#include "core/fsm/request/request.h"
#include "core/net/auth/auth.h"
#include "core/base/holds.h"
#include "core/net/rpc/server.h"

struct router;

/* Carry the call out.  message and net_call_bytes() are there; granted is what the caller
 * may do of what was wanted. */
typedef void permit_run(struct net_call *c, const ProtobufCMessage *message,
                        uint32_t granted);

/* From a method's on_call(): run() now, or when the caller's password has been hashed;
 * or, if none of the wanted permissions (enum auth_permission) is the caller's, refuse
 * the call.  In between a stream is paused: run() has it resumed.  The method is one that
 * decodes late (server.h), streams or is raw. */
void permit_then(struct router *router, struct net_call *c, uint32_t wanted,
                 permit_run *run);

/* For what anybody may call: run() in any case, but after looking whether the user, if
 * one is named, may do anything here.  So a client introduces itself. */
void permit_anybody(struct router *router, struct net_call *c, permit_run *run);

/* As permit_then(), but run() also if nothing is granted. */
void permit_optional(struct router *router, struct net_call *c, uint32_t wanted,
                     permit_run *run);

/* For a call whose input has taken time to arrive: does its user have these permissions now? */
bool permit_still_holds(struct router *router, const struct net_call *c, uint32_t needed);

/* Does a member call for itself, and may it? */
bool permit_has_own_authority(struct router *router, const struct net_call *c);

/* Is that all that the kind of request needs? */
bool permit_suffices(enum request_kind kind, uint32_t granted);
/* It is not.  ERR_UNAUTHORIZED; ERR_NOT_READY: a member's own writes, but it was removed. */
void permit_refuse(struct net_call *c);

/* A file or a stream is about to be kept open for a call that was permitted.  It counts for its user,
 * through whichever node he comes; where there are no users, for its address.  False: it is
 * one too many, and the call was refused. */
MUST_USE bool permit_hold(struct router *router, struct net_call *c, enum hold_kind kind,
                          struct hold *out);

/* Carry out whatever has waited long enough: who tries many passwords is kept waiting.
 * Are there more?  None when the cluster is stopping. */
bool permits_tick(struct router *router);

#endif
