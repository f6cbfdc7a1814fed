/* SPDX-License-Identifier: MIT */
#include "core/node/serve/turns.h"

#include "core/fsm/request/request.h"

void turns_init(struct turns *t)
{
    pthread_mutex_init(&t->lock, NULL);
    t->taken = 0;
    t->first = NULL;
    t->end = &t->first;
}

void turns_fini(struct turns *t)
{
    pthread_mutex_destroy(&t->lock);
}

static unsigned turns_of(const struct turns *t, uint64_t who)
{
    unsigned n = 0;

    for (unsigned i = 0; i < t->taken; i++) n += t->by[i] == who;
    return n;
}

bool turns_take(struct turns *t, struct request *c)
{
    bool mine;

    pthread_mutex_lock(&t->lock);
    mine = t->taken < TURNS_AT_ONCE && turns_of(t, c->job.who) < TURNS_EACH;
    if (mine) {
        t->by[t->taken++] = c->job.who;
    } else {
        c->next = NULL;
        *t->end = c;
        t->end = &c->next;
    }
    pthread_mutex_unlock(&t->lock);
    return mine;
}

bool turns_are_taken(struct turns *t)
{
    pthread_mutex_lock(&t->lock);
    const bool taken = t->taken > 0;

    pthread_mutex_unlock(&t->lock);
    return taken;
}

/* Out of those that wait; NULL: none of them may have a turn. */
static struct request *turns_pop_next(struct turns *t)
{
    struct request **best = NULL, *c;
    unsigned fewest = TURNS_EACH;

    for (struct request **at = &t->first; *at && fewest > 0; at = &(*at)->next) {
        unsigned has = turns_of(t, (*at)->job.who);

        if (has >= fewest) continue;
        fewest = has;
        best = at;
    }
    if (!best) return NULL;
    c = *best;
    if ((*best = c->next) == NULL) t->end = best;
    return c;
}

struct request *turns_end(struct turns *t, uint64_t who)
{
    struct request *c;
    unsigned i = 0;

    pthread_mutex_lock(&t->lock);
    while (i < t->taken && t->by[i] != who) i++;
    CHECK(i < t->taken);
    t->by[i] = t->by[--t->taken];
    c = turns_pop_next(t);
    if (c) t->by[t->taken++] = c->job.who;
    pthread_mutex_unlock(&t->lock);
    return c;
}
