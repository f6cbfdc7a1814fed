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

#include "clients/run/pages/replica.h"

#define LOCAL_IS_NO_LINK                                                                 \
    "it cannot become a symbolic link; give the link's target to --db"

struct local {
    const char *path; /* absolute, without links */
    char standby_path[PATH_MAX + 16];
    int state_fd;
    /* The file can lack its last commit, which is published before it is written. */
    struct position latest, previous;
};

/* Waits while another launcher uses the path. */
MUST_USE enum err local_open(struct local *local, const char *path, struct why *why);
void local_record(struct local *local, struct position position, bool keep_previous);

/* Has the database any content? */
bool local_has_data(const char *path);
/* Has it a WAL with frames, or a hot journal? */
bool local_has_log(const char *path);
/* Has SQLite finish what a crash left, so that the database is one file.
 * ERR_BUSY: a process has it open. ERR_CORRUPT: that failed, or it is no database. */
MUST_USE enum err local_recover(const struct local *local, struct why *why);
/* Renames a database, with its WAL and journal, to a free name, and reports the reason. */
MUST_USE enum err local_set_aside(const struct local *local, const char *path,
                                  const char *reason, struct why *why);
/* The first such name, for a reason such as "set-aside". */
void local_free_name(const char *path, const char *label, char out[PATH_MAX + 64]);

/* Makes the replica follow the file at that position, from whatever this host can reuse. */
MUST_USE enum err local_follow(struct local *local, struct replica *replica,
                               struct position current, struct why *why);
/* Turns the replica, which is current, into the database. Its map stays. */
MUST_USE enum err local_promote(struct local *local, struct replica *replica,
                                const struct store_file *file, struct why *why);

#endif
