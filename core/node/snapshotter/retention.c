/* SPDX-License-Identifier: MIT */
#include "core/node/snapshotter/retention.h"

#include "core/node/snapshotter/internal.h"
#include "core/raft/wal/wal.h"

static uint64_t retention_held(const struct raft *r)
{
    return raft_last_index(r) - raft_first_index(r) + 1;
}

/* How many entries of the log's average size make up that many bytes. */
static double retention_entries_in(const struct snapshots *s, uint64_t bytes)
{
    struct wal_stats log;

    wal_stats(s->o.wal, &log);
    return (double)retention_held(s->o.raft) * (double)bytes / (double)(log.bytes + 1);
}

uint64_t retention_for_members(const struct snapshots *s)
{
    uint64_t from = raft_needed_from(s->o.raft), last = raft_last_index(s->o.raft);

    if (from == 0 || from > last) return 0;
    uint64_t needed = last - from + 1;
    double worthwhile = retention_entries_in(s, db_bytes(s->o.db) / 2);

    return worthwhile < (double)needed ? (uint64_t)worthwhile : needed;
}

/* Only the log that is kept for a backup can far exceed the database. A member that has
 * entries still gets it, because a snapshot would drop that member's change log. */
static bool retention_snapshot_is_cheaper(const struct snapshots *s)
{
    uint64_t covered = raft_snapshot_index(s->o.raft);

    return atomic_load(&s->keep_log) && raft_first_index(s->o.raft) == 1 &&
           covered > snapshots_trailing(s->o.node) &&
           (double)covered > retention_entries_in(s, 2 * db_bytes(s->o.db));
}

void retention_tick(const struct snapshots *s)
{
    struct raft_catch_up policy = {.snapshot_if_empty = retention_snapshot_is_cheaper(s)};

    /* Early enough for followers to learn of it before they compact their logs. */
    if (s->o.node->keeps_log_for_members)
        policy.lag_entries = snapshots_trailing(s->o.node) / 2 + 1;
    raft_set_catch_up(s->o.raft, policy);
}
