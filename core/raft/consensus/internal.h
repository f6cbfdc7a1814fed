/* SPDX-License-Identifier: MIT */
/*
 * What the files of core/raft/consensus share, and nobody else includes.
 *
 *     raft.c       one step: an event in, the duties of the role, effects out
 *     restore.c    from what is on disk to a machine
 *     election.c   timers, pre-vote, votes, becoming leader or follower
 *     failover.c   an early election when the leader has exited
 *     replicate.c  the leader's half of appending
 *     append.c     the follower's half
 *     progress.c   what a leader knows of one peer
 *     quorum.c     what a majority has in common
 *     read.c       reads that wait for a confirmation
 *     read_lease.c commits wait for members that serve reads
 *     transfer.c   handing leadership over
 *     member.c     changing the configuration
 *     config.c     configurations as values
 *     snapshot.c   offering, taking, installing
 *     durable.c    tickets and our own disk
 *     entries.c    the log: terms of all of it, the newest entries themselves
 *     trace.c      the last thousand things that happened
 *
 * A failed allocation anywhere sets raft.failed.  The step then returns no effects but
 * out_of_memory, and so does every later one: to its peers the node has crashed before
 * that step, which is the one kind of failure that the protocol is built for.
 */
#ifndef CORE_RAFT_INTERNAL_H
#define CORE_RAFT_INTERNAL_H

#include "core/base/arena.h"
#include "core/base/rand.h"
#include "core/raft/consensus/raft.h"

/* --- mistakes to make on purpose -------------------------------------------------
 *
 * tests/unit/raft/consensus/test_mutations.c builds this directory with RAFT_MUTATIONS and shows
 * that the simulation notices each of them.  In every other build raft_mutated() is the
 * constant false. */

enum raft_mutations {
    RAFT_MUT_NONE,
    RAFT_MUT_VOTE_UNSAVED,       /* a vote leaves without being on disk */
    RAFT_MUT_COMMIT_OLD_TERM,    /* older terms commit by counting (paper, fig. 8) */
    RAFT_MUT_NO_PRE_VOTE,        /* candidates ask nobody before they raise the term */
    RAFT_MUT_READ_UNCONFIRMED,   /* reads are answered without asking a quorum */
    RAFT_MUT_ACK_BEFORE_SYNC,    /* a follower promises what its disk does not have */
    RAFT_MUT_ACK_OVERTAKES_SYNC, /* the same, only when the step itself wrote nothing */
    RAFT_MUT_CHANGE_TOO_EARLY,   /* members change before the own term has committed */
    RAFT_MUT_ANY_DIRECTORY,      /* who lost its disk counts like everybody else */
    RAFT_MUT_REPLACED_LATE, /* a node ignores its replacement during a membership change */
    RAFT_MUT_TRANSFER_NEVER_EXPIRES, /* TIMEOUT_NOW outlives its transfer */
    RAFT_MUT_FORGETFUL, /* who lacks what it promised goes on as if nothing was */
    /* Each breaks one rule of read_lease.c. */
    RAFT_MUT_LEASE_BEFORE_LISTED,
    RAFT_MUT_LEASE_BEFORE_FIRST_COMMIT,
    RAFT_MUT_LEASE_NOT_AWAITED,
    RAFT_MUT_LEASE_UNCONFIRMED,
    RAFT_MUT_LEASE_WHILE_BEHIND,
    RAFT_MUT_LEASE_FROM_GRANT,
    RAFT_MUT_LEASE_WITHOUT_MARGIN,
    RAFT_MUT_LEASE_ENDS_AT_ELECTION,
    RAFT_MUT_LEASE_ENDS_AT_REMOVAL,
    RAFT_MUT_LEASE_AHEAD_OF_LEADER,
    RAFT_MUT_LEASE_SEES_COMMIT,
    RAFT_MUT_LEASE_OUTLIVES_RELEASE,
    RAFT_MUT_LEASE_GRANTED_AFTER_RELEASE,
    /* Each mistakes a slow link or disk for a fault. */
    RAFT_MUT_NO_EXPRESS,           /* heartbeats wait behind entries */
    RAFT_MUT_READS_NOT_EXPRESS,    /* only read rounds do */
    RAFT_MUT_STEP_DOWN_BY_SENDING, /* the round trip counts as silence */
    RAFT_MUT_TRANSFER_UNCOMMITTED  /* the successor campaigns while writes are pending */
};

#ifdef RAFT_MUTATIONS
extern enum raft_mutations raft_mutation;
static inline bool raft_mutated(enum raft_mutations m)
{
    return raft_mutation == m;
}
#else
static inline bool raft_mutated(enum raft_mutations m)
{
    (void)m;
    return false;
}
#endif

/* --- the log (entries.c) ------------------------------------------------------------ */

/*
 *      dropped     only on disk      cached
 *    |---------|-----------------|-----------|
 *              base                          last        base <= snap_index <= last
 */
struct raft_log {
    uint64_t snap_index, snap_term; /* of the newest durable snapshot; 0, 0 = none */
    uint64_t base;                  /* the index before the first entry */
    uint64_t base_term;             /* 0 = not known (or base is 0) */
    uint64_t last;
    struct raft_run *runs; /* owned; in order; covers base + 1 .. last */
    size_t n_runs, cap_runs;

    struct raft_entry *ring; /* owned; the newest n_ring entries, the oldest at head */
    size_t head, n_ring, cap_ring;
    size_t ring_bytes, max_ring_bytes;
};

void entries_init(struct raft_log *l, uint64_t snap_index, uint64_t snap_term,
                  size_t cache_bytes);
void entries_fini(struct raft_log *l);
uint64_t entries_term(const struct raft_log *l,
                      uint64_t index); /* 0 = not known, and of index 0 */
bool entries_knows(const struct raft_log *l,
                   uint64_t index); /* may an append start after it? */
uint64_t entries_run_start(const struct raft_log *l,
                           uint64_t index); /* first kept of the same term */
uint64_t entries_last_upto_term(const struct raft_log *l,
                                uint64_t term); /* base when there is none */
const struct raft_entry *entries_cached(const struct raft_log *l,
                                        uint64_t index); /* or NULL */
/* Append *e, whose index follows the last, and take over the caller's reference to its
 * payload, also on failure (false: out of memory, nothing changed). */
bool entries_append(struct raft_log *l, const struct raft_entry *e);
void entries_truncate(struct raft_log *l, uint64_t from); /* entries >= from are gone */
void entries_reset(struct raft_log *l, uint64_t index, uint64_t term);
void entries_drop_upto(struct raft_log *l, uint64_t base);
/* Bring the cache back to its size, by entries below keep. */
void entries_evict(struct raft_log *l, uint64_t keep);

/* --- configurations (config.c, member.c) -------------------------------------------- */

struct raft_history { /* all configurations since the snapshot, oldest first; never none
                       */
    struct raft_config *at; /* owned */
    size_t n, cap;
};

/* --- read leases (read_lease.c) ----------------------------------------------------- */

struct lease_request { /* accepted, and waiting for a quorum */
    uint64_t stamp;    /* 0 = none */
    uint64_t position; /* as of a read (read.c) */
};

struct peer_lease {
    uint32_t period_ms; /* as listed; 0 = no holder */
    uint64_t until_ms;  /* commits wait for it until then; 0 = they do not */
    uint64_t match;     /* as reported by the listed directory */
    uint64_t target,
        target_ms; /* the entry that it needs for a renewal, and since when */
    struct lease_request request;
    uint64_t granted;         /* the newest confirmed stamp */
    uint64_t process;         /* whose request was accepted last; 0 = none in this term */
    uint64_t others_until_ms; /* the leases accepted for other processes end then */
    uint64_t released;        /* the last process that gave up its lease */

    /* For raft_peer(). */
    uint64_t expiries, rounds, delay_ms;
    uint64_t round_index, blocks_since_ms;
};

struct raft_leases {
    struct raft_lease_input input;
    uint64_t held_until_ms; /* of input.clock_ms */
    bool released;          /* for the rest of this process's life */
    uint64_t released_term; /* whose leader has confirmed that */

    /* Leader. */
    bool own_is_listed;
    struct lease_request own;
    uint32_t shortest_ms; /* of all periods; 0 = there is no holder */
    uint64_t barrier_ms;  /* nothing commits before then */
    bool blocks;          /* an entry has a quorum, and waits only for a lease */
};

/* --- a leader's view of one peer (progress.c) --------------------------------------- */

/* Appends on their way to one peer; further entries share the next one. */
enum { INFLIGHT_MAX = 256 };
/* More than this in flight can delay a heartbeat: a thin link takes long to carry it, and
 * TCP's slow start needs several round trips. */
enum { BACKLOG_BYTES = 8 << 10 };
enum { GRACE_ROUND_TRIPS = 3, FAILED_SENDS_MAX = 2 };

/*
 *               agrees on a position              its log ends before ours begins
 *      PROBE ------------------------> PIPELINE -----------------------------+
 *        ^ ^   refuses, or is lost        |                                  v
 *        | +------------------------------+                              SNAPSHOT
 *        +-------------------------------------------------------------------+
 *                            holds the snapshot
 */
enum progress_mode {
    PROGRESS_PROBE,    /* one append at a time, to find where the logs agree */
    PROGRESS_PIPELINE, /* many, next runs ahead of match */
    PROGRESS_SNAPSHOT  /* waits for a snapshot; heartbeats say nothing about the log */
};

struct progress {
    char id[RAFT_ID_MAX + 1];
    bool voter;
    uint64_t listed;    /* its directory in the configuration ... */
    uint64_t directory; /* ... and as it says itself; 0 = not heard yet */
    enum progress_mode mode;
    uint64_t mode_ms;     /* since when; refusals of what was sent before are old news */
    uint64_t match, next; /* match < next, always */
    uint64_t matched_ms;  /* sending time of the append that match was last proved with */
    uint64_t contact_ms;  /* newest sending time it answered to; 0 = none in this term */
    uint64_t heard_ms;    /* when its last response arrived; 0 likewise */
    uint64_t clock_ms;    /* its own clock, as last reported; 0 = not known ... */
    uint64_t clock_heard_ms; /* ... and when that report arrived */
    uint64_t read;           /* newest read position it has confirmed ... */
    uint64_t read_sent;      /* ... and been asked for, other than behind a backlog */
    bool read_first;         /* it was in the quorum that confirmed the last read round */
    uint64_t sent_ms;        /* when it was last sent something */
    uint64_t prompt_ms;      /* the same, other than behind a backlog */
    uint64_t commit_sent;    /* newest commit index it was told */
    uint64_t lost_ms;        /* when its connection last broke; 0 = never */
    uint32_t
        failed_sends; /* connections that broke with entries in flight, since match last grew */
    bool lost;        /* its connection was, since it answered last */
    bool waiting;         /* PROBE: the probe is not answered yet */
    bool bare;            /* PROBE: no entries with the probe, agreement is doubtful */
    bool loading;         /* PIPELINE: entries are being read from disk for it */
    bool streaming;       /* SNAPSHOT: one is being sent */
    uint64_t retry_ms;    /* not before: offer a snapshot again, read from disk again */
    uint64_t outgrown_ms; /* when the log last grew since it is ahead */
    uint64_t claimed;     /* a reader's first word of how far it is ahead; 0 = none */
    struct peer_lease lease;
    struct raft_fitness fitness; /* as it last reported */
    struct inflight {
        uint64_t last;
        size_t bytes;
        uint64_t sent_ms;
    } flight[INFLIGHT_MAX]; /* a ring */
    size_t flight_head, flight_n, flight_bytes;
};

struct raft_progresses {
    struct progress *at; /* owned; the other members, by id */
    size_t n;
};

struct progress *progress_find(struct raft *r, const char *id);
/* Make the peers those of the newest configuration, keeping what is known. */
void progress_rebuild(struct raft *r);
void progress_probe(const struct raft *r, struct progress *p, uint64_t next, bool bare);
void progress_pipeline(const struct raft *r, struct progress *p);
bool progress_window_open(const struct raft *r, const struct progress *p);
void progress_sent(const struct raft *r, struct progress *p, uint64_t last, size_t bytes);
/* The peer holds everything up to match, durably. */
void progress_match(struct progress *p, uint64_t match);
/* Has it been heard within the time after which followers give a leader up? */
bool progress_answers(const struct raft *r, const struct progress *p);
/* Whether it could receive the whole log within the time limit of a transfer. */
bool progress_is_current(const struct raft *r, const struct progress *p);
/* Whether an ordinary heartbeat might reach it late. */
bool progress_is_backlogged(const struct raft *r, const struct progress *p);
/* How much longer than usual its link may be silent. */
uint32_t progress_grace_ms(const struct raft *r, const struct progress *p);
/* When an ordinary heartbeat is due. */
uint64_t progress_due_ms(const struct raft *r, const struct progress *p);
/* When replicate_prompt() is due; UINT64_MAX: never. */
uint64_t progress_prompt_due_ms(const struct raft *r, const struct progress *p);

/* --- the machine -------------------------------------------------------------------- */

enum raft_grant { GRANT_NONE, GRANT_UNPROVEN, GRANT_SURE };

struct raft_outbox {
    struct raft_message *at; /* owned */
    size_t n, cap;
};

struct raft_waiting_read {
    uint64_t id, position, index;
};

struct raft_unsynced {
    uint64_t ticket;
    uint64_t last; /* the log's end as of this ticket, as far as it still stands */
};

enum { SYNC_SAMPLES = 3 };

struct raft_syncs { /* the source of raft_disk() */
    struct {
        uint64_t ticket; /* 0 = none */
        uint64_t last;   /* the end of the log then */
        uint64_t began_ms, committed_ms;
    } sample;                       /* in progress */
    uint32_t took_ms[SYNC_SAMPLES]; /* a ring */
    unsigned count, lagging;
    uint64_t lagging_since_ms;
};

enum { RAFT_TRACE_MAX = 1000, RAFT_TRACE_PEER_MAX = 40 };

struct raft_trace_record {
    uint64_t now_ms, a, b;
    uint8_t what; /* enum trace_what */
    char peer[RAFT_TRACE_PEER_MAX];
};

struct raft_failover {
    uint64_t term, until_ms;         /* active in this term, before this time */
    uint64_t request_ms;             /* when to request pre-votes next */
    char supported[RAFT_ID_MAX + 1]; /* has our pre-vote until then; "" = none */
};

struct raft {
    char id[RAFT_ID_MAX + 1];
    struct raft_options o; /* with defaults filled in */
    uint32_t interval_ms;  /* between heartbeats */
    struct rand rand;

    bool started, restored_any, hard_later;
    bool failed; /* out of memory: no further effects */
    uint64_t now_ms;

    /* on disk */
    uint64_t term;
    char vote[RAFT_ID_MAX + 1]; /* "" = none in this term */
    uint64_t vote_directory;    /* of whom it was given to; not on disk, 0 = not known */
    struct raft_log log;
    struct raft_history configs;    /* the last one is in force, committed or not */
    bool unlisted;                  /* it has members without a directory */
    bool config_lost;               /* the last one is of an entry that is lost */
    uint64_t owed_index, owed_term; /* raft_restore_owed() */
    bool unproven;                  /* raft_restore_unproven() */
    uint64_t followed_term; /* its leader missed nothing here that it was promised */
    struct raft_catch_up catch_up;
    uint64_t needed_from; /* as last announced by a leader, which may be this node */
    uint64_t damaged_to;  /* entries up to here cannot be sent to anybody, or must not;
                            they go with the next snapshot that covers them */

    /* our disk */
    uint64_t ticket;                /* newest given out */
    uint64_t synced;                /* newest reported back */
    uint64_t hard_ticket;           /* newest that term and vote were part of */
    uint64_t durable;               /* up to here, the log as it is now is on our disk */
    struct raft_unsynced *unsynced; /* owned; ring of cap_unsynced, the oldest at head */
    size_t unsynced_head, n_unsynced, cap_unsynced;
    struct raft_syncs syncs;

    uint64_t started_ms;
    uint64_t heard_origin; /* of the leader's data, as of its last append */
    uint64_t heard_commit, heard_commit_ms; /* what it had committed then, and when */
    uint64_t heard_term, heard_sent_ms;     /* of the append that said so */
    bool foreign_log;     /* what was found on disk goes on from other data */
    uint64_t forked_term; /* its leader lacks what was committed here; 0 = none did */
    char shunned[RAFT_ID_MAX + 1]; /* that leader, as raft_shunned() has it */
    uint64_t listed; /* our directory, as others have it (member_told()); 0 = not told */
    enum raft_role role;
    char leader[RAFT_ID_MAX + 1]; /* "" = not known */
    uint64_t contact_ms;          /* when the leader was last heard; 0 = never */
    uint64_t transfer_term;       /* the latest that a transfer of leadership began */
    uint32_t patience_ms;         /* so long after that it is still believed to lead */
    uint64_t leader_ms;           /* its clock's time then, or a little less */
    uint64_t in_touch_ms;         /* see raft_in_touch_ms() */
    uint64_t backlog_ms;  /* what is heard before may have been sent long ago; 0 = none */
    uint32_t unled;       /* terms that began one after the other without a leader */
    uint64_t answered_ms; /* when it was last told that we are here, ahead of a sync */
    uint64_t timer_ms;    /* not leader: campaign at this time; UINT64_MAX = never */
    uint64_t commit;      /* <= log.last, always */
    uint64_t apply_to;    /* committed and durable here; never falls */
    bool campaigned;      /* since it was started */
    struct raft_fitness fitness;
    bool reluctant;  /* to lead */
    uint32_t waived; /* times it has let others campaign first */

    struct raft_failover failover;
    struct raft_leases leases;

    /* candidates, of either kind: answers by place in the newest configuration */
    enum raft_grant granted[RAFT_MEMBERS_MAX];
    char heard_unproven[RAFT_ID_MAX + 1]; /* who said so last, since there was a leader */
    uint64_t vote_ticket;                 /* our own vote counts when this is synced */

    /* leader */
    struct raft_progresses peers;
    uint64_t since_ms;        /* of the election */
    uint64_t noop;            /* first entry of the own term; 0 = not leader */
    size_t uncommitted_bytes; /* of entries >= noop and > commit */
    uint64_t read_position;   /* of the newest read */
    uint64_t read_round;    /* newest position that a round of heartbeats was sent for */
    uint64_t read_round_ms; /* when that round began */
    uint64_t read_broadcast_ms;      /* when a round last went to all voters */
    uint64_t read_confirmed;         /* newest position that a quorum has confirmed */
    uint64_t step_down_ms;           /* see raft_step_down_ms() */
    uint64_t read_lease_ms;          /* see raft_lease_end_ms() */
    struct raft_waiting_read *reads; /* owned; by position */
    size_t n_reads, cap_reads;
    struct {
        char to[RAFT_ID_MAX + 1]; /* "" = none under way */
        uint64_t deadline_ms;
        uint64_t match;       /* of the successor, when the deadline was set */
        uint64_t told_ms;     /* when TIMEOUT_NOW was last sent; 0 = not yet */
        uint64_t start_by_ms; /* a successor that starts later would miss the deadline */
    } transfer;

    /* the step being made */
    struct raft_effects *fx;
    bool writes, saves_hard; /* there is durable work; term and vote are part of it */
    uint64_t append_from;    /* entries >= this were appended; 0 = none */
    enum raft_role was_role;
    uint64_t was_term;
    char was_leader[RAFT_ID_MAX + 1];
    struct raft_outbox now, after;
    struct arena arena; /* arrays of the effects */
    struct blob **held; /* owned; references kept until the next step */
    size_t n_held, cap_held;
    struct raft_read_result *results; /* owned */
    size_t cap_results;
    struct raft_load *loads; /* owned */
    size_t cap_loads;
    struct raft_send_snapshot *sends; /* owned */
    size_t cap_sends;

    struct raft_trace_record *trace; /* owned; ring of RAFT_TRACE_MAX */
    uint64_t traced;                 /* records ever made */
};

/* --- raft.c ------------------------------------------------------------------------- */

/* Room for one more item; false and r->failed when out of memory. */
bool raft_room(struct raft *r, void *array, size_t *cap, size_t n, size_t item_size);
/* A new message in box, addressed and with our term; NULL when out of memory. */
struct raft_message *raft_post(struct raft *r, struct raft_outbox *box,
                               enum raft_message_type type, const char *to);
/* Append to the log; takes the reference to payload.  False when out of memory. */
bool raft_append_entry(struct raft *r, uint64_t term, uint8_t type, struct blob *payload);
void raft_commit_to(struct raft *r, uint64_t index);
void raft_copy_id(char to[RAFT_ID_MAX + 1], const char *from);

/* --- restore.c ---------------------------------------------------------------------- */

void restore_finish(
    struct raft *r); /* in the first step: the log that was found is complete */

/* --- durable.c ---------------------------------------------------------------------- */

uint64_t durable_write(struct raft *r); /* this step writes: the ticket it will have */
uint64_t
durable_save_hard(struct raft *r);     /* the same, and term and vote are part of it */
bool durable_end_step(struct raft *r); /* give out the ticket */
void durable_synced(struct raft *r, uint64_t ticket);
void durable_cut(struct raft *r,
                 uint64_t last); /* what was written beyond last is void */
void durable_reset(struct raft *r,
                   uint64_t index); /* a durable snapshot stands for the log */

/* --- election.c --------------------------------------------------------------------- */

void election_start(struct raft *r); /* the first step */
void election_prove(struct raft *r);
void election_settle(struct raft *r); /* timers, and votes that may now count */
void election_request_pre_votes(struct raft *r); /* does not reset the timer */
void election_on_peer_connected(struct raft *r, const char *peer);
void election_campaign(struct raft *r, bool transfer);
/* Become or stay a follower in term (>= ours) of leader ("" = not known). */
void election_follow(struct raft *r, uint64_t term, const char *leader);
/* A message of the leader's. */
void election_on_leader(struct raft *r, const struct raft_message *m);
/* It spoke when its clock showed leader_ms. */
void election_heard_leader(struct raft *r, const char *leader, uint64_t leader_ms);
void election_config_changed(struct raft *r);
bool election_hears_leader(const struct raft *r);
void election_on_pre_vote(struct raft *r, const struct raft_message *m);
void election_on_pre_vote_reply(struct raft *r, const struct raft_message *m);
void election_on_vote(struct raft *r, const struct raft_message *m);
void election_on_vote_reply(struct raft *r, const struct raft_message *m);

/* --- failover.c --------------------------------------------------------------------- */

bool failover_active(const struct raft *r);
void failover_on_start(struct raft *r);
void failover_on_peer_exited(struct raft *r, const char *peer);
void failover_on_pre_vote(struct raft *r, const struct raft_message *m);
/* The pre-vote request m is otherwise acceptable.  Returns whether to grant it. */
bool failover_support(struct raft *r, const struct raft_message *m);
uint64_t failover_deadline_ms(const struct raft *r); /* timer_ms at the latest */
void failover_settle(struct raft *r);

/* --- replicate.c, append.c, snapshot.c ---------------------------------------------- */

void replicate_push(struct raft *r, struct progress *p); /* whatever may be sent now */
/* Can we send what comes after index? */
bool replicate_may_follow(const struct raft *r, uint64_t index);
void replicate_heartbeat(struct raft *r, struct progress *p);
/* A heartbeat that arrives without delay: an express one if the peer has a backlog. */
void replicate_prompt(struct raft *r, struct progress *p);
void replicate_on_reply(struct raft *r, struct progress *p, const struct raft_message *m);
void replicate_on_loaded(struct raft *r, const struct raft_event *e);
void replicate_on_peer_lost(struct raft *r, const char *peer);
void replicate_on_peer_connected(struct raft *r, const char *peer);
enum err replicate_propose(struct raft *r, const struct raft_event *e);

bool append_message_valid(const struct raft_message *m);
void append_on_message(struct raft *r, const struct raft_message *m);
void append_refuse_stale(struct raft *r, const struct raft_message *m);
/* Respond to the leader without waiting for its next append. */
void append_report(struct raft *r);
void append_on_part(struct raft *r, const char *peer);
/* theirs: the term of what the leader has where our commit index is; 0: not known. */
void append_look_for_fork(struct raft *r, const char *leader, uint64_t theirs);
/* This term's leader has another history, and no majority is known to follow it yet. */
bool append_leader_is_shunned(const struct raft *r);
/* The leader, whose data are of that origin, has others than we: a snapshot of it takes
 * the place of all that is here. */
bool append_is_superseded(const struct raft *r, uint64_t origin);

void snapshot_wanted(struct raft *r,
                     struct progress *p); /* its log ends before ours begins */
void snapshot_push(struct raft *r, struct progress *p);
/* What is damaged in the log is as good as dropped from it, once a snapshot has it. */
void snapshot_pass_damage(struct raft *r, uint64_t damaged_to);
void snapshot_on_offer(struct raft *r, const struct raft_message *m);
void snapshot_on_reply(struct raft *r, struct progress *p, const struct raft_message *m);
void snapshot_on_sent(struct raft *r, const char *peer, uint64_t index, bool ok);
void snapshot_on_taken(struct raft *r, const struct raft_event *e);
void snapshot_on_installed(struct raft *r, const struct raft_event *e);

/* --- quorum.c ----------------------------------------------------------------------- */

struct quorum { /* what a majority of the voters has reached */
    uint64_t match, read, contact_ms, heard_ms;
    /* Every majority has a voter that responded since then and is still connected. */
    uint64_t connected_ms;
};
struct quorum quorum_reached(const struct raft *r);

/* --- read.c ------------------------------------------------------------------------- */

void read_ask(struct raft *r, uint64_t id);
void read_confirm(struct raft *r, uint64_t position);
void read_start_round(struct raft *r);
/* When a voter that the current round has left out must be asked; UINT64_MAX: never. */
uint64_t read_due_ms(const struct raft *r, const struct progress *p);
void read_fail_all(struct raft *r);

/* --- read_lease.c ------------------------------------------------------------------- */

void read_lease_add_request(const struct raft *r, struct raft_message *reply);
void read_lease_on_append(struct raft *r, const struct raft_message *m);
void read_lease_release(struct raft *r);
/* The rest is for the leader. These two run before and after its peers are rebuilt. */
void read_lease_outlast_dropped(struct raft *r);
void read_lease_configure(struct raft *r);
void read_lease_on_elected(struct raft *r);
void read_lease_on_reply(struct raft *r, struct progress *p,
                         const struct raft_message *m);
void read_lease_add_grant(const struct raft *r, const struct progress *p,
                          struct raft_message *append);
/* How much may commit, of the entries up to match that a quorum has. */
uint64_t read_lease_limit_commit(struct raft *r, uint64_t match);
void read_lease_settle(struct raft *r, const struct quorum *q);
/* The commit index that the peer may learn. */
uint64_t read_lease_commit_for(const struct raft *r, const struct progress *p);
uint32_t read_lease_interval_ms(const struct raft *r,
                                const struct progress *p); /* between heartbeats */
uint64_t read_lease_deadline_ms(const struct raft *r,
                                uint64_t at_ms); /* at_ms at the latest */

/* --- member.c ----------------------------------------------------------------------- */

const struct raft_config *member_config(const struct raft *r); /* the newest */
/* Does this node vote, as the member and with the directory that are listed? */
bool member_votes(const struct raft *r);
bool member_may_campaign(const struct raft *r);
bool member_may_ask(const struct raft *r); /* for pre-votes */
bool member_alone(const struct raft *r);   /* we are the only voter */
/* Is this the answer of a member, from the directory that is listed? */
bool member_sent(struct raft *r, const struct raft_message *m);
/* The sender's configuration is at least as new as ours: what does it say of us? */
void member_told(struct raft *r, const struct raft_message *m);
/* Are our data of another origin than the sender's? */
bool member_of_other_origin(const struct raft *r, uint64_t origin);
/* Since an operator gave this node its configuration there is no entry in its log. */
bool member_is_recovered(const struct raft *r);
/* Leader: list the directories of those who are listed without one. */
void member_list_directories(struct raft *r);
enum err member_change(struct raft *r, const struct raft_event *e);
enum err member_bootstrap(struct raft *r, const struct raft_config *c);
bool member_appended(struct raft *r, uint64_t index, const struct blob *payload);
/* One that is in force without being in the log. */
bool member_remember(struct raft *r, const struct raft_config *c);
void member_truncated(struct raft *r, uint64_t from);
bool member_reset(struct raft *r,
                  const struct raft_config *c); /* a snapshot's, instead of all */
void member_forget_before(struct raft *r, uint64_t index);

/* --- transfer.c --------------------------------------------------------------------- */

enum err transfer_start(struct raft *r, const char *to);
void transfer_settle(struct raft *r);
void transfer_end(struct raft *r, bool done);
bool transfer_active(const struct raft *r);
void transfer_farewell(
    struct raft *r); /* we leave the cluster: wake the best successor */
void transfer_on_timeout_now(struct raft *r, const struct raft_message *m);

/* --- trace.c ------------------------------------------------------------------------ */

enum trace_what {
    TRACE_STARTED,
    TRACE_PRE_CANDIDATE,
    TRACE_CANDIDATE,
    TRACE_LEADER,
    TRACE_FOLLOWS,
    TRACE_NO_LEADER,
    TRACE_TERM,
    TRACE_VOTED,
    TRACE_VOTE_REFUSED,
    TRACE_LEASE_LOST,
    TRACE_REMOVED,
    TRACE_APPEND_REFUSED,
    TRACE_BACKED_OFF,
    TRACE_LOG_LOST,
    TRACE_FORGOTTEN,
    TRACE_FORKED,
    TRACE_STRANGER,
    TRACE_TRUNCATED,
    TRACE_RESET,
    TRACE_CONFIG,
    TRACE_CONFIG_REVERTED,
    TRACE_SNAPSHOT_WANTED,
    TRACE_SNAPSHOT_OFFERED,
    TRACE_SNAPSHOT_TAKEN,
    TRACE_SNAPSHOT_INSTALLED,
    TRACE_TRANSFER,
    TRACE_TIMEOUT_NOW,
    TRACE_TRANSFER_ENDED,
    TRACE_PEER_LOST,
    TRACE_LEADER_EXITED,
    TRACE_NONSENSE,
    TRACE_NO_MEMORY
};
void trace(struct raft *r, enum trace_what what, const char *peer, uint64_t a,
           uint64_t b);

#endif
