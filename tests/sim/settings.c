/* SPDX-License-Identifier: MIT */
/*
 * Nodes that are started with other settings.  What each has for itself, such as how much of
 * its log it keeps, may differ.  What decides what an entry does (-fk) may not: nobody speaks
 * to who has it otherwise, and who applies its log does so as the entries tell (rule E7).
 */
#include <string.h>

#include "core/base/zone.h"
#include "tests/sim/sim.h"

enum { OTHERWISE_IN = 15, BACK_IN = 60, REAP_MS = 1000 };

static bool chance(struct sim *w, uint64_t one_in)
{
    return rand_below(&w->settings, one_in) == 0;
}

static uint32_t one_of(struct sim *w, uint32_t a, uint32_t b, uint32_t c)
{
    const uint32_t of[] = {a, b, c};

    return of[rand_below(&w->settings, 3)];
}

void settings_init(struct sim *w)
{
    struct character *c = &w->c;

    c->settings = chance(w, 3);
    c->foreign_keys = c->voters > 2 && !w->victim && chance(w, 5);
    if (!c->foreign_keys) {
        if (c->change && !c->losses && chance(w, 2)) c->reap_ms = REAP_MS;
        return;
    }
    c->change = 0; /* one of them is left out for a while, and the others have to go on */
    c->losses = false;
}

struct character settings_of(struct sim *w)
{
    struct character c = w->c;

    if (!c.settings) return c;
    c.trailing = one_of(w, 0, 3, 20);
    c.piece_pages = one_of(w, 1, 2, 64);
    c.segment_bytes = one_of(w, 4 << 10, 16 << 10, 128 << 10);
    c.append_bytes = one_of(w, 1, 500, 0);
    c.inflight_bytes = one_of(w, 1, 2000, 0);
    c.cache_bytes = one_of(w, 1, 20000, 0);
    c.uncommitted_bytes = one_of(w, 1000, 20000, 0);
    return c;
}

bool settings_fk(const struct host *h)
{
    return h->w->c.foreign_keys && !h->otherwise;
}

enum sim_zones settings_zones(const struct sim *w)
{
    if (w->story || w->plain || w->c.read_leases || w->seed < 1000) return SIM_ZONES_NONE;
    if (w->seed % 10 != 0 && w->seed % 10 != 9) return SIM_ZONES_NONE;
    return (enum sim_zones)(SIM_ZONES_NAMED + w->seed / 10 % 3);
}

bool settings_limit_users(const struct sim *w)
{
    return !w->story && !w->plain && w->seed / 2000000 == 2;
}

const char *settings_grants(const struct sim *w, uint64_t id)
{
    static const char *const grants[] = {NULL, "query:*\nexecute:*", "query\nexecute:*"};

    return settings_limit_users(w) ? grants[id % 3] : NULL;
}

const struct zone *settings_zone(const struct sim *w, unsigned host)
{
    static const struct zone zones[] = {{11, {ZONE_FORMAT, 'Z', 0, 0, 0, 0, 0, 1}},
                                        {11, {ZONE_FORMAT, 'Z', 0, 0, 0, 0, 0, 2}},
                                        {11, {ZONE_FORMAT, 'Y', 0, 0, 0, 0, 0, 3}}};

    if (settings_zones(w) == SIM_ZONES_NONE) return NULL;
    if (settings_zones(w) != SIM_ZONES_MIXED) return &zones[host % 2];
    return host % 3 == 2 ? NULL : &zones[host % 3 * 2];
}

static void start_otherwise(struct host *h, bool otherwise)
{
    if (h->up) host_end(h, chance(h->w, 10) ? HOST_KILL : HOST_STOP);
    h->otherwise = otherwise;
    sim_say(h->w, 1, h, "is started with -fk=%s", settings_fk(h) ? "true" : "false");
    h->w->stats.otherwise += host_start(h);
}

void settings_chaos(struct sim *w)
{
    struct host *h = &w->hosts[rand_below(&w->settings, HOSTS)];

    if (!w->c.foreign_keys || !w->set_up) return;
    for (int i = 0; i < HOSTS; i++) {
        if (!w->hosts[i].otherwise) continue;
        if (chance(w, BACK_IN)) start_otherwise(&w->hosts[i], false);
        return;
    }
    if (h->up && h->paused_until <= w->now && chance(w, OTHERWISE_IN))
        start_otherwise(h, true);
}

void settings_calm(struct sim *w)
{
    for (int i = 0; i < HOSTS; i++)
        if (w->hosts[i].otherwise) start_otherwise(&w->hosts[i], false);
}
