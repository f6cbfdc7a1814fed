/* SPDX-License-Identifier: MIT */
/*
 * The state machine of a replica's repair. It decides whether the node rebuilds its database
 * from its own snapshot and log, requests the leader's snapshot, or exits. It does no I/O:
 * heal.c reports events and performs the actions. Only repair_next() assigns the state.
 *
 * [storage#repair] has the tables. A name in REPAIR_RULE() is a rule that the unit test breaks.
 *
 * Thread: node thread only.
 */
#ifndef CORE_NODE_REPAIR_REPAIR_STATE_H
#define CORE_NODE_REPAIR_REPAIR_STATE_H

#include <stdbool.h>

enum repair_phase {
    REPAIR_SOUND,
    REPAIR_REBUILD_DUE, /* from the node's own snapshot and log, after a pause */
    REPAIR_REBUILDING,
    REPAIR_REQUESTING, /* the leader's snapshot */
    REPAIR_CATCHING_UP,
    /* A recheck is a rebuild of data that nothing shows to be wrong. The node may go on leading. */
    REPAIR_RECHECK_DUE,
    REPAIR_RECHECKING,
    REPAIR_RECHECK_CATCHING_UP,
    REPAIR_PHASES
};

/* What comparisons have shown. Each value overrides the earlier ones. */
enum repair_divergence { REPAIR_AGREED, REPAIR_DISPUTED, REPAIR_DIVERGED };

/* Whether the data may hold acknowledged writes that the leader lacks. The same applies. */
enum repair_salvage {
    REPAIR_SALVAGE_UNKNOWN,
    REPAIR_SALVAGE_NEEDED,
    REPAIR_SALVAGE_SAVED
};

/* Starts zeroed, and returns to that once a majority has confirmed the data and any trial is over. */
struct repair_state {
    enum repair_phase phase;
    enum repair_divergence divergence;
    enum repair_salvage salvage;
    bool is_exhausted; /* another rebuild would give the same result */
    bool is_on_trial;  /* it skips an entry, and no majority is known to do the same */
};

enum repair_event_kind {
    /* Faults */
    REPAIR_ON_DIVERGENCE,  /* from a majority */
    REPAIR_ON_DISPUTE,     /* voters differ, and there is no majority */
    REPAIR_ON_CORRUPTION,  /* of the database file */
    REPAIR_ON_NO_SNAPSHOT, /* at startup */
    REPAIR_ON_LOG_ERROR,
    REPAIR_ON_APPLY_ERROR,
    REPAIR_ON_ABANDONED_ENTRY, /* the leader compacted its log during a long write */
    REPAIR_ON_SKIPPED_ENTRY,   /* all voters agreed to skip a poison entry */
    REPAIR_ON_SUPERSEDED,      /* the leader has another history */

    /* Progress */
    REPAIR_ON_RETRY_TIMER,
    REPAIR_ON_REBUILD_STARTED,
    REPAIR_ON_SNAPSHOT_READ,
    REPAIR_ON_SNAPSHOT_ERROR,
    REPAIR_ON_RESTORED,  /* from the node's own snapshot or the leader's */
    REPAIR_ON_CAUGHT_UP, /* and a majority agrees, or none can be asked */
    REPAIR_ON_CONFIRMED, /* by a majority */

    /* A trial is independent of the phase. */
    REPAIR_ON_TRIAL_BEGUN,
    REPAIR_ON_TRIAL_ENDED,

    /* Evidence for a salvage file */
    REPAIR_ON_OUTVOTED,       /* the leader has gone back in time */
    REPAIR_ON_OTHERS_SKIPPED, /* an entry that this node has applied */
    REPAIR_ON_SAVED,
    REPAIR_EVENT_KINDS
};

enum repair_error {
    REPAIR_ERROR_LASTING,
    REPAIR_ERROR_IO,
    REPAIR_ERROR_RESOURCES, /* disk space, memory or file descriptors */
    REPAIR_ERROR_TOO_NEW,   /* only a newer release can apply the entry */
    REPAIR_ERRORS
};

struct repair_event {
    enum repair_event_kind kind;
    enum repair_error error;

    /* Facts that hold at that moment. */
    bool is_alone;           /* no other member can lead, or send a snapshot */
    bool follows_sole_voter; /* whose data then outweigh this node's without a witness */
    bool is_forked;          /* this node acknowledged entries that the leader lacks */
    bool is_trusted;         /* the applier uses the database */

    /* Facts about the entry. */
    bool crashes;        /* applying it ends the process */
    bool is_unlocated;   /* only its batch is known */
    bool is_in_snapshot; /* the node's own */
};

enum repair_action_kind {
    REPAIR_NOTHING,
    /* These three stop using the database. */
    REPAIR_REBUILD,
    REPAIR_REQUEST,
    REPAIR_EXIT,

    REPAIR_RECHECK,
    REPAIR_RETRY,    /* a rebuild, at once */
    REPAIR_DISTRUST, /* the replacement is readable, so give the database up */
    REPAIR_KEEP,     /* it is not, and the database may be the last good copy */
    REPAIR_CATCH_UP,
    REPAIR_SERVE,
    REPAIR_ACTION_KINDS
};

struct repair_action {
    enum repair_action_kind kind;
    bool retries;      /* REPAIR_REQUEST: start the retry timer */
    bool is_confirmed; /* the files from before the repair can be deleted */
};

/* Accepts every event in every state, and checks the invariants afterwards. */
struct repair_action repair_next(struct repair_state *r, struct repair_event event);

/* Whether to save the database before the leader's snapshot replaces it. */
enum repair_copy { REPAIR_COPY_NONE, REPAIR_COPY_IN_DOUBT, REPAIR_COPY_SURE };
enum repair_membership {
    REPAIR_NOT_LISTED,
    REPAIR_LISTED,
    REPAIR_DROPPED /* listed, but the snapshot lacks the node or its vote; it did not leave */
};
/* Reads only the facts of the moment from `now`. */
enum repair_copy repair_copy_wanted(const struct repair_state *r, struct repair_event now,
                                    enum repair_membership membership);

/* Whether a leader must hand over. On trial, it first waits for a majority to respond. */
bool repair_needs_successor(const struct repair_state *r, struct repair_event now,
                            bool has_waited);

static inline bool repair_is_recheck(const struct repair_state *r)
{
    return r->phase >= REPAIR_RECHECK_DUE;
}

static inline bool repair_is_due(const struct repair_state *r)
{
    return r->phase == REPAIR_REBUILD_DUE || r->phase == REPAIR_RECHECK_DUE;
}

/* It is due, or under way. */
static inline bool repair_is_rebuilding(const struct repair_state *r)
{
    return repair_is_due(r) || r->phase == REPAIR_REBUILDING ||
           r->phase == REPAIR_RECHECKING;
}

static inline bool repair_is_catching_up(const struct repair_state *r)
{
    return r->phase == REPAIR_CATCHING_UP || r->phase == REPAIR_RECHECK_CATCHING_UP;
}

/* Whether the node may serve its database. */
static inline bool repair_is_sound(const struct repair_state *r, bool is_trusted)
{
    return is_trusted && !repair_is_catching_up(r) && !r->is_on_trial;
}

#endif
