/* SPDX-License-Identifier: MIT */
/*
 * sharing: members that do not know the cluster's secret yet get it from those who do.
 *
 * A follower asks its leader.  A leader asks the others, and draws one if none of them
 * has it.  Who has got it dials every member anew, and shows it with that, so that from
 * then on nobody takes another for it (keyring.h).  A member that joined got its secret
 * with the answer to that, and has nothing to do here, unless it was lost on the way.
 *
 * Nobody believes a voter by the key of a reader.  So a reader that is to vote is told the
 * secret by its leader first: until then its vote would be missing.
 *
 * Owner: the node thread.
 */
#ifndef CORE_MEMBER_SHARING_H
#define CORE_MEMBER_SHARING_H

#include "core/base/err.h"
#include "core/net/rpc/server.h"

struct sharing; /* opaque */

struct sharing_options { /* all borrowed */
    const char *id;
    struct raft *raft;
    struct member *member;
    struct peers *peers;
    struct net_server *server;
    struct keyring *keyring;
    struct loop *loop;
    const struct clock *clock;
    struct logger *logger;
    struct schedule *schedule;
};

MUST_USE enum err sharing_new(struct sharing **out, const struct sharing_options *o,
                              struct why *why);
void sharing_free(struct sharing *s); /* NULL is allowed */

/* The leader or the configuration is another one: is there something to be done? */
void sharing_consider(struct sharing *s);
/* The duty (schedule.h) that does it. */
uint64_t sharing_run(void *sharing, uint64_t now_ms);

/* Take what another node has given (keyring_take()), and let all know it. */
MUST_USE enum err sharing_take(struct sharing *s, const void *sealed, size_t len,
                               struct why *why);

/* Is m a voter, but has who speaks for it shown no more than the key of a reader?  It may
 * be one that was a reader by this name before.  m: NULL is allowed. */
struct raft_member;
bool sharing_is_lesser(const struct net_peer *from, const struct raft_member *m);

/* As the leader: would this member be believed as a voter?  If not, it is told the secret
 * now, and it is for the caller to ask again. */
bool sharing_may_vote(struct sharing *s, const char *id);

/* The handlers of Raft.Key and Raft.TakeKey. */
void sharing_on_key(struct sharing *s, struct net_call *c,
                    const ProtobufCMessage *message);
void sharing_on_take_key(struct sharing *s, struct net_call *c,
                         const ProtobufCMessage *message);

#endif
