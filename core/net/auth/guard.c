/* SPDX-License-Identifier: MIT */
#include "core/net/auth/guard.h"

#include <stddef.h>

static struct guard_slot *guard_first_of(const struct guard *g, uint64_t name)
{
    size_t set = (size_t)(name % (GUARD_SLOTS / GUARD_WAYS));

    return (struct guard_slot *)(uintptr_t)&g->slots[set * GUARD_WAYS];
}

static struct guard_slot *guard_find(const struct guard *g, uint64_t name)
{
    struct guard_slot *s = guard_first_of(g, name);

    for (int i = 0; i < GUARD_WAYS; i++)
        if (s[i].since_ms > 0 && s[i].name == name) return &s[i];
    return NULL;
}

static bool guard_is_right(const struct guard_slot *s)
{
    return s->kind == GUARD_RIGHT;
}

/* Its own, or else one that is missed least. */
static struct guard_slot *guard_take(struct guard *g, uint64_t name, uint64_t now_ms)
{
    struct guard_slot *found = guard_find(g, name), *s = guard_first_of(g, name),
                      *worst = s;

    for (int i = 1; i < GUARD_WAYS && !found; i++)
        if (guard_is_right(&s[i]) < guard_is_right(worst) ||
            (guard_is_right(&s[i]) == guard_is_right(worst) &&
             s[i].since_ms < worst->since_ms))
            worst = &s[i];
    if (!found) {
        *worst = (struct guard_slot){.name = name};
        found = worst;
    }
    found->since_ms = now_ms + 1;
    return found;
}

/* Its own, or else that of who was tried least. */
static struct guard_tries *guard_tries_of(struct guard *g, uint64_t from, uint64_t who)
{
    struct guard_tries *t = g->tries[from % GUARD_GROUPS], *least = t;

    for (int i = 0; i < GUARD_NAMES; i++) {
        if (t[i].name == who) return &t[i];
        if (t[i].paid_ms < least->paid_ms) least = &t[i];
    }
    return least;
}

bool guard_try(struct guard *g, uint64_t from, uint64_t who, uint64_t now_ms,
               uint32_t *wait_ms)
{
    const uint64_t free_ms = (uint64_t)GUARD_FREE * GUARD_EVERY_MS;
    struct guard_tries *s = guard_tries_of(g, from, who);
    uint64_t paid = s->paid_ms > now_ms ? s->paid_ms : now_ms;

    *wait_ms = 0;
    if (paid + GUARD_EVERY_MS > now_ms + free_ms) {
        uint64_t wait = paid + GUARD_EVERY_MS - now_ms - free_ms;

        if (wait > GUARD_WAIT_MAX_MS) return false;
        *wait_ms = (uint32_t)wait;
    }
    s->name = who;
    s->paid_ms = paid + GUARD_EVERY_MS;
    /* From then on the next try is free again. */
    if (s->paid_ms + GUARD_EVERY_MS > g->until_ms + free_ms)
        g->until_ms = s->paid_ms + GUARD_EVERY_MS - free_ms;
    return true;
}

void guard_take_back(struct guard *g, uint64_t from, uint64_t who, uint64_t now_ms)
{
    struct guard_tries *s = guard_tries_of(g, from, who);

    if (s->name == who && s->paid_ms >= now_ms + GUARD_EVERY_MS)
        s->paid_ms -= GUARD_EVERY_MS;
}

void guard_note(struct guard *g, uint64_t login, enum guard_kind kind, uint64_t now_ms)
{
    guard_take(g, login, now_ms)->kind = kind;
}

bool guard_was(const struct guard *g, uint64_t login, enum guard_kind kind)
{
    const struct guard_slot *s = guard_find(g, login);

    return s && s->kind == kind;
}

static uint64_t *guard_cost_of(const struct guard *g, uint64_t from, int row)
{
    return (uint64_t *)(uintptr_t)&g->costs_ms[row][(from >> 32 * row) % GUARD_COSTS];
}

static uint64_t guard_forgotten_ms(const struct guard *g, uint64_t from, uint64_t now_ms)
{
    uint64_t a = *guard_cost_of(g, from, 0), b = *guard_cost_of(g, from, 1),
             least = a < b ? a : b;

    return least > now_ms ? least : now_ms;
}

void guard_cost(struct guard *g, uint64_t from, uint64_t now_ms)
{
    const uint64_t most = now_ms + (uint64_t)GUARD_COST_MAX * GUARD_COST_MS;
    uint64_t until = guard_forgotten_ms(g, from, now_ms) + GUARD_COST_MS;

    if (until > most) until = most;
    for (int row = 0; row < 2; row++)
        if (*guard_cost_of(g, from, row) < until) *guard_cost_of(g, from, row) = until;
}

unsigned guard_costs(const struct guard *g, uint64_t from, uint64_t now_ms)
{
    uint64_t left_ms = guard_forgotten_ms(g, from, now_ms) - now_ms;

    return (unsigned)((left_ms + GUARD_COST_MS - 1) / GUARD_COST_MS);
}
