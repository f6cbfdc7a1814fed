/* SPDX-License-Identifier: MIT */
/*
 * seed: makes the data directory of a new cluster's first node from a SQLite file, as a snapshot at
 * a given log position. It needs twice the file's size in disk space, and little memory.
 *
 * Thread: the main thread.
 */
#ifndef CORE_SERVER_SEED_H
#define CORE_SERVER_SEED_H

#include "core/db/file/dbfile.h"
#include "core/net/rpc/frame.h"
#include "core/node/startup/options.h"
#include "core/server/datadir.h"
#include "core/server/extensions.h"

struct db;
struct options;
struct raft_config;

struct seed {
    struct datadir dir;
    struct extensions extensions;
    struct node_options node;
    struct net_settings settings;
    char *db_path;                /* owned */
    struct db *db;                /* owned; scratch */
    char warning[DB_WARNING_MAX]; /* about the file of seed_write(), or empty */
};

/* Creates the directory. SQLite is configured afterwards. The strings are borrowed.
 * seed_close() is safe after a failure. */
MUST_USE enum err seed_open(struct seed *s, const char *dir, const char *id,
                            const struct options *opt, struct logger *logger,
                            struct why *why);

/* Checks and consumes the file. The directory is durable when this returns. */
MUST_USE enum err seed_write(struct seed *s, const char *file, uint64_t index,
                             uint64_t term, const struct raft_config *members,
                             struct why *why);

/* Removes what every start recreates. */
void seed_close(struct seed *s);

#endif
