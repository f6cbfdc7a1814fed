/* SPDX-License-Identifier: MIT */
/*
 * How long snapshots may leave the disk to the log (trickle.h). Each limit is a part of the time between
 * two snapshots, so that they keep up with any rate of writes.
 */
#include "core/node/snapshotter/internal.h"

#include <sys/param.h>

#include "core/base/io.h"
#include "core/db/file/flush.h"
#include "core/node/repair/room.h"

enum { PREPARE_PARTS = 4, WRITE_PARTS = 2, INTERVAL_MAX_MS = 6000 };
enum pace_step { PACE_TRICKLE, PACE_END };

static uint64_t pace_until_ms(const struct snapshots *s, unsigned parts)
{
    if (s->o.room->space.low) return 0;
    return clock_real_ms() + MIN(s->pace.interval_ms, INTERVAL_MAX_MS) / parts;
}

static void pace_go(struct way *w)
{
    struct snapshots *s = w->s;

    if (w->step == PACE_END) { /* node thread */
        s->pace.state = PACE_PREPARED;
        return;
    }
    dbfile_trickle(s->o.db, s->pace.until_ms); /* aside */
    (void)snapshots_way_home(w, PACE_END);
}

/* No checkpoint runs during a snapshot, and the one that follows it delays writes in proportion to
 * that time. So the slowest part comes before the snapshot. */
bool pace_prepare(struct snapshots *s)
{
    if (!s->o.node->on_disk || !s->o.node->io->ops->trickle) return true;
    if (s->pace.state == PACE_UNPREPARED) {
        s->pace.state = PACE_PREPARING;
        s->pace.until_ms = pace_until_ms(s, PREPARE_PARTS);
        s->pace.way = (struct way){.s = s, .go = pace_go};
        snapshots_way_aside(&s->pace.way, PACE_TRICKLE);
    }
    return s->pace.state == PACE_PREPARED;
}

uint64_t pace_snapshot(struct snapshots *s, bool is_awaited)
{
    s->pace.interval_ms = snapshots_now_ms(s) - s->pace.begun_ms;
    s->pace.begun_ms += s->pace.interval_ms;
    if (s->pace.state == PACE_PREPARED) s->pace.state = PACE_UNPREPARED;
    const uint64_t until_ms =
        is_awaited || s->when.is_final ? 0 : pace_until_ms(s, WRITE_PARTS);

    snapshot_pace(s->o.store, until_ms);
    return until_ms;
}

void pace_fold(struct snapshots *s, bool is_awaited)
{
    snapshot_pace(s->o.store, is_awaited ? 0 : pace_until_ms(s, WRITE_PARTS));
}
