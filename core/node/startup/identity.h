/* SPDX-License-Identifier: MIT */
/*
 * identity: which cluster a data directory belongs to, and which directory it is, as
 * files.
 *
 * <data dir>/cluster-id holds a number drawn when the cluster was founded.  Nodes show it
 * to each other, so that members of different clusters refuse each other however their
 * addresses are mixed up.
 *
 * <log>/directory-id holds the number that the log's directory drew while it was empty.
 * The configuration lists it beside the member (raft_same_directory()), so that a voter
 * which comes back on an empty disk is not taken for who it was.  It lies with the log
 * because it vouches for what that has promised, and is lost with it.
 */
#ifndef CORE_START_IDENTITY_H
#define CORE_START_IDENTITY_H

#include <stdbool.h>
#include <stdint.h>

#include "core/base/err.h"
#include "core/raft/consensus/raft.h"

struct io;

/* The files, each with one number, below the data directory; DIRECTORY_ID beside the log,
 * CLUSTER_ID in both places. */
#define CLUSTER_ID   "cluster-id"
#define DIRECTORY_ID "directory-id"
/* The cluster that it was before an operator recovered it by hand. */
#define RECOVERED_FROM "recovered-from"
/* What that file said at the recovery before: who has missed all since goes on from there. */
#define RECOVERED_BEFORE "recovered-before"
/* The recovered cluster in which this node had a leader, but saw no write, when it was
 * recovered again: who has seen one goes on from there. */
#define RECOVERED_AFTER "recovered-after"
/* The cluster that this node has founded by itself, until it turns out that it belongs to
 * another (standing_disown()). */
#define FOUNDED_ID "founded-id"
/* The origin of a leader's data, after a recovery by hand, which lack what this node has. */
#define HAS_MORE_THAN "has-more-than"
/* The entry, lost from the log, for which the database file has been put aside. */
#define KEPT_FOR "kept-for"
/* The node whose unconfirmed snapshot this one has installed (jury.h). */
#define COPIED_FROM "copied-from"
/* Not 0: the node has joined, or was recovered, as a read-only one, and has not been a voter since. */
#define READ_ONLY "read-only"
/* No number, but a sentence: why this node takes no more requests (standing_disown()). */
#define DISOWNED "disowned"
/* The settings that the log's entries are applied with, as one number, also beside the log,
 * and the last entry that was applied with others (settings.h). */
#define SETTINGS_ID    "settings-id"
#define SETTINGS_SINCE "settings-since"
/* The newest rules for entries that all members knew when they were last reached (versions.h). */
#define RULES_KNOWN "rules-known"
/* Beside the log: the index of the newest snapshot that it need not lead to (belong.h). */
#define ANNOUNCED "announced"
/* By what the log's directory is told from a copy of it. */
#define PLACE_ID "place-id"
/* The same, for when that is damaged: neither answer can be guessed without harm. */
#define PLACE_SPARE "place-id-spare"

/* The log's directory in data_dir. */
enum { IDENTITY_DIR_MAX = 4096 };
void identity_log_dir(char out[IDENTITY_DIR_MAX], const char *data_dir);

/* 0 in *id if there is none yet.  ERR_CORRUPT if the file is damaged.  One that an earlier
 * version wrote gets a checksum. */
MUST_USE enum err identity_load(struct io *io, const char *dir, const char *name,
                                uint64_t *id, struct why *why);

/* The same, but no file is changed.  *bare: what it says has no checksum. */
MUST_USE enum err identity_look(struct io *io, const char *dir, const char *name,
                                uint64_t *id, bool *bare, struct why *why);

/* Durable when it returns. */
MUST_USE enum err identity_save(struct io *io, const char *dir, const char *name,
                                uint64_t id, struct why *why);

/* Remove the file; it need not be there. */
MUST_USE enum err identity_forget(struct io *io, const char *dir, const char *name,
                                  struct why *why);

/* Whose data directory is it, by what lies beside its log?  addr: where that node is now.
 * False: nobody knows. */
bool identity_whose(struct io *io, const char *data_dir, const char *addr,
                    char id[RAFT_ID_MAX + 1]);

/*
 * The id of the cluster that goes on when members of old are given this configuration by
 * hand: the same for all who are given the same, and another each time.  Pure.
 *
 * The highest bits stay, so that who meets a member of the cluster as it was, or as it
 * became, can say what has happened.
 */
uint64_t identity_recovered_cluster(uint64_t old, const struct raft_config *c);
/* Another one with the same highest bits.  Pure. */
uint64_t identity_sibling(uint64_t cluster, uint64_t entropy);

/* What somebody who speaks for a cluster is to this node. */
enum kinship {
    KIN_SAME,     /* a member of its own, or one that has just been let in */
    KIN_TAKES_IN, /* its cluster lists this very directory, so the node belongs to it now */
    KIN_FORMER,   /* he thinks of it as it was: it belongs to another cluster */
    KIN_STRANGER /* he looks for somebody who was here before */
};

/* A node without a cluster (mine = 0) belongs to the one that lists its very directory: that
 * number is known only to those whom it asked to let it in, or to found a cluster with it.
 * Pure. */
enum kinship identity_kinship(uint64_t mine, uint64_t directory, uint64_t theirs,
                              uint64_t listed);

/* A new number.  used: the directory holds data of a time when it had none. */
uint64_t identity_draw_directory(uint64_t entropy, bool used);

/* The number of a directory that is used at addr now, and not where its member is listed, or
 * in the place of its original: it may be a copy, and only one of the two can go on as that
 * member (raft_is_heir()).  The same until it is listed, or moves again.  copied: the original
 * may still be there. */
uint64_t identity_moved_directory(uint64_t own, uint64_t listed, const char *addr,
                                  bool copied, uint64_t entropy);

/* Is the log's directory the one that identity_keep_place() was last called for, or a copy?  Only a
 * copy of a whole disk can't be told apart.  UNKNOWN: the note is damaged, and its spare too.  UNNOTED: only
 * older versions were here, so nobody can say; it goes for the same, as it did for them, or
 * a cluster could not be upgraded and moved at once. */
enum place { PLACE_UNNOTED, PLACE_UNKNOWN, PLACE_SAME, PLACE_OTHER };
enum place identity_place(struct io *io, const char *dir);
/* Do the note and its spare say the same? */
bool identity_place_is_whole(struct io *io, const char *dir);
/* If that fails, the next start tries again. */
void identity_keep_place(struct io *io, const char *dir);

/* Is id the listed number, but for a digit or two?  Then the file is damaged: others that
 * were drawn differ in nearly all. */
bool identity_directory_resembles(uint64_t id, uint64_t listed);

#endif
