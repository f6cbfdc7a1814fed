/* SPDX-License-Identifier: MIT */
/*
 * sim: whole clusters in one process, on simulated clocks, disks and network.
 *
 * The code under test is the real core/cluster/router and all below.  What it asks of the system
 * stands in a few headers, whose functions are linked from here instead (lane.h, loop.h,
 * readers.h, net.h, client.h, server.h, space.h, and rand_entropy()).  If the linker finds
 * something of these twice, the node has begun to use a function that is missing here.
 *
 *     world.c      time, events in order, the transcript
 *     host.c       a machine with one node: its disk, its restarts
 *     host_clock.c what time it is there
 *     lanes.c      the node's threads
 *     net.c        connections between hosts
 *     links.c      the rate and the queue of the links between them
 *     joins.c      how hosts ask to be let in; core/cluster/membership decides
 *     requests.c   what else a node is asked
 *     client.c     what clients ask, and what they may believe afterwards
 *     transactions.c  the same of those with transactions of several requests
 *     replays.c    a new leader's reservation for replays
 *     cancels.c    long writes, and their verdicts
 *     read_leases.c  followers that serve reads
 *     check.c      what must hold after every step
 *     duties.c     missed wake-ups, and the lease during a transfer
 *     losses.c     disks that are lost, or set back
 *     disks.c      disks that lose what was on them, or are full
 *     handovers.c  priorities and slow disks amid other faults
 *     settings.c   nodes that are started with other settings
 *     switches.c   upgrades, and the switch to the next SQLite
 *     splits.c     the operator resolves a divergence without a majority
 *     remedies.c   the operator follows a node's diagnosis
 *     shortcuts.c  cheap replacements for costly work at a start
 *     recovery.c   most members are lost, the others go on by hand
 *     chaos.c      a random run: a character, bad luck, then calm and progress
 *     lasting.c    progress under a fault that stays
 *     scenario.c   readable stories with a recorded end
 *     main.c       many seeds, one seed, scenarios
 *
 * Everything follows from the seed.  Time is in microseconds.
 */
#ifndef TESTS_SIM_SIM_H
#define TESTS_SIM_SIM_H

#include <inttypes.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

#include "core/base/clock.h"
#include "core/base/list.h"
#include "core/base/rand.h"
#include "core/node/repair/heal.h"
#include "core/node/snapshotter/snapshots.h"
#include "core/node/replica/member.h"
#include "core/node/runtime/internal.h"
#include "tests/lib/faulty_io.h"

enum {
    HOSTS = 8,
    CLIENTS = 8,
    KEYS = 4,
    HEARTBEAT_MS = 100,
    LEASE_MS = 80,
    GRANTS = 64,
    TERMS_MAX = 32768, /* each start that finds a corrupt log may skip 1,000 */
    FIRST_CLUSTER = 1,
    MS = 1000 /* microseconds */
};

struct sim;
struct host;
struct op;
struct tx;

/* --- world.c ------------------------------------------------------------------- */

struct event {
    uint64_t at, order;
    struct host *host; /* whose it is; NULL = the world's */
    uint64_t life;     /* of the host: it dies with it */
    void (*run)(struct sim *w, struct event *e);
    void (*drop)(struct event *e); /* when the host is gone; NULL = nothing to free */
    void *arg;
    uint64_t number;
};

void sim_post(struct sim *w, uint64_t delay_us, struct event e);
/* The same for a host; the event dies with it. */
void host_post(struct host *h, uint64_t delay_us,
               void (*run)(struct sim *w, struct event *e), void (*drop)(struct event *e),
               void *arg);
void sim_drop_events(struct sim *w, struct host *h);
void sim_run_until(struct sim *w, uint64_t end);

uint64_t sim_below(struct sim *w, uint64_t n); /* n = 0 gives 0 */
bool sim_chance(struct sim *w, uint32_t per_mille);

/* A line of the transcript; h may be NULL.  level 0: a story's; 1: a trace's. */
void sim_say(struct sim *w, int level, const struct host *h, const char *fmt, ...)
    PRINTF_LIKE(4, 5);
void sim_violated(struct sim *w, const char *fmt, ...) PRINTF_LIKE(2, 3);
uint64_t sim_mix(uint64_t h, uint64_t x);

/* --- host.c -------------------------------------------------------------------- */

struct durable { /* what a host has on its disk */
    uint64_t last, term;
    uint64_t held; /* by a snapshot, which has taken the place of a log */
    uint64_t now;  /* the term that it is in, durable or not */
    int vote;      /* for that host, in term; 0 = none, -1 = that was before it started */
};

struct host {
    struct sim *w;
    int number; /* from 1 */
    char id[8], addr[16], dir[100], scratch[110];
    int moves;           /* to other addresses */
    struct faulty *disk; /* owned; outlives the process */
    uint64_t directory;  /* number of what is on it; 0: it is empty */
    uint64_t cluster;    /* that it belongs to; 0: to none yet */
    struct faulty *copy; /* owned; of an earlier time, when it was copied; may be NULL */
    uint64_t copied;
    char copied_at[16];
    bool copied_alone;      /* when no other had a vote */
    uint64_t copied_config; /* the index of its configuration then */
    bool unproven;  /* it runs on a copy of its files, and has had no leader since */
    int hears_only; /* a leader's number, of hears_term: losses.c; 0 = everybody */
    uint64_t hears_term;
    bool non_voter;         /* it is started as one */
    uint32_t read_lease_ms; /* likewise */
    int32_t priority;       /* likewise */
    uint32_t sync_us;       /* of its own disk; 0 = at random, up to character.sync_us */
    uint32_t
        entry_us; /* to apply one entry; 0 = a batch takes up to character.apply_us */
    uint64_t
        slow_until; /* the end of its last job under entry_us, which calm cannot shorten */
    uint64_t stops_by; /* it has received SIGTERM, and exits by then; 0 = it has not */
    bool otherwise;    /* it is started with another -fk than the others */
    bool is_upgraded, was_upgraded; /* it has a program for the next SQLite; ever */
    bool has_switched;              /* it runs that */
    bool up, failed, member_of_story;
    bool to_hurt; /* with the next entry that is applied */
    bool noted;   /* it is down, but had power: how far its log is synced is noted */
    uint64_t life, paused_until;

    struct node *node; /* owned, as the next three, while it is up */
    struct metrics *metrics;
    struct logger *logger;    /* NULL: nobody wants to read it */
    struct db_reader *reader; /* for the checks */
    struct raft *raft;        /* the node's, as what follows */
    struct db *db;
    struct applier *applier;
    struct member *member;
    struct heal *heal;
    struct net *net;
    struct lane *wal_lane;
    struct router *router; /* owned, as the next two: joins.c */
    struct net_channel *to_ask;
    struct net_request *asking; /* to be let in; NULL: it is not */
    bool joined, again;         /* it was, since it began to ask; before that */
    bool asked_former;          /* cluster's leader for admission, after a recovery */
    bool avoids_former;         /* its -join names no node of that cluster */
    uint64_t first_joins;       /* requests from a start that any leader has considered */
    uint64_t
        dismissed_at;  /* the index of an operator's removal, since the last; 0 = none */
    bool disk_held;    /* by a story: what the wal lane is given stays there */
    bool readers_held; /* likewise, what the readers are given */
    bool is_leader;    /* as other threads see it */
    size_t errands;    /* that it has not answered yet: requests.c */
    struct {           /* on its way to the log: transactions.c */
        struct request_execute *commit; /* NULL: none is */
        uint64_t term, until;
    } held;

    struct clock clock;
    int64_t clock_offset_us, clock_ppm, wall_offset_us;
    uint64_t started_at, joined_at;
    uint64_t connected_at; /* when it last opened a connection for calls */

    uint64_t
        rotten_to; /* what was agreed when its disk was damaged, + 1; 0 = it is fine */
    uint64_t rotten_life; /* then */

    /* for the checks */
    uint64_t commit, term, applied;
    enum raft_role role;
    struct {
        uint64_t term;
        int from;
    } grants[GRANTS];
    size_t n_grants;
    struct durable durable;
    struct { /* not yet synced; owned */
        uint64_t ticket;
        struct durable then;
    } *writes;
    size_t n_writes, cap_writes;
    bool told; /* to campaign, by the message being stepped */
    char leader[RAFT_ID_MAX + 1];
    struct { /* what has been told of */
        int64_t taken, deltas, folds, restores;
        bool sound;
        uint64_t led_term; /* replays.c */
    } seen;
};

void host_init(struct sim *w, int number);
void host_free(struct host *h);
/* false: it could not, and is down (a disk that died meanwhile). */
bool host_start(struct host *h);
enum host_end { HOST_POWER, HOST_KILL, HOST_STOP };
void host_end(struct host *h, enum host_end how);
struct host *host_find(struct sim *w, const char *id);
/* Whose it is, of those that are up; NULL: nobody's. */
struct host *host_running(const struct raft *r, const struct wal *l,
                          const struct applier *a);
struct host *
host_stopping(const struct raft *r); /* the same of one that is stopped now */
uint64_t host_newest_snapshot(const struct host *h); /* 0: it has none */
/* It belongs to the cluster as it was before others were recovered by hand. */
bool host_is_outside(const struct host *h);
struct sim *host_world(void);
struct host *host_opening(void); /* whose node is being opened */
void host_look(struct host *h);  /* after each turn of its node */
/* After something was asked of its member, as if from within the node. */
void host_turn_end(struct host *h);
void host_snapshot(struct host *h, uint64_t trailing);
void host_hold_disk(struct host *h, bool hold);

/* --- host_clock.c -------------------------------------------------------------- */

void host_clock_init(struct host *h);
uint64_t host_now_ms(const struct host *h);
uint64_t host_when(const struct host *h, uint64_t local_ms); /* of the world's time */
uint64_t host_wall_ns(const struct host *h);  /* what its time of day shows */
void host_hurry(struct host *h, uint64_t ms); /* its clock jumps ahead */
void host_pace(struct host *h, int64_t ppm);  /* or goes faster from now on, or slower */

/* --- lanes.c, net.c ------------------------------------------------------------ */

void lanes_clock_changed(struct loop *l);
void lanes_turn_end(struct loop *l);
void lanes_look(struct loop *l); /* soon, into the box that others take from, too */
struct host *net_host_at(struct sim *w, const char *address);
bool net_is_cut(const struct host *from, const struct host *to);
void net_close_cut_links(struct sim *w);
void net_hang_up(struct host *h);
void net_host_ends(struct host *h, bool silently);

/* --- joins.c ------------------------------------------------------------------- */

enum err joins_open(struct host *h, struct why *why);
void joins_close(struct host *h);
void joins_begin(struct host *h); /* after its start */
/* It asks to be let in, until it is. */
void joins_ask(struct host *h, uint64_t within_ms);

/* --- requests.c ---------------------------------------------------------------- */

void requests_chaos(struct host *h);
void requests_hand_over(struct host *h, const struct host *to); /* NULL: to anybody */
void requests_remove(struct host *h, const struct host *member);
/* An empty record removes the user. */
void requests_change_user(struct host *h, const char *name, const char *record);
void requests_assign_role(struct host *h, const struct host *member, bool voter);
void requests_check_end(const struct host *h); /* its node is closed */

/* --- client.c ------------------------------------------------------------------ */

enum op_kind {
    OP_SETUP,
    OP_APPEND,
    OP_COUNT,
    OP_READ,
    OP_ENDLESS, /* a write that would never end, as the next one of too much */
    OP_HUGE,
    OP_FORBIDDEN /* of a user who may not write that table */
};
enum op_state {
    OP_OPEN,
    OP_DONE,
    OP_REFUSED, /* it has not happened and never will */
    OP_UNKNOWN
};

struct op {
    uint64_t id; /* place in sim.ops, from 1 */
    enum op_kind kind;
    enum op_state state;
    int client, key;
    struct host *host;
    Rqlite__Level level;
    uint64_t begun, ended;
    size_t floor, floor_acks; /* read: what it must see, of struct seen as it began */
    bool leased;              /* read: a follower has served it */
    bool repeated;  /* write: under its key, maybe by somebody who has its answer */
    size_t pad;     /* write: its length, + 1 */
    size_t place;   /* write: in the order of its key, from 1; 0 = not seen */
    char text[200]; /* of the answer */
};

struct seen { /* what is known of a key: the order of its writes, which only grows */
    uint64_t *ids;
    size_t n, cap;
    size_t floor;    /* what a read that begins now must see */
    uint64_t *acked; /* in the order in which the clients learned of it */
    size_t n_acked, cap_acked;
};

struct op *client_begin(struct sim *w, int client, struct host *h, enum op_kind kind,
                        int key, Rqlite__Level level);
/* A read of the database is made: may it be, yet? */
void client_check_read(struct host *h, const struct request_query *c);
void client_chaos(struct sim *w, bool read); /* a client with nothing to do asks for it */
/* On a host that has everything: was everything done that was acknowledged, and nothing
 * twice? */
void client_check_end(struct sim *w, struct host *h);
void client_free(struct sim *w);
/* Everything in the database, as one number. */
uint64_t client_dump(struct host *h);

/* --- transactions.c ------------------------------------------------------------ */

void transactions_init(struct sim *w); /* once the run has its character */
void transactions_chaos(struct sim *w);
/* For a story: send request 0, 1 or 2 (COMMIT) of a transaction once. False: it has no token yet. */
bool transactions_send(struct host *h, size_t id, size_t request);
void transactions_release(struct host *h); /* its node is about to end */
/* On a host that has everything, after client_dump(): is it what everybody was told? */
void transactions_check_end(struct host *h);
void transactions_forget(struct sim *w);
bool transactions_count_tickets(const struct sim *w); /* with AUTOINCREMENT */
struct host *transactions_host(struct sim *w); /* mostly the leader; it may be down */

/* --- replays.c ------------------------------------------------------------------ */

void replays_check_turn(struct host *h);
/* h has acknowledged a write with heartbeat, which it received in that term and at that time. */
void replays_check_acknowledged(struct host *h, uint64_t term, uint64_t since_ms);

/* --- connections.c -------------------------------------------------------------- */

void connections_chaos(struct sim *w);
void connections_check_end(struct host *h);

/* --- cancels.c ----------------------------------------------------------------- */

bool cancels_run(const struct sim *w);
bool cancels_mixes_meters(const struct sim *w);
void cancels_chaos(struct sim *w);
void cancels_check_end(struct host *h);

/* --- read_leases.c ------------------------------------------------------------- */

void read_leases_init(struct sim *w);           /* once the run has its character */
uint32_t read_leases_period_ms(struct host *h); /* for a node that starts */
void read_leases_chaos(struct sim *w);
/* As at SIGTERM: give up the lease, step down, await the leader's confirmation, and exit. */
void read_leases_terminate(struct host *h);
void read_leases_calm(struct sim *w); /* terminating nodes exit */
void read_leases_check(struct sim *w);
void read_leases_demand_grants(struct sim *w); /* in calm, to all members that want one */

/* --- check.c ------------------------------------------------------------------- */

struct known { /* an entry that once was in some log */
    uint64_t term, prev_term, content;
    uint64_t hash, dump; /* of the state that it leaves; 0 = not seen yet */
};

struct slot { /* of the log, by index */
    struct known *known;
    size_t n, cap;
    bool committed, hashed, dumped;
    uint64_t term, commit_term, content; /* if committed */
    uint64_t hash;                       /* of effects, if hashed */
    uint64_t dump;                       /* of the content, if dumped */
};

/* h is about to take in what came from there, where so much was durable then. */
void check_message(struct host *h, const struct host *from, const struct durable *then,
                   const struct raft_message *m);
void check_turn(struct host *h);
void check_applied(struct host *h, uint64_t index, uint64_t hash);
/* Everything in h's database, which is that of index. */
void check_content(struct host *h, uint64_t index);
void check_free(struct sim *w);
/* Whoever is recovered by hand goes on at an index and a term that are multiples of these,
 * with what it has: so nothing is known of what comes there. */
#define RECOVERED_INDEX UINT64_C(1000000000000)
#define RECOVERED_TERM  UINT64_C(1000000)
void check_begin_anew(struct sim *w);

/* --- the world ----------------------------------------------------------------- */

struct character { /* of a run */
    uint32_t voters, non_voters;
    uint32_t loss, duplicate, quick; /* per mille; quick: of the disk's work */
    uint32_t delay_us, sync_us, apply_us;
    uint32_t propose, read, crash, partition, change, transfer, snapshot, pause, disk,
        stream_cut;  /* weights */
    uint32_t hurt;   /* weight: of damage to one host's database; 0 = never */
    uint32_t meddle; /* per mille: of elections that something follows at once */
    uint32_t skew_ppm, trailing, segment_bytes, piece_pages;
    uint32_t append_bytes, inflight_bytes, cache_bytes, uncommitted_bytes;
    uint32_t chaos_ms;
    uint32_t
        reap_ms;   /* members are removed that have been silent for so long; 0 = never */
    bool settings; /* each has its own */
    bool foreign_keys; /* all have -fk, but for the one that is started otherwise */
    bool losses;       /* of disks */
    bool full;         /* disks are, now and then */
    uint32_t wrong;    /* per mille: of writes that no node can carry out */
    uint32_t repeat;   /* per mille: of writes that are sent twice */
    bool transactions; /* some clients have them */
    bool leases;       /* most of those start with BEGIN IMMEDIATE */
    bool heartbeats;   /* some of them set heartbeat, as rqlite-run does */
    bool read_leases;
    bool handovers; /* hosts have priorities, and disks of their own speed */
    bool defaults;  /* nodes and clients have the default timeouts, and no others */
};

struct sim_stats {
    uint64_t steps, elections, commits, writes, reads, unknown, taken, deltas, folds,
        resumed, installs, changes, transfers, crashes, kills, disk_deaths, disk_errors,
        restarts, torn, messages, hurts, losses, set_back, rotten, full, wrong, recovered,
        repeated, otherwise, tx_commits, tx_aborts, tx_repeats, tx_leased, tx_silent,
        connection_writes, tx_locked, cancelled, abandoned, leased_reads, reserved,
        unreserved, lasting;
};

struct sim {
    uint64_t seed, now, order, digest;
    struct rand rand;
    /* Of their own, so that what a seed does else stays as it is. */
    struct rand clocks, fates, disks, room, settings, recoveries, repeats, transacts;
    struct sim_connections *connections; /* owned; may be NULL */
    struct sim_cancels *cancels;         /* likewise */
    uint64_t meters, meter_starts;       /* see verb_meters() */
    struct sim_links *links;             /* likewise */
    uint64_t n_connections;              /* ever opened between hosts */
    bool rots;                           /* disks.c has its way */
    struct host hosts[HOSTS];
    struct host *stopping;  /* is not up any more, but may still write to its log */
    struct host *receiving; /* a message from another host, during that event */
    struct event *heap;
    size_t n_heap, cap_heap;
    bool cut[HOSTS][HOSTS], calm, story;
    bool switches;          /* a story has upgrades */
    struct barrier barrier; /* the latest that was appended */
    bool proxies_accept;    /* a failed dial was accepted and closed, not refused */
    bool plain;             /* a run that only has what Raft has to cope with */
    bool forked; /* a majority may have forgotten what was committed: there may be several
                    histories, and every state is one of one of them */
    struct raft_config founders; /* as the cluster began; owned */
    uint64_t cluster;            /* the one that counts: others may still be there */
    struct host *victim;         /* whose database is hurt, in this run */
    size_t removals;             /* of members, that are not answered yet */
    unsigned step_downs;         /* requests without a response yet */
    struct host *candidate;      /* of a story: nobody else's timer makes it campaign */
    struct character c;
    uint64_t max_steps;

    struct op **ops; /* owned; ops[id - 1] */
    size_t n_ops, cap_ops;
    struct op *clients[CLIENTS]; /* what each waits for */
    bool set_up;
    struct seen seen[KEYS];
    struct tx **txs; /* owned; txs[id - 1] */
    size_t n_txs, open_txs;
    uint64_t announced_term; /* its leader has an announced transaction open; 0 = none */

    struct slot *slots; /* by index */
    size_t cap_slots;
    uint64_t max_commit;
    int leader_of[TERMS_MAX]; /* by term; 0 = none, else the host's number */

    struct sim_stats stats;
    int trace; /* lines up to this level are printed */
    FILE *out; /* where to */
    char root[80];
    char violation[400];
};

/* Start with the c given; nothing happens yet. */
void sim_init(struct sim *w, uint64_t seed, const char *root);
void sim_free(struct sim *w);
void sim_bootstrap(struct sim *w, bool at_once);
/* Whoever has lost power before that was durable does it again. */
void sim_found(struct host *h, uint64_t within_us);
struct host *sim_leader(struct sim *w);

/* --- losses.c ------------------------------------------------------------------ */

void losses_chaos(struct sim *w);
/* Every member that follows the leader knows whether it was replaced. */
void losses_check(struct sim *w);
void losses_lose(struct host *h);
void losses_copy(struct host *h);
void losses_restore(struct host *h, bool as_files); /* the copy; h is down then */
/* It will start at another address, or a copy of it will: then it may be put back. */
void losses_move(struct host *h, bool copied);
/* Nobody removes voters until those that are left have lost their disks: then there is no
 * majority any more. */
bool losses_may_remove(struct host *leader, const char *id);
/* Nor is a database hurt when those who would have to tell are missing. */
bool losses_may_hurt(struct host *h);
/* Who was to be heard first by somebody may not lead any more. */
void losses_give_up(struct sim *w);
/* Nothing passes between the two. */
bool losses_cut(const struct host *a, const struct host *b);
/* h has taken in the message. */
void losses_heard(struct host *h, const struct host *from, const struct raft_message *m);
/* --- disks.c ------------------------------------------------------------------- */

void disks_init(struct sim *w); /* once the run has its character */
void disks_chaos(struct sim *w);
/* Has each what was on it, or read again since?  Else nobody may be all that is left. */
bool disks_are_whole(const struct sim *w);
void disks_rot(struct host *h, size_t at); /* of the first segment of its log */
void disks_truncate(struct host *h);       /* the last one, to its header */
void disks_hurt(struct host *h);           /* soon its database is not what was agreed */
void disks_hurt_now(struct host *h);
bool disks_is_hurt(struct host *h);   /* or nobody has mended it yet */
bool disks_is_victim(struct host *h); /* it is hurt, or soon, or nobody knows */

/* --- handovers.c --------------------------------------------------------------- */

void handovers_init(struct sim *w); /* once the run has its character */
void handovers_chaos(struct sim *w);
void handovers_on_transfer(struct host *leader); /* it has just begun one */

/* --- settings.c ----------------------------------------------------------------- */

void settings_init(struct sim *w);           /* once the run has its character */
struct character settings_of(struct sim *w); /* for a node that starts */
bool settings_fk(const struct host *h);
enum sim_zones {
    SIM_ZONES_NONE,  /* most runs */
    SIM_ZONES_NAMED, /* -time-zone, with different tables under that name */
    SIM_ZONES_ALIKE, /* the same, but without the flag */
    SIM_ZONES_MIXED  /* hosts in two zones and in UTC, without the flag */
};
enum sim_zones settings_zones(const struct sim *w);
bool settings_limit_users(const struct sim *w);
/* Of the operation or transaction with this ID. They permit all that it does. */
const char *settings_grants(const struct sim *w, uint64_t id);
const struct zone *settings_zone(const struct sim *w, unsigned host);
void settings_chaos(struct sim *w);
void settings_calm(struct sim *w); /* all have the same again */

/* --- switches.c ----------------------------------------------------------------- */

bool switches_run(const struct sim *w);
/* For a node that starts: sets h->has_switched, and completes o. */
enum err switches_choose_program(struct host *h, struct node_options *o, struct why *why);
void switches_apply_on(const struct host *h); /* whose SQLite runs; NULL: nobody's */
void switches_install(struct host *h, bool is_upgraded); /* and restart it, if it is up */
void switches_chaos(struct sim *w);
void switches_calm(struct sim *w); /* repeatable */
bool switches_is_due(const struct host *h);
void switches_check_append(struct host *h, const struct raft_entry *e);

/* --- splits.c ------------------------------------------------------------------- */

/* If the leader reports a split that involves a copy, follow the runbook. False: it does not. */
bool splits_resolve(struct sim *w);

/* --- remedies.c ----------------------------------------------------------------- */

/* False: no node asks for anything that only an operator can do. */
bool remedies_apply(struct sim *w);

/* --- recovery.c ----------------------------------------------------------------- */

/* Instead of calm, once all have the same: who is left has to agree again. */
void recovery_chaos(struct sim *w);
/* Once they do: one of the lost ones joins them, on an empty disk. */
void recovery_join(struct sim *w);
/* All of its members are down, and go on with what they have under this configuration. */
void recovery_by_hand(struct sim *w, const struct raft_config *left);

/* --- lasting.c ----------------------------------------------------------------- */

/* Both need a cluster that has converged, and leave it with the default settings. */
void lasting_chaos(struct sim *w);
/* For a scenario. False: there is no such fault, or no leader with the tables. */
bool lasting_tell(struct sim *w, const char *name, uint64_t steady_ms);

/* --- chaos.c, scenario.c ------------------------------------------------------- */

bool chaos_run(struct sim *w, const char *root, uint64_t seed, uint32_t nodes,
               uint64_t steps, bool plain, int trace);
void chaos_calm(struct sim *w);
void chaos_elected(struct host *h); /* it leads for the first time in its term */
bool chaos_converge(struct sim *w, uint64_t within_ms);
/* Number of scenarios that did not come out as recorded; *n counts all. */
size_t scenario_run_all(const char *root, const char *dir, const char *match, bool update,
                        size_t *n);

/* A campaign leaves out fewer terms than this; in a story none, for it is read by people. */
static inline uint32_t sim_term_leap(const struct sim *w)
{
    return w->story ? 1 : 4;
}

#endif
