/* SPDX-License-Identifier: MIT */
/*
 * budget: how much memory connections, requests and results may take together.  [T3]  Any
 * thread.
 *
 * Whoever is about to keep something for a client has it covered first: a share grows in
 * steps with what it stands for, and is given back as a whole.
 *
 * The last eighth is for what is small, so that large results do not keep others from
 * asking at all: connections, and the first kilobytes of each request.  Their thread has
 * all of its own covered together (conn.h), so that most requests never come here.
 *
 * A budget may be a part of another: of all memory, what strangers make us keep, and of
 * that, those at one address.  A part without a limit of its own can be bound by what it
 * leaves to others: so whoever takes all that he can get, and so do a few others, never
 * keeps out who has little.
 */
#ifndef CORE_BASE_BUDGET_H
#define CORE_BASE_BUDGET_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

enum {
    BUDGET_SMALL = 4 * 1024, /* so much of anything is not counted by itself */
    BUDGET_STEP = 4 * 1024,
    BUDGET_LARGE_STEP = 64 * 1024 /* from that size on */
};

struct budget {
    atomic_uint_fast64_t used;
    uint64_t max;         /* bytes; 0 = no limit */
    struct budget *whole; /* that this is a part of; NULL = none */
    uint64_t of_rest; /* of a part: at most so many times what is left of the whole; 0 =
                             any */
};

/* One thread at a time changes a share. Others may read `held` meanwhile. */
struct share {
    struct budget *budget; /* NULL: nothing is counted */
    _Atomic uint64_t held;
};

static inline void budget_give(struct budget *b, uint64_t bytes)
{
    for (; b; b = b->whole) atomic_fetch_sub(&b->used, bytes);
}

/* What there is for all that is not small. */
static inline uint64_t budget_large(const struct budget *b)
{
    return b->max - b->max / 8;
}

/* Would a part that has used so much, bytes of it not yet counted in the whole, leave
 * enough to others? */
static inline bool budget_leaves_enough(const struct budget *part, uint64_t used,
                                        uint64_t bytes)
{
    const struct budget *whole = part->whole;
    uint64_t taken, most;

    if (part->of_rest == 0 || whole->max == 0) return true;
    taken = atomic_load(&whole->used) + bytes;
    most = budget_large(whole);
    return taken <= most && used / part->of_rest <= most - taken;
}

/* False, and nothing changes: there is not so much left. */
static inline bool budget_take(struct budget *b, uint64_t bytes, bool small)
{
    for (struct budget *at = b; at; at = at->whole) {
        uint64_t most = small || at->whole ? at->max : budget_large(at);
        uint64_t used = atomic_fetch_add(&at->used, bytes) + bytes;

        if ((at->max == 0 || used <= most) && budget_leaves_enough(at, used, bytes))
            continue;
        for (; b != at; b = b->whole) atomic_fetch_sub(&b->used, bytes);
        atomic_fetch_sub(&at->used, bytes);
        return false;
    }
    return true;
}

/* Could it cover so much if nothing else were kept? */
static inline bool budget_reaches(const struct budget *b, uint64_t bytes)
{
    for (; b; b = b->whole) {
        uint64_t most = b->whole ? b->max : budget_large(b);

        if (b->of_rest > 0) most = budget_large(b->whole) / (b->of_rest + 1) * b->of_rest;
        if (most > 0 && bytes + BUDGET_LARGE_STEP > most) return false;
    }
    return true;
}

static inline bool budget_share_grow(struct share *s, uint64_t bytes, bool small)
{
    uint64_t step = bytes < BUDGET_LARGE_STEP ? BUDGET_STEP : BUDGET_LARGE_STEP;
    uint64_t want = (bytes + step - 1) / step * step;

    if (!budget_take(s->budget, want - s->held, small)) return false;
    s->held = want;
    return true;
}

/* Let it cover bytes in all.  False, and nothing changes: there is not so much left. */
static inline bool budget_share_cover(struct share *s, uint64_t bytes)
{
    return bytes <= s->held || bytes <= BUDGET_SMALL || !s->budget ||
           budget_share_grow(s, bytes, false);
}

/* Give back what is more than bytes. */
static inline void budget_share_shrink(struct share *s, uint64_t bytes)
{
    if (s->held <= bytes) return;
    budget_give(s->budget, s->held - bytes);
    s->held = bytes;
}

static inline void budget_share_end(struct share *s)
{
    budget_share_shrink(s, 0);
}

/* Transfers what `from` holds to a share of the same budget. */
static inline void budget_share_merge(struct share *to, struct share *from)
{
    if (from->held == 0) return;
    to->held += from->held;
    from->held = 0;
}

/* Count it in another part of the same whole from now on, be there room for it or not. */
static inline void budget_share_move(struct share *s, struct budget *to)
{
    if (s->held > 0) {
        for (struct budget *b = to; b->whole; b = b->whole)
            atomic_fetch_add(&b->used, s->held);
        for (struct budget *b = s->budget; b->whole; b = b->whole)
            atomic_fetch_sub(&b->used, s->held);
    }
    s->budget = to;
}

#endif
