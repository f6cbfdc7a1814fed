/* SPDX-License-Identifier: MIT */
/*
 * Lock table: which keys of footprint.h each transaction holds or wants, and which conflict.
 *
 * A write conflicts with a read of the same key, if their columns and ranges overlap. So do two
 * reads FOR UPDATE. A set gets all that it wants at once, or nothing. One that cannot list its
 * keys wants to be exclusive, which conflicts with every other holder.
 *
 * Committed writes are remembered, so that a transaction can tell whether its snapshot lacks
 * one. Old ones are reduced to a log index for each hash, which errs towards "outdated".
 *
 * Pure; one thread at a time.
 */
#ifndef CORE_FSM_TRANSACTION_LOCK_TABLE_H
#define CORE_FSM_TRANSACTION_LOCK_TABLE_H

#include "core/base/list.h"
#include "core/db/sql/footprint.h"

enum { LOCK_TABLE_SLOTS = 1 << 14, LOCK_TABLE_COMMITTED_MAX = 128 };

struct lock;
struct lock_chunk;
struct lock_owner;

enum lock_scope { SCOPE_NOTHING, SCOPE_KEYS, SCOPE_ALL };

struct lock_set {             /* of one transaction */
    struct lock_owner *owner; /* the caller's; NULL once it has committed */
    enum lock_scope holds, wants;
    size_t bytes;
    bool
        is_ordered; /* the log orders it with others of this kind, so it shares their keys */

    uint64_t ticket; /* orders the sets that want something; with 0, it yields to none */

    /* The rest belongs to lock_table.c. */
    struct list link; /* in open or committed */
    struct lock_chunk *chunks;
    struct lock *wanted;
    size_t n_locks;
    uint64_t opened_at, committed_at;
};

struct lock_table {
    size_t committed_bytes, committed_max_bytes;
    struct lock_set *exclusive; /* it holds SCOPE_ALL; may be NULL */

    /* The rest belongs to lock_table.c. */
    struct list open, committed; /* the oldest first */
    size_t n_committed, n_wanting_all;
    uint64_t tickets;
    uint64_t newest, newest_exclusive;      /* indexes of commits */
    struct lock *buckets[LOCK_TABLE_SLOTS]; /* of the open sets */
    struct lock *committed_writes[LOCK_TABLE_SLOTS];
    uint64_t written_at[LOCK_TABLE_SLOTS];
};

/* The table must be all zeros. It owns no memory while no set is open. */
void lock_table_init(struct lock_table *table, size_t committed_max_bytes);

/* NULL when out of memory. */
struct lock_set *lock_table_open(struct lock_table *table, struct lock_owner *owner);
/* Releases and takes over the set. index: of its log entry; 0 if it has not committed. */
void lock_table_close(struct lock_table *table, struct lock_set *set, uint64_t index);

/* Must be followed by lock_table_grant(), lock_table_withdraw() or lock_table_close().
 * Beyond FOOTPRINT_MAX keys, or without memory, the set wants SCOPE_ALL. */
void lock_table_want(struct lock_table *table, struct lock_set *set,
                     const struct footprint *f);
void lock_table_grant(struct lock_table *table, struct lock_set *set);
void lock_table_withdraw(struct lock_table *table, struct lock_set *set);

/* The first owner that prevents the grant and passes the test, or NULL. A NULL test passes all.
 * A set that holds nothing also yields to those that wanted a conflicting lock before it. */
typedef bool (*lock_table_test)(void *arg, struct lock_owner *blocker);
struct lock_owner *lock_table_find_blocker(const struct lock_table *table,
                                           const struct lock_set *set,
                                           lock_table_test test, void *arg);

/* Whether a commit after the log index `base` may have changed what the set wants to read. */
bool lock_table_is_outdated(const struct lock_table *table, const struct lock_set *set,
                            uint64_t base);
/* The same for reads that take no lock. Exclusive commits do not count. */
bool lock_table_has_changed(const struct lock_table *table,
                            const struct footprint_access *reads, size_t n,
                            uint64_t base);

#endif
