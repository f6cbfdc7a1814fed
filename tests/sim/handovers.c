/* SPDX-License-Identifier: MIT */
/*
 * Handovers amid other faults. In seeds that end in 1 or 6, hosts have priorities, and disks
 * become slow and fast again. From seed 1,000 on, so do appliers in half of them. The usual checks
 * of safety and convergence apply.
 */
#include <string.h>
#include <sys/param.h>

#include "tests/sim/sim.h"

enum {
    PRIORITIES = 4,
    SLOW_SYNC_MIN_MS = 150,
    SLOW_SYNC_MAX_MS = 500,
    SLOW_ENTRY_MAX_MS = 200,
    CHANGE_IN = 150 /* steps of chaos: about 0.7 s */
};

void handovers_init(struct sim *w)
{
    struct character *c = &w->c;

    c->handovers = !w->plain && w->seed % 5 == 1;
    if (!c->handovers) return;
    const bool priorities = sim_chance(w, 700);

    for (int i = 0; priorities && i < HOSTS; i++)
        w->hosts[i].priority = (int32_t)sim_below(w, PRIORITIES) - 1;
    /* A handover needs a leader that lasts for two seconds, which most characters prevent. */
    c->chaos_ms = MAX(c->chaos_ms, 10000);
    if (sim_chance(w, 100)) return;
    c->voters = MAX(c->voters, 3);
    c->propose = 200;
    c->crash = c->crash > 3;
    c->partition = c->partition > 3;
    c->disk = c->disk > 1;
    c->pause = c->pause > 1;
    c->transfer = c->meddle = 0;
    c->full = c->full && sim_chance(w, 300);
    c->skew_ppm = MIN(c->skew_ppm, 100);
    c->change = MIN(c->change, 2);
    c->loss = MIN(c->loss, 50);
    c->delay_us = MIN(c->delay_us, 10000);
    c->sync_us = MIN(c->sync_us, 20000);
}

/* A host loses power, a host pauses, or a link is cut in one direction. */
static void disturb(struct sim *w, struct event *e)
{
    struct host *leader = e->arg;
    struct host *other = &w->hosts[sim_below(w, w->c.voters)];
    struct host *h = sim_chance(w, 500) ? leader : other;
    const uint64_t how = sim_below(w, 4);

    if (w->calm || !h->up || h->paused_until > w->now) return;
    if (how == 0)
        host_end(h, HOST_POWER);
    else if (how == 1)
        h->paused_until = w->now + sim_below(w, 2 * HEARTBEAT_MS * MS);
    else
        w->cut[h->number - 1][(h == leader ? other : leader)->number - 1] =
            leader != other;
}

void handovers_on_transfer(struct host *leader)
{
    struct sim *w = leader->w;

    if (!w->c.handovers || w->calm) return;
    if (sim_chance(w, 500))
        sim_post(w, sim_below(w, 2 * (uint64_t)w->c.delay_us + w->c.sync_us),
                 (struct event){.run = disturb, .arg = leader});
}

/* Other faults otherwise leave no quorum for most of a run. */
static void end_outage(struct sim *w)
{
    memset(w->cut, 0, sizeof w->cut);
    for (struct host *h = w->hosts; h < w->hosts + HOSTS && !w->violation[0]; h++)
        if (!h->up && h->member_of_story) (void)host_start(h);
}

static void toggle_applier(struct sim *w)
{
    struct host *h = &w->hosts[sim_below(w, w->c.voters)];

    h->entry_us = h->entry_us ? 0 : (uint32_t)sim_below(w, SLOW_ENTRY_MAX_MS * MS);
    sim_say(w, 1, h, "takes %" PRIu32 " us for an entry", h->entry_us);
}

/* Mostly one disk is slow at a time, and it is the leader's. */
void handovers_chaos(struct sim *w)
{
    if (!w->c.handovers || sim_below(w, CHANGE_IN) > 0) return;
    if (sim_chance(w, 700)) end_outage(w);
    if (w->seed >= 1000 && w->seed % 10 == 6) toggle_applier(w);
    struct host *h = sim_chance(w, 800) ? sim_leader(w) : &w->hosts[sim_below(w, HOSTS)];
    const uint64_t ms =
        SLOW_SYNC_MIN_MS + sim_below(w, SLOW_SYNC_MAX_MS - SLOW_SYNC_MIN_MS);

    if (h == NULL || h->sync_us) return;
    for (struct host *other = w->hosts; other < w->hosts + HOSTS; other++) {
        if (!other->sync_us || (other->is_leader && other->up) || sim_chance(w, 200))
            continue;
        other->sync_us = 0;
        sim_say(w, 1, other, "has a normal disk again");
    }
    h->sync_us = (uint32_t)ms * MS;
    sim_say(w, 1, h, "has a slow disk");
}
