/* SPDX-License-Identifier: MIT */
/*
 * The two clocks of a host: each goes at a pace of its own, and may jump.
 */
#include "core/cluster/router/router.h"
#include "tests/sim/sim.h"

static uint64_t mono_us(const struct host *h)
{
    int64_t t = (int64_t)(h->w->now - h->started_at);

    return (uint64_t)(h->clock_offset_us + t + t * h->clock_ppm / 1000000);
}

uint64_t host_now_ms(const struct host *h)
{
    return mono_us(h) / MS;
}

uint64_t host_when(const struct host *h, uint64_t local_ms)
{
    int64_t local = (int64_t)(local_ms * MS) - h->clock_offset_us;

    if (local <= 0) return h->w->now;
    return h->started_at + (uint64_t)(local * 1000000 / (1000000 + h->clock_ppm)) + 1;
}

uint64_t host_wall_ns(const struct host *h)
{
    return (uint64_t)((int64_t)(1700000000000000 + (int64_t)h->w->now) +
                      h->wall_offset_us) *
           1000;
}

static uint64_t clock_mono(const struct clock *c)
{
    return mono_us(LIST_ITEM(c, struct host, clock)) * 1000;
}

/* As after a suspension, so that the two cannot be confused. */
static uint64_t clock_boot(const struct clock *c)
{
    return clock_mono(c) + UINT64_C(7000000000);
}

static uint64_t clock_wall(const struct clock *c)
{
    return host_wall_ns(LIST_ITEM(c, struct host, clock));
}

uint64_t __wrap_clock_coarse_ms(void);

/* On a busy machine, the real clock would split forwarded results at random. */
uint64_t __wrap_clock_coarse_ms(void)
{
    return host_world()->now / MS;
}

void host_pace(struct host *h, int64_t ppm)
{
    h->clock_offset_us = (int64_t)mono_us(h);
    h->started_at = h->w->now;
    h->clock_ppm = ppm;
    lanes_clock_changed(h->node->loop);
}

void host_hurry(struct host *h, uint64_t ms)
{
    h->clock_offset_us += (int64_t)(ms * MS);
    lanes_clock_changed(h->node->loop);
    if (h->paused_until > h->w->now) return;
    member_tick(h->member, host_now_ms(h));
    host_turn_end(h);
}

void host_clock_init(struct host *h)
{
    h->clock = (struct clock){
        .mono_ns = clock_mono, .wall_ns = clock_wall, .boot_ns = clock_boot};
}
