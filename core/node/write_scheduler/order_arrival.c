/* SPDX-License-Identifier: MIT */
/*
 * A user's tickets form a ring, and only the oldest, its head, can be chosen. Turns follow
 * start-time fair queueing, so an estimate decides only which user goes next.
 */
#include "core/node/write_scheduler/order_arrival.h"

#include <sys/param.h>

#include "core/base/err.h"

enum {
    TURNS_AFTER_MS = 200,   /* in a shorter backlog, all users share one order */
    MAX_CHARGE_US = 1000000 /* a long write costs its user at most this wait */
};

bool arrival_must_wait(uint64_t later_user, uint64_t earlier_user)
{
    if (later_user == earlier_user || earlier_user == TICKET_NODE) return true;
    if (later_user == TICKET_NODE || later_user == TICKET_LAUNCHER ||
        earlier_user == TICKET_LAUNCHER)
        return false;
    return later_user == TICKET_SHARED || earlier_user == TICKET_SHARED;
}

void arrival_init(struct arrival *a)
{
    *a = (struct arrival){};
    list_init(&a->heads);
}

void arrival_added(struct arrival *a, struct ticket *t)
{
    t->position = ++a->last_position;
    list_init(&t->in_heads);
    for (struct list *l = a->heads.next; l != &a->heads; l = l->next) {
        struct ticket *head = LIST_ITEM(l, struct ticket, in_heads);

        if (head->user != t->user) continue;
        list_push_back(&head->of_user, &t->of_user);
        return;
    }
    t->turn_us = MAX(a->turn_us, a->next_turn_us[t->user % ARRIVAL_USERS]);
    list_init(&t->of_user);
    list_push_back(&a->heads, &t->in_heads);
}

void arrival_removed(struct arrival *a, struct ticket *t)
{
    struct ticket *next = LIST_ITEM(t->of_user.next, struct ticket, of_user);

    if (list_linked(&t->in_heads) && next != t) {
        next->turn_us = t->turn_us;
        list_push_back(&a->heads, &next->in_heads);
    }
    list_remove(&t->in_heads);
    list_remove(&t->of_user);
}

static bool arrival_is_blocked(const struct arrival *a, const struct ticket *t)
{
    for (struct list *l = a->heads.next; l != &a->heads; l = l->next) {
        const struct ticket *head = LIST_ITEM(l, struct ticket, in_heads);

        if (head->position < t->position && arrival_must_wait(t->user, head->user))
            return true;
    }
    return false;
}

struct ticket *arrival_choose(const struct arrival *a, struct ticket *oldest,
                              uint64_t now_ms)
{
    struct ticket *best = oldest;

    if (now_ms < best->arrival_ms + TURNS_AFTER_MS) return best;
    for (struct list *l = a->heads.next; l != &a->heads; l = l->next) {
        struct ticket *head = LIST_ITEM(l, struct ticket, in_heads);

        if (head->turn_us < best->turn_us && !arrival_is_blocked(a, head)) best = head;
    }
    return best;
}

void arrival_admitted(struct arrival *a, struct ticket *t)
{
    CHECK(list_linked(&t->in_heads) && !arrival_is_blocked(a, t));
    a->turn_us = MAX(a->turn_us, t->turn_us);
    t->turn_us = a->turn_us + MIN(t->cost_us, MAX_CHARGE_US);
    a->next_turn_us[t->user % ARRIVAL_USERS] = t->turn_us;
    arrival_removed(a, t);
}
