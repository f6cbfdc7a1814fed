/* SPDX-License-Identifier: MIT */
#include "core/fsm/apply/clocks.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define NS_PER_MS INT64_C(1000000)
#define NS_PER_S  (1000 * NS_PER_MS)

/* Clocks this near to each other agree: messages take time, and clocks are set by steps.
 */
#define NEAR_NS NS_PER_S
/* A message that took longer makes its clock look late; the earliest of so many is kept.
 */
enum { KEEP_MS = 10000 };

/* A new leader's clock may be a little behind the old one's.  Then time stands still
 * until it has caught up; more than that was a jump, and is taken back at once. */
#define HOLD_NS (10 * (uint64_t)NS_PER_S)
/* The longest pause between two entries that counts for the age of what is kept. */
#define PAUSE_NS (3600 * (uint64_t)NS_PER_S)
/* More than anything can be old, and too little for differences of ages to overflow. */
#define BACK_NS (UINT64_C(1) << 62)

void clocks_init(struct clocks *c)
{
    *c = (struct clocks){.lo_ns = INT64_MIN, .hi_ns = INT64_MAX};
}

void clocks_fini(struct clocks *c)
{
    free(c->heard);
    clocks_init(c);
}

static struct clock_heard *clocks_find(const struct clocks *c, const char *id)
{
    for (size_t i = 0; i < c->n; i++)
        if (strcmp(c->heard[i].id, id) == 0) return &c->heard[i];
    return NULL;
}

static int clocks_compare(const void *a, const void *b)
{
    int64_t x = *(const int64_t *)a, y = *(const int64_t *)b;

    return x < y ? -1 : x > y;
}

/* With ours there are n + 1 clocks.  Of an odd number one is in the middle, of an even
 * one two; whichever they are, ours is one of them or lies beyond lo or hi. */
void clocks_config(struct clocks *c, const struct raft_config *config, const char *self)
{
    int64_t ahead[RAFT_MEMBERS_MAX];
    size_t n = 0;

    for (size_t i = 0; i < config->n; i++) {
        const struct raft_member *m = &config->members[i];
        const struct clock_heard *h = clocks_find(c, m->id);

        if (!m->voter || h == NULL || strcmp(m->id, self) == 0) continue;
        ahead[n++] = h->ahead_ns;
        c->only = 1 + (size_t)(h - c->heard);
    }
    if (n != 1) c->only = 0;
    qsort(ahead, n, sizeof ahead[0], clocks_compare);
    c->lo_ns = n < 2 ? INT64_MIN : ahead[n / 2 - 1];
    c->hi_ns = n < 2 ? INT64_MAX : ahead[(n + 1) / 2];
}

void clocks_note(struct clocks *c, const struct raft_config *config, const char *self,
                 const char *id, uint64_t wall_ns, uint64_t now_ms)
{
    struct clock_heard *h = clocks_find(c, id);
    int64_t ahead = (int64_t)(wall_ns - now_ms * (uint64_t)NS_PER_MS);
    bool set_back;

    if (wall_ns == 0 || wall_ns > INT64_MAX) return; /* nonsense */
    /* Messages come in order: one that was held up shows an older time than it should, but
     * none before that of the last one. */
    set_back = h && wall_ns < h->shown_ns;
    if (h) h->shown_ns = wall_ns;
    if (h == NULL) {
        if (raft_config_find(config, id) == NULL) return;
        if (c->n >= RAFT_MEMBERS_MAX) c->n = c->only = 0; /* members long gone */
        h = realloc(c->heard, (c->n + 1) * sizeof *h);
        if (h == NULL) return;
        c->heard = h;
        h += c->n++;
        snprintf(h->id, sizeof h->id, "%s", id);
        h->shown_ns = wall_ns;
    } else if (!set_back && ahead < h->ahead_ns + NS_PER_MS &&
               now_ms - h->heard_ms < KEEP_MS) {
        return;
    }
    h->ahead_ns = ahead;
    h->heard_ms = now_ms;
    clocks_config(c, config, self);
}

uint64_t clocks_now(const struct clocks *c, uint64_t wall_ns, uint64_t now_ms,
                    int64_t *ahead_ns)
{
    int64_t mono = (int64_t)now_ms * NS_PER_MS, own = (int64_t)wall_ns - mono;

    *ahead_ns = 0;
    if (c->lo_ns != INT64_MIN && own < c->lo_ns - NEAR_NS)
        *ahead_ns = own - c->lo_ns;
    else if (c->hi_ns != INT64_MAX && own > c->hi_ns + NEAR_NS)
        *ahead_ns = own - c->hi_ns;
    return (uint64_t)(mono + own - *ahead_ns);
}

const char *clocks_dispute(const struct clocks *c, uint64_t wall_ns, uint64_t now_ms,
                           int64_t *ahead_ns)
{
    const struct clock_heard *h = c->only ? &c->heard[c->only - 1] : NULL;
    uint64_t by;

    *ahead_ns = 0;
    if (h == NULL) return NULL;
    by = wall_ns - now_ms * (uint64_t)NS_PER_MS - (uint64_t)h->ahead_ns;
    if (by <= HOLD_NS || -by <= HOLD_NS || by == -by) return NULL;
    *ahead_ns = (int64_t)by;
    return h->id;
}

bool clocks_differs(const struct clocks *c, const char *id, int64_t limit_ns,
                    uint64_t wall_ns, uint64_t now_ms)
{
    const struct clock_heard *h = id        ? clocks_find(c, id)
                                  : c->only ? &c->heard[c->only - 1]
                                            : NULL;
    int64_t own_ahead_ns;
    uint64_t agreed_ns = clocks_now(c, wall_ns, now_ms, &own_ahead_ns);

    if (id && !h) return false;
    uint64_t by =
        (h ? now_ms * (uint64_t)NS_PER_MS + (uint64_t)h->ahead_ns : wall_ns) - agreed_ns;

    return by > (uint64_t)limit_ns && -by > (uint64_t)limit_ns;
}

static uint64_t clocks_pause_of(uint64_t ns)
{
    return ns < PAUSE_NS ? ns : PAUSE_NS;
}

/* A clock may go ahead in many steps, each of which counts, and come back in one.  Unless all
 * of that one is taken back, a clock that swings adds up. */
bool clocks_log_time_next(struct log_time *t, uint64_t entry_ns)
{
    uint64_t back_ns = entry_ns < t->now_ns ? t->now_ns - entry_ns : 0;
    if (back_ns == 0)
        t->age_ns += clocks_pause_of(entry_ns - t->now_ns);
    else if (back_ns <= HOLD_NS)
        return false;
    else
        t->age_ns -= back_ns < BACK_NS ? back_ns : BACK_NS;
    t->now_ns = entry_ns;
    return back_ns > 0;
}
