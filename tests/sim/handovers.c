/* SPDX-License-Identifier: MIT */
/*
 * Handovers amid other faults. In seeds that end in 1 or 6, hosts have priorities, and disks
 * become slow and fast again. The usual checks of safety and convergence apply.
 */
#include <sys/param.h>

#include "tests/sim/sim.h"

enum {
    PRIORITIES = 4,
    SLOW_SYNC_MIN_MS = 150,
    SLOW_SYNC_MAX_MS = 500,
    CHANGE_IN = 400 /* steps of chaos: about 1.8 s */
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
    c->chaos_ms = MAX(c->chaos_ms, 8000);
    if (sim_chance(w, 200)) return;
    c->propose = 200;
    c->crash = c->crash > 1;
    c->partition = c->partition > 1;
    c->disk = c->disk > 1;
    c->pause = c->pause > 1;
    c->transfer = 0;
    c->change = MIN(c->change, 2);
    c->loss = MIN(c->loss, 50);
    c->delay_us = MIN(c->delay_us, 10000);
    c->sync_us = MIN(c->sync_us, 20000);
}

void handovers_chaos(struct sim *w)
{
    if (!w->c.handovers || sim_below(w, CHANGE_IN) > 0) return;
    struct host *leader = sim_leader(w);
    struct host *h = leader && !leader->sync_us && sim_chance(w, 800)
                         ? leader
                         : &w->hosts[sim_below(w, HOSTS)];
    const uint64_t ms =
        SLOW_SYNC_MIN_MS + sim_below(w, SLOW_SYNC_MAX_MS - SLOW_SYNC_MIN_MS);

    h->sync_us = h->sync_us ? 0 : (uint32_t)ms * MS;
    sim_say(w, 1, h, "has a %s disk", h->sync_us ? "slow" : "normal");
}
