/* SPDX-License-Identifier: MIT */
/*
 * Makes a directory follow the cluster's rows [directories#hosts]. It does not know where
 * the rows come from.
 *
 * It first takes only the entries, and finds which files the directory already has. Then
 * it asks for the blocks that it lacks. A file is written only in the staging directory,
 * and gets its name once it has the right checksum. Databases wait there until promotion.
 *
 * It changes nothing outside the directory, and deletes only what the cluster once had.
 * One thread at a time. ERR_CORRUPT: the cluster's rows are invalid.
 */
#ifndef CLIENTS_RUN_PAGES_TREE_MIRROR_H
#define CLIENTS_RUN_PAGES_TREE_MIRROR_H

#include "clients/run/pages/report.h"
#include "clients/run/pages/tree/aside.h"
#include "clients/run/pages/tree/history.h"

enum { MIRROR_WANTED_MAX = 256 };

/* The rows that it needs next: all entries after `cursor`, and some of the blocks. */
struct mirror_request {
    int64_t cursor;
    int64_t blocks_after; /* a version */
    /* Numbers, between commas, whose earlier blocks it needs too. */
    char wanted[MIRROR_WANTED_MAX * 10 + 2];
    size_t n_wanted;
};

struct mirror {
    struct tree *tree;
    struct entries *entries;
    struct history *history;

    struct mirror_request request;
    bool is_cold;      /* it has not yet compared the directory with the entries */
    bool is_promoting; /* set it to have everything put in its place */
    bool is_current;

    int64_t version; /* of the entries, while it settles */
    struct entry *open_entry;
    int open_fd;
    uint64_t open_bytes; /* the size of that file */
    struct aside aside;
    bool has_skipped, has_warned_of_owners;
    struct progress progress;
    uint64_t done_bytes, total_bytes;
};

/* The first three members are set, and the rest is zero. The tree is open. */
void mirror_init(struct mirror *m);
/* Also for a zeroed mirror. */
void mirror_fini(struct mirror *m);

/* Takes the row of a version after the cursor. `data` is empty for a block that was not
 * requested. Call mirror_pause() after the last row of a response. */
MUST_USE enum err mirror_apply(struct mirror *m, int64_t version, uint64_t row,
                               const uint8_t *data, size_t len, struct why *why);
void mirror_pause(struct mirror *m);

/* Call when it has all rows up to a version. The directory is then either current, or the
 * request has gone back for missing blocks. While it is cold, survey it first. */
MUST_USE enum err mirror_settle(struct mirror *m, int64_t version, struct why *why);

#endif
