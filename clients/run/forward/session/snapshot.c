/* SPDX-License-Identifier: MIT */
#include "clients/run/forward/session/snapshot.h"

#include "clients/run/forward/session/read_binding.h"
#include "clients/run/forward/session/replay.h"

/* Each write of a loop may repeat this many reads. */
enum { READS_PER_WRITE_MAX = 256 };

int snapshot_repeat_reads(struct session *s, struct query *next, bool lease,
                          bool *any_marked)
{
    size_t n = 0, limit = lease ? READS_PER_WRITE_MAX : SIZE_MAX;

    for (struct journal_entry *entry = s->snapshot.reads.first; entry;
         entry = entry->next) {
        struct query q;

        if (table_watch_is_unchanged(entry)) continue;
        entry->differs = entry->differs || ++n > limit || !read_binding_holds(s, entry);
        if (!entry->differs) {
            journal_resend(s, entry, &q);
            if (!replay_continues(s, &q, next)) return s->code;
            entry->differs = entry->digest != q.digest;
        }
        *any_marked |= entry->differs;
    }
    return session_status(s, SQLITE_OK);
}

void snapshot_start_locally(struct session *s, uint64_t index)
{
    s->snapshot.is_local = true;
    s->snapshot.index = index;
}

void snapshot_follow(struct session *s, const struct query *q)
{
    struct snapshot *snapshot = &s->snapshot;

    if (!snapshot->index)
        snapshot->index = q->read_index;
    else if (q->write_index && (q->may_commit || q->write_index == snapshot->index + 1))
        snapshot_move(s, q->write_index);
}

void snapshot_move(struct session *s, uint64_t index)
{
    if (s->snapshot.is_local) node_file_unpin(&s->replica.file);
    s->replica.unjournaled = NULL;
    s->snapshot.is_local = false;
    s->snapshot.index = index;
}

void snapshot_inherit(struct session *s)
{
    if (s->snapshot.readers && s->snapshot.index)
        journal_add_reads(&s->snapshot.reads, &s->journal);
}

void snapshot_release(struct session *s)
{
    if (s->snapshot.readers || tx_is_open(&s->tx)) return;
    if (!s->remote.in_transaction) heartbeat_stop(&s->remote.heartbeat);
    if (s->snapshot.reads.n || s->snapshot.reads.incomplete)
        journal_clear(&s->snapshot.reads);
    table_watch_clear(&s->snapshot.watches);
    snapshot_move(s, 0);
}
