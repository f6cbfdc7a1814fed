/* SPDX-License-Identifier: MIT */
#include "core/node/write_scheduler/write_costs.h"

#include <sys/param.h>

#include "core/node/write_scheduler/write_window.h"

enum {
    UNKNOWN_COST_US = WINDOW_US / 4,
    STALE_COST_US = WINDOW_US / 16,
    MAX_COST_US = 60 * 1000 * 1000,
    FRESH_MS = 1000,     /* the life of a measurement */
    TRUSTED_MS = 120000, /* the further life of several */
    FLOW_WAYS = 4,
    OWN_SAMPLES = 4 /* with fewer, a flow relies on those of all users */
};

bool costs_assign_flow(struct write_costs *c, struct ticket *t)
{
    const uint64_t mix = UINT64_C(0x9e3779b97f4a7c15),
                   key = (t->user * mix + t->shape) * mix;
    struct cost_flow *set =
                         &c->flows[(key >> 48) % (COSTS_FLOWS / FLOW_WAYS) * FLOW_WAYS],
                     *f = set;

    for (size_t i = 1; i < FLOW_WAYS && f->key != key; i++)
        if (set[i].key == key || set[i].last_serial < f->last_serial) f = &set[i];
    const bool is_new = f->key != key;

    if (is_new) *f = (struct cost_flow){.key = key, .shape = t->shape};
    f->last_serial = t->serial;
    t->flow = (uint16_t)(f - c->flows);
    return is_new;
}

static const struct estimate *costs_estimate(const struct write_costs *c,
                                             const struct cost_flow *f)
{
    if (f->estimate.samples >= OWN_SAMPLES) return &f->estimate;
    const struct cost_shape *all = &c->shapes[f->shape % COSTS_SHAPES];

    return all->shape == f->shape ? &all->estimate : &f->estimate;
}

/* Without a fresh measurement, only one write gets the benefit of the doubt. */
uint32_t costs_expected_us(const struct write_costs *c, uint16_t flow, uint64_t now_ms)
{
    const struct cost_flow *f = &c->flows[flow];
    const struct estimate *e = costs_estimate(c, f);

    if (now_ms < e->fresh_until_ms + (e->samples >= OWN_SAMPLES ? TRUSTED_MS : 0))
        return e->cost_us;
    if (e->samples) return f->probing ? MAX(e->cost_us, STALE_COST_US) : e->cost_us;
    return !f->probing && now_ms < c->novel.fresh_until_ms ? c->novel.cost_us
                                                           : UNKNOWN_COST_US;
}

uint32_t costs_measured_us(const struct write_costs *c, uint16_t flow)
{
    return costs_estimate(c, &c->flows[flow])->cost_us;
}

/* A pause of the process inflates one sample. It must neither dominate nor last. */
static void costs_learn(struct estimate *e, uint32_t took_us, uint64_t now_ms)
{
    const uint64_t old_us = e->cost_us;
    const uint64_t us = MIN(took_us, e->samples ? 16 * old_us + 1000 : MAX_COST_US);

    if (us < old_us / 64) e->samples /= 2;
    if (e->samples < 8) e->samples++;
    e->cost_us =
        (uint32_t)MIN((old_us * (e->samples - 1) + us) / e->samples, MAX_COST_US);
    if (e->cost_us == 0) e->cost_us = 1;
    e->fresh_until_ms = now_ms + FRESH_MS;
}

static void costs_learn_shape(struct write_costs *c, uint64_t shape, uint32_t took_us,
                              uint64_t now_ms)
{
    struct cost_shape *all = &c->shapes[shape % COSTS_SHAPES];

    if (all->shape != shape) *all = (struct cost_shape){.shape = shape};
    if (all->estimate.samples == 0)
        costs_learn(&c->novel, MIN(took_us, WINDOW_US), now_ms);
    costs_learn(&all->estimate, took_us, now_ms);
}

void costs_admitted(struct write_costs *c, uint16_t flow)
{
    c->flows[flow].probing = true;
}

void costs_applied(struct write_costs *c, uint16_t flow, uint32_t took_us,
                   uint64_t now_ms)
{
    struct cost_flow *f = &c->flows[flow];

    if (f->estimate.samples < OWN_SAMPLES)
        costs_learn_shape(c, f->shape, took_us, now_ms);
    costs_learn(&f->estimate, took_us, now_ms);
    f->probing = false;
}
