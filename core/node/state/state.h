/* SPDX-License-Identifier: MIT */
/*
 * Node state: what any thread may know about the node, and whether it may serve.
 *
 * The node loop publishes facts and the member list. Components set conditions, and the table in
 * admission.c says which conditions refuse which access [architecture#admission].
 *
 * Owner: the runtime. Thread: any, unless a function says otherwise. No function waits for the
 * node loop, so all of them work while it hangs on the disk.
 */
#ifndef CORE_NODE_STATE_STATE_H
#define CORE_NODE_STATE_STATE_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "core/base/err.h"
#include "core/base/lineage.h"
#include "core/fsm/request/node_vitals.h"

struct clock;
struct node_state; /* opaque */

struct state_options { /* all borrowed */
    const char *id;
    const struct clock *clock;
    bool wants_vote; /* false for a read replica */
    uint32_t heartbeat_ms;
    uint64_t (*applied_index)(void *host);
    /* Whether a write waits for disk space. If so, fills why, which may be NULL. */
    bool (*disk_is_full)(void *host, struct why *why);
    void *host;
};

/* The state starts with NODE_CLOSED set. Fails with ERR_NOMEM. */
MUST_USE enum err state_new(struct node_state **out, const struct state_options *o,
                            struct why *why);
void state_free(struct node_state *s); /* NULL is allowed */

/* The node's monotonic clock. */
uint64_t state_now_ms(const struct node_state *s);

/* --- facts ------------------------------------------------------------------------ */

struct node_facts {
    uint64_t term, last_index;
    uint64_t commit, commit_term;
    uint64_t config_index; /* of the committed configuration */
    uint64_t lease_end_ms, last_contact_ms, in_touch_ms; /* as in raft.h */
    uint64_t leader_commit, leader_commit_ms;            /* raft_leader_commit() */
    bool leader, has_leader;
    bool caught_up;             /* leader: all entries of earlier terms are applied */
    bool replaced, turned_away; /* raft_is_replaced(), raft_is_turned_away() */
    bool
        handed_over; /* the election that follows a transfer of leadership is under way */
};

/* Node loop, or before it starts. */
void state_publish(struct node_state *s, const struct node_facts *facts);
/* All facts are from one state_publish(). Takes no lock. */
void state_read(const struct node_state *s, struct node_facts *out);
/* Node loop: no reader relies on the leader lease once this has returned. */
void state_end_lease(struct node_state *s);

bool state_is_leader(const struct node_state *s);
bool state_is_caught_up(const struct node_state *s);
bool state_has_leader(const struct node_state *s); /* false while closed */
uint64_t state_term(const struct node_state *s);
uint64_t state_commit_index(const struct node_state *s);
/* Whether the leader was lost so recently that an election is probably under way. */
bool state_had_leader(const struct node_state *s);
/* The same, but only after a transfer of leadership. */
bool state_awaits_successor(const struct node_state *s);
/* Whether the leader was heard within half an election timeout. */
bool state_hears_leader(const struct node_state *s);
/* Node loop: since when a leader has been known. */
uint64_t state_leader_found_ms(const struct node_state *s);
/* Whether the node has applied what was committed when it first heard a leader or became one. */
bool state_is_filled(struct node_state *s);

/* The database has everything that was committed at this time; 0 = unknown. */
uint64_t state_data_ms(const struct node_state *s);
/* Node loop: the database may have been replaced by an older one. */
void state_reset_data_age(struct node_state *s);

/* Written by standing on the node loop. */
struct node_identity {
    _Atomic uint64_t cluster_id; /* 0 = not part of a cluster yet */
    _Atomic uint64_t directory;  /* the ID of the data directory */
    _Atomic uint64_t assignment; /* as in struct role */
};
struct node_identity *state_identity(struct node_state *s);

/* --- members ---------------------------------------------------------------------- */

/* Node loop. leader_id is "" if unknown. Out of memory, the member list is empty. */
void state_publish_members(struct node_state *s, const struct raft_config *config,
                           const char *leader_id, const char *leader_addr);
/* The leader's ID and Raft address, "" if unknown. Returns whether it is known. */
bool state_leader(struct node_state *s, char *id, size_t id_size, char *addr,
                  size_t addr_size);
/* Copy the latest configuration, committed or not. On ERR_OK the caller owns *out. */
MUST_USE enum err state_members(struct node_state *s, struct raft_config *out);
/* False if the configuration does not list this node. */
bool state_own_member(struct node_state *s, struct raft_member *out);
bool state_is_voter(const struct node_state *s); /* in the configuration */
bool state_wants_to_vote(const struct node_state *s);
void state_set_wants_to_vote(struct node_state *s, bool wants);
/* Block until a leader is known and, on the leader, caught up. False on timeout or failure. */
bool state_wait_ready(struct node_state *s, unsigned timeout_ms);

/* --- the cluster's health (core/node/duties/vitals.h) ------------------------------ */

void state_publish_vitals(struct node_state *s, const struct node_vitals *vitals);
/* False if there is no current assessment. Then all is zero but what this node knows of a split. */
bool state_vitals(struct node_state *s, struct node_vitals *out);
/* Whether this node has lately met one from the other side of a recovery. */
void state_set_split(struct node_state *s, bool split);
bool state_is_split(const struct node_state *s);
/* Has the cluster had a quorum, apart from brief gaps, ever since this node last saw it complete?
 * Then no member has been recovered after a quorum loss. The answer expires unless it is renewed. */
void state_renew_kept_quorum(struct node_state *s, uint64_t until_ms);
bool state_has_kept_quorum(struct node_state *s);
/* Of this node's first certificate; 0 = none. */
void state_set_certificate_expiry(struct node_state *s, int64_t at_unix);
int64_t state_certificate_expiry(const struct node_state *s);
struct lineage state_lineage(const struct node_state *s);

/* --- why there is no leader ------------------------------------------------------- */

enum { STATE_DIAGNOSIS_MAX = 700 };

/* Why no leader can be elected; "" if one can. */
void state_set_diagnosis(struct node_state *s, const char *text);
void state_diagnosis(struct node_state *s, char *out, size_t size);
/* What a joining node is waiting for; "" if nothing. */
void state_set_waiting_for(struct node_state *s, const char *text);
/* The diagnosis, or else what the node is waiting for. */
void state_why_no_leader(struct node_state *s, char *out, size_t size);
/* Append that to an ERR_NO_LEADER. Clients match the prefix "leader not found". */
void state_explain_no_leader(struct node_state *s, struct why *why);

/* --- conditions and admission ----------------------------------------------------- */

enum node_condition {
    NODE_OK,
    /* Set and cleared by the component that is named. */
    NODE_CLOSED,    /* runtime: not started, stopping or failed */
    NODE_FAILED,    /* runtime: a fatal error; implies NODE_CLOSED */
    NODE_DISOWNED,  /* standing: a member of another cluster; has a reason */
    NODE_UNSOUND,   /* standing, for heal: the database is under repair; has a reason */
    NODE_ON_TRIAL,  /* the same: unsound until a quorum confirms it; has a reason */
    NODE_JOINING,   /* core/server */
    NODE_RESTORING, /* core/backup: the empty database awaits a backup */
    NODE_SWITCHING, /* succession: the cluster is about to change its SQLite */
    NODE_LOST_ENTRIES, /* runtime, at startup; ends once the node has caught up */
    NODE_UNFILLED,     /* state_set_unfilled(); ends once the log is replayed */
    /* Derived when read. */
    NODE_NOT_LEADER,
    NODE_DISK_FULL,
    NODE_TURNED_AWAY,
    NODE_CATCHING_UP, /* joining, or not state_is_filled() */
    NODE_AWAITING_VOTE,
    NODE_CONDITIONS
};

/* Not for derived conditions. reason is copied, and is NULL for a condition without one. */
void state_set(struct node_state *s, enum node_condition c, const char *reason);
void state_clear(struct node_state *s, enum node_condition c);
/* The database started empty, and the log to replay ends at last_index; 0 = nothing to replay. */
void state_set_unfilled(struct node_state *s, uint64_t last_index);
bool state_holds(struct node_state *s, enum node_condition c);

/* A request is checked at each stage of its path, since conditions change while it waits. */
enum node_access {
    ACCESS_STATUS,        /* /status, /nodes, membership changes, maintenance */
    ACCESS_LOCAL,         /* on arrival: reads, transactions, snapshots, /db/sql */
    ACCESS_WRITE,         /* on arrival: writes, membership changes, step-down */
    ACCESS_CLASSIFY,      /* /db/request above level none, before its SQL is classified */
    ACCESS_READ_NONE,     /* a read at level none */
    ACCESS_READ_LEADER,   /* a read at any other level */
    ACCESS_READ_LEASED,   /* before a read lease is published */
    ACCESS_DATABASE,      /* just before SQL runs, or an automatic restore is decided */
    ACCESS_PROPOSE,       /* on the leader's loop: any write */
    ACCESS_APPEND,        /* the same, after the request's own checks: all but a load */
    ACCESS_BACKUP_LOCAL,  /* on arrival, with noleader */
    ACCESS_BACKUP_LEADER, /* on arrival */
    ACCESS_BACKUP_COPY,   /* on the reader thread */
    ACCESS_LOAD,          /* /db/load, /boot */
    ACCESS_RESTORE,       /* the automatic restore's load */
    ACCESS_EXPORT,        /* incremental backup */
    ACCESS_READY,         /* /readyz, once a leader is known */
    NODE_ACCESSES
};

/* The first condition that refuses the access, or NODE_OK. Takes no lock. */
enum node_condition state_obstacle(struct node_state *s, enum node_access a);
/* The error for that condition. why may be NULL. */
enum err state_explain(struct node_state *s, enum node_condition c, enum node_access a,
                       struct why *why);
/* Both: ERR_OK without touching why, or the error of the first obstacle. */
MUST_USE enum err state_admit(struct node_state *s, enum node_access a, struct why *why);

#define STATE_TURNED_AWAY                                                                \
    "It gets nothing new, and has no vote, until the leader has admitted it again"

#endif
