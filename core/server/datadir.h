/* SPDX-License-Identifier: MIT */
/*
 * datadir: the data directory before anything is opened in it: made, locked, recognised,
 * and the ID of the node that lives there [data-directory].
 *
 * Owner: the main thread.
 */
#ifndef CORE_SERVER_DATADIR_H
#define CORE_SERVER_DATADIR_H

#include <stdbool.h>

#include "core/base/err.h"
#include "core/node/startup/upgrade.h"

/* The refusal of rqlite's directory, as a format that takes its path. */
#define DATADIR_FOREIGN                                                                  \
    "%s holds data of another rqlite version; take a backup there and load it here "     \
    "(see docs/getting-started/migrate-from-rqlite.md)"

struct datadir {
    char *path;      /* owned; as given on the command line */
    char *scratch;   /* owned; for spooled bodies and backups */
    char *node_id;   /* owned; "" until a first start has stored one */
    int lock_fd;     /* held until the process ends; -1 = none */
    int database_fd; /* the same for the database file; 0 = none */
    bool preexists;  /* a node has lived here before */
    unsigned format; /* of what is in it, by the file "format"; 0 = there is none yet */
    bool bare_id;    /* the file "node-id" is yet to be written, or has no checksum */
    bool damaged_id, damaged_format; /* the files were, and are written anew */
    struct upgrade upgrade;
};

/*
 * Make the directory with its parents if need be, and take its lock for this process.
 * ERR_BUSY if another one has it; ERR_INVALID for the directory of another
 * implementation, ERR_UNSUPPORTED for one of a newer format or another engine: in both
 * nothing has been touched. datadir_close() is safe either way.
 */
MUST_USE enum err datadir_open(struct datadir *d, const char *path, struct why *why);

/* Does not remove the lock file: two processes could then hold locks on different ones.
 */
void datadir_close(struct datadir *d);

/* The node that starts here is id; NULL or "" = whoever lives here, else the one at addr,
 * which is its name then.  The format of what is written here from now on is stored;
 * ERR_INVALID if another ID is. */
MUST_USE enum err datadir_claim(struct datadir *d, const char *id, const char *addr,
                                struct why *why);

/* Store the ID if it is the first.  Once the node is open: whoever gives another one after a
 * start that was refused is right. */
MUST_USE enum err datadir_keep_id(struct datadir *d, struct why *why);

/* ERR_INVALID, and what to do, if the database file at path holds something that no node of
 * this directory has written.  Before datadir_claim(), and nothing is touched. */
MUST_USE enum err datadir_check_database(const struct datadir *d, const char *path,
                                         struct why *why);

/* Keep other nodes from the database file at path, wherever it is: ERR_BUSY, and a text
 * that names the other, if one has it.  After datadir_claim(). */
MUST_USE enum err datadir_take_database(struct datadir *d, const char *path,
                                        struct why *why);

/* Changes no file. Whether the directory belongs to the program for an earlier SQLite; if_new is
 * the answer for a new one. */
bool datadir_needs_predecessor(const char *path, bool if_new, bool skips_entry);

/* Is there a peers.json beside raft/, instead of in it? */
bool datadir_has_stray_peers(const struct datadir *d);

#endif
