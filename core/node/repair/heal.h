/* SPDX-License-Identifier: MIT */
/*
 * heal: is this replica's database what was agreed, and what becomes of it if not
 * [A2].
 *
 * repair_state.h decides; this module supplies its events, its timers and its actions.
 *
 * An entry that ends whoever tries it (blame.h) is no reason to reread.  When all voters
 * have stopped at it, the leader has them all skip it, and they reread for that.  Whoever
 * comes later hears of it with the entries, before it tries them.
 *
 * Meanwhile the node votes and keeps the log as before, but serves no reads and tries
 * not to lead.  Each further attempt waits longer than the one before.
 *
 * What the members tell one another for this travels in Raft's appends and the answers to
 * them.  The leader counts (jury.h), and counts itself as one of many.
 *
 * Acts only through member and its ports.
 * Owner: the node thread.
 */
#ifndef CORE_HEAL_HEAL_H
#define CORE_HEAL_HEAL_H

#include "core/node/replica/member.h"

struct blame;
struct doc;
struct heal; /* opaque */
struct io;
struct logger;
struct skips;
struct snapshot_store;

struct heal_ports {
    /* It is sound now, or it is not, or for another reason. */
    void (*changed)(void *host);
    /* Nobody can help: the node must stop. */
    void (*give_up)(void *host, const struct why *why);
    /* Have this entry in skips, for good; false: it cannot be written.  stopped: this node
     * is at it, and applies nothing now. */
    bool (*skip)(void *host, uint64_t index, bool stopped);
    /* Is a snapshot being taken, folded or received? */
    bool (*copying)(void *host);
    /* Make the database anew from the newest snapshot: ends in heal_reread() and
     * heal_restored().  False: not now. */
    bool (*reread)(void *host);
    /* As member_ports has it. */
    void (*send_snapshot)(void *host, const char *peer, uint64_t min_index);
};

struct heal_options {
    const char *id; /* this node */
    const char *data_dir;
    bool on_disk;      /* for messages */
    struct raft *raft; /* borrowed, as all of these */
    struct io *io;
    struct member *member;
    struct applier *applier;
    struct snapshot_store *store;
    const struct blame *blame; /* may be NULL, as the next two */
    const struct skips *skips;
    struct logger *logger;
    uint32_t patience_ms; /* how long to wait for the opinion of a voter that is silent */
    const struct heal_ports *ports;
    void *host;
};

enum heal_verdict { HEAL_YES, HEAL_NOT_YET, HEAL_NO };

MUST_USE enum err heal_new(struct heal **out, const struct heal_options *o,
                           struct why *why);
void heal_free(struct heal *h); /* NULL is allowed */

/* Does the database hold what was agreed, as far as anybody knows?  If not, why[0] is a
 * sentence about it, of which the subject is this node. */
bool heal_is_sound(const struct heal *h);
const char *heal_why(const struct heal *h);
/* The leader: the voters differ, and rebuilding has not produced a majority. */
bool heal_is_split(const struct heal *h);
/* Whether its own snapshot and log cannot repair it. */
bool heal_needs_snapshot(const struct heal *h);
/* Numbers for /metrics. */
void heal_figures(const struct heal *h, struct doc *into);

/* Is the state at index what was agreed?  A node heals from its newest snapshot, so no
 * other state may become that.  A majority that is there says so soon.  If under
 * one leader it does not for long, too few voters have an opinion, and what is written
 * has to be let go some time. */
enum heal_verdict heal_may_keep(const struct heal *h, uint64_t index, uint64_t since_ms,
                                uint64_t now_ms);

/* Does a majority have this node's state at index? True if there is nobody to compare with. */
bool heal_is_agreed(const struct heal *h, uint64_t index);

/* The leader: may another member become what this node has up to index?  Not before a
 * majority has agreed with it, if one can be asked: what is wrong would else become a
 * majority. */
bool heal_may_spread(const struct heal *h, uint64_t index, uint64_t now_ms);

/* The leader: the source (jury.h) of its snapshot at index; 0 if a majority has confirmed it. */
uint64_t heal_source_of(const struct heal *h, uint64_t index);
/* A snapshot with this source is about to be installed. The caller records a source other than
 * 0 in COPIED_FROM first. That file is removed once a majority has the same data. */
void heal_will_copy(struct heal *h, uint64_t index, uint64_t source);

/* Before messages leave, and before member_message(). */
void heal_seal(struct heal *h, struct raft_message *messages, size_t n, uint64_t now_ms);
void heal_heard(struct heal *h, const struct raft_message *m, uint64_t now_ms);

/* When the node starts.  An operator may have told it alone to skip an entry that others have
 * acknowledged: then it is not sound until a majority has the same data. */
void heal_begin_trial(struct heal *h);
bool heal_is_on_trial(const struct heal *h);
/* The node has started without a snapshot that it can continue from. why continues "this node". */
void heal_begin_without(struct heal *h, const struct why *why, uint64_t now_ms);
/* The log here has lost entries that are to be applied. */
void heal_cannot_read(struct heal *h, const struct why *why, uint64_t now_ms);
/* applier_run() has failed.  Out of memory is no reason to make the database anew: the
 * node must stop.  For want of room on the disk it is made anew as soon as there is some.
 */
void heal_not_applied(struct heal *h, const struct why *why, uint64_t now_ms);
/* The database's file on disk is not what was written to it, wherever that was noticed.
 */
void heal_damaged(struct heal *h, const char *what, uint64_t now_ms);
/* The leader has other data than this node, since both were recovered by hand or old
 * copies of disks were put back elsewhere: this one gets the leader's. */
void heal_superseded(struct heal *h, uint64_t now_ms);
/* The leader's snapshot, with these members, is about to take the place of all that is here.
 * Is the database to be written to a file first (struct apply_copy)? */
enum heal_copy {
    HEAL_COPY_NONE,
    HEAL_COPY_IN_DOUBT,
    HEAL_COPY_SURE,
    HEAL_COPY_LATER /* it has yet to apply its own entries: refuse the snapshot for now */
};
enum heal_copy heal_copy_before(const struct heal *h, const struct raft_config *theirs);
void heal_copied(struct heal *h);
/* It has had itself removed, so there is no doubt why the leader's members lack it. */
void heal_has_left(struct heal *h);
/* The newest snapshot can be read, and will be the state of the database; or why not. */
void heal_reread(struct heal *h, const struct why *why, uint64_t now_ms);
/* One that was received or reread is the state of the database now. */
void heal_restored(struct heal *h, uint64_t index, uint64_t now_ms);

/* On the leader: whether another voter should lead, because of this node's database. */
bool heal_needs_successor(const struct heal *h, uint64_t now_ms);
/* A voter that is known to have the right data, or NULL. *only: no other would do better. */
const struct raft_member *heal_successor(const struct heal *h, bool *only);

/* What has waited for its time, or for entries to be applied; after every turn. */
void heal_tick(struct heal *h, uint64_t now_ms);
uint64_t heal_deadline_ms(const struct heal *h);

#endif
