/* SPDX-License-Identifier: MIT */
/*
 * restart: from what a data directory holds to a machine that can step: snapshot store,
 * log and Raft, brought to agree with one another, and a database that is the newest
 * snapshot.
 *
 * No threads and no network, so the simulator restarts its nodes by the same code.
 * Owner: whoever opens the node, before its threads start.
 */
#ifndef CORE_START_RESTART_H
#define CORE_START_RESTART_H

#include "core/fsm/apply/applier.h"
#include "core/fsm/apply/command.h"
#include "core/node/startup/restart_plan.h"
#include "core/raft/consensus/raft.h"
#include "core/raft/snapshot/snapshot.h"
#include "core/raft/wal/wal.h"

struct io;
struct logger;
struct node_options;

struct restart_options {
    struct io *io;
    struct logger *logger; /* may be NULL */
    const char *data_dir;  /* the log is <data_dir>/wal, the store <data_dir>/snapshots */
    uint64_t segment_bytes; /* of the log; 0 = its default */
    bool prepare_in_background;
    bool on_disk;     /* the database is a file; for what people are told */
    bool non_voter;   /* it has not asked for a vote */
    bool accept_loss; /* an operator wants to go on with what there is */
    struct raft_options raft;
};

struct restarted { /* all owned by the caller, who may take them one by one */
    struct snapshot_store *store;
    struct snapshot_meta snapshot; /* the newest; index 0: there is none */
    struct wal *wal;
    struct raft *raft;  /* before its first step */
    uint64_t directory; /* the number of the data directory, which raft knows */
    bool fresh;         /* drawn just now, for an empty one */
    uint64_t
        lacks_applied;     /* the last entry that was applied here, if the log lacks it */
    uint64_t staged_index; /* of the log's last staged load; 0 = none */
    struct command_staged staged; /* which that entry describes */
    bool lacks_staged; /* the replay needs that load's file, which is not intact */
    bool is_owed;      /* the log lacks entries that other members must bring back */
    bool lossy;        /* accept_loss: entries are lost that nobody will bring back */
};

/* Damage costs nothing if the snapshot has what the log lacks, or if other voters have
 * it, who then bring it back.  Else ERR_CORRUPT, and the text says what an operator can
 * do. An error leaves nothing to close. */
MUST_USE enum err restart_open(struct restarted *out, const struct restart_options *o,
                               struct why *why);
void restart_close(struct restarted *r); /* what has not been taken; NULLs are skipped */

/*
 * A snapshot turned out to be damaged, and nobody else has one.  If the log still begins
 * with the first entry, put the store aside and open everything again; if that fails, put
 * it back.  With nothing open.  If the process ends in between, the next start finds a
 * whole log.
 */
struct restart_aside {
    struct io *io;
    char store[4100], now[4120]; /* where it was, and where it is */
};
MUST_USE enum err restart_put_aside(struct restart_aside *a, struct io *io,
                                    const char *data_dir);
void restart_put_back(const struct restart_aside *a);

/* --- restart_database.c --------------------------------------------------------------- */

/* Where the database file is, or was while the database was on disk. */
void restart_database_file(const struct node_options *o, char *out, size_t size);

/* Where it is noted how far a database file is that has a path of its own
 * (blame_add_witness()); false: it has none. */
bool restart_witness_file(const struct node_options *o, char *out, size_t size);

/* The database file at path, if there is one, may hold what nothing else does: give it
 * another name, and say so.  cause: why it is not used. */
MUST_USE enum err restart_keep_file(const char *path, struct logger *logger,
                                    const char *cause, struct why *why);

/* The same if the log has lost entries that the file may have, once for each loss, or if the file
 * of a staged load is lost. */
MUST_USE enum err restart_keep_lost(const struct restarted *r,
                                    const struct node_options *o, struct why *why);

struct restarted_database { /* both owned by the caller, also after an error */
    struct db *db;
    struct applier *applier; /* at the snapshot's index */
    bool reused;             /* the file was that snapshot already */
    bool rebuilt;            /* it was made from the snapshot */
    bool damaged;            /* the snapshot is, so another has to be taken */
    struct why lost;         /* why it cannot be made from that; code 0: it could */
    bool unchecked;          /* reused, but nothing vouches for what is in it */
};
#define RESTART_UNCHECKED                                                                \
    "the database file is used without its checksums, which were lost with the newest "  \
    "snapshot: SQLite finds no fault in it, but nothing shows whether all values are "   \
    "what was written. Compare them with a backup"

/*
 * A database that is the snapshot m (empty if its index is 0), before the first entry is
 * applied.  On disk a file that the store's marker vouches for is used as it is.
 * No file is changed before all that replaces it has been read.
 * ERR_CORRUPT: the snapshot cannot be read.  With SPARE_OTHERS the database is empty
 * instead, out->lost says why, and the applier does not trust it.  With SPARE_NONE the file
 * is used rather than nothing, if SQLite finds no fault in it, and out->unchecked says so.
 * id: of the node, for the log.
 */
MUST_USE enum err restart_database(struct restarted_database *out,
                                   const struct db_options *o, struct snapshot_store *s,
                                   const struct snapshot_meta *m, const char *id,
                                   enum restart_spare spare, struct why *why);

/* Next, if it is the node's own file on disk: the marker says how to recognise that, and no
 * more than that it is the snapshot if this machine has not been off since. */
MUST_USE enum err restart_mark(const struct restarted_database *d,
                               struct snapshot_store *s, const struct snapshot_meta *m,
                               struct why *why);

#endif
