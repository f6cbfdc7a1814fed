/* SPDX-License-Identifier: MIT */
#include "clients/run/session/snapshot.h"

#include "clients/run/session/session.h"

/* Each write of a loop may repeat them all. Beyond this, it fails as it would in SQLite. */
enum { READS_PER_WRITE_MAX = 256 };

/* Either record the results, or fail if one differs. */
static int snapshot_repeat_reads(struct session *s, struct query *next, bool record)
{
    for (struct journal_entry *entry = s->snapshot.reads.first; entry;
         entry = entry->next) {
        struct query q;

        journal_resend(s, entry, &q);
        if (!transaction_continues(s, &q, next)) return s->code;
        if (record) entry->digest = q.digest;
        if (entry->digest != q.digest) return session_status(s, SQLITE_BUSY_SNAPSHOT);
    }
    s->snapshot.outdated = false;
    return session_status(s, SQLITE_OK);
}

/* Find what the reads return on the snapshot now: after the connection's own writes, and
 * with the time and the random numbers that a repetition gets. */
static int snapshot_refresh(struct session *s, struct query *next)
{
    uint64_t index;

    if (transaction_reopen(s, next, false, &index)) return s->code;
    return snapshot_is_at(&s->snapshot, index) ? snapshot_repeat_reads(s, next, true)
                                               : SQLITE_OK;
}

int snapshot_enter(struct session *s, struct query *next, bool lease, uint64_t *index)
{
    struct snapshot *snapshot = &s->snapshot;

    if (transaction_reopen(s, next, lease, index)) return s->code;
    if (!snapshot->reads.n || snapshot_is_at(snapshot, *index)) return SQLITE_OK;
    if (snapshot->reads.incomplete || (lease && snapshot->reads.n > READS_PER_WRITE_MAX))
        return session_status(s, SQLITE_BUSY_SNAPSHOT);
    if (lease && (snapshot_refresh(s, next) || transaction_reopen(s, next, true, index)))
        return s->code;
    if (snapshot->outdated) return session_status(s, SQLITE_BUSY_SNAPSHOT);
    return snapshot_repeat_reads(s, next, false);
}

void snapshot_inherit(struct session *s)
{
    if (!s->snapshot.readers || !s->snapshot.index) return;
    journal_add_reads(&s->snapshot.reads, &s->transaction.journal);
    s->snapshot.outdated |= s->transaction.wrote;
}

void snapshot_release(struct session *s)
{
    if (s->snapshot.readers || s->transaction.open) return;
    if (!s->remote.in_transaction) heartbeat_stop(&s->remote.heartbeat);
    journal_clear(&s->snapshot.reads);
    s->snapshot = (struct snapshot){0};
}
