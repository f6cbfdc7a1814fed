/* SPDX-License-Identifier: MIT */
/*
 * admission: what a leader has to do before a node that asks to join is a member
 * [membership], one change of the configuration at a time.
 *
 * A member is who it is by its data directory (raft_same_directory()).  Who asks with the
 * one that is listed, and has proved by the cluster's keys to be that member, may change
 * what is listed of itself.  Everybody else changes another member, even under its name,
 * and needs the permission to remove it; unless the node at the very address of the member
 * says that this is the directory it has now: then the one that is listed has gone from
 * there.  In both cases the node at the address given has to confirm who it is; so has a
 * new one.
 *
 * Pure: looks at a configuration and a request, changes nothing.  Asked again after each
 * step, it ends in ADMISSION_DONE or in a refusal.
 */
#ifndef CORE_MEMBERSHIP_ADMISSION_H
#define CORE_MEMBERSHIP_ADMISSION_H

#include <stdbool.h>

#include "core/raft/consensus/raft.h"

/* Who may add read-only nodes must not keep voters out by it. */
enum { ADMISSION_READERS_MAX = 100 };

struct admission_request {
    const char *id, *addr;
    bool voter;            /* wants to be one */
    uint64_t directory;    /* 0: told by somebody who does not know it (POST /join) */
    uint64_t config_index; /* the newest that it knows to be committed; 0: none */
    uint64_t assignment;   /* of a role: the last that it has accepted */
    bool forked;           /* it has committed what the leader's log has not */
    bool again;            /* only as the member that it is, */
    bool dismissed;  /* and not once it was removed: somebody may have decided that */
    bool proved;     /* who asks has the key of the member of that name */
    bool may_remove; /* whoever asks has that permission */
    bool confirmed;  /* the node at addr has said that it is this one */
    bool heard;      /* the member of that name is up */
};

enum admission {
    ADMISSION_DONE,        /* it is a member as it wishes, but may still need promotion */
    ADMISSION_CONFIRM,     /* ask the node at the address whether it is this one */
    ADMISSION_ADD,         /* as a non-voter; promoted when it has caught up */
    ADMISSION_MOVE,        /* it keeps its ID and gets another address */
    ADMISSION_DEMOTE,      /* a voter no more */
    ADMISSION_REPLACE,     /* under its ID it starts from nothing, as a non-voter */
    ADMISSION_REMOVE,      /* the member named by the step goes first */
    ADMISSION_REFUSE_ID,   /* the leader itself has this ID */
    ADMISSION_REFUSE_ADDR, /* the leader itself is at this address */
    ADMISSION_REFUSE_TAKEN, /* another node has this ID, and is up */
    ADMISSION_REFUSE_MANY,  /* no more read-only nodes: room is left for voters */
    ADMISSION_REFUSE_AHEAD, /* it has committed members or entries that the leader lacks */
    ADMISSION_REFUSE_GONE,  /* asked "again", and is that member no more for good */
    ADMISSION_REFUSE_RIGHT  /* changing the member named needs the permission to remove */
};

struct admission_step {
    enum admission what;
    const char *id; /* whom it is about, if not who asks; borrowed as what c holds */
    bool voter;     /* MOVE: as what */
};

/* The next step on the way, or that there is none.  leader: the ID of who asks this. */
struct admission_step admission_next(const struct raft_config *c, const char *leader,
                                     const struct admission_request *q);

/* Once nothing is left to do: is it a non-voter that wants to vote? */
bool admission_needs_promotion(const struct raft_config *c,
                               const struct admission_request *q);

#endif
