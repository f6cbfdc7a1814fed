/* SPDX-License-Identifier: MIT */
/*
 * Freshness: what a node with a read lease publishes to the readers of its database.
 *
 * Until the lease ends, no entry after `seen` is committed anywhere. A read that began during
 * the lease is therefore fresh once `seen` is applied, however long the reader pauses in between.
 *
 * Threads: any, also of other processes (freshness_file.h). Only the node writes.
 */
#ifndef CORE_BASE_FRESHNESS_H
#define CORE_BASE_FRESHNESS_H

#include <stdbool.h>
#include <stdint.h>

/* A reader that has waited this long for the node to apply its log asks the leader instead. */
enum { FRESHNESS_PATIENCE_MS = 5 };

/* Part of a file format. */
struct freshness {
    _Atomic uint64_t until_ms; /* of clock_boot_ns(); 0 = no lease */
    _Atomic uint64_t seen, applied;
    /* Of the newest applied write. Until a reader's time of day has reached it, its 'now' would
     * lie before the timestamps in the data. */
    _Atomic uint64_t time_ns;
    /* Changes, with no lease in force, before the database is replaced and when it is found
     * unsound. Load it before the test. If it differs once the read has its snapshot, discard
     * the read and reopen the file. */
    _Atomic uint64_t generation;
    _Atomic uint64_t
        cluster;           /* its ID, which changes with the generation; 0 = none yet */
    _Atomic uint32_t wake; /* a futex that changes with applied */
};

/* Returns false if there is no lease at now_ms, which the caller took after the read began.
 * Otherwise the read may run once *index is applied. */
bool freshness_read_index(const struct freshness *f, uint64_t now_ms, uint64_t *index);

/* Block until index is applied. Returns false after timeout_ms. */
bool freshness_await(const struct freshness *f, uint64_t index, uint32_t timeout_ms);

void freshness_set_lease(struct freshness *f, uint64_t seen, uint64_t until_ms);
/* Wakes freshness_await(). */
void freshness_set_applied(struct freshness *f, uint64_t index, uint64_t time_ns);
/* End the lease and begin a generation. */
void freshness_withdraw(struct freshness *f);

#endif
