/* SPDX-License-Identifier: MIT */
/*
 * Local copies that follow the store's files. Each fetches the pages that are newer than
 * its version, and is verified against the file's checksum once it has them all.
 * In between it is no database, so nothing else may use it. One owner.
 */
#ifndef CLIENTS_RUN_PAGES_REPLICA_H
#define CLIENTS_RUN_PAGES_REPLICA_H

#include "clients/run/pages/report.h"
#include "clients/run/pages/cluster/store.h"

/* A point in a file's history. All zero before its first commit. */
struct position {
    int64_t token, serial; /* of the application, at that time or later */
    int64_t version;
    struct content content;
};

struct replica {
    int fd; /* -1 if it does not follow */
    struct page_map map;
    struct position position;
    enum {
        REPLICA_BEHIND,
        REPLICA_CURRENT,
        REPLICA_DIVERGED /* it has what the cluster lacks, and cannot catch up */
    } state;

    bool is_read_only; /* it diverges at the cluster's next commit */
    bool was_written;  /* by the last fetch, even if that failed */
    bool is_from_scratch;
    int64_t fetched_version; /* in the current request */
    uint64_t fetched_rows, fetched_bytes;
    struct progress progress;
};

struct directory;

/* The store's file as of the store's last read or write. */
struct position replica_position_of(const struct store *store, size_t file);
/* Follows from a position. The file may also have pages of later ones. */
void replica_start(struct replica *replica, int fd, struct position position);
/*
 * Reads the store, and up to a few MiB for each of its first n files and for the
 * directory, which may be NULL. If all are then current, they are of one moment.
 * ERR_CORRUPT: the cluster's pages fail their checksum.
 */
MUST_USE enum err replica_fetch(struct store *store, struct replica *replicas, size_t n,
                                struct directory *directory, struct why *why);

#endif
