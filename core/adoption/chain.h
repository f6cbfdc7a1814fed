/* SPDX-License-Identifier: MIT */
/*
 * chain: the newest snapshot in one of rqlite's stores, as a base file and the WALs after it.
 *
 * | Release | Store       | The database                                           |
 * | v7      | snapshots/  | NAME/state.bin: a 16-byte header, then gzip            |
 * | v8, v9  | rsnapshots/ | NAME.db, then NAME.db-wal                              |
 * | v10     | wsnapshots/ | The newest NAME/data.db, then that and later NAME/N.wal |
 *
 * Only reads the store. Thread: the main thread.
 */
#ifndef CORE_ADOPTION_CHAIN_H
#define CORE_ADOPTION_CHAIN_H

#include "core/adoption/path.h"
#include "core/base/buf.h"
#include "core/db/tail/tail.h"
#include "core/raft/consensus/raft.h"

struct chain {
    enum tail_release release;
    uint64_t index, term; /* 0: there is no snapshot */
    struct raft_config members;
    char base[PATH_MAX]; /* "": the database is empty */
    bool is_merging;     /* so the base's checksum is stale */
    struct buf wals;     /* paths in order, each with its NUL */
};

/* dir is rqlite's data directory. chain_close() is safe after a failure. */
MUST_USE enum err chain_open(struct chain *c, const char *dir, struct why *why);
void chain_close(struct chain *c);

/* A lower bound for the size of the database. */
uint64_t chain_bytes(const struct chain *c);

/* Verifies the checksums, and writes the database to a new file. */
MUST_USE enum err chain_restore(const struct chain *c, const char *path,
                                struct logger *logger, struct why *why);

/* Position and members from the text of a meta.json. Pure. */
MUST_USE enum err chain_parse_meta(struct chain *c, const char *text, size_t len,
                                   struct why *why);

#endif
