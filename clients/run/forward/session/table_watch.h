/* SPDX-License-Identifier: MIT */
/*
 * The first check of a snapshot's reads: the server reports whether their tables or the
 * schema have changed since the snapshot. The cost does not depend on the tables' size.
 *
 * Reads of the same tables share a watch, which is one request. Only "unchanged" is a proof.
 * A read with any other answer, or without a watch, needs the other checks.
 */
#ifndef CLIENTS_RUN_FORWARD_SESSION_TABLE_WATCH_H
#define CLIENTS_RUN_FORWARD_SESSION_TABLE_WATCH_H

#include "clients/run/forward/session/journal.h"

struct table_watch {
    struct table_watch *next;
    bool unchanged; /* at the latest check */
    char sql[];     /* a SELECT that uses the tables */
};

struct table_watches { /* starts zeroed */
    struct table_watch *first;
    size_t n;
    const struct journal_entry *last_read; /* the later ones have not been examined */
};

/* Check all the snapshot's reads in the server's new transaction. Fails as replay.h describes. */
int table_watch_check(struct session *s, struct query *next, bool *any_in_doubt);
/* Call when the reads are freed. */
void table_watch_clear(struct table_watches *watches);

/* Of the tables with these root pages in the mirror, as ",2,5". NULL if there are too many. */
const struct table_watch *table_watch_of_roots(struct session *s, const char *roots);
/* SQL that uses the read's tables in the mirror's schema, or NULL if there is none. */
const char *table_watch_sql(const struct journal_entry *read, struct arena *arena);
/* Preparing a PRAGMA may apply it, so it has no footprint. */
bool table_watch_is_pragma(const char *sql);

static inline bool table_watch_is_unchanged(const struct journal_entry *read)
{
    return read->watch && read->watch->unchanged;
}

#endif
