/* SPDX-License-Identifier: MIT */
/*
 * The directory of --dir on this host [directories#hosts]. It connects the tree component
 * with the store: a mirror while the host stands by, and a barrier while it is the owner.
 * One thread at a time.
 */
#ifndef CLIENTS_RUN_PAGES_DIRECTORY_H
#define CLIENTS_RUN_PAGES_DIRECTORY_H

#include "clients/run/pages/options.h"
#include "clients/run/pages/cluster/store.h"
#include "clients/run/pages/tree/barrier.h"
#include "clients/run/pages/tree/mirror.h"

struct directory {
    const struct pages_options *options;
    size_t row; /* among the store's files */
    char *settings;
    struct tree tree;
    struct entries entries;
    struct history history;
    struct mirror mirror;

    int64_t token, serial; /* a moment at or after the rows that it has */
    enum { DIRECTORY_BEHIND, DIRECTORY_FETCHED, DIRECTORY_DIVERGED } state;
    size_t fetched_rows;
    int64_t imported_rows; /* see first_start.h */
    bool is_surveyed, was_replicated, has_compared_settings;
    bool has_been_checked; /* this launcher has accepted or published what it found */
};

/* Waits while another launcher uses its state. Close it even if this fails. Without a
 * path, it can only fetch the entries. */
MUST_USE enum err directory_open(struct directory *d, const struct pages_options *options,
                                 size_t row, struct why *why);
void directory_close(struct directory *d);
/* Forgets what it knows of the disk and of the cluster. Call before the first fetch. */
MUST_USE enum err directory_restart(struct directory *d, struct why *why);

/* --- its part of replica_fetch() --- */

void directory_add_reads(const struct directory *d, const struct store *store,
                         struct batch *batch);
void directory_on_attempt(struct directory *d);
enum err directory_on_row(struct directory *d, size_t statement,
                          const struct batch_row *row, struct why *why);
void directory_end_reads(struct directory *d, const struct store *store, bool succeeded);

/* --- a standby's steps after each fetch --- */

/* ERR_STALE: the cluster lacks what this host has published. */
MUST_USE enum err directory_check_history(const struct directory *d,
                                          const struct store *store, struct why *why);
/* Fails if following the cluster, or importing, would be a mistake. Changes no file, except
 * that SQLite recovers databases. */
MUST_USE enum err directory_check(struct directory *d, const struct store *store,
                                  struct why *why);
/* Has it yet to fetch all entries once? */
bool directory_is_listing(const struct directory *d, const struct store *store);
/* Applies what was fetched. For an owner, it puts everything in its place. */
MUST_USE enum err directory_follow(struct directory *d, const struct store *store,
                                   bool is_owner, struct why *why);
bool directory_is_current(const struct directory *d, const struct store *store);

/* Has it a file or a link? */
bool directory_has_data(struct directory *d);
/* The size of an import. Fails if that is beyond --max-size. */
MUST_USE enum err directory_measure(struct directory *d, uint64_t *bytes,
                                    struct why *why);
/* The limit in the stored settings, or 0. */
uint64_t directory_stored_limit(const struct directory *d);

/* --- the owner --- */

/* Initialises the barrier. */
void directory_own(struct directory *d, const struct store *store,
                   struct commit_group *group, struct barrier *barrier);
/* Call when the cluster has the pending entries. */
void directory_record_commit(struct directory *d, const struct store *store);
/* Call between publications. */
void directory_compact_history(struct directory *d, const struct store *store);

#endif
