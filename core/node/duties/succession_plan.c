/* SPDX-License-Identifier: MIT */
#include "core/node/duties/succession_plan.h"

#include "core/base/err.h"

#define TO(state) (1U << SUCCESSION_##state)

static const unsigned transitions[SUCCESSION_STATES] = {
    [SUCCESSION_WAITING] = TO(PREPARING) | TO(SAVING) | TO(RECORDING),
    [SUCCESSION_PREPARING] = TO(WAITING) | TO(HOLDING) | TO(SAVING) | TO(RECORDING),
    [SUCCESSION_HOLDING] = TO(WAITING) | TO(PROPOSED) | TO(SAVING) | TO(RECORDING),
    [SUCCESSION_PROPOSED] = TO(WAITING) | TO(SAVING) | TO(RECORDING),
    [SUCCESSION_SAVING] = TO(WAITING) | TO(RECORDING),
    [SUCCESSION_RECORDING] = TO(WAITING) | TO(SWITCHED),
};

static enum succession_state succession_plan_on_leader(const struct succession_plan *p,
                                                       const struct succession_facts *f,
                                                       uint64_t now_ms)
{
    if (!f->leads) return SUCCESSION_WAITING;
    if (p->state == SUCCESSION_PROPOSED) return p->state;
    if (p->state == SUCCESSION_HOLDING && f->is_proposed) return SUCCESSION_PROPOSED;
    if (f->is_blocked) return SUCCESSION_WAITING;
    if (p->state == SUCCESSION_WAITING)
        return now_ms >= p->not_before_ms ? SUCCESSION_PREPARING : p->state;
    if (now_ms - p->since_ms >= SUCCESSION_ROUND_MS) return SUCCESSION_WAITING;
    return f->is_prepared ? SUCCESSION_HOLDING : p->state;
}

static enum succession_state succession_plan_next(const struct succession_plan *p,
                                                  const struct succession_facts *f,
                                                  uint64_t now_ms)
{
    const bool may_record = f->is_missed || (f->is_reached && f->is_saved);

    switch (p->state) {
    case SUCCESSION_SWITCHED: return p->state;
    case SUCCESSION_RECORDING:
        if (f->is_recorded) return SUCCESSION_SWITCHED;
        return may_record ? p->state : SUCCESSION_WAITING;
    case SUCCESSION_SAVING:
        if (may_record && now_ms >= p->not_before_ms) return SUCCESSION_RECORDING;
        return f->is_reached || f->is_missed ? p->state : SUCCESSION_WAITING;
    default:
        if (f->is_missed) return SUCCESSION_RECORDING;
        return f->is_reached ? SUCCESSION_SAVING
                             : succession_plan_on_leader(p, f, now_ms);
    }
}

bool succession_plan_step(struct succession_plan *p, const struct succession_facts *f,
                          uint64_t now_ms)
{
    const enum succession_state next = succession_plan_next(p, f, now_ms);
    const bool is_round =
        p->state == SUCCESSION_PREPARING || p->state == SUCCESSION_HOLDING;

    if (next == p->state) return false;
    CHECK(transitions[p->state] >> next & 1);
    if (next == SUCCESSION_SAVING)
        p->not_before_ms =
            p->state == SUCCESSION_WAITING ? 0 : now_ms + SUCCESSION_LINGER_MS;
    else if (next == SUCCESSION_WAITING && is_round && f->leads)
        p->not_before_ms = now_ms + SUCCESSION_PAUSE_MS;
    p->state = next;
    p->since_ms = now_ms;
    return true;
}
