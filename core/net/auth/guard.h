/* SPDX-License-Identifier: MIT */
/*
 * guard: how long somebody who guesses passwords is kept waiting.  Internal to core/net/auth.
 *
 * Counted is by address and user together: so neither can somebody who guesses lock out
 * that user elsewhere, nor others who come through the same proxy.  The first GUARD_FREE
 * tries cost nothing; after them one is answered every GUARD_EVERY_MS, right or wrong, as
 * the difference would tell.  A login that was right from that address before is not
 * concerned, nor one that was wrong already: that is a program with an old password.  So
 * beside a user who is logged in from the same address a right guess shows at once
 * ([threat-model] says what to do); else whoever guesses there would lock that user out.
 *
 * Bounds: two tables, whatever is tried.  Of each address the GUARD_NAMES users are counted
 * who were tried most; another one takes the place, and the count, of the least.  So nobody
 * washes out his tries by trying other names: in the end all new logins from there wait.
 * Of the logins, those that were right go last.
 *
 * What an address has cost is remembered besides, for long, as it keeps nobody waiting by
 * itself: where more passwords wait than can be hashed, who has cost least is first.
 *
 * Pure: names and times are arguments.  The owner locks.
 */
#ifndef CORE_AUTH_GUARD_H
#define CORE_AUTH_GUARD_H

#include <stdbool.h>
#include <stdint.h>

enum {
    GUARD_FREE = 10,
    GUARD_EVERY_MS = 1000,
    GUARD_WAIT_MAX_MS = 5000,
    GUARD_GROUPS = 512,         /* of addresses */
    GUARD_NAMES = 32,           /* counted in each */
    GUARD_SLOTS = 4096,         /* for logins; a power of two */
    GUARD_WAYS = 8,             /* slots that a login may be in */
    GUARD_COSTS = 8192,         /* places for what addresses have cost, in each row */
    GUARD_COST_MS = 600 * 1000, /* until one hash is forgotten */
    GUARD_COST_MAX = 8
};

struct guard_tries {
    uint64_t name;    /* a number that nobody outside can choose */
    uint64_t paid_ms; /* they are paid for when this has passed */
};

struct guard_slot {
    uint64_t name;     /* likewise */
    uint64_t since_ms; /* when it was last used; 0 = free */
    enum guard_kind { GUARD_WRONG, GUARD_RIGHT } kind;
};

struct guard {
    uint64_t until_ms; /* nobody is kept waiting after this */
    struct guard_tries tries[GUARD_GROUPS][GUARD_NAMES];
    struct guard_slot slots[GUARD_SLOTS];
    /* When all is forgotten.  An address has a place in each row and shares it with others;
     * what the lower one says is nearest to its own. */
    uint64_t costs_ms[2][GUARD_COSTS];
};

/* A try from an address (a number that nobody outside can choose, since addresses share what
 * is counted) for who (address and user).  False: there are too many, and this
 * one is not to be looked at.  Else its answer waits so long. */
bool guard_try(struct guard *g, uint64_t from, uint64_t who, uint64_t now_ms,
               uint32_t *wait_ms);
/* It was right after all. */
void guard_take_back(struct guard *g, uint64_t from, uint64_t who, uint64_t now_ms);

/* A wrong password from an address had to be hashed.  How many were of late? */
void guard_cost(struct guard *g, uint64_t from, uint64_t now_ms);
unsigned guard_costs(const struct guard *g, uint64_t from, uint64_t now_ms);

/* Is anybody kept waiting?  Only then need what follows be asked. */
static inline bool guard_is_on(const struct guard *g, uint64_t now_ms)
{
    return now_ms < g->until_ms;
}

/* A login (address, user and password) was right, or wrong; was it before? */
void guard_note(struct guard *g, uint64_t login, enum guard_kind kind, uint64_t now_ms);
bool guard_was(const struct guard *g, uint64_t login, enum guard_kind kind);

#endif
