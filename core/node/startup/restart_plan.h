/* SPDX-License-Identifier: MIT */
/*
 * The decisions of startup, as pure functions from what the data directory holds to a plan.
 * restart.c and restart_database.c inspect the directory, and run the plans.
 *
 * [storage#startup] has the tables. A name in RESTART_RULE() is a rule that the unit test breaks.
 *
 * Any thread.
 */
#ifndef CORE_NODE_STARTUP_RESTART_PLAN_H
#define CORE_NODE_STARTUP_RESTART_PLAN_H

#include <stdbool.h>
#include <stdint.h>

/* A manual recovery continues in a later span of this many terms than any node had. */
#define TERM_STEP UINT64_C(1000000)

/* --- the log -------------------------------------------------------------------------- */

struct restart_position {
    uint64_t index, term;
};

/* What one copy of the membership says. All zero if there is no such copy. */
struct restart_members {
    bool is_known;
    bool has_other_voters;
    bool is_voter;      /* this node */
    uint64_t directory; /* the ID with which this node is listed; 0 if none */
};

struct restart_facts {
    bool accepts_loss; /* an operator has asked for a recovery */

    struct restart_position snapshot;
    uint64_t recovered_at; /* index of the snapshot's membership, if is_recovered */
    bool is_recovered;     /* that membership comes from a manual recovery */
    bool
        has_later_snapshots; /* unlisted files that are newer than the manifest and the log */

    bool
        log_is_open; /* if not, it lacks entries, and only the next four facts are known */
    bool log_existed;
    uint64_t lost_from; /* the first entry that corruption has cost; 0 if none */
    bool voted_for_other;
    bool has_directory_id;           /* or its file cannot be read */
    bool log_is_foreign;             /* belong_together() refuses it */
    bool log_is_older;               /* it does not lead to the snapshot */
    uint64_t first, stored_last;     /* first > stored_last if it is empty */
    struct restart_position last;    /* of the log and the snapshot together */
    struct restart_position owed;    /* which an earlier log reached */
    struct restart_position applied; /* the newest entry that was applied here */
    uint64_t term;                   /* the stored one */
    uint64_t directory;              /* the stored ID; 0 if it is missing or corrupt */

    struct restart_members in_snapshot;
    struct restart_members replayed; /* from the snapshot and the readable entries */
    struct restart_members
        recorded; /* wal/members, or else an entry after the corruption */
};

enum restart_verdict {
    RESTART_START,
    RESTART_REFETCH, /* reopen the log without the lost entries, and plan again */
    RESTART_REFUSE_LOSS,
    RESTART_REFUSE_FOREIGN_LOG
};

enum restart_identity {
    RESTART_KEEP_ID,
    RESTART_RESTORE_ID, /* the listed one, in place of a missing or corrupt file */
    RESTART_NEW_ID
};

enum restart_leftovers {
    RESTART_DELETE_LEFTOVERS, /* snapshot files that the manifest does not list */
    RESTART_SAVE_LEFTOVERS,   /* copy the store first */
    RESTART_KEEP_LEFTOVERS
};

struct restart_plan {
    enum restart_verdict verdict;
    uint64_t lost_from;  /* for the message about a loss */
    bool is_rolled_back; /* the loss shows only in the record of applied entries */
    bool saves_log;      /* the recovery will drop entries, so copy the segments first */
    bool lacks_applied;  /* the database file may have more than the log */

    bool forsakes_votes; /* continue in a term beyond any that it may have voted in */
    uint64_t known_term;
    struct restart_position
        owed; /* until its log is there, the node elects no shorter one */
    bool uses_recorded_members;

    enum restart_identity identity;
    uint64_t directory; /* unless it is to be new */
    bool is_fresh;      /* the directory was empty */
    enum restart_leftovers leftovers;
};

struct restart_plan restart_plan_log(const struct restart_facts *f);

/* --- the database --------------------------------------------------------------------- */

/* What else has the content of the newest snapshot. */
enum restart_spare {
    SPARE_NONE,
    SPARE_LOG,   /* which begins with the first entry: restart_put_aside() */
    SPARE_OTHERS /* other voters, which can send a snapshot */
};

enum restart_snapshot { RESTART_NO_SNAPSHOT, RESTART_READABLE, RESTART_UNREADABLE };

/* The database file. Examining it takes time, and discards its WAL. */
enum restart_file {
    RESTART_FILE_UNEXAMINED,
    RESTART_FILE_MATCHES, /* it is the snapshot, perhaps after its listed pages were repaired */
    RESTART_FILE_UNUSABLE /* also if there is none */
};

enum restart_source {
    RESTART_EXAMINE_FILE, /* and plan again */
    RESTART_FROM_EMPTY,   /* the log has every entry */
    RESTART_FROM_FILE,
    RESTART_FROM_UNCHECKED_FILE,
    RESTART_FROM_SNAPSHOT,
    RESTART_FROM_LEADER, /* start with an empty database, and serve nothing */
    RESTART_NO_SOURCE
};

/* After a failure, the caller corrects the facts and plans again. */
enum restart_source restart_plan_database(enum restart_snapshot snapshot,
                                          enum restart_file file,
                                          enum restart_spare spare);

#endif
