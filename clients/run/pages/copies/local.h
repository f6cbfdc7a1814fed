/* SPDX-License-Identifier: MIT */
/*
 * One database's files on this host [pages#local-files]:
 *
 *     FILE              the database, while this host owns it and after that
 *     FILE-standby      the copy that follows the cluster in the meantime
 *     FILE-rqlite       the position that either has reached; locked by the launcher
 *     FILE.set-aside-N  a database with content that the cluster lacks
 *
 * Nothing here deletes data. One owner.
 */
#ifndef CLIENTS_RUN_PAGES_LOCAL_H
#define CLIENTS_RUN_PAGES_LOCAL_H

#include <limits.h>
#include <sys/stat.h>

#include "clients/run/pages/copies/ownership.h"
#include "clients/run/pages/copies/replica.h"

#define LOCAL_IS_NO_LINK                                                                 \
    "it cannot become a symbolic link; give the link's target to --db"

struct local {
    const char *path; /* absolute, without links */
    char standby_path[PATH_MAX + 16];
    int state_fd;
    /* The file can lack its last commit, which is published before it is written. */
    struct position latest, previous;
    struct stat stamp;             /* of the replica's file, as the launcher left it */
    char owners[STORE_OWNERS_MAX]; /* that the replica's file was given */
    bool keeps_owners;             /* because it was this host's own database */
    bool is_new_directory;         /* this launcher created it */
    enum ownership_deferred deferred;
    bool has_reported_intruder;
    int64_t imported_rows; /* see first_start.h */
};

/* Waits while another launcher uses the path. */
MUST_USE enum err local_open(struct local *local, const char *path, struct why *why);
void local_record(struct local *local, struct position position, bool keep_previous);

/* Is it a FILE-rqlite that a launcher has written? */
bool local_is_state_file(const char *path);
/* Has the database any content? */
bool local_has_data(const char *path);
/* Has it a WAL with frames, or a hot journal? */
bool local_has_log(const char *path);
/* Has SQLite finish what a crash left, so that the database is one file.
 * ERR_BUSY: a process has it open. ERR_CORRUPT: that failed, or it is no database. */
enum err local_recover(const char *path, struct why *why);
/* With its parents. */
void local_make_directory(const char *path);
/* PATH.LABEL-N, for the first N that is free. */
void local_free_name(const char *path, const char *label, char out[PATH_MAX + 64]);

/* Makes the replica follow the file at that position, from whatever this host can reuse. */
MUST_USE enum err local_follow(struct local *local, struct replica *replica,
                               struct position current, struct why *why);
/* Call after the replica may have been written. */
void local_stamp(struct local *local, const struct replica *replica);
/* Has no other process changed or removed the replica's file since? */
bool local_is_intact(const struct local *local, const struct replica *replica);
/* Stops following. Unless `reason` is NULL, a standby copy is set aside for it. */
MUST_USE enum err local_unfollow(const struct local *local, struct replica *replica,
                                 const char *reason, struct why *why);
/* Has the database the content of `current`, or of a recorded position? ERR_CORRUPT: no.
 * Any other error: that is unknown. */
MUST_USE enum err local_check_known(struct local *local, struct position current);
/* After local_recover(): is the database what the cluster first stored for this file? */
bool local_is_origin(struct local *local, const struct store_file *file);
/* Keeps the replica ready for a takeover, and warns of what would go wrong then. */
void local_prepare(struct local *local, const struct replica *replica,
                   const struct store_file *file);
/* Turns the replica, which is current, into the database. Its map stays. */
MUST_USE enum err local_promote(struct local *local, struct replica *replica,
                                const struct store_file *file, struct why *why);

#endif
