/* SPDX-License-Identifier: MIT */
#include "core/node/schedule/schedule.h"

#include <stdlib.h>

#include "core/base/clock.h"

struct schedule {
    struct duty duties[SCHEDULE_DUTIES_MAX];
    uint64_t deadline_ms[SCHEDULE_DUTIES_MAX];
    size_t count;
    /* One bit per duty. */
    uint32_t runnable[AFTER_PUBLISH + 1], every_turn, while_pending;
    uint32_t triggered, pending; /* pending: has a deadline */
    uint64_t sweep_ms, next_sweep_ms, timer_ms;
};

struct schedule *schedule_new(uint64_t sweep_ms)
{
    struct schedule *s = calloc(1, sizeof *s);

    if (!s) return NULL;
    s->sweep_ms = sweep_ms;
    s->timer_ms = SCHEDULE_NEVER;
    return s;
}

void schedule_free(struct schedule *s)
{
    for (size_t i = 0; s && i < s->count; i++)
        if (s->duties[i].destroy) s->duties[i].destroy(s->duties[i].self);
    free(s);
}

enum err schedule_set_duties(struct schedule *s, const struct duty *table, size_t count,
                             struct why *why)
{
    enum err e = ERR_OK;

    CHECK(s->count == 0 && count <= SCHEDULE_DUTIES_MAX);
    for (const struct duty *d = table; d < table + count; d++) {
        if (!d->self && d->destroy) e = why_set(why, ERR_NOMEM, "out of memory");
        if (!d->self) continue;
        if (d->run) s->runnable[d->phase] |= 1u << s->count;
        if (d->events & ON_TURN) s->every_turn |= 1u << s->count;
        if (d->events & ON_TURN_WHILE_PENDING) s->while_pending |= 1u << s->count;
        s->duties[s->count++] = *d;
    }
    return e;
}

void schedule_raise(struct schedule *s, unsigned events)
{
    for (size_t i = 0; i < s->count; i++)
        if (s->duties[i].run && s->duties[i].events & events) s->triggered |= 1u << i;
}

void schedule_wake(struct schedule *s, duty_run *run)
{
    for (size_t i = 0; i < s->count; i++)
        if (s->duties[i].run == run) s->triggered |= 1u << i;
}

void schedule_run(struct schedule *s, enum duty_phase phase, const struct clock *clock)
{
    uint64_t now_ms = clock_mono_ns(clock) / 1000000;

    if (phase == BEFORE_PUBLISH && now_ms >= s->next_sweep_ms) { /* also the first turn */
        s->triggered = s->runnable[BEFORE_PUBLISH] | s->runnable[AFTER_PUBLISH];
        s->next_sweep_ms = s->sweep_ms ? now_ms + s->sweep_ms : SCHEDULE_NEVER;
    }
    for (uint32_t left = s->runnable[phase]; left;) {
        /* A duty may trigger a later one. */
        uint32_t due = s->every_turn | s->triggered | (s->pending & s->while_pending);
        uint32_t candidates = left & (due | s->pending);

        if (!candidates) return;
        int i = __builtin_ctz(candidates);
        uint32_t bit = 1u << i;

        left &= ~(bit | (bit - 1));
        if (!(due & bit) && now_ms < s->deadline_ms[i]) continue;
        s->deadline_ms[i] = s->duties[i].run(s->duties[i].self, now_ms);
        s->triggered &= ~bit;
        s->pending =
            s->deadline_ms[i] == SCHEDULE_NEVER ? s->pending & ~bit : s->pending | bit;
        if (left) now_ms = clock_mono_ns(clock) / 1000000;
    }
}

void schedule_seal(struct schedule *s, struct raft_message *messages, size_t count)
{
    for (const struct duty *d = s->duties; d < s->duties + s->count; d++)
        if (d->seal) d->seal(d->self, messages, count);
}

void schedule_receive(struct schedule *s, const struct raft_message *m)
{
    for (const struct duty *d = s->duties; d < s->duties + s->count; d++)
        if (d->receive) d->receive(d->self, m);
}

uint64_t schedule_arm_timer(struct schedule *s)
{
    uint64_t at_ms = s->triggered ? 0 : s->next_sweep_ms;

    for (uint32_t left = s->pending; left; left &= left - 1) {
        uint64_t deadline_ms = s->deadline_ms[__builtin_ctz(left)];

        if (deadline_ms < at_ms) at_ms = deadline_ms;
    }
    if (at_ms >= s->timer_ms) return SCHEDULE_NEVER;
    s->timer_ms = at_ms;
    return at_ms;
}

void schedule_timer_fired(struct schedule *s)
{
    s->timer_ms = SCHEDULE_NEVER;
}
