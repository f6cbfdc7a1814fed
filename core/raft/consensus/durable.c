/* SPDX-License-Identifier: MIT */
/*
 * Our own disk: which ticket covers which end of the log, and how far the log is durable.
 *
 * A later step may cut off what an earlier one wrote while that write is still on its
 * way.  When its ticket then comes back, it must not vouch for the new entries at the
 * same indexes, so a cut also lowers what every ticket under way stands for.
 *
 * One ticket at a time is timed, so that no two samples come from the same sync.
 */
#include <stdlib.h>
#include <sys/param.h>

#include "core/raft/consensus/internal.h"

uint64_t durable_write(struct raft *r)
{
    r->writes = true;
    return r->ticket + 1;
}

uint64_t durable_save_hard(struct raft *r)
{
    r->saves_hard = true;
    return durable_write(r);
}

static struct raft_unsynced *durable_at(struct raft *r, size_t i)
{
    return &r->unsynced[(r->unsynced_head + i) % r->cap_unsynced];
}

static bool durable_room(struct raft *r)
{
    size_t cap = r->cap_unsynced ? r->cap_unsynced * 2 : 16;
    struct raft_unsynced *ring;

    if (r->n_unsynced < r->cap_unsynced) return true;
    ring = malloc(cap * sizeof *ring);
    if (!ring) return false;
    for (size_t i = 0; i < r->n_unsynced; i++) ring[i] = *durable_at(r, i);
    free(r->unsynced);
    r->unsynced = ring;
    r->cap_unsynced = cap;
    r->unsynced_head = 0;
    return true;
}

static void durable_end_sample(struct raft *r)
{
    struct raft_syncs *s = &r->syncs;
    const bool lagged = r->role == RAFT_LEADER && s->sample.committed_ms &&
                        r->now_ms - s->sample.committed_ms > RAFT_DISK_LAG_MS;

    s->took_ms[s->count++ % SYNC_SAMPLES] = (uint32_t)(r->now_ms - s->sample.began_ms);
    s->lagging = lagged ? s->lagging + 1 : 0;
    if (s->lagging == 1) s->lagging_since_ms = s->sample.began_ms;
    s->sample.ticket = 0;
}

struct raft_disk raft_disk(const struct raft *r)
{
    const struct raft_syncs *s = &r->syncs;
    struct raft_disk disk = {.sync_ms = s->took_ms[0],
                             .lagging_syncs = s->lagging,
                             .lagging_since_ms = s->lagging_since_ms};

    for (size_t i = 1; i < MIN(s->count, SYNC_SAMPLES); i++)
        disk.sync_ms = MIN(disk.sync_ms, s->took_ms[i]);
    if (s->sample.ticket) disk.busy_ms = (uint32_t)(r->now_ms - s->sample.began_ms);
    return disk;
}

bool durable_end_step(struct raft *r)
{
    struct raft_syncs *s = &r->syncs;

    if (s->sample.ticket && !s->sample.committed_ms && r->commit >= s->sample.last)
        s->sample.committed_ms = r->now_ms;
    if (!r->writes) return true;
    if (!durable_room(r)) return false;
    r->ticket++;
    if (r->saves_hard) r->hard_ticket = r->ticket;
    *durable_at(r, r->n_unsynced) = (struct raft_unsynced){r->ticket, r->log.last};
    r->n_unsynced++;
    if (s->sample.ticket) return true;
    s->sample.ticket = r->ticket;
    s->sample.last = r->log.last;
    s->sample.began_ms = r->now_ms;
    s->sample.committed_ms = 0;
    return true;
}

void durable_synced(struct raft *r, uint64_t ticket)
{
    if (ticket > r->ticket) ticket = r->ticket;
    if (ticket > r->synced) r->synced = ticket;
    if (r->syncs.sample.ticket && ticket >= r->syncs.sample.ticket) durable_end_sample(r);
    while (r->n_unsynced > 0 && durable_at(r, 0)->ticket <= ticket) {
        if (durable_at(r, 0)->last > r->durable) r->durable = durable_at(r, 0)->last;
        r->unsynced_head = (r->unsynced_head + 1) % r->cap_unsynced;
        r->n_unsynced--;
    }
}

void durable_cut(struct raft *r, uint64_t last)
{
    if (r->durable > last) r->durable = last;
    for (size_t i = 0; i < r->n_unsynced; i++)
        if (durable_at(r, i)->last > last) durable_at(r, i)->last = last;
}

void durable_reset(struct raft *r, uint64_t index)
{
    durable_cut(r, index);
    r->durable = index;
}
